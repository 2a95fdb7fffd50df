//! `yunbase wechat`: the Mini Programs of an environment, and its access to WeChat's services.

mod api;
mod development;
mod notices;
mod orders;
mod pay;
mod push;

use std::io::IsTerminal as _;
use std::path::PathBuf;

use bson::{Document, doc};
use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_client::proto::{ListWechatRequest, SetWechatRequest, VerifyAppSecretRequest};
use yunbase_server_proto::PayPageRequest;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::output::print_warning;
use crate::users::{Shared, secret, time};

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Set the secret of a Mini Program
    Set(SetArgs),
    /// Print the appids of all Mini Programs
    List,
    /// Remove a Mini Program, disabling sign-in through it
    Remove {
        /// The appid of the Mini Program
        appid: String,
    },
    /// Manage the WeChat Pay credentials that `cloudPay` uses
    #[command(subcommand)]
    Pay(pay::Verb),
    /// Manage the methods of `cloud.openapi`
    #[command(subcommand)]
    Api(api::Verb),
    /// Send the messages that WeChat pushes to functions
    #[command(subcommand)]
    Push(push::Verb),
    /// Print the payment notices and pushed messages that their function has not accepted yet
    Notices(notices::NoticesArgs),
    /// Print the orders and refunds whose outcome is not known yet
    Orders(orders::OrdersArgs),
    /// Print or pay the orders of the test merchant of `yunbase dev`
    TestOrders(development::TestOrdersArgs),
    /// Print the subscription messages that `yunbase dev` has received in place of WeChat
    Outbox,
}

#[derive(Debug, Args)]
pub(super) struct SetArgs {
    /// The appid of the Mini Program
    appid: String,
    /// File whose first line is the app's secret, `-` for standard input
    #[arg(long)]
    secret_file: PathBuf,
    /// Base URL for all calls to WeChat, for a proxy or a mock server [default: the present one, or https://api.weixin.qq.com]
    #[arg(long)]
    base_url: Option<String>,
    /// Check the secret with WeChat and warn if it is rejected [default, except with --base-url outside a terminal]
    #[arg(long, conflicts_with = "no_verify")]
    verify: bool,
    /// Do not check the secret
    #[arg(long)]
    no_verify: bool,
}

impl SetArgs {
    /// The mock server of a script may implement only the login, and fail on any other request.
    fn verifies(&self, is_terminal: bool) -> bool {
        self.verify || !self.no_verify && (self.base_url.as_deref().is_none_or(str::is_empty) || is_terminal)
    }
}

pub(super) async fn run(
    connection: &mut Connection,
    target: &Environment,
    shared: &Shared,
    verb: Verb,
) -> Result<(), CliError> {
    let env = target.env.clone();
    match verb {
        Verb::Set(args) => set(connection, target, shared, args).await,
        Verb::List => {
            let request = ListWechatRequest { env };
            let apps = connection.list_wechat(request).await?.apps;
            let apps = apps.into_iter().map(|app| {
                doc! { "appid": app.appid, "base_url": app.base_url, "updated": time(app.updated_at_ms) }
            });
            shared.output.documents(apps.collect())
        }
        Verb::Remove { appid } => {
            if shared.only_say(target, &format!("remove the Mini Program {appid}")) {
                return Ok(());
            }
            let request = SetWechatRequest { env, appid: appid.clone(), ..SetWechatRequest::default() };
            connection.set_wechat(request).await?;
            shared.output.value(&json!({ "appid": appid }))
        }
        Verb::Pay(verb) => pay::run(target, shared, verb).await,
        Verb::Push(verb) => push::run(target, shared, verb).await,
        Verb::Api(verb) => api::run(target, shared, verb).await,
        Verb::Orders(args) => orders::run(target, shared, args).await,
        Verb::TestOrders(args) => development::test_orders(target, shared, args).await,
        Verb::Outbox => development::outbox(target, shared).await,
        Verb::Notices(args) => notices::run(target, shared, args).await,
    }
}

async fn set(
    connection: &mut Connection,
    target: &Environment,
    shared: &Shared,
    args: SetArgs,
) -> Result<(), CliError> {
    let appid = &args.appid;
    if shared.only_say(target, &format!("set the Mini Program {appid}")) {
        return Ok(());
    }
    let secret = secret::read(&args.secret_file)?;
    let base_url = match &args.base_url {
        Some(base_url) => base_url.clone(),
        None => {
            let stored = connection.list_wechat(ListWechatRequest { env: target.env.clone() }).await?.apps;
            stored.into_iter().find(|app| app.appid == *appid).unwrap_or_default().base_url
        }
    };
    let request = SetWechatRequest { env: target.env.clone(), appid: appid.clone(), secret, base_url };
    connection.set_wechat(request).await?;
    if args.verifies(std::io::stderr().is_terminal()) {
        verify(target, appid).await;
    }
    shared.output.value(&json!({ "appid": appid }))
}

/// Only warns: the secret is stored, and WeChat may be unreachable for the moment.
async fn verify(target: &Environment, appid: &str) {
    let request = VerifyAppSecretRequest {
        env: target.env.clone(),
        appid: appid.to_owned(),
        ..VerifyAppSecretRequest::default()
    };
    let outcome = async { Connection::of(&target.cluster).await?.verify_app_secret(request).await };
    let (verdict, message) = match outcome.await {
        Ok(response) => (response.verdict, response.message),
        Err(error) => (String::new(), error.message),
    };
    match &*verdict {
        "valid" => eprintln!("{message}"),
        "invalid" | "blocked" => print_warning(format_args!("the secret is saved, but {message}")),
        _ => print_warning(format_args!("the secret is saved, but could not be verified: {message}")),
    }
}

/// The request for the page after `rows`, each of which has an `id`.
fn next_page(env: &str, rows: &[Document]) -> PayPageRequest {
    let last = rows.last().and_then(|row| row.get_str("id").ok());
    PayPageRequest { env: env.to_owned(), after: last.unwrap_or_default().to_owned(), limit: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_mock_server_of_a_script_is_not_asked_by_default() {
        let args = |base_url: &str, verify, no_verify| SetArgs {
            appid: String::new(),
            secret_file: PathBuf::new(),
            base_url: Some(base_url.to_owned()),
            verify,
            no_verify,
        };
        assert!(args("", false, false).verifies(false));
        assert!(args("http://mock.test", false, false).verifies(true));
        assert!(!args("http://mock.test", false, false).verifies(false));
        assert!(args("http://mock.test", true, false).verifies(false));
        assert!(!args("", false, true).verifies(true));
    }
}
