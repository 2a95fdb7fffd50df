//! `yunbase wechat api`: the methods of `cloud.openapi`.

use bson::doc;
use clap::Subcommand;
use serde_json::json;
use yunbase_client::proto::{
    ListOpenApiMethodsRequest, OpenApiMethod, RemoveOpenApiMethodRequest, SetOpenApiMethodRequest,
};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::users::Shared;

#[derive(Debug, Subcommand)]
pub(in crate::users::auth) enum Verb {
    /// Add a method, or replace the method of that name
    Set {
        /// What follows `cloud.openapi.`, such as shortlink.generate
        name: String,
        /// The path at WeChat, such as /wxa/genwxashortlink
        #[arg(long)]
        path: String,
        /// How arguments are sent: POST with JSON, GET with a query, or POST with a form that may contain files
        #[arg(long, default_value = "json", value_parser = ["json", "get", "multipart"])]
        encoding: String,
        /// Argument that goes into the query instead of the body, in snake_case; can be repeated
        #[arg(long, value_name = "ARGUMENT")]
        query: Vec<String>,
    },
    /// Print the built-in and the added methods
    List,
    /// Remove an added method
    Remove {
        /// The name of the method
        name: String,
    },
}

pub(super) async fn run(target: &Environment, shared: &Shared, verb: Verb) -> Result<(), CliError> {
    let (mut service, env) = (Connection::of(&target.cluster).await?, target.env.clone());
    match verb {
        Verb::Set { name, path, encoding, query } => {
            if shared.only_say(target, &format!("send the method {name} to {path}")) {
                return Ok(());
            }
            let result = json!({ "name": name, "path": path });
            let method = Some(OpenApiMethod { name, path, encoding, query, built_in: false });
            let request = SetOpenApiMethodRequest { env, method };
            service.set_open_api_method(request).await?;
            shared.output.value(&result)
        }
        Verb::List => {
            let request = ListOpenApiMethodsRequest { env };
            let methods = service.list_open_api_methods(request).await?.methods;
            let methods = methods.into_iter().map(|method| {
                doc! {
                    "name": method.name,
                    "path": method.path,
                    "encoding": method.encoding,
                    "query": method.query,
                    "built_in": method.built_in,
                }
            });
            shared.output.documents(methods.collect())
        }
        Verb::Remove { name } => {
            if shared.only_say(target, &format!("remove the method {name}")) {
                return Ok(());
            }
            let request = RemoveOpenApiMethodRequest { env, name: name.clone() };
            if !service.remove_open_api_method(request).await?.removed {
                let message = format!("no method {name} was added; built-in methods cannot be removed");
                return Err(CliError::new(Exit::NotFound, message));
            }
            shared.output.value(&json!({ "name": name, "removed": true }))
        }
    }
}
