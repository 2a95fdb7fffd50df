//! `yunbase cert`: shows and renews the TLS certificate.

use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_server_proto::certificates_client::CertificatesClient;
use yunbase_server_proto::{CertificateStatus, GetCertificateStatusRequest, RenewCertificateRequest};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::{Management, ManagementArgs};
use crate::moment::shown;
use crate::output::{ChangeArgs, Printed, would};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Show and renew the TLS certificate
#[derive(Debug, Args)]
#[non_exhaustive]
pub struct CertCommand {
    #[command(flatten)]
    shared: ManagementArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Show the names, the expiry, the next attempt to renew and the last error
    Status,
    /// Order a certificate from the ACME authority now; exits with 1 unless it is issued for all domains
    Renew(Renew),
}

#[derive(Debug, Args)]
struct Renew {
    /// Order even though the authority has asked to wait
    #[arg(long)]
    force: bool,
    /// Seconds to wait for the outcome; 0 only requests the renewal
    #[arg(long, default_value_t = 120, value_name = "SECONDS")]
    wait: u64,
    #[command(flatten)]
    change: ChangeArgs,
}

impl CertCommand {
    pub(crate) async fn run(self) -> Exit {
        let Self { shared, verb } = self;
        shared
            .run_to_verdict(async |management| match verb {
                Verb::Status => Ok((printed(&get_status(management).await?), Ok(()))),
                Verb::Renew(renew) => renew.run(management).await,
            })
            .await
    }
}

impl Renew {
    async fn run(self, management: &Management) -> Result<(Printed, Result<(), CliError>), CliError> {
        let (force, dry_run, wait) = (self.force, self.change.dry_run, self.wait);
        let request = RenewCertificateRequest { force, dry_run };
        let request = management.signed("Certificates/RenewCertificate", request)?;
        let mut client = CertificatesClient::new(management.channel());
        let mut status = client.renew_certificate(request).await?.into_inner();
        if dry_run {
            return Ok((would("order a new certificate"), Ok(())));
        }
        let (previous, start) = (status.serial.clone(), Instant::now());
        while status.renewal_requested && start.elapsed().as_secs() < wait {
            tokio::time::sleep(POLL_INTERVAL).await;
            status = get_status(management).await?;
        }
        let (error, left_out) = (&status.last_error, status.left_out.join(", "));
        let verdict = if wait == 0 {
            Ok(())
        } else if status.renewal_requested {
            Err(format!(
                "the renewal has not ended after {wait} s and remains requested; follow it with `yunbase cert status`"
            ))
        } else if status.serial == previous {
            Err(format!("the certificate was not renewed: {error}"))
        } else if !left_out.is_empty() {
            Err(format!("the new certificate lacks {left_out}: {error}"))
        } else {
            Ok(())
        };
        Ok((printed(&status), verdict.map_err(CliError::failed)))
    }
}

async fn get_status(management: &Management) -> Result<CertificateStatus, CliError> {
    let request = management.signed("Certificates/GetCertificateStatus", GetCertificateStatusRequest {})?;
    let mut client = CertificatesClient::new(management.channel());
    Ok(client.get_certificate_status(request).await?.into_inner())
}

fn printed(status: &CertificateStatus) -> Printed {
    let time = |ms: i64| (ms != 0).then(|| shown(ms));
    let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    Printed::Value(json!({
        "source": status.source,
        "names": status.names,
        "left_out": status.left_out,
        "serial": text(&status.serial),
        "valid_from": time(status.valid_from_ms),
        "expires": time(status.expires_at_ms),
        "next_attempt": time(status.next_attempt_at_ms),
        "last_attempt": time(status.last_attempt_at_ms),
        "last_error": text(&status.last_error),
        "retry_after": time(status.retry_after_ms),
        "requested": status.renewal_requested,
    }))
}
