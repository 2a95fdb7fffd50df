//! Open transactions: their reads and writes so far, kept on the node where they began.
//!
//! A transaction reads through the normal linearizable read path and buffers its writes. It commits as one command, which
//! the group's state machine applies only if everything that was read is unchanged ([`yunbase_docdb_core::transaction`]). No
//! locks are taken, and other requests do not see a transaction before its commit. Its state is on one node,
//! regardless of which node leads the group. The transaction id identifies that node, and other nodes forward requests to
//! it. If that node fails, the transaction is lost and has no effect.
//!
//! | module | purpose |
//! |---|---|
//! | `working_set` | a transaction's reads and writes, as a pure overlay over documents |
//! | `registry`, `memory` | the open transactions, their limits and their termination |
//! | `queues` | the advisory queues of contended documents, on the leader |
//!
//! Each step of an end user's transaction is checked against the access rules in the transaction's own view. The commit
//! succeeds only if those rules are unchanged and the user is still signed in.

mod memory;
mod queues;
mod registry;
mod working_set;

pub(crate) use queues::{Key, Queues, key_of};
pub use registry::{Open, Registry};
pub use working_set::{Named, WorkingSet, Write};
pub(crate) use working_set::{Snapshot, replaces_collection};

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;

/// A document that the transaction had read has been changed since: the clients run it again.
pub const CONFLICT: &str = ErrorCode::DatabaseTransactionConflict.as_str();
/// There is no such transaction, or no longer.
pub const NOT_EXIST: &str = ErrorCode::DatabaseTransactionNotExist.as_str();
/// The transaction cannot continue.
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
