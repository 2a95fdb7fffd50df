//! The JSON form of the management API: the gRPC services, on the same paths, over the Connect protocol
//! (<https://connectrpc.com/docs/protocol>), for the console and for clients without gRPC.
//!
//! A layer in front of the services converts each JSON call to a gRPC call with the same headers and extensions, and
//! converts the response back. Permissions are therefore the same as over gRPC, and this module has no code for
//! individual methods.
//!
//! | module | purpose |
//! |---|---|
//! | `from_json`, `to_json` | message conversion, driven by the descriptors |
//! | `pieces` | incremental parsing of objects and arrays |
//! | `bytes_form` | which `bytes` fields hold documents and which hold JSON |
//! | `envelope`, `answer` | the framing of both protocols; the response of a service |
//! | `encoding`, `deadline` | compression; the timeout of a call |
//! | `error`, `cause` | errors; their kinds and parameters |
//! | `openapi` | the OpenAPI description |

mod answer;
mod bytes_form;
mod cause;
mod deadline;
mod encoding;
mod envelope;
mod error;
mod from_json;
pub mod openapi;
mod pieces;
mod to_json;

use std::collections::{HashMap, HashSet};
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use bytes::{Bytes, BytesMut};
use futures::{StreamExt as _, stream};
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, MethodDescriptor};
use serde_json::json;
use tokio::sync::Semaphore;
use tonic::Status;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::ejson;
use yunbase_base::ejson::depth::check_depth;
use yunbase_base::error_code::ErrorCode;
use yunbase_net::aside::aside;
use yunbase_net::body::{HeldBody, read as read_body};
use yunbase_net::compression;
use yunbase_net::limits::Limits;
use yunbase_net::middleware::{self, Next};
use yunbase_net::status::status_of;
use yunbase_server_proto::FILE_DESCRIPTOR_SET;

use self::answer::Answer;
use self::bytes_form::BytesForms;
use self::deadline::Deadline;
use self::error::Problem;
pub use self::error::response as error_response;
use self::from_json::Reader;
use self::to_json::{Unwritable, Writer};

const JSON: &str = "application/json";
const JSON_STREAM: &str = "application/connect+json";
const GRPC: &str = "application/grpc";

/// Largest request: fits a function package at the services' 16 MiB limit, in base64.
const REQUEST_BYTES_MAX: usize = 24 << 20;
/// Memory budget for buffered requests.
const REQUESTS_BYTES_MAX: usize = 128 << 20;
/// Requests that declare at most this size have a separate budget, so large, slow ones cannot starve them.
const SMALL_REQUEST_BYTES_MAX: u64 = 64 << 10;
/// Memory budget for small requests.
const SMALL_REQUESTS_BYTES_MAX: usize = 64 << 20;
/// The longest wait for the next piece of a request body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Largest response message, both as protobuf and as JSON.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// The JSON transcoder.
pub struct JsonApi {
    pool: DescriptorPool,
    forms: BytesForms,
    /// By path.
    methods: HashMap<String, MethodDescriptor>,
    /// The paths of the methods whose responses are never compressed.
    with_credentials: HashSet<String>,
    limits: Limits,
    memory: Arc<Semaphore>,
    small_memory: Arc<Semaphore>,
    openapi: OnceLock<Bytes>,
}

impl JsonApi {
    /// Reads the descriptors that the client library was built with.
    pub fn new() -> anyhow::Result<Arc<Self>> {
        let pool = DescriptorPool::decode(FILE_DESCRIPTOR_SET).context("failed to read the protocol descriptors")?;
        let services: Vec<_> = pool.services().collect();
        let methods = services.iter().flat_map(|service| service.methods());
        let methods: HashMap<_, _> = methods.map(|method| (openapi::path(&method), method)).collect();
        Ok(Arc::new(Self {
            forms: BytesForms::of(&pool),
            with_credentials: methods
                .iter()
                .filter(|(_, method)| encoding::has_credential(&method.output()))
                .map(|(path, _)| path.clone())
                .collect(),
            methods,
            pool,
            limits: Limits {
                body_bytes_max: REQUEST_BYTES_MAX,
                body_idle_timeout: REQUEST_TIMEOUT,
                ..Limits::default()
            },
            memory: Arc::new(Semaphore::new(REQUESTS_BYTES_MAX)),
            small_memory: Arc::new(Semaphore::new(SMALL_REQUESTS_BYTES_MAX)),
            openapi: OnceLock::new(),
        }))
    }

    /// Lets callers speak JSON with the gRPC services of `services`, and describes them at `/openapi.json`.
    pub fn in_front_of(self: Arc<Self>, services: Router) -> Router {
        let describe = get(|State(api): State<Arc<Self>>| async move {
            let mut response = ([(header::CONTENT_TYPE, JSON)], api.openapi()).into_response();
            compression::allow(&mut response);
            response
        });
        let api = self.clone();
        middleware::around(services, move |request, next| translate(api.clone(), request, next))
            .route("/openapi.json", describe.with_state(self))
    }

    fn openapi(&self) -> Bytes {
        let write = || openapi::document(&self.pool).to_string().into();
        self.openapi.get_or_init(write).clone()
    }

    /// The method at `path`, if its streaming mode matches the request.
    fn method(&self, path: &str, streams: bool) -> Result<&MethodDescriptor, Status> {
        let method =
            self.methods.get(path).ok_or_else(|| Status::unimplemented(format!("method `{path}` does not exist")))?;
        if method.is_client_streaming() {
            let reason = format!("`{path}` takes a stream of messages; call it over gRPC");
            return Err(Status::unimplemented(reason));
        }
        if method.is_server_streaming() != streams {
            let wanted = if streams { JSON } else { JSON_STREAM };
            let reason = format!("`{path}` requires `content-type: {wanted}`");
            return Err(Status::invalid_argument(reason));
        }
        Ok(method)
    }

    async fn read(&self, body: Body) -> Result<HeldBody, Status> {
        let memory = match axum::body::HttpBody::size_hint(&body).upper() {
            Some(bytes) if bytes <= SMALL_REQUEST_BYTES_MAX => &self.small_memory,
            _ => &self.memory,
        };
        read_body(body, &self.limits, memory).await.map_err(|failure| status_of(failure, ""))
    }

    /// Converts a message as it was sent to a gRPC request.
    fn decode(&self, method: &MethodDescriptor, sent: &[u8], is_gzip: bool) -> Result<Bytes, Status> {
        // The protocol forbids inflating an empty message.
        if !is_gzip || sent.is_empty() {
            return aside(sent.len(), || self.request(method, sent));
        }
        let json = encoding::inflate(sent, &self.memory)?;
        aside(json.bytes.len(), || self.request(method, &json.bytes))
    }

    /// Converts `json` to a gRPC request.
    fn request(&self, method: &MethodDescriptor, json: &[u8]) -> Result<Bytes, Status> {
        let invalid = |reason: String| status_of(Failure::new(ErrorCode::InvalidParam, reason, Retry::Never), "");
        let text = std::str::from_utf8(json).map_err(|error| invalid(error.to_string()))?;
        let text = &*ejson::well_formed(text);
        check_depth(text, self.limits.json_depth_max).map_err(|error| invalid(error.to_string()))?;
        let documents = ejson::Context {
            now_unix_ms: yunbase_base::clock::now_ms(),
            depth_max: self.limits.json_depth_max,
            bytes_max: self.limits.bson_bytes_max,
        };
        let message = Reader::new(&self.forms, documents)
            .message(&method.input(), text)
            .map_err(|error| invalid(error.to_string()))?;
        Ok(envelope::enclosed(0, &message.encode_to_vec()))
    }

    /// A response message as JSON.
    fn answer(&self, descriptor: MessageDescriptor, message: Bytes) -> Result<String, Status> {
        aside(message.len(), || {
            let message = DynamicMessage::decode(descriptor, message)
                .map_err(|error| Status::internal(format!("cannot decode the response: {error}")))?;
            Writer::write(&self.forms, &message, ANSWER_BYTES_MAX).map_err(|error| match error {
                Unwritable::TooLarge(_) => Status::resource_exhausted(error.to_string()),
                Unwritable::Damaged(..) => Status::internal(error.to_string()),
            })
        })
    }

    async fn unary(&self, request: Request, services: Next) -> Result<Response, Status> {
        let method = self.method(request.uri().path(), false)?;
        let (parts, body) = request.into_parts();
        let held = self.read(body).await?;
        let is_gzip = encoding::is_gzip(&parts.headers, "content-encoding")?;
        let message = self.decode(method, &held.bytes, is_gzip)?;
        let has_credential = self.with_credentials.contains(parts.uri.path());
        let answer = services.run(grpc(parts, message)).await;
        let revision = answer.headers().get(header::ETAG).cloned();
        let mut answer = Answer::new(answer, ANSWER_BYTES_MAX);
        let Some(message) = answer.next().await? else {
            return Err(Status::internal("the service returned no response"));
        };
        // A call can fail after its message, too.
        answer.next().await?;
        let text = self.answer(method.output(), message)?;
        let mut response = (headers(JSON), text).into_response();
        if let Some(revision) = revision {
            response.headers_mut().insert(header::ETAG, revision);
        }
        if !has_credential {
            compression::allow(&mut response);
        }
        Ok(response)
    }

    async fn stream(self: Arc<Self>, request: Request, services: Next, deadline: Deadline) -> Result<Response, Status> {
        let method = self.method(request.uri().path(), true)?;
        let (parts, body) = request.into_parts();
        let held = self.read(body).await?;
        let mut arrived = BytesMut::from(held.bytes.as_slice());
        let is_gzip = encoding::is_gzip(&parts.headers, "connect-content-encoding")?;
        let (sent, is_compressed) = match envelope::take(&mut arrived, REQUEST_BYTES_MAX) {
            Ok(Some((flags, sent))) if arrived.is_empty() => (sent, flags & envelope::COMPRESSED != 0),
            _ => {
                let reason = "the request must be exactly one enveloped message";
                return Err(Status::invalid_argument(reason));
            }
        };
        if is_compressed && !is_gzip {
            let reason = "a compressed message requires `connect-content-encoding: gzip`";
            return Err(Status::invalid_argument(reason));
        }
        let message = self.decode(method, &sent, is_compressed)?;
        let output = method.output();
        let answer = services.run(grpc(parts, message)).await;
        let answer = Answer::new(answer, ANSWER_BYTES_MAX);
        let envelopes = stream::unfold(Some(answer), move |answer| {
            let (api, output) = (self.clone(), output.clone());
            async move {
                let mut answer = answer?;
                let text = match deadline.bound(answer.next()).await {
                    Ok(Some(message)) => api.answer(output, message).map(Some),
                    Ok(None) => Ok(None),
                    Err(status) => Err(status),
                };
                Some(match text {
                    Ok(Some(text)) => (envelope::enclosed(0, text.as_bytes()), Some(answer)),
                    Ok(None) => (end(None), None),
                    Err(status) => (end(Some(&status)), None),
                })
            }
        });
        let body = Body::from_stream(envelopes.map(Ok::<_, Infallible>));
        Ok((headers(JSON_STREAM), body).into_response())
    }
}

/// The layer; gRPC passes through.
async fn translate(api: Arc<JsonApi>, request: Request, services: Next) -> Response {
    let content_type = request.headers().get(header::CONTENT_TYPE);
    let content_type = content_type.and_then(|value| value.to_str().ok());
    let essence = content_type.and_then(|value| value.split(';').next());
    let deadline = Deadline::of(request.headers());
    match essence.unwrap_or_default().trim() {
        JSON => {
            let outcome = match deadline {
                Ok(deadline) => deadline.bound(Box::pin(api.unary(request, services))).await,
                Err(status) => Err(status),
            };
            outcome.unwrap_or_else(|status| error::response(&status))
        }
        JSON_STREAM => {
            let outcome = match deadline {
                Ok(deadline) => {
                    let opening = Box::pin(api.stream(request, services, deadline));
                    deadline.bound(opening).await
                }
                Err(status) => Err(status),
            };
            // A streaming response puts everything in envelopes, including a failure to start the stream.
            outcome.unwrap_or_else(|status| (headers(JSON_STREAM), end(Some(&status))).into_response())
        }
        other if other.starts_with(GRPC) => services.run(request).await,
        _ => {
            let reason = format!("send a POST with `content-type: {JSON}`, `{JSON_STREAM}` or `{GRPC}`");
            let mut refusal = error::response(&Status::invalid_argument(reason));
            *refusal.status_mut() = StatusCode::UNSUPPORTED_MEDIA_TYPE;
            refusal
        }
    }
}

/// The same request as a call by gRPC.
fn grpc(mut parts: Parts, message: Bytes) -> Request {
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.remove(header::CONTENT_ENCODING);
    let content_type = HeaderValue::from_static(GRPC);
    parts.headers.insert(header::CONTENT_TYPE, content_type);
    Request::from_parts(parts, Body::from(message))
}

/// The last envelope of a stream.
fn end(failure: Option<&Status>) -> Bytes {
    let trailer = match failure {
        Some(status) => json!({ "error": Problem::of(status) }),
        None => json!({}),
    };
    envelope::enclosed(envelope::END, trailer.to_string().as_bytes())
}

/// Response headers. Caching is off: responses may contain tokens.
fn headers(content_type: &'static str) -> [(header::HeaderName, &'static str); 2] {
    [(header::CONTENT_TYPE, content_type), (header::CACHE_CONTROL, "no-store")]
}

#[cfg(test)]
mod tests;
