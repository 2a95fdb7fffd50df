//! Open transactions: what each has read and written so far, on the node where it began.
//!
//! A transaction reads through the ordinary, linearizable read path, keeps its writes to itself, and ends in one command
//! that the group's state machine carries out only if everything that was read is still so
//! ([`yunbase_docdb_core::transaction`]). Nothing is locked: others neither wait for a transaction nor notice it before its
//! commit. Its state lives on one node, whatever leads the group; the id names the node, and every other one passes
//! requests on. When that node is gone, the transaction is, and nothing of it has happened.
//!
//! | file | idea |
//! |---|---|
//! | `working_set` | what a transaction has read and written: a pure overlay over documents |
//! | `registry`, `memory` | the open ones, their limits and their end |
//!
//! An end user's transaction is held to the access rules step by step, in its own view; its commit takes effect only
//! while these rules are in force and the user is still signed in.

mod memory;
mod registry;
mod working_set;

pub use registry::{Open, Registry};
pub use working_set::{Named, WorkingSet, Write};

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;

/// A document that the transaction had read has been changed since: the clients run it again.
pub const CONFLICT: &str = ErrorCode::DatabaseTransactionConflict.as_str();
/// There is no such transaction, or no longer.
pub const NOT_EXIST: &str = ErrorCode::DatabaseTransactionNotExist.as_str();
/// The transaction cannot go on.
pub const FAIL: &str = ErrorCode::DatabaseTransactionFail.as_str();

pub(crate) fn unknown() -> Failure {
    Failure::new(
        NOT_EXIST,
        "the transaction does not exist: it has ended, or was idle for too long; start a new transaction",
        Retry::Never,
    )
}

pub(crate) fn conflict() -> Failure {
    Failure::new(
        CONFLICT,
        "another write changed a document that the transaction had read; retry the transaction",
        Retry::Never,
    )
}
