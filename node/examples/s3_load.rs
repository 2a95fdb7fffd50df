//! Loads any S3 server as `yunbase bench file-put` and `file-get` load files: closed loops, the same clock, the same JSON.
//!
//! `s3_load put|get --endpoints URL,URL,URL --bucket B [--clients N] [--seconds S] [--object-bytes N] [--pid N]...`, with
//! the key in `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. Every object is noise that nobody has seen before, so
//! nothing is compressed or found to be there already. Gets read whole objects out of `--objects`, which are put before.
//! No client begins an object after the time is over; what is under way then is waited for and counts, as does its time.
#![allow(clippy::print_stdout)]

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, bail, ensure};
use bytes::{Bytes, BytesMut};
use clap::{Parser, ValueEnum};
use hdrhistogram::Histogram;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::{HeaderMap, Method, Request, Uri};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rand::rngs::SmallRng;
use rand::{Rng, RngExt};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::task::JoinSet;
use yunbase_bench::{Report, Usage, histogram, usage};

/// Objects at once while those to be read are put.
const FILL_IN_FLIGHT: usize = 4;
/// Longest wait for one object; a large one takes long on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Pause of a client after an error, so that a dead cluster is not measured by how fast it refuses.
const ERROR_PAUSE: Duration = Duration::from_millis(10);
/// How much of a body is made at once: little enough to stay in the processor's cache until it is sent.
const PIECE_BYTES: u64 = 64 << 10;
/// How much of an error's text is read.
const REFUSAL_BYTES_MAX: usize = 64 << 10;
/// What a server must be set to, if it minds.
const REGION: &str = "us-east-1";
/// The content is not part of the signature, as with `rclone`: hashing it would take the processor from the servers.
const UNSIGNED: &str = "UNSIGNED-PAYLOAD";

#[derive(Debug, Parser)]
struct Arguments {
    workload: Workload,
    /// S3 addresses of the nodes; clients are spread over them
    #[arg(long, value_delimiter = ',', required = true)]
    endpoints: Vec<Uri>,
    /// Where objects are put, and left; addressed in the path
    #[arg(long)]
    bucket: String,
    #[arg(long, env = "AWS_ACCESS_KEY_ID")]
    access_key_id: String,
    #[arg(long, env = "AWS_SECRET_ACCESS_KEY", hide_env_values = true)]
    secret_access_key: String,
    /// Loops at once, each with a connection of its own
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    clients: u32,
    /// How long to measure
    #[arg(long, default_value_t = 10.0)]
    seconds: f64,
    /// How long to run before measuring
    #[arg(long, default_value_t = 1.0)]
    warmup_seconds: f64,
    /// Size of an object
    #[arg(long, default_value_t = 16 << 10, value_parser = clap::value_parser!(u64).range(1..=5 << 30))]
    object_bytes: u64,
    /// Objects that are there before gets begin
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    objects: u64,
    /// A server's process on this machine, to report its CPU time and memory
    #[arg(long)]
    pid: Vec<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Workload {
    /// New objects
    Put,
    /// Whole objects, each equally likely
    Get,
}

/// So many bytes that nobody has seen before.
struct Noise {
    rng: SmallRng,
    left: u64,
}

impl Noise {
    fn new(bytes: u64) -> Self {
        Self { rng: rand::make_rng(), left: bytes }
    }
}

impl Body for Noise {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if self.left == 0 {
            return Poll::Ready(None);
        }
        let bytes = self.left.min(PIECE_BYTES);
        let mut piece = BytesMut::zeroed(bytes as usize);
        self.rng.fill_bytes(&mut piece);
        self.left -= bytes;
        Poll::Ready(Some(Ok(Frame::data(piece.freeze()))))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    /// Being exact, it becomes the `content-length`.
    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}

/// One node of a server, and a key to it.
#[derive(Clone)]
struct Bucket {
    http: Client<HttpConnector, Noise>,
    /// `host:port`
    authority: String,
    name: Arc<str>,
    key: Arc<Key>,
}

struct Key {
    id: String,
    secret: String,
}

impl Bucket {
    async fn put(&self, object: &str, bytes: u64) -> anyhow::Result<()> {
        let answer = self.request(Method::PUT, object, bytes).await?;
        read(answer).await.map(drop)
    }

    async fn get(&self, object: &str, bytes_expected: u64) -> anyhow::Result<()> {
        let answer = self.request(Method::GET, object, 0).await?;
        let bytes = read(answer).await?;
        ensure!(bytes == bytes_expected, "{object} has {bytes} bytes instead of {bytes_expected}");
        Ok(())
    }

    async fn has(&self, object: &str) -> bool {
        self.request(Method::HEAD, object, 0).await.is_ok()
    }

    /// Sends a request with so much noise; an answer that is no success is an error.
    async fn request(&self, method: Method, object: &str, bytes: u64) -> anyhow::Result<Incoming> {
        let path = format!("/{}/{object}", self.name);
        let mut request = Request::builder()
            .method(&method)
            .uri(format!("http://{}{path}", self.authority))
            .body(Noise::new(bytes))?;
        self.sign(&method, &path, request.headers_mut())?;
        let answer = self.http.request(request).await.context("send a request")?;
        let status = answer.status();
        if status.is_success() {
            return Ok(answer.into_body());
        }
        let text = Limited::new(answer.into_body(), REFUSAL_BYTES_MAX);
        let text = text.collect().await.map(|text| text.to_bytes());
        let text = text.unwrap_or_default();
        bail!("{method} {path}: {status} {}", String::from_utf8_lossy(&text))
    }

    /// Signature version 4, in headers. Names of buckets and objects here have no character that it would encode.
    fn sign(&self, method: &Method, path: &str, headers: &mut HeaderMap) -> anyhow::Result<()> {
        let time = now()?;
        let day = &time[..8];
        let names = "host;x-amz-content-sha256;x-amz-date";
        let canonical = format!(
            "{method}\n{path}\n\nhost:{}\nx-amz-content-sha256:{UNSIGNED}\nx-amz-date:{time}\n\n{names}\n{UNSIGNED}",
            self.authority
        );
        let scope = format!("{day}/{REGION}/s3/aws4_request");
        let digest = hex::encode(Sha256::digest(canonical));
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{digest}");
        let mut signature = format!("AWS4{}", self.key.secret).into_bytes();
        for part in [day, REGION, "s3", "aws4_request", &text] {
            let mut mac = Hmac::<Sha256>::new_from_slice(&signature)?;
            mac.update(part.as_bytes());
            signature = mac.finalize().into_bytes().to_vec();
        }
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders={names}, Signature={}",
            self.key.id,
            hex::encode(signature)
        );
        headers.insert("authorization", authorization.parse()?);
        headers.insert("host", self.authority.parse()?);
        headers.insert("x-amz-content-sha256", UNSIGNED.parse()?);
        headers.insert("x-amz-date", time.parse()?);
        Ok(())
    }
}

/// The time as signatures write it: `20261231T235959Z`.
fn now() -> anyhow::Result<String> {
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
    let ms = i64::try_from(seconds.as_secs() * 1000)?;
    let text = bson::DateTime::from_millis(ms).try_to_rfc3339_string()?;
    Ok(text.replace(['-', ':'], ""))
}

/// Reads a body to its end; tells its size.
async fn read(mut body: Incoming) -> anyhow::Result<u64> {
    let mut bytes = 0;
    while let Some(frame) = body.frame().await {
        let frame = frame.context("read an answer")?;
        bytes += frame.data_ref().map_or(0, |data| data.len() as u64);
    }
    Ok(bytes)
}

/// What is read, by number. The size is in the name, so that runs with several sizes may share a bucket.
fn filled(object_bytes: u64, number: u64) -> String {
    format!("filled/{object_bytes}/{number}")
}

/// One client.
struct Worker {
    workload: Workload,
    bucket: Bucket,
    object_bytes: u64,
    objects: u64,
    rng: SmallRng,
}

/// What the clients have seen.
struct Seen {
    latencies: Histogram<u64>,
    errors: u64,
}

impl Worker {
    async fn step(&mut self) -> anyhow::Result<()> {
        let bytes = self.object_bytes;
        let step = async {
            match self.workload {
                Workload::Put => {
                    let object = format!("put/{:032x}", self.rng.random::<u128>());
                    self.bucket.put(&object, bytes).await
                }
                Workload::Get => {
                    let object = filled(bytes, self.rng.random_range(0..self.objects));
                    self.bucket.get(&object, bytes).await
                }
            }
        };
        let outcome = tokio::time::timeout(TIMEOUT, step).await;
        outcome.context("no answer in time")?
    }

    /// Begins objects until the time is over.
    async fn turn(&mut self, until: Instant, printed: &AtomicU64) -> Seen {
        let (mut latencies, mut errors) = (histogram(), 0);
        while Instant::now() < until {
            let begun = Instant::now();
            match self.step().await {
                Ok(()) => {
                    let us = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
                    latencies.saturating_record(us.max(1));
                }
                Err(error) => {
                    errors += 1;
                    if printed.fetch_add(1, Ordering::Relaxed) == 0 {
                        eprintln!("{error:#}");
                    }
                    tokio::time::sleep(ERROR_PAUSE).await;
                }
            }
        }
        Seen { latencies, errors }
    }
}

/// Lets all workers begin objects for so long, and waits for the last of them.
async fn run_for(workers: Vec<Worker>, seconds: f64) -> anyhow::Result<(Vec<Worker>, Seen)> {
    let until = Instant::now() + Duration::from_secs_f64(seconds);
    let printed = Arc::new(AtomicU64::new(0));
    let mut loops = JoinSet::new();
    for mut worker in workers {
        let printed = printed.clone();
        loops.spawn(async move {
            let seen = worker.turn(until, &printed).await;
            (worker, seen)
        });
    }
    let (mut workers, mut latencies, mut errors) = (Vec::new(), histogram(), 0);
    while let Some(ended) = loops.join_next().await {
        let (worker, seen) = ended.context("a client was lost")?;
        workers.push(worker);
        latencies.add(seen.latencies)?;
        errors += seen.errors;
    }
    Ok((workers, Seen { latencies, errors }))
}

/// Puts the objects that gets are about, unless an earlier run has.
async fn fill(arguments: &Arguments, buckets: &[Bucket]) -> anyhow::Result<()> {
    let (bytes, objects) = (arguments.object_bytes, arguments.objects);
    // The last one is put when all others are there.
    let last = filled(bytes, objects - 1);
    if buckets[0].has(&last).await {
        return Ok(());
    }
    let mut loops = JoinSet::new();
    for first in 0..FILL_IN_FLIGHT {
        let bucket = buckets[first % buckets.len()].clone();
        loops.spawn(async move {
            for number in (first as u64..objects - 1).step_by(FILL_IN_FLIGHT) {
                bucket.put(&filled(bytes, number), bytes).await?;
            }
            anyhow::Ok(())
        });
    }
    while let Some(ended) = loops.join_next().await {
        ended??;
    }
    buckets[0].put(&last, bytes).await
}

fn buckets(arguments: &Arguments) -> anyhow::Result<Vec<Bucket>> {
    let mut connector = HttpConnector::new();
    connector.set_nodelay(true);
    let http = Client::builder(TokioExecutor::new()).build(connector);
    let name: Arc<str> = arguments.bucket.as_str().into();
    let key = Arc::new(Key { id: arguments.access_key_id.clone(), secret: arguments.secret_access_key.clone() });
    let endpoints = arguments.endpoints.iter().map(|endpoint| {
        let authority = endpoint.authority();
        let authority = authority.with_context(|| format!("{endpoint} names no host"))?;
        Ok(Bucket { http: http.clone(), authority: authority.to_string(), name: name.clone(), key: key.clone() })
    });
    endpoints.collect()
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    for seconds in [arguments.seconds, arguments.warmup_seconds] {
        ensure!((0.0..=86_400.0).contains(&seconds), "times must be between 0 and 86400 seconds");
    }
    let buckets = buckets(&arguments)?;
    if arguments.workload == Workload::Get {
        fill(&arguments, &buckets).await?;
    }
    let clients = arguments.clients as usize;
    let workers = (0..clients)
        .map(|number| Worker {
            workload: arguments.workload,
            bucket: buckets[number % buckets.len()].clone(),
            object_bytes: arguments.object_bytes,
            objects: arguments.objects,
            rng: rand::make_rng(),
        })
        .collect();
    let looked = || -> anyhow::Result<Usage> { Ok(usage(&arguments.pid)?) };
    let (workers, _) = run_for(workers, arguments.warmup_seconds).await?;
    let before = looked()?;
    let begun = Instant::now();
    let (_, seen) = run_for(workers, arguments.seconds).await?;
    let seconds = begun.elapsed().as_secs_f64();
    let after = looked()?;

    let workload = match arguments.workload {
        Workload::Put => "put",
        Workload::Get => "get",
    };
    let mut report = Report::new(workload, clients, seconds, &seen.latencies, seen.errors);
    let bytes_per_s = (report.ops * arguments.object_bytes) as f64 / seconds.max(0.001);
    let extras = &mut report.extras;
    extras.insert("file_bytes".into(), json!(arguments.object_bytes));
    extras.insert("bytes_per_s".into(), json!(bytes_per_s.round()));
    if !arguments.pid.is_empty() {
        report.add_server_usage(before, after);
    }
    println!("{}", report.to_json());
    Ok(())
}
