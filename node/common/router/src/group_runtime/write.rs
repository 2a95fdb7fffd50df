//! Writes: the leader plans them and proposes them as one or more commands. The state machine detects duplicate commands.

use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::advice::Finding;
use yunbase_docdb_core::op::OpReply;
use yunbase_docdb_core::weight::Weight;
use yunbase_docdb_core::{Database, Examined, Step, WritePlan};
use yunbase_insight::Ran;
use yunbase_insight::queries::{CostlyQueries, cause_of_write};

use super::{Attempt, GroupRuntime, WriteRequest, too_late, turn};
use crate::read_cost::ReadCost;
use crate::scans::{Job, Profile, Search};
use crate::{author, conditions, index_waits, outcome, requester, slow_requests};

/// Within this time, a leader whose disk is full hands over to a node that has room. It is shorter than a forwarded attempt.
const HAND_OVER_TIME: Duration = Duration::from_secs(2);

impl GroupRuntime {
    /// Carries out a write: plans it here and proposes it, step by step. `request_id` is what it is remembered by should it be costly
    /// to find its documents.
    pub async fn write(&self, request: WriteRequest, request_id: &str) -> Attempt<OpReply> {
        let WriteRequest { env, op, session, deadline } = request;
        if let Some(bytes) = self.database.index_bytes(&env, &op)
            && let Err(failure) = self.recorder.room().check_index(bytes)
        {
            return Attempt::Done(Err(failure));
        }
        let documents_examined_max = self.documents_examined_max(&op);
        let profile = Profile::of(&env, &op, ReadCost::of(&op));
        let author = author::current().map(Arc::unwrap_or_clone);
        let plan =
            match WritePlan::new(&env, op, Some(session)).map(|plan| plan.with_conditions(conditions::current(&env))) {
                Ok(plan) => Box::new(plan.with_author(author).with_documents_examined_max(documents_examined_max)),
                Err(error) => return Attempt::Done(Err(error.into())),
            };
        let has_patterns = plan.has_patterns();
        let mut planner = if plan.looks_up() {
            // The plan looks documents up here, so this replica must be as new as a read would demand.
            if let Err(error) = self.group.read_barrier(deadline.into()).await {
                return self.no_barrier(error);
            }
            let lookup = Lookup {
                plan,
                now_ms: self.now_ms,
                has_tried: false,
                repeated: Examined::default(),
                failed_from: None,
                changed: 0,
            };
            let origin = self.origin(&env, request_id, requester::current());
            let profile = if has_patterns { profile.with_patterns() } else { profile };
            Planner::Searching(Search::new(lookup, origin, profile, deadline))
        } else {
            Planner::Direct(plan)
        };
        match self.take_steps(&mut planner, has_patterns, deadline).await {
            Attempt::Done(Err(failure)) if failure.retry == Retry::Never && planner.changed() > 0 => {
                Attempt::Done(Err(planner.stopped_by(failure)))
            }
            attempt => attempt,
        }
    }

    /// A write gives way to others only in the first half of its time, or of its function's, so that it can still finish.
    fn patient_until(&self, deadline: Instant) -> Instant {
        let now = Instant::now();
        let of_call = slow_requests::current_call(&self.recorder).and_then(|call| call.timeout);
        now + deadline.saturating_duration_since(now).min(of_call.unwrap_or(Duration::MAX)) / 2
    }

    async fn take_steps(&self, planner: &mut Planner, has_patterns: bool, deadline: Instant) -> Attempt<OpReply> {
        // Once a step was carried out, a later one that did nothing must not read as "nothing happened".
        let mut has_begun = false;
        let mut has_waited_for_room = false;
        let refused = |failure: Failure, has_begun: bool| match has_begun {
            true if failure.code == ErrorCode::ServerTimeout || failure.retry == Retry::Safe => {
                Attempt::Unknown(failure.message)
            }
            _ => Attempt::Done(Err(failure)),
        };
        let patient_until = self.patient_until(deadline);
        loop {
            if let Planner::Searching(search) = planner {
                search.with_job(|lookup| lookup.plan.take_small_steps(self.pace.gives_way(patient_until)));
            }
            let step = match planner {
                Planner::Direct(plan) => {
                    plan.advance(&self.database, (self.now_ms)(), &|| false).map_err(Failure::from)
                }
                // A write that has been applied must not wait for a place, nor fail for lack of one.
                Planner::Searching(search) if search.with_job(|lookup| lookup.plan.is_done()) => {
                    search.with_job(|lookup| lookup.next(&self.database, &|| false))
                }
                Planner::Searching(search) => search.run().await,
            };
            let command = match step {
                Ok(Some(Step::Propose(command))) => command,
                Ok(Some(Step::Done(reply))) => return Attempt::Done(Ok(reply)),
                // A search stops for its index only while no step has matched a document.
                Err(failure) if index_waits::pending_index(&failure).is_some() => return Attempt::Done(Err(failure)),
                // Pages of a check can run on this thread, one after the other.
                Ok(None) if Instant::now() < deadline => {
                    tokio::task::yield_now().await;
                    continue;
                }
                Ok(None) => return Attempt::Done(Err(unchecked())),
                Err(_) if Instant::now() >= deadline && planner.is_checking() => {
                    return Attempt::Done(Err(unchecked()));
                }
                // A forwarded write has a deadline for each attempt, and the next attempt resumes it.
                Err(failure) if Instant::now() >= deadline && (has_begun || planner.has_matched()) => {
                    let reason =
                        "this write ran out of time between two steps, so some of its documents may be written";
                    return Attempt::Unknown(format!("{reason}: {}", failure.message));
                }
                Err(failure) => return refused(failure, has_begun),
            };
            let paced = self.pace.turn(planner.weight(), patient_until).await;
            // Those of others find at most one of these before them in the log.
            let turn = match has_patterns {
                true => match turn(self.pattern_writes.clone(), deadline).await {
                    Some(turn) => Some(turn),
                    None => {
                        let failure = too_late(self.id(), "writes with regular expressions");
                        return refused(failure, has_begun);
                    }
                },
                false => None,
            };
            let proposed = self.propose(command.into(), deadline).await;
            drop((turn, paced));
            let reply = match proposed {
                Attempt::Done(Ok(reply)) => reply,
                // A full disk can last, so the write ends with its count unless another leader can continue it.
                Attempt::Done(Err(failure))
                    if failure.code == ErrorCode::ResourceInsufficient && planner.changed() > 0 =>
                {
                    if has_waited_for_room {
                        return Attempt::Done(Err(Failure { retry: Retry::Never, ..failure }));
                    }
                    tokio::time::sleep_until(deadline.min(Instant::now() + HAND_OVER_TIME).into()).await;
                    planner.withdraw_step();
                    (has_begun, has_waited_for_room) = (true, true);
                    continue;
                }
                Attempt::Done(Err(failure)) => return refused(failure, has_begun),
                Attempt::NotLeader(_) if has_begun => {
                    let reason = "the leader changed between two steps of this write";
                    return Attempt::Unknown(reason.to_owned());
                }
                Attempt::NotLeader(leader) => return Attempt::NotLeader(leader),
                Attempt::Unknown(reason) => return Attempt::Unknown(reason),
            };
            let fed = match planner {
                Planner::Direct(plan) => plan.feed(&reply),
                Planner::Searching(search) => search.with_job(|lookup| lookup.plan.feed(&reply)),
            };
            if let Err(error) = fed {
                let failure = Failure::from(error);
                let is_interrupted = has_begun && failure.is_moved();
                return refused(failure, is_interrupted);
            }
            has_begun = true;
        }
    }
}

/// A retry under the same name resumes the check.
fn unchecked() -> Failure {
    let message = "nothing was written, because the time ran out while the matching documents were checked; narrow the filter or add an index";
    Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe)
}

enum Planner {
    Direct(Box<WritePlan>),
    Searching(Search<Lookup>),
}

impl Planner {
    /// Whether this attempt or an earlier one has written a part of the documents.
    fn has_matched(&self) -> bool {
        matches!(self, Self::Searching(search) if search.with_job(|lookup| lookup.plan.has_matched()))
    }

    fn weight(&self) -> Weight {
        match self {
            Self::Direct(plan) => plan.weight(),
            Self::Searching(search) => search.with_job(|lookup| lookup.plan.weight()),
        }
    }

    fn is_checking(&self) -> bool {
        matches!(self, Self::Searching(search) if search.with_job(|lookup| lookup.plan.is_checking()))
    }

    /// How many documents this attempt and earlier ones have changed in steps.
    fn changed(&self) -> u64 {
        match self {
            Self::Searching(search) => search.with_job(|lookup| lookup.plan.changed()),
            Self::Direct(_) => 0,
        }
    }

    fn withdraw_step(&self) {
        if let Self::Searching(search) = self {
            search.with_job(|lookup| lookup.plan.withdraw_step());
        }
    }

    /// The outcome of a write that `failure` ends after it has changed documents.
    fn stopped_by(&self, failure: Failure) -> Failure {
        let message = match self {
            Self::Searching(search) if failure.code != ErrorCode::DatabasePartialWrite => {
                search.with_job(|lookup| lookup.plan.with_position(failure.message))
            }
            _ => failure.message,
        };
        outcome::partial(Failure::new(failure.code, message, Retry::Never), self.changed())
    }
}

/// A write that has to find its documents.
struct Lookup {
    plan: Box<WritePlan>,
    now_ms: fn() -> i64,
    /// Only its first attempt shows whether it resumes a write that is half done.
    has_tried: bool,
    /// What was examined by attempts that others have replaced.
    repeated: Examined,
    /// What had been examined before the last attempt, if that failed.
    failed_from: Option<Examined>,
    changed: u64,
}

impl Lookup {
    fn next(&mut self, database: &Database, expired: &dyn Fn() -> bool) -> Result<Option<Step>, Failure> {
        let step = self.plan.advance(database, (self.now_ms)(), expired)?;
        if let Some(Step::Done(OpReply::Updated { matched: count, .. } | OpReply::Removed { removed: count })) = &step {
            self.changed = *count;
        }
        Ok(step)
    }
}

impl Job for Lookup {
    type Output = Option<Step>;

    fn attempt(
        &mut self,
        database: &Database,
        _env: &str,
        expired: &dyn Fn() -> bool,
    ) -> Result<Option<Step>, Failure> {
        let before = self.plan.examined();
        if let Some(from) = self.failed_from {
            self.repeated.keys += before.keys - from.keys;
            self.repeated.documents += before.documents - from.documents;
        }
        let step = self.next(database, expired);
        (self.has_tried, self.failed_from) = (true, step.is_err().then_some(before));
        step
    }

    fn collection(&self) -> Option<&str> {
        Some(self.plan.search()?.collection)
    }

    fn cause(&self) -> String {
        cause_of_write(&self.plan)
    }

    fn may_stop(&self) -> bool {
        // A commit has no search, and is never stopped.
        self.has_tried && self.plan.search().is_some() && !self.plan.has_matched()
    }

    fn examined(&self) -> Examined {
        let mut examined = self.plan.examined();
        examined.keys -= self.repeated.keys;
        examined.documents -= self.repeated.documents;
        examined
    }

    fn take_findings(&mut self) -> Vec<Finding> {
        self.plan.take_findings()
    }

    fn record(&self, queries: &CostlyQueries, ran: &Ran<'_>, findings: &[Finding]) {
        queries.write(ran, &self.plan, self.changed, findings);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use bson::doc;
    use yunbase_consensus::Admission;
    use yunbase_docdb_core::op::Op;
    use yunbase_rules::testing::{ENV, insert, update_all};

    use super::*;
    use crate::user::tests::{as_admin, pair};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_full_disk_ends_a_half_done_write_with_its_count_and_position() {
        let pair = pair().await;
        as_admin(&pair.near, Op::CreateCollection { collection: "c".to_owned() }).await;
        for ids in [0..500, 500..700] {
            as_admin(&pair.near, insert("c", &Vec::from_iter(ids.map(|id| doc! { "_id": id })))).await;
        }
        let runtime = pair.near.router.groups().remove(0);
        let deadline = Instant::now() + Duration::from_secs(60);
        let Attempt::Done(Ok(session)) = runtime.open_session(deadline).await else {
            panic!("no session");
        };
        let name = |sequence| yunbase_base::call::SessionSequence { session, sequence };
        let op = || update_all("c", doc! {}, doc! { "$inc": { "n": 1 } });
        let mut plan = WritePlan::new(ENV, op(), Some(name(1))).expect("a plan");
        let first = loop {
            let step = plan.advance(&runtime.database, (runtime.now_ms)(), &|| false).expect("a step");
            if let Some(Step::Propose(command)) = step {
                break command;
            }
        };
        assert_matches!(runtime.propose(first.into(), deadline).await, Attempt::Done(Ok(_)));

        pair.near.host.set_admission(Admission::Owner);
        let mut failures = Vec::new();
        for sequence in [1, 2] {
            let request = WriteRequest { env: ENV.to_owned(), op: op(), session: name(sequence), deadline };
            let Attempt::Done(Err(failure)) = runtime.write(request, "r1").await else {
                panic!("the write is not refused");
            };
            failures.push(failure);
        }
        let outcomes = Vec::from_iter(failures.iter().map(|failure| (failure.code.as_ref(), failure.retry)));
        assert_eq!(outcomes, [("DATABASE_PARTIAL_WRITE", Retry::Never), ("RESOURCE_INSUFFICIENT", Retry::Safe)]);
        let start = "the write stopped after changing 500 documents: the documents after _id 499 remain, and `$gt` selects those with that type of _id: the disk";
        assert!(failures[0].message.starts_with(start), "{}", failures[0]);
        let count = Op::Count { collection: "c".to_owned(), filter: bson::rawdoc! { "n": 1 } };
        assert_eq!(as_admin(&pair.near, count).await, OpReply::Counted { count: 500 });
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_write_that_runs_out_of_time_half_done_can_be_resumed() {
        let pair = pair().await;
        let collection = "c".to_owned();
        as_admin(&pair.near, Op::CreateCollection { collection }).await;
        for first in (0..8000).step_by(500) {
            let documents = (first..first + 500).map(|id| doc! { "_id": id, "kind": id % 4 });
            as_admin(&pair.near, insert("c", &Vec::from_iter(documents))).await;
        }
        let runtime = pair.near.router.groups().remove(0);
        let later = Instant::now() + Duration::from_secs(60);
        let Attempt::Done(Ok(session)) = runtime.open_session(later).await else {
            panic!("no session");
        };
        let session = yunbase_base::call::SessionSequence { session, sequence: 1 };
        let mut has_begun = false;
        for millis in 1.. {
            let request = WriteRequest {
                env: ENV.to_owned(),
                op: update_all("c", doc! { "kind": 0 }, doc! { "$inc": { "n": 1 } }),
                session,
                deadline: Instant::now() + Duration::from_millis(millis),
            };
            match runtime.write(request, "r1").await {
                Attempt::Done(Ok(OpReply::Updated { modified, .. })) => {
                    return assert_eq!(modified, 2000);
                }
                Attempt::Done(Err(failure)) => {
                    assert!(!has_begun || failure.retry == Retry::Safe, "{failure}");
                }
                _ => {}
            }
            let count = Op::Count { collection: "c".to_owned(), filter: bson::rawdoc! { "n": 1 } };
            has_begun = as_admin(&pair.near, count).await != OpReply::Counted { count: 0 };
        }
    }
}
