//! Tests of the port as clients use it, with real signatures.

mod forms;
mod objects;
mod requests;

use std::convert::Infallible;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::body::Body;
use axum::http::{HeaderMap, Request, request};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};
use tower::ServiceExt as _;
use yunbase_base::call::{KeyDirectory, SecretKey};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::testing::ENV;
use yunbase_files::FilePath;
use yunbase_files::cluster_fixture::{Fixture, scope};

use super::*;
use crate::limits::XML_REQUESTS_MAX;

const HOST: &str = "s3.example";
const KEY: &str = "AKID";
const SECRET: &str = "secret of the key";
const UNSIGNED: &str = "UNSIGNED-PAYLOAD";

/// Headers, by name and value.
type Headers<'a> = &'a [(&'a str, &'a str)];

struct OneKey;

impl KeyDirectory for OneKey {
    fn find(&self, id: &str) -> Option<SecretKey> {
        (id == KEY).then(|| SecretKey {
            id: KEY.to_owned(),
            secret: SECRET.to_owned(),
            env: None,
            session_token: None,
            expires_at_ms: None,
            is_read_only: false,
        })
    }

    fn has_env(&self, env: &str) -> bool {
        env == ENV
    }
}

fn service(bed: &Fixture) -> S3Service {
    let (files, clock) = (bed.nodes[0].files.clone(), bed.clock.clone());
    S3Service::new(files, Arc::new(OneKey), SharedMap::default(), clock)
}

/// The time as signatures write it: `20261231T235959Z`.
fn now() -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let ms = since.expect("after 1970").as_secs() as i64 * 1000;
    let text = bson::DateTime::from_millis(ms).try_to_rfc3339_string();
    text.expect("a date").replace(['-', ':'], "")
}

fn key_scope(time: &str) -> String {
    format!("{}/us-east-1/s3/aws4_request", &time[..8])
}

/// The signature of a request in its canonical form.
fn signature(canonical: &str, time: &str) -> String {
    let scope = key_scope(time);
    let digest = hex::encode(Sha256::digest(canonical));
    sign(&format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{digest}"), time)
}

fn sign_v2(text: &str) -> String {
    let mac = Hmac::<sha1::Sha1>::new_from_slice(SECRET.as_bytes()).expect("any key");
    STANDARD.encode(mac.chain_update(text).finalize().into_bytes())
}

fn sign(text: &str, time: &str) -> String {
    let scope = key_scope(time);
    let mut signature = format!("AWS4{SECRET}").into_bytes();
    for part in scope.split('/').chain([text]) {
        let mut mac = Hmac::<Sha256>::new_from_slice(&signature).expect("any key");
        mac.update(part.as_bytes());
        signature = mac.finalize().into_bytes().to_vec();
    }
    hex::encode(signature)
}

/// Names and lines of headers as they are signed.
fn canonical(mut headers: Vec<(&str, &str)>) -> (String, String) {
    headers.sort_unstable();
    let names: Vec<&str> = headers.iter().map(|(name, _)| *name).collect();
    let lines = headers.iter().map(|(name, value)| format!("{name}:{value}\n"));
    (names.join(";"), lines.collect())
}

/// A request to a presigned URL. The signature covers `headers`, which the caller must add.
fn presigned(method: &str, path: &str, query: &str, headers: Headers<'_>) -> request::Builder {
    let time = now();
    let own = [("host", HOST)];
    let (names, lines) = canonical([&own[..], headers].concat());
    let query = format!(
        "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={KEY}%2F{}&X-Amz-Date={time}&X-Amz-Expires=60&X-Amz-SignedHeaders={}{query}",
        key_scope(&time).replace('/', "%2F"),
        names.replace(';', "%3B"),
    );
    let text = format!("{method}\n{path}\n{query}\n{lines}\n{names}\n{UNSIGNED}");
    let signature = signature(&text, &time);
    Request::builder().method(method).uri(format!("{path}?{query}&X-Amz-Signature={signature}")).header("host", HOST)
}

/// A request with a signature among its headers, which covers `headers`.
fn signed(method: &str, path: &str, query: &str, headers: Headers<'_>) -> request::Builder {
    let time = now();
    let own = [("host", HOST), ("x-amz-content-sha256", UNSIGNED), ("x-amz-date", time.as_str())];
    let all = [&own[..], headers].concat();
    let (names, lines) = canonical(all.clone());
    let text = format!("{method}\n{path}\n{query}\n{lines}\n{names}\n{UNSIGNED}");
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={KEY}/{}, SignedHeaders={names}, Signature={}",
        key_scope(&time),
        signature(&text, &time)
    );
    let request =
        Request::builder().method(method).uri(format!("{path}?{query}")).header("authorization", authorization);
    all.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()))
}

/// The endpoint over the files of one node.
struct Port {
    router: Router,
    bed: Fixture,
}

struct Reply {
    status: u16,
    headers: HeaderMap,
    body: String,
}

impl Reply {
    fn header(&self, name: &str) -> Option<&str> {
        crate::headers::text(&self.headers, name)
    }

    /// The contents of all elements of this name.
    fn elements(&self, name: &str) -> Vec<&str> {
        let (open, close) = (format!("<{name}>"), format!("</{name}>"));
        let starts = self.body.match_indices(&open);
        let rests = starts.map(|(at, _)| &self.body[at + open.len()..]);
        rests.filter_map(|rest| Some(rest.split_once(&close)?.0)).collect()
    }

    fn refusal(&self) -> (u16, &str) {
        (self.status, self.elements("Code").pop().unwrap_or_default())
    }

    #[track_caller]
    fn ok(self) -> Self {
        assert!((200..300).contains(&self.status), "{}", self.body);
        self
    }
}

impl Port {
    async fn new() -> Self {
        let bed = Fixture::new(1).await;
        let router = router_with_cors(service(&bed), &["https://app.example".to_owned()]);
        Self { router, bed }
    }

    async fn send(&self, request: request::Builder, body: &str) -> Reply {
        let request = request.header("content-length", body.len());
        let request = request.body(Body::from(body.to_owned()));
        let Ok(answer) = self.router.clone().oneshot(request.expect("a request")).await;
        let (parts, body) = answer.into_parts();
        let body = axum::body::to_bytes(body, 16 << 20).await.expect("a body");
        Reply {
            status: parts.status.as_u16(),
            headers: parts.headers,
            body: String::from_utf8_lossy(&body).into_owned(),
        }
    }

    /// Signs and sends a request such as `GET /demo/a?acl=`, whose query is in canonical form.
    async fn call(&self, line: &str, headers: Headers<'_>, body: &str) -> Reply {
        let (method, target) = line.split_once(' ').expect("a method and a target");
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        self.send(signed(method, path, query, headers), body).await
    }

    async fn read(&self, key: &str) -> Reply {
        self.call(&format!("GET /demo/{key}"), &[], "").await
    }

    async fn is_private(&self, key: &str) -> bool {
        let (scope, path) = (scope(), FilePath::parse(key).expect("a path"));
        let found = self.bed.nodes[0].files.stat(&scope, &path).await;
        found.expect("read").expect("stored").is_private()
    }
}

/// The status of an answer, and its body or the code of its error.
async fn answer_of(port: &Router, request: Request<Body>) -> (u16, String) {
    let Ok(answer) = port.clone().oneshot(request).await;
    let status = answer.status().as_u16();
    let body = axum::body::to_bytes(answer.into_body(), 1 << 20).await;
    let text = String::from_utf8_lossy(&body.expect("a body")).into_owned();
    let rest = text.split_once("<Code>").map(|(_, rest)| rest);
    let code = rest.and_then(|rest| rest.split_once("</Code>"));
    let outcome = code.map_or(text.as_str(), |(code, _)| code);
    (status, outcome.to_owned())
}

async fn send(port: &Router, request: request::Builder, body: &'static str) -> (u16, String) {
    let request = request.header("content-length", body.len());
    answer_of(port, request.body(Body::from(body)).expect("a request")).await
}

/// With a body that is announced and never comes.
fn stalled(request: request::Builder, bytes: usize) -> Request<Body> {
    let never = futures::stream::pending::<Result<Bytes, Infallible>>();
    let request = request.header("content-length", bytes);
    request.body(Body::from_stream(never)).expect("a request")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_for_one_upload_copies_nothing_else() {
    let bed = Fixture::new(1).await;
    let port = router(service(&bed));
    let stored = send(&port, presigned("PUT", "/demo/secret", "", &[]), "secret").await;
    assert_eq!(stored.0, 200, "{}", stored.1);
    let (name, value) = ("x-amz-copy-source", "demo/secret");
    let denied = (403, "AccessDenied".to_owned());
    for query in ["", "&partNumber=1&uploadId=u"] {
        let stolen = presigned("PUT", "/demo/mine", query, &[]).header(name, value);
        assert_eq!(send(&port, stolen, "").await, denied, "{query}");
    }
    let stolen = signed("PUT", "/demo/mine", "", &[]).header(name, value);
    assert_eq!(send(&port, stolen, "").await, denied);
    let read = || presigned("GET", "/demo/mine", "", &[]);
    assert_eq!(send(&port, read(), "").await, (404, "NoSuchKey".to_owned()));

    // The holder of the key can request a copy by signing the header.
    let copies = [
        presigned("PUT", "/demo/mine", "", &[(name, value)]).header(name, value),
        signed("PUT", "/demo/mine", "", &[(name, value)]),
    ];
    for copy in copies {
        let copied = send(&port, copy, "").await;
        assert_eq!(copied.0, 200, "{}", copied.1);
    }
    assert_eq!(send(&port, read(), "").await, (200, "secret".to_owned()));
}

/// A request with XML that is answered only after all of it was read.
fn completing() -> request::Builder {
    signed("POST", "/demo/a", "uploadId=u", &[])
}

const PARTS: &str =
    "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>0</ETag></Part></CompleteMultipartUpload>";

#[tokio::test(flavor = "multi_thread")]
async fn who_has_no_key_takes_no_place_of_xml() {
    let bed = Fixture::new(1).await;
    let port = router(service(&bed));
    let soon = Duration::from_secs(5);
    let mut strangers = Vec::new();
    for _ in 0..=XML_REQUESTS_MAX {
        let request = stalled(Request::post("/x"), 5_000_000);
        let mut stranger = Box::pin(port.clone().oneshot(request));
        assert!(futures::poll!(&mut stranger).is_pending());
        strangers.push(stranger);
    }
    let answer = tokio::time::timeout(soon, send(&port, completing(), PARTS)).await;
    let absent = (404, "NoSuchUpload".to_owned());
    assert_eq!(answer.expect("soon"), absent);
    // Even a small unauthenticated body is not read.
    let small = answer_of(&port, stalled(Request::post("/demo/a?uploadId=u"), 10));
    let refused = tokio::time::timeout(soon, small).await.expect("soon");
    assert_eq!(refused, (403, "AccessDenied".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn xml_that_does_not_arrive_is_the_clients_fault() {
    let bed = Fixture::new(1).await;
    let timeouts = Timeouts { idle: Duration::from_millis(50), whole: Duration::from_secs(60) };
    let front = Front::new(service(&bed), timeouts);
    let port = Router::new().fallback(answer).with_state(Arc::new(front));
    let outcome = answer_of(&port, stalled(completing(), PARTS.len())).await;
    assert_eq!(outcome, (400, "RequestTimeout".to_owned()));
}
