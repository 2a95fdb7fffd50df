//! The interface through which files and functions ask whether an environment's policy admits a request.

use std::sync::Arc;

use futures::future::BoxFuture;
use yunbase_load::{Late, Share, Work};

use crate::call::{Failure, overloaded};
use crate::functions::call::FunctionCall;
use crate::functions::results::KeyKind;
use crate::policy::Policy;
use crate::system_store::Scope;

/// Applies invoke rules and quotas. `yunbase-policy` implements it.
pub trait Admission: Send + Sync + 'static {
    /// Admits and counts a call of a function. `has_triggers`: the function has a timer or a change trigger.
    fn admit_call<'a>(&'a self, call: &'a FunctionCall, has_triggers: bool) -> BoxFuture<'a, Result<(), Failure>>;

    /// Applies the invoke rule again to a call that is still open, and counts nothing.
    fn readmit_call<'a>(&'a self, _call: &'a FunctionCall, _has_triggers: bool) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Admits the first use of an explicit idempotency key, unless the quotas have no room for another result.
    fn admit_key<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, Result<(), Failure>>;

    /// Counts the result of a call, and returns whether it may be stored.
    fn admit_result<'a>(&'a self, call: &'a FunctionCall, kind: KeyKind, bytes: u64) -> BoxFuture<'a, bool>;

    /// Admits a new file in `env`. `owner` is the openid of the user that it will belong to.
    fn admit_upload<'a>(&'a self, env: &'a str, owner: Option<&'a str>) -> BoxFuture<'a, Result<UploadMeter, Failure>>;

    /// The place of an operation in the queues of `env`.
    fn share(&self, _env: &str, _work: Work) -> Share {
        Share::default()
    }
}

/// Applies the rule of an AI provider, and the token quotas. `yunbase-policy` implements it.
pub trait ModelAdmission: Admission {
    /// Checks the syntax of a rule, and explains what is wrong with it.
    fn check_rule(&self, rule: &str) -> Result<(), String>;

    /// Refuses a user whom `rule` does not allow to call the provider that `call` names, and counts nothing.
    fn check_user<'a>(&'a self, _call: &'a FunctionCall, _rule: &'a str) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Admits a request to the provider that `call` names while any tokens are left, and reserves `tokens` for it.
    fn admit_tokens<'a>(
        &'a self,
        call: &'a FunctionCall,
        rule: &'a str,
        tokens: u64,
    ) -> BoxFuture<'a, Result<TokenMeter, Failure>>;
}

/// Relates a policy to the deployed functions. `yunbase-functions` implements it.
pub trait Declarations: Send + Sync + 'static {
    /// The policy of `env`, which is first converted if an earlier release has stored it. A failure can be retried.
    fn converted_policy<'a>(&'a self, env: &'a str) -> BoxFuture<'a, Result<Arc<Policy>, Failure>>;

    /// Refuses a change after which a receiver of WeChat's events would have no list of callers.
    fn check_change<'a>(
        &'a self,
        scope: &'a Scope,
        before: &'a Policy,
        after: &'a Policy,
    ) -> BoxFuture<'a, Result<(), Failure>>;
}

/// Replaces a reservation with the tokens that were used.
pub type TokenMeter = Box<dyn FnOnce(u64) + Send>;

impl From<Late> for Failure {
    fn from(_: Late) -> Self {
        overloaded("the environment has too many waiting requests")
    }
}

/// Counts the bytes of one file as they arrive, and fails once they exceed a limit.
pub type UploadMeter = Box<dyn FnMut(u64) -> Result<(), Failure> + Send>;
