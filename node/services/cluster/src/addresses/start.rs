//! The test that a process passes before it opens its groups: it must be the one that the members reach as its node.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tonic::{Code, Status};
use yunbase_consensus::NodeId;
use yunbase_net::addresses_proto::{Address, LocateRequest, LocateResponse};

use super::book::Entry;
use super::{Addresses, CONTESTED_FILE, in_time};
use crate::standing::WasRemoved;

const PAUSE: Duration = Duration::from_millis(500);

/// Peer addresses by node.
type Members = BTreeMap<NodeId, String>;

/// Another process answers as this node.
#[derive(Debug, thiserror::Error)]
#[error(
    "node {node} already runs at {address}, and this data directory is a copy of it; to add a server, move the data directory away and join with a line from `yunbase setup --grow`; to move the node here, stop it there first and set peer_address and peer_advertise to this server's address"
)]
pub struct NodeRunsElsewhere {
    node: NodeId,
    address: String,
}

/// Why a process must not open its groups.
#[derive(Debug)]
pub enum StartRefused {
    /// It is a copy.
    Copy(NodeRunsElsewhere),
    /// Its node is not a member.
    Removed(WasRemoved),
    /// The addresses cannot be stored.
    Io(io::Error),
}

/// What the members have said in one round.
#[derive(Default)]
struct Survey {
    /// Whether one of them has reached this process.
    has_reached: bool,
    /// The highest generation that one of them has stored for this node.
    generation: u64,
    /// Those that they count as members.
    members: Members,
    /// Those that have responded.
    responded: Members,
}

impl Addresses {
    /// Returns once this process may vote and acknowledge entries as its node. The peer port must be served.
    /// `report` gets the reason whenever the process has to wait for another one.
    pub async fn confirm(self: &Arc<Self>, report: impl Fn(&str)) -> Result<(), StartRefused> {
        let (node, advertised) = (self.node, self.advertised());
        if self.is_empty() {
            let map = self.map.get();
            let address = map.nodes.get(&node).map_or(&advertised.peer, |own| &own.peer_address).clone();
            let first = self.change(move |book| {
                book.follow(node, &map);
                book.set_address(node, &address);
            });
            first.await.map_err(StartRefused::Io)?;
        }
        let book = self.book();
        let mut members: Members = book.others(node).map(|(node, entry)| (node, entry.address.clone())).collect();
        if members.is_empty() {
            return self.advertise(advertised).await.map_err(StartRefused::Io);
        }
        let last = book.get(node).cloned().unwrap_or_default();
        let (address, mut said) = (advertised.peer, String::new());
        let stays = last.address == address;
        let marker = self.data.path().join(CONTESTED_FILE);
        let is_contested = marker.try_exists().map_err(StartRefused::Io)?;
        if is_contested || !(stays && advertised.is_bound) {
            while let Some(reason) = Box::pin(self.attempt(&last, &address, is_contested, &mut members)).await? {
                if reason != said {
                    tracing::warn!("{reason}");
                    report(&reason);
                    said = reason;
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
        if is_contested {
            std::fs::remove_file(&marker).map_err(StartRefused::Io)?;
        }
        self.peers.set_generation(self.book().generation(node));
        Ok(())
    }

    /// One round. Returns the reason if the process has to wait.
    async fn attempt(
        self: &Arc<Self>,
        last: &Entry,
        address: &str,
        is_contested: bool,
        members: &mut Members,
    ) -> Result<Option<String>, StartRefused> {
        let (node, stays) = (self.node, last.address == address);
        if let Some(process) = self.probe(node, &last.address).await {
            self.refuse_copy(&process, &last.address)?;
            if stays && !is_contested {
                return Ok(None);
            }
        }
        let survey = self.survey(members).await?;
        if stays && survey.has_reached {
            return Ok(None);
        }
        // The others know better who is a member: this data directory may be old.
        let required = if survey.members.is_empty() { members.clone() } else { survey.members };
        members.extend(required.clone());
        members.extend(survey.responded.clone());
        if stays {
            return Ok(Some(format!(
                "waiting until {address} leads to this process; if node {node} has moved to this server, set peer_advertise to this server's address; otherwise open that port, and start the other nodes"
            )));
        }
        let mut missing: Vec<NodeId> = required.into_keys().filter(|id| !survey.responded.contains_key(id)).collect();
        let entry = Entry { address: address.to_owned(), generation: survey.generation.max(last.generation) + 1 };
        if missing.is_empty() {
            missing = self.claim_from(&survey.responded, &entry).await;
        }
        if !missing.is_empty() {
            return Ok(Some(format!(
                "waiting for nodes {missing:?} to accept that node {node} moves from {} to {address}; start them, or return to the old address; if they are lost for good, use `yunbase cluster remove` or `yunbase cluster recover`",
                last.address
            )));
        }
        self.change(move |book| book.claim(node, &entry)).await.map_err(StartRefused::Io)?;
        tracing::info!(from = last.address, to = address, "the members have accepted this node's new address");
        Ok(None)
    }

    fn refuse_copy(&self, process: &str, address: &str) -> Result<(), StartRefused> {
        match process == self.process {
            true => Ok(()),
            false => Err(StartRefused::Copy(NodeRunsElsewhere { node: self.node, address: address.to_owned() })),
        }
    }

    async fn locate(&self, member: NodeId, address: &str) -> Result<LocateResponse, Status> {
        in_time(Box::pin(async { self.connect(member, address).await?.locate(LocateRequest {}).await })).await
    }

    async fn survey(&self, members: &Members) -> Result<Survey, StartRefused> {
        let requests: Vec<_> = members.iter().map(|(member, address)| self.locate(*member, address)).collect();
        let responses = join_all(requests).await;
        let mut survey = Survey::default();
        for ((member, address), response) in members.iter().zip(responses) {
            match response {
                Ok(LocateResponse { known, process, members }) => {
                    let known = known.unwrap_or_default();
                    if !process.is_empty() {
                        self.refuse_copy(&process, &known.address)?;
                        survey.has_reached = true;
                    }
                    survey.generation = survey.generation.max(known.generation);
                    survey.members.extend(members);
                }
                Err(status) if status.code() == Code::PermissionDenied => {
                    return Err(StartRefused::Removed(WasRemoved(self.node)));
                }
                Err(_) => continue,
            }
            survey.responded.insert(*member, address.clone());
        }
        Ok(survey)
    }

    async fn accepts(&self, member: NodeId, address: &str, entry: &Entry) -> bool {
        let claim = async { self.connect(member, address).await?.claim(Address::from(entry.clone())).await };
        in_time(Box::pin(claim)).await.is_ok_and(|stored| Entry::from(stored) == *entry)
    }

    /// Returns the members that have not stored `entry`.
    async fn claim_from(&self, members: &Members, entry: &Entry) -> Vec<NodeId> {
        let requests: Vec<_> = members.iter().map(|(member, address)| self.accepts(*member, address, entry)).collect();
        let accepted = join_all(requests).await;
        members.keys().zip(accepted).filter(|(_, accepted)| !accepted).map(|(member, _)| *member).collect()
    }
}
