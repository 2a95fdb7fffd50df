//! `yunbase operator wechat`: sign-in to the console by a scan with WeChat.

use clap::Subcommand;
use serde_json::{Value, json};
use yunbase_server_proto::{
    SetWechatSignInRequest, UnlinkWechatRequest, WechatLink, WechatSignInApp, WechatSignInRequest,
};

use super::login::shown_time;
use crate::connection::Connection;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::{ChangeArgs, Printed, would};

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Choose the Mini Program. Anyone who can publish its code can sign in as an operator who has linked an account
    Set {
        /// Environment that has the AppSecret
        environment: String,
        /// AppID of the Mini Program
        appid: String,
        /// Page that a code opens [default: the present one, or the home page]
        #[arg(long)]
        page: Option<String>,
        /// Version that a code opens [default: the present one, or release]
        #[arg(long, value_parser = ["release", "trial", "develop"])]
        app_version: Option<String>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Show the Mini Program and the linked accounts
    Show,
    /// Stop offering the scan; links are kept
    Off(ChangeArgs),
    /// Remove the link of an operator
    Unlink {
        /// Operator name
        name: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

impl Verb {
    pub(super) async fn run(self, connection: &mut Connection) -> Result<Printed, CliError> {
        let (app, dry_run, what) = match self {
            Self::Show => return show(connection).await,
            Self::Unlink { name, change } => return unlink(connection, name, change.dry_run).await,
            Self::Off(change) => (None, change.dry_run, "turn off sign-in with WeChat".to_owned()),
            Self::Set { environment, appid, page, app_version, change } => {
                let what = format!("let operators sign in with Mini Program {appid}");
                let stored = connection.get_wechat_sign_in(WechatSignInRequest {}).await?.app;
                let new = WechatSignInApp { version: "release".to_owned(), ..WechatSignInApp::default() };
                let stored = stored.filter(|app| app.appid == appid).unwrap_or(new);
                let (page, version) = (page.unwrap_or(stored.page), app_version.unwrap_or(stored.version));
                let app = WechatSignInApp { env: environment, appid, page, version };
                (Some(app), change.dry_run, what)
            }
        };
        connection.set_wechat_sign_in(SetWechatSignInRequest { app, dry_run }).await?;
        if dry_run { Ok(would(what)) } else { show(connection).await }
    }
}

async fn show(connection: &mut Connection) -> Result<Printed, CliError> {
    let state = connection.get_wechat_sign_in(WechatSignInRequest {}).await?;
    let Some(app) = state.app else {
        return Ok(Printed::Value(json!({ "enabled": false })));
    };
    let link = |link: &WechatLink| json!({ "operator": link.operator, "openid": link.openid, "since": shown_time(link.linked_at_ms) });
    Ok(Printed::Value(json!({
        "enabled": true, "environment": app.env, "appid": app.appid, "page": app.page, "app_version": app.version,
        "problem": Some(state.problem).filter(|problem| !problem.is_empty()),
        "links": state.links.iter().map(link).collect::<Vec<Value>>(),
    })))
}

async fn unlink(connection: &mut Connection, name: String, dry_run: bool) -> Result<Printed, CliError> {
    if dry_run {
        let links = connection.get_wechat_sign_in(WechatSignInRequest {}).await?.links;
        return match links.iter().any(|link| link.operator == name.to_lowercase()) {
            true => Ok(would(format!("unlink the WeChat account of operator {name}"))),
            false => Err(CliError::new(Exit::NotFound, format!("operator `{name}` has no linked WeChat account"))),
        };
    }
    connection.unlink_wechat(UnlinkWechatRequest { name: name.clone() }).await?;
    Ok(Printed::Value(json!({ "unlinked": name })))
}
