//! HTTP uploads and downloads at `/storage/{env}/{path}`.
//!
//! A request with a signed URL or a ticket from [`Links`](crate::links::Links) needs no other credentials. If
//! everyone may read, downloads without one are served too. This module does not handle keys or tokens.
//!
//! | module | purpose |
//! |---|---|
//! | `upload` | `PUT` and `POST`: three forms of upload, each with its own success response |
//! | `form`, `part_head` | streaming parser for `POST` forms, with limits |
//! | `arrival` | incoming bodies: how slow they may be, and why one was rejected |
//! | `download` | `GET` and `HEAD` |
//! | `thumbnails`, `thumbnail_folder` | smaller copies of pictures, and their caches in memory and on disk |
//! | `thumbnail_quota` | how many new thumbnails shared links can cause |
//! | `charset` | whether a text file is declared as UTF-8 |
//! | `known` | the same transfers for handlers that have already authenticated the caller |
//! | `conditions`, `range` | conditional and range requests |
//! | `answer` | XML errors with the four fields that clients read |
//!
//! # Guarantees
//! * An upload that is interrupted, too slow, too large or different from what was declared neither creates nor changes
//!   a file.
//! * The memory used for a body is bounded regardless of its size, and so is the number of concurrent uploads and downloads.
//! * A download that needs credentials or an expiring signature is marked so that no shared cache stores it.
//! * Files never act on the origin that serves them: response headers forbid browsers to sniff their type or execute them.

mod answer;
mod arrival;
mod charset;
mod conditions;
mod download;
pub mod form;
mod known;
pub mod part_head;
pub mod range;
mod selection;
mod thumbnail_folder;
mod thumbnail_quota;
mod thumbnails;
#[cfg(test)]
mod transfer_test;
mod upload;

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Response};
use axum::routing::any;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use yunbase_base::call::KeyDirectory;
use yunbase_base::clock::Clock;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::ids::adopt_request_id;
use yunbase_base::system_store::Scope;
use yunbase_net::cors;

use self::charset::{Charset, Charsets};
use crate::address;
use crate::error::{StorageError, StorageResult};
use crate::file_service::FileService;
use crate::record::FileRecord;

pub use answer::escape as escape_xml;
pub use known::user_metadata;
pub use thumbnails::Thumbnails;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// Longest request id taken over from a client.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// What transfers need from the node around them.
#[derive(Clone)]
pub struct TransferState {
    door: Arc<FileService>,
    keys: Arc<dyn KeyDirectory>,
    clock: Arc<dyn Clock>,
    uploads: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
    thumbnails: Arc<Thumbnails>,
    charsets: Charsets,
    allows_all_origins: bool,
}

impl TransferState {
    /// Transfers of the files of the given [`FileService`], in the environments that `keys` knows.
    pub fn new(door: Arc<FileService>, keys: Arc<dyn KeyDirectory>, clock: Arc<dyn Clock>) -> Self {
        let limits = door.files.limits();
        Self {
            uploads: Arc::new(Semaphore::new(limits.uploads_max)),
            downloads: Arc::new(Semaphore::new(limits.downloads_max)),
            thumbnails: Arc::new(Thumbnails::new(None, None)),
            charsets: Charsets::new(),
            allows_all_origins: false,
            door,
            keys,
            clock,
        }
    }

    /// Uses the caches and decoders that all transfers of the node share.
    #[must_use]
    pub fn with_thumbnails(mut self, thumbnails: Arc<Thumbnails>) -> Self {
        self.thumbnails = thumbnails;
        self
    }

    /// If `origins` allows all pages, downloads that a shared cache may keep say so to every client.
    #[must_use]
    pub fn with_cors_origins(mut self, origins: &[String]) -> Self {
        self.allows_all_origins = origins.iter().any(|origin| origin == cors::ANY);
        self
    }

    /// Whether the start of a text file is not valid UTF-8.
    pub async fn has_legacy_charset(&self, record: &FileRecord) -> bool {
        self.charsets.of(&self.door.files, record).await == Charset::Other
    }

    fn now_s(&self) -> i64 {
        self.clock.now_unix_ms().div_euclid(1000)
    }

    /// Whether there is an environment of this name, which the node may have to learn of first.
    async fn check_env(&self, scope: &Scope, may_ask: bool) -> StorageResult<()> {
        let is_there = || scope.env != CLUSTER_ENV && self.keys.has_env(&scope.env);
        if is_there() {
            return Ok(());
        }
        if may_ask {
            let timeout = self.door.files.limits().request_timeout;
            self.keys.catch_up(Instant::now() + timeout).await;
            if is_there() {
                return Ok(());
            }
        }
        Err(StorageError::NotFound(format!("{}/…", scope.env)))
    }
}

/// The routes.
pub fn router(state: TransferState) -> Router {
    Router::new().route("/storage/{env}/{*path}", any(serve)).with_state(state)
}

/// What a URL is about.
struct Place {
    scope: Scope,
    /// What its path may mean, likeliest first.
    readings: Vec<String>,
}

impl Place {
    fn of(parts: &Parts, request_id: &str) -> StorageResult<Self> {
        let rest = parts.uri.path().strip_prefix(address::PREFIX);
        let Some((env, path)) = rest.and_then(|rest| rest.split_once('/')) else {
            return Err(StorageError::Invalid(
                "the URL path must have the form `/storage/environment/path`".to_owned(),
            ));
        };
        Ok(Self {
            scope: Scope { env: env.to_owned(), request_id: request_id.to_owned() },
            readings: address::readings(path)?,
        })
    }
}

async fn serve(State(state): State<TransferState>, request: Request) -> Response<Body> {
    let began = Instant::now();
    let (parts, body) = request.into_parts();
    let request_id = adopt_request_id(text(&parts.headers, "x-request-id"), REQUEST_ID_BYTES_MAX);
    let request_id = request_id.as_str();
    let outcome = carry_out(&state, &parts, body, request_id).await;
    let took_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
    let (method, path) = (parts.method.as_str(), parts.uri.path());
    let mut response = match outcome {
        Ok(response) => {
            let status = response.status().as_u16();
            tracing::debug!(request_id, method, path, status, took_us, "file served");
            response
        }
        Err(error) => {
            let code = error.code();
            tracing::info!(request_id, method, path, code, took_us, "file refused");
            answer::refusal(&error, request_id)
        }
    };
    if let Ok(value) = HeaderValue::from_str(request_id) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    response
}

async fn carry_out(
    state: &TransferState,
    parts: &Parts,
    body: Body,
    request_id: &str,
) -> StorageResult<Response<Body>> {
    let mut place = Place::of(parts, request_id)?;
    if let Some(env) = state.keys.resolve_alias(&place.scope.env, None) {
        place.scope.env = env;
    }
    match parts.method {
        Method::GET | Method::HEAD => download::serve(state, &place, parts).await,
        Method::PUT | Method::POST => upload::serve(state, &place, parts, body).await,
        _ => Ok(answer::wrong_method(request_id)),
    }
}

/// One of the places for uploads or for downloads.
fn permit(places: &Arc<Semaphore>, what: &'static str) -> StorageResult<OwnedSemaphorePermit> {
    places.clone().try_acquire_owned().map_err(|_| {
        StorageError::TooMany(format!("too many concurrent {what} on this node; retry later, or use another node"))
    })
}

/// A header's text; absent and not plain ASCII are the same.
fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}
