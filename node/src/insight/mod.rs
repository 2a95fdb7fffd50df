//! What the cluster has been doing: figures over time, costly queries, functions, events.
//!
//! Each node remembers its own, in memory and within bounds; whoever is asked asks the others too, and puts together what comes in time.
//! Nothing here is replicated or written down: a node that starts again begins anew, and the figures that are for long go to whoever
//! reads the metrics page.
//!
//! # The way of a figure
//!
//! A request, an operation or a call ends → `meters` count it without a lock → `watch` takes the counts every five seconds → `history`
//! keeps them in steps of three lengths → `series` adds the steps of all nodes up, and makes points of them.
//!
//! | file | idea |
//! |---|---|
//! | `recorder` | the memory of a node: the one thing that everybody else tells |
//! | `meters`, `times` | counting where many threads do it; how long things took, in buckets |
//! | `figures`, `history` | what was done in a span of time; spans of several lengths |
//! | `series` | from these to the points of a chart |
//! | `queries`, `form` | costly queries by their form, in which no value is |
//! | `called` | functions |
//! | `events`, `watch` | what has happened to the cluster, and the look each second that finds it |
//! | `peers`, `service` | the other nodes; the door for gRPC |
//! | `limits` | every bound |

mod called;
mod events;
mod figures;
mod form;
mod history;
mod limits;
mod meters;
mod peers;
mod queries;
mod recorder;
mod series;
mod service;
mod times;
mod watch;

pub(crate) use called::EndedCall;
pub(crate) use peers::{Others, PeerInsight};
pub(crate) use queries::Ran;
pub use recorder::Recorder;
pub use service::InsightService;
pub(crate) use watch::{Views, run};
