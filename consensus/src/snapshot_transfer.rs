//! Carries a snapshot to a follower: the manifest first, then the parts it lacks, then the word to install.
//!
//! The receiver keeps what has arrived, so a transfer that broke off, even by a restart of either side,
//! goes on with the parts that are missing. A bounded number of parts is on its way at once, on a
//! connection of their own.

use std::io;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;

use crate::blocking_thread::run_blocking;
use crate::chain::Run;
use crate::group::Group;
use crate::metrics::GroupCounters;
use crate::peer_handler::{Answer, Refusal};
use crate::peer_network::{Lane, PeerError};
use crate::raft_network::{DIVERGED, GroupPeer};
use crate::snapshot::{PartId, SnapshotData, SnapshotStaging, snapshot_id};
use crate::stray;
use crate::types::{NodeId, TypeConfig};
use crate::wire::{self, Malformed, Reason, RequestBody, ResponseBody, proto};

/// Why a snapshot was not delivered. It is tried again, from where it stopped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SendError {
    #[error(transparent)]
    Peer(#[from] PeerError),
    #[error("the snapshot cannot be read: {0}")]
    Read(#[from] io::Error),
    #[error("the receiver rejected the snapshot: {0}")]
    Refused(String),
    #[error(transparent)]
    Malformed(#[from] Malformed),
    #[error("the receiver requested a part that it had already acknowledged")]
    NoProgress,
}

fn unexpected(answer: ResponseBody) -> SendError {
    match answer {
        ResponseBody::Refused(refused) => SendError::Refused(format!("{:?} {}", refused.reason(), refused.detail)),
        ResponseBody::Diverged(_) => SendError::Refused(DIVERGED.to_owned()),
        _ => SendError::Malformed(Malformed("unexpected response type")),
    }
}

/// Sends and has installed; returns the receiver's vote, which is higher than `vote` when this node no
/// longer leads. `replaces` is the stamp of a stray receiver.
pub(crate) async fn send(
    peer: &GroupPeer,
    vote: VoteOf<TypeConfig>,
    snapshot: SnapshotOf<TypeConfig, SnapshotData>,
    replaces: Option<u64>,
) -> Result<VoteOf<TypeConfig>, SendError> {
    let data = snapshot.snapshot;
    let id = bytes::Bytes::copy_from_slice(data.id().as_bytes());
    let ballot = wire::vote_to_wire(&vote);
    let options = peer.transfer();
    let mut first_missing = None;
    loop {
        let history = peer.history.whole(vote.leader_id.term, data.last_log_id());
        let last_log = data.last_log_id().filter(|_| history.is_some()).as_ref().map(wire::log_id_to_wire);
        let manifest = data.manifest_bytes();
        let offer = proto::SnapshotOffer { ballot: Some(ballot), manifest, history, last_log, replaces };
        let answer = peer.call(Lane::Snapshot, RequestBody::SnapshotOffer(offer), options.part_timeout).await?;
        let ResponseBody::SnapshotWanted(wanted) = answer else {
            return Err(unexpected(answer));
        };
        if let Some(higher) = &wanted.higher_ballot {
            return Ok(wire::vote_from_wire(Some(higher))?);
        }
        let Some(first) = wanted.missing.first().copied() else {
            break;
        };
        if first_missing == Some(first) {
            return Err(SendError::NoProgress);
        }
        first_missing = Some(first);
        futures::stream::iter(wanted.missing)
            .map(|part| send_part(peer, &data, &id, part))
            .buffer_unordered(options.parts_in_flight)
            .try_collect::<()>()
            .await?;
    }
    let install = proto::SnapshotInstall { snapshot: id, ballot: Some(ballot), replaces };
    let answer = peer.call(Lane::Snapshot, RequestBody::SnapshotInstall(install), options.install_timeout).await?;
    match answer {
        ResponseBody::SnapshotInstalled(installed) => Ok(wire::vote_from_wire(installed.ballot.as_ref())?),
        other => Err(unexpected(other)),
    }
}

async fn send_part(
    peer: &GroupPeer,
    data: &SnapshotData,
    id: &bytes::Bytes,
    part: proto::PartId,
) -> Result<(), SendError> {
    let bytes = data.read_part(PartId { file: part.file, part: part.part }).await?;
    let length = bytes.len() as u64;
    let message = proto::SnapshotPart { snapshot: id.clone(), part: Some(part), data: bytes };
    let answer = peer.call(Lane::Snapshot, RequestBody::SnapshotPart(message), peer.transfer().part_timeout).await?;
    match answer {
        ResponseBody::SnapshotPart(_) => {
            GroupCounters::add(&peer.counters().snapshot_bytes_sent, length);
            Ok(())
        }
        other => Err(unexpected(other)),
    }
}

/// The receiving end of one group.
#[derive(Default)]
pub(crate) struct SnapshotReceiver {
    /// The snapshot that is arriving.
    staging: Mutex<Option<SnapshotStaging>>,
    /// Held while one is installed. The same one, received again meanwhile, would take its files away.
    installing: Arc<tokio::sync::Mutex<()>>,
}

impl SnapshotReceiver {
    /// Begins or resumes; answers with the parts that are missing.
    pub(crate) async fn offered(&self, group: &Group, from: NodeId, offer: proto::SnapshotOffer) -> Answer {
        let vote = wire::vote_from_wire(offer.ballot.as_ref())?;
        let own = group.inner().raft.metrics().borrow_watched().vote;
        if own > vote {
            let higher_ballot = Some(wire::vote_to_wire(&own));
            return Ok(ResponseBody::SnapshotWanted(proto::SnapshotWanted { higher_ballot, missing: Vec::new() }));
        }
        let (store, history) = (group.inner().state.clone(), group.inner().history.clone());
        match offer.replaces {
            Some(replica) if history.is_stray() && replica == history.stamp => {}
            Some(_) => return Err(stray::outdated()),
            None => {
                let last_log = offer.last_log.as_ref().map(wire::log_id_from_wire);
                if let Err(refusal) = history.follow(offer.history.as_ref(), last_log, &[]) {
                    return Ok(ResponseBody::Diverged(refusal));
                }
            }
        }
        let runs = offer.history.and_then(|leader| leader.lineage).map_or_else(Vec::new, |lineage| lineage.runs);
        store.set_offered_runs(runs.iter().map(|run| Run { first: run.first, id: run.id }).collect());
        let current = store.snapshots().current();
        if current.is_some_and(|current| current.id() == snapshot_id(&offer.manifest)) {
            return Ok(ResponseBody::SnapshotWanted(proto::SnapshotWanted::default()));
        }
        if self.installing.try_lock().is_err() {
            return Err(Refusal {
                reason: Reason::Busy,
                detail: "another snapshot is being installed; retry later".to_owned(),
            });
        }
        let manifest = offer.manifest;
        let staging = blocking(move || store.snapshots().begin(&manifest)).await?;
        let missing = staging.missing(group.inner().peers.transfer.parts_per_offer);
        tracing::info!(group = %group.id(), from, snapshot = staging.id(), missing = missing.len(), "receiving snapshot");
        *self.staging.lock() = Some(staging);
        let missing = missing.into_iter().map(|id| proto::PartId { file: id.file, part: id.part }).collect();
        Ok(ResponseBody::SnapshotWanted(proto::SnapshotWanted { higher_ballot: None, missing }))
    }

    /// Checks and stores one part.
    pub(crate) async fn part(&self, group: &Group, part: proto::SnapshotPart) -> Answer {
        let staging = self.arriving(&part.snapshot)?;
        let id = part.part.ok_or(Malformed("snapshot part has no part number"))?;
        let id = PartId { file: id.file, part: id.part };
        let length = part.data.len() as u64;
        blocking(move || staging.write_part(id, &part.data)).await?;
        GroupCounters::add(&group.inner().counters.snapshot_bytes_received, length);
        Ok(ResponseBody::SnapshotPart(proto::SnapshotPartStored {}))
    }

    /// Verifies the complete snapshot and has Raft install it.
    pub(crate) async fn install(&self, group: &Group, install: proto::SnapshotInstall) -> Answer {
        let vote = wire::vote_from_wire(install.ballot.as_ref())?;
        let inner = group.inner();
        if install.replaces != inner.history.is_stray().then_some(inner.history.stamp) {
            return Err(stray::outdated());
        }
        let current = inner.state.snapshots().current();
        if current.is_some_and(|current| current.id().as_bytes() == install.snapshot.as_ref()) {
            let ballot = Some(wire::vote_to_wire(&group.inner().raft.metrics().borrow_watched().vote));
            return Ok(ResponseBody::SnapshotInstalled(proto::SnapshotInstalled { ballot }));
        }
        let staging = self.arriving(&install.snapshot)?;
        let (group, replaces) = (group.clone(), install.replaces.is_some());
        // On a task of its own: what has been received must not be lost with the connection.
        let installing = self.installing.clone();
        let installed = tokio::spawn(async move {
            let _installing = installing.lock().await;
            let data = blocking(move || staging.finish()).await?;
            if replaces {
                return Box::pin(stray::replace(&group, &inner, vote, data)).await;
            }
            let snapshot = openraft::Snapshot { meta: data.meta(), snapshot: data };
            let response = inner.raft.install_full_snapshot(vote, snapshot).await;
            inner.raft.runtime_config().elect(!inner.is_quarantined());
            response
                .map(|response| response.vote)
                .map_err(|fatal| Refusal { reason: Reason::Stopped, detail: fatal.to_string() })
        });
        let stopped =
            |_| Refusal { reason: Reason::Stopped, detail: "snapshot installation was interrupted".to_owned() };
        let own = installed.await.map_err(stopped)??;
        *self.staging.lock() = None;
        let ballot = Some(wire::vote_to_wire(&own));
        Ok(ResponseBody::SnapshotInstalled(proto::SnapshotInstalled { ballot }))
    }

    fn arriving(&self, id: &[u8]) -> Result<SnapshotStaging, Refusal> {
        let staging = self.staging.lock().clone().filter(|staging| staging.id().as_bytes() == id);
        staging.ok_or_else(|| Refusal {
            reason: Reason::Invalid,
            detail: "this snapshot was not offered, or was superseded by another".to_owned(),
        })
    }
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> Result<T, Refusal> {
    let result = run_blocking(work).await.and_then(|result| result);
    result.map_err(|error| Refusal { reason: Reason::Storage, detail: error.to_string() })
}
