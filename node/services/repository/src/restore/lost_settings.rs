//! Brings the settings that a restore keeps up to date with a timeline that the cluster has left.
//!
//! The table of state selects the collections. A document that the cluster has not changed since the divergence takes its last
//! value in the lost timeline. The node changes the present first, and the restore then keeps it as usual.
//!
//! Documents are compared by `updated_at_ms`. A list of callers has no date, and always follows the lost timeline. A
//! function that was changed after the divergence gives up only the secrets that a backup of the lost timeline has.

use std::collections::HashSet;

use bson::{Bson, Document, doc};
use futures::{StreamExt as _, TryStreamExt as _};
use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::ENV_AUDIT;
use yunbase_base::policy::PolicyRecord;
use yunbase_base::state::{self, CHANGED_AT, Home, REMOVED_FUNCTIONS, State};

use super::losses::Losses;
use super::notes::{Settings, documents_of, full_note, note, text_of};
use super::revocations::{parsed, read};
use super::secrets::{FUNCTIONS, SECRETS, with_secrets_of};
use super::{Restore, settings_at};
use crate::error::{Error, Result};
use crate::format::Kind;
use crate::inventory::Inventory;
use crate::timeline::Left;

/// Begins the ids of the marker's documents that have a [`LostSetting`] in the field `setting`.
pub const LOST_SETTING_PREFIX: &str = "lost/";
/// The action in the audit log that withdraws the signing keys.
const ROTATION: &str = "login.rotate_signing_key";

/// A change that the node makes in the present.
#[derive(Clone, Serialize, Deserialize)]
pub enum LostSetting {
    /// Replaces or removes a document, unless it has changed since the plan was made.
    Document {
        /// A collection of the environment, or one of the cluster that is attached to it.
        collection: String,
        /// The document as the plan saw it.
        present: Document,
        /// `None` removes it.
        replacement: Option<Document>,
    },
    /// Repeats the revocations of the lost timeline's last policy.
    Policy(PolicyRecord),
    /// Withdraws the keys that sign access tokens, if one of them signed at this time or earlier.
    SigningKeys(i64),
}

fn changed_at_ms(record: &Document) -> i64 {
    record.get_i64(CHANGED_AT).unwrap_or(0)
}

/// What becomes of a present document. A value from after the restored moment is not taken, because the moment may have been
/// chosen to precede a break-in. The value that it replaced is revoked all the same.
fn followed<'a>(
    present: &'a Document,
    lost: Option<&'a Document>,
    shared_until_ms: i64,
    at_ms: i64,
) -> Option<&'a Document> {
    if changed_at_ms(present) > shared_until_ms || lost == Some(present) {
        return Some(present);
    }
    lost.filter(|lost| changed_at_ms(lost) <= at_ms)
}

fn is_rotation(entry: &[u8]) -> bool {
    text_of(entry, "action").is_some_and(|action| action == ROTATION)
}

fn secrets_of(function: &Document) -> Document {
    function.get_document(SECRETS).cloned().unwrap_or_default()
}

/// The secrets of `present`. Those that are `known` to the lost timeline are replaced or removed as in its `lost` record.
fn followed_secrets(present: &Document, lost: &Document, known: &HashSet<String>) -> Document {
    let (mut secrets, last) = (Document::new(), secrets_of(lost));
    for (name, value) in secrets_of(present) {
        let is_known = value.as_str().is_some_and(|value| known.contains(value));
        let value = if is_known { last.get(&name).cloned() } else { Some(value) };
        secrets.extend(value.map(|value| (name, value)));
    }
    secrets
}

impl Restore {
    /// Finds the changes, and adds them to the notes. If the end is damaged, its settings are unknown.
    pub(super) async fn find_lost_settings(&mut self, left: &Left) -> Result<()> {
        let (found, names) = match Box::pin(self.lost_settings(left)).await {
            Ok(found) => found,
            Err(error) => {
                error.into_damage()?;
                (vec![LostSetting::SigningKeys(left.shared_until_ms)], Vec::new())
            }
        };
        let text = "the lost timeline has changed these settings, so they get its values, or are removed if it removed them or changed them after the moment";
        self.notes.extend(full_note("lost_settings", text, names));
        if found.iter().any(|one| matches!(one, LostSetting::SigningKeys(_))) {
            let text = "the signing key is rotated as in the lost timeline, so clients refresh their access tokens in";
            self.notes.extend(note("lost_signing_key", text, vec![self.plan.target.clone()]));
        }
        self.lost.settings = found;
        Ok(())
    }

    /// Returns the changes, and the names of the settings.
    async fn lost_settings(&self, left: &Left) -> Result<(Vec<LostSetting>, Vec<String>)> {
        let (env, until_ms) = (&self.plan.target, left.shared_until_ms);
        let stored = settings_at(&left.end, i64::MAX, &Losses::new(true)).await?;
        // Unreadable settings must not count as the removal of every form.
        let Ok(lost) = bson::deserialize_from_slice::<Settings>(&stored) else {
            return Ok((vec![LostSetting::SigningKeys(until_ms)], Vec::new()));
        };
        let present = self.present_settings().await?;
        let (before, moment) = (present.policy(), Settings::decode(&self.settings).policy());
        let after = before.clone().with_revocations_of(&lost.policy(), &moment);
        let changed = after.overrides().iter().filter(|(name, value)| before.overrides().get(*name) != Some(*value));
        let mut names: Vec<String> = changed.map(|(name, _)| name.clone()).collect();
        let mut found = vec![LostSetting::Policy(lost.policy().record(env))];

        let mut rows: Vec<&'static State> = state::TABLE.iter().filter(|row| row.follows_lost_timeline()).collect();
        let mut wanted: Vec<&'static str> =
            rows.iter().filter(|row| row.home == Home::Environment).map(|row| row.name).collect();
        wanted.extend([ENV_AUDIT, FUNCTIONS, REMOVED_FUNCTIONS]);
        let latest = read(&left.end, &wanted).await?;
        let last = |name: &str, id: &str| parsed(latest.get(name)?.get(id)?);
        // Backups do not have the keys, so only the audit log shows a rotation.
        if latest.get(ENV_AUDIT).is_some_and(|all| all.values().any(|entry| is_rotation(entry))) {
            found.push(LostSetting::SigningKeys(until_ms));
        }

        let mut change = |collection: &str, present: &Document, replacement: Option<Document>| {
            let id = present.get_str("_id").unwrap_or_default();
            names.push(format!("{}/{id}", collection.trim_start_matches("_sys.")));
            let (collection, present) = (collection.to_owned(), present.clone());
            found.push(LostSetting::Document { collection, present, replacement });
        };
        // The environment could not decrypt secrets under another key.
        let has_key = lost.secret_key == present.secret_key;
        rows.retain(|row| has_key || row.home != Home::Environment);
        for row in rows {
            let documents = match row.home {
                Home::Environment => self.present_documents(row.name).await?,
                _ => present.documents.get(row.name).cloned().unwrap_or_default(),
            };
            for one in &documents {
                let mut carried = lost.documents.get(row.name).into_iter().flatten();
                let later = carried.find(|later| later.get("_id") == one.get("_id")).cloned();
                let later = later.or_else(|| last(row.name, one.get_str("_id").ok()?));
                let replacement = followed(one, later.as_ref(), until_ms, self.plan.at_ms);
                if replacement != Some(one) {
                    change(row.name, one, replacement.cloned());
                }
            }
        }

        let mut functions: Vec<(Document, Document)> = Vec::new();
        for one in self.present_documents(FUNCTIONS).await? {
            let id = one.get_str("_id").unwrap_or_default();
            let later = last(FUNCTIONS, id).or_else(|| last(REMOVED_FUNCTIONS, id));
            let later = later.filter(|later| has_key && secrets_of(later) != secrets_of(&one));
            functions.extend(later.map(|later| (one, later)));
        }
        // A deploy changes the record of a function too, so a secret that the lost timeline has had is also an older one.
        let is_changed = |function: &Document| changed_at_ms(function) > until_ms;
        let known = match functions.iter().any(|(one, _)| is_changed(one)) {
            true => Box::pin(self.secrets_in_timeline()).await?,
            false => HashSet::new(),
        };
        for (one, later) in &functions {
            let secrets = match is_changed(one) {
                true => followed_secrets(one, later, &known),
                false => secrets_of(later),
            };
            if let Some(replacement) = with_secrets_of(one, &doc! { SECRETS: secrets }) {
                change(FUNCTIONS, one, Some(replacement));
            }
        }
        Ok((found, names))
    }

    async fn present_documents(&self, collection: &str) -> Result<Vec<Document>> {
        let (mut pages, mut documents) = (self.cluster.documents(&self.plan.target, collection), Vec::new());
        while let Some(page) = pages.try_next().await? {
            documents.extend(page.iter().filter_map(|one| parsed(&one.document)));
        }
        Ok(documents)
    }

    /// The encrypted secrets of functions that any backup of the timeline has. No two encryptions give the same text.
    async fn secrets_in_timeline(&self) -> Result<HashSet<String>> {
        let mut known = HashSet::<String>::new();
        let mut add = |function: &[u8]| {
            let secrets = secrets_of(&parsed(function).unwrap_or_default());
            known.extend(secrets.values().filter_map(Bson::as_str).map(str::to_owned));
        };
        let mut chains = Inventory::read(&self.chain.repository, &self.chain.env).await?.chains;
        chains.retain(|chain| chain.shares_timeline(&self.chain));
        for chain in &chains {
            // A damaged older backup must not hide what the others show.
            let base = chain.base().await.or_else(|error| error.into_damage().map(|_| Vec::new()))?;
            let functions = documents_of(chain, &base, FUNCTIONS).await;
            for function in functions.or_else(|error| error.into_damage().map(|_| Vec::new()))? {
                add(&function);
            }
            let mut segments = chain.read(chain.links().await?);
            while let Some(events) = segments.next().await {
                for event in events.or_else(|error| error.into_damage().map(|_| Vec::new()))? {
                    if let Kind::Put(item) = &event.kind
                        && event.collection == FUNCTIONS
                    {
                        add(&item.document);
                    }
                }
            }
        }
        Ok(known)
    }

    /// The documents of the marker that tell the node what to change.
    pub(super) fn list_lost_settings(&self) -> Result<Vec<Document>> {
        let mut documents = Vec::new();
        for (number, setting) in self.lost.settings.iter().enumerate() {
            let setting = bson::serialize_to_bson(setting).map_err(|error| Error::Invalid(error.to_string()))?;
            documents.push(doc! { "_id": format!("{LOST_SETTING_PREFIX}{number:08}"), "setting": setting });
        }
        Ok(documents)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unchanged_setting_takes_a_value_of_the_lost_timeline_only_from_before_the_moment() {
        let set_at = |at_ms: i64| doc! { "_id": "wx1", CHANGED_AT: at_ms };
        let (older, rotated, newer) = (set_at(1), set_at(5), set_at(11));
        assert_eq!(followed(&older, Some(&rotated), 10, 10), Some(&rotated));
        assert_eq!(followed(&older, Some(&rotated), 10, 4), None);
        assert_eq!(followed(&older, None, 10, 10), None);
        assert_eq!(followed(&rotated, Some(&rotated), 10, 4), Some(&rotated));
        assert_eq!(followed(&newer, Some(&rotated), 10, 10), Some(&newer));
        assert_eq!(followed(&newer, None, 10, 10), Some(&newer));
    }

    #[test]
    fn a_changed_function_keeps_only_the_secrets_that_the_lost_timeline_has_not_replaced() {
        let present = doc! { SECRETS: { "ROTATED": "a", "REMOVED": "b", "NEWER": "c" } };
        let lost = doc! { SECRETS: { "ROTATED": "d", "NEWER": "e", "UNSET": "f" } };
        let known = HashSet::from(["a", "b", "d", "e", "f"].map(str::to_owned));
        assert_eq!(followed_secrets(&present, &lost, &known), doc! { "ROTATED": "d", "NEWER": "c" });
    }
}
