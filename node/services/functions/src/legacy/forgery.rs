//! Decides whether a client's event may reach a handler, directly or through other functions.
//!
//! The node cannot know whether a function has verified an event that it passes on. Where that matters, it refuses the call only
//! with the policy setting `strict_callbacks`, and `doctor` warns otherwise.

use yunbase_base::call::{Caller, Failure};
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::policy::callers::USERS_ANY_EVENT;
use yunbase_base::policy::names::STRICT_CALLBACKS;
use yunbase_base::system_store::Scope;

use super::callbacks::takes_notices;
use super::origin::Origin;
use super::{Handler, Protection, Sign};
use crate::access::{Initiator, refusal};
use crate::calls::Parts;
use crate::handlers::Shape;
use crate::record::VersionRecord;

fn refusal_of_member(function: &str, sender: Option<&str>, handler: Handler, member: &str) -> Failure {
    let problem = format!(
        "`{function}` receives {}, so an event from a client must not have the member `{member}`",
        handler.events()
    );
    refusal(&problem, function, sender.unwrap_or(USERS_ANY_EVENT))
}

impl Parts {
    /// Whether a user, a visitor or a stranger may have written the event. Many functions pass on what they receive.
    pub(crate) fn is_clients_event(&self, call: &FunctionCall) -> bool {
        Origin::of(call) != Origin::Authored && self.identities.initiator(call) == Initiator::User
    }

    pub(super) fn is_strict(&self, scope: &Scope) -> bool {
        let policy = self.map.policy(&scope.env);
        policy.is_some_and(|policy| policy.allows(STRICT_CALLBACKS))
    }

    /// How `version` is protected, if it is a handler that the owner has not opened with a rule.
    async fn protection_without_rule(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<(Handler, Protection)>, Failure> {
        let policy = self.map.policy(&scope.env);
        match policy.is_some_and(|policy| policy.invoke_rule(&version.function, true).1 == "false") {
            true => self.recent_protection(scope, version).await,
            false => Ok(None),
        }
    }

    /// Whether `call` may enter a branch for failed payments, in which the number of the order is undefined.
    pub(crate) async fn lacks_subject(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        version: &VersionRecord,
    ) -> Result<bool, Failure> {
        let is_guarded = self.is_clients_event(call) && (call.depth == 0 || self.is_strict(scope));
        Ok(is_guarded && matches!(self.protection_without_rule(scope, version).await?, Some((_, Protection::Status))))
    }

    /// Refuses an event of a client that the function could take for one of WeChat's.
    pub(crate) async fn refuse_forgery(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        sender: Option<&str>,
        version: &VersionRecord,
    ) -> Result<(), Failure> {
        if !self.is_clients_event(call) {
            return Ok(());
        }
        let (shape, function) = (Shape::of(&call.event), &version.function);
        let (is_strict, is_routed) = (self.is_strict(scope), Origin::of(call) == Origin::Routed);
        if call.depth == 0 || is_routed || is_strict {
            match (self.protection_without_rule(scope, version).await?, shape.subject) {
                (None | Some((Handler::CodeSender, _)), _) => {}
                (Some((handler, Protection::Status)), Some(member)) => {
                    return Err(refusal_of_member(function, sender, handler, member));
                }
                (Some((handler, protection)), _)
                    if protection == Protection::Closed || (protection == Protection::ClosedCallee && is_routed) =>
                {
                    let problem = format!(
                        "`{function}` cannot tell {} from other events, so a client cannot call it through another function",
                        handler.events()
                    );
                    return Err(refusal(&problem, function, sender.unwrap_or(USERS_ANY_EVENT)));
                }
                _ => {}
            }
        } else if !matches!(call.caller, Caller::User(_)) {
            // A webhook, which may have verified a signature.
            return Ok(());
        }
        let notice = shape.notice.or(shape.status.filter(|_| is_strict));
        if notice.is_none() && shape.message.is_none() {
            return Ok(());
        }
        Box::pin(self.refuse_members(scope, call, sender, version, Shape { notice, ..shape })).await
    }

    async fn refuse_members(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        sender: Option<&str>,
        version: &VersionRecord,
        shape: Shape,
    ) -> Result<(), Failure> {
        let (named, function) = (self.named_callbacks(scope).await?, &version.function);
        if Origin::of(call) == Origin::Unmarked && named.writes_events && !self.is_strict(scope) {
            return Ok(());
        }
        let handlers = self.registry.handlers_of(scope, function).await?;
        if let Some(member) = shape.message.filter(|_| handlers.contains(&Handler::Push)) {
            return Err(refusal_of_member(function, sender, Handler::Push, member));
        }
        let Some(member) = shape.notice else {
            return Ok(());
        };
        let code = self.mentions(&scope.env, version).await?;
        // The app can have unpaid orders before the node has seen one.
        let is_forged = if handlers.contains(&Handler::Payment) || named.callbacks.contains(function) {
            match code.has(Sign::TestsPaySource) {
                true => shape.is_full_notice && (shape.has_outcome || self.is_strict(scope)),
                false => shape.is_full_notice || self.is_meant_as_callback(scope, version).await?,
            }
        } else {
            (shape.is_full_notice || self.is_strict(scope))
                && takes_notices(&code)
                && self.is_callee_of_callback(scope, version).await?
        };
        match is_forged {
            true => Err(refusal_of_member(function, sender, Handler::Payment, member)),
            false => Ok(()),
        }
    }
}
