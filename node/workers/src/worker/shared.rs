//! The task of a shared worker: a process with instances of many versions. `js/instances.js` is the other end.
//!
//! The process reports each call before it begins it. A call without that report has not run, and goes to another worker if this one
//! ends; any other call fails with the worker, and is never run again.

mod admission;
mod harm;
mod holds;
mod watchdog;

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::Serialize;
use tokio::time::sleep_until;

use self::admission::{Room, VERSION_CALLS_MAX};
use self::harm::{COMPUTES, DRAIN_EXTENSION_MAX, Excess};
use self::holds::Holds;
use self::watchdog::{Verdict, Watchdog};
use super::calls::{Calls, Running};
use super::channel::{Closed, HoldMessage, Message, Request, SharedMessage};
use super::output::Output;
use super::{Worker, head, timed_out};
use crate::call::{CallError, Completion, Observed, Reason, Version};
use crate::egress::Egress;
use crate::runner::{Entry, Family, PROCESS_VARIABLES, Seat};
use crate::sandbox::{PACKAGES_MAX, SandboxError};

/// Requests that all instances together may have in progress over the channel. Each level of a nested call holds one.
const SHARED_REQUESTS_MAX: usize = 2048;
/// Connections of all instances together to outside hosts.
const CONNECTIONS_MAX: usize = 512;
/// A worker that has been given this many versions is replaced.
const VERSIONS_MAX: usize = 4096;
/// How often time limits and the queue are looked at, with and without calls.
const BUSY_TICK: Duration = Duration::from_millis(25);
const IDLE_TICK: Duration = Duration::from_millis(500);

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Share<'a> {
    environment: &'a BTreeMap<&'static str, String>,
    process_variables: &'a [&'static str],
    allowed_hosts: &'a [String],
    has_own_tmp: bool,
    memory_bytes: u64,
    idle_ms: u128,
    age_ms: u128,
    calls_max: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Define<'a> {
    folder: &'a Path,
    shown_folder: &'a Path,
    module: &'a str,
    member: &'a str,
    environment: &'a BTreeMap<String, String>,
    concurrency: u32,
    timeout_ms: u128,
}

/// A version that the process knows. Its number is its place in [`Session::versions`].
struct Known {
    version: Arc<Version>,
    /// Including those that have been answered and keep their instances.
    calls: usize,
    calls_max: usize,
    loaded: Option<Instant>,
    excess: Excess,
}

struct Session<'a> {
    worker: Worker,
    seat: &'a Seat,
    memory_mib: u32,
    versions: Vec<Known>,
    /// The numbers of the versions that are not retired, by id.
    numbers: HashMap<String, usize>,
    folders: HashMap<String, PathBuf>,
    /// The calls that have been sent and have not begun, with the numbers of their versions.
    unbegun: BTreeMap<u32, (usize, Entry)>,
    calls: Calls,
    version_of: HashMap<u32, usize>,
    holds: Holds,
    /// The version whose code is running, or ran last.
    running: Option<usize>,
    /// When the process last answered a ping.
    ponged: Instant,
    /// The version whose modules are being evaluated.
    loading: Option<usize>,
    /// The versions of calls that have timed out since the process was last heard.
    late: Vec<usize>,
    watchdog: Watchdog,
    is_blocked: bool,
    is_open: bool,
    /// The calls that were last left in the lane.
    waiting: usize,
    used: Instant,
    /// The worker's computing time when it last answered a call.
    computed: Duration,
}

impl Worker {
    /// Makes it a shared worker for `family`, in place of [`Worker::load`].
    pub(crate) async fn share(
        &mut self,
        family: &Family,
        egress: &Arc<Egress>,
        memory_mib: u32,
    ) -> Result<(), SandboxError> {
        self.open_egress(egress, family.group(), &family.allowed_hosts, Some(CONNECTIONS_MAX));
        self.sandbox.share(memory_mib).await?;
        self.link.requests_max = SHARED_REQUESTS_MAX;
        let share = Share {
            environment: &family.variables,
            process_variables: &PROCESS_VARIABLES,
            allowed_hosts: &family.allowed_hosts,
            has_own_tmp: self.sandbox.has_own_tmp(),
            memory_bytes: u64::from(memory_mib) << 20,
            idle_ms: self.limits.idle_max.as_millis(),
            age_ms: self.limits.age_max.as_millis(),
            calls_max: self.limits.calls_max,
        };
        self.send_json(Request::Share, 0, &share);
        Ok(())
    }

    /// Serves the calls of `seat`'s lane until it is no longer needed, or breaks.
    pub(crate) async fn serve_shared(self, seat: &Seat, memory_mib: u32) {
        let mut session = Session {
            worker: self,
            seat,
            memory_mib,
            versions: Vec::new(),
            numbers: HashMap::new(),
            folders: HashMap::new(),
            unbegun: BTreeMap::new(),
            calls: Calls::default(),
            version_of: HashMap::new(),
            holds: Holds::default(),
            running: None,
            ponged: Instant::now(),
            loading: None,
            late: Vec::new(),
            watchdog: Watchdog::default(),
            is_blocked: false,
            is_open: true,
            waiting: 0,
            used: Instant::now(),
            computed: Duration::ZERO,
        };
        let closed = session.serve().await;
        session.finish(closed).await;
    }
}

impl Session<'_> {
    fn load(&self) -> usize {
        self.calls.len() + self.unbegun.len()
    }

    /// Returns how the channel was closed, unless the worker is to be ended.
    async fn serve(&mut self) -> Option<Closed> {
        let mut tick = pin!(sleep_until(Instant::now().into()));
        let mut may_take = true;
        loop {
            if self.is_open && (may_take || self.waiting > 0) {
                self.take_calls().await;
            }
            let is_done = self.calls.len() == 0 && (self.unbegun.is_empty() || self.is_blocked);
            // A process that only computes for a while still owes other functions their work.
            let is_owed = self.is_blocked
                && self.holds.len() > 0
                && self.worker.answered.until.is_some_and(|until| until.elapsed() < DRAIN_EXTENSION_MAX);
            if !self.is_open && is_done && !is_owed {
                return None;
            }
            let soon = Instant::now() + BUSY_TICK;
            if (self.load() > 0 || self.waiting > 0) && tick.deadline() > soon.into() {
                tick.as_mut().reset(soon.into());
            }
            may_take = false;
            // Not in a fixed order: a flood of frames must not hide the tick.
            tokio::select! {
                message = self.worker.link.receive() => match message {
                    Ok((id, message)) => self.hear(id, message),
                    Err(closed) => return Some(closed),
                },
                () = self.seat.wake.notified() => may_take = true,
                () = self.worker.answered.flush() => {}
                () = &mut tick => {
                    self.tick();
                    may_take = true;
                    let is_watched = !self.late.is_empty();
                    let pause = if is_watched { BUSY_TICK } else { IDLE_TICK };
                    tick.as_mut().reset(yunbase_jobs::pause_end(pause));
                }
            }
        }
    }

    fn close(&mut self) {
        if std::mem::take(&mut self.is_open) {
            self.seat.close();
        }
    }

    /// Forgets retired versions, and sends the waiting calls that the process has room for.
    async fn take_calls(&mut self) {
        let Some(retired) = self.seat.report(self.load()) else {
            return self.close();
        };
        for number in retired.iter().filter_map(|id| self.numbers.remove(id)) {
            let link = &mut self.worker.link;
            link.send(Request::Forget, number as u32, b"", b"");
        }
        while self.is_open {
            let is_full = self.is_full();
            let has_room = |entry: &Entry| self.room_for(entry).is_some();
            let entry;
            (entry, self.waiting) = self.seat.take(is_full, has_room);
            let Some(entry) = entry else {
                break;
            };
            match self.define(&entry.version).await {
                Ok(number) => self.send(number, entry),
                Err(error) => {
                    // A process of its own reports what is wrong with the package.
                    let why = format!("its package cannot be added to a shared worker: {error}");
                    self.seat.exclude(&entry.version, why);
                    self.seat.give_back(entry);
                }
            }
            if self.folders.len() >= PACKAGES_MAX || self.versions.len() >= VERSIONS_MAX {
                self.close();
            }
        }
        if !retired.is_empty() && self.numbers.is_empty() {
            self.close();
        }
    }

    /// The number of `version`, which the process is told about if it is new.
    async fn define(&mut self, version: &Arc<Version>) -> Result<usize, SandboxError> {
        if let Some(number) = self.numbers.get(&version.id) {
            return Ok(*number);
        }
        let folder = match self.folders.get(&version.package) {
            Some(folder) => folder.clone(),
            None => {
                let place = self.folders.len();
                self.worker.sandbox.add(&version.package, place).await?
            }
        };
        let shown_folder = self.worker.sandbox.shown_path(&folder);
        let define = Define {
            folder: &folder,
            shown_folder: &shown_folder,
            module: &version.module,
            member: &version.member,
            environment: &version.environment,
            concurrency: version.concurrency.max(1),
            timeout_ms: version.timeout.as_millis(),
        };
        let number = self.versions.len();
        self.worker.send_json(Request::Define, number as u32, &define);
        self.seat.defined(version);
        self.folders.insert(version.package.clone(), folder);
        self.numbers.insert(version.id.clone(), number);
        self.versions.push(Known {
            version: version.clone(),
            calls: 0,
            calls_max: VERSION_CALLS_MAX,
            loaded: None,
            excess: Excess::default(),
        });
        Ok(number)
    }

    fn send(&mut self, number: usize, entry: Entry) {
        let id = self.calls.next_number();
        let mut first = (number as u32).to_le_bytes().to_vec();
        let mut event = &b""[..];
        if let Some(invocation) = &entry.job.invocation {
            let timers = self.seat.findings().timers(&entry.version);
            let may_reuse = self.room_for(&entry) == Some(Room::Reused);
            first.extend(head(invocation, timers, may_reuse));
            event = &invocation.event;
        }
        self.worker.activity().called(entry.job.arrived);
        self.worker.link.send(Request::Call, id, &first, event);
        if let Some(known) = self.versions.get_mut(number) {
            known.calls += 1;
        }
        self.used = Instant::now();
        self.unbegun.insert(id, (number, entry));
    }

    /// A call of the version with this number has left the worker.
    fn release(&mut self, number: usize) {
        if let Some(known) = self.versions.get_mut(number) {
            known.calls -= 1;
        }
        self.used = Instant::now();
    }

    fn take_running(&mut self, id: u32) -> Option<(usize, Running)> {
        let number = self.version_of.remove(&id)?;
        self.release(number);
        Some((number, self.calls.take(id)?))
    }

    fn begin(&mut self, id: u32) {
        let Some((number, Entry { version, job, .. })) = self.unbegun.remove(&id) else {
            // It has been answered as late.
            self.running = None;
            return self.worker.link.send(Request::Discard, id, b"", b"");
        };
        self.running = Some(number);
        let taken = Instant::now();
        let known = self.versions.get_mut(number);
        let loaded = known.map_or(taken, |known| *known.loaded.get_or_insert(taken));
        let Some(invocation) = &job.invocation else {
            self.release(number);
            self.worker.activity().paused();
            return job.answer(Ok(Completion::default()));
        };
        let until = &mut self.worker.answered.until;
        *until = (*until).max(Some(taken + version.timeout));
        let call = Running {
            counters: self.worker.activity().counters(),
            taken,
            until: invocation.deadline.min(taken + version.timeout),
            extension: Duration::ZERO,
            output: Output::default(),
            is_cold: job.queued < loaded,
            job,
        };
        self.calls.insert(id, call);
        self.version_of.insert(id, number);
    }

    fn heard(&mut self) {
        self.watchdog.heard();
        (self.is_blocked, self.loading) = (false, None);
        self.late.clear();
    }

    fn hear(&mut self, id: u32, message: Message) {
        let (result, is_settled) = match message {
            Message::Shared(SharedMessage::Exited(how)) => (Err(Reason::Exited(how)), false),
            Message::Shared(SharedMessage::OutOfMemory) => (Err(Reason::OutOfMemory(self.memory_mib)), false),
            Message::Hold(message) => {
                self.hear_of_hold(id, message);
                return self.report_work();
            }
            Message::Shared(message) => return self.hear_of_instances(id, message),
            Message::Spoiled(why) if why.is_empty() => return self.close(),
            Message::Spoiled(why) => return self.blame(&why, true),
            message => match self.worker.outcome_in(message) {
                Ok(outcome) => outcome,
                Err(printed) => {
                    self.worker.print(id, &printed, &mut self.calls);
                    // The next call to be answered may be another function's.
                    self.worker.strays = Output::default();
                    return;
                }
            },
        };
        self.heard();
        let Some((_, mut call)) = self.take_running(id) else {
            return;
        };
        self.worker.activity().paused();
        let computed = self.worker.activity().counters().computed;
        // The process counts a call's effects, since the node sees only those of the whole process.
        call.job.observed = Observed {
            is_repeatable: is_settled && result.is_ok(),
            computed: computed - std::mem::replace(&mut self.computed, computed),
            informed: Some(self.worker.activity().informed()),
        };
        let is_held = |id| self.holds.version_of(id).is_some();
        self.worker.answered.make_room(is_held);
        self.worker.conclude(id, call, result);
    }

    fn report_work(&self) {
        let holders = self.holds.counts().filter_map(|(number, counts)| {
            let known = self.versions.get(number)?;
            Some((known.version.clone(), counts.main_holder(known.calls)?))
        });
        self.seat.report_work(self.holds.next_due(), holders.collect());
    }

    fn hear_of_hold(&mut self, id: u32, message: HoldMessage) {
        let findings = self.seat.findings();
        match message {
            HoldMessage::Held(holder, timer) => {
                let number = self.version_of.get(&id).copied();
                if let Some(number) = number.or_else(|| self.holds.version_of(id))
                    && let Some(known) = self.versions.get_mut(number)
                {
                    let timer = timer.filter(|left| !findings.timers(&known.version).needs(*left));
                    let due = timer.map(|left| Instant::now() + left);
                    known.calls += usize::from(self.holds.insert(id, number, holder, due));
                }
            }
            HoldMessage::Released => {
                if let Some(number) = self.holds.remove(id) {
                    self.worker.activity().paused();
                    self.release(number);
                }
            }
            HoldMessage::Timers(timers) => {
                if let Some(known) = self.versions.get(id as usize) {
                    findings.note_timers(&known.version, timers);
                }
            }
        }
    }

    fn hear_of_instances(&mut self, id: u32, message: SharedMessage) {
        let workers_max = self.worker.limits.workers_per_version_max;
        match (message, self.versions.get_mut(id as usize)) {
            (SharedMessage::Alone(why), Some(known)) => self.seat.exclude(&known.version, why),
            (SharedMessage::Limited, Some(known)) => {
                let calls = workers_max.saturating_mul(known.version.concurrency.max(1) as usize);
                known.calls_max = calls.min(VERSION_CALLS_MAX);
            }
            (SharedMessage::Loading, Some(_)) => {
                self.heard();
                (self.loading, self.running) = (Some(id as usize), Some(id as usize));
            }
            (SharedMessage::Harmful(why), _) => self.expel(id as usize, &why),
            (SharedMessage::Running, known) => {
                self.running = known.map(|_| id as usize);
                if self.running.is_some() && self.loading.is_none() {
                    // The CPU time so far was not this version's.
                    self.watchdog.heard();
                }
            }
            (SharedMessage::LongTurn { cpu, elapsed }, _) => {
                self.note_long_turn(id as usize, cpu, elapsed);
            }
            (SharedMessage::Begun, _) => {
                self.heard();
                self.begin(id);
            }
            (SharedMessage::Refused, _) => {
                self.heard();
                if let Some((number, entry)) = self.unbegun.remove(&id) {
                    self.release(number);
                    // It has been excluded already, unless the process misbehaves.
                    let why = "a shared worker has refused it".to_owned();
                    self.seat.exclude(&entry.version, why);
                    self.seat.give_back(entry);
                }
            }
            (SharedMessage::Pong, _) => {
                self.heard();
                self.ponged = Instant::now();
            }
            _ => {}
        }
    }

    fn tick(&mut self) {
        // The running calls may have come to outnumber the held ones.
        if self.holds.len() > 0 {
            self.report_work();
        }
        let now = Instant::now();
        self.worker.add_pauses(&mut self.calls, now);
        for id in self.timed_out_calls(now) {
            let Some((number, call)) = self.take_running(id) else {
                break;
            };
            self.late.push(number);
            self.worker.link.send(Request::Discard, id, b"", b"");
            self.worker.answer(call, |call| Err(timed_out(call)));
        }
        let is_late = |_: &u32, (_, entry): &mut (usize, Entry)| entry.deadline() <= now;
        for (_, (number, entry)) in self.unbegun.extract_if(.., is_late).collect::<Vec<_>>() {
            self.release(number);
            // The process may still begin it, so the caller must not be told that it has not run.
            entry.job.answer(Err(CallError {
                reason: Reason::TimedOut(entry.version.timeout),
                ended: Some(Box::default()),
            }));
        }
        if self.load() + self.holds.len() == 0 && self.late.is_empty() {
            if self.seat.is_unneeded(now - self.used) {
                self.close();
            }
            return;
        }
        let sandbox = &self.worker.sandbox;
        match self.watchdog.check(now, self.loading.is_some(), || sandbox.cpu_time()) {
            Verdict::Fine => {}
            Verdict::Ping => self.worker.link.send(Request::Ping, 0, b"", b""),
            Verdict::Blocked => {
                self.is_blocked = true;
                self.blame_running(COMPUTES);
            }
        }
    }

    /// Ends the process, and settles every call that it has.
    async fn finish(mut self, closed: Option<Closed>) {
        if closed.is_none() && !self.is_blocked {
            self.worker.drain(true).await;
            self.worker.end(&mut self.calls, true).await;
            return;
        }
        // What it has begun decides which calls may go elsewhere, so its last frames are read after it is gone.
        let how = self.read_to_the_end().await;
        if closed == Some(Closed::Garbled) {
            let unknown: Vec<u32> = self.unbegun.keys().copied().collect();
            unknown.into_iter().for_each(|id| self.begin(id));
        }
        let is_out_of_memory = self.worker.is_out_of_memory();
        match is_out_of_memory {
            true => self.blame_running("it has exhausted the memory of a shared worker"),
            false => self.blame("it has crashed a shared worker", false),
        }
        for (id, number) in std::mem::take(&mut self.version_of) {
            let reason = match (is_out_of_memory, self.running == Some(number)) {
                (true, true) => Reason::OutOfMemory(self.memory_mib),
                (true, false) => Reason::Exited("the shared worker ran out of memory".into()),
                (false, _) => Reason::Exited(how.clone()),
            };
            if let Some(call) = self.calls.take(id) {
                self.worker.answer(call, |_| Err(reason));
            }
        }
        for (_, entry) in std::mem::take(&mut self.unbegun).into_values() {
            self.seat.give_back(entry);
        }
    }

    /// Reads what a process has sent that is killed or has closed its channel. Returns how it ended.
    async fn read_to_the_end(&mut self) -> String {
        let grace = self.worker.limits.kill_grace;
        let ended = tokio::time::timeout(grace, self.worker.sandbox.ended()).await;
        self.worker.sandbox.kill();
        let how = match ended {
            Ok(how) => how,
            Err(_) => self.worker.gone().await,
        };
        while let Some((id, message)) = self.worker.link.receive_last().await {
            self.hear(id, message);
        }
        let last = self.worker.pipes.last().await;
        self.worker.strays.merge(last);
        how
    }
}
