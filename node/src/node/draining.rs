//! The first part of a planned stop, in which the node finishes its work while all of its parts still run.
//!
//! It never refuses a request, because proxies and the official SDKs do not repeat one. It serves until it closes its listeners, and
//! a proxy then picks another node. The listeners stay open while earlier work runs, so that one long call does not keep the app of a
//! single node down.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};
use yunbase_base::cluster::map::SharedMap;
use yunbase_functions::NodeFunctions;
use yunbase_net::connections::drain::{Began, Drain, Phase};

/// The longest that WeChat waits for a response. A stop waits this long twice at most, which the files in `deploy/install` allow for.
const GRACE: Duration = Duration::from_secs(60);
/// After this time without a request, load balancers are taken to have noticed the stop.
const QUIET: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(20);
/// Without a majority, the function log cannot be written.
const LOG_TIMEOUT: Duration = Duration::from_secs(1);

/// What a planned stop waits for.
pub(super) struct Draining {
    pub(super) map: SharedMap,
    pub(super) requests: Arc<Drain>,
    pub(super) functions: NodeFunctions,
    /// `drain_timeout_ms`.
    pub(super) timeout: Duration,
}

impl Draining {
    pub(super) async fn run(&self) {
        self.map.fitness().begin_stop();
        let drains = [&*self.requests, self.functions.drain()];
        let advance = |phase| drains.iter().for_each(|drain| drain.advance(phase));
        let is_busy = |began| drains.iter().any(|drain| drain.is_busy(began));
        let (announced, grace) = (Instant::now(), GRACE.max(self.timeout));

        advance(Phase::Announced);
        let has_peers = self.map.get().nodes.len() > 1;
        let awaits_balancers =
            || has_peers && announced.elapsed() < self.timeout && self.requests.has_started_within(QUIET);
        wait_while(grace, || is_busy(Began::Before) || awaits_balancers()).await;

        advance(Phase::Closed);
        tracing::info!("closed the ports for clients");
        let deadline = Instant::now() + grace;
        let has_work = || is_busy(Began::After) || self.functions.has_unawaited_work(deadline);
        wait_while(grace, has_work).await;

        advance(Phase::Over);
        let _ = timeout(LOG_TIMEOUT, self.functions.flush_log()).await;
    }
}

/// Waits for two idle polls in a row, because work can pass from one count to another during a poll.
async fn wait_while(grace: Duration, is_busy: impl Fn() -> bool) {
    let idle = async {
        let mut idle_polls = 0;
        while idle_polls < 2 {
            sleep(POLL).await;
            idle_polls = if is_busy() { 0 } else { idle_polls + 1 };
        }
    };
    if timeout(grace, idle).await.is_err() {
        let grace_s = grace.as_secs();
        tracing::warn!(grace_s, "some calls or requests have not ended in time, and may be cut off");
    }
}
