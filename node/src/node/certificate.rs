//! Connects the certificate of the public ports to the node.

use std::sync::Arc;

use tokio::task::JoinHandle;
use yunbase_api::cluster::node_report::Issue;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::secret_box::SecretBox;
use yunbase_https::Https;
use yunbase_https::acme::Acme;
use yunbase_https::files::CertificateFiles;

use super::replication::Replication;
use crate::config::{CertificateSource, NodeConfig};

/// A certificate with less than this part of its lifetime left should have been renewed: 15 days of 90.
const OVERDUE_DIVISOR: i64 = 6;

/// Loads the certificate files, if there are any. A node must fail on them before it writes anything.
pub(super) async fn open_files(config: &NodeConfig) -> anyhow::Result<Option<CertificateFiles>> {
    let Some(CertificateSource::Files { chain, key }) = &config.security.certificate else {
        return Ok(None);
    };
    Ok(Some(
        CertificateFiles::open(chain.clone(), key.clone()).await?,
    ))
}

/// Starts the task that keeps the certificate current. `None` if the node serves plain HTTP.
pub(super) fn start(
    node: &Replication,
    store: &ClusterStore,
    files: Option<CertificateFiles>,
) -> anyhow::Result<Option<(Arc<Https>, JoinHandle<()>)>> {
    let stop = node.stopping.clone();
    if let Some(CertificateSource::Acme(options)) = &node.config.security.certificate {
        let secrets = SecretBox::of_cluster(node.map.clone());
        let acme = Acme::new(options.clone(), store.clone(), secrets)?;
        return Ok(Some((
            acme.https(),
            tokio::spawn(acme.run(node.router.clone(), stop)),
        )));
    }
    Ok(files.map(|files| (files.https(), tokio::spawn(files.run(stop)))))
}

/// What is currently wrong with the certificate.
pub(super) fn issue(https: &Https) -> Option<Issue> {
    let fix =
        "replace tls_cert_file, or find the reason for the failed ACME orders in the nodes' logs";
    let Some(validity) = https.validity() else {
        return Some(Issue::new(
            "certificate_missing",
            "no TLS certificate has been issued yet",
            fix,
        ));
    };
    let expires = bson::DateTime::from_millis(validity.until_s * 1000);
    let problem = format!("the TLS certificate expires at {expires}");
    let is_overdue = validity.has_less_left_than(OVERDUE_DIVISOR, now_ms());
    is_overdue.then(|| Issue::new("certificate_expiring", problem, fix).about(expires.to_string()))
}
