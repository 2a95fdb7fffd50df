//! `yunbase env alias`: other names of an environment.

use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_base::collections::check_env_name;
use yunbase_client::proto::aliases_client::AliasesClient;
use yunbase_client::proto::{AddAliasRequest, ListAliasesRequest, RemoveAliasRequest};

use super::environments;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::output::{ChangeArgs, Printed, print_warning, would};

#[derive(Debug, Args)]
pub(super) struct AliasArgs {
    /// Environment name [default: the one in dev.json]
    #[arg(long, short = 'e', global = true, env = "YUNBASE_ENV")]
    pub(super) env: Option<String>,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Add an alias, or take over a name of a purged environment
    Add {
        /// The alias
        alias: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List the aliases
    List,
    /// Remove an alias; code and file ids that use it stop working
    Remove {
        /// The alias
        alias: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

impl AliasArgs {
    pub(super) async fn carry_out(self, management: &mut Management) -> Result<Printed, CliError> {
        let missing = || CliError::usage("a URL target requires --env (or YUNBASE_ENV)");
        let env = self.env.ok_or_else(missing)?;
        if let Verb::Add { alias, .. } = &self.verb {
            // A key for one environment may not list the others.
            let all = environments(management).await.unwrap_or_default();
            if *alias != env && all.iter().any(|other| other.name == *alias) {
                print_warning(format_args!(
                    "environment `{alias}` exists, so only clients that are signed in to `{env}` reach it by that name"
                ));
            }
        }
        match self.verb {
            Verb::List => {
                let aliases = management.aliases(&env).await?.into_iter();
                Ok(Printed::Rows(aliases.map(|alias| json!({ "alias": alias })).collect()))
            }
            Verb::Add { alias, change } if change.dry_run => {
                check_env_name(&alias).map_err(|failure| CliError::usage(failure.message))?;
                Ok(would(match management.aliases(&env).await?.contains(&alias) {
                    true => format!(
                        "change nothing: environment {env} already has the alias {alias} (if it led to a purged environment, {env} takes it over)"
                    ),
                    false => format!("add the alias {alias} to environment {env}"),
                }))
            }
            Verb::Add { alias, .. } => {
                let added = management.add_alias(&env, &alias).await?;
                Ok(Printed::Value(json!({ "environment": env, "alias": alias, "added": added })))
            }
            Verb::Remove { alias, change } if change.dry_run => {
                if !management.aliases(&env).await?.contains(&alias) {
                    let message = format!("environment `{env}` has no alias `{alias}`");
                    return Err(CliError::new(Exit::NotFound, message));
                }
                Ok(would(format!("remove the alias {alias} from environment {env}")))
            }
            Verb::Remove { alias, .. } => {
                let removed = json!({ "environment": env, "alias": alias, "removed": true });
                let request = management.signed("Aliases/RemoveAlias", RemoveAliasRequest { env, alias })?;
                AliasesClient::new(management.channel()).remove_alias(request).await?;
                Ok(Printed::Value(removed))
            }
        }
    }
}

impl Management {
    /// The environments that have the alias `name`. A failure to find out is ignored.
    pub(super) async fn holders_of_alias(&mut self, name: &str) -> Vec<String> {
        let mut holders = Vec::new();
        for env in environments(self).await.unwrap_or_default().into_iter().map(|env| env.name) {
            if self.aliases(&env).await.unwrap_or_default().iter().any(|alias| alias == name) {
                holders.push(env);
            }
        }
        holders
    }

    /// Warns if a restored environment `name` takes its name from the aliases of others.
    pub(crate) async fn warn_if_alias(&mut self, name: &str) {
        for env in self.holders_of_alias(name).await {
            print_warning(format_args!(
                "`{name}` is an alias of environment `{env}`, but new sign-ins to `{name}` reach the new environment; to keep them at `{env}`, use another name"
            ));
        }
    }

    /// The aliases of `env`.
    pub async fn aliases(&self, env: &str) -> Result<Vec<String>, CliError> {
        let env = env.to_owned();
        let request = self.signed("Aliases/ListAliases", ListAliasesRequest { env })?;
        let mut client = AliasesClient::new(self.channel());
        Ok(client.list_aliases(request).await?.into_inner().aliases)
    }

    /// Adds an alias, and returns whether it is new.
    pub async fn add_alias(&self, env: &str, alias: &str) -> Result<bool, CliError> {
        let (env, alias) = (env.to_owned(), alias.to_owned());
        let request = self.signed("Aliases/AddAlias", AddAliasRequest { env, alias })?;
        let mut client = AliasesClient::new(self.channel());
        Ok(client.add_alias(request).await?.into_inner().added)
    }
}
