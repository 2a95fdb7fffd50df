//! One worker: a process that is prepared ahead, loads one function, and then serves its calls.
//!
//! A worker is owned by one task, which reads its frames, watches its time limits and kills it. So there is no state of a worker
//! that two tasks could see differently, and whatever ends that task ends the process.

mod answered;
mod calls;
mod channel;
mod hold;
mod inspection;
mod link;
mod meter;
mod output;
pub(crate) mod scripts;
mod server;
mod shared;

use std::collections::BTreeMap;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::Serialize;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout};

use self::answered::Answered;
use self::calls::{Calls, Memory, Running};
use self::channel::{Channel, Closed, Message, Request};
use self::hold::Hold;
use self::inspection::Inspection;
use self::link::Link;
use self::output::{Output, Pipes};
use crate::activity::Activity;
use crate::call::{CallError, Completion, Ended, Invocation, Observed, Reason, Version};
use crate::egress::Egress;
use crate::limits::{FRAME_EXTRA_BYTES, KILL_MAX, LOAD_MAX, PAUSE_STEP, RunnerLimits, SHORT_DRAIN, START_MAX};
use crate::runner::{Charge, Compiled, Gateway, Job, Place, Timers};
use crate::sandbox::{Connector, Sandbox, SandboxError};
use crate::server::Host;

/// What V8 writes before it ends a process whose heap is full.
const HEAP_IS_FULL: &str = "JavaScript heap out of memory";
/// Holds the identity of most calls, with its two keys.
const IDENTITY_BYTES: usize = 2048;

/// What every worker is told before it knows its function.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Start<'a> {
    pub(crate) environment: BTreeMap<&'a str, String>,
    pub(crate) network: Network,
    pub(crate) preload: Option<StartPreload<'a>>,
    pub(crate) python: Option<&'a Path>,
    pub(crate) line_bytes_max: usize,
    pub(crate) log_bytes_max: usize,
    pub(crate) result_bytes_max: usize,
}

/// Where a worker's connections go.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Network {
    /// Where it finds the cluster.
    pub(crate) gateway_port: u16,
    /// URLs under which clients outside reach the same.
    pub(crate) origins: Vec<String>,
    /// The way to other hosts, where there is no other.
    pub(crate) proxy_port: Option<u16>,
}

/// Packages that the node offers to functions.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StartPreload<'a> {
    /// As the worker sees it.
    pub(crate) folder: &'a Path,
    pub(crate) names: &'a [String],
    /// Whether they are loaded at once.
    pub(crate) is_ahead: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Assign<'a> {
    folder: &'a Path,
    module: &'a str,
    member: &'a str,
    environment: &'a BTreeMap<String, String>,
    concurrency: u32,
    timeout_ms: u128,
    allowed_hosts: &'a [String],
    server: Option<server::Settings>,
    inspection: Option<inspection::Settings>,
}

/// Why a worker does not serve a function.
#[derive(Debug)]
pub(crate) enum LoadError {
    /// It had ended before it was given the function: another one may do.
    Gone(String),
    /// The function cannot be loaded.
    Failed(CallError),
}

/// Why a worker serves no more.
enum Over {
    /// Nobody needs it.
    Unused,
    /// Its only call is late.
    Late,
    /// It has ended by itself.
    Gone(Closed),
}

/// What comes before the event of a call: a byte of flags (`js/holds.js`), two lengths, then the identity and the context.
fn head(invocation: &Invocation, timers: Timers, may_reuse: bool) -> Vec<u8> {
    let flags = [u8::from(timers.was_late) | (u8::from(may_reuse) << 1)];
    let mut identity = Vec::with_capacity(IDENTITY_BYTES);
    // Strings can always be written to memory.
    let _ = serde_json::to_writer(&mut identity, &invocation.identity);
    let length = |bytes: &[u8]| u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes();
    let lengths = [length(&identity), length(&invocation.context)];
    [&flags, lengths.as_flattened(), &identity, &invocation.context].concat()
}

fn timed_out(call: &Running) -> Reason {
    Reason::TimedOut((call.until - call.taken).saturating_sub(call.extension))
}

/// Waits for a killed process; tells how it has ended.
async fn gone(sandbox: &mut Sandbox) -> String {
    let how = timeout(KILL_MAX, sandbox.ended()).await;
    how.unwrap_or_else(|_| "the process could not be killed".into())
}

/// Kills a process that has not become ready. The error has what it printed.
async fn not_ready(sandbox: &mut Sandbox, pipes: &mut Pipes) -> SandboxError {
    sandbox.kill();
    let how = gone(sandbox).await;
    let output = pipes.last().await;
    let said = output.lines.iter().map(|line| line.text.as_str());
    let said: Vec<_> = said.filter(|text| !text.trim().is_empty()).take(8).collect();
    SandboxError::Refused(format!("Node.js did not become ready ({how}): {}", said.join(" / ")))
}

/// A process that is ready for a function, or has one.
#[derive(Debug)]
pub(crate) struct Worker {
    sandbox: Sandbox,
    link: Link,
    pipes: Pipes,
    limits: Arc<RunnerLimits>,
    memory: Memory,
    charge: Option<Arc<Charge>>,
    /// What was printed while no call ran. It is told with the next one.
    strays: Output,
    answered: Answered,
    hold: Option<Hold>,
    inspection: Option<Inspection>,
    /// What serves its connections to the cluster and to others.
    ways: JoinSet<()>,
}

impl Worker {
    /// Prepares a started process. `compiled` is the code of the packages that it loads ahead.
    pub(crate) async fn start(
        mut sandbox: Sandbox,
        start: &Start<'_>,
        limits: &Arc<RunnerLimits>,
        gateway: Arc<dyn Gateway>,
        compiled: Option<Compiled>,
    ) -> Result<Self, SandboxError> {
        let mut pipes = Pipes::new(sandbox.stdout.take(), sandbox.stderr.take(), limits);
        let connected = timeout(START_MAX, sandbox.connect()).await;
        let Ok(Some(socket)) = connected else {
            return Err(not_ready(&mut sandbox, &mut pipes).await);
        };
        let channel = Channel::new(socket, limits.result_bytes_max + FRAME_EXTRA_BYTES);
        let activity = Activity::new(sandbox.gateway.is_some() && sandbox.egress.is_some());
        let mut worker = Self {
            link: Link::new(channel, gateway, activity),
            pipes,
            sandbox,
            limits: limits.clone(),
            memory: Memory::default(),
            charge: None,
            strays: Output::default(),
            answered: Answered::default(),
            hold: None,
            inspection: None,
            ways: JoinSet::new(),
        };
        if let Some(compiled) = compiled {
            worker.link.share_code(compiled);
        }
        worker.send_json(Request::Start, 0, start);
        let ready = timeout(START_MAX, worker.link.receive()).await;
        if matches!(ready, Ok(Ok((_, Message::Ready)))) {
            return Ok(worker);
        }
        Err(not_ready(&mut worker.sandbox, &mut worker.pipes).await)
    }

    pub(crate) fn activity(&self) -> &Arc<Activity> {
        &self.link.activity
    }

    fn send_json(&mut self, request: Request, number: u32, body: &impl Serialize) {
        let body = serde_json::to_vec(body).unwrap_or_default();
        self.link.send(request, number, &body, b"");
    }

    /// Serves its connections to outside hosts: `connections_max` at once, or the usual number.
    fn open_egress(&mut self, egress: &Arc<Egress>, name: &str, hosts: &[String], connections_max: Option<usize>) {
        if let Some(listener) = self.sandbox.egress.take() {
            let (egress, activity) = (egress.clone(), self.activity().clone());
            let proxy = crate::egress::serve_observed(
                listener,
                egress,
                name.to_owned(),
                hosts.into(),
                activity,
                connections_max,
            );
            self.ways.spawn(proxy);
        }
    }

    /// Gives it its function, once. With a `host`, it starts the function's server and returns the way to it.
    pub(crate) async fn load(
        &mut self,
        version: &Version,
        egress: &Arc<Egress>,
        compiled: Compiled,
        host: Option<&dyn Host>,
    ) -> Result<Option<Connector>, LoadError> {
        self.open_egress(egress, &version.id, &version.allowed_hosts, None);
        let assigned = self.sandbox.assign(&version.package, version.memory_mib);
        match timeout(Sandbox::ASSIGN_TIMEOUT, assigned).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => return Err(LoadError::Gone(error.to_string())),
            Err(_) => {
                return Err(LoadError::Gone("timed out assigning the package to the worker".into()));
            }
        }
        let folder = self.sandbox.package_path().to_owned();
        let connector = host.map(|_| self.sandbox.connector()).transpose();
        let connector = connector.map_err(|error| LoadError::Gone(error.to_string()))?;
        let inspection = self.prepare_inspection(version).map_err(|error| LoadError::Gone(error.to_string()))?;
        self.link.share_code(compiled);
        self.send_json(
            Request::Assign,
            0,
            &Assign {
                folder: &folder,
                module: &version.module,
                member: &version.member,
                environment: &version.environment,
                concurrency: version.concurrency,
                timeout_ms: version.timeout.as_millis(),
                allowed_hosts: &version.allowed_hosts,
                server: host.zip(connector.as_ref()).map(server::Settings::of),
                inspection,
            },
        );

        let began = Instant::now();
        let mut late = pin!(sleep(LOAD_MAX));
        let problem = loop {
            let message = tokio::select! {
                message = self.link.receive() => message,
                () = &mut late => break Some((format!("its module did not finish loading within {LOAD_MAX:?}"), None)),
            };
            match message {
                Ok((_, Message::Loaded)) => {
                    self.offer_to_debugger(version);
                    return Ok(connector);
                }
                Ok((_, Message::NotLoaded(why, fault))) => break Some((why, fault)),
                Err(Closed::Gone { is_unread: true }) => {
                    return Err(LoadError::Gone("the worker had already exited".into()));
                }
                Err(_) => break None,
                message => _ = self.note(message, &mut Calls::default()),
            }
        };
        let how = self.end(&mut Calls::default(), problem.is_some()).await;
        let reason = match (problem, self.why_gone(how, version)) {
            (Some(_), reason @ Reason::OutOfMemory(_)) if host.is_some() => reason,
            (Some((why, fault)), _) if host.is_some() => Reason::NotLoaded(self.with_last_lines(why), fault),
            (Some((why, fault)), _) => Reason::NotLoaded(why, fault),
            (None, Reason::Exited(how)) => Reason::NotLoaded(format!("its process exited while loading ({how})"), None),
            (None, reason) => reason,
        };
        let output = std::mem::take(&mut self.strays);
        let ended = calls::ended(output, began.elapsed(), true, self.memory.kib);
        Err(LoadError::Failed(CallError { reason, ended: Some(Box::new(ended)) }))
    }

    /// Serves what comes through `jobs` until nobody sends there any more and all calls are over, or until it breaks.
    pub(crate) async fn serve(mut self, version: &Version, mut jobs: mpsc::Receiver<Job>, place: &Place) {
        let loaded = Instant::now();
        let mut calls = Calls::default();
        let mut alarm = pin!(sleep_until(loaded.into()));
        let mut long = pin!(sleep_until(loaded.into()));
        let mut step = pin!(sleep_until(loaded.into()));
        let mut stands_back = false;
        let mut is_open = true;
        let over = loop {
            if calls.len() == 0 && !is_open {
                break Over::Unused;
            }
            let held_until = self.hold.filter(|_| calls.len() == 0).map(|hold| hold.until);
            // Not in a fixed order: a flood of frames must not hide the alarm.
            let next = tokio::select! {
                message = self.link.receive() => match message {
                    Ok((id, message)) => self.hear(id, message, &mut calls, place),
                    Err(closed) => break Over::Gone(closed),
                },
                job = jobs.recv(), if is_open => {
                    is_open = job.is_some();
                    job
                }
                () = self.answered.flush() => None,
                () = sleep_until(held_until.unwrap_or(loaded).into()), if held_until.is_some() => {
                    match (self.patience(version), &mut self.hold) {
                        (Some(until), Some(hold)) => hold.until = until,
                        _ => break Over::Unused,
                    }
                    None
                }
                // Goes off for the first call after a pause, too, and is then set for that one.
                () = &mut long, if calls.len() > 0 && !stands_back => {
                    let from = calls.long_from().unwrap_or_else(Instant::now);
                    stands_back = from <= Instant::now();
                    match stands_back {
                        true => self.sandbox.stand_back(true),
                        false => long.as_mut().reset(from.into()),
                    }
                    None
                }
                () = &mut step, if calls.len() > 0 => {
                    let now = Instant::now();
                    self.add_pauses(&mut calls, now);
                    step.as_mut().reset((now + PAUSE_STEP).into());
                    None
                }
                () = &mut alarm, if calls.len() > 0 => {
                    let now = Instant::now();
                    self.add_pauses(&mut calls, now);
                    self.wait_for_debugger(version, &mut calls);
                    let late = calls.next_late().filter(|(_, until)| *until <= now);
                    if let Some((id, _)) = late {
                        place.crashed();
                        if calls.len() == 1 {
                            break Over::Late;
                        }
                        // The others may end, and the process after them.
                        if let Some(call) = calls.take(id) {
                            self.answer(call, |call| Err(timed_out(call)));
                        }
                    }
                    None
                }
            };
            if let Some(job) = next {
                self.begin(job, version, loaded, &mut calls, place);
            }
            if stands_back && calls.len() == 0 {
                self.sandbox.stand_back(false);
                stands_back = false;
            }
            // The first call may have set the timer later than a following call needs it.
            if let Some(from) = calls.long_from()
                && long.deadline() > from.into()
            {
                long.as_mut().reset(from.into());
            }
            // Set anew only for an earlier time: mostly the calls it was set for are over when it goes off.
            if let Some((_, until)) = calls.next_late()
                && (alarm.is_elapsed() || alarm.deadline() > until.into())
            {
                alarm.as_mut().reset(until.into());
            }
        };

        let is_asked = !matches!(over, Over::Gone(_));
        match is_asked || (self.hold.is_some() && calls.len() == 0) {
            true => place.close(),
            false => place.crashed(),
        }
        if matches!(over, Over::Unused) {
            // The permit is held while the process stays.
            let permit = self.has_work_left().then(|| place.permit_to_drain()).flatten();
            self.drain(permit.is_some()).await;
        }
        let how = self.end(&mut calls, is_asked).await;
        if let Over::Gone(Closed::Gone { is_unread: true }) = over {
            // It never saw the last call that was sent to it.
            if let Some(job) = calls.take_unread() {
                place.give_back(job);
            }
        }
        let gone = self.why_gone(how, version);
        for call in calls.take_all() {
            self.answer(call, |call| match over {
                Over::Late => Err(timed_out(call)),
                _ => Err(gone.clone()),
            });
        }
        jobs.close();
        while let Some(job) = jobs.recv().await {
            place.give_back(job);
        }
    }

    /// Moves the time limits of the calls that have paused, here and in the process. Call it before any is found late at `now`.
    fn add_pauses(&mut self, calls: &mut Calls, now: Instant) {
        calls.add_pauses(now, |id, time, until| {
            self.answered.until = self.answered.until.max(Some(until));
            let ms = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
            self.link.send(Request::Extend, id, &ms.to_le_bytes(), b"");
        });
    }

    /// Whether work that a handler did not await may still be going on.
    fn has_work_left(&self) -> bool {
        self.answered.until > Some(Instant::now())
    }

    /// Waits until the process has finished that work, or the last call's time limit has ended; only briefly unless it `may_stay`.
    async fn drain(&mut self, may_stay: bool) {
        let Some(until) = self.answered.until.filter(|_| self.has_work_left()) else {
            return;
        };
        let until = match may_stay {
            true => until,
            false => until.min(Instant::now() + SHORT_DRAIN),
        };
        self.link.send(Request::Drain, 0, b"", b"");
        let mut late = pin!(sleep_until(until.into()));
        loop {
            tokio::select! {
                message = self.link.receive() => match message {
                    Ok((_, Message::Drained)) | Err(_) => return,
                    Ok((id, message)) => self.print(id, &message, &mut Calls::default()),
                },
                () = self.answered.flush() => {}
                () = &mut late => return,
            }
        }
    }

    /// Sends a call to the process.
    fn begin(&mut self, job: Job, version: &Version, loaded: Instant, calls: &mut Calls, place: &Place) {
        // The pool has counted this call already, so the place that is freed here is not offered to another.
        if self.hold.take().is_some()
            && let Some(other) = place.done()
        {
            place.give_back(other);
        }
        let mut next = Some(job);
        while let Some(job) = next.take() {
            let Some(invocation) = &job.invocation else {
                // The function was to be loaded, which it is.
                next = place.done();
                job.answer(Ok(Completion::default()));
                continue;
            };
            let head = head(invocation, place.timers(), true);
            let event = invocation.event.clone();
            let taken = Instant::now();
            self.answered.until = self.answered.until.max(Some(taken + version.timeout));
            self.activity().called(job.arrived);
            let id = calls.add(Running {
                counters: self.activity().counters(),
                taken,
                until: invocation.deadline.min(taken + version.timeout),
                extension: Duration::ZERO,
                output: Output::default(),
                is_cold: calls.is_first() && job.queued < loaded,
                job,
            });
            self.link.send(Request::Invoke, id, &head, &event);
        }
    }

    /// Takes in a message; gives the next call if one has ended and another waits.
    fn hear(&mut self, id: u32, message: Message, calls: &mut Calls, place: &Place) -> Option<Job> {
        let (result, is_settled) = match self.outcome_in(message) {
            Ok(outcome) => outcome,
            Err(Message::Spoiled(_)) => {
                match calls.len() {
                    0 => place.close(),
                    _ => place.crashed(),
                }
                return None;
            }
            Err(Message::Hold(message)) => return self.hear_of_hold(id, message, calls, place),
            Err(printed) => {
                self.print(id, &printed, calls);
                return None;
            }
        };
        // A late call has been answered already.
        let mut call = calls.take(id)?;
        self.activity().paused();
        let (before, after) = (call.counters, self.activity().counters());
        call.job.observed = Observed {
            is_repeatable: is_settled && result.is_ok() && before.effects.is_some() && before.effects == after.effects,
            computed: (after.computed - before.computed) / (calls.len() as u32 + 1),
            informed: Some(self.activity().informed()),
        };
        // First free, then answered: who calls again at once finds this worker.
        let next = self.hold_or_free(id, place);
        self.conclude(id, call, result);
        next
    }

    /// A call's outcome and whether it has left no work behind, or the message if it is about something else.
    fn outcome_in(&self, message: Message) -> Result<(Result<Bytes, Reason>, bool), Message> {
        let reason = match message {
            Message::Result { json, .. } if json.len() > self.limits.result_bytes_max => {
                Reason::BadResult("it is too large".into())
            }
            Message::Result { json, is_settled } => return Ok((Ok(json), is_settled)),
            Message::BadResult(why) => Reason::BadResult(why),
            Message::Threw(thrown) => Reason::Threw { message: thrown.message, stack: thrown.stack },
            other => return Err(other),
        };
        Ok((Err(reason), false))
    }

    /// Answers a call that has ended, and keeps it for what it prints afterwards.
    fn conclude(&mut self, id: u32, mut call: Running, result: Result<Bytes, Reason>) {
        let (report, has_failed) = (call.job.late_output.take(), result.is_err());
        let (ended, output) = self.answer(call, |_| result);
        if let Some(report) = report {
            self.answered.add(answered::Call { id, has_failed, ended, output, report });
        }
    }

    /// Answers the caller. Returns what it was given apart from the output, and what is left of the bounds on the output.
    fn answer(&mut self, mut call: Running, result: impl FnOnce(&Running) -> Result<Bytes, Reason>) -> (Ended, Output) {
        let result = result(&call);
        let took = call.taken.elapsed();
        self.memory.look_again(&self.sandbox);
        let mut output = std::mem::take(&mut self.strays);
        output.merge(self.pipes.take());
        output.merge(call.output.take());
        let ended = |output| calls::ended(output, took, call.is_cold, self.memory.kib);
        call.job.answer(calls::outcome(result, ended(output)));
        (ended(Output::default()), call.output)
    }

    /// Lets the process end, for a moment, then kills it and all that it has started. Takes in what it has still printed.
    async fn end(&mut self, calls: &mut Calls, is_asked: bool) -> String {
        self.memory.look(&self.sandbox);
        if is_asked {
            self.link.send(Request::End, 0, b"", b"");
        }
        let mut grace = pin!(sleep(self.limits.kill_grace));
        let mut is_heard = true;
        let how = loop {
            tokio::select! {
                how = self.sandbox.ended() => break how,
                message = self.link.receive(), if is_heard => is_heard = self.note(message, calls),
                () = &mut grace => {
                    self.sandbox.kill();
                    let how = self.gone().await;
                    break if is_asked { how } else { format!("it closed its connection to the node, {how}") };
                }
            }
        };
        while is_heard {
            let message = timeout(self.limits.kill_grace, self.link.receive()).await;
            is_heard = message.is_ok_and(|message| self.note(message, calls));
        }
        let last = self.pipes.last().await;
        self.strays.merge(last);
        how
    }

    /// Takes in what a process prints that serves no calls any more, or none yet; tells whether more can come.
    fn note(&mut self, message: Result<(u32, Message), Closed>, calls: &mut Calls) -> bool {
        let Ok((id, message)) = message else {
            return false;
        };
        self.print(id, &message, calls);
        true
    }

    fn print(&mut self, id: u32, message: &Message, calls: &mut Calls) {
        let output = calls.output(id).or_else(|| self.answered.output(id));
        let output = output.unwrap_or(&mut self.strays);
        match message {
            Message::Line(level, line) => output.push(*level, line, &self.limits),
            Message::Cut(bytes) => output.cut_bytes = output.cut_bytes.saturating_add(*bytes),
            Message::UndefinedCondition => output.has_undefined_condition = true,
            _ => {}
        }
    }

    async fn gone(&mut self) -> String {
        gone(&mut self.sandbox).await
    }

    fn is_out_of_memory(&self) -> bool {
        let is_full = |text: &str| text.contains(HEAP_IS_FULL);
        self.sandbox.is_out_of_memory() || self.strays.lines.iter().any(|line| is_full(&line.text))
    }

    fn why_gone(&self, how: String, version: &Version) -> Reason {
        match self.is_out_of_memory() {
            true => Reason::OutOfMemory(version.memory_mib),
            false => Reason::Exited(how),
        }
    }

    /// Serves its connections to the cluster as long as it lives.
    pub(crate) fn open_gateway(&mut self, serve: impl FnOnce(TcpListener) -> BoxFuture<'static, ()>) {
        if let Some(listener) = self.sandbox.gateway.take() {
            self.ways.spawn(serve(listener));
        }
    }
}
