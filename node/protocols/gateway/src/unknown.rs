//! Answers the requests that no route takes. The SDKs treat a response without a `code` as a success.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::{Json, Router};
use serde_json::json;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_net::head;
use yunbase_net::limits::Limits;

use crate::streams::error_response;

/// The vendor's other products, by the first segment below `/v1`, and what to use instead.
const PRODUCTS: [(&str, &str); 6] = [
    ("aibot", "hosted agents are not supported; call a model with createModel"),
    ("apis", "API connectors are not supported; call the API from a function"),
    ("model", "data models are not supported; use the database API"),
    ("rdb", "the vendor's MySQL is not supported; connect to your own from a function"),
    ("sql", "the vendor's MySQL is not supported; connect to your own from a function"),
    ("knowledge", "knowledge bases are not supported; query your data in a function"),
];

const MANAGEMENT: &str = "@cloudbase/manager-node, the tcb command and Tencent Cloud's API are not supported; use the yunbase command or the JSON API. `yunbase migrate` lists a replacement for each call";

/// Makes `routes` refuse an unknown path or a wrong method with an error that names it.
pub fn with_named_errors(routes: Router) -> Router {
    routes
        .method_not_allowed_fallback(async |request: Request| {
            refuse(request, ErrorCode::MethodNotAllowed, "this path does not take that method")
        })
        .fallback(async |request: Request| {
            let below = request.uri().path().strip_prefix("/v1/").unwrap_or_default();
            let product = PRODUCTS.iter().find(|(name, _)| below.split('/').next() == Some(name));
            let why = product.map_or("there is no such route; check the URL", |(_, why)| why);
            refuse(request, ErrorCode::PathNotFound, why)
        })
}

fn refuse(request: Request, code: ErrorCode, why: &str) -> Response {
    let parts = request.into_parts().0;
    // gRPC clients read an empty 404 as `UNIMPLEMENTED`, and any body as a malformed message.
    if head::text(&parts.headers, "content-type").is_some_and(|kind| kind.starts_with("application/grpc")) {
        return StatusCode::NOT_FOUND.into_response();
    }
    let message = format!("{:.16} {:.120}: {why}", parts.method.as_str(), parts.uri.path());
    let request_id = head::request_id(&parts, Limits::default().request_id_bytes_max);
    // Tencent Cloud's clients read an error only in this form, and some only with status 200.
    if parts.headers.contains_key("x-tc-action") {
        let error = json!({ "Code": "UnsupportedOperation", "Message": MANAGEMENT });
        let body = json!({ "Response": { "Error": error, "RequestId": &*request_id } });
        return Json(body).into_response();
    }
    error_response(Failure::new(code, message, Retry::Never), &request_id)
}
