//! Prometheus metrics of the public ports: responses, their latency, and refused connections.

use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};
use yunbase_base::traffic::Kind;

const STATUS_CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

type Labels<const N: usize> = [(&'static str, &'static str); N];

/// A histogram of request durations in seconds, from 0.5 ms to 16 s.
pub fn latency_histogram() -> Histogram {
    Histogram::new(exponential_buckets(0.0005, 2.0, 16))
}

/// The metrics of all ports.
#[derive(Clone)]
pub struct PortMetrics {
    responses: Family<Labels<2>, Counter>,
    durations: Family<Labels<1>, Histogram>,
    refused: Family<Labels<1>, Counter>,
}

impl Default for PortMetrics {
    fn default() -> Self {
        Self {
            responses: Family::default(),
            durations: Family::new_with_constructor(latency_histogram),
            refused: Family::default(),
        }
    }
}

impl PortMetrics {
    /// The counters of the port `name`.
    pub fn port(&self, name: &'static str) -> PortCounters {
        let port = ("port", name);
        let responses = |class| self.responses.get_or_create_owned(&[port, ("status", class)]);
        PortCounters {
            responses: STATUS_CLASSES.map(responses),
            durations: self.durations.get_or_create_owned(&[port]),
            refused: self.refused.get_or_create_owned(&[port]),
            traffic: (name == "s3").then_some(Kind::Files),
        }
    }

    /// Adds the metrics to a page.
    pub fn register(&self, page: &mut Registry) {
        let help = "HTTP responses, by port and status class";
        page.register("http_responses", help, self.responses.clone());
        let help = "Time from the head of a request to the head of its response";
        let durations = self.durations.clone();
        page.register_with_unit("http_response_duration", help, Unit::Seconds, durations);
        let help = "Connections closed because their address was at connections_per_address_max";
        page.register("connections_refused", help, self.refused.clone());
        let sent = Family::<Labels<1>, Counter>::default();
        for kind in Kind::ALL {
            sent.get_or_create(&[("kind", kind.name())]).inc_by(kind.sent());
        }
        let help = "Bytes sent over the network, after compression";
        page.register_with_unit("sent", help, Unit::Bytes, sent);
    }
}

/// The counters of one port.
pub struct PortCounters {
    responses: [Counter; STATUS_CLASSES.len()],
    durations: Histogram,
    pub(crate) refused: Counter,
    /// The kind of all that the port sends, if that does not depend on the request.
    pub(crate) traffic: Option<Kind>,
}

impl PortCounters {
    pub(crate) fn responded(&self, status: http::StatusCode, took: Duration) {
        let class = usize::from(status.as_u16() / 100).clamp(1, STATUS_CLASSES.len());
        self.responses[class - 1].inc();
        self.durations.observe(took.as_secs_f64());
    }
}
