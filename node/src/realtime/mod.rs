//! Realtime watches of the CloudBase clients: a query whose result follows the data.
//!
//! A watch is a query evaluated at a position of its group's change log, and the changes behind that position turned into
//! events. It promises each event once and in order, on whatever node the client is; where
//! that cannot be had (the log was cut, or the query has a limit), a resumed watch gets its whole result anew in one
//! step. Nothing here writes to a database, and nothing that waits is without bound.
//!
//! # The way of an event
//!
//! change log → [`follow`] reads it once for all watches of the group → [`registry`] finds the queries concerned →
//! [`evaluation`] makes events of the change → [`outbox`] queues them for each socket → [`socket`] writes them.
//!
//! | file | idea |
//! |---|---|
//! | `query`, `evaluation`, `window`, `event`, `fields` | the pure core: `(query state, change) -> events` |
//! | `registry` | which queries a change may concern |
//! | `source`, `remote` | results and changes of a group, from this node's replica or from the leader |
//! | `follow`, `replay`, `tasks` | one reader of the log for all watches; resuming many watches in one pass |
//! | `ending` | what ends the watches of end users: new access rules, sign-ins that were ended |
//! | `hub` | opening and resuming |
//! | `stream` | watches that are read at their caller's pace, for the gRPC service |
//! | `session`, `message`, `socket`, `outbox` | one client: its messages, its queue, its socket |
//! | `ticket`, `query_id` | what clients carry from node to node, under the cluster's seal |
//! | `access` | the seam to keys, sessions and rules |
//! | `limits`, `metrics` | bounds and numbers |
//!
//! # Resuming
//!
//! A query id says what is watched and where in the log the first result was read. The events of a query without limit
//! are a function of the log, so any node can count them again and send those that a client has missed. A socket that is
//! too slow loses its queue and resumes the same way.

pub mod access;
pub mod by_rules;
mod ending;
mod evaluation;
mod event;
mod fields;
mod follow;
mod hub;
pub mod limits;
mod message;
pub mod metrics;
mod outbox;
pub mod query;
mod query_id;
mod registry;
mod replay;
mod session;
mod socket;
pub mod source;
mod stream;
mod tasks;
mod ticket;
mod window;

#[cfg(test)]
pub(crate) mod bed;
#[cfg(test)]
mod follow_test;
#[cfg(test)]
mod socket_test;

use std::sync::Arc;

use axum::routing::get;
use tokio::sync::watch;
use yunbase_base::call::{Caller, Failure, KeyDirectory};
use yunbase_base::scan_threads::ScanThreads;

pub(crate) use stream::{ResultChange, ResultStream, StreamQuery, Turn, interrupted};

/// Where the socket is, on every node.
pub const PATH: &str = "/realtime";

/// Realtime of one node.
#[derive(Clone)]
pub struct Realtime(Arc<hub::Hub>);

impl Realtime {
    /// Watches of the data in `sources`, until `stop` says so.
    pub fn new(
        sources: impl source::Sources,
        access: Arc<dyn access::Access>,
        keys: Arc<dyn KeyDirectory>,
        seal: yunbase_base::seal::Seal,
        limits: limits::Limits,
        scan_threads: ScanThreads,
        stop: watch::Receiver<bool>,
    ) -> Self {
        Self(hub::Hub::new(
            Arc::new(sources),
            access,
            keys,
            seal,
            limits,
            scan_threads,
            stop,
        ))
    }

    /// What this node has counted.
    pub fn counters(&self) -> Arc<metrics::Counters> {
        self.0.counters.clone()
    }

    /// Watches a query for `caller`, an administrator that its door has let in, at the pace of whoever reads.
    pub(crate) async fn stream(
        &self,
        caller: &Caller,
        asked: StreamQuery,
    ) -> Result<ResultStream, Failure> {
        self.0.stream(caller, asked).await
    }

    /// The route of the socket.
    pub fn routes(&self) -> axum::Router {
        axum::Router::new()
            .route(PATH, get(socket::upgrade))
            .with_state(self.0.clone())
    }
}

/// Gives out tickets for sockets.
#[derive(Clone)]
pub struct Tickets {
    seal: yunbase_base::seal::Seal,
    life_ms: i64,
}

impl Tickets {
    /// Tickets under `seal`, in force for as long as `limits` say.
    pub fn new(seal: yunbase_base::seal::Seal, limits: &limits::Limits) -> Self {
        Self {
            seal,
            life_ms: i64::try_from(limits.ticket_life.as_millis()).unwrap_or(i64::MAX),
        }
    }

    /// A ticket for `caller` in `env`, given out at `now_ms`.
    pub fn issue(&self, env: &str, caller: &Caller, now_ms: i64) -> Result<String, Failure> {
        ticket::issue(&self.seal, env, caller, now_ms.saturating_add(self.life_ms))
    }
}
