//! `yunbase alert`: the webhooks that receive alerts, and the alerts that are firing.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_server_proto::alerts_client::AlertsClient;
use yunbase_server_proto::{
    Alert, AlertReceiver, ListAlertReceiversRequest, ListAlertsRequest, RemoveAlertReceiverRequest,
    SetAlertReceiverRequest, TestAlertReceiverRequest,
};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::{Management, ManagementArgs};
use crate::moment::shown;
use crate::output::{ChangeArgs, Printed, would};
use crate::users::secret;

/// Send alerts to a webhook, and list those that are firing.
#[derive(Args)]
#[non_exhaustive]
pub struct AlertCommand {
    #[command(flatten)]
    management: ManagementArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand)]
enum Verb {
    /// Add a receiver of alerts, or change the given settings
    Set(SetArgs),
    /// Send a test message; exits with 1 if it is not accepted
    Test {
        /// Name of the receiver
        name: String,
    },
    /// List the receivers, with the outcome of their last delivery
    List,
    /// Remove a receiver
    Remove {
        /// Name of the receiver
        name: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List the alerts that are firing
    Firing {
        /// Language of the descriptions
        #[arg(long, value_parser = ["en", "zh"], default_value = "en")]
        language: String,
    },
}

#[derive(Args)]
struct SetArgs {
    /// Name of the receiver
    name: String,
    /// URL of the webhook
    #[arg(long, required_unless_present = "url_file")]
    url: Option<String>,
    /// File with the URL, which keeps its token out of the shell's history; `-` is standard input
    #[arg(long, value_name = "FILE", conflicts_with = "url")]
    url_file: Option<PathBuf>,
    /// Format of the messages [default: the present one, or json]
    #[arg(long, value_parser = ["json", "wecom", "dingtalk", "feishu"])]
    format: Option<String>,
    /// Language of the messages [default: the present one, or en]
    #[arg(long, value_parser = ["en", "zh"])]
    language: Option<String>,
    /// File with the signing secret of a DingTalk or Feishu bot; `-` is standard input [default: the present one, unless the format changes]
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    #[command(flatten)]
    change: ChangeArgs,
}

impl SetArgs {
    fn into_request(self) -> Result<SetAlertReceiverRequest, CliError> {
        let read = |file: Option<&Path>| file.map(secret::read).transpose();
        Ok(SetAlertReceiverRequest {
            url: read(self.url_file.as_deref())?.or(self.url).unwrap_or_default(),
            secret: read(self.secret_file.as_deref())?.unwrap_or_default(),
            name: self.name,
            format: self.format.unwrap_or_default(),
            language: self.language.unwrap_or_default(),
            dry_run: self.change.dry_run,
        })
    }
}

impl AlertCommand {
    pub(crate) async fn run(self) -> Exit {
        let Self { management, verb } = self;
        management.run(async |management| verb.run(management).await).await
    }
}

impl Verb {
    async fn run(self, management: &Management) -> Result<Printed, CliError> {
        let mut client = AlertsClient::new(management.channel());
        match self {
            Self::Set(args) => {
                let dry_run = args.change.dry_run;
                let request = management.signed("Alerts/SetAlertReceiver", args.into_request()?)?;
                let receiver = client.set_alert_receiver(request).await?.into_inner();
                Ok(match dry_run {
                    true => would(format!("set the alert receiver {}", receiver.name)),
                    false => Printed::Value(receiver_to_json(&receiver)),
                })
            }
            Self::Test { name } => {
                let delivered = json!({ "delivered": name });
                let request = management.signed("Alerts/TestAlertReceiver", TestAlertReceiverRequest { name })?;
                let error = client.test_alert_receiver(request).await?.into_inner().error;
                match error.is_empty() {
                    true => Ok(Printed::Value(delivered)),
                    false => Err(CliError::failed(error)),
                }
            }
            Self::List => {
                let request = management.signed("Alerts/ListAlertReceivers", ListAlertReceiversRequest {})?;
                let receivers = client.list_alert_receivers(request).await?.into_inner().receivers;
                Ok(Printed::Rows(receivers.iter().map(receiver_to_json).collect()))
            }
            Self::Remove { name, change } => {
                let request = RemoveAlertReceiverRequest { name: name.clone(), dry_run: change.dry_run };
                let request = management.signed("Alerts/RemoveAlertReceiver", request)?;
                client.remove_alert_receiver(request).await?;
                Ok(match change.dry_run {
                    true => would(format!("remove the alert receiver {name}")),
                    false => Printed::Value(json!({ "removed": name })),
                })
            }
            Self::Firing { language } => {
                let request = management.signed("Alerts/ListAlerts", ListAlertsRequest { language })?;
                let alerts = client.list_alerts(request).await?.into_inner().alerts;
                Ok(Printed::Rows(alerts.iter().map(alert_to_json).collect()))
            }
        }
    }
}

fn given(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn receiver_to_json(receiver: &AlertReceiver) -> Value {
    let at_ms = receiver.last_attempt_at_ms;
    json!({
        "name": receiver.name, "format": receiver.format, "language": receiver.language, "signed": receiver.signed,
        "pending": receiver.pending, "last_attempt": (at_ms != 0).then(|| shown(at_ms)),
        "last_error": given(&receiver.last_error),
    })
}

fn alert_to_json(alert: &Alert) -> Value {
    json!({
        "kind": alert.kind, "summary": alert.summary, "began": shown(alert.began_at_ms), "notified": alert.notified,
        "node": (alert.node != 0).then_some(alert.node), "env": given(&alert.env), "subject": given(&alert.subject),
        "description": alert.description,
    })
}
