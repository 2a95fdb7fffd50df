//! The attempts of one search, and the single report of what they wasted.

use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::Failure;
use yunbase_base::clock::now_ms;
use yunbase_docdb_core::advice::Finding;
use yunbase_docdb_core::{Database, Examined};
use yunbase_insight::queries::CostlyQueries;
use yunbase_insight::traces::scans::Hint;
use yunbase_insight::{Ran, waste};

use super::forms::Form;
use super::lack::{self, Lack};
use super::{MEDIUM_CPU_MAX, Scans, hint};
use crate::requester::Requester;

/// A read, or the search of a write.
pub(crate) trait Job: Send + 'static {
    type Output: Send + 'static;

    /// Runs it, or its next step. It may be repeated after `expired` has made it fail.
    fn attempt(&mut self, database: &Database, env: &str, expired: &dyn Fn() -> bool) -> Result<Self::Output, Failure>;

    /// The collection that it searches. Without one, nothing is reported.
    fn collection(&self) -> Option<&str>;

    /// The query without its values.
    fn cause(&self) -> String;

    /// Whether stopping it leaves nothing half done.
    fn may_stop(&self) -> bool {
        true
    }

    fn examined(&self) -> Examined;

    /// Removes and returns the advisor's findings about the last attempt.
    fn take_findings(&mut self) -> Vec<Finding>;

    /// Offers it to the list of slow queries.
    fn record(&self, queries: &CostlyQueries, ran: &Ran<'_>, findings: &[Finding]);
}

/// The request that a scan belongs to.
#[derive(Clone)]
pub(crate) struct Origin {
    pub(crate) scans: Arc<Scans>,
    pub(crate) env: String,
    pub(crate) request_id: String,
    pub(crate) requester: Requester,
}

impl Origin {
    /// Counts `findings` towards automatic indexes. Call it once for a request.
    pub(crate) fn report(&self, findings: &[Finding], cause: impl FnOnce() -> String) {
        if !findings.is_empty() {
            let origin = waste::Origin {
                env: &self.env,
                request_id: &self.request_id,
                requester: self.requester.id(),
                cause: &cause(),
            };
            self.scans.recorder.waste.add(&origin, findings);
        }
    }
}

/// What attempts have cost.
#[derive(Default)]
pub(super) struct Effort {
    pub(super) cpu: Duration,
    took: Duration,
    pub(super) findings: Vec<Finding>,
}

/// Reports when it is dropped, which for a cancelled request may happen on its scan thread.
pub(super) struct Work<J: Job> {
    pub(super) job: J,
    pub(super) origin: Origin,
    form: Form,
    /// The finished steps of a write. Its CPU time is that of the latest run of wasteful steps.
    pub(super) earlier: Effort,
    /// The last attempt at the current step.
    pub(super) latest: Effort,
    has_failed: bool,
    is_report_due: bool,
    /// Its form was long when it began.
    pub(super) was_long: bool,
    /// It ran out of time, or its caller left.
    pub(super) is_late: bool,
}

impl<J: Job> Work<J> {
    pub(super) fn new(job: J, origin: Origin, form: Form) -> Self {
        Self {
            was_long: origin.scans.forms.get(form).is_some(),
            job,
            origin,
            form,
            earlier: Effort::default(),
            latest: Effort::default(),
            has_failed: false,
            is_report_due: false,
            is_late: false,
        }
    }

    /// Also returns how long it took.
    pub(super) fn attempt(
        &mut self,
        expired: &dyn Fn() -> bool,
        cpu: &dyn Fn() -> Duration,
    ) -> (Result<J::Output, Failure>, Duration) {
        let (Origin { scans, env, .. }, began) = (&self.origin, Instant::now());
        let outcome = self.job.attempt(&scans.database, env, expired);
        let findings = self.job.take_findings();
        (self.has_failed, self.is_report_due) = (outcome.is_err(), true);
        // An attempt that is stopped at once knows less than the one before it.
        if outcome.is_ok() || !findings.is_empty() {
            self.latest.findings = findings;
        }
        (self.latest.cpu, self.latest.took) = (cpu(), began.elapsed());
        (outcome, self.latest.took)
    }

    /// Adds the last attempt to the finished steps.
    pub(super) fn end_step(&mut self) {
        let (Effort { cpu, took, findings }, earlier) = (std::mem::take(&mut self.latest), &mut self.earlier);
        earlier.cpu = if findings.is_empty() { Duration::ZERO } else { earlier.cpu + cpu };
        earlier.took += took;
        if earlier.findings.is_empty() {
            earlier.findings = findings;
            return;
        }
        // Only writes have steps, and they search one collection.
        for (sum, next) in earlier.findings.iter_mut().zip(findings) {
            *sum = Finding { wasted: sum.wasted + next.wasted, ..next };
        }
    }

    pub(super) fn is_long(&self) -> bool {
        self.earlier.cpu + self.latest.cpu >= MEDIUM_CPU_MAX
    }

    /// The newest findings.
    pub(super) fn findings(&self) -> &[Finding] {
        match self.latest.findings.is_empty() {
            true => &self.earlier.findings,
            false => &self.latest.findings,
        }
    }

    /// Its findings, and those of its form.
    pub(super) fn lack(&self) -> Lack {
        let known = self.origin.scans.forms.get(self.form).unwrap_or_default().findings;
        let findings = self.findings().iter().chain(known.iter()).cloned().collect();
        Lack { env: self.origin.env.clone(), findings }
    }

    /// Asks at once for the indexes that it lacks in large collections.
    pub(super) fn demand_indexes(&self) {
        if self.is_reported() {
            self.origin.report(&lack::urgent(self.findings()), || self.job.cause());
        }
    }

    fn is_reported(&self) -> bool {
        self.origin.request_id != crate::notes::REQUEST_ID && self.job.collection().is_some()
    }

    pub(super) fn hint(&self) -> Option<Hint> {
        let (Origin { scans, env, .. }, collection) = (&self.origin, self.job.collection()?);
        let known = || self.has_failed.then(|| scans.forms.get(self.form)?.hint)?;
        let own = hint::of_findings(env, self.findings());
        own.clone()
            .filter(|hint| hint.documents > 0)
            .or_else(known)
            .or(own)
            .or_else(|| self.is_long().then(|| hint::without_waste(collection))?)
    }

    pub(super) fn report(&mut self) {
        if !std::mem::take(&mut self.is_report_due) {
            return;
        }
        let forms = &self.origin.scans.forms;
        if self.is_long() {
            let (hint, took) = (self.hint(), self.earlier.took + self.latest.took);
            forms.note(self.form, |long| {
                long.hint = hint;
                long.unfinished_after = match self.is_late {
                    true => long.unfinished_after.max(took),
                    false => Duration::ZERO,
                };
            });
        } else if self.was_long && !self.has_failed && !self.is_late {
            forms.forget(self.form);
        }
        self.end_step();
        let (origin, Some(collection), true) = (&self.origin, self.job.collection(), self.is_reported()) else {
            return;
        };
        let (recorder, findings) = (&origin.scans.recorder, &self.earlier.findings);
        let ran = Ran {
            database: &origin.scans.database,
            env: &origin.env,
            request_id: &origin.request_id,
            at_ms: now_ms(),
            took: self.earlier.took,
            examined: self.job.examined(),
        };
        self.job.record(&recorder.queries, &ran, findings);
        recorder.waste.add_use(&ran, collection, || origin.requester.id());
        origin.report(findings, || self.job.cause());
    }
}

impl<J: Job> Drop for Work<J> {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.report();
        }
    }
}
