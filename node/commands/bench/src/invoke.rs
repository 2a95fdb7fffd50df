//! `yunbase bench invoke`: calls a function over HTTP, as the official clients do.
//!
//! The function returns its event. Each run deploys its own function and removes it afterwards. Each client has its own
//! connection to every node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use http::{Request, header};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper_util::client::legacy::Client as HttpClient;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use tokio::task::JoinSet;
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_client::functions::{DeployedFunction, FunctionConfig};
use yunbase_workers::package::{self, PackageLimits};

use crate::report::{Report, histogram};
use crate::server_cpu::{Usage, usage};

/// Name of the workload.
pub(super) const NAME: &str = "invoke";
const ECHO: &str = "exports.main = async (event) => event\n";
const EVENT: &str = r#"{"name":"Ann","n":1}"#;
/// Pause of a client after an error, so that a dead cluster is not measured by how fast it refuses.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// A run, as the command line described it.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) clients: usize,
    pub(super) seconds: f64,
    pub(super) warmup_seconds: f64,
    pub(super) server_cpu: bool,
}

/// One client.
struct Caller {
    http: HttpClient<HttpConnector, Full<Bytes>>,
    urls: Arc<[String]>,
    key: Arc<str>,
    next: usize,
}

/// What the clients have seen.
struct Seen {
    times: Histogram<u64>,
    errors: u64,
}

impl Plan {
    pub(super) async fn run(&self, target: &Environment) -> Result<Report, CliError> {
        let key = target.api_key().ok_or_else(|| {
            CliError::usage("HTTP calls require a secret key; specify one, or target a development cluster")
        })?;
        let name = format!("bench-{:08x}z", rand::random::<u32>());
        let client = target.connect().await?;
        deploy(&client, &name).await?;
        let measured = tokio::select! {
            measured = self.measure(target, &key, &name) => measured,
            _ = tokio::signal::ctrl_c() => Err(CliError::failed("interrupted")),
        };
        if let Err(error) = client.functions().delete(&name).await {
            eprintln!("cannot delete function {name}: {error}");
        }
        measured
    }

    async fn measure(&self, target: &Environment, key: &str, name: &str) -> Result<Report, CliError> {
        let urls = target.endpoints().iter();
        let urls = urls.map(|url| format!("{url}/v1/functions/{name}?env={}", target.env));
        let (urls, key): (Arc<[String]>, Arc<str>) = (urls.collect(), key.into());
        let callers = (0..self.clients).map(|number| Caller {
            http: HttpClient::builder(TokioExecutor::new()).build_http(),
            urls: urls.clone(),
            key: key.clone(),
            next: number,
        });
        let (callers, _) = run_for(callers.collect(), self.warmup_seconds).await?;
        let server_usage = || match self.server_cpu {
            true => usage(&target.cluster.pids),
            false => Ok(Usage::default()),
        };
        let before = server_usage()?;
        let begun = Instant::now();
        let (_, seen) = run_for(callers, self.seconds).await?;
        let seconds = begun.elapsed().as_secs_f64();
        let after = server_usage()?;
        let mut report = Report::new(NAME, self.clients, seconds, &seen.times, seen.errors);
        if self.server_cpu {
            report.add_server_usage(before, after);
        }
        Ok(report)
    }
}

/// Makes the function live.
async fn deploy(client: &yunbase_client::Client, name: &str) -> Result<(), CliError> {
    let failed =
        |error: &dyn std::fmt::Display| CliError::failed(format!("cannot package the benchmark function: {error}"));
    let folder = tempfile::tempdir().map_err(|error| failed(&error))?;
    std::fs::write(folder.path().join("index.js"), ECHO).map_err(|error| failed(&error))?;
    let mut packed = Vec::new();
    package::pack(folder.path(), &[], &PackageLimits::default(), &mut packed).map_err(|error| failed(&error))?;
    let path = format!(".yunbase/packages/{name}.tar");
    let stored = client.storage().put_bytes(path.as_str(), packed).await?;
    let function = DeployedFunction {
        name: name.to_owned(),
        package_path: path,
        package_version: stored.file.version,
        config: Some(FunctionConfig::default()),
        ..DeployedFunction::default()
    };
    client.functions().deploy(vec![function], false).await?;
    Ok(())
}

/// Lets all callers call for so long.
async fn run_for(callers: Vec<Caller>, seconds: f64) -> Result<(Vec<Caller>, Seen), CliError> {
    let mut all = Seen { times: histogram(), errors: 0 };
    let until = Instant::now() + Duration::from_secs_f64(seconds.max(0.0));
    let mut loops = JoinSet::new();
    for mut caller in callers {
        loops.spawn(async move {
            let (mut times, mut errors) = (histogram(), 0);
            while Instant::now() < until {
                let begun = Instant::now();
                match caller.call().await {
                    Ok(()) => {
                        let us = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
                        times.saturating_record(us.max(1));
                    }
                    Err(error) => {
                        if errors == 0 {
                            eprintln!("{error}");
                        }
                        errors += 1;
                        tokio::time::sleep(ERROR_PAUSE).await;
                    }
                }
            }
            (caller, times, errors)
        });
    }
    let mut callers = Vec::new();
    while let Some(ended) = loops.join_next().await {
        let (caller, times, errors) =
            ended.map_err(|error| CliError::failed(format!("client task failed: {error}")))?;
        callers.push(caller);
        // All have the same bounds, so adding cannot fail.
        let _ = all.times.add(&times);
        all.errors += errors;
    }
    Ok((callers, all))
}

impl Caller {
    async fn call(&mut self) -> Result<(), String> {
        let url = &self.urls[self.next % self.urls.len()];
        self.next += 1;
        let request = Request::post(url)
            .header(header::AUTHORIZATION, format!("Bearer {}", self.key))
            .header(header::CONTENT_TYPE, "application/json")
            .body(Full::from(EVENT))
            .map_err(|error| error.to_string())?;
        let answer = self.http.request(request).await;
        let answer = answer.map_err(|error| error.to_string())?;
        let status = answer.status();
        let body = answer.into_body().collect().await;
        let body = body.map_err(|error| error.to_string())?.to_bytes();
        match status.is_success() && body == EVENT {
            true => Ok(()),
            false => Err(format!("{status}: {}", String::from_utf8_lossy(&body))),
        }
    }
}
