//! Decides who may call a function, and how far its event is trusted.
//!
//! A function declares that with its list of `callers`. Its source text decides nothing.

mod declarations;
mod exposure;
mod limit;
mod receivers;
mod rule;

use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::policy::callers::{self, Callers, USERS, USERS_ANY_EVENT, WECHAT};
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_TRIGGERED, Policy};
use yunbase_base::system_store::Scope;
use yunbase_insight::traces::{CONDITION, USER_INFO};

pub(crate) use self::declarations::DeployedFunctions;
pub use self::exposure::Exposure;
pub(crate) use self::limit::{CallersLimit, LAST_CALLERS};
pub use self::limit::{with_callers_limit, with_limit_of_backup};
pub(crate) use self::receivers::Receivers;
pub(crate) use self::rule::Initiator;
use self::rule::{Link, Verdict};
use crate::calls::{Parts, Resolved, is_client};
use crate::identity::Prepared;

const CALLBACK_REASON: &str =
    ", because it is a callback of WeChat or is called by one, through which users could forge payments";

fn denied(message: String) -> Failure {
    Failure::new(ErrorCode::PermissionDenied, message, Retry::Never)
}

/// A refusal that names the `entry` with which the list of `function` would admit the call. If the call `may_be_forged`, `doctor`
/// offers no edit that opens the function.
pub(crate) fn refusal(problem: &str, function: &str, entry: &str, may_be_forged: bool) -> Failure {
    let condition = match entry {
        USERS => "pages need it and it is safe for any user to call it".to_owned(),
        USERS_ANY_EVENT => "it checks SOURCE itself, or never acts on such an event".to_owned(),
        sender => format!("`{sender}` does not pass on a user's data as the event"),
    };
    denied(format!("{problem}; if {condition}, list \"{entry}\" among the `callers` of `{function}` in yunbase.json"))
        .with_kind(FailureKind::CallerUnlisted {
            function: function.to_owned(),
            entry: entry.to_owned(),
            may_be_forged,
        })
}

/// A refusal that ends when the owner confirms the list that the conversion has given `function`.
fn unconfirmed(problem: &str, function: &str) -> Failure {
    let setting = callers::setting(function);
    denied(format!(
        "{problem}; once `{function}` checks SOURCE before it acts on an order, confirm its callers with `yunbase policy set {setting}={USERS},{WECHAT}`, or declare them in yunbase.json"
    ))
}

impl Parts {
    fn link<'a>(&self, call: &FunctionCall, resolved: &'a Resolved) -> Link<'a> {
        Link {
            initiator: self.identities.initiator(call),
            is_nested: call.depth > 0,
            sender: resolved.sender.as_deref(),
        }
    }

    /// The policy that decides a call, and its verdict. Only a user's chain must wait for the conversion of that policy.
    async fn verdict(&self, call: &FunctionCall, resolved: &Resolved) -> Result<(Arc<Policy>, Verdict), Failure> {
        let link = self.link(call, resolved);
        let policy = match link.initiator {
            Initiator::User => self.conversions.policy(&call.env).await?,
            Initiator::Owner | Initiator::Wechat => self.map.policy(&call.env).unwrap_or_default(),
        };
        let list = policy.callers(&call.function);
        let limited = resolved.runnable.limit.as_ref().and_then(|limit| limit.apply(list));
        let verdict = Verdict::of(link, limited.as_deref().map(Callers).or(list));
        let is_unconfirmed = policy.unconfirmed().contains(&call.function);
        Ok((policy, if is_unconfirmed { verdict.unconfirmed() } else { verdict }))
    }

    /// Applies the list of callers, the invoke rule and the quotas, and refuses a forged event.
    pub(crate) async fn check_access(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        resolved: &Resolved,
    ) -> Result<(), Failure> {
        let (version, sender) = (&resolved.runnable.version, resolved.sender.as_deref());
        let (function, (policy, verdict)) = (&call.function, self.verdict(call, resolved).await?);
        let is_withheld = || {
            let listed = Verdict::of(self.link(call, resolved), policy.callers(function));
            listed != Verdict::Refused && listed.forbidden_member(&call.event).is_none()
        };
        let withheld = || {
            denied(format!(
                "`{function}` has returned to version {}, which did not accept this call when it was last live; deploy a version that does",
                version.number
            ))
        };
        if verdict == Verdict::Refused {
            if is_withheld() {
                return Err(withheld());
            }
            let caller = sender.map_or("users".to_owned(), |name| format!("`{name}`"));
            let mut problem = format!("`{function}` does not accept calls from {caller}");
            let is_callback = policy.serves_wechat(function);
            if is_callback {
                problem.push_str(CALLBACK_REASON);
            }
            return Err(refusal(&problem, function, sender.unwrap_or(USERS), is_callback));
        }
        // A delayed call is counted when it is added.
        if let Some(admission) = self.admission.get().filter(|_| call.source != Source::Delayed) {
            let is_triggered = version.config.has_triggers()
                || (is_client(call) && self.is_closed_as_sender(scope, &policy, function).await?);
            admission.admit_call(call, is_triggered).await?;
        }
        let Some(member) = verdict.forbidden_member(&call.event) else {
            return Ok(());
        };
        let problem = format!(
            "an event from a client must not have the member `{member}`, because `{function}` could take it for WeChat's"
        );
        if verdict == Verdict::NoOrderNumber && Verdict::NoImitation.forbidden_member(&call.event).is_none() {
            return Err(unconfirmed(&problem, function));
        }
        if is_withheld() {
            return Err(withheld());
        }
        Err(refusal(&problem, function, sender.unwrap_or(USERS_ANY_EVENT), true))
    }

    /// Whether `function` has the invoke rule of triggered functions, and not the default one, because it sends sign-in codes.
    pub(crate) async fn is_closed_as_sender(
        &self,
        scope: &Scope,
        policy: &Policy,
        function: &str,
    ) -> Result<bool, Failure> {
        if policy.allows(INVOKE_TRIGGERED) || policy.invoke_rule(function, false).0 != INVOKE_DEFAULT {
            return Ok(false);
        }
        self.registry.sends_codes(scope, function).await
    }

    /// What a worker is given for an admitted call, with as much of the event's `userInfo` as its author is trusted with.
    pub(crate) async fn invocation(
        &self,
        call: &FunctionCall,
        resolved: &Resolved,
        deadline: Instant,
    ) -> Result<Prepared, Failure> {
        let (runnable, sender) = (&*resolved.runnable, resolved.sender.as_deref());
        let (function, (_, verdict)) = (&call.function, self.verdict(call, resolved).await?);
        let prepared = self.identities.invocation(call, runnable, verdict == Verdict::Trusted, deadline).await?;
        if let Some(sender) = sender.filter(|_| prepared.has_lost_claim) {
            let problem = "`openId` and `appId` were removed from `userInfo`, because a user may have chosen them";
            self.trace_refusal(call, USER_INFO, &refusal(problem, function, sender, false));
        }
        Ok(prepared)
    }

    /// Lets `doctor` name a function whose undefined condition was refused. The function may have caught the error.
    pub(crate) fn trace_undefined_condition(&self, call: &FunctionCall) {
        let message = "a database condition was undefined in a call without an OPENID";
        self.trace_refusal(call, CONDITION, &denied(message.to_owned()));
    }

    fn trace_refusal(&self, call: &FunctionCall, action: &str, failure: &Failure) {
        let (traces, what) = (&self.recorder.traces, (action, call.function.as_str()));
        traces.add_refusal(&call.env, &call.caller, &call.request_id, what, failure);
    }
}
