//! Detects whether this node can still reach a majority of a group.
//!
//! Raft does not report this: a partitioned follower still names its leader, and a partitioned leader still acts as
//! one. The node therefore issues a linearizable read, as etcd's readiness check does, and is considered partitioned
//! while that read does not complete. It probes only on demand, so an idle cluster has no overhead. Safety does not
//! depend on the result; a wrong result only sends callers to another node.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_consensus::GroupId;

use crate::Router;

/// How long a probe may take: longer than an election (1.8 s), so that those who survive a leader do not count as cut off.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Least time from one probe to the next. With twice this, finding out takes less than the 3 s that a failover may cost.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// How long a request waits for a contact that is lost already. Where no node has any, callers so spend their time at nodes, which
/// serve them as soon as they can, and not in ever longer pauses of their own.
const REGAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// Failed probes in a row after which a caller without another address is refused. One can be a repeated election.
const ISOLATED_PROBES_MIN: u32 = 2;

/// The contact of this node with one group. Probes end when it is dropped.
pub struct Contact {
    group: GroupId,
    /// Probes that have failed since the last successful one.
    failures: watch::Receiver<u32>,
    wanted: Arc<Notify>,
    probes: JoinHandle<()>,
}

impl Contact {
    /// Probes by reading the way that calls do, so that it holds as well for a group that has no replica here.
    pub(super) fn of_group(router: Weak<Router>, group: GroupId) -> Self {
        Self::new(group, move |deadline| {
            let router = router.upgrade();
            let call = crate::probe("", deadline.into_std());
            async move {
                let Some(router) = router else { return false };
                // That there is no such collection is as good an answer as any.
                let answer = router.read(group, call).await;
                !answer.is_err_and(|failure| failure.code == ErrorCode::ServerTimeout)
            }
        })
    }

    /// `probe` returns, by the deadline that it is given, whether a majority has answered.
    fn new<F>(group: GroupId, probe: impl Fn(Instant) -> F + Send + 'static) -> Self
    where
        F: Future<Output = bool> + Send + 'static,
    {
        let (finding, failures) = watch::channel(0_u32);
        let wanted = Arc::new(Notify::new());
        let asked = wanted.clone();
        let probes = tokio::spawn(async move {
            let mut was_lost = false;
            loop {
                if !was_lost {
                    asked.notified().await;
                }
                let began = Instant::now();
                let probing = probe(began + PROBE_TIMEOUT);
                let is_lost = !probing.await;
                if is_lost != was_lost {
                    match is_lost {
                        true => tracing::debug!(%group, "lost contact with the majority"),
                        false => tracing::debug!(%group, "regained contact with the majority"),
                    }
                }
                if is_lost || was_lost {
                    finding.send_modify(|count| *count = if is_lost { count.saturating_add(1) } else { 0 });
                }
                was_lost = is_lost;
                sleep_until(began + PROBE_INTERVAL).await;
            }
        });
        Self { group, failures, wanted, probes }
    }

    /// What the last probe has found; asking causes the next.
    pub fn is_lost(&self) -> bool {
        self.has_failed(1)
    }

    /// Whether requests are being refused. Asking causes no probe.
    pub fn is_isolated(&self) -> bool {
        *self.failures.borrow() >= ISOLATED_PROBES_MIN
    }

    fn has_failed(&self, probes: u32) -> bool {
        self.wanted.notify_one();
        *self.failures.borrow() >= probes
    }

    /// Has `begin` begin a request and waits for its outcome, for as long as there is contact.
    ///
    /// # Errors
    /// Those of the request, and `SERVER_TIMEOUT` without contact: with [`Retry::Safe`] if it was not begun, else with
    /// `if_broken_off`.
    pub async fn unless_lost<T, F>(&self, if_broken_off: Retry, begin: impl FnOnce() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        self.unless_failed(1, if_broken_off, begin).await
    }

    /// Like [`Self::unless_lost`], but waits longer, for a caller that may have no other node to turn to.
    pub(crate) async fn unless_isolated<T, F>(
        &self,
        if_broken_off: Retry,
        begin: impl FnOnce() -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        self.unless_failed(ISOLATED_PROBES_MIN, if_broken_off, begin).await
    }

    async fn unless_failed<T, F>(
        &self,
        probes: u32,
        if_broken_off: Retry,
        begin: impl FnOnce() -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        if self.has_failed(probes) && !self.turns(|failures| failures == 0, REGAIN_TIMEOUT).await {
            return Err(self.failure(Retry::Safe));
        }
        // The request may be the only one, and have come a moment before the cut: it asks again and again.
        let lost = async {
            while !self.has_failed(probes) && !self.turns(|failures| failures >= probes, PROBE_INTERVAL).await {}
        };
        tokio::select! {
            biased;
            outcome = begin() => outcome,
            () = lost => Err(self.failure(if_broken_off)),
        }
    }

    /// Whether the number of failed probes passes `test` within `wait`.
    async fn turns(&self, test: impl Fn(u32) -> bool, wait: Duration) -> bool {
        let mut failures = self.failures.clone();
        let turned = async {
            if failures.wait_for(|now| test(*now)).await.is_err() {
                // Without probes nothing is ever found.
                std::future::pending::<()>().await;
            }
        };
        timeout(wait, turned).await.is_ok()
    }

    fn failure(&self, retry: Retry) -> Failure {
        let group = self.group;
        let message = format!("this node cannot reach a majority of group {group}; use another node");
        Failure::new(ErrorCode::ServerTimeout, message, retry)
    }
}

impl Drop for Contact {
    fn drop(&mut self) {
        self.probes.abort();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use tokio::time::{sleep, timeout_at};

    use super::*;

    /// A contact, the cable that its probes go through, and their number.
    fn wired() -> (Contact, watch::Sender<bool>, Arc<AtomicU32>) {
        let (cable, is_whole) = watch::channel(true);
        let probes = Arc::new(AtomicU32::new(0));
        let count = probes.clone();
        let contact = Contact::new(GroupId(1), move |deadline| {
            count.fetch_add(1, Ordering::Relaxed);
            let mut is_whole = is_whole.clone();
            async move {
                let whole = is_whole.wait_for(|is_whole| *is_whole);
                timeout_at(deadline, whole).await.is_ok()
            }
        });
        (contact, cable, probes)
    }

    /// What comes of a write that takes `millis`.
    async fn write(contact: &Contact, millis: u64) -> Result<(), Retry> {
        let write = || async move {
            sleep(Duration::from_millis(millis)).await;
            Ok(())
        };
        let outcome = contact.unless_lost(Retry::SameSequence, write).await;
        outcome.map_err(|failure| failure.retry)
    }

    async fn plug(cable: &watch::Sender<bool>, is_whole: bool, after_millis: u64) {
        sleep(Duration::from_millis(after_millis)).await;
        cable.send_replace(is_whole);
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_slow_request_nor_an_election_is_a_loss() {
        let (contact, cable, _) = wired();
        assert_eq!(write(&contact, 10_000).await, Ok(()));
        cable.send_replace(false);
        let (outcome, ()) = tokio::join!(write(&contact, 5_000), plug(&cable, true, 1_800));
        assert_eq!(outcome, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn only_what_was_begun_is_in_doubt() {
        let (contact, cable, _) = wired();
        let began = Instant::now();
        let (outcome, ()) = tokio::join!(write(&contact, 10_000), plug(&cable, false, 10));
        assert_eq!(outcome, Err(Retry::SameSequence));
        assert!(began.elapsed() < Duration::from_millis(2_500));
        assert_eq!(write(&contact, 0).await, Err(Retry::Safe));
        // One that waits is served once the contact is back.
        let (outcome, ()) = tokio::join!(write(&contact, 0), plug(&cable, true, 50));
        assert_eq!(outcome, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_without_another_node_waits_through_two_elections() {
        let (contact, cable, _) = wired();
        let request = || async {
            let slow = || async {
                sleep(Duration::from_secs(10)).await;
                Ok(())
            };
            let began = Instant::now();
            let outcome = contact.unless_isolated(Retry::SameSequence, slow).await;
            (outcome.map_err(|failure| failure.retry), began.elapsed().as_secs())
        };
        cable.send_replace(false);
        let (outcome, ()) = tokio::join!(request(), plug(&cable, true, 3_600));
        assert_eq!(outcome, (Ok(()), 10));
        cable.send_replace(false);
        assert_eq!(request().await, (Err(Retry::SameSequence), 4));
        assert_eq!(request().await, (Err(Retry::Safe), 0));
    }

    #[tokio::test(start_paused = true)]
    async fn probes_are_few_and_only_for_who_asks() {
        let (contact, cable, probes) = wired();
        sleep(Duration::from_secs(10)).await;
        assert_eq!(probes.load(Ordering::Relaxed), 0);
        for _ in 0..1000 {
            write(&contact, 1).await.unwrap();
        }
        sleep(Duration::from_secs(10)).await;
        assert!((5..=7).contains(&probes.load(Ordering::Relaxed)));
        // A loss does not outlast its cause, whether or not anybody asks.
        cable.send_replace(false);
        assert!(!contact.is_lost());
        plug(&cable, true, 5_000).await;
        assert!(contact.is_lost());
        sleep(PROBE_INTERVAL).await;
        assert!(!contact.is_lost());
    }
}
