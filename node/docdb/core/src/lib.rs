//! The document database: collections of BSON documents with indexes, queries, exactly-once writes and a change log,
//! over an ordered key-value store ([`kv::Store`]).
//!
//! This crate is synchronous and deterministic. It must never use the network, a clock or randomness, and does not
//! link RocksDB. Time, ids and the leader's decisions arrive inside commands. A node passes committed commands to
//! [`Database::apply`], and calls [`Database::read`] after its read barrier.
//!
//! # The path of a write
//!
//! [`op::Op`] → [`WritePlan`] on the leader finds what the write is about and makes commands →
//! consensus orders them → [`Database::apply`] checks each again and carries it out in one atomic
//! batch: documents, index entries, change log, session outcome, `progress` → the reply goes back to
//! the plan, which has the next step or the answer.
//!
//! # Map
//!
//! | what | files |
//! |---|---|
//! | the seam to callers | `op`, `error`, `limits`, `raw_bson` |
//! | opening, applying, reading | `database`, `digest`, `point_read`, `read`, `statistics`, `total` |
//! | writes: on the leader, in the log, on every replica | `write_plan`, `dry_run`, `command`, `apply`, `change`, `write`, `validator`, `draft`, `partial_apply` |
//! | what requests of end users are held to | `guard` |
//! | what writes of functions and repeated writes are held to | `fence`, `keyed` |
//! | what exists, what is remembered | `catalog`, `state`, `session`, `change_log`, `backlog` |
//! | who changed what, and undoing it | `history`, `merge` |
//! | feature level, dropped collections, restores | `manage`, `semantics`, `definition` |
//! | indexes | `index_options`, `index_entries`, `index_build`, `owner_index`, `automatic`, `advice`, `text`, `expiry` |
//! | queries | `query`, `query_check`, `planner`, `scan`, `executor`, `near_scan`, `sample`, `explain`, `reader` |
//! | aggregation | `aggregate`, `output`, `spill` |
//! | the query language | `value`, `filter`, `update`, `projection`, `sort`, `collation`, `expr` |
//! | places on the earth | `geo` |
//! | bytes | `keys`, `codec` |
//! | storage | `kv`, `memory`, `stretches`; the RocksDB store is in `yunbase-docdb` |
//!
//! # Promises
//!
//! * Replicas that applied the same commands hold the same data ([`Database::digest`]) and gave the
//!   same replies (within [`limits::APPLY_REPLY_BYTES_MAX`]), however the log was cut into calls and whichever store is below.
//! * A command is visible, and after a crash present, as a whole or not at all. Applying what follows the stored
//!   `progress` carries out each command once.
//! * A request retried under its [`SessionSequence`] takes effect once and returns its first outcome.
//! * A query gives the same result whatever plan is chosen, from one consistent view. Only the order of documents with
//!   equal sort keys, of groups, and of the fields of a covered query depends on the plan, and never on an automatic index.
//! * A guarded operation touches and shows only what its [`Guard`] allows, and nothing at all once the access document
//!   that the guard was made from has changed.
//! * A transaction is committed only while every document and query that it read would be read the same: strictly
//!   serializable within the group ([`transaction`]).
//! * Nothing that comes from outside panics; every buffer, result, queue and step has a limit in [`limits`].

#![forbid(unsafe_code)]

pub mod advice;
mod aggregate;
mod apply;
pub mod automatic;
pub mod backlog;
pub mod bulk;
mod catalog;
mod change;
pub mod change_log;
mod codec;
mod collation;
pub mod command;
pub mod database;
pub mod definition;
mod digest;
mod draft;
mod dry_run;
pub mod error;
mod executor;
mod expiry;
mod explain;
pub mod expr;
pub mod fence;
pub mod filter;
mod geo;
mod guard;
pub mod history;
mod index_build;
mod index_entries;
mod index_options;
mod keyed;
mod keys;
pub mod kv;
pub mod limits;
pub mod manage;
pub mod memory;
pub mod merge;
pub mod moving;
mod mutant;
mod near_scan;
pub mod op;
pub mod output;
mod owner_index;
mod partial_apply;
mod planner;
mod point_read;
pub mod projection;
mod query;
mod query_check;
pub mod raw_bson;
mod read;
pub mod reader;
pub mod revision;
mod sample;
mod scan;
mod semantics;
mod session;
pub mod sort;
pub mod spill;
mod state;
mod statistics;
pub mod stretches;
pub mod text;
mod total;
pub mod transaction;
pub mod trigger;
pub mod update;
pub mod urgency;
mod validator;
pub mod value;
pub mod weight;
mod work_meter;
mod write;
pub mod write_plan;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod golden_test;

pub use catalog::Access;
pub use command::{CommandReply, SessionSequence};
pub use database::{Database, Entry, Options};
pub use digest::Checked;
pub use error::{Error, ErrorCode, ErrorKind, Result};
pub use guard::{Checks, Guard, Joined};
pub use index_options::check as check_index;
pub use keys::{IndexId, Position};
pub use query::{Budget, Examined};
pub use validator::check_schema;
pub use write_plan::{Search, Step, WritePlan};
