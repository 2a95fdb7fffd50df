//! The effects of a restore that the list of its collections does not show.

use std::collections::{BTreeMap, BTreeSet};

use bson::{RawDocument, RawDocumentBuf};
use futures::TryStreamExt as _;
use serde::Deserialize;
use yunbase_base::cluster::records::REVOKED_KEYS;
use yunbase_base::policy::names::{FILES_URL, OUTSIDE_CALLS, TRIGGERS};
use yunbase_base::policy::{Compatibility, Policy, PolicyRecord, SETTINGS};
use yunbase_base::state::{self, Backup, Copied, ERASURES, Home, State};
use yunbase_proto::RestoreNote;
use yunbase_protocol::proto::ReadChangesRequest;

use super::catalog::Tracked;
use super::{Restore, erasures, is_system};
use crate::chain::Chain;
use crate::cluster::CLUSTER;
use crate::error::Result;
use crate::format::{Collection, Event, Item, Kind};

/// The kind of the note which says that the cluster does not know the present credentials.
pub(super) const OLD_CREDENTIALS: &str = "old_credentials";
pub(super) const USERS: &str = "_sys.users";
const TIMERS: &str = "_sys.function_timers";
const SUBJECTS_MAX: usize = 20;

/// A note whose text ends with its subjects; `None` if there are none.
pub(super) fn note(kind: &str, text: &str, mut subjects: Vec<String>) -> Option<RestoreNote> {
    let count = subjects.len();
    subjects.truncate(SUBJECTS_MAX);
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
    level: Option<u32>,
    #[serde(default)]
    origin: String,
    /// In those of [`CLUSTER`], unless release 0.2.0 wrote them.
    pub(super) environments: Option<Vec<String>>,
    #[serde(default)]
    pub(super) secret_key: String,
    #[serde(default)]
    documents: BTreeMap<String, Vec<bson::Document>>,
}

impl Settings {
    fn policy(&self) -> Policy {
        Policy::from_backup(self.policy.clone(), self.level, &self.origin)
    }

    pub(super) fn decode(bytes: &[u8]) -> Self {
        bson::deserialize_from_slice(bytes).unwrap_or_default()
    }
}

/// The documents that a small collection had in the full backup.
pub(super) async fn documents_of(
    chain: &Chain,
    base: &[Collection],
    name: &str,
) -> Result<Vec<Vec<u8>>> {
    let mut documents = Vec::new();
    for page in base
        .iter()
        .filter(|one| one.name == name)
        .flat_map(|one| &one.pages)
    {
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
            by_reason
                .entry(reason)
                .or_default()
                .push(row.name.to_owned());
        }
    }
    (by_reason.into_iter()).filter_map(|(reason, names)| {
        note(
            "not_backed_up",
            &format!("not in a backup ({reason})"),
            names,
        )
    })
}

/// The name of each user by id; `None` for one who is removed or disabled.
#[derive(Default)]
pub(super) struct Users(BTreeMap<String, Option<String>>);

pub(super) fn text_of(document: &[u8], field: &str) -> Option<String> {
    Some(
        RawDocument::from_bytes(document)
            .ok()?
            .get_str(field)
            .ok()?
            .to_owned(),
    )
}

fn user(Item { document, .. }: &Item) -> Option<(String, Option<String>)> {
    let is_disabled = RawDocument::from_bytes(document)
        .ok()?
        .get_bool("disabled")
        .unwrap_or(false);
    Some((
        text_of(document, "_id")?,
        name_of(document).filter(|_| !is_disabled),
    ))
}

fn name_of(user: &[u8]) -> Option<String> {
    ["username", "custom_id", "_id"]
        .iter()
        .find_map(|field| text_of(user, field))
}

impl Users {
    pub(super) fn apply(&mut self, event: &Event) {
        match &event.kind {
            Kind::Put(item) if event.collection == USERS => self.0.extend(user(item)),
            Kind::Remove(id) if event.collection == USERS => {
                self.0.extend(text_of(id, "").map(|id| (id, None)));
            }
            _ => {}
        }
    }
}

pub(super) fn changed_rules(
    restored: &BTreeMap<String, Tracked>,
    present: &BTreeMap<String, RawDocumentBuf>,
) -> Option<RestoreNote> {
    fn rules(definition: &[u8]) -> Option<&RawDocument> {
        RawDocument::from_bytes(definition)
            .ok()?
            .get_document("access")
            .ok()
    }
    let changed = restored.iter().filter(|(name, one)| {
        present
            .get(*name)
            .is_some_and(|now| rules(now.as_bytes()) != rules(&one.definition))
    });
    note(
        "rules",
        "the earlier access rules return for",
        changed.map(|(name, _)| name.clone()).collect(),
    )
}

fn expires(definition: &[u8]) -> bool {
    let indexes = RawDocument::from_bytes(definition).and_then(|one| one.get_array("indexes"));
    let mut indexes = indexes
        .into_iter()
        .flatten()
        .filter_map(|index| index.ok()?.as_document());
    indexes.any(|index| matches!(index.get("expireAfterSeconds"), Ok(Some(_))))
}

impl Restore {
    /// `changed` has the users that the backup's changes wrote.
    pub(super) async fn effects(&self, changed: Users) -> Result<Vec<RestoreNote>> {
        let (source, target, mut notes) = (&self.chain.env, &self.plan.target, Vec::new());
        if source == CLUSTER {
            return self.effects_on_cluster().await;
        }
        let (is_whole, is_new) = (!self.settings.is_empty(), self.plan.creates_environment);
        // A node of an earlier release would store the declarations and ignore them.
        let restored = Settings::decode(&self.settings).policy();
        if restored.compatibility() != Compatibility::Unset || restored.lists().next().is_some() {
            let level = self.cluster.history(target, &[]).await?.level;
            restored.for_nodes_at(level).map_err(crate::Error::Unsafe)?;
        }
        let mut is_paused = is_whole && (is_new || source != target);
        if !is_new {
            let settings = self.present_settings().await?;
            if is_whole && settings.secret_key != Settings::decode(&self.settings).secret_key {
                notes.extend(self.effects_of_another_key().await?);
            }
            let present = settings.policy();
            is_paused |= !present.allows(TRIGGERS);
            if is_whole {
                notes.extend(note(
                    "policy",
                    "these policy settings return to their earlier values",
                    self.policy_changes(&present),
                ));
            }
        }
        notes.extend(Box::pin(self.effects_on_payments()).await?);
        if is_whole && self.collections.contains_key(USERS) {
            let live = self
                .cluster
                .history(if is_new { source } else { target }, &[])
                .await?;
            let exists = !live.origin.is_empty();
            if live.level == 0
                || live.cluster != self.chain.cluster()
                || !(exists || live.deletion == "retained")
            {
                let text = "disabled users, sessions, passwords and ticket keys are those of the newest backup; repeat any later revocation in";
                notes.extend(note(OLD_CREDENTIALS, text, vec![target.clone()]));
            }
            if exists {
                let returning = self
                    .returning_users(if is_new { source } else { target }, changed)
                    .await?;
                let text = "users that do not exist now return, and can sign in again";
                notes.extend(note("returning_users", text, returning));
            } else if source == target {
                notes.extend(not_backed_up(state::of_environments()));
            }
        }
        if is_whole && source != target {
            let text = format!(
                "unless you run `yunbase policy set {OUTSIDE_CALLS}=false --env {target}` before using the copy, it calls the original's"
            );
            let parties = state::of_environments().filter_map(|row| match row.copy {
                Copied::Warn(party) if self.has_documents(row.name) => Some(party.to_owned()),
                _ => None,
            });
            notes.extend(note("outside_calls", &text, parties.collect()));
        }
        let behind: BTreeSet<String> = self
            .unhandled
            .iter()
            .map(|one| one.collection.clone())
            .collect();
        let text = "changes that triggers had not handled yet are listed in `_sys.function_dead_letters`, for";
        notes.extend(note(
            "unhandled_changes",
            text,
            behind.into_iter().collect(),
        ));
        let pause = format!("`yunbase policy set triggers=false --env {target}`");
        if !is_paused && self.has_documents(TIMERS) {
            let text = format!(
                "unless you first run {pause}, the restored timers run at their next times in"
            );
            notes.extend(note("timers", &text, vec![target.clone()]));
        }
        let expiring = self
            .collections
            .iter()
            .filter(|(name, one)| !is_system(name) && expires(&one.definition));
        let text = match is_paused {
            true => {
                "when triggers are started, TTL indexes delete the expired documents of".to_owned()
            }
            false => format!(
                "unless you first run {pause}, TTL indexes at once delete the expired documents of"
            ),
        };
        notes.extend(note(
            "expiry",
            &text,
            expiring.map(|(name, _)| name.clone()).collect(),
        ));
        Ok(notes)
    }

    pub(super) fn has_documents(&self, collection: &str) -> bool {
        (self.collections.get(collection)).is_some_and(|one| one.documents + one.changes > 0)
    }

    async fn present_settings(&self) -> Result<Settings> {
        let request = ReadChangesRequest {
            env: self.plan.target.clone(),
            ..Default::default()
        };
        Ok(Settings::decode(
            &self.cluster.read_changes(request).await?.settings,
        ))
    }

    async fn effects_on_cluster(&self) -> Result<Vec<RestoreNote>> {
        let revoked = |settings: Settings| -> BTreeSet<String> {
            let keys = settings.documents.get(REVOKED_KEYS).into_iter().flatten();
            keys.flat_map(|key| key.get_str("_id"))
                .map(str::to_owned)
                .collect()
        };
        let known = revoked(self.present_settings().await?);
        let mut keys = revoked(Settings::decode(&self.settings));
        keys.retain(|key| !known.contains(key));
        let text = "these keys were revoked, and stop working in this cluster too";
        let mut notes = Vec::from_iter(note("revoked_keys", text, keys.into_iter().collect()));
        if self.cluster.history(CLUSTER, &[]).await?.cluster != self.chain.cluster() {
            notes.extend(not_backed_up(
                state::TABLE
                    .iter()
                    .filter(|row| row.home != Home::Environment),
            ));
        }
        Ok(notes)
    }

    /// What happens to the collections that an environment keeps, if it does not descend from the backup.
    async fn effects_of_another_key(&self) -> Result<Vec<RestoreNote>> {
        let (target, present) = (
            &self.plan.target,
            self.cluster.collections(&self.plan.target).await?,
        );
        let has_now = |row: &&State| {
            present
                .get(row.name)
                .is_some_and(|one| one.get_i64("count").unwrap_or(0) > 0)
        };
        let names = |is_wanted: &dyn Fn(&State) -> bool| -> Vec<String> {
            let rows = state::of_environments()
                .filter(has_now)
                .filter(|row| is_wanted(row));
            rows.map(|row| row.name.to_owned()).collect()
        };
        let is_secret = |row: &State| row.restore == state::Restore::KeepSecret;
        let text = "the backup has another encryption key, so its credentials replace the present ones; set newer ones again in";
        let mut notes = Vec::from_iter(note("replaced_secrets", text, names(&is_secret)));
        if self.chain.env == *target
            && self.cluster.history(target, &[]).await?.cluster != self.chain.cluster()
        {
            let merged =
                names(&|row| row.is_kept() && !is_secret(row) && self.has_documents(row.name));
            notes.extend(note(
                "merged",
                "the records of the other cluster are added to the present ones in",
                merged,
            ));
        }
        Ok(notes)
    }

    fn policy_changes(&self, present: &Policy) -> Vec<String> {
        let restored = Settings::decode(&self.settings)
            .policy()
            .with_lists_of(present);
        let overridden = present
            .overrides()
            .keys()
            .chain(restored.overrides().keys());
        let mut names: BTreeSet<&str> = overridden.map(String::as_str).collect();
        names.extend(SETTINGS.iter().map(|setting| setting.name));
        names.retain(|name| {
            ![TRIGGERS, OUTSIDE_CALLS, FILES_URL].contains(name)
                && present.value(name) != restored.value(name)
        });
        names.into_iter().map(str::to_owned).collect()
    }

    /// The enabled users of the backup that `env` does not have, and that were not erased.
    async fn returning_users(&self, env: &str, Users(mut users): Users) -> Result<Vec<String>> {
        let base = self.base.iter().find(|one| one.name == USERS);
        for page in base.map_or(&[][..], |users| &users.pages) {
            let items = self.chain.page(page).await;
            // The restore itself reports a damaged page.
            let items: Vec<Item> =
                items.or_else(|error| error.into_damage().map(|_| Vec::new()))?;
            for (id, name) in items.iter().filter_map(user) {
                users.entry(id).or_insert(name);
            }
        }
        let mut present = self.cluster.documents(env, USERS);
        while let Some(page) = present.try_next().await? {
            for id in page.iter().filter_map(|one| text_of(&one.document, "_id")) {
                users.remove(&id);
            }
        }
        let (mut erasures, mut present) =
            (self.erasures.clone(), self.cluster.documents(env, ERASURES));
        while let Some(page) = present.try_next().await? {
            for one in page {
                erasures::add(&mut erasures, &one.document);
            }
        }
        let erased = erasures
            .values()
            .filter_map(|one| one.get_document("subject").ok()?.get_array("uids").ok());
        for uid in erased.flatten().filter_map(bson::Bson::as_str) {
            users.remove(uid);
        }
        Ok(users.into_values().flatten().collect())
    }
}
