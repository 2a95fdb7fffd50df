//! `yunbase env`: environments of a cluster.

mod alias;
mod deletion;
mod moves;

use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_base::collections::check_env_name;
use yunbase_client::proto::{CreateEnvironmentRequest, Environment, ListEnvironmentsRequest};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::{Management, ManagementArgs};
use crate::output::{ChangeArgs, Printed, would};

/// Manage environments.
#[derive(Debug, Args)]
pub struct EnvCommand {
    #[command(flatten)]
    shared: ManagementArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Create an environment; does nothing if it already exists
    Create {
        /// Environment name
        name: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List environments and the groups that store them
    List,
    /// Manage other names of an environment, such as the one it had on the vendor's cloud
    Alias(alias::AliasArgs),
    #[command(flatten)]
    Deletion(deletion::Verb),
    #[command(flatten)]
    Moves(moves::Verb),
}

impl EnvCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        let Self { shared, mut verb } = self;
        if let Verb::Alias(alias) = &mut verb
            && alias.env.is_none()
        {
            alias.env = shared.target.resolve().ok().and_then(|target| target.env);
        }
        shared.run(async |management| carry_out(verb, management).await).await
    }
}

async fn carry_out(verb: Verb, management: &mut Management) -> Result<Printed, CliError> {
    match verb {
        Verb::Create { name, change } if change.dry_run => {
            check_env_name(&name).map_err(|failure| CliError::usage(failure.message))?;
            let known = environments(management).await?;
            Ok(would(match known.iter().find(|env| env.name == name) {
                Some(env) => format!("change nothing: environment {name} already exists in group {}", env.group),
                None => match management.holders_of_alias(&name).await.first() {
                    Some(env) => format!("create environment {name}, unless apps reach {env} by that alias"),
                    None => format!("create environment {name}"),
                },
            }))
        }
        Verb::Create { name, .. } => {
            let request = CreateEnvironmentRequest { name: name.clone() };
            let answer = management.create_environment(request).await?;
            Ok(Printed::Value(json!({
                "environment": name, "group": answer.group, "created": answer.created,
            })))
        }
        Verb::Alias(alias) => alias.carry_out(management).await,
        Verb::Deletion(verb) => verb.run(management).await,
        Verb::Moves(verb) => verb.run(management).await,
        Verb::List => {
            let rows = environments(management).await?.into_iter();
            Ok(Printed::Rows(rows.map(|env| json!({ "environment": env.name, "group": env.group })).collect()))
        }
    }
}

/// All environments of a cluster.
pub(super) async fn environments(management: &mut Management) -> Result<Vec<Environment>, CliError> {
    let listed = management.list_environments(ListEnvironmentsRequest {});
    Ok(listed.await?.environments)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::management_fake::Fake;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        env: EnvCommand,
    }

    async fn env(fake: &Fake, words: &[&str]) -> Result<Printed, CliError> {
        let parsed = Cli::try_parse_from(["env"].iter().chain(words));
        let command = parsed.map_err(|error| CliError::usage(error.to_string()))?;
        carry_out(command.env.verb, &mut fake.management().await).await
    }

    #[tokio::test]
    async fn environments_are_created_once_and_listed() {
        let fake = Fake::start().await;
        for created in [true, false] {
            let printed = env(&fake, &["create", "shop"]).await.unwrap();
            let expected = json!({ "environment": "shop", "group": 1, "created": created });
            assert_eq!(printed, Printed::Value(expected));
        }
        let listed = env(&fake, &["list"]).await.unwrap();
        let expected = vec![json!({ "environment": "shop", "group": 1 })];
        assert_eq!(listed, Printed::Rows(expected));
    }

    #[tokio::test]
    async fn a_dry_run_tells_and_changes_nothing() {
        let fake = Fake::start().await;
        let create = ["create", "shop", "--dry-run"];
        let printed = env(&fake, &create).await.unwrap();
        assert!(printed.to_string().contains("create environment shop"));
        assert_eq!(fake.changes(), 0);
        env(&fake, &["create", "shop"]).await.unwrap();
        let printed = env(&fake, &create).await.unwrap();
        assert!(printed.to_string().contains("already exists in group 1"));
        let refused = env(&fake, &["create", "_shop", "--dry-run"]).await;
        assert_eq!(refused.unwrap_err().exit, Exit::Usage);
        let nothing_to_change = env(&fake, &["list", "--dry-run"]).await;
        assert_eq!(nothing_to_change.unwrap_err().exit, Exit::Usage);
        assert_eq!(fake.changes(), 1);
    }
}
