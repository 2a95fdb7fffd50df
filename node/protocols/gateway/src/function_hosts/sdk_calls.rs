//! Tells an SDK's `POST` to `/admin` or `/web` from one for a web app's page of that name. In doubt, it is an SDK's.

use std::time::Duration;

use axum::body::Body;
use axum::http::request::Parts;
use futures::{StreamExt as _, stream};
use serde::Deserialize;
use serde_json::Value;
use yunbase_net::head;

use crate::form;
use crate::streams::SDK_VERSION;

/// How much of a body is inspected. It is held outside the gateway's budget for bodies.
const START_BYTES_MAX: usize = 64 << 10;
/// How long that part may take to arrive.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// What the names of the node's actions begin with.
const ACTION_PREFIXES: [&str; 5] = ["auth.", "database.", "functions.", "storage.", "wx."];
/// Only calls to WeChat are sent as forms.
const FORM_ACTION: &[u8] = b"name=\"action\"\r\n\r\nwx.";

/// Whether the request is for the node. Afterwards `body` still yields all its bytes.
pub(super) async fn is_sdk_call(parts: &Parts, body: &mut Body) -> bool {
    let authorization = head::text(&parts.headers, "authorization").unwrap_or_default();
    if parts.headers.contains_key(SDK_VERSION) || authorization.starts_with("TC3-") {
        return true;
    }
    let Some(start) = peek(body).await else {
        return true;
    };
    match form::boundary(&parts.headers) {
        Some(_) => memchr::memmem::find(&start, FORM_ACTION).is_some(),
        None => may_name_action(&start),
    }
}

/// The beginning of `body`, or `None` if it has failed or not begun in time.
async fn peek(body: &mut Body) -> Option<bytes::Bytes> {
    let mut rest = std::mem::take(body).into_data_stream().fuse();
    let mut start = Vec::new();
    let read = async {
        while start.len() <= START_BYTES_MAX
            && let Some(piece) = rest.next().await
        {
            start.extend_from_slice(&piece?);
        }
        Ok::<(), axum::Error>(())
    };
    let (is_known, error) = match tokio::time::timeout(START_TIMEOUT, read).await {
        Ok(outcome) => (outcome.is_ok(), outcome.err()),
        Err(_) => (!start.is_empty(), None),
    };
    let start = bytes::Bytes::from(start);
    let taken = [Ok(start.clone())].into_iter().chain(error.map(Err));
    *body = match rest.is_done() {
        true => start.clone().into(),
        false => Body::from_stream(stream::iter(taken).chain(rest)),
    };
    is_known.then_some(start)
}

fn may_name_action(start: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Call {
        #[serde(default)]
        action: Value,
    }
    let is_known = |action: &str| ACTION_PREFIXES.iter().any(|prefix| action.starts_with(prefix));
    let start = &start[..start.len().min(START_BYTES_MAX)];
    start.trim_ascii_start().starts_with(b"{")
        && match serde_json::from_slice::<Call>(start) {
            Ok(call) => call.action.as_str().is_some_and(is_known),
            // The action may follow, and with it a token that no function may see.
            Err(_) => true,
        }
}
