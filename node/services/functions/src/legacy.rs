//! The guards of release 0.5.0, which search source text. They apply below `compatibility` 0.6, to functions without `callers`.
//!
//! A client's event that imitates one of WeChat's is refused. If the code would act on other events too, the function has the invoke
//! rule of a triggered function. This module is frozen: loosening it would reopen access, and tightening it would break programs.

mod callbacks;
mod forgery;
mod mentions;
mod origin;
mod survey;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use moka::sync::Cache;
use yunbase_base::call::Failure;
use yunbase_base::system_store::Scope;

use self::callbacks::{Named, takes_notices};
use self::mentions::{Mentions, Sign};
use crate::calls::Parts;
use crate::handlers::{Handler, recent};
use crate::record::VersionRecord;
use crate::registry::worker_prefix;

/// Finding the callbacks that code names takes a read for each function.
const NAMED_LIFE: Duration = Duration::from_secs(2);
/// Spares a busy function the reads, and delays a change no more than replication does.
const RECENT_LIFE: Duration = Duration::from_millis(50);

impl Handler {
    fn is_source_tested_by(self, code: &Mentions) -> bool {
        match self {
            Self::CodeSender => false,
            Self::Push => code.has(Sign::TestsPushSource),
            Self::Payment => code.has(Sign::TestsPaySource),
        }
    }

    /// Whether `code` tells such events from those that clients may send. The node cannot examine the requests to a server.
    fn is_recognized_by(self, code: &Mentions, is_server: bool) -> bool {
        let shape = match self {
            Self::CodeSender => return false,
            Self::Push => Sign::TestsMessageType,
            Self::Payment if code.has(Sign::UsesPay) => Sign::TestsEventStatus,
            Self::Payment => Sign::TestsStatus,
        };
        // A function without work for users may take any other event for a failed payment.
        let serves_users = code.has(Sign::Dispatches) || code.has(Sign::PlacesOrders);
        self.is_source_tested_by(code)
            || (code.has(shape) && serves_users && !code.has(Sign::ToleratesNoStatus) && !is_server)
    }
}

/// What keeps a client's events from a handler that does not test `SOURCE`, from the weakest to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Protection {
    /// Users need it, so only the events that imitate WeChat's are refused.
    Open,
    /// It tests the status and serves users. Their events must not name an order, which it might mark as failed.
    Status,
    /// A callback calls it. It has the invoke rule of triggered functions, but other functions may need it too.
    ClosedCallee,
    /// It has the invoke rule of triggered functions.
    Closed,
}

/// Recent results.
pub(crate) struct Recent {
    /// Of [`Parts::protection`], by [`worker_prefix`].
    protections: Cache<String, Option<(Handler, Protection)>>,
    /// By environment.
    named: Cache<String, Arc<Named>>,
    /// By environment and the number of callbacks without orders.
    callees: Cache<String, Arc<BTreeSet<String>>>,
    /// By the digest of a package.
    mentions: Cache<String, Arc<Mentions>>,
}

impl Default for Recent {
    fn default() -> Self {
        Self {
            protections: recent(RECENT_LIFE),
            named: recent(NAMED_LIFE),
            callees: recent(NAMED_LIFE),
            mentions: Cache::new(mentions::PACKAGES_MAX),
        }
    }
}

impl Parts {
    /// The role for which the source of `version` closes it to users.
    pub(crate) async fn closed_by_source(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<Handler>, Failure> {
        let found = self.recent_protection(scope, version).await?;
        Ok(found.and_then(|(handler, how)| (how >= Protection::ClosedCallee).then_some(handler)))
    }

    async fn recent_protection(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<(Handler, Protection)>, Failure> {
        let key = worker_prefix(&scope.env, &version.function);
        if let Some(found) = self.legacy.protections.get(&key) {
            return Ok(found);
        }
        let found = Box::pin(self.protection(scope, version)).await?;
        self.legacy.protections.insert(key, found);
        Ok(found)
    }

    /// The role in which `version` needs the most protection.
    async fn protection(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<(Handler, Protection)>, Failure> {
        let code = || self.mentions(&scope.env, version);
        let mut roles = Vec::new();
        let mut handlers = self.registry.handlers_of(scope, &version.function).await?;
        let named = self.callbacks_without_orders(scope, version).await?;
        handlers.extend(named.contains(&version.function).then_some(Handler::Payment));
        for handler in handlers {
            let (code, is_payment) = (code().await?, handler == Handler::Payment);
            let is_recognized = handler.is_recognized_by(&code, version.config.is_server());
            // Many apps place an order and take its notice in one function. Closing it would stop their checkout.
            let is_checkout = is_payment && code.has(Sign::PlacesOrders);
            if handler.is_source_tested_by(&code) {
                continue;
            }
            let protection = if is_recognized && !is_checkout {
                Protection::Status
            } else if is_checkout || (is_payment && !self.is_meant_as_callback(scope, version).await?) {
                Protection::Open
            } else {
                Protection::Closed
            };
            roles.push((handler, protection));
        }
        if self.is_strict(scope) && self.is_callee_of_callback(scope, version).await? {
            let code = code().await?;
            let serves_users = code.has(Sign::Dispatches) || code.has(Sign::PlacesOrders);
            roles.extend(
                (takes_notices(&code) && !serves_users).then_some((Handler::Payment, Protection::ClosedCallee)),
            );
        }
        Ok(roles.into_iter().max_by_key(|(_, protection)| *protection))
    }
}

#[cfg(test)]
mod tests {
    use super::Handler::{Payment, Push};
    use super::*;

    #[test]
    fn a_test_of_the_status_opens_only_a_function_that_serves_users() {
        for (source, expected) in [
            ("if (event.action === 'list') return list()", true),
            ("const { op } = event; actions[op]()", true),
            ("require('tcb-router')", true),
            ("if (event.attach === 'vip' && order.kind === 'a') grant()", false),
            ("", false),
        ] {
            let code = Mentions::of(&format!("{source}; event.resultCode === 'SUCCESS' ? pay() : cancel()"));
            assert_eq!(Payment.is_recognized_by(&code, false), expected, "{source}");
        }
    }

    #[test]
    fn only_code_that_tests_the_source_or_a_refused_member_is_protected() {
        for (handler, source, expected) in [
            (Payment, "if (SOURCE !== 'wx_paycallback') return list()", true),
            (Payment, "if (notice?.resultCode == \"SUCCESS\") pay()", true),
            (Payment, "'SUCCESS'===e.returnCode?pay():cloudPay.unifiedOrder()", true),
            (Payment, "if (event.resultCode) pay()", true),
            (Payment, "if (event.resultCode === codes.OK) pay()", true),
            (Payment, "pay(event.outTradeNo, event.resultCode); return { returnCode: 'SUCCESS' }", false),
            (Payment, "if (event.resultCode === 'FAIL') return; pay()", false),
            (Payment, " // if (event.resultCode !== 'SUCCESS') return\npay()", false),
            (Payment, "/*\nif (SOURCE !== 'wx_paycallback') return\n*/ pay()", false),
            (Payment, "const made = cloudPay.refund(); if (made.resultCode === 'SUCCESS') log()", false),
            (Payment, "if (event.refundStatus) return; pay()", false),
            (Payment, "if (event.resultCode && event.resultCode !== 'SUCCESS') return", false),
            (Push, "switch (event.MsgType) {}", true),
            (Push, "if (Event === 'wxa_media_check') approve()", true),
            (Push, "log(event.Event); approve(event.trace_id)", false),
        ] {
            let code = Mentions::of(&format!("switch (event.action) {{}}\n{source}"));
            assert_eq!(handler.is_recognized_by(&code, false), expected, "{source}");
            let as_server = expected && source.contains("SOURCE");
            assert_eq!(handler.is_recognized_by(&code, true), as_server, "{source}");
        }
    }
}
