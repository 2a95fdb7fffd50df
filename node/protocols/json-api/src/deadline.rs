//! The deadline that a client sets with `Connect-Timeout-Ms`.

use std::time::Duration;

use axum::http::HeaderMap;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

const HEADER: &str = "connect-timeout-ms";
/// As the protocol specifies.
const DIGITS_MAX: usize = 10;

/// When a call must end; `None` if it has no timeout.
#[derive(Clone, Copy)]
pub(super) struct Deadline(Option<Instant>);

impl Deadline {
    pub(super) fn of(headers: &HeaderMap) -> Result<Self, Status> {
        let Some(value) = headers.get(HEADER) else {
            return Ok(Self(None));
        };
        let is_number = |text: &&str| text.len() <= DIGITS_MAX && text.bytes().all(|one| one.is_ascii_digit());
        let text = value.to_str().ok().filter(is_number);
        let ms = text.and_then(|text| text.parse().ok()).ok_or_else(|| {
            Status::invalid_argument(format!(
                "`{HEADER}` must be a number of milliseconds with at most {DIGITS_MAX} digits"
            ))
        })?;
        Ok(Self(Some(Instant::now() + Duration::from_millis(ms))))
    }

    /// The outcome of `work`, which is abandoned at the deadline, as it is when a client disconnects.
    pub(super) async fn bound<T>(self, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let exceeded = || {
            Status::deadline_exceeded(format!(
                "the call did not end within `{HEADER}`; if it was a write, it may or may not have been applied"
            ))
        };
        match self.0 {
            None => work.await,
            // Work that is always ready would never time out.
            Some(at) if at <= Instant::now() => Err(exceeded()),
            Some(at) => timeout_at(at, work).await.unwrap_or_else(|_| Err(exceeded())),
        }
    }
}
