//! Metrics of the network: client connections, the certificate, peers and quorums.

use std::sync::Arc;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use tokio::sync::watch;
use yunbase_cluster::monitor::Reachability;
use yunbase_gateway::Refusals;
use yunbase_https::Https;
use yunbase_net::connections::Connections;
use yunbase_net::port_metrics::PortMetrics;

use super::gauge;

pub(crate) struct Traffic {
    pub(crate) connections: Arc<Connections>,
    /// The configured limit of each port.
    pub(crate) connections_max: usize,
    pub(crate) refusals: Arc<Refusals>,
    pub(crate) ports: PortMetrics,
    pub(crate) https: Option<Arc<Https>>,
    pub(crate) reachability: watch::Receiver<Reachability>,
}

impl Traffic {
    pub(super) fn register(&self, page: &mut Registry) {
        self.ports.register(page);
        let refusals = Family::<_, Counter>::default();
        for (bottleneck, count) in self.refusals.counts() {
            refusals.get_or_create(&[("bottleneck", bottleneck)]).inc_by(count);
        }
        let help = "Requests that were refused because the node or their function was overloaded";
        page.register("overload_refusals", help, refusals);
        let help = "Open client connections, including WebSockets";
        page.register("connections", help, gauge(self.connections.open()));
        let help = "The lower of connections_max and what the limit on open files allows";
        let limit = self.connections_max.min(self.connections.total_max());
        page.register("connections_limit", help, gauge(limit));
        if let Some(https) = &self.https {
            let help = "When the TLS certificate expires; 0 if there is none yet";
            let expiry = gauge(https.validity().map_or(0, |validity| validity.until_s));
            page.register_with_unit("tls_certificate_expiry_timestamp", help, Unit::Seconds, expiry);
        }
        let Reachability { nodes, quorums } = self.reachability.borrow().clone();
        let help = "Whether this node can reach the member";
        page.register("peer_reachable", help, flags("peer", nodes.into_iter()));
        let quorums = quorums.into_iter().map(|(group, has)| (group.0.into(), has));
        let help = "Whether this node can reach a majority of the group's voters";
        page.register("group_quorum", help, flags("group", quorums));
    }
}

fn flags(label: &'static str, values: impl Iterator<Item = (u64, bool)>) -> Family<[(&'static str, u64); 1], Gauge> {
    let family = Family::<_, Gauge>::default();
    for (id, is_set) in values {
        family.get_or_create(&[(label, id)]).set(is_set.into());
    }
    family
}
