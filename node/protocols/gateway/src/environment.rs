//! Selects the environment that a request acts on.
//!
//! The order of precedence is: the environment named in the request, that of its credentials, that of its host name, and
//! finally the only existing one. The request may name an alias. A key for one environment gets the same response for every other, whether or not it
//! exists.

use std::net::IpAddr;

use axum::http::request::Parts;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::error_code::ErrorCode;
use yunbase_net::head;

use crate::GatewayState;

/// What a request says about its environment apart from its credentials.
#[derive(Debug, Default)]
pub(super) struct Named {
    stated: Option<String>,
    by_host: Option<String>,
    /// Of the client. It distinguishes visitors.
    pub(super) address: Option<IpAddr>,
}

impl Named {
    /// Reads the head of a request whose body states `in_body`.
    pub(super) fn of(state: &GatewayState, parts: &Parts, in_body: Option<String>) -> Self {
        let in_query = || head::query_value(parts.uri.query(), "env").map(str::to_owned);
        // As in `demo.api.example.com`, but only where there is an environment of that name.
        let label = head::host(parts).split_once('.').map(|(label, _)| label);
        Self {
            stated: in_body.or_else(in_query),
            address: crate::functions::address_of(parts),
            by_host: label.filter(|label| state.keys.has_env(label)).map(str::to_owned),
        }
    }

    /// For a request whose path names the environment.
    pub(super) fn stating(env: String, parts: &Parts) -> Self {
        Self { stated: Some(env), by_host: None, address: crate::functions::address_of(parts) }
    }

    /// The environment meant, with credentials that are made for `own` (`None` = for all, or they do not say).
    pub(super) fn settle(self, state: &GatewayState, own: Option<String>) -> Result<String, Failure> {
        let resolved = |name: String| {
            let env = state.keys.resolve_alias(&name, own.as_deref());
            env.unwrap_or(name)
        };
        let env = self.stated.map(resolved).or(own).or(self.by_host).or_else(|| state.keys.only_env());
        env.ok_or_else(|| {
            let message = "the request does not specify an environment; pass `env` to init or in the query, or use a key scoped to one environment";
            Failure::new(ErrorCode::InvalidEnv, message, Retry::Never)
        })
    }
}

/// Refuses an environment that a key made for `own` does not open, and one that is not there.
pub(super) fn check(state: &GatewayState, env: &str, own: Option<&str>) -> Result<(), Failure> {
    let shown = || -> String { env.chars().filter(char::is_ascii_graphic).take(64).collect() };
    if let Some(own) = own.filter(|own| *own != env) {
        let env = shown();
        let message = format!(
            "the key is for environment `{own}`, but the request names `{env}`; use a key for that environment, or run `yunbase env alias add {env} --env {own}`"
        );
        return Err(Failure::new(ErrorCode::PermissionDenied, message, Retry::Never));
    }
    let is_name = env.len() <= state.limits.name_bytes_max && env != CLUSTER_ENV;
    if !is_name || !state.keys.has_env(env) {
        let message = format!(
            "environment `{}` does not exist; check `env`, or add the name with `yunbase env alias add`",
            shown()
        );
        return Err(Failure::new(ErrorCode::InvalidEnv, message, Retry::Never));
    }
    Ok(())
}
