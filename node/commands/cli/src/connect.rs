//! Connections to a node, and the certificate authorities that they trust.

use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use yunbase_client::tls::{self, causes};
use yunbase_client::transport;

use crate::failure::CliError;

const CA_FILE: &str = "ca-file";
/// Longest that the connection to one node may take: the next one may be well.
const CONNECT_TIMEOUT_MAX: Duration = Duration::from_secs(5);

/// Like the system's authorities, which it replaces, this applies to the whole process.
static CA_CERTIFICATES: OnceLock<String> = OnceLock::new();

/// The flag `--ca-file`.
pub fn ca_file_flag() -> Arg {
    Arg::new(CA_FILE)
        .long(CA_FILE)
        .value_name("FILE")
        .env("YUNBASE_CA_FILE")
        .value_parser(value_parser!(PathBuf))
        .global(true)
        .help("PEM certificates to trust for an https target [default: those of the system]")
}

/// Makes all connections trust the file that `--ca-file` names, if the command has that flag.
pub fn load_ca_file(matches: &ArgMatches) -> Result<(), CliError> {
    let Ok(Some(path)) = matches.try_get_one::<PathBuf>(CA_FILE) else {
        return Ok(());
    };
    let invalid = |reason: &str| CliError::usage(format!("--ca-file {}: {reason}", path.display()));
    let pem = yunbase_base::text::read_file_lossy(path);
    let pem = pem.map_err(|error| invalid(&error.to_string()))?;
    if !pem.contains("-----BEGIN CERTIFICATE-----") {
        return Err(invalid("the file contains no PEM certificate"));
    }
    CA_CERTIFICATES.get_or_init(|| pem);
    Ok(())
}

/// The content of `--ca-file`.
pub(crate) fn ca_certificates() -> Option<&'static str> {
    CA_CERTIFICATES.get().map(String::as_str)
}

/// Connects to `url`; each response may take `timeout`.
pub(crate) async fn to(url: &str, timeout: Duration) -> Result<Channel, Status> {
    let invalid = |error| Status::invalid_argument(format!("{url}: {}", causes(&error)));
    let mut endpoint = Endpoint::from_shared(url.to_owned())
        .map_err(invalid)?
        .connect_timeout(timeout.min(CONNECT_TIMEOUT_MAX))
        .timeout(timeout)
        .tcp_nodelay(true);
    if url.starts_with("https://") {
        endpoint = endpoint.tls_config(tls::config(ca_certificates())).map_err(invalid)?;
    }
    let connecting = transport::connect(&endpoint, ca_certificates(), timeout, Some(timeout));
    match Box::pin(connecting).await {
        Ok(connected) => Ok(connected.channel),
        Err(status) if status.code() == Code::DeadlineExceeded => Err(Status::unavailable(format!(
            "{url} did not answer in time; check `yunbase status`, or raise --timeout"
        ))),
        Err(status) => {
            let message = format!("cannot connect to {url}: {}", status.message());
            Err(Status::new(status.code(), message))
        }
    }
}

/// Connects to the first of `urls` that accepts the connection.
pub(crate) async fn to_any(urls: &[String], timeout: Duration) -> Result<Channel, Status> {
    let mut last = Status::not_found("the target contains no node address");
    for url in urls {
        match to(url, timeout).await {
            Ok(channel) => return Ok(channel),
            Err(status) => last = status,
        }
    }
    Err(last)
}
