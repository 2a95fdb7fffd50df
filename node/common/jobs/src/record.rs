//! The state of one job, and the rules for its restarts.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// Consecutive failures from which a job counts as failing.
const FAILING_STREAK: u32 = 3;
/// A job has recovered when it has run twice as long as its failed run, within these limits. A fixed time would miss a job
/// that sleeps for an hour before each failure.
const RECOVERY_MIN: Duration = Duration::from_secs(60);
const RECOVERY_MAX: Duration = Duration::from_secs(3 * 3600);

tokio::task_local! {
    /// The record of the job that this task runs.
    pub(crate) static CURRENT: Arc<Mutex<Record>>;
}

/// The error of the latest pass of one loop.
pub(crate) type LastError = Mutex<Option<String>>;

/// What a job is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// It is working or waiting for work.
    Running,
    /// It has failed and waits for its restart.
    Restarting,
    /// It has completed its work, or the node is stopping.
    Finished,
    /// It is critical and has failed.
    Failed,
}

impl State {
    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Restarting => "restarting",
            Self::Finished => "finished",
            Self::Failed => "failed",
        }
    }
}

/// A job at one moment. It omits panic messages, which may quote users' data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// Unique on its node.
    pub name: &'static str,
    /// What it is doing.
    pub state: State,
    /// How long it has been in that state.
    pub state_age: Duration,
    /// Whether its failure stops the node.
    pub is_critical: bool,
    /// Failures since the node started.
    pub failures: u64,
    /// Whether it has failed repeatedly and has not recovered.
    pub is_failing: bool,
    /// Why its latest periodic pass failed, if it did. It may name any environment.
    pub last_error: Option<String>,
}

pub(crate) struct Record {
    name: &'static str,
    is_critical: bool,
    state: State,
    since: Instant,
    failures: u64,
    streak: u32,
    recovery: Duration,
    /// A job may run several loops.
    loops: Vec<Weak<LastError>>,
}

impl Record {
    pub(crate) fn new(name: &'static str, is_critical: bool) -> Self {
        Self {
            name,
            is_critical,
            state: State::Running,
            since: Instant::now(),
            failures: 0,
            streak: 0,
            recovery: RECOVERY_MIN,
            loops: Vec::new(),
        }
    }

    pub(crate) fn enter(&mut self, state: State) {
        (self.state, self.since) = (state, Instant::now());
    }

    /// Shows `error` in the status until its loop ends. Returns the name of the job.
    pub(crate) fn attach(&mut self, error: &Arc<LastError>) -> &'static str {
        let error = Arc::downgrade(error);
        self.loops.retain(|other| other.strong_count() > 0 && !other.ptr_eq(&error));
        self.loops.push(error);
        self.name
    }

    /// Counts a failure, and returns the pause before a restart.
    pub(crate) fn fail(&mut self) -> Duration {
        self.failures += 1;
        self.streak = self.current_streak().saturating_add(1);
        self.recovery = (self.since.elapsed() * 2).clamp(RECOVERY_MIN, RECOVERY_MAX);
        self.enter(match self.is_critical {
            true => State::Failed,
            false => State::Restarting,
        });
        (PAUSE_MIN * 2_u32.saturating_pow(self.streak - 1)).min(PAUSE_MAX)
    }

    fn current_streak(&self) -> u32 {
        match self.state {
            State::Finished => 0,
            State::Running if self.since.elapsed() >= self.recovery => 0,
            _ => self.streak,
        }
    }

    pub(crate) fn status(&self) -> Status {
        let mut loops = self.loops.iter().filter_map(Weak::upgrade);
        Status {
            name: self.name,
            state: self.state,
            state_age: self.since.elapsed(),
            is_critical: self.is_critical,
            failures: self.failures,
            is_failing: self.state == State::Failed || self.current_streak() >= FAILING_STREAK,
            last_error: loops.find_map(|error| error.lock().clone()),
        }
    }
}
