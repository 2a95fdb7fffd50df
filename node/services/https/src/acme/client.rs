//! The HTTP client for the ACME authority, and what its errors mean.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, header};
use http_body_util::{BodyExt as _, Full, Limited};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient, Problem};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::Value;
use yunbase_base::clock::now_ms;
use yunbase_outbound::{ClientBuilder, client_config, public_client_config};

use super::schedule::RETRY_AFTER_MS_MAX;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest response is a certificate chain of a few kilobytes.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// RFC 8555 requires one.
const USER_AGENT: &str = concat!("yunbase/", env!("CARGO_PKG_VERSION"));

#[derive(Clone)]
pub(super) struct Client(yunbase_outbound::Client<BodyWrapper<Bytes>>);

impl Client {
    /// Trusts the authorities in `ca_file`, or those of the system.
    pub(super) fn new(ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let config = match ca_file {
            None => public_client_config()?,
            Some(path) => client_config(
                roots_in(path).with_context(|| format!("failed to load acme_ca_file {}", path.display()))?,
            )?,
        };
        let mut client = ClientBuilder::new(config);
        client.https_only = true;
        // Requests are hours apart.
        client.http.pool_max_idle_per_host(0);
        Ok(Self(client.build()))
    }

    /// Fetches a resource that needs no account. Also returns the time in its `Retry-After` header.
    pub(super) async fn get_json(&self, url: &str) -> anyhow::Result<(Value, Option<i64>)> {
        let response = self.send(Request::get(url).body(BodyWrapper::default())?).await?;
        let status = response.status();
        anyhow::ensure!(status.is_success(), "{url} answered {status}");
        let retry_after_ms = parse_retry_after(response.headers(), now_ms());
        Ok((serde_json::from_slice(response.body())?, retry_after_ms))
    }

    /// Returns a response only if it is a success or the authority's refusal of this request.
    async fn send(&self, mut request: Request<BodyWrapper<Bytes>>) -> Result<Response<Bytes>, Error> {
        let agent = HeaderValue::from_static(USER_AGENT);
        request.headers_mut().insert(header::USER_AGENT, agent);
        let exchange = tokio::time::timeout(REQUEST_TIMEOUT, async {
            let (head, body) = self.0.request(request).await?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await;
            anyhow::Ok((head, body.map_err(anyhow::Error::from_boxed)?.to_bytes()))
        });
        let exchanged = exchange.await.context("timed out").flatten();
        let (mut head, body) = exchanged.map_err(|error| Unavailable {
            message: format!("no response from the authority: {error:#}"),
            status: None,
            retry_after_ms: None,
        })?;
        let (status, now_ms) = (head.status, now_ms());
        let retry_after_ms = parse_retry_after(&head.headers, now_ms);
        let problem = serde_json::from_slice::<Problem>(&body).ok();
        let is_refusal = status.is_client_error()
            && status != StatusCode::TOO_MANY_REQUESTS
            && problem.as_ref().is_some_and(|one| !has_type(one, "rateLimited"));
        if !status.is_success() && !is_refusal {
            let detail = problem.map_or_else(String::new, |problem| format!(": {problem}"));
            let message = format!("the authority answered {status}{detail}");
            return Err(Unavailable { message, status: Some(status), retry_after_ms }.into());
        }
        if let Some(time) = retry_after_ms {
            // The library panics on a delay that overflows its clock.
            head.headers.insert(header::RETRY_AFTER, ((time - now_ms) / 1000).into());
        }
        Ok(Response::from_parts(head, body))
    }
}

fn roots_in(path: &Path) -> anyhow::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(path)? {
        roots.add(certificate?)?;
    }
    anyhow::ensure!(!roots.is_empty(), "there is no PEM certificate");
    Ok(roots)
}

impl HttpClient for Client {
    fn request(&self, request: Request<BodyWrapper<Bytes>>) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let client = self.clone();
        Box::pin(async move { Ok(client.send(request).await?.map(Full::new).into()) })
    }
}

/// The time in a `Retry-After` header, which has either seconds or a date.
fn parse_retry_after(headers: &HeaderMap, now_ms: i64) -> Option<i64> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    let delay_ms = match text.parse::<u64>() {
        Ok(seconds) => i64::try_from(seconds.saturating_mul(1000)).unwrap_or(i64::MAX),
        Err(_) => {
            let date = httpdate::parse_http_date(text).ok()?;
            bson::DateTime::from_system_time(date).timestamp_millis() - now_ms
        }
    };
    Some(now_ms + delay_ms.clamp(0, RETRY_AFTER_MS_MAX))
}

/// A failed request that may succeed later. The library's own errors lack the headers.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct Unavailable {
    message: String,
    status: Option<StatusCode>,
    retry_after_ms: Option<i64>,
}

impl From<Unavailable> for Error {
    fn from(error: Unavailable) -> Self {
        Self::Other(Box::new(error))
    }
}

fn unavailable(error: &anyhow::Error) -> Option<&Unavailable> {
    match error.downcast_ref::<Error>()? {
        Error::Other(other) => other.downcast_ref(),
        _ => None,
    }
}

/// The time until which the authority has asked to wait.
pub(super) fn retry_after_of(error: &anyhow::Error) -> Option<i64> {
    if let Some(Error::Timeout(Some(next_poll))) = error.downcast_ref() {
        let delay = next_poll.saturating_duration_since(Instant::now());
        return Some(now_ms() + delay.as_millis() as i64);
    }
    unavailable(error)?.retry_after_ms
}

/// Whether a different request would fail as well. Status 500 can be the result of what was sent.
pub(super) fn is_busy(error: &anyhow::Error) -> bool {
    unavailable(error)
        .is_some_and(|error| error.retry_after_ms.is_some() || error.status != Some(StatusCode::INTERNAL_SERVER_ERROR))
}

/// The authority's reason, if it has refused the request.
pub(super) fn problem_of(error: &anyhow::Error) -> Option<&Problem> {
    match error.downcast_ref::<Error>()? {
        Error::Api(problem) => Some(problem),
        _ => None,
    }
}

/// Whether the authority has refused the request with the error type `name` of RFC 8555.
pub(super) fn is_problem(error: &anyhow::Error, name: &str) -> bool {
    problem_of(error).is_some_and(|problem| has_type(problem, name))
}

fn has_type(problem: &Problem, name: &str) -> bool {
    let urn = problem.r#type.as_deref().unwrap_or_default();
    urn.strip_prefix("urn:ietf:params:acme:error:") == Some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date_within_a_week() {
        for (text, expected) in [
            ("86400", Some(86_405_000)),
            ("Fri, 02 Jan 1970 00:00:00 GMT", Some(86_400_000)),
            ("Thu, 01 Jan 1970 00:00:00 GMT", Some(5000)),
            ("18446744073709551615", Some(604_805_000)),
            ("-1", None),
            ("", None),
        ] {
            let headers = HeaderMap::from_iter([(header::RETRY_AFTER, HeaderValue::from_static(text))]);
            assert_eq!(parse_retry_after(&headers, 5000), expected, "{text}");
        }
    }
}
