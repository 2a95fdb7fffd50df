//! The compression of the Connect protocol: gzip requests, and which responses may be compressed.

use std::collections::HashSet;
use std::io::Read as _;
use std::sync::Arc;

use axum::http::HeaderMap;
use flate2::bufread::MultiGzDecoder;
use prost_reflect::{Kind, MessageDescriptor};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_net::aside::aside;
use yunbase_net::status::status_of;

use super::REQUEST_BYTES_MAX;

/// Requests are parsed before their sender is authenticated, so a small one must not cause much work.
const RATIO_MAX: usize = 100;
/// Any request may inflate to this size.
const ALWAYS_ALLOWED_BYTES: usize = 1 << 20;
const PIECE_BYTES: usize = 32 << 10;

/// An inflated request, with its share of the memory for requests.
pub(super) struct Inflated {
    pub(super) bytes: Vec<u8>,
    _shares: Vec<OwnedSemaphorePermit>,
}

/// Whether the header `name` declares gzip. Any other encoding but `identity` is refused.
pub(super) fn is_gzip(headers: &HeaderMap, name: &str) -> Result<bool, Status> {
    let lines = headers.get_all(name).into_iter();
    let lines: Vec<_> = lines.map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
    match lines.join(", ").to_ascii_lowercase().trim() {
        "" | "identity" => Ok(false),
        "gzip" => Ok(true),
        other => Err(Status::unimplemented(format!(
            "unsupported {name} `{other:.40}`; the supported encodings are gzip and identity"
        ))),
    }
}

/// Inflates a request, and charges it to `memory`.
pub(super) fn inflate(compressed: &[u8], memory: &Arc<Semaphore>) -> Result<Inflated, Status> {
    let by_ratio = compressed.len().saturating_mul(RATIO_MAX);
    let bytes_max = by_ratio.clamp(ALWAYS_ALLOWED_BYTES, REQUEST_BYTES_MAX);
    aside(by_ratio, || inflate_within(compressed, bytes_max, memory)).map_err(|failure| status_of(failure, ""))
}

fn inflate_within(compressed: &[u8], bytes_max: usize, memory: &Arc<Semaphore>) -> Result<Inflated, Failure> {
    let mut decoder = MultiGzDecoder::new(compressed);
    let (mut bytes, mut shares) = (Vec::new(), Vec::new());
    loop {
        let mut piece = decoder.by_ref().take(PIECE_BYTES as u64);
        let read = piece.read_to_end(&mut bytes).map_err(|error| {
            let message = format!("the request is not valid gzip: {error}");
            Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
        })?;
        if read == 0 {
            return Ok(Inflated { bytes, _shares: shares });
        }
        if bytes.len() > bytes_max {
            let message = format!(
                "the request inflates to more than {bytes_max} bytes; send less, or send up to {REQUEST_BYTES_MAX} bytes uncompressed"
            );
            let code = ErrorCode::ExceedRequestSizeLimit;
            return Err(Failure::new(code, message, Retry::Never));
        }
        let share = memory.clone().try_acquire_many_owned(read as u32);
        shares.push(share.map_err(|_| {
            let message = "too many request bodies are being buffered; retry later";
            Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe)
        })?);
    }
}

/// Whether the name of a field, at any depth, suggests that `message` carries a credential.
pub(super) fn has_credential(message: &MessageDescriptor) -> bool {
    let (mut waiting, mut seen) = (vec![message.clone()], HashSet::new());
    while let Some(message) = waiting.pop() {
        if message.is_map_entry() || !seen.insert(message.full_name().to_owned()) {
            continue;
        }
        for field in message.fields() {
            let last_word = field.name().rsplit('_').next().unwrap_or_default();
            match (field.kind(), last_word) {
                // The variables of functions often hold the keys of other services.
                (_, "variables") => return true,
                (Kind::String, "token" | "secret" | "password" | "key") => return true,
                (Kind::Message(inner), _) => waiting.push(inner),
                _ => {}
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::super::JsonApi;

    #[test]
    fn responses_with_credentials_are_not_compressed() {
        let api = JsonApi::new().unwrap();
        let is_compressed = |method: &str| {
            let path = format!("/yunbase.v1.{method}");
            assert!(api.methods.contains_key(&path), "{method}");
            !api.with_credentials.contains(&path)
        };
        for method in [
            "Operators/SignIn",
            "Operators/Refresh",
            "Cluster/CreateKey",
            "Cluster/JoinToken",
            "Auth/CreateTicketKey",
            "Functions/Describe",
        ] {
            assert!(!is_compressed(method), "{method}");
        }
        for method in ["Data/Execute", "Auth/ListUsers", "Insight/Series"] {
            assert!(is_compressed(method), "{method}");
        }
    }
}
