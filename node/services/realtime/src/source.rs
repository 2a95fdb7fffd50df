//! The source of results and changes for an environment's group: this node's replica, if it has one.
//!
//! Reads run on blocking threads. Only the barrier, which contacts other nodes, is a future.

use std::sync::Arc;
use std::time::Instant;

use bson::RawDocumentBuf;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::change_log::{Changes, ChangesError};
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::{Budget, Database, Position};

use crate::limits::Limits;
use crate::query::WatchQuery;

/// A replica of a group, as watches need it.
pub trait ChangeSource: Send + Sync + 'static {
    /// Whether this is still where to read; else watches resume at another source.
    fn serves(&self) -> bool;

    /// Waits until the replica reflects every write that was acknowledged before.
    fn barrier(&self, deadline: Instant) -> BoxFuture<'_, Result<(), Failure>>;

    /// Changes whenever the replica has applied something.
    fn news(&self) -> watch::Receiver<u64>;

    /// Blocking. Changes behind `after`.
    fn changes(&self, after: Position, limits: &Limits) -> Result<Changes, ChangesError>;

    /// Whether [`Self::changes`] is known to have the changes of `env` after `after`; not so across a move.
    fn has_log_of(&self, _env: &str, _after: Position) -> bool {
        true
    }

    /// Blocking. Like [`Self::changes`], with those of `env` in its earlier groups, and none after it has left this one.
    /// Changes of other environments may be included.
    fn changes_of(&self, _env: &str, after: Position, limits: &Limits) -> Result<Changes, ChangesError> {
        self.changes(after, limits)
    }

    /// Blocking. The documents that `find` asks for, and the position whose changes they reflect.
    fn find(
        &self,
        query: &WatchQuery,
        find: FindOp,
        limits: &Limits,
        deadline: Instant,
    ) -> Result<(Vec<RawDocumentBuf>, Position), Failure>;

    /// Whether the policy now closes the collection of `query` if that has no rules.
    fn closes_without_rules(&self, query: &WatchQuery) -> bool;

    /// What reads first results in place of [`Self::find`], if the source schedules its own queries.
    fn scanner(&self) -> Option<&dyn Scanner> {
        None
    }
}

/// Documents, and the position whose changes they reflect.
pub type Found = (Vec<RawDocumentBuf>, Position);

/// Takes a result on the thread that has read it.
pub type Deliver = Box<dyn FnOnce(Found) + Send>;

/// Schedules the queries of watches among the other queries of a replica.
pub trait Scanner: Sync {
    /// Like [`ChangeSource::find`]. If it succeeds, it has called `deliver`.
    fn scan(
        &self,
        query: &WatchQuery,
        find: FindOp,
        limits: Arc<Limits>,
        deadline: Instant,
        deliver: Deliver,
    ) -> BoxFuture<'static, Result<(), Failure>>;
}

/// Finds the source of an environment.
pub trait Sources: Send + Sync + 'static {
    /// The group's number and its source here.
    fn of_env(&self, env: &str) -> Result<(u32, Arc<dyn ChangeSource>), Failure>;

    /// The source of a group, wherever its environments are by now; `None` if the cluster has no such group.
    fn of_group(&self, group: u32) -> Option<Arc<dyn ChangeSource>>;

    /// Waits until [`Self::of_env`] names a group that has served `env` since the call.
    fn locate<'a>(&'a self, _env: &'a str, _deadline: Instant) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Identifies `env` among all clusters. It changes when the environment is restored, or deleted and created again.
    /// The positions of feeds depend on this text, so its form must not change.
    fn incarnation(&self, env: &str) -> String {
        env.to_owned()
    }

    /// Makes [`Self::incarnation`] reflect everything that was acknowledged before the call; `false` if that fails.
    fn refresh(&self, _deadline: Instant) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(true))
    }
}

/// Reads a result from a database.
pub fn find_in(
    database: &Database,
    env: &str,
    collection: &str,
    find: FindOp,
    now_ms: i64,
    limits: &Limits,
    deadline: Instant,
) -> Result<(Vec<RawDocumentBuf>, Position), Failure> {
    let expired = || Instant::now() >= deadline;
    let op = Op::Find { collection: collection.to_owned(), find };
    find_within(database, env, &op, now_ms, limits, &budget_of(&op, limits, &expired))
}

/// What the find `op` of a watch may spend.
pub fn budget_of<'a>(op: &Op, limits: &Limits, expired: &'a dyn Fn() -> bool) -> Budget<'a> {
    Budget {
        result_documents_max: match op {
            Op::Find { find, .. } => find.limit.unwrap_or(0),
            _ => 0,
        },
        // Twice what is allowed: a result that was cut there is larger than what is allowed.
        result_bytes_max: limits.result_bytes_max * 2,
        ..Budget::new(expired)
    }
}

/// Like [`find_in`], for the find `op` and its [`budget_of`], which afterwards says what was examined.
pub fn find_within(
    database: &Database,
    env: &str,
    op: &Op,
    now_ms: i64,
    limits: &Limits,
    budget: &Budget<'_>,
) -> Result<Found, Failure> {
    let (reply, position) = database.read_with_position(env, op, budget, now_ms)?;
    let OpReply::Found { documents, .. } = reply else {
        return Err(Failure::new(ErrorCode::SysErr, "unexpected reply type from the database", Retry::Never));
    };
    let bytes: usize = documents.iter().map(|document| document.as_bytes().len()).sum();
    if bytes > limits.result_bytes_max {
        let bytes_max = limits.result_bytes_max;
        return Err(Failure::new(
            ErrorCode::ExceedRequestLimit,
            format!("the result of the watch is larger than {bytes_max} bytes; narrow its query"),
            Retry::Never,
        ));
    }
    Ok((documents, position))
}
