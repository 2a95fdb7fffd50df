//! Reads the server-sent events of a provider, and passes each on whole.
//!
//! A stream that fails ends with an event that has an `error` and no `choices`, on which every SDK throws. Closing the connection
//! would not do: some SDKs take that for the end of the answer.

use bytes::{Bytes, BytesMut};
use futures::Stream;
use http::StatusCode;
use http_body_util::BodyExt as _;
use serde_json::{Value, json};
use tokio::time::timeout;
use yunbase_base::call::Failure;
use yunbase_proxy::BoxError;

use super::{Charge, Source, reason};

/// Events have a few hundred bytes, or a whole tool call.
const LINE_BYTES_MAX: usize = 256 << 10;
const DONE: &str = "data: [DONE]\n\n";
/// Keeps the connections on the way open. Clients ignore it.
const COMMENT: &[u8] = b":\n\n";
/// What providers call the events that only keep a connection open.
const PINGS: [&str; 4] = ["ping", "heartbeat", "keepalive", "keep-alive"];

struct Events<B> {
    body: B,
    source: Source,
    charge: Charge,
    /// The beginning of a line.
    unread: BytesMut,
    /// Whether a choice has had its `finish_reason`. Some providers send no `[DONE]` after it.
    is_finished: bool,
    /// Whether the `event` field of the current event names a ping.
    is_in_ping: bool,
    /// Whether the caller gets the event that has the usage and no choice.
    wants_usage: bool,
}

/// The events of `body`, which end with `[DONE]` or with an error.
pub(super) fn checked<B>(
    body: B,
    source: Source,
    charge: Charge,
    wants_usage: bool,
) -> impl Stream<Item = Result<Bytes, BoxError>>
where
    B: axum::body::HttpBody<Data = Bytes> + Unpin,
{
    let events =
        Events { body, source, charge, unread: BytesMut::new(), is_finished: false, is_in_ping: false, wants_usage };
    futures::stream::unfold(Some(events), |events| async move {
        let (mut events, mut out) = (events?, Vec::new());
        let is_open = events.fill(&mut out).await.unwrap_or_else(|failure| {
            let Failure { code, message, .. } = failure;
            let event = json!({
                "code": code, "message": message, "requestId": events.charge.scope.request_id,
                "error": { "code": code, "message": message },
            });
            out.extend_from_slice(format!("data: {event}\n\n").as_bytes());
            false
        });
        Some((Ok(out.into()), is_open.then_some(events)))
    })
}

impl<B: axum::body::HttpBody<Data = Bytes> + Unpin> Events<B> {
    /// Adds the next events to `out`, and returns whether more follow.
    async fn fill(&mut self, out: &mut Vec<u8>) -> Result<bool, Failure> {
        while out.is_empty() {
            let upstream = self.source.upstream();
            let frame = timeout(upstream.idle_max, self.body.frame()).await;
            let frame = frame.map_err(|_| upstream.timed_out(upstream.idle_max))?;
            if !self.charge.is_current() {
                return Err(upstream.failed("is no longer available: its environment was deleted"));
            }
            let piece = frame.and_then(Result::ok).map(|frame| frame.into_data().unwrap_or_default());
            self.unread.extend_from_slice(piece.as_deref().unwrap_or(b"\n"));
            while let Some(end) = memchr::memchr(b'\n', &self.unread) {
                let line = self.unread.split_to(end + 1);
                match self.take(line.trim_ascii(), out) {
                    Ok(true) => {}
                    // The connection has closed in the middle of this line.
                    Err(_) if piece.is_none() => {}
                    ended => return ended,
                }
            }
            let upstream = self.source.upstream();
            match piece {
                None if self.is_finished => return self.take(DONE.trim().as_bytes(), out),
                None => {
                    return Err(upstream.failed("closed the connection before the end of its answer"));
                }
                Some(_) if self.unread.len() > LINE_BYTES_MAX => {
                    return Err(upstream.failed(&format!("sent an event of more than {LINE_BYTES_MAX} bytes")));
                }
                Some(_) => {}
            }
        }
        Ok(true)
    }

    /// Passes one line on, and returns whether more follow.
    fn take(&mut self, line: &[u8], out: &mut Vec<u8>) -> Result<bool, Failure> {
        if line.starts_with(b":") {
            out.extend_from_slice(COMMENT);
        } else if line.is_empty() {
            self.is_in_ping = false;
        } else if let Some(name) = line.strip_prefix(b"event:") {
            self.is_in_ping = names_ping(name.trim_ascii());
        }
        // llama.cpp has also sent its errors in a field of that name.
        let data = line.strip_prefix(b"data:").or_else(|| line.strip_prefix(b"error:"));
        let data = data.unwrap_or_default().trim_ascii();
        if data == b"[DONE]" {
            out.extend_from_slice(DONE.as_bytes());
            return Ok(false);
        }
        if data.is_empty() {
            return Ok(true);
        }
        let event: Value = serde_json::from_slice(data).unwrap_or_default();
        self.charge.tally.observe(&event, "delta");
        let has_usage = event["usage"].is_object();
        match event["choices"].as_array() {
            _ if reason::is_error(&event) => {
                return Err(self.source.refusal(StatusCode::OK, &event));
            }
            Some(choices) if choices.is_empty() && has_usage && !self.wants_usage => {}
            Some(choices) => {
                let has_reason = |choice: &Value| choice["finish_reason"].as_str().is_some_and(|why| !why.is_empty());
                self.is_finished |= choices.iter().any(has_reason);
                out.extend_from_slice(&[b"data: ", data, b"\n\n"].concat());
            }
            None if has_usage => {}
            None if self.is_in_ping || names_ping(data) || is_ping(&event) => {
                out.extend_from_slice(COMMENT);
            }
            None => return Err(self.source.refusal(StatusCode::OK, &reason::parse(data))),
        }
        Ok(true)
    }
}

fn names_ping(name: &[u8]) -> bool {
    PINGS.iter().any(|ping| name.eq_ignore_ascii_case(ping.as_bytes()))
}

fn is_ping(event: &Value) -> bool {
    let names = ["type", "event", "object"].map(|member| event[member].as_str());
    *event == json!({}) || names.into_iter().flatten().map(str::as_bytes).any(names_ping)
}
