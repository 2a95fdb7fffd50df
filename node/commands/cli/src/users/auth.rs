//! `yunbase auth` and `yunbase wechat`: the sign-in settings for the users of an environment.

mod sender;
mod wechat;

use bson::doc;
use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_client::proto::{
    CreateTicketKeyRequest, DeleteTicketKeyRequest, ListTicketKeysRequest, RotateSigningKeyRequest,
};

use super::Shared;
use super::user::time;
use crate::connection::Connection;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};

/// Configure sign-in for the end users of an environment.
#[derive(Debug, Args)]
pub struct AuthCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: Verb,
}

/// Manage Mini Programs: sign-in, server APIs, payments and message push.
#[derive(Debug, Args)]
#[non_exhaustive]
pub struct WechatCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: wechat::Verb,
}

impl WechatCommand {
    pub(crate) async fn run(self) -> Exit {
        let (shared, verb) = (self.shared, Verb::Wechat(self.verb));
        Box::pin(AuthCommand { shared, verb }.run()).await
    }
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Manage the keys that your own server uses to sign login tickets
    #[command(subcommand)]
    TicketKey(TicketKeyVerb),
    /// Manage Mini Programs; the same as `yunbase wechat`
    #[command(subcommand)]
    Wechat(wechat::Verb),
    /// Manage the senders of verification codes, by e-mail and SMS
    #[command(subcommand)]
    Sender(sender::Verb),
    /// Rotate the access token signing key; clients then refresh their tokens
    RotateSigningKey,
}

#[derive(Debug, Subcommand)]
enum TicketKeyVerb {
    /// Create a key pair and print the key file; it is printed only once
    Create,
    /// Print the ids of all ticket keys
    List,
    /// Revoke a ticket key
    Delete {
        /// The `private_key_id` of the key
        private_key_id: String,
    },
}

impl AuthCommand {
    /// Runs the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let Self { shared, verb } = self;
        let target = shared.target.resolve()?;
        let mut connection = Connection::of_environment(&target).await?;
        match verb {
            Verb::TicketKey(verb) => ticket_key(&mut connection, &target, &shared, verb).await,
            Verb::Wechat(verb) => wechat::run(&mut connection, &target, &shared, verb).await,
            Verb::Sender(verb) => sender::run(&mut connection, &target, &shared, verb).await,
            Verb::RotateSigningKey => {
                if shared.only_say(&target, "rotate the signing key") {
                    return Ok(());
                }
                let env = target.env.clone();
                let request = RotateSigningKeyRequest { env };
                let kid = connection.rotate_signing_key(request).await?.kid;
                shared.output.value(&json!({ "kid": kid }))
            }
        }
    }
}

async fn ticket_key(
    connection: &mut Connection,
    target: &Environment,
    shared: &Shared,
    verb: TicketKeyVerb,
) -> Result<(), CliError> {
    let env = target.env.clone();
    match verb {
        TicketKeyVerb::Create => {
            if shared.only_say(target, "create a ticket key") {
                return Ok(());
            }
            let request = CreateTicketKeyRequest { env: env.clone() };
            let key = connection.create_ticket_key(request).await?;
            crate::doctor::warn_of_open_functions(connection, &env).await;
            // The file that the server-side packages read, whatever the form of other results is.
            shared.output.value(&json!({
                "private_key_id": key.private_key_id,
                "private_key": key.private_key,
                "env_id": env,
            }))
        }
        TicketKeyVerb::List => {
            let request = ListTicketKeysRequest { env };
            let keys = connection.list_ticket_keys(request).await?.keys;
            let keys = keys.into_iter().map(|key| {
                doc! { "private_key_id": key.private_key_id, "created": time(key.created_at_ms) }
            });
            shared.output.documents(keys.collect())
        }
        TicketKeyVerb::Delete { private_key_id } => {
            let what = format!("revoke the ticket key {private_key_id}");
            if shared.only_say(target, &what) {
                return Ok(());
            }
            let request = DeleteTicketKeyRequest { env, private_key_id: private_key_id.clone() };
            if !connection.delete_ticket_key(request).await?.deleted {
                let message = format!("ticket key {private_key_id} does not exist");
                return Err(CliError::new(Exit::NotFound, message));
            }
            let result = json!({ "private_key_id": private_key_id, "deleted": true });
            shared.output.value(&result)
        }
    }
}
