//! `/healthz`, `/readyz` and `/metrics`, for probes, load balancers and Prometheus.

use std::collections::HashSet;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use subtle::ConstantTimeEq as _;

use crate::head::text;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// What these pages need to know of the node.
pub trait Health: Send + Sync + 'static {
    /// `Ok` when this node can take requests, else the reason in one sentence.
    fn ready(&self) -> Result<(), String>;
    /// Whether this node serves while another has stopped responding to all.
    fn has_silent_peer(&self) -> bool {
        false
    }
    /// All metrics in the OpenMetrics text format.
    fn metrics(&self) -> String;
}

/// `/healthz` and `/readyz`.
pub fn probes(health: Arc<dyn Health>) -> Router {
    Router::new()
        // The process runs and its event loop answers; nothing else, so that a lost quorum does not make
        // a supervisor restart healthy processes.
        .route("/healthz", get(alive))
        .route("/readyz", get(ready))
        .with_state(health)
}

/// `/metrics`. With a `token`, requests must carry it as a bearer token.
pub fn metrics(health: Arc<dyn Health>, token: Option<&str>) -> Router {
    let expected = token.map(|token| format!("Bearer {token}"));
    let page = move |headers: HeaderMap| async move {
        let sent = text(&headers, "authorization").unwrap_or_default();
        if expected.is_some_and(|expected| !bool::from(expected.as_bytes().ct_eq(sent.as_bytes()))) {
            let message = "/metrics requires the header `Authorization: Bearer` with the metrics_token\n";
            let challenge = [(header::WWW_AUTHENTICATE, "Bearer")];
            return (StatusCode::UNAUTHORIZED, challenge, message).into_response();
        }
        let accepted = text(&headers, "accept").unwrap_or_default();
        let (content_type, page) = match accepted.contains("application/openmetrics-text") {
            true => (OPEN_METRICS, health.metrics()),
            false => (PROMETHEUS_TEXT, prometheus_text(&health.metrics())),
        };
        ([(header::CONTENT_TYPE, content_type)], page).into_response()
    };
    Router::new().route("/metrics", get(page))
}

/// The header tells a client behind a balancer that its pending request may be on a node that will never answer.
async fn alive(State(health): State<Arc<dyn Health>>) -> Response {
    let silent = health.has_silent_peer().then_some([("x-yunbase-silent", "1")]);
    (silent, "ok\n").into_response()
}

async fn ready(State(health): State<Arc<dyn Health>>) -> Response {
    match health.ready() {
        Ok(()) => (StatusCode::OK, "ready\n").into_response(),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response(),
    }
}

/// Converts OpenMetrics to the older text format. The samples are the same, but a counter is described under the name of
/// its samples, and there are no `UNIT` and `EOF` lines.
fn prometheus_text(open_metrics: &str) -> String {
    let counters = open_metrics.lines();
    let counters: HashSet<&str> =
        counters.filter_map(|line| line.strip_prefix("# TYPE ")?.strip_suffix(" counter")).collect();
    let mut page = String::with_capacity(open_metrics.len());
    for line in open_metrics.lines() {
        match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
            ["#", "UNIT" | "EOF", ..] => continue,
            ["#", kind, name, rest] if counters.contains(name) => {
                page.push_str(&format!("# {kind} {name}_total {rest}"));
            }
            _ => page.push_str(line),
        }
        page.push('\n');
    }
    page
}

#[cfg(test)]
mod tests {
    use axum::body::{Body, to_bytes};
    use tower::ServiceExt as _;

    use super::*;

    const PAGE: &str = "# HELP a_seconds Time spent.\n# TYPE a_seconds counter\n# UNIT a_seconds seconds\n\
        a_seconds_total 1\n# HELP b A level.\n# TYPE b gauge\nb 2\n# EOF\n";

    struct Fixed;

    impl Health for Fixed {
        fn ready(&self) -> Result<(), String> {
            Ok(())
        }

        fn metrics(&self) -> String {
            PAGE.to_owned()
        }
    }

    async fn scrape(token: Option<&str>, name: &str, value: &str) -> (u16, String) {
        let request = http::Request::get("/metrics").header(name, value);
        let request = request.body(Body::empty()).unwrap();
        let response = metrics(Arc::new(Fixed), token).oneshot(request).await;
        let (head, body) = response.unwrap().into_parts();
        let body = to_bytes(body, 4096).await.unwrap();
        (head.status.into(), String::from_utf8(body.into()).unwrap())
    }

    #[tokio::test]
    async fn the_format_follows_the_accept_header() {
        assert_eq!(scrape(None, "accept", OPEN_METRICS).await.1, PAGE);
        let expected = "# HELP a_seconds_total Time spent.\n# TYPE a_seconds_total counter\n\
            a_seconds_total 1\n# HELP b A level.\n# TYPE b gauge\nb 2\n";
        assert_eq!(scrape(None, "accept", "*/*").await.1, expected);
    }

    #[tokio::test]
    async fn a_configured_token_is_required() {
        for (sent, status) in [("Bearer t0ken", 200), ("Bearer t0ke", 401), ("", 401)] {
            assert_eq!(scrape(Some("t0ken"), "authorization", sent).await.0, status);
        }
    }
}
