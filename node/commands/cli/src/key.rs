//! `yunbase key`: the secret and the publishable keys of a cluster.

mod publishable;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_base::cluster::records::TEMPORARY_KEY_LIFE_MAX;
use yunbase_client::proto::{CreateKeyRequest, DeleteKeyRequest, Key, ListKeysRequest};

use crate::env::environments;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::{Management, ManagementArgs};
use crate::output::{ChangeArgs, Printed, would};

/// Most hours that a temporary key may live.
const HOURS_MAX: i64 = (TEMPORARY_KEY_LIFE_MAX.as_secs() / 3600) as i64;

/// Manage secret keys.
#[derive(Debug, Args)]
pub struct KeyCommand {
    #[command(flatten)]
    shared: ManagementArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Create a secret key; the secret is printed only once
    Create {
        /// Restrict the key to this environment [default: all environments]
        // Not from YUNBASE_ENV: what a key opens shall not depend on a variable that nobody thinks of.
        #[arg(long, short = 'e')]
        env: Option<String>,
        /// Create a key for web pages, which gives only what the rules give a visitor
        #[arg(long, conflicts_with = "temporary")]
        publishable: bool,
        /// Create a key that reads documents and files, and can change nothing
        #[arg(long, conflicts_with = "publishable")]
        read_only: bool,
        /// Create a key that expires and is valid only with its session token
        #[arg(long, requires = "hours")]
        temporary: bool,
        /// Lifetime of a temporary key in hours
        #[arg(long, requires = "temporary", value_name = "N", value_parser = clap::value_parser!(u32).range(1..=HOURS_MAX))]
        hours: Option<u32>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List keys without their secrets; a key with no environment is valid for all environments
    List {
        /// List only keys that are valid for this environment
        #[arg(long, short = 'e')]
        env: Option<String>,
        /// List the publishable keys instead
        #[arg(long)]
        publishable: bool,
    },
    /// Revoke a key
    Delete {
        /// Secret id of the key, or a publishable key
        #[arg(id = "key", value_name = "SECRET_ID")]
        id: String,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

impl KeyCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        let Self { shared, verb } = self;
        shared.run(async |management| carry_out(verb, management).await).await
    }
}

async fn carry_out(verb: Verb, management: &mut Management) -> Result<Printed, CliError> {
    match verb {
        Verb::Create { publishable: true, env, change, .. } => {
            publishable::create(management, env, change.dry_run).await
        }
        Verb::List { publishable: true, env } => publishable::list(management, env).await,
        Verb::Delete { id, change } if publishable::env_of(&id).is_some() => {
            publishable::delete(management, &id, change.dry_run).await
        }
        Verb::Create { env, read_only, change, .. } if change.dry_run => {
            let key = if read_only { "a read-only key" } else { "a key" };
            let Some(env) = env else {
                return Ok(would(format!("create {key} for all environments")));
            };
            let known = environments(management).await?;
            if known.iter().any(|known| known.name == env) {
                return Ok(would(format!("create {key} for environment {env}")));
            }
            let message = format!("environment `{env}` does not exist");
            Err(CliError::new(Exit::NotFound, message))
        }
        Verb::Create { env, hours, read_only, .. } => {
            let request = CreateKeyRequest {
                env: env.clone().unwrap_or_default(),
                temporary_hours: hours.unwrap_or(0),
                read_only,
            };
            let key = management.create_key(request).await?;
            let mut printed = json!({
                "secret_id": key.secret_id, "secret_key": key.secret_key, "environment": env,
            });
            if key.read_only {
                printed["read_only"] = true.into();
            }
            if !key.session_token.is_empty() {
                printed["session_token"] = key.session_token.into();
            }
            Ok(Printed::Value(printed))
        }
        Verb::List { env, .. } => {
            let opens = |key: &Key| env.as_ref().is_none_or(|env| key.env.is_empty() || key.env == *env);
            let rows = keys(management).await?.into_iter().filter(opens);
            Ok(Printed::Rows(rows.map(|key| row(&key)).collect()))
        }
        Verb::Delete { id, change } => {
            let exists = if change.dry_run {
                let known = keys(management).await?;
                known.iter().any(|key| key.secret_id == id)
            } else {
                let request = DeleteKeyRequest { secret_id: id.clone() };
                management.delete_key(request).await?.deleted
            };
            match (exists, change.dry_run) {
                (false, _) => Err(CliError::new(Exit::NotFound, format!("key {id} does not exist"))),
                (true, true) => Ok(would(format!("revoke key {id}"))),
                (true, false) => Ok(Printed::Value(json!({ "revoked": id }))),
            }
        }
    }
}

async fn keys(management: &mut Management) -> Result<Vec<Key>, CliError> {
    Ok(management.list_keys(ListKeysRequest {}).await?.keys)
}

/// A time of day as `2026-01-31T12:00:00Z`, or its number when it is out of range.
fn utc_time(unix_ms: i64) -> String {
    bson::DateTime::from_millis(unix_ms).try_to_rfc3339_string().unwrap_or_else(|_| unix_ms.to_string())
}

/// `environment` is null for a key that opens all, `until` for one that does not end by itself.
fn row(key: &Key) -> Value {
    let env = Some(&key.env).filter(|env| !env.is_empty());
    let until = (key.expires_at_ms != 0).then(|| utc_time(key.expires_at_ms));
    json!({ "secret_id": key.secret_id, "environment": env, "until": until, "read_only": key.read_only })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::management_fake::Fake;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        key: KeyCommand,
    }

    async fn key(fake: &Fake, words: &[&str]) -> Result<Printed, CliError> {
        let parsed = Cli::try_parse_from(["key"].iter().chain(words));
        let command = parsed.map_err(|error| CliError::usage(error.to_string()))?;
        carry_out(command.key.verb, &mut fake.management().await).await
    }

    #[tokio::test]
    async fn keys_are_created_listed_by_what_they_open_and_revoked() {
        let fake = Fake::start().await;
        fake.add_env("shop");
        fake.add_env("lab");
        for env in [&["create"][..], &["create", "--env", "shop"], &["create", "-e", "lab"]] {
            let Printed::Value(created) = key(&fake, env).await.unwrap() else { panic!("a value") };
            assert!(created["secret_key"].is_string());
        }
        let Printed::Rows(all) = key(&fake, &["list"]).await.unwrap() else { panic!("rows") };
        assert_eq!(all.len(), 3);
        assert!(all.iter().all(|key| key.get("secret_key").is_none()));
        let Printed::Rows(opening) = key(&fake, &["list", "-e", "shop"]).await.unwrap() else { panic!("rows") };
        let opened: Vec<&Value> = opening.iter().map(|key| &key["environment"]).collect();
        assert_eq!(opened, [&Value::Null, &json!("shop")]);
        let id = all[0]["secret_id"].as_str().unwrap();
        key(&fake, &["delete", id]).await.unwrap();
        let again = key(&fake, &["delete", id]).await.unwrap_err();
        assert_eq!(again.exit, Exit::NotFound);
    }

    #[tokio::test]
    async fn a_dry_run_tells_and_changes_nothing() {
        let fake = Fake::start().await;
        fake.add_env("shop");
        key(&fake, &["create"]).await.unwrap();
        let Printed::Rows(known) = key(&fake, &["list"]).await.unwrap() else { panic!("rows") };
        let id = known[0]["secret_id"].as_str().unwrap();
        let changes = fake.changes();
        for (words, expected) in [
            (&["create"][..], "for all environments"),
            (&["create", "--env", "shop"], "for environment shop"),
            (&["delete", id], "revoke key"),
        ] {
            let words: Vec<&str> = words.iter().copied().chain(["--dry-run"]).collect();
            let printed = key(&fake, &words).await.unwrap();
            assert!(printed.to_string().contains(expected), "{printed}");
        }
        for words in [&["create", "--env", "no"][..], &["delete", "no"]] {
            let words: Vec<&str> = words.iter().copied().chain(["--dry-run"]).collect();
            let refused = key(&fake, &words).await.unwrap_err();
            assert_eq!(refused.exit, Exit::NotFound);
        }
        assert_eq!(fake.changes(), changes);
    }
}
