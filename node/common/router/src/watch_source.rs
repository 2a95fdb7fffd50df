//! Where watches read results and changes: this node's replica of a group, or the group's leader when there is none.
//!
//! Without a replica the node polls the leader, for as long as a watch is open.

mod first_result;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::RawDocumentBuf;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::watch;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::scan_threads::ScanError;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::{Changes, ChangesError};
use yunbase_docdb_core::kv::StorageError;
use yunbase_docdb_core::op::{FindOp, Op};
use yunbase_insight::queries::cause_of_read;
use yunbase_realtime::limits::Limits;
use yunbase_realtime::query::WatchQuery;
use yunbase_realtime::source::{ChangeSource, Deliver, Scanner, Sources, budget_of, find_within};

use crate::forward::codec::{ForwardBody, ForwardResponse};
use crate::group_runtime::GroupRuntime;
use crate::requester::{self, Requester};
use crate::{Router, RouterHandle};

/// In a forwarded request for changes.
const ALL_ENVIRONMENTS: &str = "";
/// Pause between looks for news.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Longest wait for a leader's changes; then the watches resume, which starts a new wait.
const CHANGES_TIMEOUT: Duration = Duration::from_secs(8);

/// A replica on this node.
struct Replica {
    router: Arc<Router>,
    group: Arc<GroupRuntime>,
    /// A rebuild can begin and end between two calls of `serves`, and may bring another history.
    restores: u64,
}

impl ChangeSource for Replica {
    fn serves(&self) -> bool {
        let open = self.router.group(self.group.id());
        open.is_some_and(|open| Arc::ptr_eq(&open, &self.group) && self.router.keeps_up(&open))
            && self.group.database().restores() == self.restores
    }

    fn barrier(&self, deadline: Instant) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.group.caught_up(deadline))
    }

    fn news(&self) -> watch::Receiver<u64> {
        self.group.watch_applied()
    }

    fn changes(&self, after: Position, limits: &Limits) -> Result<Changes, ChangesError> {
        self.group.database().changes(after, limits.changes_max, limits.changes_bytes_max)
    }

    fn has_log_of(&self, env: &str, after: Position) -> bool {
        self.group.database().has_log_of(env, after)
    }

    fn changes_of(&self, env: &str, after: Position, limits: &Limits) -> Result<Changes, ChangesError> {
        self.group.database().changes_of(env, after, limits.changes_max, limits.changes_bytes_max)
    }

    fn find(
        &self,
        query: &WatchQuery,
        find: FindOp,
        limits: &Limits,
        deadline: Instant,
    ) -> Result<(Vec<RawDocumentBuf>, Position), Failure> {
        let (env, collection) = (&query.env, query.collection.clone());
        let (database, op) = (self.group.database(), Op::Find { collection, find });
        let expired = || Instant::now() >= deadline;
        let budget = budget_of(&op, limits, &expired);
        let found = find_within(database, env, &op, query.now_ms, limits, &budget);
        let origin = self.group.origin(env, "", Requester::of_watch(query));
        origin.report(&budget.advisor.take(), || cause_of_read(&op));
        found
    }

    fn closes_without_rules(&self, query: &WatchQuery) -> bool {
        self.router.closes_without_rules(&query.env, &query.collection)
    }

    fn scanner(&self) -> Option<&dyn Scanner> {
        Some(self)
    }
}

impl Scanner for Replica {
    fn scan(
        &self,
        query: &WatchQuery,
        find: FindOp,
        limits: Arc<Limits>,
        deadline: Instant,
        deliver: Deliver,
    ) -> BoxFuture<'static, Result<(), Failure>> {
        let origin = self.group.origin(&query.env, "", Requester::of_watch(query));
        let op = Op::Find { collection: query.collection.clone(), find };
        let search = first_result::search(origin, op, query.now_ms, limits, deadline, Some(deliver));
        Box::pin(async { search.await.map(drop) })
    }
}

/// A group without a replica on this node.
struct Remote {
    router: Arc<Router>,
    group: GroupId,
    /// What leaders are asked through, from threads for blocking work.
    runtime: Handle,
}

impl Sources for RouterHandle {
    fn locate<'a>(&'a self, env: &'a str, deadline: Instant) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match self.0.read(self.0.group_of(env)?, crate::probe(env, deadline)).await {
                Err(failure) if failure.code != ErrorCode::DatabaseCollectionNotExist => Err(failure),
                _ => Ok(()),
            }
        })
    }

    fn refresh(&self, deadline: Instant) -> BoxFuture<'_, bool> {
        Box::pin(self.0.refresh_map(deadline))
    }

    fn incarnation(&self, env: &str) -> String {
        let map = self.0.map.get();
        let cluster = map.settings.as_ref().map_or("", |settings| settings.cluster_id.as_str());
        format!("{cluster}/{}", self.0.map.incarnation(env))
    }

    fn of_env(&self, env: &str) -> Result<(u32, Arc<dyn ChangeSource>), Failure> {
        let id = self.0.current_group(env, self.0.group_of(env)?);
        Ok((id.0, source_of(self.0.clone(), id)))
    }

    fn of_group(&self, group: u32) -> Option<Arc<dyn ChangeSource>> {
        let id = GroupId(group);
        self.0.map.get().placement(id).map(|_| source_of(self.0.clone(), id))
    }
}

fn source_of(router: Arc<Router>, id: GroupId) -> Arc<dyn ChangeSource> {
    match router.group(id).filter(|group| router.keeps_up(group)) {
        Some(group) => Arc::new(Replica { restores: group.database().restores(), router, group }),
        None => Arc::new(Remote { router, group: id, runtime: Handle::current() }),
    }
}

impl ChangeSource for Remote {
    fn serves(&self) -> bool {
        self.router.group(self.group).is_none_or(|local| !self.router.keeps_up(&local))
    }

    fn barrier(&self, _deadline: Instant) -> BoxFuture<'_, Result<(), Failure>> {
        // The leader takes one for each answer.
        Box::pin(std::future::ready(Ok(())))
    }

    fn news(&self) -> watch::Receiver<u64> {
        let (news, receiver) = watch::channel(0);
        self.runtime.spawn(async move {
            while tokio::time::timeout(POLL_INTERVAL, news.closed()).await.is_err() {
                news.send_modify(|looks| *looks += 1);
            }
        });
        receiver
    }

    fn changes(&self, after: Position, limits: &Limits) -> Result<Changes, ChangesError> {
        self.changes_of(ALL_ENVIRONMENTS, after, limits)
    }

    fn closes_without_rules(&self, query: &WatchQuery) -> bool {
        self.router.closes_without_rules(&query.env, &query.collection)
    }

    fn has_log_of(&self, _env: &str, _after: Position) -> bool {
        false
    }

    fn changes_of(&self, env: &str, after: Position, limits: &Limits) -> Result<Changes, ChangesError> {
        let body = ForwardBody::Changes {
            after,
            count_max: u32::try_from(limits.changes_max).unwrap_or(u32::MAX),
            bytes_max: u32::try_from(limits.changes_bytes_max).unwrap_or(u32::MAX),
        };
        let late = Instant::now() + CHANGES_TIMEOUT;
        let asked = self.router.ask_leader(self.group, env, body, late);
        let unread = |reason: String| {
            ChangesError::Storage(StorageError::io(
                "failed to read changes from another node",
                std::io::Error::other(reason),
            ))
        };
        match self.runtime.block_on(asked) {
            Ok(ForwardResponse::Changes { changes, next, has_more }) => Ok(Changes { changes, next, has_more }),
            Ok(ForwardResponse::TooOld { oldest }) => Err(ChangesError::TooOld { oldest }),
            Ok(_) => Err(unread("unexpected reply type from the leader".to_owned())),
            Err(failure) => Err(unread(failure.to_string())),
        }
    }

    fn find(
        &self,
        query: &WatchQuery,
        find: FindOp,
        _limits: &Limits,
        deadline: Instant,
    ) -> Result<(Vec<RawDocumentBuf>, Position), Failure> {
        let body = ForwardBody::Watch { collection: query.collection.clone(), find, now_ms: query.now_ms };
        let asked = self.router.ask_leader(self.group, &query.env, body, deadline);
        let asked = Requester::of_watch(query).scope(asked);
        match self.runtime.block_on(asked)? {
            ForwardResponse::Watched { documents, position } => Ok((documents, position)),
            _ => Err(Failure::new(ErrorCode::SysErr, "unexpected reply type from the leader", Retry::Never)),
        }
    }
}

/// Answers another node that watches a group which this node leads.
pub(crate) async fn serve(
    group: &Arc<GroupRuntime>,
    env: String,
    body: ForwardBody,
    deadline: Instant,
) -> ForwardResponse {
    if let Err(failure) = group.caught_up(deadline).await {
        return failure.into();
    }
    if let ForwardBody::Watch { collection, find, now_ms } = body {
        let (origin, op) = (group.origin(&env, "", requester::current()), Op::Find { collection, find });
        return match first_result::search(origin, op, now_ms, Arc::default(), deadline, None).await {
            Ok(Some((documents, position))) => ForwardResponse::Watched { documents, position },
            Ok(None) => Failure::from(ScanError::Broken).into(),
            Err(failure) => failure.into(),
        };
    }
    let (group, threads) = (group.clone(), group.scan_threads());
    let read = threads.run(move || read_changes(&group, &env, &body)).await;
    read.unwrap_or_else(|error| Failure::from(error).into())
}

fn read_changes(group: &GroupRuntime, env: &str, body: &ForwardBody) -> ForwardResponse {
    let database = group.database();
    let changes = |after, count_max, bytes_max| match env {
        ALL_ENVIRONMENTS => database.changes(after, count_max, bytes_max),
        env => database.changes_of(env, after, count_max, bytes_max),
    };
    match *body {
        ForwardBody::Changes { after, count_max, bytes_max } => {
            match changes(after, count_max as usize, bytes_max as usize) {
                Ok(Changes { changes, next, has_more }) => ForwardResponse::Changes { changes, next, has_more },
                Err(ChangesError::TooOld { oldest }) => ForwardResponse::TooOld { oldest },
                Err(ChangesError::Storage(error)) => Failure::from(yunbase_docdb_core::Error::from(error)).into(),
            }
        }
        _ => Failure::new(ErrorCode::SysErr, "the request is not a watch read", Retry::Never).into(),
    }
}
