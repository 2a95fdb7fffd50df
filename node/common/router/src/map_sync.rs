//! Keeps the cluster map current while this node's replica of group 0 is not.
//!
//! A replica stops following when its disk is full, when it is quarantined, or when it cannot reach its leader. The node
//! can still forward requests, and would admit them with revoked keys and route them to purged environments. It therefore
//! copies the map from other nodes, into memory only. A replica holds only committed changes, so any newer map is valid.

use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::task::spawn_blocking;
use yunbase_base::cluster::refresh::{self, MapDocuments};
use yunbase_consensus::{Barrier, GroupId};
use yunbase_docdb_core::{Database, Position};

use crate::Router;
use crate::forward::codec::{ForwardBody, ForwardRequest, ForwardResponse};
use crate::outcome::unknown;

const CLUSTER: GroupId = GroupId(0);
/// A replica that takes longer to catch up is considered to lag.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest wait for other nodes, including their own barriers.
const COPY_TIMEOUT: Duration = Duration::from_secs(3);

impl Router {
    /// Loads everything that the cluster has acknowledged into the map. Returns `false` if that fails by `deadline`.
    pub async fn refresh_map(&self, deadline: Instant) -> bool {
        let soon = deadline.min(Instant::now() + BARRIER_TIMEOUT);
        if self.reload_map(Barrier::Quorum, soon).await {
            return true;
        }
        tokio::select! {
            true = self.reload_map(Barrier::Quorum, deadline) => true,
            Ok(true) = tokio::time::timeout_at(deadline.into(), self.copy_map()) => true,
            else => false,
        }
    }

    /// Renews the lease of the map, from other nodes if the local replica lags. Call it periodically.
    pub async fn sync_map(&self) {
        if !self.is_only_member() && !self.reload_map(Barrier::Lease, Instant::now() + BARRIER_TIMEOUT).await {
            self.copy_map().await;
        }
    }

    /// Loads the map from the local replica. Returns `false` if that has not caught up by `deadline`.
    async fn reload_map(&self, barrier: Barrier, deadline: Instant) -> bool {
        let (Some(local), began) = (self.group(CLUSTER), Instant::now()) else {
            return false;
        };
        let known = self.map.position();
        if local.group().read_barrier_by(barrier, deadline.into()).await.is_err() {
            return false;
        }
        let Ok(position) = local.database().last_change() else {
            return false;
        };
        // The barrier covers all that any replica had applied, unless that replica had another history.
        if known > position {
            self.map.forget_position();
        }
        if self.map.position() < position {
            // Other callers may rely on this reload, so it must finish even if this request is dropped.
            let (database, map) = (local.database().clone(), self.map.clone());
            let _ = tokio::spawn(async move { refresh::refresh(&database, &map).await }).await;
        }
        let is_current = self.map.position() >= position;
        if is_current {
            self.map_lease.renew(began);
        }
        is_current
    }

    /// Installs the newer maps of other nodes. Returns whether a majority has confirmed one as current. Callers that
    /// arrive during a copy share the next one.
    async fn copy_map(&self) -> bool {
        let called = Instant::now();
        let mut copied_at = self.map_copied_at.lock().await;
        if *copied_at > Some(called) {
            return true;
        }
        let (began, map) = (Instant::now(), self.map.get());
        let request = self.map_request();
        let mut responses = FuturesUnordered::new();
        for &node in map.nodes.keys().filter(|&&node| node != self.node_id) {
            responses.push(self.ask_node(node, &request, began + COPY_TIMEOUT));
        }
        while let Some(response) = responses.next().await {
            let Ok(ForwardResponse::Map { is_confirmed, newer }) = response else {
                continue;
            };
            if let Some(documents) = newer
                && let Err(reason) = self.install_map(documents).await
            {
                tracing::warn!(reason, "failed to read the cluster map of another node");
            } else if is_confirmed {
                *copied_at = Some(began);
                self.map_lease.renew(began);
                return true;
            }
        }
        false
    }

    pub(crate) fn map_request(&self) -> ForwardRequest {
        self.request(CLUSTER, "", ForwardBody::Map { after: self.map.position() }, None, "")
    }

    async fn install_map(&self, documents: MapDocuments) -> Result<(), String> {
        let map = self.map.clone();
        let installed = spawn_blocking(move || documents.install(&map)).await;
        installed.map_err(|error| error.to_string())?
    }

    /// Answers a node whose map is at `after`. Followers answer too, because that node may not reach the leader.
    /// A confirmed answer also says that this node's own map is current.
    pub(crate) async fn serve_map(&self, after: Position) -> ForwardResponse {
        let is_confirmed = self.reload_map(Barrier::Quorum, Instant::now() + BARRIER_TIMEOUT).await;
        let Some(local) = self.group(CLUSTER).filter(|local| local.is_replica()) else {
            return ForwardResponse::NotLeader { leader: None };
        };
        match spawn_blocking(move || read_newer(local.database(), after)).await {
            Ok(Ok(newer)) => ForwardResponse::Map { is_confirmed, newer },
            Ok(Err(reason)) => unknown(reason).into(),
            Err(error) => unknown(error.to_string()).into(),
        }
    }
}

fn read_newer(database: &Database, after: Position) -> Result<Option<MapDocuments>, String> {
    let position = database.last_change().map_err(|error| error.to_string())?;
    (position > after).then(|| MapDocuments::read(database)).transpose()
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::map::SharedMap;
    use yunbase_base::policy::Preset;
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;

    fn received(fixture: &Fixture, map: &SharedMap) -> Option<MapDocuments> {
        read_newer(fixture.database(), map.position()).unwrap()
    }

    #[test]
    fn a_map_is_sent_only_when_it_is_newer() {
        let (fixture, map) = (Fixture::new(), SharedMap::default());
        received(&fixture, &map).unwrap().install(&map).unwrap();
        assert_eq!(map.get().group_of(ENV), Some(GroupId(1)));
        assert!(received(&fixture, &map).is_none());
    }

    #[test]
    fn a_lagging_replica_does_not_undo_a_copied_map() {
        let (fixture, map) = (Fixture::new(), SharedMap::default());
        let older = MapDocuments::read(fixture.database()).unwrap();
        older.install(&map).unwrap();
        assert!(map.policy(ENV).is_none());
        fixture.set_policy(Preset::Production, &[]);
        received(&fixture, &map).unwrap().install(&map).unwrap();
        older.install(&map).unwrap();
        assert!(map.policy(ENV).is_some());
    }

    #[test]
    fn an_incomplete_map_is_refused() {
        let (fixture, map) = (Fixture::new(), SharedMap::default());
        let mut documents = received(&fixture, &map).unwrap();
        documents.collections.pop_last();
        assert!(documents.install(&map).is_err());
        assert_eq!(map.position(), Position::default());
    }
}
