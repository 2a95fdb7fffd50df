//! Spans: the recent function calls of this node, the requests that they made, and failed requests.
//!
//! Failures have their own memory, so that successful calls never push them out. A span names the function call that made it, and a
//! trace is found by following these names.

mod notes;
pub mod pauses;
mod peers;
mod refusals;
mod ring;
pub mod scans;
#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_base::policy::names;
use yunbase_base::retention;
pub use yunbase_server_proto::Span;
use yunbase_server_proto::Trace;

use self::notes::Book;
pub use self::notes::{CALL, SERVER};
pub use self::peers::{Note, Notes, SpansRequest, forget_on_peers, of_peers, refusals_of_peers, serve_peers};
pub use self::refusals::{CLIENT, CONDITION, CONNECT, NOTICE, PATH, SITE_PATH, THROWN, USER_INFO};
use self::ring::Rings;
use self::scans::Waiters;

/// The action of a function call's span.
pub const FUNCTION: &str = "function";
/// The environment under which a request is kept that failed before its own was known. The `subject` of such a span is the
/// environment that the request named.
pub const UNPLACED: &str = "";
/// The most spans in a response.
pub const SPANS_MAX: usize = 500;

/// The memory for failures, and again for all other spans: about 12,000 spans each.
const BYTES_MAX: usize = 8 << 20;
const LIFE_MS: i64 = 86_400_000;
const PAYLOAD_BYTES_MAX: usize = 4 << 10;
const MESSAGE_BYTES_MAX: usize = 1 << 10;
const NAME_BYTES_MAX: usize = 256;
/// Bounds the work of a lookup. It covers the deepest chain of function calls in both directions.
const HOPS_MAX: usize = 24;
/// Keeps a response within the size of a message between nodes, even if all its spans have payloads.
const RESPONSE_BYTES_MAX: usize = 3 << 20;
/// Failures that clients provoke and handle in their normal work.
const ROUTINE: [ErrorCode; 3] =
    [ErrorCode::AccessTokenExpired, ErrorCode::DatabaseCollectionAlreadyExist, ErrorCode::DatabaseTransactionConflict];

/// The spans of one node.
pub struct Traces {
    node: u64,
    /// The calls and requests that wait for scans.
    pub waiters: Waiters,
    failures: Mutex<Rings>,
    others: Mutex<Rings>,
    book: Book,
    /// The policies, and whether this is a development node.
    settings: OnceLock<(SharedMap, bool)>,
}

impl Traces {
    pub(crate) fn new(node: u64) -> Self {
        Self {
            node,
            waiters: Waiters::default(),
            failures: Mutex::new(Rings::new(BYTES_MAX)),
            others: Mutex::new(Rings::new(BYTES_MAX)),
            book: Book::default(),
            settings: OnceLock::new(),
        }
    }

    /// Applies the policies in `map` from now on. On a development node, environments keep events and results unless their policy
    /// says otherwise.
    pub fn configure(&self, map: SharedMap, is_development: bool) {
        self.settings.get_or_init(|| (map, is_development));
    }

    /// Whether `env` has spans. Check this before building one.
    pub fn is_on(&self, env: &str) -> bool {
        self.settings.get().is_none_or(|(map, _)| map.allows(env, names::TRACES))
    }

    /// Whether the spans of `env` hold the events and results of functions.
    pub fn keeps_payloads(&self, env: &str) -> bool {
        self.settings.get().is_some_and(|(map, is_development)| {
            let policy = map.policy(env);
            let policy = policy.filter(|policy| policy.overrides().contains_key(names::TRACE_PAYLOADS));
            policy.map_or(*is_development, |policy| policy.allows(names::TRACE_PAYLOADS))
        })
    }

    /// Records a span that ended at `now_ms` after the time `took`.
    pub fn add(&self, env: &str, mut span: Span, took: Duration, now_ms: i64) {
        if has_failed(&span) {
            self.waiters.explain(env, &mut span);
        }
        span.node = self.node;
        span.took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        span.started_at_ms = now_ms.saturating_sub_unsigned(span.took_us / 1000);
        for name in [&mut span.request_id, &mut span.call_id, &mut span.target, &mut span.subject] {
            shorten(name, NAME_BYTES_MAX);
        }
        shorten(&mut span.message, MESSAGE_BYTES_MAX);
        if self.is_development() {
            self.book.follow(env, &span, now_ms);
        }
        if !has_failed(&span) {
            return self.others.lock().push(env, Arc::new(span));
        }
        // What a failed function did is kept as long as its failure.
        let steps = match span.action == FUNCTION {
            true => self.others.lock().take_children(env, &span),
            false => Vec::new(),
        };
        let mut failures = self.failures.lock();
        for span in steps.into_iter().chain([Arc::new(span)]) {
            failures.push(env, span);
        }
    }

    /// Forgets the spans of deleted environments, also if their names are in use again.
    pub(crate) fn follow(&self, map: &ClusterMap) {
        let created_ms = |env: &str| match env == UNPLACED || map.environments.contains_key(env) {
            true => map.environments_made_at_ms.get(env).copied().unwrap_or(0),
            false => i64::MAX,
        };
        for rings in [&self.failures, &self.others] {
            rings.lock().drop_before(created_ms);
        }
        self.book.drop_before(created_ms);
    }

    /// Removes the spans of these users, and of the requests and calls that their calls made.
    pub fn forget(&self, env: &str, uids: &[String]) {
        self.book.forget(env, uids);
        let mut all = Vec::new();
        for rings in [&self.failures, &self.others] {
            rings.lock().copy_to(env, &mut all);
        }
        let is_own = |span: &Span| span.caller_kind == "user" && uids.contains(&span.caller);
        let mut calls = HashSet::new();
        for _ in 0..HOPS_MAX {
            let next = all.extract_if(.., |span| is_own(span) || calls.contains(&span.parent_id));
            let next: Vec<String> = next.map(|span| span.call_id.clone()).collect();
            if next.is_empty() {
                break;
            }
            calls.extend(next.into_iter().filter(|id| !id.is_empty()));
        }
        for rings in [&self.failures, &self.others] {
            rings.lock().remove(env, |span| is_own(span) || calls.contains(&span.parent_id));
        }
    }

    /// Frees the memory of the spans that are too old to be returned.
    pub fn expire(&self, now_ms: i64) {
        let limit_ms = |_: &str| now_ms - retention::limited_ms(LIFE_MS);
        for rings in [&self.failures, &self.others] {
            rings.lock().drop_before(limit_ms);
        }
        self.book.drop_before(limit_ms);
    }

    /// The spans that `request` asks for.
    pub fn find(&self, request: &SpansRequest, now_ms: i64) -> Trace {
        let unplaced = request.with_unplaced.then_some(UNPLACED);
        let mut all = Vec::new();
        for env in [request.env.as_str()].into_iter().chain(unplaced) {
            // Only pointers are copied under the locks.
            self.failures.lock().copy_to(env, &mut all);
            if !request.ids.is_empty() {
                self.others.lock().copy_to(env, &mut all);
            }
        }
        all.retain(|span| span.started_at_ms >= now_ms - retention::limited_ms(LIFE_MS));
        let mut found = if request.ids.is_empty() {
            all.retain(|span| has_failed(span));
            all.sort_by_key(|span| std::cmp::Reverse(span.started_at_ms));
            all
        } else {
            let mut found = connected(all, &request.ids);
            found.sort_by_key(|span| importance(span));
            found
        };
        let (count, mut bytes) = (found.len(), 0);
        found.truncate(SPANS_MAX);
        found.retain(|span| {
            bytes += ring::bytes_of(span);
            bytes <= RESPONSE_BYTES_MAX
        });
        Trace {
            omitted: u32::try_from(count - found.len()).unwrap_or(u32::MAX),
            spans: found.into_iter().map(Arc::unwrap_or_clone).collect(),
            ..Trace::default()
        }
    }
}

/// Whether a span belongs in the list of failed requests.
fn has_failed(span: &Span) -> bool {
    !span.code.is_empty() && !ROUTINE.iter().any(|code| code.as_str() == span.code)
}

/// Sorts the spans that a trace must not lose before the others.
pub fn importance(span: &Span) -> (bool, bool, i64) {
    (span.action != FUNCTION, span.code.is_empty(), span.started_at_ms)
}

/// The ids by which a span is found.
pub fn ids_of(span: &Span) -> impl Iterator<Item = &String> {
    let ids = [&span.request_id, &span.call_id, &span.parent_id];
    ids.into_iter().filter(|id| !id.is_empty())
}

/// The spans that have one of `ids`, or share an id with such a span.
fn connected(mut rest: Vec<Arc<Span>>, ids: &[String]) -> Vec<Arc<Span>> {
    let (mut found, mut wanted) = (Vec::new(), ids.iter().cloned().collect::<HashSet<_>>());
    for _ in 0..HOPS_MAX {
        let is_wanted = |span: &mut Arc<Span>| ids_of(span).any(|id| wanted.contains(id));
        let next: Vec<_> = rest.extract_if(.., is_wanted).collect();
        if next.is_empty() {
            break;
        }
        wanted = next.iter().flat_map(|span| ids_of(span)).cloned().collect();
        found.extend(next);
    }
    found
}

/// Cuts a text and marks the cut. Its memory is bounded too.
fn shorten(text: &mut String, bytes_max: usize) {
    if text.len() > bytes_max {
        *text = format!("{}…", &text[..text.floor_char_boundary(bytes_max)]);
    }
}

/// The beginning of an event or a result, as a span holds it.
pub fn payload(json: &[u8]) -> String {
    // A character that the first cut splits is removed by the second.
    let start = &json[..json.len().min(PAYLOAD_BYTES_MAX + 4)];
    let mut text = String::from_utf8_lossy(start).into_owned();
    shorten(&mut text, PAYLOAD_BYTES_MAX);
    text
}

/// A span that says only who called.
pub fn span_of(caller: &Caller) -> Span {
    let named =
        |kind: &str, name: &str| Span { caller_kind: kind.to_owned(), caller: name.to_owned(), ..Span::default() };
    match caller {
        Caller::System => named("system", ""),
        Caller::User(user) if user.is_visitor() => named("visitor", ""),
        Caller::User(user) => Span {
            openid: user.openid.clone(),
            login_type: user.login_type.as_str().to_owned(),
            ..named("user", &user.uid)
        },
        Caller::Administrator { key_id } if FunctionKeys::is_id(key_id) => named("function", ""),
        Caller::Administrator { key_id } => match key_id.strip_prefix("operator:") {
            Some(name) => named("operator", name),
            None => named("key", key_id),
        },
    }
}

/// Marks a span as failed.
pub fn fail(span: &mut Span, failure: &Failure) {
    span.code = failure.code.to_string();
    span.message.clone_from(&failure.message);
    span.kind = failure.kind().map(FailureKind::to_json).unwrap_or_default();
}
