//! Protects functions that handle events which only the node may write: sign-in codes, pushed messages and payment notices.
//!
//! A client's event that imitates one is refused. If the code would act on other events too, the function has the invoke rule of a
//! triggered function. The settings belong to `yunbase-senders` and `yunbase-wechat`; this module only reads them.

mod shape;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bson::rawdoc;
use moka::sync::Cache;
use serde::Deserialize;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_TRIGGERED};
use yunbase_base::system_store::{Scope, record};
use yunbase_docdb_core::op::FindOp;

use self::shape::Shape;
use crate::calls::Parts;
use crate::deploy::Live;
use crate::identity::{Origin, is_openid_optional};
use crate::packages::{Mentions, Sign};
use crate::record::{FUNCTIONS, FunctionRecord, VersionRecord};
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

    /// Whether `code` tells such events from those that clients may send. The node cannot examine the requests to a server.
    fn is_recognized_by(self, code: &Mentions, is_server: bool) -> bool {
        let (source, shape) = match self {
            Self::CodeSender => return false,
            Self::Push => (Sign::TestsPushSource, Sign::TestsMessageType),
            Self::Payment if code.has(Sign::UsesPay) => {
                (Sign::TestsPaySource, Sign::TestsEventStatus)
            }
            Self::Payment => (Sign::TestsPaySource, Sign::TestsStatus),
        };
        // A function without work for users may take any other event for a failed payment.
        let serves_users = code.has(Sign::Dispatches) || code.has(Sign::PlacesOrders);
        code.has(source)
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
    /// Whether its own code needs the caller's openid. It is `false` unless that was asked for.
    pub reads_openid: bool,
    /// A library with which its overlapping calls can run as each other's users.
    pub context_loser: Option<String>,
}

/// How the live functions of an environment name their payment callbacks.
#[derive(Default)]
struct Named {
    /// The names that are in their code.
    callbacks: BTreeSet<String>,
    lets_caller_choose: bool,
    /// One of them may call a handler with an event of its own making, which its worker cannot mark.
    writes_events: bool,
}

impl Named {
    /// Whether the owner chose `function`, which an order names.
    fn includes(&self, function: &str, code: &Mentions) -> bool {
        self.callbacks.contains(function)
            || (code.has(Sign::ReadsOrderNumber) && code.has(Sign::AcceptsNotices))
            || !self.lets_caller_choose
    }
}

/// Recent results.
pub(crate) struct Recent {
    /// Of [`Parts::closed_as`], by [`worker_prefix`].
    closed: Cache<String, Option<Handler>>,
    /// Of [`Parts::named_callbacks`], by environment.
    named: Cache<String, Arc<Named>>,
}

impl Default for Recent {
    fn default() -> Self {
        let closed = Cache::builder().max_capacity(RECENT_MAX);
        let named = Cache::builder().max_capacity(RECENT_MAX);
        Self {
            closed: closed.time_to_live(RECENT_LIFE).build(),
            named: named.time_to_live(NAMED_LIFE).build(),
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
    /// Refuses an event of a client that the function could take for one of WeChat's.
    pub(crate) async fn refuse_forgery(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        version: &VersionRecord,
    ) -> Result<(), Failure> {
        if !self.identities.is_clients_event(call) {
            return Ok(());
        }
        let (shape, function) = (Shape::of(&call.event), &version.function);
        let origin = Origin::of(call);
        if origin == Origin::Routed && Box::pin(self.is_closed_callback(scope, version)).await? {
            let message = format!(
                "`{function}` takes any event for a payment notice, so a client cannot call it through another function; make it test SOURCE"
            );
            return Err(Failure::new(
                ErrorCode::PermissionDenied,
                message,
                Retry::Never,
            ));
        }
        if shape == Shape::default() {
            return Ok(());
        }
        let named = Box::pin(self.named_callbacks(scope)).await?;
        if origin == Origin::Unmarked && named.writes_events {
            return Ok(());
        }
        let mut handlers = Box::pin(handlers_of(&self.registry, scope, function)).await?;
        // The app can have unpaid orders before the node has seen one.
        handlers.extend(
            named
                .callbacks
                .contains(function)
                .then_some(Handler::Payment),
        );
        for handler in handlers {
            let (kind, member) = match (handler, shape.notice, shape.message) {
                (Handler::Push, _, Some(member)) => ("pushed messages", member),
                (Handler::Payment, Some(member), _)
                    if shape.is_full_notice
                        || Box::pin(self.relies_on_shape(scope, version)).await? =>
                {
                    ("payment notices", member)
                }
                _ => continue,
            };
            let message = format!(
                "`{function}` receives {kind}, so an event from a client must not have the member `{member}`; rename or omit it"
            );
            return Err(Failure::new(
                ErrorCode::PermissionDenied,
                message,
                Retry::Never,
            ));
        }
        Ok(())
    }

    async fn is_closed_callback(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<bool, Failure> {
        let policy = self.map.policy(&scope.env);
        Ok(
            policy.is_some_and(|policy| policy.invoke_rule(&version.function, true).1 == "false")
                && self.unprotected(scope, version).await? == (Some(Handler::Payment), true),
        )
    }

    /// Whether the callback `version` could act on a part of a notice.
    async fn relies_on_shape(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<bool, Failure> {
        let code = self.packages.mentions(&scope.env, version).await?;
        Ok(!code.has(Sign::TestsPaySource) && self.is_meant_as_callback(scope, version).await?)
    }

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
        let key = worker_prefix(&scope.env, &version.function);
        if let Some(handler) = self.triggered.closed.get(&key) {
            return Ok(handler);
        }
        let (handler, is_closed) = Box::pin(self.unprotected(scope, version)).await?;
        let handler = handler.filter(|_| is_closed);
        self.triggered.closed.insert(key, handler);
        Ok(handler)
    }

    /// A role in which [`Self::refuse_forgery`] does not protect `version`, and whether to close it for that.
    async fn unprotected(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<(Option<Handler>, bool), Failure> {
        for handler in handlers_of(&self.registry, scope, &version.function).await? {
            let code = self.packages.mentions(&scope.env, version).await?;
            if handler.is_recognized_by(&code, version.config.is_server()) {
                continue;
            }
            // Many apps place an order and take its notice in one function. Closing it would stop their checkout.
            let is_closed = handler != Handler::Payment
                || (!code.has(Sign::PlacesOrders)
                    && self.is_meant_as_callback(scope, version).await?);
            return Ok((Some(handler), is_closed));
        }
        Ok((None, false))
    }

    /// Whether deployed code shows that `version` is a payment callback. An order does not: a user may have chosen the name in it.
    async fn is_meant_as_callback(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<bool, Failure> {
        let code = self.packages.mentions(&scope.env, version).await?;
        Ok(code.has(Sign::PlacesOrders)
            || Handler::Payment.is_recognized_by(&code, false)
            || (code.has(Sign::TestsEventStatus) && !code.has(Sign::UsesPay))
            || (self.named_callbacks(scope).await?).includes(&version.function, &code))
    }

    async fn named_callbacks(&self, scope: &Scope) -> Result<Arc<Named>, Failure> {
        if let Some(names) = self.triggered.named.get(&scope.env) {
            return Ok(names);
        }
        let mut names = Named::default();
        for function in (self.registry.documents(scope, FUNCTIONS, FindOp::default())).await? {
            let name = record::<FunctionRecord>(&function)?.name;
            let runnable = match self.registry.find(scope, &name, None).await {
                Err(failure) if failure.known_code() == Some(ErrorCode::FunctionNotFound) => {
                    continue;
                }
                found => found?,
            };
            let code = self
                .packages
                .mentions(&scope.env, &runnable.version)
                .await?;
            let is_unmarked =
                runnable.version.config.is_server() || code.has(Sign::HasOwnTransport);
            names.writes_events |= is_unmarked && code.has(Sign::WritesEvents);
            names.lets_caller_choose |= code.lets_caller_choose;
            names.callbacks.extend(code.callbacks.iter().cloned());
        }
        let names = Arc::new(names);
        (self.triggered.named).insert(scope.env.clone(), names.clone());
        Ok(names)
    }

    pub(crate) async fn exposure(
        &self,
        scope: &Scope,
        live: &Live,
        with_openid: bool,
    ) -> Result<Exposure, Failure> {
        let (env, version) = (&scope.env, &live.version);
        let (handler, is_closed) = Box::pin(self.unprotected(scope, version)).await?;
        Ok(Exposure {
            function: version.function.clone(),
            handler,
            is_triggered: is_closed || version.config.has_triggers(),
            reads_openid: with_openid
                && !is_openid_optional(&live.function.variables)
                && (self.packages.mentions(env, version).await?).has(Sign::ReadsOpenid),
            context_loser: self.packages.context_loser(env, version).await?,
        })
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
    fn a_computed_name_is_the_owners_unless_a_caller_can_choose_it() {
        for (source, expected) in [
            ("pay(event.outTradeNo); return { errcode: 0 }", [true, true]),
            ("pay(event.outTradeNo)", [true, false]),
            ("grant(OPENID); return { errcode: 0 }", [true, false]),
            ("list()", [true, false]),
        ] {
            let found = [false, true].map(|lets_caller_choose| {
                let named = Named {
                    lets_caller_choose,
                    ..Named::default()
                };
                named.includes("f", &Mentions::of(source))
            });
            assert_eq!(found, expected, "{source}");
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
