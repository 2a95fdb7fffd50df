//! Rebuilds the cluster map from this node's replica of group 0. This happens whenever the group applies a change, and
//! when a caller must see a write that another node has just acknowledged.

use super::layout::{BALANCER, GROUPS, GroupRecord, Layout, MOVES, MoveRecord};
use super::lifecycle::{
    DELETED, DeletedEnv, FEATURE_LEVEL, FinishedRestore, LevelRecord, Lifecycle, OpenRestore, RECOVERIES, RESTORED,
    RESTORES,
};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bson::RawDocumentBuf;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::{Budget, Database, ErrorCode, Position, raw_bson};

use super::aliases::{ALIASES, Aliases, PINNED_ALIASES};
use super::map::{ClusterMap, SharedMap, records};
use super::records::{CLUSTER_ENV, ENVIRONMENTS, KEYS, NODES, REMOVED_NODES, SETTINGS};
use crate::policy::{POLICIES, Policy, PolicyRecord};
use crate::token_salt::{TOKEN_SALTS, TokenSalt};

/// Reads of the map while group 0 keeps changing. The change that spoils the last one starts another refresh.
const LOADS_MAX: usize = 4;

/// The collections of group 0 that the map is built from.
const COLLECTIONS: &[&str] = &[
    ALIASES,
    BALANCER,
    DELETED,
    ENVIRONMENTS,
    FEATURE_LEVEL,
    GROUPS,
    KEYS,
    MOVES,
    NODES,
    PINNED_ALIASES,
    POLICIES,
    RECOVERIES,
    REMOVED_NODES,
    RESTORED,
    RESTORES,
    SETTINGS,
    TOKEN_SALTS,
];

/// Everything that a node keeps in memory of group 0, with secrets as they are stored.
pub(crate) struct Loaded {
    pub(crate) position: Position,
    pub(crate) map: ClusterMap,
    pub(crate) aliases: Aliases,
    pub(crate) policies: HashMap<String, Arc<Policy>>,
    pub(crate) lifecycle: Lifecycle,
    pub(crate) token_salts: BTreeMap<String, TokenSalt>,
}

/// Runs until `stop` says so or group 0 has closed.
pub fn run(
    database: Arc<Database>,
    map: SharedMap,
    mut applied: watch::Receiver<u64>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            refresh(&database, &map).await;
            tokio::select! {
                changed = applied.changed() => if changed.is_err() { return },
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    })
}

/// Reloads the map. Callers that arrive during a reload share the next one, which begins after their request.
pub async fn refresh(database: &Arc<Database>, map: &SharedMap) {
    let Some(_alone) = map.begin_refresh().await else {
        return;
    };
    let (database, map) = (database.clone(), map.clone());
    let reload = move || MapDocuments::read(&database)?.install(&map);
    match tokio::task::spawn_blocking(reload).await {
        Ok(Ok(())) => {}
        Ok(Err(reason)) => tracing::warn!(reason, "failed to read the cluster map"),
        Err(error) => tracing::warn!(%error, "failed to read the cluster map"),
    }
}

/// The stored documents that the map is built from. A node whose own replica lags gets them from another node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct MapDocuments {
    /// They reflect at least the changes of group 0 up to here.
    pub position: Position,
    /// By collection.
    #[serde(with = "raw_bson::map")]
    pub collections: BTreeMap<String, Vec<RawDocumentBuf>>,
}

impl MapDocuments {
    /// Reads them from a replica of group 0.
    pub fn read(database: &Database) -> Result<Self, String> {
        // Each collection is read from its own view, so a record that moves between two could be missed in both.
        let position = || database.last_change().map_err(|error| error.to_string());
        let mut read = Self::default();
        for _ in 0..LOADS_MAX {
            read.position = position()?;
            for &name in COLLECTIONS {
                let documents = read_collection(database, name)?;
                read.collections.insert(name.to_owned(), documents);
            }
            if position()? == read.position {
                break;
            }
        }
        Ok(read)
    }

    /// Replaces the contents of `map`, unless those are newer.
    pub fn install(&self, map: &SharedMap) -> Result<(), String> {
        map.install(parse(self)?);
        Ok(())
    }
}

fn read_collection(database: &Database, collection: &str) -> Result<Vec<RawDocumentBuf>, String> {
    let mut documents = Vec::new();
    let mut after = Vec::new();
    loop {
        let op = Op::Find { collection: collection.to_owned(), find: FindOp { after, ..FindOp::default() } };
        match database.read(CLUSTER_ENV, &op, &Budget::new(&|| false), 0) {
            Ok(OpReply::Found { documents: page, next }) => {
                documents.extend(page);
                if next.is_empty() {
                    return Ok(documents);
                }
                after = next;
            }
            Ok(other) => {
                return Err(format!("unexpected reply from the database: {other:?}"));
            }
            // The bootstrapping node has not created it yet.
            Err(error) if error.code == ErrorCode::CollectionNotExist => return Ok(documents),
            Err(error) => return Err(error.to_string()),
        }
    }
}

fn by_name<T>(records: Vec<T>, name: fn(&T) -> &String) -> BTreeMap<String, T> {
    let named = records.into_iter();
    named.map(|one| (name(&one).clone(), one)).collect()
}

fn parse(documents: &MapDocuments) -> Result<Loaded, String> {
    let all = |name: &str| {
        let found = documents.collections.get(name);
        found.ok_or_else(|| format!("collection `{name}` is missing from the cluster map"))
    };
    let mut map =
        ClusterMap::from_documents(all(NODES)?, all(REMOVED_NODES)?, all(ENVIRONMENTS)?, all(KEYS)?, all(SETTINGS)?)?;
    let policies = records::<PolicyRecord>(all(POLICIES)?)?.into_iter();
    let policies = policies.map(|record| (record.env.clone(), Arc::new(record.into())));
    let level = records::<LevelRecord>(all(FEATURE_LEVEL)?)?.pop();
    let groups = records::<GroupRecord>(all(GROUPS)?)?.into_iter();
    let layout = Layout {
        groups: groups.map(|group| (group.id, group)).collect(),
        moves: by_name::<MoveRecord>(records(all(MOVES)?)?, |one| &one.env),
        balancer: records(all(BALANCER)?)?.pop().unwrap_or_default(),
    };
    layout.apply(&mut map);
    let lifecycle = Lifecycle {
        layout,
        deleted: by_name::<DeletedEnv>(records(all(DELETED)?)?, |one| &one.name),
        restores: by_name::<OpenRestore>(records(all(RESTORES)?)?, |one| &one.env),
        restored: by_name::<FinishedRestore>(records(all(RESTORED)?)?, |one| &one.env),
        level: level.map(|record| record.level),
        recoveries: all(RECOVERIES)?.len(),
        recovered_at_ms: all(RECOVERIES)?.iter().filter_map(|one| one.get_i64("at_ms").ok()).max(),
        active: map.environments.clone(),
    };
    Ok(Loaded {
        position: documents.position,
        lifecycle,
        map,
        aliases: Aliases::new(records(all(ALIASES)?)?).with_pins(records(all(PINNED_ALIASES)?)?),
        token_salts: by_name::<TokenSalt>(records(all(TOKEN_SALTS)?)?, |one| &one.env),
        policies: policies.collect(),
    })
}
