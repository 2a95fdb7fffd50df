//! Requests that upload or download the content of a file.
//!
//! The gateway makes the same authorization decision that other calls encode in a ticket or URL. The content itself is
//! streamed between the client and [`TransferState`], within the limits of the latter, and is never buffered here.

use std::time::Instant;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, Response};
use serde_json::{Value, json};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::links::UploadTicket;
use yunbase_files::transfer::TransferState;
use yunbase_files::{FileId, FilePath, FileRecord, StorageResult};
use yunbase_net::body::Members;
use yunbase_net::head;

use super::super::FileCalls;
use super::route::{Content, Place, Route, wrong_method};
use super::{check_bucket, failure_of, may_replace};
use crate::envelope::Answer;
use crate::handler::Trace;
use crate::rest::{Proving, credentials, respond};
use crate::{GatewayState, operator};

/// The parameter with the token of an upload that carries no credentials.
const TOKEN: &str = "token";
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// What a request may do with content.
pub(crate) enum Passage {
    /// Store it as the ticket allows, unless the credential has ended by then.
    In(Scope, UploadTicket, Value),
    /// The same, with a token that stands for a ticket.
    InByToken(Scope, FilePath, String),
    /// Read a file.
    Out(Scope, Box<FileRecord>),
    /// Read what everyone may.
    OutToAnyone(Scope, FilePath),
}

/// Whether a request carries content, or is answered with it.
pub(crate) fn is_content(request: &Request) -> bool {
    let path = request.uri().path();
    super::is_part(path)
        && matches!(
            Route::parse(request.method().as_str(), path),
            // What is no route is refused, without taking its content for JSON.
            Err(_) | Ok(Route::Content(_))
        )
}

/// Finds out who asks and whether it may.
pub(crate) async fn admit(
    state: &GatewayState,
    parts: &Parts,
    request_id: &str,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Passage, Failure> {
    head::check_header_bytes(&parts.headers, state.limits.header_bytes_max)?;
    let route = Route::parse(parts.method.as_str(), parts.uri.path())?;
    trace.name_action(route.name());
    // Who comes without credentials says by the bucket which environment it means.
    let scope = |place: &Place| Scope { env: place.bucket.clone(), request_id: request_id.to_owned() };
    let Route::Content(content) = route else {
        return Err(wrong_method());
    };
    let (place, is_upload) = match content {
        Content::PublicDownload(place) => {
            return Ok(Passage::OutToAnyone(scope(&place), place.path));
        }
        Content::SignedUpload(place) => {
            let token = head::query_value(parts.uri.query(), TOKEN).unwrap_or_default();
            return Ok(Passage::InByToken(scope(&place), place.path, token.to_owned()));
        }
        Content::Upload(place) => (place, true),
        Content::Download(place) => (place, false),
    };
    let credentials = credentials(parts)?;
    if is_upload && !credentials.starts_with("Bearer ") {
        let message = "signed uploads are not supported on this endpoint; configure the client with an API key as accessKey instead of a key pair, or use uploadFile";
        return Err(Failure::new(ErrorCode::InvalidCredentials, message, Retry::Never));
    }
    let request = Proving {
        state,
        parts,
        // Only a download can be signed, and has none.
        body: &[],
        credentials,
        members: &Members::from_entries(Vec::new()),
        now_unix_ms: state.clock.now_unix_ms(),
    };
    let identity = request.identity(request_id, deadline, trace).await?;
    let gate = operator::gate(state, parts, identity.access);
    let action = if is_upload { Action::DataWrite } else { Action::DataRead };
    gate.permit(action, &identity.env, request_id).await?;
    let calls = FileCalls::of(state, parts, &identity.env, &identity.caller, &gate, request_id)?;
    check_bucket(&calls, &place.bucket)?;
    if is_upload {
        let overwrite = parts.method == Method::PUT || may_replace(parts);
        let ticket = calls.ticket(&place.path, overwrite, None).await;
        let ticket = ticket.map_err(failure_of)?;
        let holder = state.holder(&identity.env, calls.caller, calls.access).await?;
        Ok(Passage::In(calls.scope, ticket, json!(holder)))
    } else {
        let record = calls.readable(&place.path).await.map_err(failure_of)?;
        Ok(Passage::Out(calls.scope, Box::new(record)))
    }
}

impl Passage {
    /// Lets the content through.
    pub(crate) async fn open(
        self,
        transfers: &TransferState,
        parts: &Parts,
        body: Body,
        request_id: &str,
    ) -> Result<Response<Body>, Failure> {
        let outcome = match self {
            Self::In(scope, ticket, issuer) => receive(transfers, &scope, ticket, Some(issuer), parts, body).await,
            Self::InByToken(scope, path, token) => match transfers.ticket_with_issuer(&scope, &token, &path).await {
                Ok((ticket, issuer)) => receive(transfers, &scope, ticket, issuer, parts, body).await,
                Err(error) => {
                    transfers.refuse(parts, body);
                    Err(error)
                }
            },
            Self::Out(scope, record) => transfers.send(&scope, &record, parts).await,
            Self::OutToAnyone(scope, path) => transfers.send_to_anyone(scope, &path, parts).await,
        };
        let mut response = outcome.map_err(failure_of)?;
        if let Ok(value) = HeaderValue::from_str(request_id) {
            response.headers_mut().insert(REQUEST_ID, value);
        }
        Ok(response)
    }
}

async fn receive(
    transfers: &TransferState,
    scope: &Scope,
    ticket: UploadTicket,
    issuer: Option<Value>,
    parts: &Parts,
    body: Body,
) -> StorageResult<Response<Body>> {
    let record = transfers.receive_issued(scope, ticket, issuer, parts, body).await?;
    let id = FileId::new(&scope.env, record.file_path()?).to_string();
    let key = format!("{}/{}", scope.env, record.path);
    let answer = Answer::of(json!({ "Id": id, "Key": key }).to_string());
    Ok(respond(Ok(answer), &scope.request_id))
}
