//! Refuses a change of policy that would leave a receiver of WeChat's events with neither a guard nor a list of callers.

use futures::future::BoxFuture;
use yunbase_base::admission::Declarations;
use yunbase_base::call::Failure;
use yunbase_base::policy::callers::declaration;
use yunbase_base::policy::{Compatibility, Policy};
use yunbase_base::system_store::Scope;

use crate::calls::Calls;
use crate::config::refused;
use crate::deploy::Deployer;

/// An error travels in a header, whose size proxies limit.
const LINES_MAX: usize = 20;

pub(crate) struct DeployedFunctions {
    pub(crate) calls: Calls,
    pub(crate) deployer: Deployer,
}

impl DeployedFunctions {
    async fn check(&self, scope: &Scope, before: &Policy, after: &Policy) -> Result<(), Failure> {
        let (parts, is_raised) = (self.calls.parts(), before.compatibility() < Compatibility::V0_6);
        let mut removed = Vec::from_iter(before.lists().map(|(function, _)| function));
        removed.retain(|function| after.callers(function).is_none());
        if after.compatibility() < Compatibility::V0_6 || (!is_raised && removed.is_empty()) {
            return Ok(());
        }
        // This also brings the local replica up to date for the reads below.
        let functions = self.deployer.list(scope).await?;
        let mut named = parts.registry.callbacks(scope).await?;
        named.extend(parts.registry.push_handlers(scope).await?);
        if let Some(function) = removed.iter().find(|name| named.contains(**name)) {
            return Err(refused(format!(
                "`{function}` cannot lose its `callers`, because a push route or an order of the last 90 days names it; change the list instead"
            )));
        }
        if !is_raised {
            return Ok(());
        }
        let mut lines = Vec::new();
        for (function, callers) in parts.guarded(scope, &functions).await? {
            if after.callers(function).is_none() {
                lines.push(declaration(function, callers));
            }
        }
        if lines.is_empty() {
            return Ok(());
        }
        if lines.len() > LINES_MAX {
            lines.splice(LINES_MAX.., ["…".to_owned()]);
        }
        let (value, lines) = (after.compatibility().as_str(), format!("\n  {}\n", lines.join(",\n  ")));
        Err(refused(format!(
            "compatibility {value} needs the callers of each function that gets WeChat's events; put these into `functions` of yunbase.json, and deploy:{lines}also list `@users` if pages call the function, and each function of yours that writes its event; `yunbase migrate` offers such lists"
        )))
    }
}

impl Declarations for DeployedFunctions {
    fn check_change<'a>(
        &'a self,
        scope: &'a Scope,
        before: &'a Policy,
        after: &'a Policy,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.check(scope, before, after))
    }
}
