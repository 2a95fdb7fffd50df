//! Idempotent calls. The first request claims the request id in a document and runs the function; all other requests with
//! that id receive its outcome.
//!
//! The claim is a lease that its node renews while the call runs. A concurrent request watches the lease and takes over
//! the call if it is not renewed for one lease period. In that case the node has died, and the function runs a second
//! time because its progress is unknown. While its node is alive the function runs once, regardless of the origin and
//! number of requests.
//!
//! The waiting node measures that period itself, so clock differences do not matter. The period starts at the first read
//! and restarts with each later renewal. A call whose node died is taken over about 10 to 14 seconds after it is retried,
//! long before the due time of a timer counts as missed. A user is waiting for a numbered call, so its claim is renewed more often,
//! and taken over after 2 seconds if its node is also silent.

use std::future::Future;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bson::doc;
use serde::Serialize;
use tokio::time::{Instant, timeout};
use yunbase_base::admission::Admission;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{Arrival, FunctionAnswer, FunctionCall, Source};
use yunbase_base::functions::limits::LEASE;
use yunbase_base::functions::results::{DISCARDED, KeyKind, SMALL_BYTES_MAX};
use yunbase_base::mutant;
use yunbase_base::system_store::{Scope, SystemStore};

use crate::record::{RUNS, RunOutcome, RunRecord};

/// Initial polling interval for a call that runs elsewhere; it doubles.
const WAIT_MIN: Duration = Duration::from_millis(25);
/// The longest such pause, and therefore the longest extra delay before the outcome is returned.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// The lease of a call that nobody runs, and of a numbered call that has ended.
const FREE: i64 = 0;

/// The number of a first attempt that runs without a claim. The claims of numbered calls begin after it.
pub(crate) const UNCLAIMED: i64 = 1;

/// The claim under which a call runs.
#[derive(Clone, Copy)]
pub(crate) struct Claimed {
    pub(crate) attempt: i64,
    /// Whether it replaces the claim of an attempt that may still be running.
    pub(crate) is_takeover: bool,
}

/// Claims calls.
pub(crate) struct Runs {
    store: SystemStore,
    clock: Arc<dyn Clock>,
    node: i64,
    lease: Duration,
    is_silent: Box<dyn Fn(u64) -> bool + Send + Sync>,
    admission: OnceLock<Arc<dyn Admission>>,
}

/// The record of a call that has ended.
#[derive(Serialize)]
struct Ended {
    #[serde(flatten)]
    record: RunRecord,
    /// See [`yunbase_base::functions::results::EXPLICIT_BYTES`].
    #[serde(skip_serializing_if = "Option::is_none")]
    explicit_bytes: Option<i64>,
}

/// The result of a claim attempt.
enum Claim {
    /// This node must run it.
    Own(RunRecord),
    /// It has ended.
    Ended(RunOutcome),
    /// Somebody runs it.
    Elsewhere,
}

/// Another request's claim, as of its last observed change.
struct Seen {
    attempt: i64,
    lease_ms: i64,
    since: Instant,
}

/// The `_id` of a call. It includes the caller, because clients choose request ids and must not reach another user's result or a
/// future timer call. The length prefix delimits the user id, whatever it contains.
pub(crate) fn id_of(call: &FunctionCall) -> String {
    let who = match &call.caller {
        Caller::System => "system".to_owned(),
        // Administrators have equal rights, and a retrying function has a new key.
        Caller::Administrator { .. } => "administrator".to_owned(),
        // All visitors on one network have the same id, so only the event tells their calls apart.
        Caller::User(user) if user.is_visitor() => {
            format!("{}:{}", user.openid, blake3::hash(&call.event).to_hex())
        }
        Caller::User(user) => format!("user:{}:{}", user.uid.len(), user.uid),
    };
    format!("{who}/{}/{}", call.function, call.request_id)
}

pub(crate) fn key_kind(arrival: &Arrival) -> KeyKind {
    match arrival.attempt {
        Some(_) => KeyKind::Numbered,
        None => KeyKind::Explicit,
    }
}

impl Runs {
    pub(crate) fn new(store: SystemStore, clock: Arc<dyn Clock>, node: u64) -> Self {
        Self {
            store,
            clock,
            node: i64::try_from(node).unwrap_or(i64::MAX),
            lease: LEASE,
            is_silent: Box::new(|_| false),
            admission: OnceLock::new(),
        }
    }

    /// Takes over numbered calls sooner from nodes for which `is_silent` holds.
    pub(crate) fn with_silence(self, is_silent: impl Fn(u64) -> bool + Send + Sync + 'static) -> Self {
        Self { is_silent: Box::new(is_silent), ..self }
    }

    fn renewal_interval(&self, kind: KeyKind) -> Duration {
        match kind {
            KeyKind::Numbered => self.lease / 10,
            KeyKind::Explicit => self.lease / 3,
        }
    }

    /// Subjects stored results to the quotas of `admission`.
    pub(crate) fn admit_with(&self, admission: Arc<dyn Admission>) {
        self.admission.get_or_init(|| admission);
    }

    /// The outcome of `call`; invokes `run` unless it has already run.
    pub(crate) async fn once<F>(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        kind: KeyKind,
        run: impl FnOnce(Claimed) -> F + Send,
    ) -> Result<FunctionAnswer, Failure>
    where
        F: Future<Output = Result<FunctionAnswer, Failure>> + Send,
    {
        let (mut seen, mut wait) = (None, WAIT_MIN);
        loop {
            match self.claim(scope, call, kind, &mut seen).await? {
                Claim::Own(record) => {
                    let running = run(Claimed { attempt: record.attempt, is_takeover: seen.is_some() });
                    return self.run(scope, call, kind, record, running).await;
                }
                Claim::Ended(outcome) => return to_result(outcome),
                Claim::Elsewhere if Instant::now() + wait < call.deadline.into() => {
                    tokio::time::sleep(wait).await;
                    wait = (wait * 2).min(WAIT_MAX);
                }
                Claim::Elsewhere => {
                    let message = "the call is still running; retry with the same request id";
                    let code = ErrorCode::FunctionStatusAbnormal;
                    return Err(Failure::new(code, message, Retry::SameSequence));
                }
            }
        }
    }

    /// The stored outcome of `call`, if it has one.
    pub(crate) async fn outcome(
        &self,
        scope: &Scope,
        call: &FunctionCall,
    ) -> Result<Option<Result<FunctionAnswer, Failure>>, Failure> {
        let found = self.store.get::<RunRecord>(scope, RUNS, &id_of(call)).await?;
        Ok(found.and_then(|found| found.record.outcome).map(to_result))
    }

    /// Stores the outcome of a call that ran without a claim. It does not replace the record of another attempt.
    pub(crate) async fn keep(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        outcome: &Result<FunctionAnswer, Failure>,
    ) -> Result<(), Failure> {
        let ended = self.ended(call, KeyKind::Numbered, UNCLAIMED, outcome).await;
        if ended.record.outcome.is_some() {
            self.store.insert(scope, RUNS, &ended).await?;
        }
        Ok(())
    }

    /// The final record of an attempt. It has a large result only if the quotas admit it.
    async fn ended(
        &self,
        call: &FunctionCall,
        kind: KeyKind,
        attempt: i64,
        outcome: &Result<FunctionAnswer, Failure>,
    ) -> Ended {
        let mut record = self.record(&id_of(call), attempt);
        record.outcome = stored(call, outcome);
        if kind == KeyKind::Numbered || record.outcome.is_none() {
            record.lease_ms = FREE;
        }
        let bytes = match &record.outcome {
            Some(RunOutcome::Returned { result, .. }) => result.len(),
            Some(RunOutcome::Failed { message, .. }) => message.len(),
            None => 0,
        };
        let mut explicit_bytes = None;
        if bytes > SMALL_BYTES_MAX && call.caller != Caller::System {
            if let Some(admission) = self.admission.get()
                && !admission.admit_result(call, kind, bytes as u64).await
            {
                record.outcome = Some(RunOutcome::Failed {
                    code: ErrorCode::FunctionConflict.as_str().to_owned(),
                    message: DISCARDED.to_owned(),
                });
            } else if kind == KeyKind::Explicit {
                explicit_bytes = Some(bytes as i64);
            }
        }
        Ended { record, explicit_bytes }
    }

    /// Claims the call if it is free. A request that only waits for the outcome writes nothing.
    async fn claim(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        kind: KeyKind,
        seen: &mut Option<Seen>,
    ) -> Result<Claim, Failure> {
        let id = id_of(call);
        let id = id.as_str();
        let found = self.store.get::<RunRecord>(scope, RUNS, id).await?;
        let found = found.map(|found| found.record);
        let is_new = found.as_ref().is_none_or(|run| run.outcome.is_none() && run.lease_ms == FREE);
        if is_new
            && kind == KeyKind::Explicit
            && let Some(admission) = self.admission.get()
        {
            admission.admit_key(call).await?;
        }
        let Some(found) = found else {
            let own = match kind {
                KeyKind::Numbered => self.record(id, UNCLAIMED + 1),
                KeyKind::Explicit => self.record(id, 1),
            };
            return Ok(match self.store.insert(scope, RUNS, &own).await? {
                true => Claim::Own(own),
                false => Claim::Elsewhere,
            });
        };
        if let Some(outcome) = found.outcome {
            return Ok(Claim::Ended(outcome));
        }
        if found.lease_ms != FREE && !self.is_abandoned(&found, kind, seen) {
            return Ok(Claim::Elsewhere);
        }
        let own = self.record(id, found.attempt + 1);
        // A concurrent renewal makes this compare-and-set fail.
        let as_found = doc! { "_id": id, "attempt": found.attempt, "lease_ms": found.lease_ms };
        let taken = self.store.replace(scope, RUNS, id, as_found, &own, false);
        Ok(match taken.await? {
            true => Claim::Own(own),
            false => Claim::Elsewhere,
        })
    }

    /// Whether a claim has gone unrenewed for a lease period, measured locally.
    fn is_abandoned(&self, found: &RunRecord, kind: KeyKind, seen: &mut Option<Seen>) -> bool {
        match seen {
            Some(seen) if (seen.attempt, seen.lease_ms) == (found.attempt, found.lease_ms) => {
                let is_urgent = kind == KeyKind::Numbered && (self.is_silent)(found.node as u64);
                let period = match is_urgent {
                    true => 2 * self.renewal_interval(kind),
                    false => self.lease,
                };
                seen.since.elapsed() >= period
            }
            _ => {
                *seen = Some(Seen { attempt: found.attempt, lease_ms: found.lease_ms, since: Instant::now() });
                false
            }
        }
    }

    fn record(&self, id: &str, attempt: i64) -> RunRecord {
        let now_ms = self.clock.now_unix_ms();
        let lease_ms = i64::try_from(self.lease.as_millis()).unwrap_or(i64::MAX);
        RunRecord {
            id: id.to_owned(),
            at: bson::DateTime::from_millis(now_ms),
            node: self.node,
            attempt,
            lease_ms: now_ms.saturating_add(lease_ms),
            outcome: None,
        }
    }

    async fn run(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        kind: KeyKind,
        claimed: RunRecord,
        running: impl Future<Output = Result<FunctionAnswer, Failure>> + Send,
    ) -> Result<FunctionAnswer, Failure> {
        // The call goes on during a renewal, but its outcome is stored only afterwards, or the renewal could replace it.
        let (finished, mut has_finished) = tokio::sync::oneshot::channel::<()>();
        let running = async {
            let outcome = running.await;
            drop(finished);
            Ok(outcome)
        };
        let renewals = async {
            while timeout(self.renewal_interval(kind), &mut has_finished).await.is_err() {
                let renewed = self.record(&claimed.id, claimed.attempt);
                match self.put(scope, &claimed, &renewed).await {
                    Ok(true) => {}
                    Ok(false) => return Err(taken_over()),
                    // The lease remains valid for a while; the next renewal may succeed.
                    Err(failure) => {
                        tracing::debug!(%failure, "failed to renew the lease of a call");
                    }
                }
            }
            Ok(())
        };
        let (outcome, ()) = tokio::try_join!(Box::pin(running), renewals)?;
        let outcome = match outcome {
            // First attempt only, so the call runs twice, not forever.
            Ok(_) if mutant::has("forget-outcome") && claimed.attempt == 1 => Err(taken_over()),
            outcome => outcome,
        };
        let ended = self.ended(call, kind, claimed.attempt, &outcome).await;
        match self.put(scope, &claimed, &ended).await {
            Ok(true) => outcome,
            Ok(false) => Err(taken_over()),
            Err(failure) => {
                let message = format!("failed to store the result of the call: {failure}");
                Err(Failure::new(failure.code, message, Retry::SameSequence))
            }
        }
    }

    /// Replaces this node's claim with `record`; `false` if the claim was lost.
    async fn put(&self, scope: &Scope, claimed: &RunRecord, record: &(impl Serialize + Sync)) -> Result<bool, Failure> {
        let own = doc! { "_id": &claimed.id, "attempt": claimed.attempt, "node": self.node };
        self.store.replace(scope, RUNS, &claimed.id, own, record, false).await
    }
}

/// `None` if the call did not run, or was interrupted: the next request runs it.
fn stored(call: &FunctionCall, outcome: &Result<FunctionAnswer, Failure>) -> Option<RunOutcome> {
    match outcome {
        Ok(answer) => Some(RunOutcome::Returned {
            result: match call.source {
                // A trigger needs to know only that its call succeeded.
                Source::Timer | Source::Change if answer.result.len() > SMALL_BYTES_MAX => "null".to_owned(),
                _ => String::from_utf8_lossy(&answer.result).into_owned(),
            },
            version: answer.version,
        }),
        Err(failure) if failure.retry == Retry::Never => {
            Some(RunOutcome::Failed { code: failure.code.clone().into_owned(), message: failure.message.clone() })
        }
        Err(_) => None,
    }
}

fn to_result(outcome: RunOutcome) -> Result<FunctionAnswer, Failure> {
    match outcome {
        RunOutcome::Returned { result, version } => Ok(FunctionAnswer { result: result.into(), version }),
        RunOutcome::Failed { code, message } => Err(Failure::new(code, message, Retry::Never)),
    }
}

pub(crate) fn taken_over() -> Failure {
    let message = "another node has taken over the call; retry with the same request id";
    Failure::new(ErrorCode::FunctionStatusAbnormal, message, Retry::SameSequence)
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use yunbase_base::call::{Call, CallFuture, EndUser, Execute, LoginType};
    use yunbase_base::clock::SystemClock;
    use yunbase_base::functions::results::KeyKind::Explicit;
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;
    use crate::store;

    /// A database that counts what is written.
    struct Counted {
        bed: Arc<Fixture>,
        writes: AtomicU32,
    }

    impl Execute for Counted {
        fn execute(&self, call: Call) -> CallFuture {
            let is_write = !call.op.is_read();
            self.writes.fetch_add(is_write.into(), Ordering::SeqCst);
            self.bed.execute(call)
        }
    }

    /// A wall clock that follows the paused one, and shows this time at that instant.
    struct Virtual(i64, Instant);

    impl Clock for Virtual {
        fn now_unix_ms(&self) -> i64 {
            self.0 + self.1.elapsed().as_millis() as i64
        }
    }

    fn runs(bed: &Arc<impl Execute>, node: u64, lease: Duration) -> Runs {
        let store = store::open(bed.clone(), Duration::from_secs(5));
        Runs { lease, ..Runs::new(store, Arc::new(SystemClock), node) }
    }

    pub(crate) fn scope() -> Scope {
        Scope { env: ENV.into(), request_id: "test".into() }
    }

    pub(crate) fn call(request_id: &str) -> FunctionCall {
        FunctionCall {
            env: ENV.into(),
            function: "pay".into(),
            qualifier: None,
            event: "{}".into(),
            source: Source::Call,
            caller: Caller::System,
            depth: 0,
            address: None,
            request_id: request_id.into(),
            once: true,
            deadline: Instant::now().into_std() + Duration::from_secs(5),
        }
    }

    pub(crate) fn answer(text: &str) -> FunctionAnswer {
        FunctionAnswer { result: text.to_owned().into(), version: 1 }
    }

    #[tokio::test(start_paused = true)]
    async fn many_who_ask_at_once_get_the_outcome_of_one_run() {
        let bed = Fixture::new();
        let count = AtomicU32::new(0);
        let request = (1..=6).map(|node| {
            let (runs, count) = (runs(&bed, node, LEASE), &count);
            async move {
                let run = |_| async {
                    tokio::time::sleep(Duration::from_millis(30)).await;
                    let number = count.fetch_add(1, Ordering::SeqCst);
                    Ok(answer(&number.to_string()))
                };
                runs.once(&scope(), &call("r1"), Explicit, run).await
            }
        });
        for outcome in futures::future::join_all(request).await {
            assert_eq!(outcome, Ok(answer("0")));
        }
        let failed = |_| async { Err(Failure::new("FAILED", "no", Retry::Never)) };
        let never = |_| async { panic!("it has ended") };
        let runs = runs(&bed, 1, LEASE);
        for _ in 0..2 {
            let outcome = runs.once(&scope(), &call("r2"), Explicit, failed).await;
            assert_eq!(outcome.map_err(|failure| failure.code), Err("FAILED".into()));
        }
        let outcome = runs.once(&scope(), &call("r1"), Explicit, never).await;
        assert_eq!(outcome, Ok(answer("0")));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_request_id_is_its_callers_own() {
        let bed = Fixture::new();
        let runs = runs(&bed, 1, LEASE);
        let user = |uid: &str| {
            Caller::User(Arc::new(EndUser {
                uid: uid.into(),
                openid: "o".into(),
                login_type: LoginType::Username,
                session: "s".into(),
            }))
        };
        let administrator = |key_id: &str| Caller::Administrator { key_id: key_id.into() };
        let callers = [
            (user("a"), "r"),
            (user("b"), "r"),
            (user("a/pay/r"), "r"),
            (user("a"), "r/pay/r"),
            (user("system"), "r"),
            (administrator("k1"), "r"),
            (Caller::System, "r"),
        ];
        let request = |caller: &Caller, request_id: &str| FunctionCall { caller: caller.clone(), ..call(request_id) };
        for (number, (caller, request_id)) in callers.iter().enumerate() {
            let own = answer(&number.to_string());
            let run = |_| std::future::ready(Ok(own.clone()));
            let request = request(caller, request_id);
            let outcome = runs.once(&scope(), &request, Explicit, run).await;
            assert_eq!(outcome, Ok(own), "{caller:?}");
        }
        // A retrying function has a new key.
        let never = |_| async { panic!("it has ended") };
        let again = request(&administrator("k2"), "r");
        let outcome = runs.once(&scope(), &again, Explicit, never).await;
        assert_eq!(outcome, Ok(answer("5")));
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_whose_node_died_is_taken_over_and_one_that_did_not_start_is_free() {
        let bed = Fixture::new();
        let lease = Duration::from_millis(150);
        let dead = runs(&bed, 1, lease);
        let first = call("r1");
        let claimed = dead.claim(&scope(), &first, Explicit, &mut None).await.expect("asked");
        let Claim::Own(claimed) = claimed else {
            panic!("nobody else asks");
        };
        let next = runs(&bed, 2, lease);
        let run = |_| async { Ok(answer("second")) };
        let outcome = next.once(&scope(), &call("r1"), Explicit, run).await;
        assert_eq!(outcome, Ok(answer("second")));
        // The node was only slow; its late result is discarded.
        let late = std::future::ready(Ok(answer("first")));
        let late = dead.run(&scope(), &first, Explicit, claimed, late).await;
        assert_eq!(late.map_err(|failure| failure.retry), Err(Retry::SameSequence));

        let full = |_| async { Err(Failure::new("FULL", "no worker", Retry::Safe)) };
        let refused = next.once(&scope(), &call("r2"), Explicit, full).await;
        assert!(refused.is_err());
        let began = Instant::now();
        let outcome = dead.once(&scope(), &call("r2"), Explicit, run).await;
        assert_eq!(outcome, Ok(answer("second")));
        assert!(began.elapsed() < lease, "without waiting for the lease");
    }

    #[test]
    fn only_a_numbered_call_of_a_silent_node_is_taken_over_before_its_lease_ends() {
        let runs = runs(&Fixture::new(), 1, LEASE).with_silence(|node| node == 2);
        for (node, kind, unrenewed_s, expected) in [
            (2, KeyKind::Numbered, 2, true),
            (2, KeyKind::Numbered, 0, false),
            (3, KeyKind::Numbered, 7, false),
            (2, Explicit, 7, false),
        ] {
            let found = RunRecord { node, ..runs.record("r", 2) };
            let mut seen = Some(Seen {
                attempt: found.attempt,
                lease_ms: found.lease_ms,
                since: Instant::now() - Duration::from_secs(unrenewed_s),
            });
            assert_eq!(runs.is_abandoned(&found, kind, &mut seen), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_call_keeps_its_claim_whatever_clocks_say_and_who_waits_writes_nothing() {
        let bed = Fixture::new();
        let lease = Duration::from_millis(300);
        let watched = Arc::new(Counted { bed: bed.clone(), writes: AtomicU32::new(0) });
        let (mut first, mut second) = (runs(&bed, 1, lease), runs(&watched, 2, lease));
        let now_ms = SystemClock.now_unix_ms();
        first.clock = Arc::new(Virtual(now_ms, Instant::now()));
        second.clock = Arc::new(Virtual(now_ms + 3_600_000, Instant::now()));
        let long = |_| async {
            tokio::time::sleep(Duration::from_millis(900)).await;
            Ok(answer("long"))
        };
        let never = |_| async { panic!("somebody runs it") };
        let later = async {
            tokio::time::sleep(Duration::from_millis(50)).await;
            second.once(&scope(), &call("r1"), Explicit, never).await
        };
        let (scope, call) = (scope(), call("r1"));
        let (first, second) = tokio::join!(first.once(&scope, &call, Explicit, long), later);
        assert_eq!((first, second), (Ok(answer("long")), Ok(answer("long"))));
        assert_eq!(watched.writes.load(Ordering::SeqCst), 0);
    }
}
