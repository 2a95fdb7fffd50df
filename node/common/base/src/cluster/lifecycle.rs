//! Environments that are deleted or being restored, and the feature level.
//!
//! Such environments are not in the [`ClusterMap`], so no endpoint finds them. Their chunks must still be kept.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use yunbase_consensus_types::GroupId;
use yunbase_docdb_core::manage::{self, restore_area};

use super::layout::Layout;
use super::map::ClusterMap;
use super::records::EnvRecord;

/// Deleted environments: [`DeletedEnv`].
pub const DELETED: &str = "deleted_environments";
/// Restores in progress: [`OpenRestore`].
pub const RESTORES: &str = "restores";
/// The last completed restore of each environment: [`FinishedRestore`].
pub const RESTORED: &str = "restored_environments";
/// One document, [`LevelRecord`], unless the cluster is at [`FIRST_LEVEL`].
pub const FEATURE_LEVEL: &str = "feature_level";
/// One document for each run of `yunbase cluster recover`.
pub const RECOVERIES: &str = "recoveries";

/// The level of a cluster without a [`LevelRecord`].
pub const FIRST_LEVEL: u32 = 1;

/// The lowest level at which a node serves apps and runs background jobs. Only an apply may test for a level up to this one.
pub const REQUIRED_LEVEL: u32 = 6;

/// The highest feature level that this process supports. Tests of upgrades set `YUNBASE_TEST_LEVELS_AHEAD` to stand in for a
/// later release, or with a negative number for an earlier one.
pub fn supported_level() -> u32 {
    let ahead = std::env::var("YUNBASE_TEST_LEVELS_AHEAD").unwrap_or_default();
    manage::LEVEL.saturating_add_signed(ahead.parse().unwrap_or(0))
}

/// The active feature level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelRecord {
    /// [`FEATURE_LEVEL`].
    #[serde(rename = "_id")]
    pub id: String,
    /// The level.
    pub level: u32,
}

/// How far the deletion of an environment is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Deletion {
    /// It can be restored.
    Retained,
    /// Its data is being deleted.
    Purging,
    /// Its name is free. The record stays, so that `bootstrap_env` does not create it again.
    Purged,
}

/// A deleted environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedEnv {
    /// Its name.
    #[serde(rename = "_id")]
    pub name: String,
    /// The record that it had.
    pub record: EnvRecord,
    /// Milliseconds since 1970.
    pub deleted_at_ms: i64,
    /// How far the deletion is.
    pub state: Deletion,
}

/// A restore that has begun to write to an environment's restore area.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenRestore {
    /// The environment, which may not exist yet.
    #[serde(rename = "_id")]
    pub env: String,
    /// Its group.
    pub group: u32,
    /// Identifies what is restored; empty while an abandoned restore is being deleted.
    pub plan: String,
    /// Whether the environment did not exist when the restore began.
    pub creates_environment: bool,
    /// Milliseconds since 1970.
    pub began_at_ms: i64,
    /// Whether its area may have been adopted, so that it cannot be cancelled.
    #[serde(default)]
    pub is_finishing: bool,
}

impl OpenRestore {
    /// Whether its collections may already be stored under the name, where a new environment would inherit them.
    pub fn holds_name(&self) -> bool {
        self.is_finishing && self.creates_environment
    }
}

/// The last completed restore of an environment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishedRestore {
    /// The environment.
    #[serde(rename = "_id")]
    pub env: String,
    /// Identifies what was restored.
    pub plan: String,
    /// Milliseconds since 1970.
    pub at_ms: i64,
    /// The key that the environment's secrets are encrypted with, itself encrypted; `None` for the cluster's own.
    pub secret_key: Option<String>,
    /// When it last got the records of payments from a backup, which lacks the refunds made elsewhere since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lacks_refunds_before_ms: Option<i64>,
    /// Whether its sessions came from an environment of another name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_copied_sessions: bool,
}

/// This node's view of those records.
#[derive(Debug, Default)]
pub struct Lifecycle {
    /// Deleted environments by name.
    pub deleted: BTreeMap<String, DeletedEnv>,
    /// Restores in progress by environment.
    pub restores: BTreeMap<String, OpenRestore>,
    /// Completed restores by environment.
    pub restored: BTreeMap<String, FinishedRestore>,
    /// The finalized level, if any.
    pub(crate) level: Option<u32>,
    /// How often the cluster has been recovered from a lost quorum.
    pub recoveries: usize,
    /// When that last happened.
    pub recovered_at_ms: Option<i64>,
    /// Added groups and moves.
    pub layout: Layout,
    /// The environments that existed when this was read.
    pub(crate) active: BTreeMap<String, GroupId>,
}

impl Lifecycle {
    /// The active feature level.
    pub fn level(&self) -> u32 {
        self.level.unwrap_or(FIRST_LEVEL)
    }

    fn hidden(&self) -> impl Iterator<Item = (&String, GroupId)> {
        let deleted = self.deleted.values();
        let deleted = deleted.filter(|deleted| deleted.state != Deletion::Purged);
        let deleted = deleted.map(|one| (&one.name, GroupId(one.record.group as u32)));
        let restores = self.restores.values();
        deleted.chain(restores.map(|restore| (&restore.env, GroupId(restore.group))))
    }

    /// The group that stores `name`: an environment in any state, or one of its areas.
    pub fn group_of(&self, name: &str) -> Option<GroupId> {
        let env = manage::owner_of(name).unwrap_or(name);
        let hidden = || self.hidden().find(|(name, _)| *name == env);
        self.active.get(env).copied().or_else(|| hidden().map(|(_, group)| group))
    }

    /// Everything that may reference chunks, with its group. Restore areas come first, because their collections move to
    /// the environments.
    pub fn with_chunks(&self, map: &ClusterMap) -> Vec<(String, GroupId)> {
        let areas = self.restores.values();
        let areas = areas.map(|restore| (restore_area(&restore.env), GroupId(restore.group)));
        // `map` may be older or newer than this view.
        let active = self.active.iter().chain(&map.environments);
        let all = active.map(|(env, group)| (env, *group));
        let all: BTreeMap<&String, GroupId> = self.hidden().chain(all).collect();
        let all = all.into_iter().map(|(env, group)| (env.clone(), group));
        areas.chain(all).collect()
    }
}
