//! Selects the changes that match a trigger.

use bson::{Document, RawDocument, RawDocumentBuf};
use serde_json::Value;
use yunbase_base::ejson::well_formed;
use yunbase_base::functions::limits::FILTER_BYTES_MAX;
use yunbase_base::state::ERASURES;
use yunbase_docdb_core::change_log::{Change, ChangeKind};
use yunbase_docdb_core::filter::{Filter, FilterContext, within_write_budget};
use yunbase_docdb_core::trigger::{Trigger, TriggerKind, runs_for};

use crate::record::ChangeTrigger;

/// The kinds of a trigger that names none.
#[cfg(test)]
pub(super) const KINDS: [&str; 3] = ["insert", "update", "delete"];

/// The variable for the time of the change. A filter without it is time-independent.
const NOW: &[u8] = b"$$NOW";

/// The operation name of a change; `None` for collection-level changes.
pub(super) fn kind(change: &Change) -> Option<&'static str> {
    match change.kind {
        ChangeKind::Insert => Some("insert"),
        ChangeKind::Update | ChangeKind::Replace => Some("update"),
        ChangeKind::Remove => Some("delete"),
        ChangeKind::CreateCollection
        | ChangeKind::DropCollection
        | ChangeKind::SetAccess
        | ChangeKind::RenameCollection
        | ChangeKind::Define
        | ChangeKind::Move => None,
    }
}

/// Whether an erasure of a user has just ended, or a restore that repeated one. Its other changes are no events.
fn completes_erasure(change: &Change) -> bool {
    let is_complete = |erasure: &RawDocumentBuf| {
        erasure.get_bool("is_done").unwrap_or(false) && erasure.get_str("repeated_by").is_err()
    };
    kind(change) == Some("update") && change.after.as_ref().is_some_and(is_complete)
}

/// A compiled trigger filter.
pub(super) struct Matcher {
    env: String,
    collection: String,
    kinds: Vec<TriggerKind>,
    query: RawDocumentBuf,
    /// The query, unless it depends on the time.
    filter: Option<Filter>,
}

impl Matcher {
    /// Reads a trigger's filter; the error says what is wrong with it.
    pub(super) fn new(env: &str, trigger: &ChangeTrigger) -> Result<Self, String> {
        let query = query(&trigger.filter)?;
        let filter = filter(&query, 0)?;
        let names_time = query.as_bytes().windows(NOW.len()).any(|window| window == NOW);
        Ok(Self {
            env: env.to_owned(),
            collection: trigger.collection.clone(),
            kinds: trigger.parsed_kinds(),
            query,
            filter: (!names_time).then_some(filter),
        })
    }

    /// A cheap precheck: whether `change` affects a document in the trigger's collection.
    pub(super) fn is_in_collection(&self, change: &Change) -> bool {
        change.collection == self.collection && change.env == self.env && !change.kind.is_of_collection()
    }

    /// Whether the trigger runs for `change`.
    pub(super) fn wants(&self, change: &Change) -> bool {
        if !change.runs_triggers || !self.is_in_collection(change) {
            return false;
        }
        let kinds: &[TriggerKind] = match self.collection == ERASURES {
            true if completes_erasure(change) => &[TriggerKind::Insert, TriggerKind::Update],
            true => &[],
            false => &self.kinds,
        };
        let matches = |document: &RawDocument| {
            let test = |filter: &Filter| within_write_budget(|| filter.matches(document)).ok();
            match &self.filter {
                Some(filter) => test(filter),
                None => test(&filter(&self.query, change.now_ms).ok()?),
            }
        };
        runs_for(kinds, (change.before.as_deref(), change.after.as_deref()), matches)
    }
}

impl ChangeTrigger {
    /// The filter as a query.
    pub fn query(&self) -> Result<RawDocumentBuf, String> {
        query(&self.filter)
    }

    /// The changes that it runs for.
    pub fn parsed_kinds(&self) -> Vec<TriggerKind> {
        self.kinds.iter().filter_map(|name| TriggerKind::named(name)).collect()
    }

    /// The trigger in the form in which the database counts its runs.
    pub fn counted(&self) -> Result<Trigger, String> {
        Ok(Trigger { kinds: self.parsed_kinds(), filter: self.query()? })
    }
}

/// The query in a filter's text.
fn query(text: &str) -> Result<RawDocumentBuf, String> {
    if text.trim().is_empty() {
        return Ok(RawDocumentBuf::new());
    }
    if text.len() > FILTER_BYTES_MAX {
        return Err(format!("the filter exceeds {FILTER_BYTES_MAX} bytes"));
    }
    let value: Value =
        serde_json::from_str(&well_formed(text)).map_err(|error| format!("the filter is not JSON: {error}"))?;
    let Value::Object(members) = value else {
        return Err("the filter is not a JSON object".to_owned());
    };
    let query = Document::try_from(members).map_err(|error| format!("the filter is not Extended JSON: {error}"))?;
    RawDocumentBuf::try_from(&query).map_err(|error| format!("the filter cannot be stored: {error}"))
}

fn filter(query: &RawDocument, now_ms: i64) -> Result<Filter, String> {
    let filter = Filter::parse(query, &FilterContext { now_ms })
        .map_err(|error| format!("the filter is not a valid query: {}", error.message))?;
    if filter.has_text_search() {
        return Err("the filter must not use `$text`; use a regular expression".to_owned());
    }
    if filter.orders_by_distance() {
        return Err("the filter must not sort by distance; use `$geoWithin` with `$centerSphere`".to_owned());
    }
    Ok(filter)
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    fn matcher(kinds: &[&str], filter: &str) -> Result<Matcher, String> {
        let trigger = ChangeTrigger {
            name: "t".into(),
            collection: "c".into(),
            kinds: kinds.iter().map(|kind| (*kind).to_owned()).collect(),
            filter: filter.into(),
            retries: 0,
            states_default_retries: false,
        };
        Matcher::new("e", &trigger)
    }

    fn change(kind: ChangeKind, before: Option<i32>, after: Option<i32>) -> Change {
        let image = |n: i32| rawdoc! { "_id": 1, "n": n, "at": bson::DateTime::from_millis(50) };
        Change {
            kind,
            env: "e".into(),
            collection: "c".into(),
            now_ms: 100,
            before: before.map(image),
            after: after.map(image),
            runs_triggers: true,
        }
    }

    #[test]
    fn the_document_after_decides_and_of_a_deleted_one_the_document_before() {
        let five = matcher(&KINDS, r#"{"n":{"$gte":5}}"#).unwrap();
        assert!(five.wants(&change(ChangeKind::Insert, None, Some(5))));
        assert!(five.wants(&change(ChangeKind::Replace, Some(1), Some(5))));
        assert!(!five.wants(&change(ChangeKind::Update, Some(5), Some(1))));
        assert!(five.wants(&change(ChangeKind::Remove, Some(5), None)));
        assert!(!five.wants(&change(ChangeKind::DropCollection, None, None)));
        let deleted = matcher(&["delete"], "").unwrap();
        assert!(!deleted.wants(&change(ChangeKind::Insert, None, Some(5))));
        assert!(deleted.wants(&change(ChangeKind::Remove, Some(5), None)));
        let elsewhere = Change { env: "f".into(), ..change(ChangeKind::Remove, Some(5), None) };
        assert!(!deleted.wants(&elsewhere));
    }

    #[test]
    fn a_trigger_on_enter_runs_only_when_a_document_comes_to_match() {
        let five = matcher(&["enter"], r#"{"n":{"$gte":5}}"#).unwrap();
        for (kind, before, after, expected) in [
            (ChangeKind::Update, Some(1), Some(5), true),
            (ChangeKind::Replace, Some(1), Some(5), true),
            (ChangeKind::Insert, None, Some(5), true),
            (ChangeKind::Update, Some(5), Some(6), false),
            (ChangeKind::Update, Some(1), Some(2), false),
            (ChangeKind::Update, Some(5), Some(1), false),
            (ChangeKind::Remove, Some(5), None, false),
        ] {
            assert_eq!(five.wants(&change(kind, before, after)), expected, "{before:?} to {after:?}");
        }
        let updated = matcher(&["update"], r#"{"n":{"$gte":5}}"#).unwrap();
        assert!(updated.wants(&change(ChangeKind::Update, Some(5), Some(6))));
    }

    #[test]
    fn a_filter_sees_the_time_of_the_change() {
        let past = matcher(&KINDS, r#"{"$expr":{"$lt":["$at","$$NOW"]}}"#).unwrap();
        let late = change(ChangeKind::Insert, None, Some(1));
        assert!(past.wants(&late));
        assert!(!past.wants(&Change { now_ms: 50, ..late }));
    }

    #[test]
    fn a_filter_that_is_no_query_is_refused() {
        for wrong in ["{", "[]", r#"{"n":{"$nope":1}}"#] {
            let refused = matcher(&KINDS, wrong).err().unwrap();
            assert!(refused.starts_with("the filter is n"), "{refused}");
        }
        assert!(matcher(&KINDS, r#"{"_id":{"$oid":"507f1f77bcf86cd799439011"}}"#).is_ok());
    }
}
