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

const DAILY_LIMIT_DEFAULT: u32 = 1000;

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Set the sender of a channel, or change the given settings; needs the owner role or a key of the whole cluster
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
    /// Who delivers the codes [default: function with --function, else the present one; for email: smtp]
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
    /// Most codes per day [default: 1000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    daily_limit: Option<u32>,
}

impl SetArgs {
    /// Omitted settings keep their `stored` values. Another provider keeps only the limits.
    fn request(self, env: String, stored: Option<CodeSender>, dry_run: bool) -> Result<SetCodeSenderRequest, CliError> {
        let mut stored = stored.unwrap_or(CodeSender { daily_limit: DAILY_LIMIT_DEFAULT, ..CodeSender::default() });
        let provider = match self.provider {
            Some(provider) => provider,
            None if self.function.is_some() => "function".to_owned(),
            None if self.channel == "email" && (self.url.is_some() || stored.provider.is_empty()) => "smtp".to_owned(),
            None if !stored.provider.is_empty() => stored.provider.clone(),
            None => return Err(CliError::usage("an SMS sender needs --provider or --function")),
        };
        if provider != stored.provider {
            stored =
                CodeSender { countries: stored.countries, daily_limit: stored.daily_limit, ..CodeSender::default() };
        }
        let given_or = |given: Vec<String>, stored| if given.is_empty() { stored } else { given };
        let sender = CodeSender {
            channel: self.channel,
            provider,
            url: self.url.unwrap_or(stored.url),
            from: self.from.unwrap_or(stored.from),
            user: self.user.unwrap_or(stored.user),
            template: self.template.unwrap_or(stored.template),
            subject: self.subject.unwrap_or(stored.subject),
            notice: self.notice.unwrap_or(stored.notice),
            app_id: self.app_id.unwrap_or(stored.app_id),
            variables: given_or(self.variables, stored.variables),
            function: self.function.unwrap_or(stored.function),
            countries: given_or(self.country, stored.countries),
            daily_limit: self.daily_limit.unwrap_or(stored.daily_limit),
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
            let stored = connection.list_code_senders(ListCodeSendersRequest { env: env.clone() }).await?.senders;
            let stored = stored.into_iter().find(|sender| sender.channel == args.channel);
            let sender = connection.set_code_sender(args.request(env, stored, shared.dry_run)?).await?;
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
