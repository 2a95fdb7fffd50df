//! `yunbase wechat push`: which functions receive the messages that WeChat pushes.

use std::path::PathBuf;

use bson::{Document, doc};
use clap::Subcommand;
use serde_json::json;
use yunbase_server_proto::{ListPushAppsRequest, PushRoute, RemovePushAppRequest, SetPushAppRequest};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::print_warning;
use crate::users::{Shared, secret, time};

#[derive(Debug, Subcommand)]
pub(in crate::users::auth) enum Verb {
    /// Save the settings of a Mini Program, and print the URL to enter at WeChat
    Set {
        /// The appid of the Mini Program
        appid: String,
        /// File whose first line is the Token [default: the stored one]
        #[arg(long, value_name = "FILE")]
        token_file: Option<PathBuf>,
        /// File whose first line is the EncodingAESKey [default: the stored one]
        #[arg(long, value_name = "FILE")]
        aes_key_file: Option<PathBuf>,
        /// Send an `Event` or a `MsgType`, or `*` for all others, to a function; can be repeated, and replaces all earlier routes
        #[arg(long, value_name = "KIND=FUNCTION", required = true, value_parser = parse_route)]
        route: Vec<PushRoute>,
    },
    /// Print the Mini Programs, their routes and the URL
    Show,
    /// Stop accepting the messages of a Mini Program
    Remove {
        /// The appid of the Mini Program
        appid: String,
    },
}

fn parse_route(text: &str) -> Result<PushRoute, String> {
    let (kind, function) = text.split_once('=').ok_or("write it as in text=support")?;
    Ok(PushRoute { kind: kind.to_owned(), function: function.to_owned() })
}

pub(super) async fn run(target: &Environment, shared: &Shared, verb: Verb) -> Result<(), CliError> {
    let (mut service, env) = (Connection::of(&target.cluster).await?, target.env.clone());
    let list = ListPushAppsRequest { env: env.clone() };
    match verb {
        Verb::Set { appid, token_file, aes_key_file, route } => {
            let read = |file: Option<PathBuf>| file.map_or(Ok(String::new()), |file| secret::read(&file));
            let request = SetPushAppRequest {
                env,
                appid: appid.clone(),
                token: read(token_file)?,
                aes_key: read(aes_key_file)?,
                routes: route,
            };
            if shared.only_say(target, &format!("set the message push of {appid}")) {
                return Ok(());
            }
            let url = service.list_push_apps(list).await?.url;
            service.set_push_app(request).await?;
            crate::doctor::warn_of_open_functions(&service, &target.env).await;
            if url.is_empty() {
                print_warning(
                    "`public_url` is not set; enter the cluster's HTTPS address, followed by /wechat/push/ENV, at WeChat",
                );
            }
            shared.output.value(&json!({ "appid": appid, "url": url }))
        }
        Verb::Show => {
            let response = service.list_push_apps(list).await?;
            let apps = response.apps.into_iter().map(|app| {
                let routes = app.routes.into_iter();
                let routes: Document = routes.map(|route| (route.kind, route.function.into())).collect();
                doc! { "appid": app.appid, "routes": routes, "url": &response.url, "updated": time(app.updated_at_ms) }
            });
            shared.output.documents(apps.collect())
        }
        Verb::Remove { appid } => {
            if shared.only_say(target, &format!("remove the message push of {appid}")) {
                return Ok(());
            }
            let request = RemovePushAppRequest { env, appid: appid.clone() };
            if !service.remove_push_app(request).await?.removed {
                let message = format!("message push is not set for {appid}");
                return Err(CliError::new(Exit::NotFound, message));
            }
            shared.output.value(&json!({ "appid": appid, "removed": true }))
        }
    }
}
