//! Slows a drill or a full backup down while any node of the cluster answers calls.
//!
//! Each step that loads the cluster or this machine then earns a pause of several times its duration. A step that queues behind
//! calls takes longer, so the work slows down further as the load grows. Waiting for the repository earns no pause.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};
use tonic::Status;
use yunbase_protocol::proto;
use yunbase_server_proto::DescribeHistoryRequest;

use crate::cluster::Cluster;

/// Work takes a sixth of the time, so most calls never meet it.
const PAUSE_FACTOR: u32 = 5;
/// Guarantees progress. It is far below the 20 s after which a node assumes that a backup has ended, and may purge chunks early.
const PAUSE_MAX: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The cluster is idle after this long without a call. While a node is down, its figures change only every 8 s.
const IDLE_AFTER: Duration = Duration::from_secs(10);
/// Between two polls. The pings of idle connections count as their traffic, but are no calls.
const IDLE_BYTES_MAX: u64 = 128;
/// The change log must be read before it is trimmed, and a scratch area must be renewed, so those calls never wait.
const PACED_METHODS: [&str; 4] = ["ReadDocuments", "ReadBlock", "WriteDocuments", "WriteChunks"];

/// The pace of one drill or full backup. Clones share it, and the default never pauses.
#[derive(Clone, Default)]
pub(crate) struct Pace(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    yields_until: Option<Instant>,
    resumes_at: Option<Instant>,
}

impl Pace {
    /// Yields to the calls of `cluster`, but only during the first `limit` of the work.
    pub(crate) fn start(cluster: Arc<dyn Cluster>, limit: Duration) -> Self {
        let pace = Self::default();
        if !limit.is_zero() {
            let watching = watch_calls(cluster, Arc::downgrade(&pace.0));
            tokio::spawn(tokio::time::timeout(limit, watching));
        }
        pace
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether steps should be small, and are followed by pauses.
    pub(crate) fn is_yielding(&self) -> bool {
        self.state().yields_until > Some(Instant::now())
    }

    /// Waits until the next step may begin. Steps hold no lock, because one that a stream reads ahead may not be polled for long.
    pub(crate) async fn wait(&self) {
        let resumes_at = self.state().resumes_at;
        if let Some(at) = resumes_at.filter(|at| *at > Instant::now()) {
            sleep_until(at).await;
        }
    }

    /// Records a step that has just ended.
    pub(crate) fn charge(&self, took: Duration) {
        if self.is_yielding() {
            let (mut state, now) = (self.state(), Instant::now());
            let from = state.resumes_at.map_or(now, |at| at.max(now));
            state.resumes_at = Some((from + took * PAUSE_FACTOR).min(now + PAUSE_MAX));
        }
    }

    /// Makes the reads and writes of documents and chunks in `cluster` keep this pace.
    pub(crate) fn apply(&self, cluster: Arc<dyn Cluster>) -> Arc<dyn Cluster> {
        let pace = self.clone();
        Arc::new(Paced { cluster, pace })
    }
}

/// Runs until the pace is dropped.
async fn watch_calls(cluster: Arc<dyn Cluster>, state: Weak<Mutex<State>>) {
    let mut last_bytes = None;
    while let Some(pace) = state.upgrade().map(Pace) {
        let request = DescribeHistoryRequest { wants_room: true, ..DescribeHistoryRequest::default() };
        let is_busy = match cluster.describe_history(request).await {
            Ok(live) => {
                let previous = last_bytes.replace(live.call_bytes);
                previous.is_some_and(|bytes| live.call_bytes.abs_diff(bytes) > IDLE_BYTES_MAX)
            }
            // The node may be overloaded.
            Err(_) => true,
        };
        if is_busy {
            pace.state().yields_until = Some(Instant::now() + IDLE_AFTER);
        }
        drop(pace);
        sleep(POLL_INTERVAL).await;
    }
}

struct Paced {
    cluster: Arc<dyn Cluster>,
    pace: Pace,
}

macro_rules! implement {
    ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
        #[async_trait::async_trait]
        impl Cluster for Paced {
            $($(async fn $name(&self, request: $module::$request) -> Result<$module::$response, Status> {
                if !PACED_METHODS.contains(&$method) {
                    return self.cluster.$name(request).await;
                }
                self.pace.wait().await;
                let began = Instant::now();
                let outcome = self.cluster.$name(request).await;
                self.pace.charge(began.elapsed());
                outcome
            })*)*
        }
    };
}

crate::with_backup_methods!(implement);

#[cfg(test)]
mod tests {
    use std::any::Any;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    use yunbase_server_proto::DescribeHistoryResponse;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Each step takes `step`, and calls are answered until `busy_until`.
    struct Fake {
        step: Duration,
        busy_until: Instant,
        call_bytes: AtomicU64,
    }

    impl Fake {
        async fn answer(&self, response: &mut (dyn Any + Send)) {
            match response.downcast_mut::<DescribeHistoryResponse>() {
                Some(live) => {
                    // An answer, or the acknowledgement of a ping.
                    let added = if Instant::now() < self.busy_until { 300 } else { 17 };
                    live.call_bytes = self.call_bytes.fetch_add(added, Relaxed);
                }
                None => sleep(self.step).await,
            }
        }
    }

    macro_rules! fake {
        ($($service:ident, $client:ident, $module:ident { $($name:ident($method:literal): $request:ident => $response:ident;)* })*) => {
            #[async_trait::async_trait]
            impl Cluster for Fake {
                $($(async fn $name(&self, _: $module::$request) -> Result<$module::$response, Status> {
                    let mut response = <$module::$response>::default();
                    self.answer(&mut response).await;
                    Ok(response)
                })*)*
            }
        };
    }

    crate::with_backup_methods!(fake);

    fn paced(step_ms: u64, busy_s: u32, limit: Duration) -> (Arc<dyn Cluster>, Weak<Fake>) {
        let fake = Arc::new(Fake {
            step: Duration::from_millis(step_ms),
            busy_until: Instant::now() + SECOND * busy_s,
            call_bytes: AtomicU64::new(1000),
        });
        let weak = Arc::downgrade(&fake);
        (Pace::start(fake.clone(), limit).apply(fake), weak)
    }

    #[tokio::test(start_paused = true)]
    async fn steps_pause_only_while_there_are_calls_and_never_for_long() {
        for (case, step_ms, busy_s, limit, after_s, expected_ms) in [
            ("idle", 10, 0, Duration::MAX, 1, 10),
            ("busy", 10, 99, Duration::MAX, 1, 60),
            ("overloaded", 3000, 99, Duration::MAX, 1, 5000),
            ("idle again", 10, 5, Duration::MAX, 20, 10),
            ("urgent", 10, 99, Duration::ZERO, 1, 10),
            ("past its limit", 10, 99, SECOND * 5, 20, 10),
        ] {
            let (cluster, _) = paced(step_ms, busy_s, limit);
            sleep(SECOND * after_s).await;
            cluster.write_documents(Default::default()).await.unwrap();
            let began = Instant::now();
            cluster.read_documents(Default::default()).await.unwrap();
            assert_eq!(began.elapsed().as_millis(), expected_ms, "{case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn changes_and_renewals_never_wait_and_polling_ends_with_the_work() {
        let (cluster, fake) = paced(10, 99, Duration::MAX);
        sleep(SECOND).await;
        cluster.write_documents(Default::default()).await.unwrap();
        let began = Instant::now();
        cluster.read_changes(Default::default()).await.unwrap();
        cluster.cancel_restore(Default::default()).await.unwrap();
        assert_eq!(began.elapsed().as_millis(), 20);
        drop(cluster);
        sleep(SECOND).await;
        assert!(fake.upgrade().is_none());
    }
}
