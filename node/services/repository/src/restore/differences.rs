//! Compares the settings that an environment has with those that a restore gives it, and names each difference.
//!
//! The table of state selects the system collections: those that a restore replaces and that hold nothing about end users. A new
//! row is therefore compared without a change here. A note has the names of settings, and never their values, which may be secret.

use std::collections::{BTreeMap, BTreeSet};

use bson::{Bson, Document, RawDocument, RawDocumentBuf};
use futures::TryStreamExt as _;
use yunbase_base::collections::VERSIONS;
use yunbase_base::state::{self, State, User};
use yunbase_docdb_core::definition;
use yunbase_docdb_core::op::Op;
use yunbase_server_proto::RestoreNote;

use super::catalog::Tracked;
use super::notes::{documents_of, full_note, text_of};
use super::secrets::{FUNCTIONS, SECRETS};
use super::{Restore, is_system};
use crate::error::Result;
use crate::format::{Event, Kind};

/// The node alone writes these: statistics, and a random secret.
const NOT_SETTINGS: [&str; 2] = ["_sys.visit_days", "_sys.settings"];

struct Setting<T> {
    value: T,
    /// Shown after its name, unless it is empty.
    detail: String,
}

/// Settings by their sort, which is a plural noun, and their name.
type Settings<T> = BTreeMap<(&'static str, String), Setting<T>>;

fn is_compared(row: &State) -> bool {
    !row.is_kept() && matches!(row.user, User::Unrelated) && !NOT_SETTINGS.contains(&row.name)
}

/// One note for each sort of setting and kind of difference, such as `indexes_removed`.
fn compare<T: PartialEq>(present: &Settings<T>, restored: &Settings<T>) -> Vec<RestoreNote> {
    let mut found = BTreeMap::<_, Vec<String>>::new();
    let added = restored.keys().filter(|key| !present.contains_key(*key));
    for key in present.keys().chain(added) {
        let (change, detail) = match (present.get(key), restored.get(key)) {
            (Some(now), Some(then)) if now.value == then.value => continue,
            (Some(now), Some(then)) if now.detail != then.detail => {
                ("changed", format!("{} → {}", now.detail, then.detail))
            }
            (Some(_), Some(then)) => ("changed", then.detail.clone()),
            (Some(now), None) => ("removed", now.detail.clone()),
            (None, then) => ("added", then.map(|one| one.detail.clone()).unwrap_or_default()),
        };
        let (sort, name) = key;
        found.entry((*sort, change)).or_default().push(match detail.is_empty() {
            true => name.clone(),
            false => format!("{name} ({detail})"),
        });
    }
    let notes = found.into_iter().filter_map(|((sort, change), names)| {
        let text = format!("these {} are {change}", sort.replace('_', " "));
        full_note(&format!("{sort}_{change}"), &text, names)
    });
    notes.collect()
}

/// Adds the declared indexes and the schema of a collection. Built-in and automatic indexes change no answer, and are left out.
fn add_definition(settings: &mut Settings<Op>, collection: &str, described: &[u8]) {
    // The restore itself reports a definition that it cannot apply.
    let described = RawDocument::from_bytes(described).ok();
    let ops = described.and_then(|one| definition::operations(collection, one).ok());
    for op in ops.into_iter().flatten() {
        let (key, detail) = match &op {
            Op::CreateIndexWith { index, options, .. } if !definition::is_built_in_index(index, options) => {
                let mut words: Vec<&str> = index.fields.iter().map(|one| &*one.path).collect();
                words.extend(index.unique.then_some("UNIQUE"));
                words.extend(options.expire_after_seconds.map(|_| "TTL"));
                let name = format!("{collection}/{}", index.name);
                (("indexes", name), words.join(" "))
            }
            Op::SetValidator { .. } => (("schemas", collection.to_owned()), String::new()),
            _ => continue,
        };
        settings.insert(key, Setting { value: op, detail });
    }
}

/// The collections whose rules the restore would change. One of the app that only one side has is not among them.
pub(super) fn with_other_rules(
    restored: &BTreeMap<String, Tracked>,
    present: &BTreeMap<String, RawDocumentBuf>,
    is_whole: bool,
) -> Vec<String> {
    fn rules(definition: Option<&[u8]>) -> Option<&RawDocument> {
        let definition = RawDocument::from_bytes(definition?).ok()?;
        definition.get_document("access").ok().filter(|access| !access.is_empty())
    }
    let dropped = present.keys().filter(|name| is_whole && !restored.contains_key(*name));
    let differing = restored.keys().chain(dropped).filter(|name| {
        let now = present.get(*name).map(|one| one.as_bytes());
        let then = restored.get(*name).map(|one| one.definition.as_slice());
        (is_system(name) || (now.is_some() && then.is_some())) && rules(now) != rules(then)
    });
    differing.cloned().collect()
}

/// The differences in rules, indexes and schemas. The plan itself lists the collections of the app that only one side has.
pub(super) fn of_definitions(
    restored: &BTreeMap<String, Tracked>,
    present: &BTreeMap<String, RawDocumentBuf>,
    is_whole: bool,
) -> Vec<RestoreNote> {
    let (mut before, mut after) = (Settings::new(), Settings::new());
    for (name, then) in restored.iter().filter(|(name, _)| !is_system(name)) {
        if let Some(now) = present.get(name) {
            add_definition(&mut before, name, now.as_bytes());
            add_definition(&mut after, name, &then.definition);
        }
    }
    let text = "the earlier access rules return for";
    let mut notes = Vec::from_iter(full_note("rules", text, with_other_rules(restored, present, is_whole)));
    notes.extend(compare(&before, &after));
    notes
}

/// Adds the settings in one document of a system collection, without the fields that the node changes as it runs.
fn add_record(settings: &mut Settings<Bson>, collection: &'static str, bytes: &[u8]) {
    let Ok(mut record) = RawDocument::from_bytes(bytes).and_then(Document::try_from) else {
        return;
    };
    if collection == VERSIONS {
        // A deploy adds these to the version that it replaces.
        record.remove("last_variables");
        record.remove("last_callers");
    }
    let id = match record.get("_id") {
        Some(Bson::String(id)) => id.clone(),
        other => other.map(Bson::to_string).unwrap_or_default(),
    };
    let field = |name: &str| record.get(name).cloned().unwrap_or(Bson::Null);
    let version = |name: &str| (field(name), format!("v{}", record.get_i64(name).unwrap_or(0)));
    let (sort, (value, detail)) = match collection {
        FUNCTIONS => {
            for sort in ["variables", SECRETS] {
                for (name, value) in record.get_document(sort).into_iter().flatten() {
                    let (value, detail) = (value.clone(), String::new());
                    settings.insert((sort, format!("{id}/{name}")), Setting { value, detail });
                }
            }
            ("functions", version("version"))
        }
        "_sys.site" => ("sites", version("live")),
        "_sys.function_timers" => ("timers", (field("timer"), String::new())),
        "_sys.function_changes" => ("triggers", (field("trigger"), String::new())),
        _ => {
            let sort = collection.trim_start_matches("_sys.");
            (sort, (Bson::Document(record), String::new()))
        }
    };
    settings.insert((sort, id), Setting { value, detail });
}

/// What the backup's changes write to the compared collections, by collection and id; `None` for a removal.
pub(super) struct Written(BTreeMap<&'static str, BTreeMap<String, Option<Vec<u8>>>>);

impl Written {
    pub(super) fn new() -> Self {
        let rows = state::of_environments().filter(|row| is_compared(row));
        Self(rows.map(|row| (row.name, BTreeMap::new())).collect())
    }

    pub(super) fn apply(&mut self, event: &Event) {
        match (self.0.get_mut(event.collection.as_str()), &event.kind) {
            (Some(records), Kind::Put(item)) => {
                let id = text_of(&item.document, "_id");
                records.extend(id.map(|id| (id, Some(item.document.to_vec()))));
            }
            (Some(records), Kind::Remove(id)) => {
                records.extend(text_of(id, "").map(|id| (id, None)));
            }
            _ => {}
        }
    }
}

impl Restore {
    /// The differences in functions, variables, triggers, the site and the like, for a whole environment that exists. If it
    /// `descends` from the backup, its functions keep their secrets.
    pub(super) async fn differences(&self, descends: bool) -> Result<Vec<RestoreNote>> {
        let (mut before, mut after) = (Settings::new(), Settings::new());
        for (name, written) in &self.written.0 {
            let base = match documents_of(&self.chain, &self.base, name).await {
                Ok(base) => base,
                // The restore itself reports a damaged page.
                Err(error) => {
                    error.into_damage()?;
                    continue;
                }
            };
            let is_written = |one: &[u8]| text_of(one, "_id").is_some_and(|id| written.contains_key(&id));
            let unchanged = base.iter().filter(|one| !is_written(one));
            for record in unchanged.chain(written.values().flatten()) {
                add_record(&mut after, name, record);
            }
            let mut pages = self.cluster.documents(&self.plan.target, name);
            while let Some(page) = pages.try_next().await? {
                for one in page {
                    add_record(&mut before, name, &one.document);
                }
            }
        }
        if descends {
            let names = |settings: &Settings<Bson>| -> BTreeSet<String> {
                settings.keys().filter(|(sort, _)| *sort == "functions").map(|(_, name)| name.clone()).collect()
            };
            let staying = &names(&before) & &names(&after);
            for settings in [&mut before, &mut after] {
                settings.retain(|(sort, name), _| {
                    *sort != SECRETS || name.split_once('/').is_none_or(|(function, _)| !staying.contains(function))
                });
            }
        }
        Ok(compare(&before, &after))
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn an_index_on_the_owner_is_compared_only_if_it_is_declared() {
        for (is_unique, expected) in [(false, 0), (true, 1)] {
            let fields = bson::rawbson!([{ "path": "_openid", "direction": 1 }]);
            let index = rawdoc! { "name": "_openid_1", "fields": fields, "unique": is_unique, "sparse": true, "state": "ready" };
            let mut settings = Settings::new();
            add_definition(&mut settings, "goods", rawdoc! { "indexes": [index] }.as_bytes());
            assert_eq!(settings.len(), expected);
        }
    }
}
