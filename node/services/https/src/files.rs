//! A certificate in files, which another program may replace at any time.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::Https;
use crate::certificate::Certificate;

/// The files are read rather than watched, because renewal tools and container runtimes replace symbolic links.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The files of a certificate.
#[derive(Clone)]
pub struct CertificateFiles {
    chain: PathBuf,
    key: PathBuf,
    https: Arc<Https>,
    loaded: Arc<ArcSwap<[Vec<u8>; 2]>>,
}

impl CertificateFiles {
    /// Loads the certificate.
    pub async fn open(chain: PathBuf, key: PathBuf) -> anyhow::Result<Self> {
        let files = Self { chain, key, https: Arc::default(), loaded: Default::default() };
        files.reload().await?;
        Ok(files)
    }

    /// What serves the certificate.
    pub fn https(&self) -> Arc<Https> {
        self.https.clone()
    }

    async fn reload(&self) -> anyhow::Result<()> {
        let (chain, key) = (self.chain.display(), self.key.display());
        let contents = [
            tokio::fs::read(&self.chain)
                .await
                .map(|bytes| yunbase_base::text::decode_lossy(&bytes).into_bytes())
                .with_context(|| format!("failed to read tls_cert_file {chain}"))?,
            tokio::fs::read(&self.key)
                .await
                .map(|bytes| yunbase_base::text::decode_lossy(&bytes).into_bytes())
                .with_context(|| format!("failed to read tls_key_file {key}"))?,
        ];
        if contents != **self.loaded.load() || self.https.validity().is_none() {
            let certificate = Certificate::parse(&contents[0], &contents[1])
                .with_context(|| format!("failed to load tls_cert_file {chain} with tls_key_file {key}"))?;
            self.https.install(certificate);
            self.loaded.store(Arc::new(contents));
        }
        Ok(())
    }

    /// Loads the files again whenever they change, until `stop` is set. A clone can continue an interrupted run.
    pub fn run(self, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut failures = 0_u32;
            loop {
                tokio::select! {
                    () = tokio::time::sleep(POLL_INTERVAL) => {}
                    _ = stop.wait_for(|stopping| *stopping) => return,
                }
                let Err(error) = self.reload().await else {
                    failures = 0;
                    continue;
                };
                // A single failure is normal: the two files are not replaced at the same moment.
                failures = failures.saturating_add(1);
                if failures == 2 {
                    let error = format!("{error:#}");
                    tracing::warn!(error, "keeping the previous TLS certificate");
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::CertificateDer;
    use yunbase_net::http::Tls as _;

    use super::*;

    /// Whether a client that trusts only `certificate` completes a handshake.
    async fn is_served(https: &Https, certificate: &CertificateDer<'static>) -> bool {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        let config = Arc::new(yunbase_net::tls::client_config(roots).unwrap());
        let (client, server) = tokio::io::duplex(64 << 10);
        let name = "localhost".try_into().unwrap();
        let connecting = tokio_rustls::TlsConnector::from(config).connect(name, client);
        let (connected, _) = tokio::join!(connecting, https.accept(Box::new(server)));
        connected.is_ok()
    }

    #[tokio::test]
    async fn new_files_are_served_only_once_they_match() {
        let folder = tempfile::tempdir().unwrap();
        let (chain, key) = (folder.path().join("chain"), folder.path().join("key"));
        let [old, new] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap());
        std::fs::write(&chain, old.cert.pem()).unwrap();
        let missing = CertificateFiles::open(chain.clone(), key.clone()).await;
        assert!(missing.err().unwrap().to_string().contains("tls_key_file"));
        std::fs::write(&key, old.signing_key.serialize_pem()).unwrap();
        let files = CertificateFiles::open(chain.clone(), key.clone()).await;
        let files = files.unwrap();

        std::fs::write(&chain, new.cert.pem()).unwrap();
        let error = format!("{:#}", files.reload().await.unwrap_err());
        assert!(error.contains("does not belong"), "{error}");
        assert!(is_served(&files.https, old.cert.der()).await);

        std::fs::write(&key, new.signing_key.serialize_pem()).unwrap();
        files.reload().await.unwrap();
        assert!(is_served(&files.https, new.cert.der()).await);
        assert!(!is_served(&files.https, old.cert.der()).await);
    }
}
