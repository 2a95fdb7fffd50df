//! The effects of a restore that the list of its collections does not show.

use std::collections::{BTreeMap, BTreeSet};

use bson::{Document, RawDocument};
use serde::Deserialize;
use yunbase_base::audit::record::CLUSTER_AUDIT;
use yunbase_base::cluster::records::REVOKED_KEYS;
use yunbase_base::policy::names::{APPSECRET, FILES_URL, OUTSIDE_CALLS, TRIGGERS};
use yunbase_base::policy::{Policy, PolicyRecord, SETTINGS};
use yunbase_base::state::{self, Backup, Copied, Home, State};
use yunbase_protocol::proto::ReadChangesRequest;
use yunbase_server_proto::RestoreNote;

use super::policy::{is_no_policy, restored_policy};
use super::{Restore, is_system, undone};
use crate::chain::Chain;
use crate::cluster::CLUSTER;
use crate::error::Result;
use crate::format::Collection;

/// The kind of the note which says that the cluster does not know the present credentials.
pub(super) const OLD_CREDENTIALS: &str = "old_credentials";
pub(super) const USERS: &str = "_sys.users";
const TIMERS: &str = "_sys.function_timers";
const DELAYED_CALLS: &str = yunbase_docdb_core::fence::DELAYED_CALLS;
const SUBJECTS_MAX: usize = 20;
/// The same for settings and payments, each of which the owner may have to enter again.
const FULL_SUBJECTS_MAX: usize = 2000;

/// A note whose text ends with its subjects; `None` if there are none.
pub(super) fn note(kind: &str, text: &str, subjects: Vec<String>) -> Option<RestoreNote> {
    limited_note(kind, text, subjects, SUBJECTS_MAX)
}

/// The same with all subjects, up to [`FULL_SUBJECTS_MAX`].
pub(super) fn full_note(kind: &str, text: &str, subjects: impl IntoIterator<Item = String>) -> Option<RestoreNote> {
    limited_note(kind, text, subjects.into_iter().collect(), FULL_SUBJECTS_MAX)
}

fn limited_note(kind: &str, text: &str, mut subjects: Vec<String>, limit: usize) -> Option<RestoreNote> {
    let count = subjects.len();
    subjects.truncate(limit);
    let more = match count - subjects.len() {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    (count > 0).then(|| RestoreNote {
        kind: kind.to_owned(),
        text: format!("{text}: {}{more}", subjects.join(", ")),
        subjects,
        count: count as u64,
    })
}

/// The parts of a backup's settings that a plan needs.
#[derive(Default, Deserialize)]
pub(super) struct Settings {
    policy: PolicyRecord,
    #[serde(default)]
    pub(super) origin: String,
    /// In those of [`CLUSTER`], unless release 0.2.0 wrote them.
    pub(super) environments: Option<Vec<String>>,
    #[serde(default)]
    pub(super) secret_key: String,
    #[serde(default)]
    pub(super) documents: BTreeMap<String, Vec<Document>>,
    #[serde(default)]
    keys: Vec<Document>,
    #[serde(default)]
    read_only_keys: Vec<Document>,
    #[serde(default)]
    pub(super) operators: Vec<Document>,
    #[serde(default)]
    pub(super) aliases: Vec<String>,
    /// The environment that each of the aliases led to, if that was another one.
    pub(super) outranked: Option<BTreeMap<String, String>>,
}

impl Settings {
    pub(super) fn policy(&self) -> Policy {
        self.policy.clone().into()
    }

    /// Its documents of the cluster that a restore can add, as `COLLECTION/NAME`. A copy gets only some of them.
    fn records(&self, env: &str, is_copy: bool) -> BTreeSet<String> {
        let own = [("keys", &self.keys), ("keys", &self.read_only_keys), ("operators", &self.operators)];
        let carried = self.documents.iter().map(|(name, all)| (name.as_str(), all));
        let is_added = |row: &State| {
            row.restore != state::Restore::Merge && row.name != CLUSTER_AUDIT && !(is_copy && row.copy == Copied::Drop)
        };
        let (prefix, mut records) = (format!("{env}/"), BTreeSet::new());
        for (name, all) in own.into_iter().chain(carried) {
            if state::find(CLUSTER, name).is_some_and(is_added) {
                let ids = all.iter().flat_map(|one| one.get_str("_id"));
                records.extend(ids.map(|id| format!("{name}/{}", id.strip_prefix(&prefix).unwrap_or(id))));
            }
        }
        records
    }

    pub(super) fn decode(bytes: &[u8]) -> Self {
        bson::deserialize_from_slice(bytes).unwrap_or_default()
    }
}

/// The documents that a small collection had in the full backup.
pub(super) async fn documents_of(chain: &Chain, base: &[Collection], name: &str) -> Result<Vec<Vec<u8>>> {
    let mut documents = Vec::new();
    for page in base.iter().filter(|one| one.name == name).flat_map(|one| &one.pages) {
        let items = chain.page(page).await?;
        documents.extend(items.into_iter().map(|item| item.document.into_vec()));
    }
    Ok(documents)
}

/// One note for each reason why backups lack some of `rows`.
fn not_backed_up(rows: impl Iterator<Item = &'static State>) -> impl Iterator<Item = RestoreNote> {
    let mut by_reason = BTreeMap::<&str, Vec<String>>::new();
    for row in rows {
        if let Backup::No(reason) = row.backup {
            by_reason.entry(reason).or_default().push(row.name.to_owned());
        }
    }
    by_reason
        .into_iter()
        .filter_map(|(reason, names)| note("not_backed_up", &format!("not in a backup ({reason})"), names))
}

pub(super) fn text_of(document: &[u8], field: &str) -> Option<String> {
    Some(RawDocument::from_bytes(document).ok()?.get_str(field).ok()?.to_owned())
}

fn expires(definition: &[u8]) -> bool {
    let indexes = RawDocument::from_bytes(definition).and_then(|one| one.get_array("indexes"));
    let mut indexes = indexes.into_iter().flatten().filter_map(|index| index.ok()?.as_document());
    indexes.any(|index| matches!(index.get("expireAfterSeconds"), Ok(Some(_))))
}

impl Restore {
    pub(super) async fn effects(&self) -> Result<Vec<RestoreNote>> {
        let (source, target, mut notes) = (&self.chain.env, &self.plan.target, Vec::new());
        if source == CLUSTER {
            return self.effects_on_cluster().await;
        }
        let (is_whole, is_new) = (!self.settings.is_empty(), self.plan.creates_environment);
        let present = match is_new {
            true => None,
            false => Some(self.present_settings().await?),
        };
        let is_paused = (is_whole && (is_new || source != target))
            || present.as_ref().is_some_and(|now| !now.policy().allows(TRIGGERS));
        if is_whole {
            notes.extend(Box::pin(self.effects_on_settings(present.as_ref())).await?);
        }
        notes.extend(Box::pin(self.effects_on_payments()).await?);
        if notes.iter().any(|one| one.kind == undone::NOTE) {
            let text =
                "timers wait until the held notices are delivered or discarded, so that they cancel no paid order, in";
            notes.extend(note("timers_wait", text, vec![target.clone()]));
        }
        if is_whole && self.collections.contains_key(USERS) {
            let live = self.cluster.history(if is_new { source } else { target }, &[]).await?;
            let exists = !live.origin.is_empty();
            if live.cluster != self.chain.cluster() || !(exists || live.deletion == "retained") {
                let text = "disabled users, sessions, passwords and ticket keys are those of the newest backup; repeat any later revocation in";
                notes.extend(note(OLD_CREDENTIALS, text, vec![target.clone()]));
            }
            if !exists && source == target {
                notes.extend(not_backed_up(state::of_environments()));
            }
        }
        let behind: BTreeSet<String> = self.unhandled.iter().map(|one| one.collection.clone()).collect();
        let text =
            "changes that triggers had not handled yet become dead letters, which `yunbase fn dead-letters` lists, for";
        notes.extend(note("unhandled_changes", text, behind.into_iter().collect()));
        let pause = format!("`yunbase policy set triggers=false --env {target}`");
        if !is_paused && self.has_documents(TIMERS) {
            let text = format!("unless you first run {pause}, the restored timers run at their next times in");
            notes.extend(note("timers", &text, vec![target.clone()]));
        }
        if self.has_documents(DELAYED_CALLS) {
            let text = "delayed calls that may have run since the moment are held, which `yunbase fn delayed --held` lists, in";
            notes.extend(note("delayed_calls", text, vec![target.clone()]));
        }
        let expiring = self.collections.iter().filter(|(name, one)| !is_system(name) && expires(&one.definition));
        let text = match is_paused {
            true => "when triggers are started, TTL indexes delete the expired documents of".to_owned(),
            false => format!("unless you first run {pause}, TTL indexes at once delete the expired documents of"),
        };
        notes.extend(note("expiry", &text, expiring.map(|(name, _)| name.clone()).collect()));
        Ok(notes)
    }

    /// For a whole environment. `present` is `None` if it is new.
    async fn effects_on_settings(&self, present: Option<&Settings>) -> Result<Vec<RestoreNote>> {
        let (source, target) = (&self.chain.env, &self.plan.target);
        let restored = Settings::decode(&self.settings);
        let is_own = self.cluster.history(target, &[]).await?.cluster == self.chain.cluster();
        let descends = present.is_some_and(|now| now.secret_key == restored.secret_key);
        let mut notes = self.effects_on_aliases(&restored, present, is_own);
        if let Some(present) = present {
            if !descends {
                notes.extend(self.effects_of_another_key().await?);
            }
            let policy = present.policy();
            notes.extend(self.policy_changes(&policy));
            notes.extend(self.differences(descends).await?);
            let is_own_past = match is_own {
                true => restored.origin.is_empty() || restored.origin == present.origin,
                false => descends,
            };
            if source != target || !is_own_past {
                notes.extend(self.added_records(&restored, present, source != target || is_own));
            }
            if source != target && policy.allows(TRIGGERS) {
                let text = "timers, triggers, payment notices and TTL expiry are paused until you run `yunbase policy set triggers=true` in";
                notes.extend(note("triggers_paused", text, vec![target.clone()]));
            }
        }
        if source == target {
            return Ok(notes);
        }
        if is_no_policy(&restored.policy) {
            let text = "the backup has no policy, so the preset `production` applies to";
            notes.extend(note("production_preset", text, vec![target.clone()]));
        }
        if self.has_merchants() {
            let text = "a copy does not know the payments and refunds after the moment; to take a shop back, restore it in place instead of using";
            notes.extend(note("copied_payments", text, vec![target.clone()]));
        }
        if !descends {
            let text = format!(
                "the copy calls no merchant, sender or service, so its timers may take paid orders for unpaid, until you run `yunbase policy set {OUTSIDE_CALLS}=true` in"
            );
            notes.extend(note("outside_calls_off", &text, vec![target.clone()]));
        } else if present.is_none_or(|now| now.policy().allows(OUTSIDE_CALLS)) {
            let text = format!(
                "unless you run `yunbase policy set {OUTSIDE_CALLS}=false --env {target}` before using the copy, it calls the original's"
            );
            let parties = state::of_environments().filter_map(|row| match row.copy {
                Copied::Warn(party) if self.has_documents(row.name) => Some(party.to_owned()),
                _ => None,
            });
            notes.extend(note("outside_calls", &text, parties.collect()));
        }
        Ok(notes)
    }

    /// The keys, forms, operators and the like that the target lacks and takes from the backup.
    fn added_records(&self, restored: &Settings, present: &Settings, is_copy: bool) -> Option<RestoreNote> {
        let mut added = restored.records(&self.chain.env, is_copy);
        let known = present.records(&self.plan.target, false);
        added.retain(|record| !known.contains(record));
        let text = "unless this cluster has removed or revoked them, these records are added";
        full_note("records_added", text, added)
    }

    pub(super) fn has_documents(&self, collection: &str) -> bool {
        self.collections.get(collection).is_some_and(|one| one.documents + one.changes > 0)
    }

    pub(super) async fn present_settings(&self) -> Result<Settings> {
        let request = ReadChangesRequest { env: self.plan.target.clone(), ..Default::default() };
        Ok(Settings::decode(&self.cluster.read_changes(request).await?.settings))
    }

    async fn effects_on_cluster(&self) -> Result<Vec<RestoreNote>> {
        let (present, restored) = (self.present_settings().await?, Settings::decode(&self.settings));
        let revoked = |settings: &Settings| -> BTreeSet<String> {
            let keys = settings.documents.get(REVOKED_KEYS).into_iter().flatten();
            keys.flat_map(|key| key.get_str("_id")).map(str::to_owned).collect()
        };
        let known = revoked(&present);
        let mut keys = revoked(&restored);
        keys.retain(|key| !known.contains(key));
        let text = "these keys were revoked, and stop working in this cluster too";
        let revoked = note("revoked_keys", text, keys.into_iter().collect());
        let mut notes = Vec::from_iter(revoked.filter(|one| !self.notes.contains(one)));
        if self.cluster.history(CLUSTER, &[]).await?.cluster != self.chain.cluster() {
            notes.extend(not_backed_up(state::TABLE.iter().filter(|row| row.home != Home::Environment)));
            let text = "backups do not have the dropped collections and deleted environments of cluster";
            notes.extend(note("deleted_items", text, vec![self.chain.cluster().to_owned()]));
            notes.extend(self.added_records(&restored, &present, false));
        }
        Ok(notes)
    }

    /// What happens to the collections that an environment keeps, if it does not descend from the backup.
    async fn effects_of_another_key(&self) -> Result<Vec<RestoreNote>> {
        let (target, present) = (&self.plan.target, self.cluster.collections(&self.plan.target).await?);
        let has_now = |row: &&State| present.get(row.name).is_some_and(|one| one.get_i64("count").unwrap_or(0) > 0);
        let names = |is_wanted: &dyn Fn(&State) -> bool| -> Vec<String> {
            let rows = state::of_environments().filter(has_now).filter(|row| is_wanted(row));
            rows.map(|row| row.name.to_owned()).collect()
        };
        let is_secret = |row: &State| row.restore == state::Restore::KeepSecret;
        let text = "the backup has another encryption key, so its credentials replace the present ones; set newer ones again in";
        let mut notes = Vec::from_iter(note("replaced_secrets", text, names(&is_secret)));
        if self.chain.env == *target && self.cluster.history(target, &[]).await?.cluster != self.chain.cluster() {
            let merged = names(&|row| row.is_kept() && !is_secret(row) && self.has_documents(row.name));
            notes.extend(note("merged", "the records of the other cluster are added to the present ones in", merged));
        }
        Ok(notes)
    }

    /// The subjects are the names of the settings, and the text also has their values.
    fn policy_changes(&self, present: &Policy) -> Option<RestoreNote> {
        let is_copy = self.chain.env != self.plan.target;
        let restored = restored_policy(Settings::decode(&self.settings).policy, is_copy);
        let mut record = restored.with_lists_of(present).record(&self.plan.target);
        // A copy starts without administrator credentials.
        record.overrides.retain(|(name, _)| !(is_copy && name == APPSECRET));
        let restored = Policy::from(record);
        let overridden = present.overrides().keys().chain(restored.overrides().keys());
        let mut names: BTreeSet<&str> = overridden.map(String::as_str).collect();
        names.extend(SETTINGS.iter().map(|setting| setting.name));
        names.retain(|name| {
            ![TRIGGERS, OUTSIDE_CALLS, FILES_URL].contains(name) && present.value(name) != restored.value(name)
        });
        let with_values = names.iter().map(|name| match restored.value(name) {
            "" => format!("{name} (unset)"),
            value => format!("{name}={}", value.replace(char::is_control, " ")),
        });
        let text = "these policy settings return to their earlier values";
        let mut note = full_note("policy", text, with_values)?;
        let subjects = names.into_iter().take(note.subjects.len());
        note.subjects = subjects.map(str::to_owned).collect();
        Some(note)
    }
}
