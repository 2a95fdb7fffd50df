//! Overload control for the requests of apps. It queues a burst, and in an overload refuses some users before their bodies are parsed
//! or their sessions checked, so that the others get prompt answers.
//!
//! WeChat's notices, the operators' API, file transfers and the requests of this node's functions do not wait here. They have limits
//! of their own. Nothing here grants access: every claim is unverified, and only selects a queue and a rank.

mod claim;
mod entrance;
mod lines;
mod refusal;
mod retries;

use std::future::poll_fn;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Version, header};
use axum::response::Response;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use yunbase_base::call::Failure;
use yunbase_load::{Bottleneck, Forecast};
use yunbase_net::limits::Limits;
use yunbase_net::middleware::Next;

use self::claim::{Claim, Protocol};
use self::entrance::{Advice, Entrance, JUDGE_AGAIN_AFTER, Sender};
pub(crate) use self::refusal::is_refusal;
pub use self::refusal::{Refusals, refuse_unserved};
use crate::GatewayState;

/// The mean first pause of the Mini Program client. It grants a retry.
const RETRY_AFTER_S: &str = "2";
/// That client does not retry after so long a pause.
const RETRY_MUCH_LATER_S: &str = "30";
/// Tells that client which of the user's calls to fail by itself, and for about how many seconds.
const OVERLOAD: &str = "x-yunbase-overload";
/// How often calls that are held for crowded workers are tried again.
const HELD_PAUSE: Duration = Duration::from_millis(2);
/// A round is repeated while this many tasks wait in the runtime's global queue, which has those that other threads have woken.
const GLOBAL_TASKS_MAX: usize = 16;
const ROUND_REPEATS_MAX: usize = 8;

type Explain = dyn Fn(&str, &str, &mut String) + Send + Sync;

/// What overload control needs from the node.
pub struct Overload {
    /// The state of the routes behind it.
    pub state: GatewayState,
    /// The same on all nodes, so that a user is admitted by whichever a balancer picks.
    pub salt: String,
    /// How many operations of an environment wait for its fair share.
    pub sharing: Box<dyn Fn(&str) -> usize + Send + Sync>,
    /// Whether few connections are left.
    pub lacks_connections: Box<dyn Fn() -> bool + Send + Sync>,
    /// Given an environment and a function, adds the cause of its overload to a message.
    pub explain: Box<Explain>,
    /// Where refusals are counted.
    pub refusals: Arc<Refusals>,
}

/// The queues of one node.
pub struct Control {
    node: Overload,
    runtime: Handle,
    /// While it has waiting requests, one task runs [`Self::release`]. Taken before the locks of the function queues.
    entrance: Mutex<Entrance<Waiter>>,
}

/// A request in the entrance.
struct Waiter {
    waker: oneshot::Sender<()>,
    /// The environment and the function of a call.
    callee: Option<(String, String)>,
}

/// One request. It is also an extension of those whose function is not known from the path and the token.
struct Ticket {
    control: Arc<Control>,
    protocol: Protocol,
    sender: Sender,
    allowance: Forecast,
    /// Empty if unknown.
    env: String,
    /// Set by a refusal.
    advice: OnceLock<(Bottleneck, Advice)>,
}

/// Why and when a request is refused.
#[derive(Clone, Copy)]
struct Verdict {
    bottleneck: Bottleneck,
    /// It was queued, and has been judged again.
    has_waited: bool,
}

/// Counts a request until its response begins or its client disconnects.
struct Entered<'a>(&'a Ticket);

impl Overload {
    /// Call it on the runtime that serves requests.
    pub fn start(self) -> Arc<Control> {
        let runtime = Handle::current();
        let requests_max = self.state.limits.requests_in_flight_max.max(Limits::default().requests_in_flight_max);
        let entrance = Mutex::new(Entrance::new(runtime.metrics().num_workers(), requests_max));
        Arc::new(Control { node: self, runtime, entrance })
    }
}

/// Refuses a call that would wait too long for its function, unless that was judged on arrival.
pub(crate) fn admit_call(parts: &Parts, env: &str, function: &str) -> Result<(), Failure> {
    let Some(ticket) = parts.extensions.get::<Arc<Ticket>>() else {
        return Ok(());
    };
    let judged = ticket.judge(env, Some(function));
    judged.map_err(|verdict| ticket.refuse(parts, verdict, env, function))
}

impl Control {
    /// Lets `next` serve `request` in its turn, or refuses it.
    pub async fn serve(self: &Arc<Self>, request: Request, next: Next) -> Response {
        let Some(protocol) = Protocol::of(&request) else {
            return next.run(request).await;
        };
        let (mut parts, mut body) = request.into_parts();
        let start = claim::start_of_body(protocol, &mut body).await;
        let claim = Claim::of(&self.node.state, protocol, &parts, &start);
        let function = claim::function_of(&parts).filter(|_| !claim.env.is_empty());
        let is_judged = function.is_some();
        let ticket = Arc::new(self.clone().ticket(protocol, claim, function));
        let _entered = match ticket.enter(function).await {
            Ok(entered) => entered,
            Err(verdict) => return Box::pin(ticket.refusal(&parts, body, verdict)).await,
        };
        if !is_judged {
            parts.extensions.insert(ticket.clone());
        }
        let mut response = next.run(Request::from_parts(parts, body)).await;
        if !ticket.add_advice(&mut response) {
            self.entrance.lock().served(ticket.sender, Instant::now());
        }
        response
    }

    fn hash(&self, value: impl Hash) -> u64 {
        let mut hasher = DefaultHasher::new();
        (&self.node.salt, value).hash(&mut hasher);
        hasher.finish()
    }

    fn ticket(self: Arc<Self>, protocol: Protocol, claim: Claim<'_>, function: Option<&str>) -> Ticket {
        let sender = Sender {
            queue: self.hash((!claim.has_priority).then_some(&claim.env)),
            user: self.hash((claim.user, claim.has_priority)),
            has_priority: claim.has_priority,
            function: function.filter(|_| !claim.has_priority).map(|function| self.hash(function)),
        };
        let unix_ms = self.node.state.clock.now_unix_ms().unsigned_abs();
        let allowance = self.entrance.lock().allowance(sender, unix_ms);
        Ticket { control: self, protocol, sender, allowance, env: claim.env, advice: OnceLock::new() }
    }

    fn is_held(&self, waiter: &Waiter) -> bool {
        let call = self.node.state.functions.as_ref().zip(waiter.callee.as_ref());
        call.is_some_and(|(functions, (env, function))| functions.calls.is_crowded(env, function))
    }

    /// Starts a batch of requests in each round of the scheduler, until none waits.
    async fn release(self: Arc<Self>) {
        let (mut has_more, mut are_held) = (true, false);
        while has_more {
            let began = Instant::now();
            if are_held {
                tokio::time::sleep(HELD_PAUSE).await;
            }
            for _ in 0..ROUND_REPEATS_MAX {
                round().await;
                if self.runtime.metrics().global_queue_depth() < GLOBAL_TASKS_MAX {
                    break;
                }
            }
            let mut entrance = self.entrance.lock();
            let batch = entrance.next_batch(began.elapsed(), |waiter| self.is_held(waiter));
            are_held = batch.is_empty();
            for waiter in batch {
                // A request whose client has disconnected never starts.
                let _ = waiter.waker.send(());
            }
            has_more = entrance.waiting() > 0;
        }
    }
}

/// Returns after the runtime has polled its sockets, and this thread has run the tasks that were then ready.
async fn round() {
    tokio::task::yield_now().await;
    // After `yield_now` a task may overtake others. One that wakes itself goes to the back of the queue.
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

impl Ticket {
    fn judge(&self, env: &str, function: Option<&str>) -> Result<(), Verdict> {
        let Control { node, entrance, .. } = &*self.control;
        let shed = |forecast| node.state.functions.as_ref()?.calls.shed(env, function?, forecast);
        let (request, sharing) = ((self.sender, self.allowance), (node.sharing)(&self.env));
        let bottleneck = entrance.lock().judge(request, sharing, Instant::now(), shed);
        bottleneck.map_or(Ok(()), |bottleneck| Err(Verdict { bottleneck, has_waited: false }))
    }

    /// Waits until the request may start.
    async fn enter(&self, function: Option<&str>) -> Result<Entered<'_>, Verdict> {
        self.judge(&self.env, function)?;
        let (control, arrived, mut turn) = (&self.control, Instant::now(), None);
        {
            let sharing = (control.node.sharing)(&self.env);
            let mut entrance = control.entrance.lock();
            if entrance.overflows(self.sender, sharing, arrived) {
                return Err(Verdict { bottleneck: Bottleneck::Node, has_waited: false });
            }
            entrance.enter(self.sender, arrived, || {
                let (waker, woken) = oneshot::channel();
                turn = Some(woken);
                Waiter { waker, callee: function.map(|function| (self.env.clone(), function.to_owned())) }
            });
            if entrance.waiting() == 1 {
                control.runtime.spawn(control.clone().release());
            }
        }
        let entered = Entered(self);
        if let Some(turn) = turn {
            let _ = turn.await;
            if arrived.elapsed() > JUDGE_AGAIN_AFTER {
                self.judge(&self.env, function).map_err(|verdict| Verdict { has_waited: true, ..verdict })?;
            }
            control.entrance.lock().started(self.sender, Instant::now());
        }
        Ok(entered)
    }

    fn refuse(&self, parts: &Parts, verdict: Verdict, env: &str, function: &str) -> Failure {
        let Verdict { bottleneck, has_waited } = verdict;
        let Control { node, entrance, .. } = &*self.control;
        node.refusals.count(&node.state, bottleneck, env, function);
        let advice = entrance.lock().advise(self.sender, claim::is_repetition(parts), has_waited);
        self.advice.get_or_init(|| (bottleneck, advice));
        let mut failure = refusal::failure(self.protocol, parts, bottleneck);
        if bottleneck == Bottleneck::Function {
            (node.explain)(env, function, &mut failure.message);
        }
        failure
    }

    /// Returns whether the request was refused.
    fn add_advice(&self, response: &mut Response) -> bool {
        let Some(&(bottleneck, Advice { may_retry, pause_s })) = self.advice.get() else {
            return false;
        };
        let seconds = if may_retry { RETRY_AFTER_S } else { RETRY_MUCH_LATER_S };
        let scope = match bottleneck {
            Bottleneck::Node => "node",
            Bottleneck::Function => "function",
        };
        let headers = response.headers_mut();
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static(seconds));
        if let Ok(pause) = HeaderValue::try_from(format!("{scope}={pause_s}")) {
            headers.insert(OVERLOAD, pause);
        }
        true
    }

    /// Refuses a request that no handler has seen.
    async fn refusal(&self, parts: &Parts, body: Body, verdict: Verdict) -> Response {
        let node = &self.control.node;
        refusal::discard(body, &node.state.limits).await;
        let function = claim::function_of(parts).unwrap_or_default();
        let failure = self.refuse(parts, verdict, &self.env, function);
        let mut response = refusal::respond(&node.state, self.protocol, parts, &self.env, failure);
        self.add_advice(&mut response);
        let headers = response.headers_mut();
        // The idle connections of refused phones must not keep a payment notice from connecting.
        if parts.version <= Version::HTTP_11 && (node.lacks_connections)() {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        self.0.control.entrance.lock().leave(self.0.sender);
    }
}
