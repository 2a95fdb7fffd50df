//! This node's view of the cluster: members, environments and keys, read from its replica of group 0.
//!
//! The map is replaced as a whole whenever group 0 applies a change, and is read without a lock. It can lag behind the
//! leader of group 0 by the replication delay. A request based on a stale entry is answered by a node with newer state.

use super::lifecycle::{Deletion, Lifecycle};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use bson::RawDocumentBuf;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use yunbase_consensus_types::{GroupId, NodeId};
use yunbase_docdb_core::Position;

use super::aliases::Aliases;
use super::placement::{Candidate, Placement, place};
use super::records::{CLUSTER_ENV, EnvRecord, KeyRecord, NodeRecord, PublishedKey, RemovedNode, SettingsRecord};
use super::refresh::Loaded;
use crate::call::{KeyDirectory, SecretKey};
use crate::fitness::Fitness;
use crate::functions::keys::KeysInUse;
use crate::master_key::{self, AUTHORITY_PLACE, JOIN_PLACE, MasterKey, MasterKeyError, key_place};
use crate::policy::Policy;
use crate::policy::advice::Advice;
use crate::token_salt::TokenSalt;

/// One state of the cluster's metadata.
#[derive(Default)]
pub struct ClusterMap {
    /// Members by id.
    pub nodes: BTreeMap<NodeId, NodeRecord>,
    /// Nodes that were members and are never to be again.
    pub removed: BTreeSet<NodeId>,
    /// Group of each environment.
    pub environments: BTreeMap<String, GroupId>,
    /// When each environment was made, in milliseconds since 1970.
    pub environments_made_at_ms: HashMap<String, i64>,
    /// For each environment the keys that its users' access tokens may be signed with, oldest first.
    pub signing_keys: HashMap<String, Arc<[PublishedKey]>>,
    /// Keys by their public half.
    pub keys: HashMap<String, KeyRecord>,
    /// Cluster-wide settings; `None` until the cluster has been bootstrapped.
    pub settings: Option<SettingsRecord>,
    /// Where each group belongs, by group; computed from the members once, since every call asks.
    pub placements: Vec<Placement>,
}

impl ClusterMap {
    /// Builds a map from the documents of the cluster's collections.
    pub fn from_documents(
        nodes: &[RawDocumentBuf],
        removed: &[RawDocumentBuf],
        environments: &[RawDocumentBuf],
        keys: &[RawDocumentBuf],
        settings: &[RawDocumentBuf],
    ) -> Result<Self, String> {
        let environments = records::<EnvRecord>(environments)?;
        let mut map = Self {
            nodes: records::<NodeRecord>(nodes)?
                .into_iter()
                .map(|node| u64::try_from(node.id).map(|id| (id, node)).map_err(|_| "negative node id".to_owned()))
                .collect::<Result<_, _>>()?,
            removed: records::<RemovedNode>(removed)?
                .into_iter()
                .filter_map(|node| u64::try_from(node.id).ok())
                .collect(),
            signing_keys: environments
                .iter()
                .filter(|env| !env.signing_keys.is_empty())
                .map(|env| {
                    let mut keys = env.signing_keys.clone();
                    keys.sort_by_key(|key| key.number);
                    (env.name.clone(), keys.into())
                })
                .collect(),
            environments_made_at_ms: environments.iter().map(|env| (env.name.clone(), env.created_at_ms)).collect(),
            environments: environments
                .into_iter()
                .map(|env| {
                    let group =
                        u32::try_from(env.group).map_err(|_| format!("environment {}: invalid group", env.name))?;
                    Ok((env.name, GroupId(group)))
                })
                .collect::<Result<_, String>>()?,
            keys: records::<KeyRecord>(keys)?.into_iter().map(|key| (key.id.clone(), key)).collect(),
            settings: records::<SettingsRecord>(settings)?.into_iter().next(),
            placements: Vec::new(),
        };
        map.place_groups();
        Ok(map)
    }

    /// Works out where each group belongs, after members or settings have changed.
    pub fn place_groups(&mut self) {
        let Some(settings) = &self.settings else {
            return;
        };
        let replicas = self.replicas();
        let groups = u32::try_from(settings.groups).unwrap_or(0);
        let nodes = self.candidates();
        self.placements = (0..=groups).map(|group| place(GroupId(group), &nodes, replicas)).collect();
        // It serves for as long as its files are being moved, and must know who may do what and who the others are.
        if let Some(cluster) = self.placements.first_mut() {
            let leaving = self.nodes.iter();
            let leaving = leaving.filter(|(_, node)| node.leaving_since_ms.is_some());
            cluster.departing = leaving.map(|(id, _)| *id).collect();
        }
    }

    /// The number of copies that each data group should have.
    pub fn replicas(&self) -> usize {
        self.settings.as_ref().map_or(1, |settings| usize::try_from(settings.replicas).unwrap_or(1))
    }

    /// Where a group belongs; `None` before the cluster has been bootstrapped.
    pub fn placement(&self, group: GroupId) -> Option<&Placement> {
        self.placements.get(group.0 as usize)
    }

    /// Whether a group belongs on a node. Before the cluster has been bootstrapped, everything does.
    pub fn belongs(&self, group: GroupId, node: NodeId) -> bool {
        self.placement(group).is_none_or(|placement| {
            let of = [&placement.voters, &placement.learners, &placement.departing];
            of.iter().any(|members| members.contains(&node))
        })
    }

    /// The group that holds an environment.
    pub fn group_of(&self, env: &str) -> Option<GroupId> {
        if env == CLUSTER_ENV { Some(GroupId(0)) } else { self.environments.get(env).copied() }
    }

    /// The members that groups are placed on: all but those that are leaving.
    pub fn candidates(&self) -> Vec<Candidate> {
        self.nodes
            .iter()
            .filter(|(_, node)| node.leaving_since_ms.is_none())
            .map(|(id, node)| Candidate { id: *id, zone: node.zone.clone() })
            .collect()
    }

    /// The data group with the fewest environments, the lowest of equals: where a new environment goes.
    pub fn emptiest_group(&self) -> GroupId {
        let groups = self.settings.as_ref().map_or(1, |settings| u32::try_from(settings.groups).unwrap_or(1).max(1));
        self.emptiest_of(groups)
    }

    /// The same among groups 1 to `groups`.
    pub fn emptiest_of(&self, groups: u32) -> GroupId {
        let load = |group: u32| self.environments.values().filter(|present| present.0 == group).count();
        GroupId((1..=groups).min_by_key(|group| (load(*group), *group)).unwrap_or(1))
    }
}

pub(super) fn records<T: DeserializeOwned>(documents: &[RawDocumentBuf]) -> Result<Vec<T>, String> {
    documents
        .iter()
        .map(|document| {
            bson::deserialize_from_slice(document.as_bytes())
                .map_err(|error| format!("failed to decode a cluster record: {error}"))
        })
        .collect()
}

/// The current map, shared by everything in the node.
#[derive(Clone)]
pub struct SharedMap {
    current: Arc<ArcSwap<ClusterMap>>,
    aliases: Arc<ArcSwap<Aliases>>,
    policies: Arc<ArcSwap<HashMap<String, Arc<Policy>>>>,
    lifecycle: Arc<ArcSwap<Lifecycle>>,
    token_salts: Arc<ArcSwap<BTreeMap<String, TokenSalt>>>,
    encryption: Arc<Encryption>,
    changes: watch::Sender<u64>,
    refreshes: Arc<Refreshes>,
    fitness: Fitness,
    keys_in_use: KeysInUse,
    advice: Advice,
}

/// This node's master key, and whether the cluster uses one.
#[derive(Default)]
struct Encryption {
    key: OnceLock<MasterKey>,
    is_active: AtomicBool,
    error: watch::Sender<Option<MasterKeyError>>,
}

/// Readings of the map: one at a time, so that an older one never replaces a newer one.
#[derive(Default)]
struct Refreshes {
    begun: AtomicU64,
    alone: Arc<tokio::sync::Mutex<()>>,
    /// Of the installed map, which is ahead of the local replica if another node has supplied it.
    position: parking_lot::Mutex<Position>,
}

impl Default for SharedMap {
    fn default() -> Self {
        Self {
            current: Arc::new(ArcSwap::default()),
            aliases: Arc::default(),
            policies: Arc::default(),
            lifecycle: Arc::default(),
            token_salts: Arc::default(),
            encryption: Arc::default(),
            changes: watch::Sender::new(0),
            refreshes: Arc::default(),
            fitness: Fitness::default(),
            keys_in_use: KeysInUse::default(),
            advice: Advice::default(),
        }
    }
}

impl SharedMap {
    pub(crate) fn keys_in_use(&self) -> &KeysInUse {
        &self.keys_in_use
    }

    /// Which nodes are fit to serve.
    pub fn fitness(&self) -> &Fitness {
        &self.fitness
    }

    /// The map of this moment.
    pub fn get(&self) -> Arc<ClusterMap> {
        self.current.load_full()
    }

    /// Replaces the map.
    pub fn set(&self, map: ClusterMap) {
        self.current.store(Arc::new(map));
        self.changes.send_modify(|version| *version += 1);
    }

    /// The last change of group 0 that the map is known to reflect.
    pub fn position(&self) -> Position {
        *self.refreshes.position.lock()
    }

    /// Lets the next map be installed although it is older: this one is of a history that group 0 has discarded.
    pub fn forget_position(&self) {
        *self.refreshes.position.lock() = Position::default();
    }

    /// Replaces everything with what was read from group 0, unless that is older or this node cannot decrypt it.
    pub(crate) fn install(&self, loaded: Loaded) {
        let Loaded { position, mut map, aliases, policies, lifecycle, token_salts } = loaded;
        let mut installed = self.refreshes.position.lock();
        if position < *installed {
            return;
        }
        let settings = map.settings.as_ref();
        let is_active = settings.is_some_and(|s| master_key::is_encrypted(&s.authority_key));
        if let Err(error) = self.decrypt_secrets(&mut map) {
            self.encryption.error.send_replace(Some(error));
            return;
        }
        self.encryption.is_active.store(is_active, Ordering::Release);
        self.aliases.store(Arc::new(aliases));
        self.policies.store(Arc::new(policies));
        self.lifecycle.store(Arc::new(lifecycle));
        self.token_salts.store(Arc::new(token_salts));
        self.set(map);
        *installed = position;
    }

    fn decrypt_secrets(&self, map: &mut ClusterMap) -> Result<(), MasterKeyError> {
        if let Some(settings) = &mut map.settings {
            settings.authority_key = self.decrypt(AUTHORITY_PLACE, &settings.authority_key)?;
            settings.join_secret = self.decrypt(JOIN_PLACE, &settings.join_secret)?;
        }
        for key in map.keys.values_mut() {
            let place = key_place(&key.id);
            for secret in [&mut key.secret].into_iter().chain(&mut key.session_token) {
                *secret = self.decrypt(&place, secret)?;
            }
        }
        Ok(())
    }

    /// Deleted environments, restores and the feature level.
    pub fn lifecycle(&self) -> Arc<Lifecycle> {
        self.lifecycle.load_full()
    }

    /// Every environment and area that may reference chunks, with its group, in the order in which to read them.
    pub fn with_chunks(&self) -> Vec<(String, GroupId)> {
        self.lifecycle().with_chunks(&self.get())
    }

    /// Distinguishes `env` from earlier and later environments of its name. A move or a restore in place keeps it.
    pub fn env_identity(&self, env: &str) -> String {
        format!("{env}/{}", self.env_created_at_ms(env).unwrap_or(0))
    }

    pub(crate) fn token_salt(&self, env: &str) -> Option<String> {
        let salts = self.token_salts.load();
        salts.get(env).map(|record| record.salt.clone())
    }

    /// Whether `name` belongs to an environment that exists, or that is deleted and not yet purged.
    fn is_taken(&self, name: &str) -> bool {
        if self.has_env(name) {
            return true;
        }
        // The lifecycle is replaced before the map, so it may already list an undeleted environment as active.
        let lifecycle = self.lifecycle.load();
        let deleted = lifecycle.deleted.get(name);
        lifecycle.active.contains_key(name) || deleted.is_some_and(|one| one.state != Deletion::Purged)
    }

    /// Whether `env` has the name of a deleted environment as an alias, without having taken that name over.
    fn is_copy_of_deleted(&self, env: &str) -> bool {
        let (lifecycle, aliases) = (self.lifecycle.load(), self.aliases.load());
        aliases.of(env).iter().any(|alias| {
            lifecycle.deleted.contains_key(alias) && self.resolve_alias(alias, None).as_deref() != Some(env)
        })
    }

    /// A cache key for `env` that changes when the environment is restored, or deleted and created again.
    pub fn incarnation(&self, env: &str) -> String {
        let created_ms = self.env_created_at_ms(env).unwrap_or(0);
        let lifecycle = self.lifecycle.load();
        let restored_ms = lifecycle.restored.get(env).map_or(0, |last| last.at_ms);
        format!("{env}/{created_ms}/{restored_ms}")
    }

    /// The policy of `env`; `None` if it has no record, which means [`Policy::default`].
    pub fn policy(&self, env: &str) -> Option<Arc<Policy>> {
        self.policies.load().get(env).cloned()
    }

    /// Words the way to lift a refusal by a policy.
    pub fn advice(&self) -> &Advice {
        &self.advice
    }

    /// Whether the policy of `env` has the switch `name` on.
    pub fn allows(&self, env: &str, name: &str) -> bool {
        self.policy(env).is_none_or(|policy| policy.allows(name))
    }

    /// Refuses a call to `party`, such as a merchant or a sender, while the outside calls of `env` are paused.
    pub fn check_outside_call(&self, env: &str, party: &str) -> Result<(), crate::call::Failure> {
        use crate::policy::names::OUTSIDE_CALLS;
        if self.allows(env, OUTSIDE_CALLS) {
            return Ok(());
        }
        Err(crate::call::Failure::new(
            crate::error_code::ErrorCode::PermissionDenied,
            format!(
                "calls to {party} are paused in environment `{env}`; resume them with `yunbase policy set {OUTSIDE_CALLS}=true --env {env}`"
            ),
            crate::call::Retry::Never,
        ))
    }

    /// An empty map that decrypts with `key`.
    pub fn with_master_key(key: Option<MasterKey>) -> Self {
        let map = Self::default();
        if let Some(key) = key {
            map.encryption.key.get_or_init(|| key);
        }
        map
    }

    /// This node's master key.
    pub fn master_key(&self) -> Option<&MasterKey> {
        self.encryption.key.get()
    }

    /// The master key, if the cluster encrypts with it. That begins only when every member has the key.
    pub fn active_master_key(&self) -> Option<&MasterKey> {
        let is_active = self.encryption.is_active.load(Ordering::Acquire);
        self.master_key().filter(|_| is_active)
    }

    /// The form in which to store the secret `value`: encrypted if the cluster uses a master key.
    pub fn encrypt(&self, place: &str, value: &str) -> String {
        match self.active_master_key() {
            Some(key) => key.encrypt(place, value),
            None => value.to_owned(),
        }
    }

    /// The plain form of a stored secret.
    pub fn decrypt(&self, place: &str, stored: &str) -> Result<String, MasterKeyError> {
        master_key::decrypt(self.master_key(), place, stored)
    }

    /// Becomes `Some` when this node finds that it cannot decrypt the cluster's secrets.
    pub fn watch_master_key_error(&self) -> watch::Receiver<Option<MasterKeyError>> {
        self.encryption.error.subscribe()
    }

    /// Waits until the map may be refreshed. Returns `None` if a refresh that began after this call has completed meanwhile.
    pub async fn begin_refresh(&self) -> Option<tokio::sync::OwnedMutexGuard<()>> {
        let under_way = self.refreshes.begun.load(Ordering::Acquire);
        let alone = self.refreshes.alone.clone().lock_owned().await;
        if self.refreshes.begun.load(Ordering::Acquire) > under_way {
            return None;
        }
        self.refreshes.begun.fetch_add(1, Ordering::AcqRel);
        Some(alone)
    }

    /// Wakes up whenever the map has been replaced.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }
}

impl KeyDirectory for SharedMap {
    fn find(&self, id: &str) -> Option<SecretKey> {
        let map = self.current.load();
        map.keys.get(id).map(|key| SecretKey {
            id: key.id.clone(),
            secret: key.secret.clone(),
            env: key.env.clone(),
            session_token: key.session_token.clone(),
            expires_at_ms: key.expires_at_ms,
            is_read_only: key.is_read_only,
        })
    }

    fn has_env(&self, env: &str) -> bool {
        self.current.load().group_of(env).is_some()
    }

    fn resolve_alias(&self, name: &str, own: Option<&str>) -> Option<String> {
        let is_taken = own.is_none() && self.is_taken(name);
        let aliases = self.aliases.load();
        let env = aliases.resolve(name, own, is_taken);
        env.map(str::to_owned)
    }

    fn aliases_of(&self, env: &str) -> Vec<String> {
        self.aliases.load().of(env).to_vec()
    }

    fn env_created_at_ms(&self, env: &str) -> Option<i64> {
        let map = self.current.load();
        map.environments_made_at_ms.get(env).copied()
    }

    fn only_env(&self) -> Option<String> {
        let map = self.current.load();
        let mut names = map.environments.keys();
        match (names.next(), names.next()) {
            (Some(only), None) if !self.is_copy_of_deleted(only) => Some(only.clone()),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_environment_goes_where_there_are_fewest() {
        let mut map = ClusterMap {
            settings: Some(SettingsRecord {
                id: "cluster".into(),
                cluster_id: "c".into(),
                groups: 3,
                replicas: 3,
                next_node_id: 2,
                join_secret: "s".into(),
                authority_certificate: String::new(),
                authority_key: String::new(),
            }),
            ..ClusterMap::default()
        };
        assert_eq!(map.emptiest_group(), GroupId(1));
        map.environments.insert("a".into(), GroupId(1));
        map.environments.insert("b".into(), GroupId(2));
        assert_eq!(map.emptiest_group(), GroupId(3));
        assert_eq!(map.group_of("b"), Some(GroupId(2)));
        assert_eq!(map.group_of(CLUSTER_ENV), Some(GroupId(0)));
        assert_eq!(map.group_of("nowhere"), None);
    }

    #[test]
    fn a_request_without_environment_means_the_only_one() {
        let shared = SharedMap::default();
        assert_eq!(shared.only_env(), None);
        for (name, only) in [("a", Some("a")), ("b", None)] {
            let mut environments = shared.get().environments.clone();
            environments.insert(name.into(), GroupId(1));
            shared.set(ClusterMap { environments, ..ClusterMap::default() });
            assert_eq!(shared.only_env().as_deref(), only);
        }
    }

    #[test]
    fn keys_are_permanent_unless_their_record_says_otherwise() {
        let permanent = bson::rawdoc! { "_id": "p", "secret": "s", "env": null, "created_at_ms": 0_i64 };
        let temporary = bson::rawdoc! { "_id": "t", "secret": "s", "env": "demo", "created_at_ms": 0_i64, "session_token": "x", "expires_at_ms": 5_i64 };
        let shared = SharedMap::default();
        shared.set(ClusterMap::from_documents(&[], &[], &[], &[permanent, temporary], &[]).expect("readable"));
        let found = |id| shared.find(id).map(|key| (key.session_token, key.expires_at_ms));
        assert_eq!(found("p"), Some((None, None)));
        assert_eq!(found("t"), Some((Some("x".to_owned()), Some(5))));
    }

    #[test]
    fn records_come_from_documents_and_damage_is_an_error() {
        let env = bson::rawdoc! { "_id": "demo", "group": 2_i64, "created_at_ms": 0_i64 };
        let map = ClusterMap::from_documents(&[], &[], &[env], &[], &[]).expect("readable");
        assert_eq!(map.group_of("demo"), Some(GroupId(2)));
        let damaged = bson::rawdoc! { "_id": "demo" };
        assert!(ClusterMap::from_documents(&[], &[], &[damaged], &[], &[]).is_err());
    }
}
