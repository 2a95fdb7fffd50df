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

use super::{Charge, Source};

/// Events have a few hundred bytes, or a whole tool call.
const LINE_BYTES_MAX: usize = 256 << 10;
const DONE: &str = "data: [DONE]\n\n";

struct Events<B> {
    body: B,
    source: Source,
    charge: Charge,
    /// The beginning of a line.
    unread: BytesMut,
    /// Whether a choice has had its `finish_reason`. Some providers send no `[DONE]` after it.
    is_finished: bool,
}

/// The events of `body`, which end with `[DONE]` or with an error.
pub(super) fn checked<B>(
    body: B,
    source: Source,
    charge: Charge,
) -> impl Stream<Item = Result<Bytes, BoxError>>
where
    B: axum::body::HttpBody<Data = Bytes> + Unpin,
{
    let events = Events {
        body,
        source,
        charge,
        unread: BytesMut::new(),
        is_finished: false,
    };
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
            let piece = frame
                .and_then(Result::ok)
                .map(|frame| frame.into_data().unwrap_or_default());
            self.unread
                .extend_from_slice(piece.as_deref().unwrap_or(b"\n"));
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
                    return Err(
                        upstream.failed("closed the connection before the end of its answer")
                    );
                }
                Some(_) if self.unread.len() > LINE_BYTES_MAX => {
                    return Err(upstream.failed(&format!(
                        "sent an event of more than {LINE_BYTES_MAX} bytes"
                    )));
                }
                Some(_) => {}
            }
        }
        Ok(true)
    }

    /// Passes one line on, and returns whether more follow.
    fn take(&mut self, line: &[u8], out: &mut Vec<u8>) -> Result<bool, Failure> {
        // A comment keeps the connections on the way open.
        if line.starts_with(b":") {
            out.extend_from_slice(b":\n\n");
        }
        // llama.cpp has also sent its errors in a field of that name.
        let data = line
            .strip_prefix(b"data:")
            .or_else(|| line.strip_prefix(b"error:"));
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
        match event["choices"].as_array() {
            Some(choices) if event["error"].is_null() => {
                let has_reason = |choice: &Value| {
                    choice["finish_reason"]
                        .as_str()
                        .is_some_and(|why| !why.is_empty())
                };
                self.is_finished |= choices.iter().any(has_reason);
                out.extend_from_slice(&[b"data: ", data, b"\n\n"].concat());
            }
            None if event["usage"].is_object() && event["error"].is_null() => {}
            _ => return Err(self.source.refusal(StatusCode::OK, &event)),
        }
        Ok(true)
    }
}
