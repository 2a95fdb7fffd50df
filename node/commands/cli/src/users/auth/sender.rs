//! `yunbase auth sender`: what delivers verification codes.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_server_proto::{
    CodeSender, ListCodeSendersRequest, RemoveCodeSenderRequest, SetCodeSenderRequest, TestCodeSenderRequest,
};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::output::{Printed, print_note};
use crate::users::{Shared, secret};

const CHANNELS: [&str; 2] = ["email", "sms"];

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Set the sender of a channel, replacing its settings; needs the owner role or a key of the whole cluster
    Set(Box<SetArgs>),
    /// List the senders, without their secrets
    List,
    /// Remove the sender of a channel
    Remove {
        /// The channel
        #[arg(value_parser = CHANNELS)]
        channel: String,
    },
    /// Send a code that signs nobody in, and print the provider's error
    Test {
        /// An e-mail address or a phone number
        to: String,
    },
}

#[derive(Debug, Args)]
pub(super) struct SetArgs {
    /// The channel
    #[arg(value_parser = CHANNELS)]
    channel: String,
    /// Who delivers the codes [default: function with --function; for email: smtp]
    #[arg(long, value_parser = ["smtp", "tencent", "aliyun", "aliyun-verify", "function"])]
    provider: Option<String>,
    /// smtps://HOST, smtp://HOST (STARTTLS) or smtp+plain://HOST, with an optional port; for SMS, another endpoint
    #[arg(long)]
    url: Option<String>,
    /// The address that e-mail comes from, or the signature of an SMS
    #[arg(long)]
    from: Option<String>,
    /// The SMTP user name, or the id of the provider's key
    #[arg(long)]
    user: Option<String>,
    /// File whose first line is the SMTP password or the provider's secret key; `-` is standard input [default: the stored one]
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// The text of an e-mail with {code} in it, or the id of the SMS template
    #[arg(long)]
    template: Option<String>,
    /// The subject of an e-mail
    #[arg(long)]
    subject: Option<String>,
    /// What a user is told when an address changes: a text, or the id of an SMS template without variables
    #[arg(long)]
    notice: Option<String>,
    /// Tencent's SmsSdkAppId
    #[arg(long, value_name = "ID")]
    app_id: Option<String>,
    /// The variables of the SMS template, in order: code, and min for its minutes [default: code; for aliyun-verify: code,min]
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    variables: Vec<String>,
    /// The function that gets {channel, to, code}, or {channel, to, notice}
    #[arg(long, value_name = "NAME")]
    function: Option<String>,
    /// A calling code that gets SMS; can be repeated [default: 86]
    #[arg(long, value_delimiter = ',', value_name = "CODE")]
    country: Vec<String>,
    /// Most codes per day
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    daily_limit: u32,
}

impl SetArgs {
    fn request(self, env: String, dry_run: bool) -> Result<SetCodeSenderRequest, CliError> {
        let default = match (&self.function, self.channel.as_str()) {
            (Some(_), _) => "function",
            (None, "email") => "smtp",
            _ if self.provider.is_some() => "",
            _ => {
                return Err(CliError::usage("an SMS sender needs --provider or --function"));
            }
        };
        let sender = CodeSender {
            channel: self.channel,
            provider: self.provider.unwrap_or_else(|| default.to_owned()),
            url: self.url.unwrap_or_default(),
            from: self.from.unwrap_or_default(),
            user: self.user.unwrap_or_default(),
            template: self.template.unwrap_or_default(),
            subject: self.subject.unwrap_or_default(),
            notice: self.notice.unwrap_or_default(),
            app_id: self.app_id.unwrap_or_default(),
            variables: self.variables,
            function: self.function.unwrap_or_default(),
            countries: self.country,
            daily_limit: self.daily_limit,
            ..CodeSender::default()
        };
        let secret = self.secret_file.as_deref().map(secret::read).transpose()?.unwrap_or_default();
        Ok(SetCodeSenderRequest { env, sender: Some(sender), secret, dry_run })
    }
}

fn shown(sender: &CodeSender) -> Value {
    json!({
        "channel": sender.channel, "provider": sender.provider, "url": sender.url, "from": sender.from, "user": sender.user,
        "has_secret": sender.has_secret, "template": sender.template, "subject": sender.subject, "app_id": sender.app_id,
        "variables": sender.variables, "function": sender.function, "countries": sender.countries, "daily_limit": sender.daily_limit,
        "notice": sender.notice,
    })
}

pub(super) async fn run(
    connection: &mut Connection,
    target: &Environment,
    shared: &Shared,
    verb: Verb,
) -> Result<(), CliError> {
    let env = target.env.clone();
    let printed = match verb {
        Verb::Set(args) => {
            let sender = connection.set_code_sender(args.request(env, shared.dry_run)?).await?;
            if shared.only_say(target, &format!("set the {} sender", sender.channel)) {
                return Ok(());
            }
            crate::doctor::warn_of_open_functions(connection, &target.env).await;
            if sender.notice.is_empty() {
                print_note(format_args!("without --notice, a phone is not told when an address of its user changes"));
            }
            Printed::Value(shown(&sender))
        }
        Verb::List => Printed::Rows(
            connection.list_code_senders(ListCodeSendersRequest { env }).await?.senders.iter().map(shown).collect(),
        ),
        Verb::Remove { channel } if shared.only_say(target, &format!("remove the {channel} sender")) => {
            return Ok(());
        }
        Verb::Remove { channel } => {
            connection.remove_code_sender(RemoveCodeSenderRequest { env, channel: channel.clone() }).await?;
            Printed::Value(json!({ "removed": channel }))
        }
        Verb::Test { to } if shared.only_say(target, &format!("send a code to {to}")) => {
            return Ok(());
        }
        Verb::Test { to } => {
            connection.test_code_sender(TestCodeSenderRequest { env, to: to.clone() }).await?;
            Printed::Value(json!({ "sent": to }))
        }
    };
    shared.output.printed(printed)
}
