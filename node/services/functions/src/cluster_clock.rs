//! The wall-clock time that a majority of nodes have reached.
//!
//! A machine that boots with a wrong clock sees no step and cannot detect the error. Every node therefore queries the
//! others and uses the median, which a minority of wrong clocks cannot move outside the range of the correct ones. With
//! an even number of readings it uses the earlier of the middle two, and a reading is dated at its arrival: a late timer
//! catches up, but an early run cannot be undone.

use std::collections::HashMap;
use std::sync::Arc;

use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use yunbase_base::clock::Clock;
use yunbase_base::functions::limits::{
    CLOCK_ANSWER_LIFE, CLOCK_ANSWER_TIME, CLOCK_POLL, CLOCK_STEP_MIN_MS, CLOCK_STEPOUT, CLOCK_WARNING_MS, LOOK_PAUSE,
};

/// The clocks of the other nodes.
pub(super) trait PeerClocks: Send + Sync + 'static {
    /// Their ids; `None` until this node knows its cluster.
    fn peer_ids(&self) -> Option<Vec<u64>>;
    /// What a node's own clock says, in milliseconds since 1970.
    fn time_of(&self, node: u64) -> BoxFuture<'_, Option<i64>>;
}

/// See the module.
pub(super) struct ClusterClock {
    own: Arc<dyn Clock>,
    others: Arc<dyn PeerClocks>,
    /// Each node's last reading and its arrival time.
    answers: Mutex<HashMap<u64, (i64, Instant)>>,
    is_compared: watch::Sender<bool>,
}

impl ClusterClock {
    /// Goes by `own` until it [runs](Self::run).
    pub(super) fn new(own: Arc<dyn Clock>, others: Arc<dyn PeerClocks>) -> Arc<Self> {
        Arc::new(Self { own, others, answers: Mutex::default(), is_compared: watch::Sender::new(false) })
    }

    /// The clock that is reported to other nodes. Never the median: each clock has one vote.
    pub(super) fn own(&self) -> Arc<dyn Clock> {
        self.own.clone()
    }

    /// Returns when another node has reported its time, when there is no other node, or when none responds for
    /// [`CLOCK_STEPOUT`].
    pub(super) async fn compared(&self) {
        let mut is_compared = self.is_compared.subscribe();
        drop(timeout(CLOCK_STEPOUT, is_compared.wait_for(|is| *is)).await);
    }

    /// Polls the other nodes until `stopping` is set.
    pub(super) async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        tokio::select! {
            () = self.follow() => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    }

    async fn follow(&self) {
        let mut was_off = false;
        loop {
            self.ask().await;
            let ahead_ms = self.own.now_unix_ms().saturating_sub(self.now_unix_ms());
            let is_off = ahead_ms.unsigned_abs() > CLOCK_WARNING_MS;
            if is_off && !was_off {
                tracing::warn!(
                    ahead_ms,
                    "this node's clock differs from the other nodes' clocks, which timers follow; synchronize all clocks, for example with NTP"
                );
            }
            was_off = is_off;
            let is_compared = *self.is_compared.borrow();
            sleep(if is_compared { CLOCK_POLL } else { LOOK_PAUSE }).await;
        }
    }

    async fn ask(&self) {
        let Some(nodes) = self.others.peer_ids() else {
            return;
        };
        join_all(nodes.iter().map(|&node| async move {
            if let Ok(Some(unix_ms)) = timeout(CLOCK_ANSWER_TIME, self.others.time_of(node)).await {
                self.answers.lock().insert(node, (unix_ms, Instant::now()));
            }
        }))
        .await;
        let mut answers = self.answers.lock();
        answers.retain(|node, (_, at)| nodes.contains(node) && at.elapsed() < CLOCK_ANSWER_LIFE);
        if nodes.is_empty() || !answers.is_empty() {
            self.is_compared.send_replace(true);
        }
    }
}

impl Clock for ClusterClock {
    fn now_unix_ms(&self) -> i64 {
        let own = self.own.now_unix_ms();
        let mut times = vec![own];
        times.extend(
            self.answers.lock().values().map(|(unix_ms, at)| {
                unix_ms.saturating_add(i64::try_from(at.elapsed().as_millis()).unwrap_or(i64::MAX))
            }),
        );
        times.sort_unstable();
        let median = times[(times.len() - 1) / 2];
        // If the clocks agree, prefer the local one: it has no delay.
        match own.abs_diff(median) < CLOCK_STEP_MIN_MS {
            true => own,
            false => median,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// Clock offsets, this node's first; `None` never responds.
    struct Clocks {
        began: Instant,
        ahead_ms: Mutex<Vec<Option<i64>>>,
    }

    impl Clocks {
        fn truth(&self) -> i64 {
            self.began.elapsed().as_millis() as i64
        }
    }

    impl Clock for Clocks {
        fn now_unix_ms(&self) -> i64 {
            self.truth() + self.ahead_ms.lock()[0].unwrap()
        }
    }

    impl PeerClocks for Clocks {
        fn peer_ids(&self) -> Option<Vec<u64>> {
            Some((1..self.ahead_ms.lock().len() as u64).collect())
        }

        fn time_of(&self, node: u64) -> BoxFuture<'_, Option<i64>> {
            match self.ahead_ms.lock()[node as usize] {
                Some(ahead_ms) => Box::pin(std::future::ready(Some(self.truth() + ahead_ms))),
                None => Box::pin(std::future::pending()),
            }
        }
    }

    async fn compared(ahead_ms: &[Option<i64>]) -> (Arc<Clocks>, Arc<ClusterClock>) {
        let clocks = Arc::new(Clocks { began: Instant::now(), ahead_ms: Mutex::new(ahead_ms.to_vec()) });
        let clock = ClusterClock::new(clocks.clone(), clocks.clone());
        let follower = clock.clone();
        tokio::spawn(async move { follower.follow().await });
        clock.compared().await;
        (clocks, clock)
    }

    #[tokio::test(start_paused = true)]
    async fn a_minority_of_wrong_clocks_changes_nothing_and_a_tie_is_never_early() {
        let (right, ahead, behind) = (Some(0), Some(HOUR_MS), Some(-HOUR_MS));
        for ahead_ms in [
            &[ahead, right, right][..],
            &[behind, right, right],
            &[right, behind, right],
            &[right, ahead, behind],
            &[ahead, ahead, right, right, right],
            &[ahead, right, None],
            &[right, Some(-20), Some(-20)],
        ] {
            let (clocks, clock) = compared(ahead_ms).await;
            assert_eq!(clock.now_unix_ms(), clocks.truth(), "{ahead_ms:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_single_node_waits_for_nobody_and_one_among_the_silent_not_for_ever() {
        assert_eq!(compared(&[Some(0)]).await.0.truth(), 0);
        let (clocks, _) = compared(&[Some(0), None]).await;
        assert_eq!(clocks.began.elapsed(), CLOCK_STEPOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn the_clock_of_a_silent_node_counts_for_a_while() {
        let (clocks, clock) = compared(&[Some(HOUR_MS), Some(0)]).await;
        clocks.ahead_ms.lock()[1] = None;
        sleep(CLOCK_ANSWER_LIFE / 2).await;
        assert_eq!(clock.now_unix_ms(), clocks.truth());
        sleep(CLOCK_ANSWER_LIFE).await;
        assert_eq!(clock.now_unix_ms(), clocks.truth() + HOUR_MS);
    }
}
