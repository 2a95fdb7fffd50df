//! `yunbase key` for publishable keys, which belong to one environment.

use serde_json::{Value, json};
use yunbase_server_proto::publishable_keys_client::PublishableKeysClient;
use yunbase_server_proto::{
    CreatePublishableKeyRequest, DeletePublishableKeyRequest, ListPublishableKeysRequest, PublishableKey,
};

use crate::env::environments;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::output::{Printed, would};

/// The environment in `key`, if that is a publishable key: `pk_DIGITS_ENV`.
pub(super) fn env_of(key: &str) -> Option<&str> {
    Some(key.strip_prefix("pk_")?.split_once('_')?.1)
}

fn shown(env: &str, key: &PublishableKey) -> Value {
    json!({ "key": key.key, "environment": env, "created": super::utc_time(key.created_at_ms) })
}

/// The given environment, or else all.
async fn chosen(management: &mut Management, env: Option<String>) -> Result<Vec<String>, CliError> {
    match env {
        Some(env) => Ok(vec![env]),
        None => Ok(environments(management).await?.into_iter().map(|env| env.name).collect()),
    }
}

async fn keys_of(management: &Management, env: &str) -> Result<Vec<PublishableKey>, CliError> {
    let request =
        management.signed("PublishableKeys/ListPublishableKeys", ListPublishableKeysRequest { env: env.to_owned() })?;
    let listed = PublishableKeysClient::new(management.channel()).list_publishable_keys(request).await?;
    Ok(listed.into_inner().keys)
}

pub(super) async fn create(
    management: &mut Management,
    env: Option<String>,
    dry_run: bool,
) -> Result<Printed, CliError> {
    let [env] = &chosen(management, env).await?[..] else {
        return Err(CliError::usage("a publishable key belongs to one environment; name it with --env"));
    };
    if dry_run {
        keys_of(management, env).await?;
        return Ok(would(format!("create a publishable key for environment {env}")));
    }
    let request =
        management.signed("PublishableKeys/CreatePublishableKey", CreatePublishableKeyRequest { env: env.clone() })?;
    let key = PublishableKeysClient::new(management.channel()).create_publishable_key(request).await?;
    management.warn_of_open_functions(env).await;
    Ok(Printed::Value(shown(env, key.get_ref())))
}

pub(super) async fn list(management: &mut Management, env: Option<String>) -> Result<Printed, CliError> {
    let mut rows = Vec::new();
    for env in chosen(management, env).await? {
        rows.extend(keys_of(management, &env).await?.iter().map(|key| shown(&env, key)));
    }
    Ok(Printed::Rows(rows))
}

pub(super) async fn delete(management: &Management, key: &str, dry_run: bool) -> Result<Printed, CliError> {
    let env = env_of(key).unwrap_or_default().to_owned();
    if dry_run {
        return match keys_of(management, &env).await?.iter().any(|known| known.key == key) {
            true => Ok(would(format!("revoke key {key}"))),
            false => Err(CliError::new(Exit::NotFound, format!("key {key} does not exist"))),
        };
    }
    let request = management
        .signed("PublishableKeys/DeletePublishableKey", DeletePublishableKeyRequest { env, key: key.to_owned() })?;
    PublishableKeysClient::new(management.channel()).delete_publishable_key(request).await?;
    Ok(Printed::Value(json!({ "revoked": key })))
}
