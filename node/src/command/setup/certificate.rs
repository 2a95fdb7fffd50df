//! The checks of a plan that concern HTTPS. They load the files as the node does at its start.

use axum::http::Uri;
use yunbase_base::clock::now_ms;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_warning;
use yunbase_https::files::CertificateFiles;

use super::plan::Plan;
use crate::config::CertificateSource;

/// Whether a name of a certificate, which may be a wildcard, is valid for `host`.
fn covers(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(parent), Some((_, rest))) => parent.eq_ignore_ascii_case(rest),
        _ => name.eq_ignore_ascii_case(host.trim_matches(['[', ']'])),
    }
}

impl Plan {
    /// For a server that joins. The files that it inherits from the cluster arrive after the checks.
    pub(super) async fn check_own_certificate(&self) -> Result<(), CliError> {
        let keys: &[&str] = match self.config.security.certificate {
            Some(CertificateSource::Files { .. }) => &["tls_cert_file", "tls_key_file"],
            _ => &["acme_ca_file"],
        };
        let exists = |key: &&str| self.settings.get(*key).is_some_and(|path| std::path::Path::new(path).exists());
        match keys.iter().all(exists) {
            true => self.check_certificate().await,
            false => Ok(()),
        }
    }

    /// Fails if the node could not start with the files, and warns if apps would refuse the certificate.
    pub(super) async fn check_certificate(&self) -> Result<(), CliError> {
        let unusable = |error: anyhow::Error| {
            CliError::usage(say!(
                "{error:#}; use files in PEM format, such as those that a provider offers for nginx",
                "证书文件无法使用：{error:#}；请使用 PEM 格式的文件，例如证书服务商提供的 nginx 版本",
            ))
        };
        let (chain, key) = match &self.config.security.certificate {
            Some(CertificateSource::Files { chain, key }) => (chain, key),
            Some(CertificateSource::Acme(options)) => {
                return options.check_ca_file().map_err(unusable);
            }
            None => return Ok(()),
        };
        let files = CertificateFiles::open(chain.clone(), key.clone()).await;
        let Some(details) = files.map_err(unusable)?.https().details() else {
            return Ok(());
        };
        let chain = chain.display();
        if !(details.validity.from_s..details.validity.until_s).contains(&(now_ms() / 1000)) {
            print_warning(say!(
                "the certificate in {chain} has expired or is not yet valid; replace it, or correct the clock",
                "{chain} 中的证书已过期或尚未生效；请更换证书，或校正时钟",
            ));
        }
        let url = self.config.public_url.as_ref();
        if let Some(url) = url.and_then(|url| url.parse::<Uri>().ok())
            && let Some(host) = url.host()
            && !self.answers.has_proxy
            && !details.names.iter().any(|name| covers(name, host))
        {
            let names = details.names.join(", ");
            print_warning(say!(
                "the certificate in {chain} is for [{names}], not for {host}; apps will refuse it",
                "{chain} 中的证书适用于 [{names}]，不适用于 {host}；应用会拒绝该证书",
            ));
        }
        Ok(())
    }
}
