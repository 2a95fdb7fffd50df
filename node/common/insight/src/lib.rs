//! Recent activity of a node: request figures over time, slow queries, function statistics, traces, notes and cluster events.
//!
//! Handlers report each finished request to the [`Recorder`], which counts it without a lock. The counts are sampled
//! every five seconds into histories of three resolutions. A node that is queried adds the figures of the other nodes
//! that answer in time.
//!
//! All data is in memory, bounded, and lost on restart; long-term figures belong to whatever scrapes `/metrics`. This
//! crate must never replicate or store anything, and never keeps the values in a query. Only a trace holds an error message
//! or, if its environment chooses to, the event and result of a function.

pub mod called;
pub mod events;
mod figures;
mod form;
mod history;
pub mod limits;
mod meters;
pub mod overloads;
pub mod peers;
pub mod queries;
pub mod recorder;
pub mod series;
pub mod space;
mod times;
pub mod traces;
pub mod waste;

pub use called::EndedCall;
pub use peers::{InsightPeers, PeerInsight};
pub use queries::Ran;
pub use recorder::Recorder;
