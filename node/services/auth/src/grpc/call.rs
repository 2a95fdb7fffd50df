//! The steps that gRPC handlers share: [`Authenticator::begin`] authorizes a call, and [`Call::finish`] audits its outcome
//! and converts its error. Methods are named as in `Aliases/AddAlias`; a request's signature covers that name.

use tonic::{Request, Response, Status};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::Scope;

use super::{Admitted, Authenticator};

/// Converts a failure and its request id to a status.
pub(super) type StatusOf = fn(Failure, &str) -> Status;

/// WeChat's own base URLs. The empty one selects the default.
const WECHAT_URLS: [&str; 3] = ["", crate::WECHAT_URL, crate::WECHAT_PAY_URL];

/// An authorized call in an environment.
#[non_exhaustive]
pub struct Call {
    /// The caller.
    pub admitted: Admitted,
    /// The caller as the audit log names it.
    pub origin: Origin,
    /// The environment and the request id.
    pub scope: Scope,
    authenticator: Authenticator,
}

/// An error that ends a [`Call`].
pub trait CallError {
    /// The outcome in the audit log.
    fn audit_code(&self) -> String;
    /// The status that the caller receives.
    fn into_status(self, call: &Call) -> Status;
}

impl CallError for Failure {
    fn audit_code(&self) -> String {
        self.code.to_string()
    }

    fn into_status(self, call: &Call) -> Status {
        call.status(self)
    }
}

impl Authenticator {
    /// Replaces the conversion of failures, for a service that has its own status codes.
    pub fn with_status(self, status_of: StatusOf) -> Self {
        Self { status_of, ..self }
    }

    /// Sets whether [`Call::check_wechat_url`] refuses a caller or only logs a warning.
    pub fn restricting_wechat_urls(self, restricts_wechat_urls: bool) -> Self {
        Self { restricts_wechat_urls, ..self }
    }

    /// Authorizes `action` in `env`, which must exist.
    pub async fn begin<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
        env: &str,
    ) -> Result<Call, Status> {
        let path = format!("/yunbase.v1.{method}");
        let authorized = self.authorize_in(request, &path, action, env, self.status_of);
        let (admitted, origin) = authorized.await?;
        Ok(Call {
            scope: Scope { env: env.to_owned(), request_id: origin.request_id.clone() },
            admitted,
            origin,
            authenticator: self.clone(),
        })
    }

    /// Authorizes `action` on the cluster. There is no [`Call`], because such a change usually commits its own audit entry.
    pub async fn authorize_on_cluster<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
    ) -> Result<Origin, Status> {
        let path = format!("/yunbase.v1.{method}");
        let authorized = self.authorize(request, &path, action, Place::Cluster);
        Ok(authorized.await?.1)
    }
}

impl Call {
    /// Checks that the caller may choose an address that the node connects to. Otherwise a function, with a key of its
    /// environment, could reach what its sandbox forbids.
    pub fn check_outbound(&self, operation: &str) -> Result<(), Status> {
        let access = &self.admitted.access;
        if access.allows(Action::ClusterChange, Place::Cluster) {
            return Ok(());
        }
        Err(Status::permission_denied(format!(
            "a key of one environment cannot {operation}; use `yunbase login` as an owner, or a key of the whole cluster"
        )))
    }

    /// Checks that the caller may send the node's requests for WeChat to `base_url`, which can be a private address.
    /// A refusal is audited as `act`.
    pub async fn check_wechat_url(&self, base_url: &str, act: &Act) -> Result<(), Status> {
        let access = &self.admitted.access;
        if WECHAT_URLS.contains(&base_url.trim_end_matches('/')) || access.allows(Action::ClusterChange, Place::Cluster)
        {
            return Ok(());
        }
        if !self.authenticator.restricts_wechat_urls {
            tracing::warn!(
                env = self.scope.env,
                by = access.by(),
                "a caller other than an owner chose a base URL for WeChat, which can reach private addresses; set restrict_wechat_urls = true to refuse this"
            );
            return Ok(());
        }
        let message = "only an owner or a key of the whole cluster may choose a base URL other than WeChat's, because `restrict_wechat_urls` is set; ask an owner to make this change";
        let failure = Failure::new(ErrorCode::PermissionDenied, message, Retry::Never);
        self.finish(act.clone(), Err(failure)).await
    }

    /// Records `act`, if there is one, with its success or failure in the audit log, and returns the outcome.
    pub async fn finish<T, E: CallError>(
        &self,
        act: impl Into<Option<Act>>,
        outcome: Result<T, E>,
    ) -> Result<T, Status> {
        if let Some(act) = act.into() {
            let code = outcome.as_ref().err().map(E::audit_code);
            self.authenticator.audit(&self.scope.env, &self.origin, act, code.as_deref()).await;
        }
        outcome.map_err(|error| error.into_status(self))
    }

    /// Makes `change` as [`Auth::outside_restore`](crate::Auth::outside_restore) does.
    pub async fn outside_restore<T, E: From<crate::AuthError>>(
        &self,
        change: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let auth = &self.authenticator.operators.auth;
        Box::pin(auth.outside_restore((&self.scope.env, &self.scope.request_id), change)).await
    }

    /// Records a successful action in the audit log.
    pub async fn audit(&self, act: Act) {
        let env = &self.scope.env;
        self.authenticator.audit(env, &self.origin, act, None).await;
    }

    /// The response for an outcome, without an audit entry.
    pub fn reply<T>(&self, outcome: Result<T, Failure>) -> Result<Response<T>, Status> {
        Ok(Response::new(outcome.map_err(|error| self.status(error))?))
    }

    /// The status for a failure.
    pub fn status(&self, failure: Failure) -> Status {
        (self.authenticator.status_of)(failure, &self.scope.request_id)
    }
}
