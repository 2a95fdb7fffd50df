//! REST responses: an HTTP status that reflects the outcome, and `{code, message, requestId}` for errors.

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Response, StatusCode, header};
use yunbase_base::call::Failure;
use yunbase_base::error_code::ErrorCode;

use super::route::{self, Route};
use crate::envelope::{Answer, body_of_failure};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The header with the name of a failure's kind. The body keeps the members that the official SDKs know.
const KIND: &str = "x-yunbase-kind";

/// The HTTP response of an outcome.
pub(crate) fn respond(outcome: Result<Answer, Failure>, request_id: &str) -> Response<Body> {
    let kind = outcome.as_ref().err().and_then(|failure| HeaderValue::try_from(failure.kind()?.name()).ok());
    let (status, body) = match outcome.map_err(as_rest_spells_it) {
        Ok(answer) => (StatusCode::OK, answer.data),
        Err(failure) => (status_of(&failure.code), body_of_failure(&failure, request_id)),
    };
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    if let Some(kind) = kind {
        headers.insert(KIND, kind);
    }
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json; charset=utf-8"));
    if let Ok(value) = HeaderValue::from_str(request_id) {
        headers.insert(REQUEST_ID, value);
    }
    response
}

/// The response to a database request that has succeeded. js-sdk accepts only these statuses for the start and the end of a transaction.
pub(crate) fn respond_to_success(parts: &Parts, answer: Answer, request_id: &str) -> Response<Body> {
    let mut response = respond(Ok(answer), request_id);
    match route::parse(super::method(parts), parts.uri.path()).map(|address| address.route) {
        Ok(Route::StartTransaction) => *response.status_mut() = StatusCode::CREATED,
        Ok(Route::Commit { .. } | Route::Rollback { .. }) => {
            *response.status_mut() = StatusCode::NO_CONTENT;
            *response.body_mut() = Body::empty();
            // With this header, older releases in a browser would fail to parse the empty body.
            response.headers_mut().remove(header::CONTENT_TYPE);
        }
        _ => {}
    }
    response
}

/// Here all that is wrong with credentials has one code, but for a token that only needs to be refreshed.
pub(crate) fn as_rest_spells_it(mut failure: Failure) -> Failure {
    if matches!(failure.known_code(), Some(ErrorCode::SignParamInvalid | ErrorCode::InvalidAccessToken)) {
        failure.code = ErrorCode::InvalidCredentials.into();
    }
    failure
}

/// The status that goes with a code.
fn status_of(code: &str) -> StatusCode {
    match ErrorCode::parse(code) {
        Some(
            ErrorCode::MissingCredentials
            | ErrorCode::InvalidCredentials
            | ErrorCode::AccessTokenExpired
            | ErrorCode::InvalidAccessToken
            | ErrorCode::CheckLoginFailed
            | ErrorCode::DatabasePermissionDenied,
        ) => StatusCode::UNAUTHORIZED,
        Some(
            ErrorCode::ActionForbidden
            | ErrorCode::PermissionDenied
            | ErrorCode::DatabaseInvalidOperrator
            | ErrorCode::StorageExceedAuthority,
        ) => StatusCode::FORBIDDEN,
        Some(
            ErrorCode::PathNotFound
            | ErrorCode::DocumentNotFound
            | ErrorCode::DatabaseCollectionNotExist
            | ErrorCode::ObjectNotExist
            | ErrorCode::FunctionNotFound
            | ErrorCode::FunctionQualifierNotFound
            | ErrorCode::DatabaseTransactionNotExist,
        ) => StatusCode::NOT_FOUND,
        Some(ErrorCode::MethodNotAllowed) => StatusCode::METHOD_NOT_ALLOWED,
        Some(
            ErrorCode::DatabaseDuplicateWrite
            | ErrorCode::DatabaseCollectionAlreadyExist
            | ErrorCode::ObjectAlreadyExist
            | ErrorCode::StorageConditionFailed
            | ErrorCode::DatabaseTransactionConflict
            // Proxies and HTTP libraries repeat requests that end with a server error.
            | ErrorCode::OutcomeUnknown,
        ) => StatusCode::CONFLICT,
        Some(ErrorCode::ExceedRequestSizeLimit) => StatusCode::PAYLOAD_TOO_LARGE,
        Some(
            ErrorCode::ExceedConcurrentRequestLimit
            | ErrorCode::ExceedRequestLimit
            | ErrorCode::ExceedRatelimit
            | ErrorCode::FunctionExceedResourceLimit,
        ) => StatusCode::TOO_MANY_REQUESTS,
        Some(
            ErrorCode::FunctionInvocationFailed
            | ErrorCode::FunctionMemoryLimitExceeded
            | ErrorCode::FunctionTimeLimitExceeded,
        ) => StatusCode::INTERNAL_SERVER_ERROR,
        // Not one of those that js-sdk takes for the absence of a file.
        Some(ErrorCode::StorageBucketNotExist) => StatusCode::UNPROCESSABLE_ENTITY,
        Some(ErrorCode::SysErr | ErrorCode::StorageFileDamaged) => StatusCode::INTERNAL_SERVER_ERROR,
        Some(ErrorCode::InvalidAction) => StatusCode::NOT_IMPLEMENTED,
        Some(ErrorCode::ResourceNotInitial | ErrorCode::ResourceUnavailable) => StatusCode::SERVICE_UNAVAILABLE,
        Some(ErrorCode::ResourceInsufficient) => StatusCode::INSUFFICIENT_STORAGE,
        Some(ErrorCode::UpstreamFailed) => StatusCode::BAD_GATEWAY,
        Some(ErrorCode::ServerTimeout | ErrorCode::UpstreamTimeout) => StatusCode::GATEWAY_TIMEOUT,
        _ => StatusCode::BAD_REQUEST,
    }
}

#[cfg(test)]
mod tests {
    use super::status_of;

    #[test]
    fn statuses_follow_the_codes() {
        for (code, status) in [
            ("INVALID_PARAM", 400),
            ("INVALID_ENV", 400),
            ("DATABASE_REQUEST_FAILED", 400),
            ("MISSING_CREDENTIALS", 401),
            ("ACCESS_TOKEN_EXPIRED", 401),
            ("DATABASE_PERMISSION_DENIED", 401),
            ("DATABASE_INVALID_OPERRATOR", 403),
            ("ACTION_FORBIDDEN", 403),
            ("DATABASE_COLLECTION_NOT_EXIST", 404),
            ("DOCUMENT_NOT_FOUND", 404),
            ("DATABASE_COLLECTION_ALREADY_EXIST", 409),
            ("DATABASE_DUPLICATE_WRITE", 409),
            ("EXCEED_CONCURRENT_REQUEST_LIMIT", 429),
            ("SYS_ERR", 500),
            ("SERVER_TIMEOUT", 504),
            ("RESOURCE_INSUFFICIENT", 507),
        ] {
            assert_eq!(status_of(code).as_u16(), status, "{code}");
        }
    }
}
