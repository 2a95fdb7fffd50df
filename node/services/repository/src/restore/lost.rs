//! Repeats the revocations of a timeline that the cluster has left through a rollback or a recovery, when that timeline is
//! restored in place.
//!
//! No record of a revocation is needed: a credential that is older than the divergence, and that the end of the lost timeline
//! lacks, was revoked there. The lost timeline gives no access, because the rollback may have followed a break-in.

use std::collections::{BTreeMap, BTreeSet};

use bson::{Bson, Document, RawDocument, doc};
use bytes::Bytes;
use futures::TryStreamExt as _;
use serde::{Deserialize, Serialize};
use yunbase_base::cluster::records::REVOKED_KEYS;
use yunbase_base::collections::SESSIONS;
use yunbase_base::roles::Role;
use yunbase_base::state;
use yunbase_protocol::proto::{FinishRestoreRequest, ReadChangesRequest, RestoreId};

use super::losses::Losses;
use super::lost_settings::LostSetting;
use super::notes::{Settings, full_note, note, text_of};
use super::revocations::{Latest, VERSION, parsed, read, revoke};
use super::{Restore, settings_at};
use crate::cluster::CLUSTER;
use crate::error::{Error, Result};
use crate::timeline::{self, Left};

/// Begins the ids of the marker's documents that list the `ids` to remove from a `collection` of the present.
pub const REVOKED_PREFIX: &str = "revoked/";
/// The WeChat accounts with which operators sign in.
pub const OPERATOR_LINKS: &str = "operator_wechat_links";
/// The refusal of a restore whose revocations could lock all owners out.
pub const LOCKS_OUT: &str = "the lost timeline has removed every owner, or changed the role or the password of each; add a new owner with `yunbase operator add NAME --role owner`, and repeat the restore";
const TICKET_KEYS: &str = "_sys.ticket_keys";
const IDS_PER_DOCUMENT: usize = 500;

/// Operators, and their WeChat accounts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct OperatorAccess {
    /// The documents of `operators`.
    pub operators: Vec<Document>,
    /// The documents of [`OPERATOR_LINKS`].
    pub links: Vec<Document>,
}

/// The end of a timeline that the cluster's own environment has left.
#[derive(Clone, Serialize, Deserialize)]
pub struct LostTimeline {
    /// Whatever was created later is not from that timeline.
    pub shared_until_ms: i64,
    access: OperatorAccess,
}

/// What a restore revokes in the present.
#[derive(Default)]
pub(super) struct Lost {
    /// Whether the cluster has left the timeline of the backup.
    pub(super) is_left: bool,
    /// The ids of the environment's credentials, by collection.
    credentials: BTreeMap<&'static str, Vec<String>>,
    pub(super) settings: Vec<LostSetting>,
    pub(super) of_cluster: Option<LostInCluster>,
}

/// The part that concerns all environments.
pub(super) struct LostInCluster {
    timelines: Vec<LostTimeline>,
    /// The secret keys that only those timelines have revoked.
    keys: BTreeSet<String>,
    /// The present settings of [`CLUSTER`].
    settings: Bytes,
}

fn number(record: &Document, field: &str) -> i64 {
    record.get_i64(field).unwrap_or(0)
}

fn same<'a>(all: &'a [Document], record: &Document) -> Option<&'a Document> {
    all.iter().find(|one| one.get("_id") == record.get("_id"))
}

impl OperatorAccess {
    /// Whether the document of an operator has the owner's role.
    pub fn is_owner(operator: &Document) -> bool {
        let mut grants = operator.get_array("grants").into_iter().flatten().filter_map(Bson::as_document);
        grants.any(|grant| grant.get_str("role").is_ok_and(|role| role == Role::Owner.as_str()))
    }

    fn of(settings: &Settings) -> Self {
        let links = settings.documents.get(OPERATOR_LINKS).cloned().unwrap_or_default();
        Self { operators: settings.operators.clone(), links }
    }

    /// What remains after the revocations of `timelines`. `None` if no owner would keep both the role and the password.
    #[must_use]
    pub fn remaining(&self, timelines: &[LostTimeline]) -> Option<Self> {
        let mut rest = self.clone();
        for LostTimeline { shared_until_ms, access } in timelines {
            rest.operators.retain_mut(|operator| {
                if number(operator, "created_at_ms") > *shared_until_ms {
                    return true;
                }
                let Some(lost) = same(&access.operators, operator) else {
                    return false;
                };
                if let (Ok(grants), Ok(left)) = (operator.get_array_mut("grants"), lost.get_array("grants")) {
                    grants.retain(|grant| left.contains(grant));
                }
                revoke(operator, lost);
                true
            });
            rest.links.retain(|link| number(link, "linked_at_ms") > *shared_until_ms || access.links.contains(link));
        }
        let operators = &rest.operators;
        rest.links.retain(|link| {
            operators.iter().any(|one| one.get("_id") == link.get("operator") && one.get(VERSION) == link.get(VERSION))
        });
        let has_password =
            |one: &Document| same(&self.operators, one).is_some_and(|now| now.get(VERSION) == one.get(VERSION));
        let keeps_owner = operators.iter().any(|one| Self::is_owner(one) && has_password(one));
        (keeps_owner || !self.operators.iter().any(Self::is_owner)).then_some(rest)
    }
}

/// Whether the lost timeline has ended a present credential, or has replaced the refresh token of a session.
fn is_revoked(present: &[u8], lost: Option<&[u8]>, shared_until_ms: i64) -> bool {
    let field =
        |bytes: &[u8], name: &str| RawDocument::from_bytes(bytes).and_then(|one| one.get_i64(name)).unwrap_or(0);
    match lost {
        Some(lost) => field(lost, "generation") > field(present, "generation"),
        None => field(present, "created_at_ms") <= shared_until_ms,
    }
}

fn revoked_keys(settings: &Settings) -> BTreeSet<String> {
    let keys = settings.documents.get(REVOKED_KEYS).into_iter().flatten();
    keys.flat_map(|key| key.get_str("_id")).map(str::to_owned).collect()
}

impl LostInCluster {
    /// `settings` of [`CLUSTER`] with these revocations, which the node applies in one commit.
    pub(super) fn added_to(&self, settings: &[u8]) -> Result<Bytes> {
        let invalid = || Error::Invalid("the settings of the cluster are malformed".to_owned());
        let keys = revoked_keys(&Settings::decode(settings));
        let keys: Vec<Document> = keys.union(&self.keys).map(|id| doc! { "_id": id }).collect();
        let mut settings = parsed(settings).ok_or_else(invalid)?;
        let mut documents = settings.get_document("documents").cloned().unwrap_or_default();
        documents.insert(REVOKED_KEYS, keys);
        settings.insert("documents", documents);
        settings.insert("lost_timelines", bson::serialize_to_bson(&self.timelines).map_err(|_| invalid())?);
        Ok(settings.to_vec().map_err(|_| invalid())?.into())
    }
}

impl Restore {
    /// Finds what the restore revokes, and adds it to the notes. A copy leaves its original as it is.
    pub(super) async fn find_lost_revocations(&mut self) -> Result<()> {
        if self.settings.is_empty() || crate::drill::is_scratch(&self.plan.target) {
            return Ok(());
        }
        let all = timeline::left(&self.chain.repository, &self.chain.env, &self.cluster).await?;
        let Some(left) = all.into_iter().find(|left| left.end.shares_timeline(&self.chain)) else {
            return Ok(());
        };
        self.lost.is_left = true;
        if self.plan.creates_environment || self.plan.target != self.chain.env {
            return Ok(());
        }
        if self.chain.env != CLUSTER {
            self.find_lost_credentials(&left).await?;
            self.find_lost_settings(&left).await?;
        }
        self.find_lost_in_cluster().await
    }

    async fn find_lost_credentials(&mut self, left: &Left) -> Result<()> {
        let revocable = state::of_environments().filter(|row| row.restore == state::Restore::Revocable);
        let names: Vec<&'static str> = revocable.map(|row| row.name).collect();
        // If the end is damaged, any of the older credentials may have been revoked.
        let latest = read(&left.end, &names).await.or_else(|error| error.into_damage().map(|_| Latest::new()))?;
        let (mut keys, mut sessions) = (Vec::new(), 0_u64);
        for name in names {
            let mut pages = self.cluster.documents(&self.plan.target, name);
            while let Some(page) = pages.try_next().await? {
                for one in page {
                    let id = text_of(&one.document, "_id").unwrap_or_default();
                    let lost = latest.get(name).and_then(|all| all.get(&id)).map(Vec::as_slice);
                    if !is_revoked(&one.document, lost, left.shared_until_ms) {
                        continue;
                    }
                    // A publishable key is a session without a user.
                    let has_user = text_of(&one.document, "uid").is_some_and(|uid| !uid.is_empty());
                    match name {
                        SESSIONS if has_user => sessions += 1,
                        SESSIONS | TICKET_KEYS => keys.push(id.clone()),
                        _ => {}
                    }
                    self.lost.credentials.entry(name).or_default().push(id);
                }
            }
        }
        let text = "the lost timeline lacks these publishable keys and ticket keys, so they are revoked";
        self.notes.extend(full_note("lost_keys", text, keys));
        let text = "the number of users' sessions that end, because the lost timeline has ended or renewed them";
        self.notes.extend(note("lost_sessions", text, Vec::from_iter((sessions > 0).then(|| sessions.to_string()))));
        Ok(())
    }

    /// Nothing links the timeline of an environment to one of [`CLUSTER`], so all that the cluster has left count.
    async fn find_lost_in_cluster(&mut self) -> Result<()> {
        let all = timeline::left(&self.chain.repository, CLUSTER, &self.cluster).await?;
        if all.is_empty() {
            return Ok(());
        }
        let request = ReadChangesRequest { env: CLUSTER.to_owned(), ..Default::default() };
        let settings = self.cluster.read_changes(request).await?.settings;
        let present = Settings::decode(&settings);
        let (mut timelines, mut keys, access) = (Vec::new(), BTreeSet::new(), OperatorAccess::of(&present));
        for Left { end, shared_until_ms } in all {
            let stored = settings_at(&end, i64::MAX, &Losses::new(true)).await;
            let stored = stored.or_else(|error| error.into_damage().map(|_| serde_bytes::ByteBuf::new()))?;
            // Unreadable settings must not count as the removal of every operator.
            let lost = bson::deserialize_from_slice::<Settings>(&stored).ok();
            let lost = lost.as_ref().unwrap_or(&present);
            keys.extend(revoked_keys(lost));
            timelines.push(LostTimeline { shared_until_ms, access: OperatorAccess::of(lost) });
        }
        let known = revoked_keys(&present);
        keys.retain(|key| !known.contains(key));
        let rest = access.remaining(&timelines);
        let rest = rest.ok_or_else(|| Error::Unsafe(format!("nothing was restored: {LOCKS_OUT}")))?;

        let changed = access.operators.iter().filter(|one| !rest.operators.contains(one));
        let changed = changed.flat_map(|one| one.get_str("_id")).map(str::to_owned);
        let text = "as in the lost timeline, these operators are removed, lose roles or get their newer passwords";
        self.notes.extend(full_note("lost_operators", text, changed));
        let text = "these keys were revoked, and stop working in this cluster too";
        self.notes.extend(note("revoked_keys", text, keys.iter().cloned().collect()));
        let text = "operators' sessions, temporary keys and join tokens end if they began before the cluster left the timeline";
        self.notes.extend(note("lost_sign_ins", text, vec![self.chain.timeline()]));
        self.lost.of_cluster = Some(LostInCluster { timelines, keys, settings });
        Ok(())
    }

    /// The documents of the marker that tell the node which credentials to remove.
    pub(super) fn list_revoked(&self) -> Vec<Document> {
        let mut documents = Vec::new();
        for (name, ids) in &self.lost.credentials {
            for part in ids.chunks(IDS_PER_DOCUMENT) {
                let id = format!("{REVOKED_PREFIX}{:08}", documents.len());
                documents.push(doc! { "_id": id, "collection": *name, "ids": part.to_vec() });
            }
        }
        documents
    }

    /// Ends the restore of an environment. It comes last, because it may revoke the caller's own session or key.
    pub(super) async fn revoke_in_cluster(&self) -> Result<()> {
        let Some(lost) = self.lost.of_cluster.as_ref().filter(|_| self.chain.env != CLUSTER) else {
            return Ok(());
        };
        let request = FinishRestoreRequest {
            restore: Some(RestoreId { env: CLUSTER.to_owned(), ..self.id.clone() }),
            steps: 0,
            source: CLUSTER.to_owned(),
            settings: lost.added_to(&lost.settings)?,
        };
        self.cluster.finish_restore(request).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn operator(name: &str, created_at_ms: i64, version: i64, roles: &[&str]) -> Document {
        let grants: Vec<Document> = roles.iter().map(|role| doc! { "role": *role }).collect();
        doc! { "_id": name, "password": format!("p{version}"), VERSION: version, "grants": grants, "created_at_ms": created_at_ms }
    }

    fn link(operator: &str, linked_at_ms: i64) -> Document {
        doc! { "_id": format!("wx1/{operator}"), "operator": operator, VERSION: 0_i64, "linked_at_ms": linked_at_ms }
    }

    fn lost(operators: Vec<Document>) -> [LostTimeline; 1] {
        [LostTimeline { shared_until_ms: 10, access: OperatorAccess { operators, links: Vec::new() } }]
    }

    #[test]
    fn a_lost_timeline_takes_older_access_away_and_gives_none() {
        let (root, new) = (operator("root", 1, 0, &["owner"]), operator("new", 11, 0, &["viewer"]));
        let present = OperatorAccess {
            operators: vec![
                root.clone(),
                operator("ann", 1, 0, &["developer", "viewer"]),
                operator("gone", 1, 0, &["owner"]),
                new.clone(),
            ],
            links: vec![link("root", 1), link("ann", 11), link("gone", 11), link("new", 11)],
        };
        let planted = operator("planted", 5, 0, &["owner"]);
        let lost = lost(vec![root.clone(), operator("ann", 1, 1, &["viewer", "owner"]), planted]);
        let expected = OperatorAccess {
            operators: vec![root, operator("ann", 1, 1, &["viewer"]), new],
            links: vec![link("new", 11)],
        };
        assert_eq!(present.remaining(&lost).as_ref(), Some(&expected));
        assert_eq!(expected.remaining(&lost).as_ref(), Some(&expected));
    }

    #[test]
    fn one_owner_must_keep_the_role_and_the_password() {
        let root = operator("root", 1, 0, &["owner"]);
        let mut present = OperatorAccess { operators: vec![root.clone()], links: Vec::new() };
        let ends = [vec![], vec![operator("root", 1, 1, &["owner"])], vec![operator("root", 1, 0, &["viewer"])]];
        for end in &ends {
            assert_eq!(present.remaining(&lost(end.clone())), None);
        }
        present.operators.push(operator("new", 11, 0, &["owner"]));
        for end in ends {
            assert!(present.remaining(&lost(end)).is_some());
        }
        assert!(OperatorAccess::default().remaining(&lost(vec![root])).is_some());
    }

    #[test]
    fn an_older_session_ends_if_the_lost_timeline_has_ended_or_renewed_it() {
        let session = |created_at_ms: i64, generation: i64| {
            doc! { "created_at_ms": created_at_ms, "generation": generation }.to_vec().unwrap()
        };
        assert!(is_revoked(&session(10, 3), None, 10));
        assert!(!is_revoked(&session(11, 0), None, 10));
        let ends = [2, 3, 4].map(|generation| is_revoked(&session(1, 3), Some(session(1, generation).as_slice()), 10));
        assert_eq!(ends, [false, false, true]);
    }
}
