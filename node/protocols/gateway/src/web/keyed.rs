//! Makes a database write with an `Idempotency-Key` header take effect once, on whichever nodes it is retried.

use axum::http::request::Parts;
use yunbase_base::call::{Call, CallFuture, Execute, Failure, Retry, SessionSequence};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::repetition;
use yunbase_net::body::Members;

use crate::bearer::Identity;

/// Gives the write of one request its exactly-once name.
pub(super) struct Keyed<E> {
    pub(super) inner: E,
    pub(super) name: Option<SessionSequence>,
    pub(super) age_ms: Option<u64>,
}

impl<E: Execute> Execute for Keyed<E> {
    fn execute(&self, mut call: Call) -> CallFuture {
        if !call.op.is_read() {
            call.session = self.name;
        }
        match self.age_ms {
            None => self.inner.execute(call),
            age_ms => Box::pin(repetition::scope(age_ms, self.inner.execute(call))),
        }
    }
}

/// How long ago the client first sent a request that it now repeats.
pub(super) fn age_of(parts: &Parts) -> Result<Option<u64>, Failure> {
    let age_ms = parts.headers.get("x-yunbase-age").map(|value| value.to_str().unwrap_or_default().parse());
    age_ms.transpose().map_err(|_| {
        let message = "the header `X-Yunbase-Age` is not a number of milliseconds; correct or omit it";
        Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
    })
}

/// The name of a request with a key. It covers the caller and the request, so that a key which another user has chosen
/// too, or which is used again for another write, never returns the wrong outcome.
pub(super) fn name_of(parts: &Parts, identity: &Identity, members: &Members<'_>) -> Option<SessionSequence> {
    let key = parts.headers.get("idempotency-key")?;
    if key.is_empty() {
        return None;
    }
    let mut hasher = blake3::Hasher::new();
    let mut add = |field: &[u8]| {
        hasher.update(&(field.len() as u64).to_be_bytes()).update(field);
    };
    add(key.as_bytes());
    add(identity.env.as_bytes());
    add(identity.name().as_bytes());
    // The token may be renewed between two attempts.
    for (name, value) in members.iter().filter(|(name, _)| *name != "access_token") {
        add(name.as_bytes());
        add(value.as_bytes());
    }
    let hash = u64::from_be_bytes(*hasher.finalize().as_bytes().first_chunk()?);
    Some(SessionSequence::of_key(hash))
}
