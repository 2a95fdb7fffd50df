//! Refuses a change of policy that would leave a receiver of WeChat's events without a list of callers.

use std::sync::Arc;

use futures::future::BoxFuture;
use yunbase_base::admission::Declarations;
use yunbase_base::call::Failure;
use yunbase_base::policy::Policy;
use yunbase_base::system_store::Scope;

use crate::calls::Calls;
use crate::config::refused;
use crate::deploy::Deployer;

pub(crate) struct DeployedFunctions {
    pub(crate) calls: Calls,
    pub(crate) deployer: Deployer,
}

impl DeployedFunctions {
    async fn check(&self, scope: &Scope, before: &Policy, after: &Policy) -> Result<(), Failure> {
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
