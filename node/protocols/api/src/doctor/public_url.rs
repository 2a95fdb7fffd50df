//! Checks of the reverse proxy: the node sends requests to its own `public_url`, and sees what arrives.
//!
//! It contacts no other address, follows no redirect, sends no credentials, and reads only the heads of responses.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::http::Uri;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use yunbase_cluster::node_report::Issue;
use yunbase_net::http::Socket;

use super::echo::{ADDRESS, CLAIMED_ADDRESS, HOST, NONCE, PATH_PREFIX, SENT_HOST};

/// Commands that only warn wait 10 s for all findings.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
const HEAD_BYTES_MAX: u64 = 32 << 10;
/// The body sizes that are announced, but not sent. They lie above the defaults of nginx and of Baota.
const BODY_SIZES_MIB: [u64; 3] = [2, 16, 100];
/// The key is the example of RFC 6455.
const UPGRADE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
    Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

/// `has_certificate`: the node terminates TLS, so other checks cover the certificate, which may be a private one.
pub(super) async fn check(url: Option<&str>, has_certificate: bool) -> Vec<Issue> {
    let Some(url) = url else {
        return Vec::new();
    };
    match issues(url).await {
        Ok(issues) => issues,
        Err(error) if has_certificate && is_about_certificate(&error) => Vec::new(),
        Err(error) => {
            let problem = format!("the node cannot reach itself at {url}, so the proxy was not tested: {error}");
            let fix = "check public_url, its DNS record, its certificate, the firewall and the proxy's proxy_pass; if this machine cannot connect to its own public address, add the domain to /etc/hosts";
            vec![Issue::new("public_url_unreachable", problem, fix).about(url)]
        }
    }
}

fn is_about_certificate(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(rustls::Error::InvalidCertificate(_)))
}

async fn issues(url: &str) -> io::Result<Vec<Issue>> {
    let site = Site::new(url).await?;
    let path = format!("{PATH_PREFIX}echo?{}", rand::random::<u64>());
    let echo = site.request("GET", &path, "").await?;
    if echo.header(NONCE).is_none() {
        let status = echo.status;
        return Err(io::Error::other(format!("another server answered with HTTP {status}")));
    }
    let image = path.replacen('?', ".png?", 1);
    let (socket, refused_mib, is_cached, is_image_cached) = tokio::join!(
        site.request("GET", yunbase_realtime::PATH, UPGRADE),
        site.refused_mib(&path),
        site.is_cached(&path),
        site.is_cached(&image),
    );
    let mut issues = Vec::new();
    if echo.header(HOST) == Some("changed") {
        issues.push(Issue::new(
            "proxy_host",
            "the proxy changes the Host header, so signed requests fail",
            "in nginx, set `proxy_set_header Host $host;` on port 443, and `proxy_set_header Host $http_host;` on other ports; in Baota, set the reverse proxy's sent domain to that variable",
        ));
    }
    // A node that is at its limit of sockets answers 503.
    if !matches!(socket?.status, 101 | 503) {
        issues.push(Issue::new(
            "proxy_websocket",
            "the proxy does not pass WebSockets, so watches fail",
            "set `proxy_http_version 1.1;`, `proxy_set_header Upgrade $http_upgrade;` and `proxy_set_header Connection $http_connection;` in nginx, or in the configuration file of Baota's reverse proxy",
        ));
    }
    if let Some(mib) = refused_mib {
        let problem = format!("the proxy refuses a request of {mib} MiB, so large uploads fail");
        let fix = "set `client_max_body_size 0;` in nginx, or in the configuration file of Baota's reverse proxy; the node has limits of its own";
        issues.push(Issue::new("proxy_body_size", problem, fix).about(format!("{mib} MiB")));
    }
    match echo.header(ADDRESS) {
        Some("missing") => issues.push(Issue::new(
            "proxy_client_address",
            "the proxy does not report the client's address, so limits and the audit log cannot tell clients apart",
            "set `proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;` in nginx, or in the configuration file of Baota's reverse proxy, and add the proxy's address to trusted_proxies",
        )),
        Some("untrusted") => issues.push(Issue::new(
            "proxy_untrusted",
            "the proxy is not in trusted_proxies, so limits and the audit log take all clients for the proxy",
            "add the proxy's address to trusted_proxies on every node: 127.0.0.1 if nginx or Baota runs on the same machine",
        )),
        _ => {}
    }
    if is_cached || is_image_cached {
        issues.push(Issue::new(
            "proxy_cache",
            "the proxy ignores or replaces `Cache-Control: no-store`, so one user may get another's data",
            "set `proxy_cache off;` and remove `proxy_ignore_headers` and `expires` in nginx; in Baota, turn off the reverse proxy's cache and remove `expires` from its configuration file; let a CDN follow the origin's headers",
        ));
    }
    Ok(issues)
}

/// Where `public_url` leads.
struct Site {
    name: String,
    port: u16,
    /// The `Host` header, as clients send it.
    host: String,
    tls: Option<TlsConnector>,
}

/// The head of a response.
struct Head {
    status: u16,
    headers: Vec<(String, String)>,
}

impl Head {
    fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str())
    }

    fn forbids_storing(&self) -> bool {
        self.headers.iter().any(|(key, value)| key == "cache-control" && value.contains("no-store"))
    }
}

impl Site {
    async fn new(url: &str) -> io::Result<Self> {
        let uri: Uri = url.parse().map_err(io::Error::other)?;
        let is_https = uri.scheme_str() == Some("https");
        let default_port = if is_https { 443 } else { 80 };
        let name = uri.host().unwrap_or_default();
        let port = uri.port_u16().unwrap_or(default_port);
        let mut tls = None;
        if is_https {
            // This reads the system's certificates from disk.
            let config = tokio::task::spawn_blocking(yunbase_net::tls::public_client_config).await?;
            tls = Some(TlsConnector::from(Arc::new(config.map_err(io::Error::other)?)));
        }
        Ok(Self {
            name: name.trim_matches(['[', ']']).to_owned(),
            port,
            host: match port == default_port {
                true => name.to_owned(),
                false => format!("{name}:{port}"),
            },
            tls,
        })
    }

    /// The smallest size that the proxy refuses. One that waits for the body counts as accepting it.
    async fn refused_mib(&self, path: &str) -> Option<u64> {
        let announce = |mib: u64| async move {
            let headers = format!("Content-Length: {}\r\nExpect: 100-continue\r\n", mib << 20);
            let head = self.request("POST", path, &headers).await.ok()?;
            (head.status == 413).then_some(mib)
        };
        let refused = futures::future::join_all(BODY_SIZES_MIB.map(announce)).await;
        refused.into_iter().flatten().min()
    }

    async fn is_cached(&self, path: &str) -> bool {
        let (first, second) = (self.request("GET", path, "").await, self.request("GET", path, "").await);
        let (Ok(first), Ok(second)) = (first, second) else {
            return false;
        };
        let nonce = first.header(NONCE);
        nonce.is_some() && (nonce == second.header(NONCE) || !first.forbids_storing())
    }

    /// Sends the head of a request on a new connection. Each line of `headers` ends with CRLF.
    async fn request(&self, method: &str, path: &str, headers: &str) -> io::Result<Head> {
        let host = &self.host;
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: {host}\r\n{SENT_HOST}: {host}\r\nUser-Agent: yunbase-doctor\r\n\
            X-Forwarded-For: {CLAIMED_ADDRESS}\r\nKeep-Alive: timeout=5\r\n{headers}\r\n"
        );
        match tokio::time::timeout(REQUEST_TIMEOUT, Box::pin(self.exchange(request))).await {
            Ok(head) => head,
            Err(_) => Err(io::Error::other(format!("no response within {REQUEST_TIMEOUT:?}"))),
        }
    }

    async fn exchange(&self, request: String) -> io::Result<Head> {
        let stream = TcpStream::connect((self.name.as_str(), self.port)).await?;
        let mut socket: Box<dyn Socket> = match &self.tls {
            Some(tls) => {
                let name = ServerName::try_from(self.name.clone()).map_err(io::Error::other)?;
                Box::new(tls.connect(name, stream).await?)
            }
            None => Box::new(stream),
        };
        socket.write_all(request.as_bytes()).await?;
        socket.flush().await?;
        let mut reader = BufReader::new(socket.take(HEAD_BYTES_MAX));
        let mut line = Vec::new();
        reader.read_until(b'\n', &mut line).await?;
        let status = status_of(&line).ok_or_else(|| io::Error::other("the response is not HTTP"))?;
        let mut headers = Vec::new();
        loop {
            line.clear();
            reader.read_until(b'\n', &mut line).await?;
            let text = String::from_utf8_lossy(&line);
            let Some((name, value)) = text.split_once(':') else {
                return Ok(Head { status, headers });
            };
            headers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
        }
    }
}

fn status_of(line: &[u8]) -> Option<u16> {
    let line = std::str::from_utf8(line).ok()?.strip_prefix("HTTP/1.")?;
    line.split_whitespace().nth(1)?.parse().ok()
}
