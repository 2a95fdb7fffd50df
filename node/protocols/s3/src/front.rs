//! The layer in front of `s3s`: request ids, the concurrency limit, checks that run before the body is read, and body
//! limits.
//!
//! It rejects version 2 signatures in a header, which `s3s` enables together with those in a URL; signatures that do not
//! cover the requested operation (`signed`); and STS requests, whose bodies `s3s` reads before authentication.
//! Form uploads bypass `s3s` (`form`).

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Response, StatusCode, header};
use futures::{FutureExt as _, StreamExt as _};
use s3s::{HttpRequest, HttpResponse, S3Error, S3Result, s3_error};
use tokio::sync::{Semaphore, SemaphorePermit};
use yunbase_base::call::Failure;
use yunbase_base::identity::random_id;
use yunbase_files::caching::make_private;
use yunbase_files::transfer::part_head::boundary_of;

use crate::arrival::{Arrival, ArrivingBody, Timeouts};
use crate::auth::RequestId;
use crate::chunks::Chunks;
use crate::headers::text;
use crate::limits::{DRAIN_TIME_MAX, DRAINED_BYTES_MAX, REQUESTS_MAX, XML_BODY_TIME_MAX};
use crate::operations::Target;
use crate::query::Query;
use crate::state::S3Service;
use crate::{gate, server, signed, xml};

/// S3 clients show this header in error messages.
const REQUEST_ID: &str = "x-amz-request-id";
/// The only scheme accepted in `Authorization`.
const SIGNATURE_V4: &[u8] = b"AWS4-HMAC-SHA256";
/// The credential scope suffix of an STS signature.
const STS: &[u8] = b"/sts/aws4_request";
/// Proxies and CDNs add at least one of these to a request.
const PROXY_HEADERS: [&str; 4] = ["forwarded", "via", "x-forwarded-for", "x-real-ip"];

/// The outermost layer.
pub(super) struct Front {
    service: S3Service,
    protocol: s3s::service::S3Service,
    requests: Semaphore,
    timeouts: Timeouts,
}

impl Front {
    pub(super) fn new(service: S3Service, timeouts: Timeouts) -> Self {
        Self { protocol: server::protocol(service.clone()), service, requests: Semaphore::new(REQUESTS_MAX), timeouts }
    }

    /// Handles one request.
    async fn pass(&self, request: Request, request_id: &str) -> S3Result<HttpResponse> {
        let (mut parts, body) = request.into_parts();
        if is_form(&parts) {
            return self.pass_form(&parts, body, request_id).await;
        }
        check(&mut parts)?;
        let is_xml = xml::is_xml(&parts.method, &parts.uri);
        // `s3s` reports this as an internal error. The caller is unauthenticated, so take no permit.
        if is_xml && xml::is_too_large(&parts.headers) {
            let read = drain(body, DRAINED_BYTES_MAX);
            let _ = tokio::time::timeout(DRAIN_TIME_MAX, read).await;
            return Err(xml::too_large());
        }
        let _permit = self.permit()?;
        let arrival = Arrival::default();
        parts.extensions.insert(RequestId(request_id.to_owned()));
        parts.extensions.insert(arrival.clone());
        let chunks = text(&parts.headers, "x-amz-content-sha256").and_then(Chunks::of);
        let timeouts = match is_xml {
            true => Timeouts { whole: self.timeouts.whole.min(XML_BODY_TIME_MAX), ..self.timeouts },
            false => self.timeouts,
        };
        let body = ArrivingBody::new(body, chunks, arrival.clone(), timeouts);
        let request = HttpRequest::from_parts(parts, s3s::Body::http_body_unsync(body));
        call(&self.protocol, request).await
    }

    async fn pass_form(&self, parts: &Parts, body: Body, id: &str) -> S3Result<HttpResponse> {
        let query = parts.uri.query().unwrap_or_default();
        let ((Target::Bucket, Some(bucket)), "") = (gate::target(&parts.uri), query) else {
            return Err(s3_error!(NotImplemented, "a form must be posted to /bucket, without a key or a query"));
        };
        let boundary = text(&parts.headers, "content-type").and_then(boundary_of);
        let boundary = boundary.ok_or_else(|| {
            s3_error!(MalformedPOSTRequest, "the Content-Type of a form must be multipart/form-data with a boundary")
        })?;
        let arrival = Arrival::default();
        let body = ArrivingBody::new(body, None, arrival.clone(), self.timeouts);
        let body = s3s::Body::http_body_unsync(body);
        let admitted = self.service.admit_form(bucket, &boundary, body, arrival, id);
        let upload = admitted.await?;
        // Taken only now, so that unauthenticated clients cannot occupy the slots.
        let _permit = self.permit()?;
        self.service.store_form(upload).await
    }

    fn permit(&self) -> S3Result<SemaphorePermit<'_>> {
        self.requests
            .try_acquire()
            .map_err(|_| s3_error!(SlowDown, "too many concurrent requests on this node; retry later"))
    }
}

/// Passes a request to `s3s`.
pub(super) async fn call(service: &s3s::service::S3Service, request: HttpRequest) -> S3Result<HttpResponse> {
    service.call(request).await.map_err(|error| s3_error!(InternalError, "the request failed: {error}"))
}

/// Drains a body up to a limit: a client that is disconnected while sending may miss the response.
async fn drain(body: Body, bytes_max: usize) {
    let mut pieces = body.into_data_stream();
    let mut bytes = 0;
    while let Some(Ok(piece)) = pieces.next().await {
        bytes += piece.len();
        if bytes > bytes_max {
            return;
        }
    }
}

/// Answers one request.
pub(super) async fn answer(State(front): State<Arc<Front>>, request: Request) -> Response<Body> {
    let began = Instant::now();
    let request_id = random_id();
    let method = request.method().clone();
    let shows_stored_caching = shows_stored_caching(&request);
    let guarded = AssertUnwindSafe(front.pass(request, &request_id)).catch_unwind();
    let mut response = match guarded.await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => refusal(error, &request_id),
        Err(_panic) => {
            tracing::error!(request_id = request_id.as_str(), "an S3 request panicked");
            let error = s3_error!(InternalError, "internal server error; report the request id");
            refusal(error, &request_id)
        }
    };
    let (id, status) = (request_id.as_str(), response.status().as_u16());
    let duration_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
    if response.status().is_server_error() {
        tracing::info!(request_id = id, %method, status, duration_us, "S3 request refused");
    } else {
        tracing::debug!(request_id = id, %method, status, duration_us, "S3 request completed");
    }
    if shows_stored_caching && response.status().is_success() {
        // For a cache that does not announce itself.
        let headers = response.headers_mut();
        headers.append(header::VARY, HeaderValue::from_static("authorization"));
        headers.insert("x-accel-expires", HeaderValue::from_static("0"));
    } else {
        make_private(response.headers_mut());
    }
    finished(response, &request_id)
}

/// Whether the response is to have an object's `Cache-Control` as it was stored, since S3 tools copy it as metadata. That never
/// applies to a presigned URL, or to content that passes through a proxy.
fn shows_stored_caching(request: &Request) -> bool {
    let has = |name: &&str| request.headers().contains_key(*name);
    let is_proxied = PROXY_HEADERS.iter().any(has);
    let names_object = matches!(gate::target(request.uri()).0, Target::Object);
    let is_shown = match *request.method() {
        Method::HEAD => true,
        Method::GET => !is_proxied,
        _ => false,
    };
    is_shown && names_object && has(&"authorization")
}

/// The response to any request while the node serves none.
pub fn refuse_unserved(failure: Failure) -> Response<Body> {
    let (error, request_id) =
        (S3Error::with_message(s3s::S3ErrorCode::ServiceUnavailable, failure.message), random_id());
    finished(refusal(error, &request_id), &request_id)
}

/// An error response.
pub(super) fn refusal(mut error: S3Error, request_id: &str) -> HttpResponse {
    error.set_request_id(request_id);
    error.to_http_response().unwrap_or_else(|_| {
        let mut response = HttpResponse::new(s3s::Body::empty());
        *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
        response
    })
}

/// Adds the request id, and strips the body of a 304 response.
fn finished(response: HttpResponse, request_id: &str) -> Response<Body> {
    let (mut parts, body) = response.into_parts();
    let body = if parts.status == StatusCode::NOT_MODIFIED {
        parts.headers.remove(header::CONTENT_TYPE);
        parts.headers.remove(header::CONTENT_LENGTH);
        Body::empty()
    } else {
        Body::new(body)
    };
    if let Ok(id) = HeaderValue::from_str(request_id) {
        parts.headers.insert(REQUEST_ID, id);
    }
    Response::from_parts(parts, body)
}

/// Refuses what `s3s` would let in, and prepares a version 2 URL for verification.
fn check(parts: &mut Parts) -> S3Result<()> {
    let query = Query::of(&parts.uri)?;
    let authorization = parts.headers.get(header::AUTHORIZATION);
    let authorization = authorization.map(HeaderValue::as_bytes);
    let is_other = |authorization: &[u8]| !authorization.starts_with(SIGNATURE_V4);
    if authorization.is_some_and(is_other) {
        return Err(s3_error!(
            InvalidRequest,
            "requests must be signed with Signature Version 4 (AWS4-HMAC-SHA256); configure the client to use it"
        ));
    }
    if authorization.is_some_and(|text| memchr::memmem::find(text, STS).is_some()) {
        return Err(s3_error!(NotImplemented, "STS is not supported; sign requests for the service `s3`"));
    }
    if query.is_v2() {
        // Version 2 signs all `x-amz-*` headers and few parameters, so the options must be headers before it is verified.
        query.add_options(&mut parts.headers)?;
        let hash = text(&parts.headers, "x-amz-content-sha256");
        if hash.is_some_and(|hash| hash != "UNSIGNED-PAYLOAD") {
            return Err(s3_error!(
                InvalidRequest,
                "x-amz-content-sha256 requires Signature Version 4; omit the header"
            ));
        }
    }
    signed::check(&parts.headers, &parts.uri, query.is_v2())
}

fn is_form(parts: &Parts) -> bool {
    let is_multipart = |value: &HeaderValue| {
        let start = value.as_bytes().get(.."multipart/".len());
        start.is_some_and(|start| start.eq_ignore_ascii_case(b"multipart/"))
    };
    let mut types = parts.headers.get_all(header::CONTENT_TYPE).iter();
    parts.method == Method::POST && types.any(is_multipart)
}

#[cfg(test)]
mod tests {
    use axum::http;

    use super::*;

    fn code(request: http::request::Builder) -> Option<String> {
        let (mut parts, ()) = request.body(()).expect("a request").into_parts();
        check(&mut parts).err().map(|error| error.code().as_str().to_owned())
    }

    #[test]
    fn one_kind_of_signature_is_let_in() {
        let get = || http::Request::get("/demo/a?X-Amz-Signature=0");
        assert_eq!(code(get()), None);
        let signed = "AWS4-HMAC-SHA256 Credential=a/20260101/us-east-1/s3/aws4_request";
        assert_eq!(code(get().header("authorization", signed)), None);
        let sts = signed.replace("/s3/", "/sts/");
        let refused = code(get().header("authorization", sts));
        assert_eq!(refused.as_deref(), Some("NotImplemented"));
        let added = code(get().header("x-amz-copy-source", "demo/b"));
        assert_eq!(added.as_deref(), Some("AccessDenied"));
        for other in ["AWS AKID:c2ln", "Bearer x", ""] {
            let refused = code(get().header("authorization", other));
            assert_eq!(refused.as_deref(), Some("InvalidRequest"), "{other}");
        }
        let repeated = code(http::Request::get("/demo/a?acl&ac%6C&Signature=x"));
        assert_eq!(repeated.as_deref(), Some("InvalidArgument"));
    }

    #[tokio::test]
    async fn refusals_carry_their_id_and_answers_without_a_body_none() {
        let refused = refusal(s3_error!(SlowDown, "wait"), "r1");
        let answer = finished(refused, "r1");
        assert_eq!(answer.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(answer.headers()[REQUEST_ID], "r1");
        let body = axum::body::to_bytes(answer.into_body(), 1 << 16).await.expect("a body");
        let text = String::from_utf8_lossy(&body);
        assert!(text.contains("<Code>SlowDown</Code>"), "{text}");
        assert!(text.contains("<RequestId>r1</RequestId>"), "{text}");

        let unchanged = finished(refusal(s3_error!(NotModified), "r2"), "r2");
        assert_eq!(unchanged.status(), StatusCode::NOT_MODIFIED);
        assert!(!unchanged.headers().contains_key(header::CONTENT_TYPE));
        let body = axum::body::to_bytes(unchanged.into_body(), 1 << 16).await.expect("no body");
        assert!(body.is_empty());
    }
}
