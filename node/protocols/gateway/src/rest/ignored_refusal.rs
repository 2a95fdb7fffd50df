//! Reports a failed write or count outside a transaction to js-sdk 3, which drops the error on Node.js and in Mini Programs.
//!
//! No response puts a `code` into the result of these calls. A failure of the node, such as a full disk, is thrown like any outage.
//! A refusal must still resolve, because programs detect a duplicate by the missing `id`, and an unhandled rejection ends a Node.js
//! process. It is sent as plain text instead, which the SDK prints with `console.warn`.

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Response, header};
use yunbase_base::call::Failure;
use yunbase_net::head;

use super::failed_commit::{Transport, fail_transport, respond_to_failure, transport_of};
use super::respond::as_rest_spells_it;
use super::route::{self, Route};

/// The versions that are known to print such text, and to ignore the code in JSON.
const PRINTING_VERSIONS: [&str; 2] = ["@cloudbase/js-sdk/3.5.4", "@cloudbase/js-sdk/3.7."];

/// The response to a failed database request whose body names no transaction.
pub(crate) fn respond_outside_transaction(parts: &Parts, failure: Failure, request_id: &str) -> Response<Body> {
    let Some(transport) = transport_of(parts).filter(|_| drops_the_error(parts)) else {
        return respond_to_failure(parts, failure, request_id);
    };
    let mut response = respond_to_failure(parts, failure.clone(), request_id);
    if response.status().is_server_error() {
        return fail_transport(transport, failure, request_id);
    }
    let version = head::text(&parts.headers, "x-sdk-version").unwrap_or_default();
    if transport == Transport::Node
        && response.status().is_client_error()
        && PRINTING_VERSIONS.iter().any(|one| version.starts_with(one))
    {
        let Failure { code, message, .. } = as_rest_spells_it(failure);
        *response.body_mut() = Body::from(format!("{code}: {message} [request {request_id}]"));
        let media_type = HeaderValue::from_static("text/plain; charset=utf-8");
        response.headers_mut().insert(header::CONTENT_TYPE, media_type);
    }
    response
}

fn drops_the_error(parts: &Parts) -> bool {
    route::parse(super::method(parts), parts.uri.path()).is_ok_and(|address| match address.route {
        Route::Add { .. } | Route::Update { .. } | Route::Remove { .. } => true,
        Route::Find { .. } => parts.uri.query().is_some_and(|query| query.starts_with("count=true")),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use axum::http::Request;
    use yunbase_base::call::Retry;

    use super::*;

    #[test]
    fn only_an_error_that_the_sdk_would_drop_changes_its_form() {
        let (node, duplicate, full) = ("adapter-node/", "DATABASE_DUPLICATE_WRITE", "RESOURCE_INSUFFICIENT");
        for (method, agent, version, code, expected) in [
            ("POST", node, "3.7.0", duplicate, (409, true)),
            ("POST", node, "4.0.0", duplicate, (409, false)),
            ("POST", node, "3.7.0", full, (307, false)),
            ("GET", node, "3.7.0", "INVALID_PARAM", (400, false)),
            ("POST", "Mozilla/5.0", "3.7.0", duplicate, (409, false)),
            ("POST", "Mozilla/5.0", "3.7.0", full, (507, false)),
        ] {
            let request = Request::builder()
                .method(method)
                .uri("/v1/database/instances/i/databases/d/collections/c/documents")
                .header("user-agent", agent)
                .header("x-sdk-version", format!("@cloudbase/js-sdk/{version}"));
            let (parts, ()) = request.body(()).unwrap().into_parts();
            let response = respond_outside_transaction(&parts, Failure::new(code, "no", Retry::Never), "r-1");
            let is_text = response.headers()["content-type"].as_bytes().starts_with(b"text/");
            assert_eq!((response.status().as_u16(), is_text), expected, "{method} {agent} {version} {code}");
        }
    }
}
