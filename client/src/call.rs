//! The retry loop for storage and function requests. It tries the preferred endpoint, then the others, until a
//! response, a permanent error or the deadline.

use std::future::Future;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::auth;
use crate::client::Client;
use crate::decision::{Class, Next, decide};
use crate::error::{Error, ErrorKind, Result};
use crate::retry;

/// The retry policy of a request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call {
    /// Name of the service, such as `Storage`.
    service: &'static str,
    method: &'static str,
    class: Class,
    deadline: Duration,
    content_bytes: usize,
    is_long_running: bool,
}

impl Call {
    /// An idempotent request.
    pub(crate) fn repeatable(service: &'static str, method: &'static str, deadline: Duration) -> Self {
        Self { service, method, class: Class::Repeatable, deadline, content_bytes: 0, is_long_running: false }
    }

    /// A request that is not retried if it may have arrived.
    pub(crate) fn once(service: &'static str, method: &'static str, deadline: Duration) -> Self {
        Self { class: Class::Once, ..Self::repeatable(service, method, deadline) }
    }

    /// Timeout of one attempt, which leaves time to fail over from an unresponsive node. Uploads (the link may be slow),
    /// long-running requests and requests that cannot be retried get the whole deadline.
    fn attempt_max(&self) -> Duration {
        match self.class {
            Class::Repeatable if self.content_bytes == 0 && !self.is_long_running => self.deadline / 2,
            _ => self.deadline,
        }
    }

    /// Sets the size counted against the in-flight limit.
    pub(crate) fn with_content_bytes(self, content_bytes: usize) -> Self {
        Self { content_bytes, ..self }
    }

    /// Raises the deadline to at least `deadline_min`.
    pub(crate) fn within(self, deadline_min: Duration) -> Self {
        Self { deadline: self.deadline.max(deadline_min), ..self }
    }

    /// Marks a long-running request: only a connection failure, not silence, indicates a dead node.
    pub(crate) fn long_running(self) -> Self {
        Self { is_long_running: true, ..self }
    }
}

/// Retry state of a request.
#[derive(Default)]
struct Progress {
    /// The endpoint of the attempt in flight.
    sent_to: Option<usize>,
    /// Why the last attempt failed.
    last: Option<Error>,
}

impl Client {
    /// Sends `message` with `send`, retrying as `call` allows.
    pub(crate) async fn call<Q, A, F>(
        &self,
        call: Call,
        message: Q,
        send: impl Fn(Channel, Request<Q>) -> F,
    ) -> Result<A>
    where
        Q: Clone,
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let _admitted = self.core().admit_content(call.content_bytes).await;
        let mut progress = Progress::default();
        let attempts = self.attempts(call, message, send, &mut progress);
        let tried = tokio::time::timeout(call.deadline, attempts).await;
        tried.unwrap_or_else(|_| {
            if let Some(silent) = progress.sent_to {
                self.core().endpoints.leave(silent);
            }
            let unknown = call.class == Class::Once && progress.sent_to.is_some();
            Err(deadline_error(call.deadline, &progress).with_unknown(unknown))
        })
    }

    async fn attempts<Q, A, F>(
        &self,
        call: Call,
        message: Q,
        send: impl Fn(Channel, Request<Q>) -> F,
        progress: &mut Progress,
    ) -> Result<A>
    where
        Q: Clone,
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let endpoints = &self.core().endpoints;
        let began = tokio::time::Instant::now();
        for attempt in 0_u32.. {
            let pause = retry::pause(attempt, endpoints.len(), &mut rand::rng());
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            let endpoint = endpoints.pick_responsive().await;
            let connecting = endpoints.get(endpoint).files();
            let connected = tokio::time::timeout(call.attempt_max(), connecting).await;
            let channel = match connected.unwrap_or_else(|_| Err(Status::unavailable("connection timed out"))) {
                Ok(channel) => channel,
                Err(status) => {
                    let reason = format!("{}: {}", endpoints.get(endpoint).uri, status.message());
                    if status.code() == Code::PermissionDenied {
                        return Err(Error::new(ErrorKind::Unauthenticated, "UNAUTHENTICATED", reason));
                    }
                    endpoints.leave(endpoint);
                    progress.last = Some(self.core().allow_retry(Error::unavailable(reason), began)?);
                    continue;
                }
            };
            let request = self.signed(call, message.clone())?;
            progress.sent_to = Some(endpoint);
            let sending = send(channel, request);
            let answer = tokio::time::timeout(call.attempt_max(), sending).await;
            progress.sent_to = None;
            let next = match answer {
                Ok(Ok(answer)) => return Ok(answer.into_inner()),
                Ok(Err(status)) => decide(call.class, &status),
                Err(_) => {
                    let uri = &endpoints.get(endpoint).uri;
                    let silent = Error::unavailable(format!("{uri} is not responding"));
                    match call.class {
                        Class::Repeatable => Next::Again(silent),
                        Class::Once => Next::Fail(silent.with_unknown(true)),
                    }
                }
            };
            match next {
                Next::Fail(error) => {
                    if error.kind() == ErrorKind::Unavailable {
                        endpoints.leave(endpoint);
                    }
                    return Err(error);
                }
                Next::Again(because) => {
                    tracing::debug!(%because, attempt, call.method, "retrying request");
                    endpoints.leave(endpoint);
                    progress.last = Some(self.core().allow_retry(because, began)?);
                }
            }
        }
        Err(Error::unavailable("gave up after the maximum number of attempts"))
    }

    fn signed<Q>(&self, call: Call, message: Q) -> Result<Request<Q>> {
        let mut request = Request::new(message);
        if let Some(credentials) = &self.core().credentials {
            let now_s = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
            let method = format!("/yunbase.v1.{}/{}", call.service, call.method);
            let value = credentials.authorization(&method, now_s, &auth::nonce());
            let value = value
                .parse()
                .map_err(|_| Error::invalid("the credentials contain characters that are not allowed in a header"))?;
            request.metadata_mut().insert("authorization", value);
        }
        Ok(request)
    }
}

fn deadline_error(deadline: Duration, progress: &Progress) -> Error {
    match &progress.last {
        // No attempt is in flight, so report the last failure rather than a timeout.
        Some(last) if progress.sent_to.is_none() => {
            let message = format!("{} (tried for {deadline:?})", last.message());
            Error::new(ErrorKind::Unavailable, last.code().to_owned(), message)
        }
        last => {
            let before =
                last.as_ref().map_or_else(String::new, |error| format!("; previous error: {}", error.message()));
            let message = format!("no response within {deadline:?}{before}");
            Error::new(ErrorKind::DeadlineExceeded, "DEADLINE_EXCEEDED", message)
        }
    }
}
