//! Finds the payment callbacks that the owner has chosen, and the functions to which they hand their notices.

use std::collections::BTreeSet;
use std::sync::Arc;

use bson::rawdoc;
use yunbase_base::call::Failure;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Scope, record};
use yunbase_docdb_core::op::FindOp;

use super::{Handler, Mentions, Sign};
use crate::calls::Parts;
use crate::record::{FUNCTIONS, FunctionRecord, VersionRecord};
use crate::registry::Runnable;

/// How the live functions of an environment name their payment callbacks.
#[derive(Default)]
pub(super) struct Named {
    /// The names that are in their code.
    pub(super) callbacks: BTreeSet<String>,
    lets_caller_choose: bool,
    /// One of them may call a handler with an event of its own making, which its worker cannot mark.
    pub(super) writes_events: bool,
}

/// Whether `code` is written like a payment callback.
fn resembles_callback(code: &Mentions) -> bool {
    code.has(Sign::PlacesOrders)
        || Handler::Payment.is_recognized_by(code, false)
        || (code.has(Sign::TestsEventStatus) && !code.has(Sign::UsesPay))
        || (code.has(Sign::ReadsOrderNumber) && (code.has(Sign::AcceptsNotices) || code.has(Sign::Writes)))
}

/// Whether `code` changes an order on the word of its event.
pub(super) fn takes_notices(code: &Mentions) -> bool {
    code.has(Sign::Writes)
        && !code.has(Sign::UsesPay)
        && (code.has(Sign::ReadsOrderNumber) || code.has(Sign::TestsEventStatus))
}

impl Parts {
    /// The callbacks that deployed code names, for an app with orders from before the node has seen one. Finding them unpacks
    /// every function, so they count only with `strict_callbacks`, and not for a `version` that is written for users.
    pub(super) async fn callbacks_without_orders(
        &self,
        scope: &Scope,
        version: &VersionRecord,
    ) -> Result<BTreeSet<String>, Failure> {
        if self.is_strict(scope) {
            let code = self.mentions(&scope.env, version).await?;
            if takes_notices(&code)
                && (!code.has(Sign::ReadsOpenid) || code.has(Sign::AcceptsNotices) || code.has(Sign::TestsEventStatus))
            {
                return Ok(self.named_callbacks(scope).await?.callbacks.clone());
            }
        }
        Ok(BTreeSet::new())
    }

    /// Whether deployed code names `version` as a callback, and it does not test where a notice comes from. No order is needed.
    pub(crate) async fn awaits_notices(&self, scope: &Scope, version: &VersionRecord) -> Result<bool, Failure> {
        let code = self.mentions(&scope.env, version).await?;
        Ok(!code.has(Sign::TestsPaySource) && self.named_callbacks(scope).await?.callbacks.contains(&version.function))
    }

    /// Whether deployed code shows that `version` is a payment callback. An order does not: a user may have chosen the name in it.
    pub(super) async fn is_meant_as_callback(&self, scope: &Scope, version: &VersionRecord) -> Result<bool, Failure> {
        if resembles_callback(&*self.mentions(&scope.env, version).await?) {
            return Ok(true);
        }
        let named = self.named_callbacks(scope).await?;
        Ok(named.callbacks.contains(&version.function) || !named.lets_caller_choose)
    }

    /// Whether a callback may leave its work to `version`, which does not test where that comes from.
    pub(super) async fn is_callee_of_callback(&self, scope: &Scope, version: &VersionRecord) -> Result<bool, Failure> {
        let named = self.callbacks_without_orders(scope, version).await?;
        if !self.callees(scope, named).await?.contains(&version.function) {
            return Ok(false);
        }
        let code = self.mentions(&scope.env, version).await?;
        Ok(code.has(Sign::Writes) && !code.has(Sign::TestsPaySource))
    }

    /// The functions that `callbacks` and those of recent orders call, also through each other.
    pub(super) async fn callees(
        &self,
        scope: &Scope,
        mut callbacks: BTreeSet<String>,
    ) -> Result<Arc<BTreeSet<String>>, Failure> {
        let key = format!("{}/{}", scope.env, callbacks.len());
        if let Some(names) = self.legacy.callees.get(&key) {
            return Ok(names);
        }
        callbacks.extend(self.registry.callbacks(scope).await?);
        let mut callers = Vec::new();
        for name in &callbacks {
            if let Some(runnable) = self.find_live(scope, name).await?
                && self.is_meant_as_callback(scope, &runnable.version).await?
            {
                callers.push(runnable);
            }
        }
        let mut names = BTreeSet::new();
        while let Some(caller) = callers.pop() {
            for name in &self.mentions(&scope.env, &caller.version).await?.callees {
                if names.insert(name.clone()) {
                    callers.extend(self.find_live(scope, name).await?);
                }
            }
        }
        let names = Arc::new(names);
        self.legacy.callees.insert(key, names.clone());
        Ok(names)
    }

    pub(super) async fn named_callbacks(&self, scope: &Scope) -> Result<Arc<Named>, Failure> {
        if let Some(names) = self.legacy.named.get(&scope.env) {
            return Ok(names);
        }
        let mut names = Named::default();
        for function in self.registry.documents(scope, FUNCTIONS, FindOp::default()).await? {
            let name = record::<FunctionRecord>(&function)?.name;
            let Some(runnable) = self.find_live(scope, &name).await? else {
                continue;
            };
            let version = &runnable.version;
            let code = self.mentions(&scope.env, version).await?;
            let is_unmarked = version.config.is_server() || code.has(Sign::HasOwnTransport);
            names.writes_events |= is_unmarked && code.has(Sign::WritesEvents);
            names.lets_caller_choose |= code.lets_caller_choose;
            names.callbacks.extend(code.callbacks.iter().cloned());
        }
        let names = Arc::new(names);
        self.legacy.named.insert(scope.env.clone(), names.clone());
        Ok(names)
    }

    async fn find_live(&self, scope: &Scope, name: &str) -> Result<Option<Arc<Runnable>>, Failure> {
        // Most candidates are no function, and `find` would ask the leader about each.
        let find = FindOp { filter: rawdoc! { "_id": name }, ..FindOp::default() };
        if self.registry.documents(scope, FUNCTIONS, find).await?.is_empty() {
            return Ok(None);
        }
        match self.registry.find(scope, name, None).await {
            Err(failure) if failure.known_code() == Some(ErrorCode::FunctionNotFound) => Ok(None),
            found => found.map(Some),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_that_acts_on_an_order_number_resembles_a_callback() {
        for (source, expected) in [
            ("pay(event.outTradeNo); return { errcode: 0 }", true),
            ("orders.doc(event.outTradeNo).update(paid)", true),
            ("orders.doc(event.outTradeNo).get()", false),
            ("grant(OPENID); return { errcode: 0 }", false),
        ] {
            assert_eq!(resembles_callback(&Mentions::of(source)), expected, "{source}");
        }
    }

    #[test]
    fn called_functions_are_found() {
        for source in [
            "callFunction({ data: { state: 'paid' }, name: 'settle' })",
            "const NEXT = 'settle'; callFunction({ name: NEXT })",
            "const call = (name, data) => callFunction({ name, data }); collection('orders'); call('settle', event)",
        ] {
            assert_eq!(Vec::from_iter(Mentions::of(source).callees), ["settle"], "{source}");
        }
    }
}
