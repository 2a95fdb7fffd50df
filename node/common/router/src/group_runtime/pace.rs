//! The one rule for all bulk work of a group: while apps write, it takes small steps, and few of them are queued.
//!
//! A group applies its commands in order, so a short write waits for all bulk work before it. Work that the leader can divide takes small
//! steps, one at a time. Work that is applied as a whole goes one batch at a time, and leaves the group to others for most of the time.
//! Without short writes, nothing is held back.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use yunbase_docdb_core::weight::Weight;

/// For this long after a short write, more are expected.
const SHARED_FOR: Duration = Duration::from_secs(1);
/// After a batch, the next waits this many times as long, so that two short writes in three meet none.
const REST_FACTOR: u32 = 2;
/// A batch that was slow because of an election or a stalled disk must not stop the next for long.
const REST_MAX: Duration = Duration::from_millis(250);

/// The bulk work of one group.
#[derive(Default)]
pub(crate) struct Pace {
    last_short: Mutex<Option<Instant>>,
    /// Each lane serves its commands in order, and holds the time before which the next must not begin. Steps have their own, so
    /// that an update of a few hundred documents does not wait for an import.
    steps: Lane,
    batches: Lane,
}

type Lane = tokio::sync::Mutex<Option<Instant>>;

impl Pace {
    /// Whether bulk work that may be held back until `patient_until` gives way now.
    pub(crate) fn gives_way(&self, patient_until: Instant) -> bool {
        let now = Instant::now();
        now < patient_until && self.last_short.lock().is_some_and(|at| now < at + SHARED_FOR)
    }

    /// Waits for the turn of a command, at most until `patient_until`. Keep the result until the command is applied.
    pub(crate) async fn turn(&self, weight: Weight, patient_until: Instant) -> Option<Turn<'_>> {
        let (lane, rest_factor) = match weight {
            Weight::Other => return None,
            Weight::Short => {
                *self.last_short.lock() = Some(Instant::now());
                return None;
            }
            _ if !self.gives_way(patient_until) => return None,
            Weight::Step => (&self.steps, 0),
            Weight::Batch => (&self.batches, REST_FACTOR),
        };
        let wait = async {
            let rests_until = lane.lock().await;
            if let Some(until) = *rests_until
                && Instant::now() < until
            {
                tokio::time::sleep_until(until.into()).await;
            }
            Turn { rests_until, began: Instant::now(), rest_factor }
        };
        Box::pin(tokio::time::timeout_at(patient_until.into(), wait)).await.ok()
    }
}

/// Keeps other bulk work of its kind out of the log.
pub(crate) struct Turn<'a> {
    rests_until: tokio::sync::MutexGuard<'a, Option<Instant>>,
    began: Instant,
    rest_factor: u32,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        *self.rests_until = Some(Instant::now() + REST_MAX.min(self.began.elapsed() * self.rest_factor));
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::cell::Cell;

    use bson::doc;
    use yunbase_base::call::SessionSequence;
    use yunbase_docdb_core::op::{Op, OpReply};
    use yunbase_docdb_core::weight::SMALL_STEP_DOCUMENTS;
    use yunbase_rules::testing::{ENV, insert, update_all};

    use super::*;
    use crate::group_runtime::{Attempt, WriteRequest};
    use crate::user::tests::{as_admin, pair};

    const HOUR: Duration = Duration::from_secs(3600);

    /// The most of eight concurrent commands that are in the log at once.
    async fn queued(pace: &Pace, weight: Weight, patient_until: Instant) -> usize {
        let (now, most) = (Cell::new(0_usize), Cell::new(0_usize));
        let commands = (0..8).map(|_| async {
            let _turn = pace.turn(weight, patient_until).await;
            now.set(now.get() + 1);
            most.set(most.get().max(now.get()));
            tokio::task::yield_now().await;
            now.set(now.get() - 1);
        });
        futures::future::join_all(commands).await;
        most.get()
    }

    #[tokio::test]
    async fn bulk_work_is_queued_one_at_a_time_only_beside_short_writes() {
        let (pace, later) = (Pace::default(), Instant::now() + HOUR);
        for weight in [Weight::Other, Weight::Step, Weight::Batch, Weight::Short] {
            assert_eq!(queued(&pace, weight, later).await, 8, "{weight:?}");
        }
        assert!(pace.last_short.lock().replace(later).is_some());
        for (weight, expected) in [(Weight::Other, 8), (Weight::Step, 1), (Weight::Batch, 1)] {
            assert_eq!(queued(&pace, weight, later).await, expected, "{weight:?}");
            assert_eq!(queued(&pace, weight, Instant::now()).await, 8, "{weight:?}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_update_of_all_documents_takes_small_steps_only_beside_short_writes() {
        let pair = pair().await;
        as_admin(&pair.near, Op::CreateCollection { collection: "c".to_owned() }).await;
        as_admin(&pair.near, insert("c", &Vec::from_iter((0..1000).map(|id| doc! { "_id": id })))).await;
        let runtime = pair.near.router.groups().remove(0);
        let (applied, deadline) = (runtime.watch_applied(), Instant::now() + HOUR);
        let Attempt::Done(Ok(session)) = runtime.open_session(deadline).await else {
            panic!("no session");
        };
        // The first step has 500 documents in any case.
        let small_steps = 1 + 500_u64.div_ceil(SMALL_STEP_DOCUMENTS as u64);
        for (sequence, last_short, steps) in [(1, None, 2), (2, Some(deadline), small_steps)] {
            *runtime.pace.last_short.lock() = last_short;
            let (op, before) = (update_all("c", doc! {}, doc! { "$inc": { "n": 1 } }), *applied.borrow());
            let session = SessionSequence { session, sequence };
            let attempt = runtime.write(WriteRequest { env: ENV.to_owned(), op, session, deadline }, "r1").await;
            assert_matches!(attempt, Attempt::Done(Ok(OpReply::Updated { modified: 1000, .. })));
            assert_eq!(*applied.borrow() - before, steps);
        }
    }
}
