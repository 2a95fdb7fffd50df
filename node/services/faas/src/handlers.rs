//! Protects functions that handle events which only the node may write: sign-in codes, pushed messages and payment notices.
//!
//! A client's event that imitates one is refused. If the code would act on other events too, the function has the invoke rule of a
//! triggered function. The settings belong to `yunbase-senders` and `yunbase-wechat`; this module only reads them.

mod callbacks;
mod forgery;
mod shape;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bson::rawdoc;
use moka::sync::Cache;
use serde::Deserialize;
use yunbase_base::call::Failure;
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_TRIGGERED};
use yunbase_base::system_store::{Scope, record};
use yunbase_docdb_core::op::FindOp;

use self::callbacks::{Named, takes_notices};
use crate::calls::Parts;
use crate::deploy::Live;
use crate::identity::is_openid_optional;
use crate::packages::{Mentions, Sign};
use crate::record::VersionRecord;
use crate::registry::{Registry, worker_prefix};

const SENDERS: &str = "_sys.code_senders";
const PUSH_APPS: &str = "_sys.wechat_push";
/// Has a record `callback/FUNCTION` for as long as any order names that function.
const ORDERS: &str = "_sys.pay_orders";

const RECENT_MAX: u64 = 10_000;
/// Spares a busy function the reads, and delays a change no more than replication does.
const RECENT_LIFE: Duration = Duration::from_millis(50);
/// Finding the callbacks that code names takes a read for each function.
const NAMED_LIFE: Duration = Duration::from_secs(2);

/// What the node calls a function with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handler {
    /// Sign-in codes to send.
    CodeSender,
    /// Messages that WeChat pushes.
    Push,
    /// Payment notices.
    Payment,
}

impl Handler {
    /// Its name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::CodeSender => "code_sender",
            Self::Push => "push_handler",
            Self::Payment => "pay_callback",
        }
    }

    fn events(self) -> &'static str {
        match self {
            Self::CodeSender => "sign-in codes",
            Self::Push => "pushed messages",
            Self::Payment => "payment notices",
        }
    }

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

/// What `doctor` needs to know about a live function.
#[derive(Debug)]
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
    /// Whether its own code needs the caller's openid. It is `false` unless that was asked for.
    pub reads_openid: bool,
    /// A library with which its overlapping calls can run as each other's users.
    pub context_loser: Option<String>,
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
}

impl Default for Recent {
    fn default() -> Self {
        fn cache<V: Clone + Send + Sync + 'static>(life: Duration) -> Cache<String, V> {
            let builder = Cache::builder().max_capacity(RECENT_MAX);
            builder.time_to_live(life).build()
        }
        Self {
            protections: cache(RECENT_LIFE),
            named: cache(NAMED_LIFE),
            callees: cache(NAMED_LIFE),
        }
    }
}

async fn handlers_of(
    registry: &Registry,
    scope: &Scope,
    function: &str,
) -> Result<Vec<Handler>, Failure> {
    #[derive(Deserialize)]
    struct PushApp {
        routes: BTreeMap<String, String>,
    }

    let find = |collection, filter| {
        let find = FindOp {
            filter,
            ..FindOp::default()
        };
        registry.documents(scope, collection, find)
    };
    let mut handlers = Vec::new();
    let sender = rawdoc! { "provider": "function", "function": function };
    if !find(SENDERS, sender).await?.is_empty() {
        handlers.push(Handler::CodeSender);
    }
    for app in find(PUSH_APPS, rawdoc! {}).await? {
        let routes = record::<PushApp>(&app)?.routes;
        if routes.values().any(|routed| routed == function) {
            handlers.push(Handler::Push);
        }
    }
    let callback = rawdoc! { "_id": format!("callback/{function}") };
    let is_callback = !find(ORDERS, callback).await?.is_empty();
    handlers.extend(is_callback.then_some(Handler::Payment));
    Ok(handlers)
}

impl Parts {
    /// The role for which `version` has the invoke rule of triggered functions instead of the default one.
    pub(crate) async fn closed_as(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<Handler>, Failure> {
        let is_closable = self.map.policy(&scope.env).is_some_and(|policy| {
            !policy.allows(INVOKE_TRIGGERED)
                && policy.invoke_rule(&version.function, false).0 == INVOKE_DEFAULT
        });
        if !is_closable {
            return Ok(None);
        }
        let found = self.recent_protection(scope, version).await?;
        Ok(found.and_then(|(handler, how)| (how >= Protection::ClosedCallee).then_some(handler)))
    }

    async fn recent_protection(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<(Handler, Protection)>, Failure> {
        let key = worker_prefix(&scope.env, &version.function);
        if let Some(found) = self.triggered.protections.get(&key) {
            return Ok(found);
        }
        let found = Box::pin(self.protection(scope, version)).await?;
        self.triggered.protections.insert(key, found);
        Ok(found)
    }

    /// The role in which `version` needs the most protection.
    async fn protection(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<Option<(Handler, Protection)>, Failure> {
        let code = || self.packages.mentions(&scope.env, version);
        let mut roles = Vec::new();
        let mut handlers = handlers_of(&self.registry, scope, &version.function).await?;
        let named = self.callbacks_without_orders(scope, version).await?;
        handlers.extend(
            named
                .contains(&version.function)
                .then_some(Handler::Payment),
        );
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
            } else if is_checkout
                || (is_payment && !self.is_meant_as_callback(scope, version).await?)
            {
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
                (takes_notices(&code) && !serves_users)
                    .then_some((Handler::Payment, Protection::ClosedCallee)),
            );
        }
        Ok(roles.into_iter().max_by_key(|(_, protection)| *protection))
    }

    pub(crate) async fn exposures(
        &self,
        scope: &Scope,
        functions: &[Live],
        with_openid: bool,
    ) -> Result<Vec<Exposure>, Failure> {
        let (env, mut protections, mut reachable) = (&scope.env, Vec::new(), Vec::new());
        for Live { version, .. } in functions {
            let found = self.protection(scope, version).await?;
            if matches!(
                found,
                Some((
                    Handler::Payment | Handler::Push,
                    Protection::Closed | Protection::Status
                ))
            ) && !self.is_strict(scope)
            {
                reachable.push(version.function.clone());
            }
            protections.push(found.filter(|(_, how)| *how != Protection::Status));
        }
        let mut exposures = Vec::new();
        for (live, found) in functions.iter().zip(protections) {
            let version = &live.version;
            let code = || self.packages.mentions(env, version);
            let mut relays_to = reachable.clone();
            if !relays_to.is_empty() {
                let code = code().await?;
                let may_call_any =
                    code.has(Sign::ComputesCallee) || code.has(Sign::HasOwnTransport);
                relays_to.retain(|name| may_call_any || code.callees.contains(name));
            }
            exposures.push(Exposure {
                function: version.function.clone(),
                handler: found.and_then(|(handler, how)| {
                    (how != Protection::ClosedCallee).then_some(handler)
                }),
                is_triggered: found.is_some_and(|(_, how)| how >= Protection::ClosedCallee)
                    || version.config.has_triggers(),
                serves_callback: self.is_callee_of_callback(scope, version).await?,
                relays_to,
                reads_openid: with_openid
                    && !is_openid_optional(&live.function.variables)
                    && code().await?.has(Sign::ReadsOpenid),
                context_loser: self.packages.context_loser(env, version).await?,
            });
        }
        Ok(exposures)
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
            (
                "if (event.attach === 'vip' && order.kind === 'a') grant()",
                false,
            ),
            ("", false),
        ] {
            let code = Mentions::of(&format!(
                "{source}; event.resultCode === 'SUCCESS' ? pay() : cancel()"
            ));
            assert_eq!(Payment.is_recognized_by(&code, false), expected, "{source}");
        }
    }

    #[test]
    fn only_code_that_tests_the_source_or_a_refused_member_is_protected() {
        for (handler, source, expected) in [
            (
                Payment,
                "if (SOURCE !== 'wx_paycallback') return list()",
                true,
            ),
            (
                Payment,
                "if (notice?.resultCode == \"SUCCESS\") pay()",
                true,
            ),
            (
                Payment,
                "'SUCCESS'===e.returnCode?pay():cloudPay.unifiedOrder()",
                true,
            ),
            (Payment, "if (event.resultCode) pay()", true),
            (Payment, "if (event.resultCode === codes.OK) pay()", true),
            (
                Payment,
                "pay(event.outTradeNo, event.resultCode); return { returnCode: 'SUCCESS' }",
                false,
            ),
            (
                Payment,
                "if (event.resultCode === 'FAIL') return; pay()",
                false,
            ),
            (
                Payment,
                " // if (event.resultCode !== 'SUCCESS') return\npay()",
                false,
            ),
            (
                Payment,
                "/*\nif (SOURCE !== 'wx_paycallback') return\n*/ pay()",
                false,
            ),
            (
                Payment,
                "const made = cloudPay.refund(); if (made.resultCode === 'SUCCESS') log()",
                false,
            ),
            (Payment, "if (event.refundStatus) return; pay()", false),
            (
                Payment,
                "if (event.resultCode && event.resultCode !== 'SUCCESS') return",
                false,
            ),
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
