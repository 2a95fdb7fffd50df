//! Invoke rules: expressions of the rule language that decide which clients may call a function.

use std::sync::Arc;

use bson::{Bson, RawDocumentBuf, doc, rawdoc};
use futures::future::BoxFuture;
use moka::sync::Cache;
use yunbase_base::call::{Caller, EndUser, Failure, ReadLevel, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::policy::advice::{Advice, rule_admitting};
use yunbase_base::policy::{INVOKE_PREFIX, Policy};
use yunbase_base::system_store::{Scope, SystemStore, raw};
use yunbase_docdb_core::op::FindOp;
use yunbase_rules::ast::{Expr, Expression, Kind};
use yunbase_rules::trial::{Trial, test};
use yunbase_rules::{Action, Documents, Principal, Rules};

const COMPILED_MAX: u64 = 4096;

/// Compiles an invoke rule into rules whose `read` permission is that rule.
pub(crate) fn compile(rule: &str) -> Result<Rules, String> {
    fn needs_document(expr: &Expr) -> bool {
        matches!(expr.kind, Kind::Doc(_) | Kind::Data(_) | Kind::ChangesOnly(_))
            || expr.children().into_iter().any(needs_document)
    }
    let expression = Expression::parse(rule).map_err(|error| error.to_string())?;
    if needs_document(&expression.root) {
        return Err("an invoke rule cannot use `doc` or `request.data`; use `auth`, `now` and `get()`".to_owned());
    }
    let access = rawdoc! { "mode": "CUSTOM", "rule": { "read": rule } };
    Rules::parse(&access).map_err(|error| error.to_string())
}

/// Refuses an invoke rule that may not be set.
pub(crate) fn check_new(rule: &str) -> Result<(), String> {
    Expression::parse_new(rule).map_err(|error| error.to_string())?;
    compile(rule).map(drop)
}

pub(crate) fn scope_of(call: &FunctionCall) -> Scope {
    Scope { env: call.env.clone(), request_id: call.request_id.clone() }
}

/// Evaluates invoke rules.
pub(crate) struct InvokeRules {
    store: SystemStore,
    clock: Arc<dyn Clock>,
    advice: Advice,
    compiled: Cache<String, Result<Arc<Rules>, String>>,
}

impl InvokeRules {
    pub(crate) fn new(store: SystemStore, clock: Arc<dyn Clock>, advice: Advice) -> Self {
        Self { store, clock, advice, compiled: Cache::new(COMPILED_MAX) }
    }

    /// Refuses a client's call that the policy does not allow. Administrators, triggers and other functions are not clients.
    pub(crate) async fn check(&self, policy: &Policy, call: &FunctionCall, has_triggers: bool) -> Result<(), Failure> {
        let user = match (&call.caller, call.source) {
            (Caller::User(user), _) if call.depth == 0 => Some(user),
            (Caller::System, Source::Http) => None,
            _ => return Ok(()),
        };
        let function = &call.function;
        let (setting, rule) = policy.invoke_rule(function, has_triggers);
        let allowed = match user {
            _ if rule == "true" => true,
            Some(user) => self.holds(rule, user, scope_of(call)).await?,
            None => false,
        };
        if allowed {
            return Ok(());
        }
        let caller = user.map_or("a caller who is not signed in", |_| "this user");
        let problem = format!("the rule `{setting}` does not allow {caller} to call `{function}`");
        let admitting = rule_admitting(rule, user.map(|user| user.login_type.as_str()));
        let message = format!(
            "{problem}; an administrator can set its rule with `yunbase policy set {INVOKE_PREFIX}{function}=RULE`"
        );
        let message = self.advice.with_line(message, &format!("{INVOKE_PREFIX}{function}"), admitting);
        let kind = FailureKind::InvokeRule { function: function.clone(), problem };
        Err(Failure::new(ErrorCode::PermissionDenied, message, Retry::Never).with_kind(kind))
    }

    pub(crate) async fn holds(&self, rule: &str, user: &EndUser, scope: Scope) -> Result<bool, Failure> {
        let compiled = self.compiled.get_with_by_ref(rule, || compile(rule).map(Arc::new));
        let rules = compiled.map_err(|reason| {
            let message = format!("the stored invoke rule is not valid: {reason}");
            Failure::new(ErrorCode::SysErr, message, Retry::Never)
        })?;
        let empty = RawDocumentBuf::new();
        let trial = Trial { action: Action::Read, before: Some(&empty), after: None, data: None };
        let now_ms = self.clock.now_unix_ms();
        let documents = EnvironmentDocuments { store: &self.store, scope };
        let verdict = test(&rules, Principal { user, now_ms }, trial, &documents).await?;
        Ok(verdict.allowed)
    }
}

/// Reads documents for `get()`.
struct EnvironmentDocuments<'a> {
    store: &'a SystemStore,
    scope: Scope,
}

impl Documents for EnvironmentDocuments<'_> {
    fn document<'a>(
        &'a self,
        collection: &'a str,
        id: &'a Bson,
    ) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        Box::pin(async move {
            let find = FindOp { filter: raw(&doc! { "_id": id })?, limit: Some(1), ..FindOp::default() };
            let found = self.store.find(&self.scope, collection, find, ReadLevel::Linearizable);
            Ok(found.await?.0.pop())
        })
    }
}
