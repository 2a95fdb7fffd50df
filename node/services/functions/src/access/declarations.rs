//! Refuses a change of policy that would leave a receiver of WeChat's events without a list of callers, or open by accident.

use std::sync::Arc;

use futures::future::BoxFuture;
use yunbase_base::admission::Declarations;
use yunbase_base::call::Failure;
use yunbase_base::policy::callers::{self, USERS, WECHAT};
use yunbase_base::policy::{INVOKE_TRIGGERED, Policy};
use yunbase_base::system_store::Scope;

use crate::calls::Calls;
use crate::config::refused;
use crate::deploy::Deployer;

/// An error travels in a header, whose size proxies limit.
const NAMED_MAX: usize = 20;

pub(crate) struct DeployedFunctions {
    pub(crate) calls: Calls,
    pub(crate) deployer: Deployer,
}

impl DeployedFunctions {
    async fn check(&self, scope: &Scope, before: &Policy, after: &Policy) -> Result<(), Failure> {
        check_unconfirmed(&scope.env, before, after)?;
        let mut removed = Vec::from_iter(before.lists().map(|(function, _)| function));
        removed.retain(|function| after.callers(function).is_none());
        if removed.is_empty() {
            return Ok(());
        }
        // This brings the local replica up to date for the reads below.
        self.deployer.list(scope).await?;
        let registry = &self.calls.parts().registry;
        let mut named = registry.callbacks(scope).await?;
        named.extend(registry.push_handlers(scope).await?);
        match removed.iter().find(|name| named.contains(**name)) {
            Some(function) => Err(refused(format!(
                "`{function}` cannot lose its `callers`, because a push route or an order of the last 90 days names it; change the list instead"
            ))),
            None => Ok(()),
        }
    }
}

/// The conversion gives users access to every callback of an open environment. An owner who then closes the environment
/// expects its callbacks to close too, but only she knows which of them her pages call.
fn check_unconfirmed(env: &str, before: &Policy, after: &Policy) -> Result<(), Failure> {
    if !before.allows(INVOKE_TRIGGERED) || after.allows(INVOKE_TRIGGERED) {
        return Ok(());
    }
    let open = after.unconfirmed().iter().filter(|name| after.callers(name).is_some_and(|list| list.admits(USERS)));
    let settings = Vec::from_iter(open.take(NAMED_MAX).map(|name| format!("{}={WECHAT}", callers::setting(name))));
    if settings.is_empty() {
        return Ok(());
    }
    Err(refused(format!(
        "this change would leave payment callbacks or push handlers open to users, who can forge their events; first run `yunbase policy set {} --env {env}`, or declare those `callers` in yunbase.json; add `,{USERS}` only for a function that pages call and that checks SOURCE",
        settings.join(" ")
    )))
}

impl Declarations for DeployedFunctions {
    fn converted_policy<'a>(&'a self, env: &'a str) -> BoxFuture<'a, Result<Arc<Policy>, Failure>> {
        Box::pin(self.calls.parts().conversions.policy(env))
    }

    fn check_change<'a>(
        &'a self,
        scope: &'a Scope,
        before: &'a Policy,
        after: &'a Policy,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.check(scope, before, after))
    }
}
