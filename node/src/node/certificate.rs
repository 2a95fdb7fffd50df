//! Connects the certificate of the public ports to the node.

use std::sync::Arc;

use yunbase_base::clock::now_ms;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::secret_box::SecretBox;
use yunbase_cluster::node_report::Issue;
use yunbase_https::Https;
use yunbase_https::acme::Acme;
use yunbase_https::files::CertificateFiles;

use super::replication::Replication;
use crate::config::{CertificateSource, Config};

/// A certificate with less than this part of its lifetime left should have been renewed: 15 days of 90.
const OVERDUE_DIVISOR: i64 = 6;

/// Loads the certificate files, if there are any. A node must fail on them before it writes anything.
pub(super) async fn open_files(config: &Config) -> anyhow::Result<Option<CertificateFiles>> {
    let Some(CertificateSource::Files { chain, key }) = &config.security.certificate else {
        return Ok(None);
    };
    Ok(Some(CertificateFiles::open(chain.clone(), key.clone()).await?))
}

/// Starts the job that keeps the certificate current. `None` if the node serves plain HTTP.
pub(super) fn start(
    node: &Replication,
    store: &ClusterStore,
    files: Option<CertificateFiles>,
) -> anyhow::Result<Option<Arc<Https>>> {
    let stop = node.stopping.clone();
    if let Some(CertificateSource::Acme(options)) = &node.config.security.certificate {
        let secrets = SecretBox::of_cluster(node.map.clone());
        let external = node.config.acme_external_account.clone();
        let acme = Acme::new(options.clone(), external, store.clone(), secrets)?;
        let (https, lead) = (acme.https(), node.router.clone());
        node.jobs.spawn("certificate", move || acme.clone().run(lead.clone(), stop.clone()));
        return Ok(Some(https));
    }
    Ok(files.map(|files| {
        let https = files.https();
        node.jobs.spawn("certificate", move || files.clone().run(stop.clone()));
        https
    }))
}

/// The most urgent problem of the certificate. Needs no quorum.
pub(super) fn issue(https: &Https) -> Option<Issue> {
    let fix = match https.acme() {
        Some(_) => "correct the error that `yunbase cert status` shows, then run `yunbase cert renew`",
        None => "replace tls_cert_file and tls_key_file",
    };
    let Some(validity) = https.validity() else {
        let problem = "no TLS certificate has been issued yet";
        return Some(Issue::new("certificate_missing", problem, fix));
    };
    if validity.has_less_left_than(OVERDUE_DIVISOR, now_ms()) {
        let expires = bson::DateTime::from_millis(validity.until_s * 1000).to_string();
        let problem = format!("the TLS certificate expires at {expires}");
        return Some(Issue::new("certificate_expiring", problem, fix).about(expires));
    }
    let left_out = https.left_out().join(", ");
    if !left_out.is_empty() {
        let problem = format!("the TLS certificate lacks {left_out}");
        let fix = format!("{fix}; or remove unused names from acme_domains");
        return Some(Issue::new("certificate_incomplete", problem, fix).about(left_out));
    }
    let problem = format!("the TLS certificate cannot be renewed: {}", https.renewal_error()?);
    Some(Issue::new("certificate_renewal_failing", problem, fix))
}
