//! Dispatches function calls from any endpoint to a worker: on this node, or on another if this one cannot run functions.

mod http;
mod lines;
mod masked;
mod once;
mod pauses;
mod refusals;
mod slow;
mod span;

use std::pin::pin;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use yunbase_base::admission::Admission;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::ejson::well_formed_bytes;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{
    Arrival, CallFunctions, DelayedCall, Effect, FunctionAnswer, FunctionCall, Source,
};
use yunbase_base::functions::fence::{self, Fence as _};
use yunbase_base::functions::limits::DEPTH_MAX;
use yunbase_base::shared_barrier;
use yunbase_base::system_store::Scope;
use yunbase_docdb_core::history::{Reads, word};
use yunbase_insight::{EndedCall, Recorder};
use yunbase_load::{Bottleneck, Forecast, Work};
use yunbase_net::connections::drain::{Drain, Phase};
use yunbase_workers::call::Observed;
use yunbase_workers::{CallError, Completion, Ended, LateOutput, Level, LogLine, Reason};

pub(crate) use self::lines::Lines;
use self::masked::Code;
pub(crate) use self::refusals::Refusals;
use self::slow::SlowCall;
use crate::access::{Initiator, Receivers};
use crate::conversion::Conversions;
use crate::delayed::Intake;
use crate::engine::Engine;
use crate::fences::{CallFence, Fences};
use crate::hosts::Hosts;
use crate::identity::{Identities, key_ids};
use crate::in_use::InUse;
use crate::logs::{CallLog, OK};
use crate::metrics::CallMetrics;
use crate::packages::Packages;
use crate::peer_client::{Context, PeerClient, Ran};
use crate::record::LogRecord;
use crate::registry::{Registry, Runnable, named_version, worker_prefix};
use crate::runs::Runs;
use crate::sharing::Sharing;

/// Longest that a call waits for a worker before it begins.
const START_MAX: Duration = Duration::from_secs(10);

tokio::task_local! {
    /// Gone once the user who makes the current call has disconnected. Other callers may start a call without waiting for it.
    static CALLER: Option<Weak<()>>;
}

/// Runs functions for this node's endpoints.
#[derive(Clone)]
pub struct Calls(Arc<Parts>);

/// What calls need.
pub(crate) struct Parts {
    pub(crate) registry: Registry,
    pub(crate) packages: Packages,
    pub(crate) engine: Engine,
    pub(crate) sharing: Sharing,
    pub(crate) in_use: InUse,
    pub(crate) identities: Identities,
    pub(crate) hosts: Hosts,
    pub(crate) runs: Runs,
    pub(crate) fences: Arc<Fences>,
    pub(crate) drain: Arc<Drain>,
    pub(crate) map: SharedMap,
    pub(crate) log: CallLog,
    pub(crate) refusals: Refusals,
    pub(crate) lines: Lines,
    pub(crate) metrics: CallMetrics,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) others: Arc<PeerClient>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) node: u64,
    pub(crate) receivers: Receivers,
    pub(crate) conversions: Arc<Conversions>,
    pub(crate) delayed: Intake,
    pub(crate) admission: OnceLock<Arc<dyn Admission>>,
}

/// The functions at both ends of a call.
pub(crate) struct Resolved {
    pub(crate) runnable: Arc<Runnable>,
    /// The function that makes the call, as its key states.
    pub(crate) sender: Option<String>,
    /// The [`word`] of the request id of that function's call.
    parent: Option<u64>,
}

/// What a call takes over from the function that makes it.
struct Parent {
    fence: Option<Arc<CallFence>>,
    /// When that function last learned anything from outside, if it calls over its channel. The queries of this call need not
    /// reflect later writes.
    informed: Option<Instant>,
}

impl Calls {
    pub(crate) fn new(parts: Parts) -> Self {
        Self(Arc::new(parts))
    }

    pub(crate) fn parts(&self) -> &Parts {
        &self.0
    }

    /// Finds the version that `call` runs, and applies the limit on depth and the rules of access.
    pub(crate) async fn admit(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        sender: Option<String>,
    ) -> Result<Resolved, Failure> {
        if call.depth >= DEPTH_MAX {
            let message = format!(
                "function call depth reached the limit of {DEPTH_MAX}; check for a loop of functions that call each other"
            );
            let code = ErrorCode::FunctionExceedResourceLimit;
            return Err(Failure::new(code, message, Retry::Never));
        }
        let is_client = is_client(call);
        let named = named_version(call.qualifier.as_deref());
        let found = self.0.registry.find(scope, &call.function, named.filter(|_| !is_client));
        let runnable = found.await?;
        let version = &runnable.version;
        // A retired version may lack a check that the live one has.
        if is_client && named.is_some_and(|number| number.parse::<i64>() != Ok(version.number)) {
            let message = format!(
                "users and visitors can call only the live version of `{}`; omit the qualifier, or use a secret key",
                version.function
            );
            let code = ErrorCode::PermissionDenied;
            return Err(Failure::new(code, message, Retry::Never));
        }
        let resolved = Resolved { runnable, sender, parent: None };
        self.0.check_access(scope, call, &resolved).await?;
        if self.0.identities.initiator(call) == Initiator::Wechat {
            Box::pin(self.0.record_receiver(scope, &call.function)).await;
        }
        Ok(resolved)
    }

    /// If the call has changed nothing, also returns when its function last received news from outside.
    async fn answer(
        &self,
        call: &FunctionCall,
        sender: Option<String>,
        arrival: &Arrival,
        parent: Parent,
    ) -> (Result<FunctionAnswer, Failure>, Option<Instant>) {
        let scope = scope_of(call);
        // A user's first call of the day loads her quota, behind the barrier of her session check.
        let (admitted, _) = shared_barrier::backdated(arrival.at, pin!(self.admit(&scope, call, sender))).await;
        let resolved = match admitted {
            Ok(resolved) => Resolved { parent: arrival.parent_id.as_deref().map(word), ..resolved },
            Err(failure) => return (Err(failure), None),
        };
        if call.once {
            // It has a fence of its own, so for the calling function it is an effect outside.
            if let Some(fence) = parent.fence
                && let Err(failure) = fence.mark().await
            {
                return (Err(failure), None);
            }
            return (self.run_once(&scope, call, &resolved, arrival).await, None);
        }
        let arrived = parent.informed.unwrap_or(arrival.at);
        let (outcome, observed) = self.run(call, &resolved, arrived, parent.fence.as_ref()).await;
        (outcome, observed.informed.filter(|_| observed.is_repeatable))
    }

    /// Runs a call in its environment's turn.
    async fn run(
        &self,
        call: &FunctionCall,
        resolved: &Resolved,
        arrived: Instant,
        fence: Option<&Arc<CallFence>>,
    ) -> (Result<FunctionAnswer, Failure>, Observed) {
        let context = || {
            let attempt = fence.map(|fence| fence.attempt.clone());
            Context::of(call, attempt, resolved.sender.clone()).reporting_to(fence)
        };
        // If no peer takes the call, it runs here: the function may not need the runtime's packages.
        if self.0.engine.missing_runtime().is_some()
            && let Some(outcome) = Box::pin(self.0.others.run_with_runtime(call, &context())).await
        {
            return (outcome, Observed::default());
        }
        let admission = self.0.admission.get();
        let share = admission.map(|admission| admission.share(&call.env, Work::Call));
        let (share, mut observed) = (share.unwrap_or_default(), Observed::default());
        let here = Box::pin(self.run_here(call, resolved, arrived, fence, &mut observed));
        // A nested call has its parent's turn, and a notice needs none.
        let ran = match waiting_calls(call) {
            0 if !is_notice(call) => share.run(Instant::now() + START_MAX, here).await,
            _ => Ok(here.await),
        };
        let outcome = match ran {
            Ok(Ran::Answered(outcome)) => outcome,
            Ok(Ran::Unable(why)) => Box::pin(self.0.others.run(call, &context(), &why)).await,
            Err(late) => Err(late.into()),
        };
        share.charge(observed.computed);
        (outcome, observed)
    }

    /// Runs a call forwarded by another node. Also returns whether it was interrupted, and its reads if it has a cause.
    pub(crate) async fn run_forwarded(&self, call: &FunctionCall, context: Context) -> (Ran, bool, Option<Reads>) {
        let fence = context.attempt.map(|attempt| self.0.fences.open(scope_of(call), attempt));
        if let Some(fence) = fence.as_ref().filter(|_| call.cause.is_some()) {
            fence.record_reads();
        }
        let ran = self.run_for_peer(call, context.sender, fence.as_ref()).await;
        let reads = fence.as_ref().and_then(|fence| fence.take_reads());
        (ran, fence.is_some_and(|fence| fence.is_interrupted()), reads)
    }

    async fn run_for_peer(&self, call: &FunctionCall, sender: Option<String>, fence: Option<&Arc<CallFence>>) -> Ran {
        let _work = self.0.drain.start();
        if self.0.drain.phase() >= Phase::Closed {
            return Ran::Unable("this node is shutting down".to_owned());
        }
        let scope = scope_of(call);
        let qualifier = call.qualifier.as_deref();
        let runnable = match self.0.registry.find(&scope, &call.function, qualifier).await {
            Ok(runnable) => runnable,
            Err(failure) => return Ran::Answered(Err(failure)),
        };
        let (arrived, mut observed) = (Instant::now(), Observed::default());
        let resolved = Resolved { runnable, sender, parent: None };
        let Some(fence) = fence else {
            return Box::pin(self.run_here(call, &resolved, arrived, None, &mut observed)).await;
        };
        let mut unable = None;
        if let Err(failure) = fence.check().await {
            return Ran::Answered(Err(failure));
        }
        let running = Box::pin(async {
            let here = self.run_here(call, &resolved, arrived, Some(fence), &mut observed);
            let outcome = match here.await {
                Ran::Answered(outcome) => outcome,
                Ran::Unable(why) => {
                    unable = Some(why.clone());
                    Err(failure_of(&Reason::Unavailable(why)))
                }
            };
            (outcome, observed)
        });
        let (outcome, _) = self.0.fences.run(fence, running).await;
        unable.map_or(Ran::Answered(outcome), Ran::Unable)
    }

    /// Like [`failure_of`], but names a missing runtime if that is the cause.
    fn explained(&self, reason: &Reason) -> Failure {
        let mut failure = failure_of(reason);
        if let Some(message) = self.0.engine.blame_runtime(reason) {
            failure.message = message;
        }
        failure
    }

    async fn run_here(
        &self,
        call: &FunctionCall,
        resolved: &Resolved,
        arrived: Instant,
        fence: Option<&Arc<CallFence>>,
        observed: &mut Observed,
    ) -> Ran {
        let (parts, runnable) = (&self.0, &*resolved.runnable);
        let runner = match parts.engine.runner().await {
            Ok(runner) => runner
                .at_depth(waiting_calls(call).into())
                .urgent(is_notice(call))
                .awaited_by(CALLER.try_with(Clone::clone).ok().flatten()),
            Err(why) => return Ran::Unable(why),
        };
        let code = Code::of(call);
        if runnable.version.config.is_server() {
            // A server's requests do not name their call.
            if let Some(fence) = fence {
                fence.note_reads(Reads::unobserved());
            }
            let posted = Box::pin(self.post_event(&runner, call, runnable));
            let mut outcome = match fence {
                // The node cannot tell a server's own failure from a crash.
                Some(fence) => fence::scope(fence.clone(), posted).await.inspect_err(|_| fence.interrupt()),
                None => posted.await,
            };
            if let (Some(code), Err(failure)) = (&code, &mut outcome) {
                code.mask_failure(failure);
            }
            return Ran::Answered(outcome);
        }
        let mut terms = self.pause_terms(call, resolved, arrived);
        if self.is_behind_index(call, terms.owner)
            && let Err(reason) = Box::pin(self.wait_in_line(call, &mut terms, arrived)).await
        {
            return Ran::Answered(Err(failure_of(&reason)));
        }
        let deadline = Instant::now() + START_MAX + parts.engine.longest_run(runnable.worker.timeout);
        let invocation = async {
            parts.packages.ready(&call.env, &runnable.version).await?;
            // The lookup of the user's other ids needs no barrier of its own.
            let (prepared, _) =
                shared_barrier::backdated(arrived, pin!(parts.invocation(call, resolved, deadline))).await;
            prepared
        };
        let (invocation, key) = match invocation.await {
            Ok(prepared) => (prepared.invocation, prepared.key),
            Err(failure) => return Ran::Answered(Err(failure)),
        };
        if let Some(parent) = resolved.parent {
            key.set_parent(parent);
        }
        if let Some(fence) = fence {
            key_ids(&invocation).for_each(|id| parts.fences.cover(fence, id));
        }
        let waiters = &parts.recorder.traces.waiters;
        let scans = waiters.open_call(key_ids(&invocation), runnable.worker.timeout, terms);
        parts.in_use.count(&call.env, &runnable.worker);
        let runner = parts.sharing.runner(&runner, &call.env, runnable).await.pausing(scans.waiter().clone());
        let started_at_ms = parts.clock.now_unix_ms();
        let begun = self.begun(call, runnable, started_at_ms);
        let environment = Incarnation::of(&parts.map, &call.env);
        let late_output = self.late_output(environment.clone(), (begun.clone(), call.caller.clone()), code.clone());
        let called = runner.call_observed(&runnable.worker, invocation, Some(late_output), arrived);
        let mut outcome;
        (outcome, *observed) = called.await;
        // It has waited in the workers' queue behind calls that wait for an index.
        if matches!(outcome, Err(CallError { reason: Reason::NotStarted(_), ended: None }))
            && self.is_behind_index(call, terms.owner)
            && !self.pause_terms(call, resolved, arrived).budget.is_zero()
        {
            drop((scans, key));
            return Box::pin(self.run_here(call, resolved, arrived, fence, observed)).await;
        }
        if let Err(error) = &mut outcome
            && let Reason::Overloaded(why) | Reason::NotStarted(why) = &mut error.reason
        {
            parts.sharing.held().explain(&call.env, &call.function, why);
        }
        let slow = SlowCall::of(scans, &outcome, *observed);
        let is_logged = match &outcome {
            Err(error) if matches!(error.reason, Reason::Overloaded(_)) => parts.refusals.is_logged(started_at_ms),
            _ => true,
        };
        let (ended, mut outcome) = match outcome {
            Ok(Completion { result, ended }) => {
                let (result, version) = (well_formed_bytes(result), runnable.version.number);
                (ended, Ok(FunctionAnswer { result, version }))
            }
            Err(CallError { reason: Reason::Unavailable(why), ended: None }) => return Ran::Unable(why),
            Err(error) => {
                if let Some(fence) = fence
                    && !matches!(
                        error.reason,
                        Reason::Threw { .. }
                            | Reason::BadResult(_)
                            | Reason::NotLoaded(..)
                            | Reason::EventTooLarge { .. }
                    )
                {
                    fence.interrupt();
                }
                let mut ended = error.ended.map(|ended| *ended).unwrap_or_default();
                // The log gets the stack. The caller gets only the message.
                if let Reason::Threw { stack, .. } = &error.reason
                    && !stack.is_empty()
                {
                    ended.lines.push(LogLine {
                        at_ms: parts.clock.now_unix_ms(),
                        level: Level::Error,
                        text: stack.clone(),
                    });
                }
                (ended, Err(self.explained(&error.reason)))
            }
        };
        let has_undefined_condition = ended.has_undefined_condition;
        let mut record = match &outcome {
            Ok(_) => completed(begun, ended, OK),
            Err(failure) => {
                LogRecord { message: failure.message.clone(), ..completed(begun, ended, failure.code.as_ref()) }
            }
        };
        if let Some(code) = &code {
            code.mask_record(&mut record);
            if let Err(failure) = &mut outcome {
                code.mask_failure(failure);
            }
        }
        if let Some(slow) = slow {
            slow.explain(waiters, call, &mut outcome, &mut record);
        }
        if !environment.is_current() {
            return Ran::Answered(outcome);
        }
        if has_undefined_condition {
            parts.trace_undefined_condition(call);
        }
        parts.metrics.count(&call.env, &record);
        parts.recorder.function_ended(&call.env, &ended_call(&record));
        if is_logged {
            parts.log.add_for(&call.env, record, &call.caller);
        }
        if let Some(receipt) = key.receipt()
            && outcome
                .as_ref()
                .is_ok_and(|answer| call.source != Source::Http || !http::is_server_error(&answer.result))
        {
            Box::pin(receipt.give()).await;
        }
        Ran::Answered(outcome)
    }

    /// The part of a call's log record that is known before it runs.
    fn begun(&self, call: &FunctionCall, runnable: &Runnable, started_at_ms: i64) -> LogRecord {
        LogRecord::begun(
            (&call.request_id, call.source),
            (&call.function, runnable.version.number),
            (self.0.node, started_at_ms),
        )
    }

    /// Logs what a call prints after its answer as further records of that call, which [`CallLog`] joins when it is read.
    fn late_output(
        &self,
        environment: Incarnation,
        (begun, caller): (LogRecord, Caller),
        code: Option<Code>,
    ) -> LateOutput {
        let log = self.0.log.clone();
        LateOutput::new(move |has_failed, ended| {
            let outcome = match has_failed {
                true => ErrorCode::FunctionInvocationFailed.as_str(),
                false => OK,
            };
            let mut record = completed(begun.clone(), ended, outcome);
            if let Some(code) = &code {
                code.mask_record(&mut record);
            }
            if environment.is_current() {
                log.add_for(&environment.name, record, &caller);
            }
        })
    }
}

/// The environment in which a call began. A later one of the same name must get neither its outcome nor its log.
#[derive(Clone)]
pub(crate) struct Incarnation {
    map: SharedMap,
    pub(crate) name: String,
    identity: String,
}

impl Incarnation {
    pub(crate) fn of(map: &SharedMap, name: &str) -> Self {
        Self { map: map.clone(), name: name.to_owned(), identity: map.env_identity(name) }
    }

    pub(crate) fn is_current(&self) -> bool {
        self.map.env_identity(&self.name) == self.identity
    }
}

/// Whether a user, a visitor or a stranger makes the call directly.
pub(crate) fn is_client(call: &FunctionCall) -> bool {
    match &call.caller {
        Caller::User(_) => call.depth == 0,
        Caller::System => call.source == Source::Http,
        Caller::Administrator { .. } => false,
    }
}

/// How many calls wait for this one. The sender of a delayed call does not.
fn waiting_calls(call: &FunctionCall) -> u8 {
    if call.source == Source::Delayed { 0 } else { call.depth }
}

/// Whether the node delivers a verified payment notice or a message of WeChat.
fn is_notice(call: &FunctionCall) -> bool {
    call.caller == Caller::System && call.source == Source::Call
}

pub(crate) fn scope_of(call: &FunctionCall) -> Scope {
    Scope { env: call.env.clone(), request_id: call.request_id.clone() }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

pub(crate) fn completed(begun: LogRecord, ended: Ended, outcome: &str) -> LogRecord {
    LogRecord {
        took_us: i64::try_from(ended.took.as_micros()).unwrap_or(i64::MAX),
        outcome: outcome.to_owned(),
        cold: ended.is_cold,
        memory_kib: signed(ended.memory_kib),
        lines: ended.lines,
        cut_bytes: signed(ended.cut_bytes),
        ..begun
    }
}

impl CallFunctions for Calls {
    fn queue_delay(&self, env: &str, function: &str) -> Duration {
        let (prefix, runner) = (worker_prefix(env, function), self.0.engine.started());
        runner.map_or(Duration::ZERO, |runner| runner.queue_delay(|version| version.id.starts_with(&prefix)))
    }

    fn shed(&self, env: &str, function: &str, forecast: Forecast) -> Option<Bottleneck> {
        let (prefix, runner) = (worker_prefix(env, function), self.0.engine.started()?);
        let bottleneck = runner.shed(function, |version| version.id.starts_with(&prefix), forecast);
        bottleneck.filter(|_| !self.awaits_index(env, function))
    }

    fn is_crowded(&self, env: &str, function: &str) -> bool {
        let (prefix, runner) = (worker_prefix(env, function), self.0.engine.started());
        runner.is_some_and(|runner| runner.is_crowded(|version| version.id.starts_with(&prefix)))
    }

    fn retire<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, Result<Effect, Failure>> {
        Box::pin(self.retire_id(call))
    }

    fn delay(&self, call: DelayedCall) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.schedule(call))
    }

    fn call(&self, call: FunctionCall) -> BoxFuture<'_, Result<FunctionAnswer, Failure>> {
        self.call_as(call, Arrival::now())
    }

    fn call_as(&self, call: FunctionCall, arrival: Arrival) -> BoxFuture<'_, Result<FunctionAnswer, Failure>> {
        self.call_from(None, call, arrival)
    }

    fn call_from(
        &self,
        sender: Option<String>,
        mut call: FunctionCall,
        arrival: Arrival,
    ) -> BoxFuture<'_, Result<FunctionAnswer, Failure>> {
        call.event = well_formed_bytes(call.event);
        let work = self.0.drain.start();
        let is_own = call.caller == Caller::System || call.source == Source::Delayed;
        if call.once && is_own && self.0.drain.phase() >= Phase::Closed {
            // The next leader makes the call of this timer, trigger or notice. A failure would count as one of its attempts.
            return Box::pin(std::future::pending());
        }
        // Only a client that numbers its attempts is known to retry.
        let retried_in = (call.once && arrival.attempt.is_some()).then(|| scope_of(&call));
        let connected = (is_client(&call) && call.source == Source::Call).then(|| Arc::new(()));
        let caller = connected.as_ref().map(Arc::downgrade);
        let parent =
            Parent { fence: CallFence::current(), informed: sender.as_ref().and_then(|_| shared_barrier::sent_at()) };
        let (calls, is_whole_request) = (self.clone(), parent.informed.is_some());
        // Spawned, so that a started function finishes and is logged even if its caller disconnects.
        let running = tokio::spawn(async move {
            let (outcome, informed) = CALLER.scope(caller, calls.answer(&call, sender, &arrival, parent)).await;
            span::record(calls.parts(), &call, arrival, &outcome);
            drop(work);
            (outcome, informed)
        });
        Box::pin(async move {
            let _connected = connected;
            let ended = match retried_in {
                None => running.await,
                Some(scope) => tokio::select! {
                    biased;
                    ended = running => ended,
                    failure = self.0.fences.until_cut_off(&scope) => return Err(failure),
                },
            };
            let (outcome, informed) = ended.map_err(|error| {
                let message = format!("the call was aborted: {error}");
                Failure::new(ErrorCode::SysErr, message, Retry::SameSequence)
            })?;
            if is_whole_request && let Some(informed) = informed {
                // The calling function can then be repeated too, and needs neither a stored outcome nor a new barrier.
                shared_barrier::declare_read_only_call(informed);
            }
            outcome
        })
    }
}

/// The error returned to callers. A function that failed has run and would fail again; a call that found no worker can be
/// retried.
pub(crate) fn failure_of(reason: &Reason) -> Failure {
    let (code, retry) = match reason {
        Reason::Threw { .. } | Reason::Exited(_) | Reason::BadResult(_) => {
            (ErrorCode::FunctionInvocationFailed, Retry::Never)
        }
        Reason::NotLoaded(..) => (ErrorCode::FunctionStatusAbnormal, Retry::Never),
        Reason::TimedOut(_) => (ErrorCode::FunctionTimeLimitExceeded, Retry::Never),
        Reason::OutOfMemory(_) => (ErrorCode::FunctionMemoryLimitExceeded, Retry::Never),
        Reason::EventTooLarge { .. } => (ErrorCode::FunctionParamInvalid, Retry::Never),
        Reason::Overloaded(_) | Reason::NotStarted(_) => (ErrorCode::FunctionExceedResourceLimit, Retry::Safe),
        Reason::Unavailable(_) => (ErrorCode::FunctionStatusAbnormal, Retry::Safe),
        Reason::CutOff => (ErrorCode::FunctionStatusAbnormal, Retry::SameSequence),
    };
    Failure::new(code, reason.to_string(), retry)
}

/// The part of a call's log record that the node's metrics use.
fn ended_call(record: &LogRecord) -> EndedCall<'_> {
    let took_us = u64::try_from(record.took_us).ok().filter(|us| *us > 0);
    EndedCall {
        function: &record.function,
        at_ms: record.started_at_ms.saturating_add(record.took_us / 1_000),
        took: took_us.map(Duration::from_micros),
        error: (record.outcome != OK).then_some(record.outcome.as_str()),
        is_cold: record.cold,
    }
}
