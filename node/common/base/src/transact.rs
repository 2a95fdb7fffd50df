//! The interface between the protocol handlers and the router's open transactions.

use std::time::Instant;

use serde::{Deserialize, Serialize};
use yunbase_docdb_core::op::Op;

use crate::call::{CallFuture, Caller, Failure, SessionSequence};

/// Holds open transactions. The router implements it.
pub trait Transact: Send + Sync + 'static {
    /// Opens a transaction of `caller` in `env` and gives its id.
    fn begin(&self, env: &str, caller: &Caller) -> Result<String, Failure>;
    /// Carries out a step, wherever the transaction lives.
    fn step(&self, call: TransactionCall) -> CallFuture;
}

/// What a request does with a transaction.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Step {
    /// An operation inside of it.
    Run(Op),
    /// Its end, with effect.
    Commit,
    /// Its end, without.
    Abort,
}

/// A request for a transaction.
#[derive(Debug, Clone)]
pub struct TransactionCall {
    /// The transaction.
    pub id: String,
    /// What to do with it.
    pub step: Step,
    /// The caller, which must be the one that began the transaction.
    pub caller: Caller,
    /// The environment.
    pub env: String,
    /// The caller's session and sequence number, with which a commit can be repeated. Other steps ignore it.
    pub session: Option<SessionSequence>,
    /// When its caller stops waiting.
    pub deadline: Instant,
    /// For logs and errors.
    pub request_id: String,
}
