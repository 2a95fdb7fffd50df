//! Describes how far live functions are open to callers that they were not written for.

use yunbase_base::call::Failure;
use yunbase_base::system_store::Scope;

use crate::calls::Parts;
use crate::deploy::Live;
use crate::identity::is_openid_optional;

/// What `doctor` needs to know about a live function.
#[derive(Debug, Default)]
pub struct Exposure {
    /// Its name.
    pub function: String,
    /// Whether it sends sign-in codes.
    pub sends_codes: bool,
    /// Whether it has the invoke rule of triggered functions.
    pub is_triggered: bool,
    /// Whether WeChat's events can reach it by declared lists of callers.
    pub is_declared_receiver: bool,
    /// Whether WeChat's events have reached it, and it has no list of callers.
    pub is_undeclared_receiver: bool,
    /// Whether its own code needs the caller's openid. It is `false` unless that was asked for.
    pub reads_openid: bool,
    /// A library with which its overlapping calls can run as each other's users.
    pub context_loser: Option<String>,
}

impl Parts {
    pub(crate) async fn exposures(
        &self,
        scope: &Scope,
        functions: &[Live],
        with_openid: bool,
    ) -> Result<Vec<Exposure>, Failure> {
        let (env, mut exposures) = (&scope.env, Vec::new());
        let policy = self.map.policy(env).unwrap_or_default();
        let receivers = self.notice_receivers(scope).await?;
        for Live { function, version } in functions {
            let name = &function.name;
            let sends_codes = self.registry.sends_codes(scope, name).await?;
            exposures.push(Exposure {
                function: name.clone(),
                sends_codes,
                is_triggered: sends_codes || version.config.has_triggers(),
                is_declared_receiver: policy.serves_wechat(name),
                is_undeclared_receiver: receivers.contains(name) && policy.callers(name).is_none(),
                reads_openid: with_openid
                    && !is_openid_optional(&function.variables)
                    && self.packages.reads_openid(env, version).await?,
                context_loser: self.packages.context_loser(env, version).await?,
            });
        }
        Ok(exposures)
    }
}
