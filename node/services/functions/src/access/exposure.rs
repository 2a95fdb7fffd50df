//! Describes how far live functions are open to callers that they were not written for.

use yunbase_base::call::Failure;
use yunbase_base::system_store::Scope;

use super::is_guarded_by_source;
use crate::calls::Parts;
use crate::deploy::Live;
use crate::handlers::Handler;
use crate::identity::is_openid_optional;

/// What `doctor` needs to know about a live function.
#[derive(Debug, Default)]
pub struct Exposure {
    /// Its name.
    pub function: String,
    /// What the node calls it with, if its code does not tell that from a client's event.
    pub handler: Option<Handler>,
    /// Whether it has the invoke rule of triggered functions.
    pub is_triggered: bool,
    /// Whether a payment callback may leave its work to it, and it does not test for that.
    pub serves_callback: bool,
    /// The closed handlers that it may call for a client. Empty with `strict_callbacks`.
    pub relays_to: Vec<String>,
    /// Whether it is a handler that has no guard only because its source has the text of WeChat's `SOURCE`.
    pub is_open_by_mention: bool,
    /// Whether WeChat's events have reached it, and it has neither a list of callers nor a guard.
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
                handler: sends_codes.then_some(Handler::CodeSender),
                is_triggered: sends_codes || version.config.has_triggers(),
                is_undeclared_receiver: receivers.contains(name)
                    && policy.callers(name).is_none()
                    && !is_guarded_by_source(&policy, name),
                reads_openid: with_openid
                    && !is_openid_optional(&function.variables)
                    && self.reads_openid(env, version).await?,
                context_loser: self.packages.context_loser(env, version).await?,
                ..Exposure::default()
            });
        }
        let mut guarded = Vec::from_iter(functions.iter().map(|live| &live.version).zip(&mut exposures));
        guarded.retain(|(version, _)| is_guarded_by_source(&policy, &version.function));
        self.expose_by_source(scope, guarded).await?;
        Ok(exposures)
    }
}
