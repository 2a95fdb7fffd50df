//! Reports a failed write or count outside a transaction to older releases of js-sdk 3, which drop the error on Node.js and in Mini Programs.
//!
//! No response puts a `code` into the result of these calls, so a refused write would look like a success. The transport is made to
//! throw instead, as for a commit.

use axum::body::Body;
use axum::http::Response;
use axum::http::request::Parts;
use yunbase_base::call::Failure;

use super::failed_commit::{fail_transport, respond_to_failure, transport_of};
use super::route::{self, Route};

/// The response to a failed database request whose body names no transaction.
pub(crate) fn respond_outside_transaction(parts: &Parts, failure: Failure, request_id: &str) -> Response<Body> {
    match transport_of(parts).filter(|_| drops_the_error(parts)) {
        Some(transport) => fail_transport(transport, failure, request_id),
        None => respond_to_failure(parts, failure, request_id),
    }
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
    fn only_an_error_that_the_sdk_would_drop_fails_the_transport() {
        let (node, duplicate, full) = ("adapter-node/", "DATABASE_DUPLICATE_WRITE", "RESOURCE_INSUFFICIENT");
        for (method, agent, code, expected) in [
            ("POST", node, duplicate, 307),
            ("PATCH", node, "DATABASE_PERMISSION_DENIED", 307),
            ("POST", node, full, 307),
            ("GET", node, "INVALID_PARAM", 400),
            ("POST", "Mozilla/5.0", duplicate, 409),
            ("POST", "Mozilla/5.0", full, 507),
        ] {
            let request = Request::builder()
                .method(method)
                .uri("/v1/database/instances/i/databases/d/collections/c/documents")
                .header("user-agent", agent)
                .header("x-sdk-version", "@cloudbase/js-sdk/3.7.0");
            let (parts, ()) = request.body(()).unwrap().into_parts();
            let response = respond_outside_transaction(&parts, Failure::new(code, "no", Retry::Never), "r-1");
            assert_eq!(response.status().as_u16(), expected, "{method} {agent} {code}");
        }
    }
}
