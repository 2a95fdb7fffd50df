//! Delivers stored notices to their functions, on the leader of the environment's group.
//!
//! All state is in the notice's record, so the next leader continues where the last one stopped. Each attempt has a
//! request id that every node would compute, so it runs once even if two nodes briefly both lead. Delivery is still at
//! least once: a node can die after the function has run and before the outcome is recorded.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::doc;
use futures::future::BoxFuture;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::{self, JoinSet};
use yunbase_base::call::{Caller, ReadLevel};
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_base::leadership::Lead;

use super::undelivered::{finish, is_set};
use crate::error::{Result, excerpt};
use crate::records::Notice;
use crate::{Context, Wechat};

/// The longest delay before a due notice is seen.
const TICK: Duration = Duration::from_millis(500);
/// Deliveries in progress for one environment, so that a slow function does not delay the others.
const ENV_DELIVERIES_MAX: usize = 8;
/// Deliveries in progress on one node.
const DELIVERIES_MAX: usize = 128;
/// For one read or write of the records.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
/// A function's time limit, plus time for a worker to become free.
const CALL_TIMEOUT: Duration = Duration::from_secs(TIMEOUT_S_MAX as u64 + 30);
/// The pause after the first attempt. It doubles with each further one.
const BACKOFF_MIN_MS: i64 = 1000;
/// A function that has been repaired gets its notices within this time.
const BACKOFF_MAX_MS: i64 = 3_600_000;
/// Bounds the backlog of a function that never accepts anything.
const GIVE_UP_MS: i64 = 30 * 86_400_000;

/// Delivers notices until `stop` is set.
pub fn deliver_notices(
    wechat: Arc<Wechat>,
    lead: Arc<dyn Lead>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    let mut courier = Courier {
        wechat,
        lead,
        scans: HashMap::new(),
        tasks: JoinSet::new(),
        running: HashMap::new(),
    };
    Box::pin(async move {
        let work = async {
            loop {
                courier.start_due().await;
                courier.wait().await;
            }
        };
        tokio::select! {
            () = work => {}
            _ = stop.wait_for(|stopping| *stopping) => {}
        }
    })
}

/// What the last read of an environment's notices found. An idle environment is not read again.
struct Scan {
    /// The state of the group's replica before the read.
    news: (u32, u64),
    next_due_ms: i64,
}

struct Courier {
    wechat: Arc<Wechat>,
    lead: Arc<dyn Lead>,
    scans: HashMap<String, Scan>,
    tasks: JoinSet<()>,
    /// The environment and the notice of each task.
    running: HashMap<task::Id, (String, String)>,
}

impl Courier {
    async fn start_due(&mut self) {
        let mut previous = std::mem::take(&mut self.scans);
        for led in self.lead.led() {
            let (news, now_ms) = (
                (led.group, *led.log.news().borrow()),
                self.wechat.clock.now_unix_ms(),
            );
            let scan = match previous.remove(&led.env) {
                Some(scan) if scan.news == news && now_ms < scan.next_due_ms => scan,
                _ => Scan {
                    news,
                    next_due_ms: self.scan(&led.env, now_ms).await,
                },
            };
            self.scans.insert(led.env, scan);
        }
    }

    /// Starts the due deliveries of `env`, and returns when the next one is due.
    async fn scan(&mut self, env: &str, now_ms: i64) -> i64 {
        let notices = match self.wechat.earliest_notices(env).await {
            Ok(notices) => notices,
            Err(error) => {
                tracing::debug!(env, %error, "failed to read the payment notices");
                return now_ms;
            }
        };
        for notice in notices {
            let own = || self.running.values().filter(|(own, _)| own == env);
            if own().any(|(_, id)| *id == notice.id) {
                continue;
            }
            let due_ms = notice.due_ms.unwrap_or(now_ms);
            let is_full =
                own().count() >= ENV_DELIVERIES_MAX || self.running.len() >= DELIVERIES_MAX;
            if is_full || due_ms > now_ms {
                return due_ms;
            }
            let (wechat, env) = (self.wechat.clone(), env.to_owned());
            let key = (env.clone(), notice.id.clone());
            let task = self.tasks.spawn(async move {
                if let Err(error) = wechat.attempt(&env, &notice).await {
                    tracing::warn!(env, notice = notice.id, %error, "failed to record the delivery of a payment notice");
                    // The notice is still due, and must not be attempted in a tight loop.
                    tokio::time::sleep(TICK).await;
                }
            });
            self.running.insert(task.id(), key);
        }
        i64::MAX
    }

    /// Waits for the next tick, or for a delivery to end.
    async fn wait(&mut self) {
        tokio::select! {
            () = tokio::time::sleep(TICK) => {}
            Some(ended) = self.tasks.join_next_with_id() => {
                let task = ended.map_or_else(|error| error.id(), |(id, ())| id);
                if let Some((env, _)) = self.running.remove(&task) {
                    self.scans.remove(&env);
                }
            }
        }
    }
}

impl Wechat {
    /// Reads this node's replica. If that is behind, an attempt is repeated under its request id, which runs nothing.
    pub(super) async fn earliest_notices(&self, env: &str) -> Result<Vec<Notice>> {
        let context = Context::of_node(env, Instant::now() + STORE_TIMEOUT);
        let (filter, limit) = (doc! { "due_ms": is_set() }, ENV_DELIVERIES_MAX + 1);
        self.find_notices(&context, &filter, "due_ms", limit, ReadLevel::Stale)
            .await
    }

    /// Calls the function of `notice` once, and records the outcome.
    pub(super) async fn attempt(&self, env: &str, notice: &Notice) -> Result<()> {
        let digest = blake3::hash(notice.id.as_bytes()).to_hex();
        let call = FunctionCall {
            env: env.to_owned(),
            function: notice.function.clone(),
            qualifier: None,
            event: notice.event.clone().into(),
            source: Source::Call,
            caller: Caller::System,
            depth: 0,
            address: None,
            request_id: format!("pay-{}-{}", &digest[..24], notice.attempts + 1),
            once: true,
            deadline: Instant::now() + CALL_TIMEOUT,
        };
        let refusal = match self.functions.call(call).await {
            Ok(answer) if is_acceptance(&answer.result) => None,
            Ok(answer) => Some(format!(
                "the function did not return {{errcode: 0}} but {}",
                String::from_utf8_lossy(&answer.result)
            )),
            Err(failure) => Some(failure.to_string()),
        };
        let now_ms = self.clock.now_unix_ms();
        let mut filter = doc! { "_id": &notice.id };
        let update = match refusal.as_deref().map(excerpt) {
            None => finish(now_ms),
            Some(error) if now_ms - notice.received_at_ms >= GIVE_UP_MS => {
                let (function, notice) = (&notice.function, &notice.id);
                tracing::error!(env, notice, function, error, "gave up on a payment notice");
                finish(now_ms)
            }
            Some(error) => {
                filter.insert("attempts", i64::from(notice.attempts));
                let due_ms = now_ms + backoff_ms(notice.attempts);
                doc! { "$set": { "due_ms": due_ms, "last_error": error }, "$inc": { "attempts": 1 } }
            }
        };
        let context = Context::of_node(env, Instant::now() + STORE_TIMEOUT);
        self.update_notice(&context, filter, &update)
            .await
            .map(drop)
    }
}

fn is_acceptance(result: &[u8]) -> bool {
    serde_json::from_slice::<Value>(result).is_ok_and(|result| result["errcode"] == 0)
}

fn backoff_ms(earlier_attempts: u32) -> i64 {
    (BACKOFF_MIN_MS << earlier_attempts.min(20)).min(BACKOFF_MAX_MS)
}
