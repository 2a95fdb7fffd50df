//! The query of a watch as a search of its group.

use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::Failure;
use yunbase_docdb_core::advice::Finding;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::{Database, Examined};
use yunbase_insight::Ran;
use yunbase_insight::queries::{CostlyQueries, cause_of_read};
use yunbase_realtime::limits::Limits;
use yunbase_realtime::source::{Deliver, Found, budget_of, find_within};

use crate::read_cost::ReadCost;
use crate::scans::{Job, Origin, Profile, Search};

struct FirstResult {
    op: Op,
    now_ms: i64,
    limits: Arc<Limits>,
    deliver: Option<Deliver>,
    examined: Examined,
    findings: Vec<Finding>,
    count: u64,
}

/// Runs the find `op`. The result goes to `deliver` on the scan thread, or else is returned.
pub(super) async fn search(
    origin: Origin,
    op: Op,
    now_ms: i64,
    limits: Arc<Limits>,
    deadline: Instant,
    deliver: Option<Deliver>,
) -> Result<Option<Found>, Failure> {
    let profile = Profile::of(&origin.env, &op, ReadCost::of(&op)).never_inline();
    let job =
        FirstResult { op, now_ms, limits, deliver, examined: Examined::default(), findings: Vec::new(), count: 0 };
    Search::new(job, origin, profile, deadline).run().await
}

impl Job for FirstResult {
    type Output = Option<Found>;

    fn attempt(
        &mut self,
        database: &Database,
        env: &str,
        expired: &dyn Fn() -> bool,
    ) -> Result<Option<Found>, Failure> {
        let budget = budget_of(&self.op, &self.limits, expired);
        let found = find_within(database, env, &self.op, self.now_ms, &self.limits, &budget);
        (self.examined, self.findings) = (budget.examined.get(), budget.advisor.take());
        let found = found?;
        self.count = found.0.len() as u64;
        let Some(deliver) = self.deliver.take() else {
            return Ok(Some(found));
        };
        deliver(found);
        Ok(None)
    }

    fn collection(&self) -> Option<&str> {
        self.op.collection()
    }

    fn cause(&self) -> String {
        cause_of_read(&self.op)
    }

    fn examined(&self) -> Examined {
        self.examined
    }

    fn take_findings(&mut self) -> Vec<Finding> {
        std::mem::take(&mut self.findings)
    }

    fn record(&self, queries: &CostlyQueries, ran: &Ran<'_>, findings: &[Finding]) {
        let outcome = Ok(OpReply::Counted { count: self.count });
        queries.read(ran, &self.op, &outcome, findings);
    }
}
