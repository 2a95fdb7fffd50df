//! `yunbase cluster token`: join tokens.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_client::proto::join_tokens_client::JoinTokensClient;
use yunbase_client::proto::{
    CreateJoinTokenRequest, JoinTokenInfo, JoinTokenRequest, ListJoinTokensRequest, RevokeJoinTokenRequest,
};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::moment::{parse_length, shown};
use crate::output::{ChangeArgs, Printed, would};

#[derive(Debug, Default, Args)]
pub(super) struct TokenArgs {
    /// Create a token that expires after this time, such as 1h or 7d [default: print the permanent token]
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    expires: Option<Duration>,
    #[command(subcommand)]
    verb: Option<Verb>,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// List the valid tokens
    List,
    /// Revoke a token; nodes that have joined with it stay members
    Revoke {
        /// Token id; `permanent` replaces the permanent token
        id: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

impl TokenArgs {
    pub(super) async fn carry_out(self, management: &mut Management) -> Result<Printed, CliError> {
        let mut client = JoinTokensClient::new(management.channel());
        match (self.verb, self.expires) {
            (Some(_), Some(_)) => Err(CliError::usage("--expires applies only to a new token")),
            (None, None) => {
                let token = management.join_token(JoinTokenRequest {}).await?.token;
                Ok(Printed::Text("token", token))
            }
            (None, Some(lifetime)) => {
                let lifetime_s = u32::try_from(lifetime.as_secs()).unwrap_or(u32::MAX);
                let request = CreateJoinTokenRequest { lifetime_s };
                let request = management.signed("JoinTokens/CreateJoinToken", request)?;
                let created = client.create_join_token(request).await?.into_inner();
                let info = created.info.unwrap_or_default();
                eprintln!("token {} expires at {}", info.id, shown(info.expires_at_ms));
                Ok(Printed::Text("token", created.token))
            }
            (Some(Verb::List), None) => {
                let time = |ms: i64| (ms != 0).then(|| shown(ms));
                let rows = list(management).await?.into_iter().map(|token| {
                    json!({ "id": token.id, "created": time(token.created_at_ms), "expires": time(token.expires_at_ms) })
                });
                Ok(Printed::Rows(rows.collect()))
            }
            (Some(Verb::Revoke { id, change }), None) if change.dry_run => {
                if !list(management).await?.iter().any(|token| token.id == id) {
                    let message = format!("join token `{id}` does not exist or has expired");
                    return Err(CliError::new(Exit::NotFound, message));
                }
                Ok(would(format!("revoke the join token {id}")))
            }
            (Some(Verb::Revoke { id, .. }), None) => {
                let revoked = json!({ "revoked": id });
                let request = RevokeJoinTokenRequest { id };
                let request = management.signed("JoinTokens/RevokeJoinToken", request)?;
                client.revoke_join_token(request).await?;
                Ok(Printed::Value(revoked))
            }
        }
    }
}

async fn list(management: &Management) -> Result<Vec<JoinTokenInfo>, CliError> {
    let request = management.signed("JoinTokens/ListJoinTokens", ListJoinTokensRequest {})?;
    let mut client = JoinTokensClient::new(management.channel());
    Ok(client.list_join_tokens(request).await?.into_inner().tokens)
}
