//! Authenticates operator requests, which carry the operator's access token as a bearer token instead of a signature or key.

use axum::http::request::Parts;
use yunbase_auth::operators::access::Access;
use yunbase_auth::operators::gate::Gate;
use yunbase_auth::operators::is_access_token;
use yunbase_base::call::{Caller, Failure};
use yunbase_net::client_address::ClientAddress;
use yunbase_net::head;

use crate::GatewayState;
use crate::bearer::Identity;
use crate::environment::{self, Named};

/// The operator whose token a request carries, in the environment `named`; `None` when it carries other credentials.
pub(super) async fn identify(
    state: &GatewayState,
    parts: &Parts,
    named: impl FnOnce() -> Result<Named, Failure>,
) -> Result<Option<Identity>, Failure> {
    let token = head::text(&parts.headers, "authorization")
        .and_then(|value| value.strip_prefix("Bearer "))
        .map(str::trim)
        .filter(|token| is_access_token(token));
    let (Some(token), Some(operators)) = (token, &state.operators) else {
        return Ok(None);
    };
    let access = Access::Operator(operators.authenticate(token).await?);
    let env = named()?.settle(state, None)?;
    environment::check(state, &env, None)?;
    Ok(Some(Identity {
        // After authentication, an operator is an administrator whose requests its gate has allowed.
        caller: Caller::Administrator { key_id: access.by() },
        env,
        access,
    }))
}

/// The gate for a caller with `access`.
pub(super) fn gate(state: &GatewayState, parts: &Parts, access: Access) -> Gate {
    let address = parts.extensions.get::<ClientAddress>();
    Gate::new(
        state.execute.clone(),
        state.transactions.clone(),
        state.operators.clone(),
        access,
        address.map(|ClientAddress(address)| *address),
    )
}
