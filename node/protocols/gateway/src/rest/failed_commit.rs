//! Reports a failed commit, or a cluster that is unavailable or overloaded, to the clients that ignore such a response.
//!
//! Before [`FIRST_TO_READ_ERRORS`], js-sdk 3 looks for an error code beside the response body, not in it, and only its browser transport
//! throws on an error status. On Node.js and in Mini Programs, a commit therefore fails only if the transport does. These clients get a
//! redirect to an invalid URL. It cannot be followed, so it causes no request. It is also a complete HTTP response, so a proxy passes it on.
//! A proxy would replace a closed connection with a 502, which the SDK ignores too, unless it is set up as in `deploy/install/proxy`.

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Response, StatusCode, header};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use yunbase_base::call::Failure;
use yunbase_base::error_code::ErrorCode;
use yunbase_net::head;

use super::respond::{as_rest_spells_it, respond};
use super::route::{self, Route};

/// Keeps the header within a proxy's buffer of 4 KiB, at up to 12 encoded bytes per character.
const MESSAGE_CHARS_MAX: usize = 200;

/// The first release of js-sdk that is known to report every error response, and needs the code to retry a conflict.
/// That is 3.11.4, which calls itself 3.11.3.
/// Lower this only to a tested release: one that ignores errors would take a failed write for a success.
const FIRST_TO_READ_ERRORS: [u32; 3] = [3, 11, 3];

/// The transports of js-sdk that ignore an error status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Node,
    MiniProgram,
}

/// The response to a database request that has failed.
pub(crate) fn respond_to_failure(parts: &Parts, failure: Failure, request_id: &str) -> Response<Body> {
    let must_throw =
        failure.code == ErrorCode::ServerTimeout || crate::overload::is_refusal(&failure) || is_commit(parts);
    match transport_of(parts).filter(|_| must_throw) {
        Some(transport) => fail_transport(transport, failure, request_id),
        None => respond(Err(failure), request_id),
    }
}

/// The response that makes `transport` throw.
pub(super) fn fail_transport(transport: Transport, failure: Failure, request_id: &str) -> Response<Body> {
    let failure = as_rest_spells_it(failure);
    let location = invalid_url(&failure);
    let mut response = respond(Err(failure), request_id);
    *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
    let headers = response.headers_mut();
    headers.insert(header::LOCATION, location);
    if transport == Transport::MiniProgram {
        // `wx.request` uses the phone's HTTP library, which may return a redirect that it cannot follow. It then fails to decode the body.
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    response
}

pub(super) fn transport_of(parts: &Parts) -> Option<Transport> {
    let starts =
        |name: &str, prefix: &str| head::text(&parts.headers, name).is_some_and(|value| value.starts_with(prefix));
    let version = head::text(&parts.headers, "x-sdk-version")?.strip_prefix("@cloudbase/js-sdk/")?;
    if reads_errors(version) {
        None
    } else if starts("user-agent", "adapter-node/") {
        Some(Transport::Node)
    } else if starts("referer", "https://servicewechat.com/") {
        Some(Transport::MiniProgram)
    } else {
        None
    }
}

/// A version that is not three numbers, such as that of a prerelease, counts as an older one.
fn reads_errors(version: &str) -> bool {
    let numbers: Result<Vec<u32>, _> = version.splitn(3, '.').map(str::parse).collect();
    numbers.is_ok_and(|numbers| numbers.len() == 3 && numbers[..] >= FIRST_TO_READ_ERRORS[..])
}

fn is_commit(parts: &Parts) -> bool {
    route::parse(super::method(parts), parts.uri.path())
        .is_ok_and(|address| matches!(address.route, Route::Commit { .. }))
}

/// `http://[CODE] message`, which is invalid because a code is not an IPv6 address. Node.js reports it as `error.cause.input`.
fn invalid_url(failure: &Failure) -> HeaderValue {
    let message: String = failure.message.chars().take(MESSAGE_CHARS_MAX).collect();
    let url = format!("http://[{}] {}", failure.code, message.trim_end());
    let encoded = utf8_percent_encode(&url, CONTROLS).to_string();
    HeaderValue::from_str(&encoded).unwrap_or_else(|_| HeaderValue::from_static("http://[SYS_ERR]"))
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::{Request, Response};
    use yunbase_base::call::{Failure, Retry};

    use super::respond_to_failure;

    const SDK: (&str, &str) = ("x-sdk-version", "@cloudbase/js-sdk/3.7.0");
    const NODE: (&str, &str) = ("user-agent", "adapter-node/@cloudbase/js-sdk/3.7.0");
    const WECHAT: (&str, &str) = ("referer", "https://servicewechat.com/wx1/0/page-frame.html");

    fn conflict(step: &str, headers: &[(&str, &str)], message: &str) -> Response<Body> {
        let path = format!("/v1/database/instances/i/databases/d/transactions/t/{step}");
        let mut request = Request::post(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let (parts, ()) = request.body(()).unwrap().into_parts();
        let failure = Failure::new("DATABASE_TRANSACTION_CONFLICT", message, Retry::Never);
        respond_to_failure(&parts, failure, "r-1")
    }

    #[test]
    fn only_commits_of_clients_that_ignore_the_status_are_redirected() {
        for (step, headers, status, is_encoded) in [
            ("commit", vec![SDK, NODE], 307, false),
            ("commit", vec![SDK, WECHAT], 307, true),
            ("commit", vec![SDK], 409, false),
            ("commit", vec![WECHAT], 409, false),
            ("rollback", vec![SDK, NODE], 409, false),
        ] {
            let response = conflict(step, &headers, "lost");
            assert_eq!(response.status().as_u16(), status, "{step} {headers:?}");
            assert_eq!(response.headers().contains_key("content-encoding"), is_encoded);
        }
    }

    #[test]
    fn releases_that_read_errors_get_the_status() {
        for (version, status) in [
            ("3.11.3", 409),
            ("3.12.0", 409),
            ("4.0.0", 409),
            ("3.11.2", 307),
            ("3.9.12", 307),
            ("3.11.4-beta.1", 307),
            ("4", 307),
            ("", 307),
        ] {
            let sdk = format!("@cloudbase/js-sdk/{version}");
            for transport in [NODE, WECHAT] {
                assert_eq!(conflict("commit", &[(SDK.0, &sdk), transport], "lost").status(), status, "{version}");
            }
        }
    }

    #[test]
    fn an_unavailable_cluster_fails_any_request_of_such_a_client() {
        let request = Request::post("/").header(SDK.0, SDK.1).header(NODE.0, NODE.1);
        let (parts, ()) = request.body(()).unwrap().into_parts();
        let failure = Failure::new("SERVER_TIMEOUT", "no majority", Retry::Safe);
        assert_eq!(respond_to_failure(&parts, failure, "r-1").status(), 307);
    }

    #[test]
    fn the_location_has_the_code_and_a_bounded_message() {
        let response = conflict("commit", &[SDK, NODE], "a\né b");
        let expected = "http://[DATABASE_TRANSACTION_CONFLICT] a%0A%C3%A9 b";
        assert_eq!(response.headers()["location"], expected);
        let response = conflict("commit", &[SDK, NODE], &"😀".repeat(5000));
        assert!(response.headers()["location"].len() < 2500);
    }
}
