//! Request bodies: read within limits, checked for nesting depth, and parsed only one level deep.
//!
//! Top-level members remain slices of the original text, because the signature covers exactly those bytes. This module
//! does not interpret members.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use http_body_util::BodyExt;
use serde::Deserializer as _;
use serde::de::{Error as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::ejson::depth::check_depth;
use yunbase_base::ejson::well_formed;
use yunbase_base::error_code::ErrorCode;

use crate::limits::Limits;

/// The longest that a body may take: 16 MiB at 5 KB a second.
const BODY_TIME_MAX: Duration = Duration::from_secs(3600);
/// What all bodies that have taken longer than the idle timeout may hold, so that slow senders cannot shut out the others.
const SLOW_BODIES_BYTES_MAX: usize = 64 << 20;
/// Each counts as at least this large, because it also occupies one of the node's concurrent requests.
const SLOW_BODY_BYTES_MIN: usize = 128 << 10;

static SLOW_BODIES: Semaphore = Semaphore::const_new(SLOW_BODIES_BYTES_MAX);

/// A whole body and its share of the memory for bodies, given back when dropped.
#[derive(Debug)]
pub struct HeldBody {
    /// The bytes as sent.
    pub bytes: Vec<u8>,
    _share: Option<OwnedSemaphorePermit>,
}

/// Reads a body of at most `body_bytes_max`, charging each arriving piece to `memory`. It may take long, but must not stall.
pub async fn read(mut body: Body, limits: &Limits, memory: &Arc<Semaphore>) -> Result<HeldBody, Failure> {
    let (began, idle) = (Instant::now(), limits.body_idle_timeout);
    let mut held = HeldBody { bytes: Vec::new(), _share: None };
    let mut received = 0_usize;
    let mut refusal = None;
    let mut slow_share = None;
    while let Some(frame) = timeout(idle, body.frame()).await.map_err(|_| stalled(idle))? {
        if began.elapsed() > idle {
            admit_slow(&mut slow_share, held.bytes.len(), began.elapsed())?;
        }
        let frame =
            frame.map_err(|_| Failure::new(ErrorCode::InvalidParam, "the request body is incomplete", Retry::Safe))?;
        let Ok(data) = frame.into_data() else {
            continue;
        };
        received = received.saturating_add(data.len());
        if refusal.is_none() {
            refusal = hold(&mut held, &data, limits, memory).err();
        }
        if refusal.is_some() && received > limits.body_drain_bytes_max {
            break;
        }
    }
    refusal.map_or(Ok(held), Err)
}

fn hold(held: &mut HeldBody, data: &[u8], limits: &Limits, memory: &Arc<Semaphore>) -> Result<(), Failure> {
    if held.bytes.len() + data.len() > limits.body_bytes_max {
        let message =
            format!("the body is larger than {} bytes: send fewer or smaller documents", limits.body_bytes_max);
        *held = HeldBody { bytes: Vec::new(), _share: None };
        return Err(Failure::new(ErrorCode::ExceedRequestSizeLimit, message, Retry::Never));
    }
    let permits = u32::try_from(data.len()).unwrap_or(u32::MAX);
    let Ok(share) = Arc::clone(memory).try_acquire_many_owned(permits) else {
        *held = HeldBody { bytes: Vec::new(), _share: None };
        let message = "too many request bodies are being buffered; retry later";
        return Err(Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe));
    };
    match &mut held._share {
        Some(own) => own.merge(share),
        none => *none = Some(share),
    }
    held.bytes.extend_from_slice(data);
    Ok(())
}

/// Charges the `bytes` of a body that is still arriving after `elapsed` to [`SLOW_BODIES`].
fn admit_slow(share: &mut Option<SemaphorePermit<'static>>, bytes: usize, elapsed: Duration) -> Result<(), Failure> {
    if elapsed > BODY_TIME_MAX {
        let message = format!("the body did not arrive within {} s; send less at a time", BODY_TIME_MAX.as_secs());
        return Err(Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe));
    }
    let charged = share.as_ref().map_or(0, SemaphorePermit::num_permits);
    let missing = bytes.clamp(SLOW_BODY_BYTES_MIN, SLOW_BODIES_BYTES_MAX).saturating_sub(charged);
    let more = SLOW_BODIES.try_acquire_many(u32::try_from(missing).unwrap_or(u32::MAX)).map_err(|_| {
        let message = "too many request bodies are arriving slowly; retry later";
        Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe)
    })?;
    match share {
        Some(own) => own.merge(more),
        none => *none = Some(more),
    }
    Ok(())
}

fn stalled(idle: Duration) -> Failure {
    let message = format!("no part of the body arrived for {} s; check the connection and retry", idle.as_secs_f32());
    Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe)
}

/// The top-level members of a JSON object, each with its value as sent.
#[derive(Debug)]
pub struct Members<'a> {
    entries: Vec<(Cow<'a, str>, &'a str)>,
}

impl<'a> Members<'a> {
    /// Opens the object in `bytes` one level deep.
    pub fn parse(bytes: &'a [u8], limits: &Limits) -> Result<Self, Failure> {
        let text = std::str::from_utf8(bytes)
            .map_err(|error| invalid(format!("the body is not UTF-8 at byte {}", error.valid_up_to())))?;
        check_depth(text, limits.json_depth_max).map_err(|error| invalid(error.to_string()))?;
        let mut json = serde_json::Deserializer::from_str(text);
        let entries = json
            .deserialize_map(MembersVisitor { members_max: limits.body_members_max })
            .and_then(|entries| json.end().map(|()| entries))
            .map_err(|error| invalid(format!("the body must be one JSON object: {error}")))?;
        let mut names: Vec<String> = entries.iter().map(|(name, _)| name.to_lowercase()).collect();
        names.sort_unstable();
        // Two members of one name could let the signature cover one and the action read the other.
        if let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(invalid(format!("the body contains the member `{}` twice", pair[0])));
        }
        Ok(Self { entries })
    }

    /// Members that do not come from one object: each a name and the JSON text of its value.
    pub fn from_entries(entries: Vec<(Cow<'a, str>, &'a str)>) -> Self {
        Self { entries }
    }

    /// The raw JSON text of a member.
    pub fn raw(&self, name: &str) -> Option<&'a str> {
        self.entries.iter().find(|(own, _)| own == name).map(|(_, raw)| *raw)
    }

    /// All members in the order sent.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &'a str)> {
        self.entries.iter().map(|(name, raw)| (name.as_ref(), *raw))
    }

    /// A member that should be a string; absent, `null` and every other type are `None`.
    pub fn text(&self, name: &str) -> Option<Cow<'a, str>> {
        string_of(self.raw(name)?)
    }
}

/// The value of a raw JSON string; `None` when the raw text is no string. An unpaired surrogate becomes U+FFFD.
pub fn string_of(raw: &str) -> Option<Cow<'_, str>> {
    if !raw.starts_with('"') {
        return None;
    }
    match raw.get(1..raw.len().saturating_sub(1)) {
        Some(inner) if !inner.contains('\\') => Some(Cow::Borrowed(inner)),
        _ => serde_json::from_str::<String>(&well_formed(raw)).ok().map(Cow::Owned),
    }
}

struct MembersVisitor {
    members_max: usize,
}

impl<'de> Visitor<'de> for MembersVisitor {
    type Value = Vec<(Cow<'de, str>, &'de str)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::with_capacity(16);
        while let Some(name) = map.next_key::<Name<'de>>()? {
            if entries.len() >= self.members_max {
                return Err(A::Error::custom(format!("it has more than {} members", self.members_max)));
            }
            let raw: &'de RawValue = map.next_value()?;
            entries.push((name.0, raw.get()));
        }
        Ok(entries)
    }
}

#[derive(serde::Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

fn invalid(message: String) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

#[cfg(test)]
mod tests;
