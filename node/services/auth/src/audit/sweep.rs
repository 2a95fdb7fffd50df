//! Removes entries older than the retention period. Each log is swept by the leader of its group.

use std::sync::Arc;
use std::time::Instant;

use bson::rawdoc;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::audit::limits::{SWEEP_INTERVAL, SWEEP_TIMEOUT, days_ms};
use yunbase_base::audit::record::collection_of;
use yunbase_base::call::{Call, Caller, Failure, ReadLevel};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::leadership::Lead;
use yunbase_base::retention;
use yunbase_consensus_types::GroupId;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_jobs::every;

use super::{Audit, is_missing};

/// Keeps entries for `days`; runs until `stop` says so.
pub fn run(
    audit: Arc<Audit>,
    lead: Arc<dyn Lead>,
    map: SharedMap,
    days: i64,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let pass = || async {
            let mut errors = Vec::new();
            let environments = map.get().environments.clone();
            let all = environments.into_iter().chain([(CLUSTER_ENV.to_owned(), GroupId(0))]);
            for (env, group) in all {
                if *stop.borrow() || !lead.leads_group(group) {
                    continue;
                }
                match audit.remove_older(&env, days).await {
                    Ok(0) => {}
                    Ok(removed) => {
                        tracing::info!(env, removed, "removed expired audit log entries");
                    }
                    Err(failure) => {
                        errors.push(format!("failed to remove expired audit log entries of {env}: {failure}"));
                    }
                }
            }
            errors
        };
        let interval = retention::limited(SWEEP_INTERVAL);
        every(interval, stop.clone()).run(pass).await;
    })
}

impl Audit {
    /// Removes the entries of `env` that are older than `days`; says how many.
    pub async fn remove_older(&self, env: &str, days: i64) -> Result<u64, Failure> {
        // The node that created the log may have died before its index was created.
        match self.index(env).await {
            Err(failure) if is_missing(&failure) => return Ok(0),
            outcome => outcome?,
        }
        let before = self.clock.now_unix_ms() - days_ms(days);
        let call = Call {
            caller: Caller::System,
            env: env.to_owned(),
            op: Op::Remove {
                collection: collection_of(env).to_owned(),
                filter: rawdoc! { "at_ms": { "$lt": before } },
                multi: true,
            },
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + SWEEP_TIMEOUT,
            request_id: "sweep".to_owned(),
        };
        match self.execute.execute(call).await {
            Ok(OpReply::Removed { removed }) => Ok(removed),
            Ok(_) => Ok(0),
            Err(failure) if is_missing(&failure) => Ok(0),
            Err(failure) => Err(failure),
        }
    }
}
