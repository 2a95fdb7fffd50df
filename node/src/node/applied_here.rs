//! Holds back the reply to a write that changes access until it is in force: on all nodes if it changes the cluster map, and on this
//! node if it changes a function.
//!
//! Requests are admitted by the cluster map and by the local copy of a function, which both follow the database
//! asynchronously. Without this wait, a revoked key would still work after its revocation was confirmed.

use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::{Call, CallFuture, Caller, Execute, Failure, Found, Lookup, ReadLevel, Retry};
use yunbase_base::cluster::aliases::{ALIASES, PINNED_ALIASES};
use yunbase_base::cluster::lifecycle::{DELETED, RESTORED, RESTORES};
use yunbase_base::cluster::records::{CLUSTER_ENV, ENVIRONMENTS, KEYS, SETTINGS};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::paths::PATHS;
use yunbase_base::policy::POLICIES;
use yunbase_base::token_salt::TOKEN_SALTS;
use yunbase_docdb::op::Op;
use yunbase_functions::record::FUNCTIONS;
use yunbase_router::Router;

/// The collections of the cluster map that decide access. Membership and placement are left out: a node writes them
/// while it joins or leaves, when its own replica may receive nothing.
const IN_MAP: &[&str] =
    &[ALIASES, DELETED, ENVIRONMENTS, KEYS, PINNED_ALIASES, POLICIES, RESTORED, RESTORES, SETTINGS, TOKEN_SALTS];

/// Those that other nodes must have first. Join tokens are read linearizably, and an open restore changes no access.
const ON_ALL_NODES: &[&str] = &[ALIASES, DELETED, ENVIRONMENTS, KEYS, PINNED_ALIASES, POLICIES, RESTORED, TOKEN_SALTS];

/// The collections of an environment that decide access and are read from the local replica.
const IN_REPLICA: &[&str] = &[FUNCTIONS, PATHS];

/// An executor whose successful writes are in force.
pub(super) struct AppliedHere {
    pub(super) inner: Arc<dyn Execute>,
    pub(super) router: Arc<Router>,
}

impl Execute for AppliedHere {
    fn execute(&self, call: Call) -> CallFuture {
        let is_cluster = call.env == CLUSTER_ENV;
        if !writes_to(&call.op, if is_cluster { IN_MAP } else { IN_REPLICA }) {
            return self.inner.execute(call);
        }
        let (inner, router) = (self.inner.clone(), self.router.clone());
        let (env, deadline, id) = (call.env.clone(), call.deadline, call.request_id.clone());
        let is_published = is_cluster && writes_to(&call.op, ON_ALL_NODES);
        Box::pin(async move {
            let reply = inner.execute(call).await?;
            let committed = Instant::now();
            let is_applied = match is_cluster {
                true => router.refresh_map(deadline).await,
                false => wait_for_replica(&*inner, env, deadline, id).await,
            };
            if is_applied && is_published {
                router.publish_map(committed).await;
            }
            is_applied.then_some(reply).ok_or_else(not_applied)
        })
    }

    fn find_at_once(&self, lookup: Lookup<'_>) -> Option<Found> {
        self.inner.find_at_once(lookup)
    }
}

fn writes_to(op: &Op, collections: &[&str]) -> bool {
    let is_listed = |name: &str| collections.contains(&name);
    match op {
        Op::Commit(commit) => commit.writes.iter().any(|one| is_listed(&one.collection)),
        Op::Insert { collection, .. } | Op::Update { collection, .. } | Op::Remove { collection, .. } => {
            is_listed(collection)
        }
        _ => false,
    }
}

/// Whether the local replica of `env`, if there is one, has caught up by `deadline`. A linearizable read waits for that.
async fn wait_for_replica(execute: &dyn Execute, env: String, deadline: Instant, request_id: String) -> bool {
    let read = execute.execute(Call {
        caller: Caller::System,
        env,
        op: Op::ListIndexes { collection: FUNCTIONS.to_owned() },
        session: None,
        read_level: ReadLevel::Linearizable,
        deadline,
        request_id,
    });
    // A final error, such as a missing collection, is an answer too.
    let error = read.await.err();
    error.is_none_or(|error| error.retry == Retry::Never)
}

fn not_applied() -> Failure {
    Failure::new(
        ErrorCode::ServerTimeout,
        "the change is stored, but is not yet in force on this node, which lags behind the cluster; see `yunbase status`",
        Retry::SameSequence,
    )
}
