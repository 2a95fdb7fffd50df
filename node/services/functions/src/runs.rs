//! The records of idempotent calls. One attempt runs the function, and all other requests with its request id receive the outcome.
//!
//! An attempt owns a call through a claim or, if it is the first of a numbered call, through its first write. A claim is a lease that its
//! node renews. A waiting request takes over a call whose lease has gone unrenewed for one period, which it measures itself. A user is
//! waiting for a numbered call, so its claim is renewed more often, and taken over after 2 seconds if its node is also silent.
//!
//! A record that the database has [marked](yunbase_docdb_core::fence) is never taken over, unless its function is `repeatable`. Once its
//! attempt is gone, the call counts as cut off. That verdict stops nothing: an attempt that was only paused can still store its outcome.

mod cut_off;
mod tokens;

use std::future::Future;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bson::{Document, doc};
use futures::future::BoxFuture;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use tokio::time::{Instant, timeout};
use yunbase_base::admission::Admission;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{Arrival, Effect, FunctionAnswer, FunctionCall, Source};
use yunbase_base::functions::limits::{LEASE, READS_LIFE, RUN_LIFE};
use yunbase_base::functions::results::{DISCARDED, EXPLICIT_BYTES, KeyKind, READS, SMALL_BYTES_MAX};
use yunbase_base::system_store::{Scope, SystemStore, raw};
use yunbase_base::{mutant, retention};
use yunbase_docdb_core::history::Reads;

pub use self::cut_off::CutOffCall;
pub(crate) use self::tokens::Token;
use self::tokens::Tokens;
use crate::record::{RUNS, RunOutcome, RunRecord};

/// Initial polling interval for a call that runs elsewhere; it doubles.
const WAIT_MIN: Duration = Duration::from_millis(25);
/// The longest such pause, and therefore the longest extra delay before the outcome is returned.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// About 3 MiB.
const KEPT_MAX: u64 = 20_000;

/// The lease of a call that nobody runs, and of a numbered call that has ended.
const FREE: i64 = 0;

/// The number of a first attempt that runs without a claim. The claims of numbered calls begin after it.
pub(crate) const UNCLAIMED: i64 = 1;

/// Whether another node is silent, or says that it does not run the attempt with a token.
type HasLeft = Box<dyn Fn(u64, i64) -> BoxFuture<'static, bool> + Send + Sync>;

/// The claim under which a call runs.
pub(crate) struct Claimed {
    pub(crate) attempt: i64,
    pub(crate) token: Arc<Token>,
}

/// How a call may be repeated.
#[derive(Clone, Copy)]
pub(crate) struct Terms {
    pub(crate) kind: KeyKind,
    /// Whether its function may run again after an effect.
    pub(crate) is_repeatable: bool,
}

impl From<KeyKind> for Terms {
    fn from(kind: KeyKind) -> Self {
        Self { kind, is_repeatable: false }
    }
}

/// Claims calls.
pub(crate) struct Runs {
    store: SystemStore,
    clock: Arc<dyn Clock>,
    node: i64,
    lease: Duration,
    is_silent: Box<dyn Fn(u64) -> bool + Send + Sync>,
    has_left: HasLeft,
    tokens: Tokens,
    /// The first attempts whose outcomes this node has recently stored.
    kept: Cache<blake3::Hash, ()>,
    admission: OnceLock<Arc<dyn Admission>>,
}

/// The result of a claim attempt.
enum Claim {
    /// This node must run it, as the attempt of this number.
    Own(i64),
    /// It has ended.
    Ended(RunOutcome),
    /// Its attempt has had an effect, and is gone.
    CutOff,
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
        // No client has chosen this request id, and none may reach its record.
        _ if call.source == Source::Delayed => "system".to_owned(),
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

fn kept_key(env: &str, id: &str) -> blake3::Hash {
    blake3::Hasher::new().update(env.as_bytes()).update(b"/").update(id.as_bytes()).finalize()
}

impl Runs {
    pub(crate) fn new(store: SystemStore, clock: Arc<dyn Clock>, node: u64) -> Self {
        Self {
            store,
            clock,
            node: i64::try_from(node).unwrap_or(i64::MAX),
            lease: LEASE,
            is_silent: Box::new(|_| false),
            has_left: Box::new(|_, _| Box::pin(std::future::ready(false))),
            tokens: Tokens::default(),
            kept: Cache::builder().max_capacity(KEPT_MAX).eviction_policy(EvictionPolicy::lru()).build(),
            admission: OnceLock::new(),
        }
    }

    /// Takes over numbered calls sooner from nodes for which `is_silent` holds.
    pub(crate) fn with_silence(self, is_silent: impl Fn(u64) -> bool + Send + Sync + 'static) -> Self {
        Self { is_silent: Box::new(is_silent), ..self }
    }

    /// Asks `has_left` about the marked attempts of other nodes, instead of waiting for their time limits.
    pub(crate) fn with_peers(self, has_left: HasLeft) -> Self {
        Self { has_left, ..self }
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

    /// Begins an attempt. It counts as running until its token is dropped.
    pub(crate) fn begin(&self) -> Token {
        self.tokens.issue()
    }

    /// Whether this node runs the attempt with this token, or is storing its outcome.
    pub(crate) fn is_running(&self, token: i64) -> bool {
        self.tokens.is_held(token)
    }

    /// Whether this node remembers, without a read, that the first attempt of the call with this id has stored an outcome.
    pub(crate) fn has_kept(&self, env: &str, id: &str) -> bool {
        self.kept.contains_key(&kept_key(env, id))
    }

    /// The outcome of `call`; invokes `run` unless it has already run.
    pub(crate) async fn once<F>(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        terms: impl Into<Terms>,
        run: impl FnOnce(Claimed) -> F + Send,
    ) -> Result<FunctionAnswer, Failure>
    where
        F: Future<Output = Result<FunctionAnswer, Failure>> + Send,
    {
        let (terms, token) = (terms.into(), Arc::new(self.begin()));
        let (mut seen, mut wait) = (None, WAIT_MIN);
        loop {
            match self.claim(scope, call, terms, &token, &mut seen).await? {
                Claim::Own(attempt) => {
                    let running = run(Claimed { attempt, token: token.clone() });
                    return self.run(scope, call, terms.kind, (attempt, &token), running).await;
                }
                Claim::Ended(outcome) => return to_result(outcome),
                Claim::CutOff => return Err(outcome_unknown()),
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

    /// Stores the outcome of an attempt that ran without a claim; `false` if the call belongs to another attempt.
    pub(crate) async fn keep(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        (token, is_marked): (&Token, bool),
        outcome: &Result<FunctionAnswer, Failure>,
    ) -> Result<bool, Failure> {
        let Some(outcome) = stored(call, outcome) else {
            return Ok(true);
        };
        let id = id_of(call);
        let ended = self.ended(call, KeyKind::Numbered, token, &outcome).await?;
        let change = (raw(&self.owned(&id, UNCLAIMED, token))?, raw(&ended)?);
        let is_kept = self.store.change(scope, RUNS, change, !is_marked).await?;
        self.kept.insert(kept_key(&call.env, &id), ());
        Ok(is_kept)
    }

    /// What the call has left behind. If that is nothing, none of its attempts can have an effect from now on.
    pub(crate) async fn retire(&self, scope: &Scope, call: &FunctionCall) -> Result<Effect, Failure> {
        let id = id_of(call);
        loop {
            let Some(found) = self.store.get::<RunRecord>(scope, RUNS, &id).await? else {
                return Ok(Effect::None);
            };
            match &found.record {
                RunRecord { effect: Some(_), outcome: Some(_), interrupted: false, .. } => return Ok(Effect::Finished),
                RunRecord { effect: Some(_), .. } => return Ok(Effect::Interrupted),
                RunRecord { token: None, outcome: Some(_), .. } => return Ok(Effect::None),
                _ => {}
            }
            let given_up = || RunOutcome::Failed {
                code: ErrorCode::FunctionConflict.as_str().to_owned(),
                message: "the call was given up before it had any effect".to_owned(),
            };
            let mut update = doc! { "$unset": { "token": 1 } };
            if found.record.outcome.is_none() {
                update.insert("$set", doc! { "outcome": document(&given_up())? });
            }
            let change = (raw(&as_found(&found.record))?, raw(&update)?);
            if self.store.change(scope, RUNS, change, false).await? {
                return Ok(Effect::None);
            }
        }
    }

    /// The update that stores an outcome. It has a large result only if the quotas admit it.
    async fn ended(
        &self,
        call: &FunctionCall,
        kind: KeyKind,
        token: &Token,
        outcome: &RunOutcome,
    ) -> Result<Document, Failure> {
        let mut fields = self.renewal();
        fields.insert("outcome", document(outcome)?);
        if kind == KeyKind::Numbered {
            fields.insert("lease_ms", FREE);
        }
        if token.is_interrupted() {
            fields.insert("interrupted", true);
        }
        if let Some(reads) = token.reads.get().filter(|reads| call.cause.is_some() && !reads.list.is_empty()) {
            let now_ms = self.clock.now_unix_ms();
            // A record expires by its time.
            let at_ms = now_ms + retention::limited(READS_LIFE.saturating_sub(RUN_LIFE)).as_millis() as i64;
            fields.insert("at", bson::DateTime::from_millis(at_ms));
            fields.insert(READS, document(reads)?);
            fields.insert("read_until_ms", now_ms);
        }
        let bytes = match outcome {
            RunOutcome::Returned { result, .. } => result.len(),
            RunOutcome::Failed { message, .. } => message.len(),
        };
        if bytes > SMALL_BYTES_MAX && call.caller != Caller::System && call.source != Source::Delayed {
            if let Some(admission) = self.admission.get()
                && !admission.admit_result(call, kind, bytes as u64).await
            {
                let code = ErrorCode::FunctionConflict.as_str().to_owned();
                fields.insert("outcome", document(&RunOutcome::Failed { code, message: DISCARDED.to_owned() })?);
            } else if kind == KeyKind::Explicit {
                fields.insert(EXPLICIT_BYTES, bytes as i64);
            }
        }
        Ok(doc! { "$set": fields, "$unset": { "unfinished": 1 } })
    }

    /// Claims the call if it is free. A request that only waits for the outcome writes nothing.
    async fn claim(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        Terms { kind, is_repeatable }: Terms,
        token: &Token,
        seen: &mut Option<Seen>,
    ) -> Result<Claim, Failure> {
        let id = id_of(call);
        let id = id.as_str();
        let found = self.store.get::<RunRecord>(scope, RUNS, id).await?;
        let found = found.map(|found| found.record);
        let is_free = |run: &RunRecord| run.outcome.is_none() && run.effect.is_none() && run.lease_ms == FREE;
        if found.as_ref().is_none_or(is_free)
            && kind == KeyKind::Explicit
            && call.source != Source::Delayed
            && let Some(admission) = self.admission.get()
        {
            admission.admit_key(call).await?;
        }
        let cause = call.cause.map(|cause| cause.operation(0).cast_signed());
        let Some(found) = found else {
            let attempt = match kind {
                KeyKind::Numbered => UNCLAIMED + 1,
                KeyKind::Explicit => 1,
            };
            let own = RunRecord { cause, ..self.record(id, attempt, token) };
            return Ok(match self.store.insert(scope, RUNS, &own).await? {
                true => Claim::Own(attempt),
                false => Claim::Elsewhere,
            });
        };
        if let Some(outcome) = found.outcome {
            return Ok(Claim::Ended(outcome));
        }
        let is_gone = match &found.effect {
            _ if found.lease_ms == FREE => true,
            None => self.is_abandoned(&found, kind, seen),
            Some(_) => self.is_cut_off(&found, seen).await,
        };
        if !is_gone {
            return Ok(Claim::Elsewhere);
        }
        if found.effect.is_some() && !is_repeatable {
            // Lists the call at once. It fails if the attempt has meanwhile stored its outcome.
            let change = (raw(&as_found(&found))?, raw(&doc! { "$set": { "lease_ms": FREE } })?);
            let is_settled = found.lease_ms == FREE || self.store.change(scope, RUNS, change, false).await?;
            return Ok(if is_settled { Claim::CutOff } else { Claim::Elsewhere });
        }
        if found.effect.is_some() {
            // The earlier attempt has not stored what led to its effects.
            token.reads.get_or_init(Reads::unobserved);
        }
        let attempt = found.attempt + 1;
        let own = RunRecord {
            effect: found.effect.clone(),
            unfinished: found.unfinished,
            cause,
            ..self.record(id, attempt, token)
        };
        Ok(match self.store.replace(scope, RUNS, id, as_found(&found), &own, false).await? {
            true => Claim::Own(attempt),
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

    /// Whether the attempt that has marked a record is gone. A mistake repeats no effect, so the clock may take part.
    async fn is_cut_off(&self, found: &RunRecord, seen: &mut Option<Seen>) -> bool {
        let Some(token) = found.token else {
            return true;
        };
        if found.node == self.node {
            return !self.is_running(token);
        }
        let has_expired =
            self.is_abandoned(found, KeyKind::Explicit, seen) && self.clock.now_unix_ms() > found.lease_ms;
        has_expired || (self.has_left)(found.node as u64, token).await
    }

    /// The present time, and the end of a lease that begins now.
    fn lease(&self) -> (bson::DateTime, i64) {
        let now_ms = self.clock.now_unix_ms();
        let lease_ms = i64::try_from(self.lease.as_millis()).unwrap_or(i64::MAX);
        (bson::DateTime::from_millis(now_ms), now_ms.saturating_add(lease_ms))
    }

    fn renewal(&self) -> Document {
        let (at, lease_ms) = self.lease();
        doc! { "at": at, "lease_ms": lease_ms }
    }

    fn record(&self, id: &str, attempt: i64, token: &Token) -> RunRecord {
        let (at, lease_ms) = self.lease();
        RunRecord {
            id: id.to_owned(),
            at,
            node: self.node,
            attempt,
            lease_ms,
            token: Some(token.value),
            effect: None,
            unfinished: false,
            interrupted: false,
            cause: None,
            outcome: None,
        }
    }

    /// Matches the record of a call while it belongs to an attempt of this node.
    fn owned(&self, id: &str, attempt: i64, token: &Token) -> Document {
        doc! { "_id": id, "node": self.node, "attempt": attempt, "token": token.value }
    }

    async fn run(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        kind: KeyKind,
        (attempt, token): (i64, &Token),
        running: impl Future<Output = Result<FunctionAnswer, Failure>> + Send,
    ) -> Result<FunctionAnswer, Failure> {
        let owned = self.owned(&id_of(call), attempt, token);
        // The call goes on during a renewal, but its outcome is stored only afterwards, or the renewal could replace its lease.
        let (finished, mut has_finished) = tokio::sync::oneshot::channel::<()>();
        let running = async {
            let outcome = running.await;
            drop(finished);
            Ok(outcome)
        };
        let renewals = async {
            while timeout(self.renewal_interval(kind), &mut has_finished).await.is_err() {
                match self.update(scope, &owned, doc! { "$set": self.renewal() }).await {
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
            Ok(_) if mutant::has("forget-outcome") && attempt == 1 => {
                self.update(scope, &owned, doc! { "$unset": { "effect": 1 } }).await?;
                Err(taken_over())
            }
            outcome => outcome,
        };
        let ended = match stored(call, &outcome) {
            Some(stored) => self.ended(call, kind, token, &stored).await?,
            None => doc! { "$set": { "lease_ms": FREE } },
        };
        match self.update(scope, &owned, ended).await {
            Ok(true) => outcome,
            Ok(false) => Err(taken_over()),
            Err(failure) => {
                let message = format!("failed to store the result of the call: {failure}");
                Err(Failure::new(failure.code, message, Retry::SameSequence))
            }
        }
    }

    /// Changes this node's claim; `false` if the claim was lost. Replacing it would remove the mark.
    async fn update(&self, scope: &Scope, owned: &Document, update: Document) -> Result<bool, Failure> {
        self.store.change(scope, RUNS, (raw(owned)?, raw(&update)?), false).await
    }
}

/// Matches a record unless it has since been renewed, marked, ended or taken over.
fn as_found(found: &RunRecord) -> Document {
    doc! {
        "_id": &found.id,
        "attempt": found.attempt,
        "lease_ms": found.lease_ms,
        "effect": { "$exists": found.effect.is_some() },
        "outcome": { "$exists": found.outcome.is_some() },
    }
}

fn document(outcome: &impl serde::Serialize) -> Result<Document, Failure> {
    bson::serialize_to_document(outcome).map_err(|error| {
        Failure::new(ErrorCode::SysErr, format!("failed to encode the outcome of a call: {error}"), Retry::SameSequence)
    })
}

/// `None` if the call did not run, or was interrupted: the next request runs it.
fn stored(call: &FunctionCall, outcome: &Result<FunctionAnswer, Failure>) -> Option<RunOutcome> {
    match outcome {
        Ok(answer) => Some(RunOutcome::Returned {
            result: match call.source {
                // A trigger needs to know only that its call succeeded.
                Source::Timer | Source::Change if answer.result.len() > SMALL_BYTES_MAX => "null".to_owned(),
                // An erasure of its user would not find the record.
                Source::Delayed => "null".to_owned(),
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

fn outcome_unknown() -> Failure {
    let message = "the outcome is unknown: the call was cut off after it had had an effect, and is not run again; check what it has done";
    Failure::new(ErrorCode::OutcomeUnknown, message, Retry::Never)
}

#[cfg(test)]
mod marks_test;
#[cfg(test)]
pub(crate) mod tests;
