//! The calls that a worker is busy with.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::output::Output;
use crate::activity::Counters;
use crate::call::{CallError, Completion, Ended, Reason};
use crate::limits::{FIRST_LONG_CALL, LONG_CALL, MEMORY_LOOK_EVERY, PAUSE_STEP};
use crate::runner::Job;
use crate::sandbox::Sandbox;

/// A call that the process has.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) job: Job,
    pub(super) taken: Instant,
    /// When it has to be over.
    pub(super) until: Instant,
    /// The part of that time that it was given because other functions computed, or for its pauses.
    pub(super) extension: Duration,
    pub(super) output: Output,
    pub(super) is_cold: bool,
    /// The worker's counters when it took the call.
    pub(super) counters: Counters,
}

impl Running {
    /// When its caller stops waiting.
    pub(super) fn deadline(&self) -> Instant {
        let invocation = self.job.invocation.as_ref();
        invocation.map_or(self.until, |invocation| invocation.deadline + self.job.paused)
    }
}

/// The calls that the process has, by the numbers that the frames name them by.
#[derive(Debug, Default)]
pub(super) struct Calls {
    running: BTreeMap<u32, Running>,
    last: u32,
}

impl Calls {
    pub(super) fn len(&self) -> usize {
        self.running.len()
    }

    /// Whether there has been none yet.
    pub(super) fn is_first(&self) -> bool {
        self.last == 0
    }

    /// Takes in a call; gives its number.
    pub(super) fn add(&mut self, call: Running) -> u32 {
        let id = self.next_number();
        self.insert(id, call);
        id
    }

    /// A number for a call that is inserted later.
    pub(super) fn next_number(&mut self) -> u32 {
        // 0 is no call. A call is over long before its number comes again.
        self.last = self.last.wrapping_add(1).max(1);
        self.last
    }

    pub(super) fn insert(&mut self, id: u32, call: Running) {
        self.running.insert(id, call);
    }

    pub(super) fn take(&mut self, id: u32) -> Option<Running> {
        self.running.remove(&id)
    }

    pub(super) fn is_only(&self, id: u32) -> bool {
        self.running.len() == 1 && self.running.contains_key(&id)
    }

    /// Gives a call more time, as far as its caller waits.
    pub(super) fn extend(&mut self, id: u32, time: Duration) {
        if let Some(call) = self.running.get_mut(&id) {
            let time = time.min(call.deadline() - call.until);
            call.until += time;
            call.extension += time;
        }
    }

    /// Gives each call the time of its new pauses, and reports its number, that time and its new end. Less than a step is kept
    /// back until the call needs it.
    pub(super) fn add_pauses(&mut self, now: Instant, mut report: impl FnMut(u32, Duration, Instant)) {
        for (id, call) in &mut self.running {
            let paused = call.job.pauses.as_ref().map_or(Duration::ZERO, |pauses| pauses.paused());
            let time = paused.saturating_sub(call.job.paused);
            if time >= PAUSE_STEP || (!time.is_zero() && call.until <= now) {
                call.job.paused = paused;
                call.until += time;
                call.extension += time;
                report(*id, time, call.until);
            }
        }
    }

    /// The calls that should be over.
    pub(super) fn late(&self, now: Instant) -> impl Iterator<Item = (u32, &Running)> {
        let calls = self.running.iter().map(|(id, call)| (*id, call));
        calls.filter(move |(_, call)| call.until <= now)
    }

    /// Where what a call prints goes.
    pub(super) fn output(&mut self, id: u32) -> Option<&mut Output> {
        self.running.get_mut(&id).map(|call| &mut call.output)
    }

    /// The call that has to be over first, and when.
    pub(super) fn next_late(&self) -> Option<(u32, Instant)> {
        let calls = self.running.iter().map(|(id, call)| (*id, call.until));
        calls.min_by_key(|(_, until)| *until)
    }

    /// The earliest time at which a running call counts as long, which lowers the worker's priority.
    pub(super) fn long_from(&self) -> Option<Instant> {
        let calls = self.running.iter();
        calls.map(|(id, call)| call.taken + long_after(*id)).min()
    }

    /// The call that was sent last, if nothing has come of it.
    pub(super) fn take_unread(&mut self) -> Option<Job> {
        let last = self.running.get(&self.last)?;
        if !last.output.lines.is_empty() {
            return None;
        }
        Some(self.take(self.last)?.job)
    }

    pub(super) fn take_all(&mut self) -> impl Iterator<Item = Running> + use<> {
        std::mem::take(&mut self.running).into_values()
    }
}

/// How long the call with this number runs before it counts as long.
fn long_after(id: u32) -> Duration {
    match id {
        1 => FIRST_LONG_CALL,
        _ => LONG_CALL,
    }
}

/// The largest resident memory of a process.
#[derive(Debug, Default)]
pub(super) struct Memory {
    pub(super) kib: u64,
    looked: Option<Instant>,
}

impl Memory {
    /// Looks if the last look is long ago.
    pub(super) fn look_again(&mut self, sandbox: &Sandbox) {
        let is_recent = |looked: Instant| looked.elapsed() < MEMORY_LOOK_EVERY;
        if !self.looked.is_some_and(is_recent) {
            self.look(sandbox);
        }
    }

    pub(super) fn look(&mut self, sandbox: &Sandbox) {
        self.looked = Some(Instant::now());
        self.kib = self.kib.max(sandbox.memory_kib());
    }
}

/// What is known of a call.
pub(super) fn ended(output: Output, took: Duration, is_cold: bool, memory_kib: u64) -> Ended {
    let Output { lines, cut_bytes, has_undefined_condition, .. } = output;
    Ended { lines, cut_bytes, has_undefined_condition, took, is_cold, memory_kib }
}

/// What the caller is told.
pub(super) fn outcome(result: Result<Bytes, Reason>, ended: Ended) -> Result<Completion, CallError> {
    match result {
        Ok(result) => Ok(Completion { result, ended }),
        Err(reason) => Err(CallError { reason, ended: Some(Box::new(ended)) }),
    }
}
