//! Takes one search through the tiers.
//!
//! A brief search continues as a medium one if a place is free. Otherwise, and before it becomes a long one, it stops and later starts
//! again: a search that waits holds no memory, and the advisor has already seen it. A long search whose index is being built stops
//! if its sender can wait for that (`index_waits`).

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::BACKUP_REQUEST_ID;
use yunbase_docdb_core::ErrorKind;
use yunbase_docdb_core::op::Op;
use yunbase_insight::traces::scans::Waiter;

use super::forms::Form;
use super::lack::Lack;
use super::places::Place;
use super::work::{Job, Origin, Work};
use super::{BRIEF_CPU_MAX, INLINE_TIME_MAX, MEDIUM_CPU_MAX, Scans};
use crate::group_runtime::too_late;
use crate::index_waits::{self, Patience};
use crate::read_cost::ReadCost;
use crate::slow_requests;

/// How often a search looks whether its function has ended or its index is ready.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A long search starts with this much CPU time at normal priority, in case the prediction was wrong.
const HEAD_START: Duration = Duration::from_millis(5);
/// How long the search of a paused call may scan beside the build of its index. A scan that ends by then beats most builds.
const PAUSED_SCAN_MAX: Duration = Duration::from_secs(2);

/// What is known about a search before it runs.
#[derive(Clone, Copy)]
pub(crate) struct Profile {
    form: Form,
    is_plain: bool,
    may_run_inline: bool,
}

impl Profile {
    pub(crate) fn of(env: &str, op: &Op, cost: ReadCost) -> Self {
        let is_plain = cost != ReadCost::Unknown;
        Self { form: Form::of(env, op), is_plain, may_run_inline: is_plain }
    }

    /// For a write that tries patterns on its documents.
    pub(crate) fn with_patterns(self) -> Self {
        Self { is_plain: false, ..self.never_inline() }
    }

    /// For a job that does more than search.
    pub(crate) fn never_inline(self) -> Self {
        Self { may_run_inline: false, ..self }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Tier {
    Brief,
    Medium,
    Long,
}

/// Why an attempt, or the wait for one, was interrupted.
#[derive(Clone, Copy)]
enum Stop {
    /// Its deadline has passed, its request was dropped, or the node is stopping.
    Late,
    CallEnded,
    Indexed,
    /// Its sender is to wait for its index.
    Pending,
    /// It needs this tier.
    Spent(Tier),
}

impl Stop {
    /// Whether the search ends unfinished.
    fn is_final(self) -> bool {
        matches!(self, Self::Late | Self::CallEnded | Self::Pending)
    }
}

/// The events that interrupt an attempt.
struct Signals {
    scans: Arc<Scans>,
    began: Instant,
    deadline: Instant,
    call: Option<Arc<Waiter>>,
    /// Another node stops a request that it has forwarded through this.
    request: Option<Arc<Waiter>>,
    /// The environment, collection and name of an index that is being built for it.
    awaited: Option<(String, Arc<str>, String)>,
    /// If its sender can wait: the indexes that it lacks, and from when it stops for the build of one.
    patient: Option<(Lack, Instant)>,
}

impl Signals {
    fn is_late(&self, now: Instant) -> bool {
        now >= self.deadline || self.scans.threads.is_stopping()
    }

    fn poll(&self) -> Option<Stop> {
        let ended_at = |waiter: &Option<Arc<Waiter>>| waiter.as_ref()?.ended_at();
        // The retry of a stopped request may have the same id.
        if ended_at(&self.call).is_some() || ended_at(&self.request) > Some(self.began) {
            return Some(Stop::CallEnded);
        }
        if let Some((lack, from)) = &self.patient
            && Instant::now() >= *from
            && lack.building(&self.scans.database, true).is_some()
        {
            return Some(Stop::Pending);
        }
        let (env, collection, name) = self.awaited.as_ref()?;
        *self.scans.index_awaited_at.lock() = Some(Instant::now());
        (!self.scans.database.is_building(env, collection, name)).then_some(Stop::Indexed)
    }

    async fn next(&self) -> Stop {
        loop {
            let now = Instant::now();
            if let Some(stop) = self.is_late(now).then_some(Stop::Late).or_else(|| self.poll()) {
                return stop;
            }
            tokio::time::sleep_until(self.deadline.min(now + POLL_INTERVAL).into()).await;
        }
    }
}

struct Shared<J: Job> {
    /// Locked by a scan thread only while the request waits for that thread.
    work: Mutex<Work<J>>,
    is_dropped: AtomicBool,
}

/// The search of one request. Dropping it stops its scan.
pub(crate) struct Search<J: Job> {
    shared: Arc<Shared<J>>,
    scans: Arc<Scans>,
    profile: Profile,
    began: Instant,
    deadline: Instant,
    is_backup: bool,
    /// A place of the long tier. A write keeps it between the steps of one scan.
    kept: Option<Place>,
}

impl<J: Job> Drop for Search<J> {
    fn drop(&mut self) {
        self.shared.is_dropped.store(true, Relaxed);
    }
}

impl<J: Job> Search<J> {
    pub(crate) fn new(job: J, origin: Origin, profile: Profile, deadline: Instant) -> Self {
        Self {
            scans: origin.scans.clone(),
            is_backup: origin.request_id == BACKUP_REQUEST_ID,
            shared: Arc::new(Shared {
                work: Mutex::new(Work::new(job, origin, profile.form)),
                is_dropped: false.into(),
            }),
            profile,
            began: Instant::now(),
            deadline,
            kept: None,
        }
    }

    pub(crate) fn with_job<T>(&self, access: impl FnOnce(&mut J) -> T) -> T {
        access(&mut self.shared.work.lock().job)
    }

    /// Reports the search, and then takes its result from the job.
    pub(crate) fn finish<T>(self, take: impl FnOnce(&mut J) -> T) -> T {
        self.shared.work.lock().report();
        self.with_job(take)
    }

    /// Runs the job, or its next step.
    pub(crate) async fn run(&mut self) -> Result<J::Output, Failure> {
        let outcome = match self.try_inline() {
            Some(outcome) => outcome,
            None => Box::pin(self.run_on_threads()).await,
        };
        if outcome.as_ref().is_err_and(slow_requests::may_be_scan) {
            self.open_request(&self.shared.work.lock());
        }
        outcome
    }

    fn try_inline(&mut self) -> Option<Result<J::Output, Failure>> {
        let mut work = self.shared.work.lock();
        work.end_step();
        if !work.earlier.cpu.is_zero() {
            return None;
        }
        self.kept = None;
        if !self.profile.may_run_inline || work.was_long || self.scans.are_slow() {
            return None;
        }
        let (began, is_cut_off) = (Instant::now(), Cell::new(false));
        let expired = || {
            is_cut_off.set(began.elapsed() > INLINE_TIME_MAX);
            is_cut_off.get()
        };
        let (outcome, took) = work.attempt(&expired, &|| Duration::ZERO);
        self.scans.note_plain_search(took);
        (outcome.is_ok() || !is_cut_off.get()).then_some(outcome)
    }

    async fn run_on_threads(&mut self) -> Result<J::Output, Failure> {
        let waiting = slow_requests::current_call(&self.scans.recorder).map(Waiter::wait);
        let call = waiting.as_ref().map(|waiting| &waiting.0);
        let timeout = call.and_then(|call| call.timeout);
        let due = timeout.map_or(self.deadline, |timeout| self.deadline.min(self.began + timeout));
        let (mut tier, patience) = (self.first_tier(), Patience::current());
        loop {
            if tier == Tier::Long {
                let work = self.shared.work.lock();
                // The owner's own queries may never be repeated.
                if patience != Patience::None || work.origin.requester.id().is_some() {
                    work.demand_indexes();
                }
            }
            let signals = self.signals(tier, call, patience);
            let (outcome, stop) = match self.place(tier, due, &signals).await {
                Ok(place) => self.attempt(tier, place, signals).await?,
                Err(stop) => (Err(too_late(self.scans.group, "queries")), Some(stop)),
            };
            let mut work = self.shared.work.lock();
            if let Some(call) = call
                && let Some(hint) = work.hint()
            {
                call.advise(&hint);
            }
            work.is_late = stop.is_some_and(Stop::is_final);
            if matches!(stop, Some(Stop::Pending))
                && let Some((collection, index)) = work.lack().building(&self.scans.database, true)
            {
                *self.scans.index_awaited_at.lock() = Some(Instant::now());
                return Err(index_waits::pending(&collection, index));
            }
            tier = match stop {
                None | Some(Stop::Late) => return outcome,
                Some(Stop::CallEnded) => return Err(call_ended()),
                Some(Stop::Spent(next)) => next,
                Some(Stop::Indexed | Stop::Pending) => {
                    self.scans.forms.forget(self.profile.form);
                    (self.kept, work.earlier.cpu) = (None, Duration::ZERO);
                    Tier::Brief
                }
            };
        }
    }

    fn first_tier(&mut self) -> Tier {
        if self.is_backup && self.kept.is_none() {
            self.kept = self.scans.long.try_take();
        }
        let work = self.shared.work.lock();
        let is_long = match self.scans.forms.get(self.profile.form) {
            Some(long) => work.earlier.cpu >= BRIEF_CPU_MAX || long.overruns,
            None => work.is_long(),
        };
        if is_long || self.kept.is_some() { Tier::Long } else { Tier::Brief }
    }

    /// Leaves the hint where the request's error, or the node that has forwarded it, finds it.
    fn open_request(&self, work: &Work<J>) -> Arc<Waiter> {
        let waiters = &self.scans.recorder.traces.waiters;
        let request = waiters.open_request(&work.origin.env, &work.origin.request_id);
        if let Some(hint) = work.hint() {
            request.advise(&hint);
        }
        request
    }

    fn signals(&self, tier: Tier, call: Option<&Arc<Waiter>>, patience: Patience) -> Signals {
        let mut signals = Signals {
            scans: self.scans.clone(),
            began: self.began,
            deadline: self.deadline,
            call: None,
            request: None,
            awaited: None,
            patient: None,
        };
        if tier == Tier::Brief {
            return signals;
        }
        let work = self.shared.work.lock();
        let request = self.open_request(&work);
        if let Some((call, hint)) = call.zip(request.hint()) {
            call.advise(&hint);
        }
        if work.job.may_stop() {
            (signals.call, signals.request) = (call.cloned(), Some(request));
            let (lack, began) = (work.lack(), self.began);
            let building = lack.building(&self.scans.database, false);
            signals.awaited = building.map(|(collection, name)| (lack.env.clone(), collection, name));
            signals.patient = match (tier, patience) {
                (Tier::Long, Patience::Unpaused) => Some((lack, began)),
                (Tier::Long, Patience::Paused) => {
                    Some((lack, began + PAUSED_SCAN_MAX.min(self.deadline.saturating_duration_since(began) / 2)))
                }
                _ => None,
            };
        }
        signals
    }

    async fn place(&mut self, tier: Tier, due: Instant, signals: &Signals) -> Result<Place, Stop> {
        if let Some(stop) = signals.poll() {
            return Err(stop);
        }
        if let Some(place) = self.kept.take() {
            return Ok(place);
        }
        let (scans, form) = (&self.scans, self.profile.form);
        if let (Some((_, stops_at)), Some(_)) = (&signals.patient, &signals.awaited) {
            let may_finish = scans.forms.get(form).is_none_or(|long| long.may_finish_by(*stops_at));
            return may_finish.then(|| scans.long.try_take()).flatten().ok_or(Stop::Pending);
        }
        let places = match tier {
            Tier::Brief if self.profile.is_plain => &scans.brief,
            Tier::Brief => &scans.brief_unknown,
            Tier::Medium => &scans.medium,
            Tier::Long => &scans.long,
        };
        let place = match places.take(form, due) {
            Ok(place) => place,
            Err(later) => tokio::select! {
                biased;
                place = later => place.map_err(|_| Stop::Late)?,
                stop = signals.next() => return Err(stop),
            },
        };
        // Other searches of its form may have run meanwhile.
        match (tier, scans.forms.get(form)) {
            (Tier::Brief, Some(long)) if long.overruns => Err(Stop::Spent(Tier::Long)),
            (Tier::Medium, Some(_)) => Err(Stop::Spent(Tier::Long)),
            // It cannot finish in time, and would only slow down the build of its index.
            (Tier::Long, Some(long)) if signals.awaited.is_some() && !long.may_finish_by(due) => {
                drop(place);
                Err(signals.next().await)
            }
            _ => Ok(place),
        }
    }

    /// Runs one attempt on a scan thread. The thread holds the place until it ends, even if the request has left.
    async fn attempt(
        &mut self,
        tier: Tier,
        place: Place,
        signals: Signals,
    ) -> Result<(Result<J::Output, Failure>, Option<Stop>), Failure> {
        let (shared, profile, is_backup) = (self.shared.clone(), self.profile, self.is_backup);
        let at_normal_priority = match tier {
            // These stop by themselves, unless they overrun.
            Tier::Brief | Tier::Medium => 2 * MEDIUM_CPU_MAX,
            Tier::Long => HEAD_START.saturating_sub(shared.work.lock().earlier.cpu),
        };
        let scan = move |cpu: &dyn Fn() -> Duration| {
            let (mut work, scans, now) = (shared.work.lock(), &signals.scans, Instant::now());
            let limit = Limit {
                signals: &signals,
                is_dropped: &shared.is_dropped,
                cpu,
                skips_medium: &|| is_backup || scans.forms.get(profile.form).is_some(),
                tier: Cell::new(tier),
                place: Cell::new(place),
                next_look: Cell::new(now + BRIEF_CPU_MAX),
                stop: OnceCell::new(),
            };
            let (outcome, took) = work.attempt(&|| limit.is_reached(), cpu);
            let stop = limit.stop.get().copied().filter(|_| outcome.is_err());
            work.is_late = stop.is_some_and(Stop::is_final);
            if tier != Tier::Long && work.is_long() {
                let (hint, findings) = (work.hint(), Arc::from(work.findings()));
                scans.forms.note(profile.form, |long| {
                    long.overruns |= !profile.is_plain && work.latest.cpu >= at_normal_priority;
                    (long.hint, long.findings) = (hint, findings);
                });
            }
            if tier == Tier::Brief && profile.may_run_inline && !work.was_long {
                scans.note_plain_search(took);
            }
            let keeps_place = tier == Tier::Long && outcome.is_ok();
            (outcome, stop, keeps_place.then_some(limit.place.into_inner()))
        };
        let (outcome, stop, kept) = self.scans.threads.run_for(at_normal_priority, scan).await?;
        self.kept = kept;
        Ok((outcome, stop))
    }
}

/// Tells a running attempt when to stop.
struct Limit<'a> {
    signals: &'a Signals,
    is_dropped: &'a AtomicBool,
    cpu: &'a dyn Fn() -> Duration,
    skips_medium: &'a dyn Fn() -> bool,
    tier: Cell<Tier>,
    place: Cell<Place>,
    /// Reading the CPU time is a system call, and the signals take locks.
    next_look: Cell<Instant>,
    stop: OnceCell<Stop>,
}

impl Limit<'_> {
    fn is_reached(&self) -> bool {
        self.stop.get().is_some() || self.look().is_some_and(|stop| self.stop.set(stop).is_ok())
    }

    fn look(&self) -> Option<Stop> {
        let now = Instant::now();
        if self.signals.is_late(now) || self.is_dropped.load(Relaxed) {
            return Some(Stop::Late);
        }
        if now < self.next_look.get() {
            return None;
        }
        let left = match (self.tier.get(), (self.cpu)()) {
            (Tier::Long, _) => POLL_INTERVAL,
            (_, used) if used >= MEDIUM_CPU_MAX => return Some(Stop::Spent(Tier::Long)),
            (Tier::Medium, used) => MEDIUM_CPU_MAX - used,
            (Tier::Brief, used) if used < BRIEF_CPU_MAX => BRIEF_CPU_MAX - used,
            (Tier::Brief, _) if (self.skips_medium)() => return Some(Stop::Spent(Tier::Long)),
            (Tier::Brief, used) => {
                let Some(place) = self.signals.scans.medium.try_take() else {
                    return Some(Stop::Spent(Tier::Medium));
                };
                self.place.set(place);
                self.tier.set(Tier::Medium);
                MEDIUM_CPU_MAX - used
            }
        };
        self.next_look.set(now + left);
        self.signals.poll()
    }
}

fn call_ended() -> Failure {
    let problem = "the query exceeds the time limit of its function".to_owned();
    let message = format!("{problem}; add an index or narrow the filter");
    Failure::new(ErrorCode::ExceedRequestLimit, message, Retry::Never)
        .with_kind(ErrorKind::ScanLimit { problem, is_time: true })
}
