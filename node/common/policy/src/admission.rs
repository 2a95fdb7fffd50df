//! Applies invoke rules and quotas to function calls, uploads and requests to AI providers.

use futures::future::BoxFuture;
use yunbase_base::admission::{Admission, ModelAdmission, TokenMeter, UploadMeter};
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::functions::results::KeyKind;
use yunbase_base::policy::{UNLIMITED, names};
use yunbase_load::{Share, Work};

use crate::requests::{BYTES, REQUESTS, user_of};
use crate::tallies::take_all;
use crate::{Enforcer, invoke};

const CALLS: [&str; 2] = [names::USER_CALLS, names::ENV_CALLS];
const TOKENS: [&str; 2] = [names::USER_TOKENS, names::ENV_TOKENS];

impl Admission for Enforcer {
    fn share(&self, env: &str, work: Work) -> Share {
        self.shares.of(env, work)
    }

    fn admit_call<'a>(&'a self, call: &'a FunctionCall, has_triggers: bool) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            // Timers, changes and payment notices must not be lost because clients have used up a quota.
            let is_own = call.caller == Caller::System && call.source != Source::Http;
            let Some(policy) = self.map.policy(&call.env).filter(|_| !is_own) else {
                return Ok(());
            };
            let who = (call.env.as_str(), user_of(&call.caller));
            self.count(&policy, who, REQUESTS).await?;
            self.invoke_rules.check(&policy, call, has_triggers).await?;
            self.count(&policy, who, CALLS).await
        })
    }

    fn readmit_call<'a>(&'a self, call: &'a FunctionCall, has_triggers: bool) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match self.map.policy(&call.env) {
                Some(policy) => self.invoke_rules.check(&policy, call, has_triggers).await,
                None => Ok(()),
            }
        })
    }

    fn admit_key<'a>(&'a self, call: &'a FunctionCall) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.check_room_for_result(call))
    }

    fn admit_result<'a>(&'a self, call: &'a FunctionCall, kind: KeyKind, bytes: u64) -> BoxFuture<'a, bool> {
        Box::pin(self.count_result(call, kind, bytes))
    }

    fn admit_upload<'a>(&'a self, env: &'a str, owner: Option<&'a str>) -> BoxFuture<'a, Result<UploadMeter, Failure>> {
        Box::pin(async move {
            let Some(policy) = self.map.policy(env) else {
                return Ok(Box::new(|_| Ok(())) as UploadMeter);
            };
            self.count(&policy, (env, owner), REQUESTS).await?;
            let allowances = self.tallies.allowances(&policy, (env, owner), BYTES).await?;
            let settings = [owner.map(|_| names::USER_FILE_BYTES), Some(names::ENV_FILE_BYTES)];
            let limits = settings.into_iter().flatten();
            let lowest = limits.filter_map(|name| Some((policy.limit(name)?, name))).min();
            let (mut size, advice) = (0_u64, self.map.advice().clone());
            Ok(Box::new(move |bytes| {
                size = size.saturating_add(bytes);
                if let Some((limit, setting)) = lowest.filter(|(limit, _)| size > *limit) {
                    let message =
                        format!("the file exceeds the limit `{setting}` of {limit} bytes; upload a smaller file");
                    let message = advice.with_line(message, setting, UNLIMITED);
                    let code = ErrorCode::ExceedRequestSizeLimit;
                    return Err(Failure::new(code, message, Retry::Never));
                }
                take_all(&allowances, bytes)
            }))
        })
    }
}

impl ModelAdmission for Enforcer {
    fn check_rule(&self, rule: &str) -> Result<(), String> {
        invoke::check_new(rule)
    }

    fn check_user<'a>(&'a self, call: &'a FunctionCall, rule: &'a str) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if let (Caller::User(user), 0) = (&call.caller, call.depth)
                && !self.invoke_rules.holds(rule, user, invoke::scope_of(call)).await?
            {
                let provider = &call.function;
                let message = format!(
                    "the rule of AI provider `{provider}` does not allow this user to call it; an administrator can change it with `yunbase ai set {provider} --rule RULE`"
                );
                let code = ErrorCode::PermissionDenied;
                return Err(Failure::new(code, message, Retry::Never));
            }
            Ok(())
        })
    }

    fn admit_tokens<'a>(
        &'a self,
        call: &'a FunctionCall,
        rule: &'a str,
        tokens: u64,
    ) -> BoxFuture<'a, Result<TokenMeter, Failure>> {
        Box::pin(async move {
            let policy = self.map.policy(&call.env).unwrap_or_default();
            let who = (call.env.as_str(), user_of(&call.caller));
            self.count(&policy, who, REQUESTS).await?;
            self.check_user(call, rule).await?;
            let allowances = self.tallies.allowances(&policy, who, TOKENS).await?;
            let holds = allowances.into_iter().map(|one| one.hold(tokens));
            let holds: Vec<_> = holds.collect::<Result<_, _>>()?;
            let settle = move |used| holds.into_iter().for_each(|hold| hold.settle(used));
            Ok(Box::new(settle) as TokenMeter)
        })
    }
}
