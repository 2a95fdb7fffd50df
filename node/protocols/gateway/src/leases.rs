//! The leases of the work that outlasts its request: streams, jobs, upload URLs and view tokens.

use std::sync::Arc;
use std::time::Duration;

use axum::http::request::Parts;
use futures::future::BoxFuture;
use serde::Deserialize as _;
use yunbase_auth::lease::{APPID_PREFIX, Holder, Lapse, Leases, Polls};
use yunbase_auth::operators::access::Access;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_base::roles::Action;
use yunbase_files::issuers::{Issuer, Issuers};
use yunbase_files::{StorageError, StorageResult};
use yunbase_proxy::Ending;
use yunbase_proxy::headers::is_websocket;

use crate::GatewayState;
use crate::streams::{Backends, Server, Stream};

/// How long a client's WebSocket or long response can outlast the rule that admitted it, plus the time of one check.
const READMISSION_INTERVAL: Duration = Duration::from_secs(3);
/// A response that ends within this time is not checked again, because its server may spend the credit that the rule reads.
const RESPONSE_TIME_UNCHECKED: Duration = Duration::from_secs(60);

impl GatewayState {
    pub(crate) fn leases(&self) -> Leases {
        Leases { keys: self.keys.clone(), auth: self.auth.clone(), operators: self.operators.clone() }
    }

    /// When `access` ends, if it is a token that a secret key was exchanged for. It does not name that key, so nothing that it
    /// issues may outlive it.
    pub(crate) fn end_of_exchanged_token(&self, access: &Access) -> Option<i64> {
        let Access::Key { id, .. } = access else {
            return None;
        };
        let right = self.functions.as_ref()?.keys.grant_of(id)?.right;
        (right.depth == 0).then_some(right.until_ms)
    }

    /// The credential whose revocation ends the work that `caller` starts.
    pub(crate) async fn holder(&self, env: &str, caller: &Caller, access: &Access) -> Result<Holder, Failure> {
        if let Access::Key { id, .. } = access
            && let Some(appid) = id.strip_prefix(APPID_PREFIX)
        {
            return Ok(self.leases().app_secret(env, appid).await?);
        }
        Ok(unless_function(Holder::of(caller, access.operator())))
    }
}

/// A function's key expires with its call, but functions hand out upload URLs and start jobs for later.
pub(crate) fn unless_function(holder: Holder) -> Holder {
    match holder {
        Holder::Key(id) if FunctionKeys::is_id(&id) => Holder::Nobody,
        holder => holder,
    }
}

impl Stream {
    /// Ends the stream with its lease, or when its server stops admitting its client. Keys and functions are not clients.
    pub(crate) fn ending(&self, polls: &Polls, parts: &Parts) -> Ending {
        let backends = parts.extensions.get::<Arc<Backends>>().cloned();
        let lapsed = polls.clone().ended(self.lease.clone());
        let is_key = matches!(self.call.caller, Caller::Administrator { .. });
        let Some(backends) = backends.filter(|_| !is_key && self.call.depth == 0) else {
            return Ending::new(lapsed);
        };
        let first_check = match is_websocket(parts.version, &parts.headers) {
            true => READMISSION_INTERVAL,
            false => RESPONSE_TIME_UNCHECKED,
        };
        let refused = refusal(backends, self.server, self.call.clone(), first_check);
        Ending::new(async move {
            tokio::select! {
                failure = lapsed => failure,
                failure = refused => failure,
            }
        })
    }
}

/// Waits until `server` refuses the client of `call`. As with a lease, a check that gets no answer ends nothing.
async fn refusal(backends: Arc<Backends>, server: Server, call: FunctionCall, first_check: Duration) -> Failure {
    tokio::time::sleep(first_check).await;
    loop {
        let check: BoxFuture<'_, _> = match server {
            Server::Function => backends.functions.readmit(&call),
            Server::Service => Box::pin(backends.upstreams.readmit(&call)),
            Server::Model => Box::pin(backends.upstreams.readmit_chat(&call)),
        };
        if let Err(failure) = check.await
            && failure.code == ErrorCode::PermissionDenied
        {
            return failure;
        }
        tokio::time::sleep(READMISSION_INTERVAL).await;
    }
}

/// Checks the leases of upload URLs and view tokens.
pub(crate) struct FileLeases(pub(crate) Leases);

impl Issuers for FileLeases {
    fn check<'a>(&'a self, env: &'a str, issuer: Issuer<'a>) -> BoxFuture<'a, StorageResult<()>> {
        Box::pin(async move {
            let (holder, action, token) = match issuer {
                Issuer::Viewer(user) => (Ok(Holder::of_user(user)), Action::DataRead, "view token"),
                Issuer::Uploader(holder) => (Holder::deserialize(holder), Action::DataWrite, "upload authorization"),
            };
            let denied = |why: &str| StorageError::Denied(format!("the {token} is no longer valid: {why}"));
            let holder = holder.map_err(|_| denied("this release does not know its issuer"))?;
            let lease = self.0.grant(env, holder, action);
            lease.check().await.map_err(|lapse| match lapse {
                Lapse::Ended(failure) => denied(&failure.message),
                Lapse::Unknown(failure) => StorageError::Database(failure),
            })
        })
    }
}
