//! Rollbacks: which version returns, and how it differs from the live one.
//!
//! A version records the one that it replaced, so a rollback never returns to a version that an earlier rollback has left.
//! Variables belong to the function and stay, because one may hold a key that has been rotated since. A version records those
//! that it last ran with, so that the plan can name them. It never shows their values, which may have become secrets. A version
//! also records its callers, and admits no others when it returns.

use std::collections::{BTreeMap, BTreeSet};

use bson::Document;
use serde::{Deserialize, Serialize};
use serde_json::json;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::collections::VERSIONS;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Changes, Kept, Scope};
use yunbase_server_proto::{RollbackDifference, RollbackPlan};

use super::{Deployer, Live, Requirement};
use crate::access::{CallersLimit, LAST_CALLERS};
use crate::record::{FUNCTIONS, FunctionRecord, VersionConfig, VersionRecord};
use crate::registry::{no_function, version_id};

/// The field of [`History::last_variables`].
pub(super) const LAST_VARIABLES: &str = "last_variables";

/// The document of a new version.
#[derive(Serialize)]
pub(super) struct NewVersion<'a> {
    #[serde(flatten)]
    pub(super) record: &'a VersionRecord,
    /// The version that was live before; 0 = none.
    pub(super) replaced: i64,
}

/// The fields of a version's document beside its [`VersionRecord`]. Releases up to 0.5.0 neither write nor read them.
#[derive(Default, Deserialize)]
struct History {
    replaced: Option<i64>,
    last_variables: Option<BTreeMap<String, String>>,
    /// The list of callers; empty if there was none. Releases before 0.7.0 do not record it.
    last_callers: Option<String>,
}

/// Values by their kind and name.
type Items = BTreeMap<(&'static str, String), String>;

impl Deployer {
    /// Makes version `number` live, or with 0 the one that the live version replaced.
    pub(crate) async fn rollback(&self, scope: &Scope, name: &str, number: i64) -> Result<Live, Failure> {
        let before = self.before(scope, name).await?;
        let kept = before.function.as_ref().ok_or_else(|| no_function(name))?;
        let version = self.target(scope, &kept.record, number, ErrorCode::InvalidParam);
        let version = version.await?;
        Box::pin(self.check_twins(scope, &version.record, &before)).await?;
        let callers_limit = self.callers_limit(scope, &kept.record, &version.record).await?;
        let function = FunctionRecord { version: version.record.number, callers_limit, ..self.changed(&kept.record) };
        let live = Live { function, version: version.record.clone() };
        let mut commit = Changes::default();
        // Guards against concurrent pruning.
        commit.expect_id(VERSIONS, &live.version.id, &version);
        let position = (self.0.position)(scope.env.clone()).await?;
        self.put_live(
            scope,
            &live,
            &before,
            (&position, &super::Moved::new(), &super::MovedTimers::new()),
            &mut commit,
        )
        .await?;
        let lives = std::slice::from_ref(&live);
        self.activate(scope, lives, Some((commit, super::MovedTimers::new())), Requirement::NotRefused).await?;
        Ok(live)
    }

    /// What [`Self::rollback`] would change, and `with_variables` also what it would not.
    pub(crate) async fn plan_rollback(
        &self,
        scope: &Scope,
        name: &str,
        number: i64,
        with_variables: bool,
    ) -> Result<RollbackPlan, Failure> {
        let found = self.live(scope, name).await?;
        let (function, live) = found.ok_or_else(|| no_function(name))?;
        let (function, code) = (function.record, ErrorCode::FunctionQualifierNotFound);
        let target = self.target(scope, &function, number, code).await?.record;
        let before = Box::pin(self.before(scope, name)).await?;
        Box::pin(self.check_twins(scope, &target, &before)).await?;
        let limit = self.callers_limit(scope, &function, &target).await?;
        let [live_items, target_items] =
            [(&live, &function.callers_limit), (&target, &limit)].map(|(version, limit)| {
                let mut items = items(version);
                let callers = self.callers(scope, name, limit.as_ref());
                items.extend(callers.map(|list| (("setting", "callers".to_owned()), list)));
                items
            });
        let mut plan = RollbackPlan {
            live: live.number.unsigned_abs(),
            number: target.number.unsigned_abs(),
            changes: differences(&live_items, &target_items),
            ..RollbackPlan::default()
        };
        if !with_variables || target.number == live.number {
            return Ok(plan);
        }
        let visible = |variables: &BTreeMap<String, String>| -> Items {
            let plain = variables.iter().filter(|(name, _)| !function.secrets.contains_key(*name));
            plain.map(|(name, value)| (("variable", name.clone()), value.clone())).collect()
        };
        match self.history(scope, &target.id).await?.last_variables {
            Some(last) => {
                plan.kept_variables = differences(&visible(&function.variables), &visible(&last));
                let values = plan.kept_variables.iter_mut().flat_map(|one| [&mut one.live, &mut one.target]);
                values.flatten().for_each(String::clear);
            }
            None => plan.variables_unknown = !function.variables.is_empty(),
        }
        Ok(plan)
    }

    /// The list of callers that applies to the function `name` under `limit`.
    fn callers(&self, scope: &Scope, name: &str, limit: Option<&CallersLimit>) -> Option<String> {
        let policy = self.0.map.policy(&scope.env).unwrap_or_default();
        let list = policy.callers(name);
        limit.and_then(|limit| limit.apply(list)).or_else(|| list.map(|list| list.0.to_owned()))
    }

    /// The list of callers that applies to the function `name` now.
    pub(crate) async fn admitted_callers(&self, scope: &Scope, name: &str) -> Result<Option<String>, Failure> {
        let function = self.0.store.get::<FunctionRecord>(scope, FUNCTIONS, name).await?;
        Ok(self.callers(scope, name, function.and_then(|kept| kept.record.callers_limit).as_ref()))
    }

    /// The limit that `function` gets when `target` becomes its live version.
    async fn callers_limit(
        &self,
        scope: &Scope,
        function: &FunctionRecord,
        target: &VersionRecord,
    ) -> Result<Option<CallersLimit>, Failure> {
        if target.number == function.version {
            return Ok(function.callers_limit.clone());
        }
        let recorded = self.history(scope, &target.id).await?.last_callers;
        let policy = self.0.map.policy(&scope.env).unwrap_or_default();
        Ok(CallersLimit::of_return(&policy, &function.name, recorded.as_deref()))
    }

    /// Adds to `commit` that the live version of `function` ends with its present variables and callers. The commit must expect
    /// `function`.
    pub(super) async fn retire(
        &self,
        scope: &Scope,
        function: &FunctionRecord,
        commit: &mut Changes,
    ) -> Result<(), Failure> {
        let id = version_id(&function.name, function.version);
        let Some(mut kept) = self.0.store.get::<Document>(scope, VERSIONS, &id).await? else {
            return Ok(());
        };
        let variables = function.variables.iter();
        let variables: Document = variables.map(|(name, value)| (name.clone(), value.into())).collect();
        kept.record.insert(LAST_VARIABLES, variables);
        let callers = self.callers(scope, &function.name, function.callers_limit.as_ref());
        kept.record.insert(LAST_CALLERS, callers.unwrap_or_default());
        commit.put(VERSIONS, &id, &kept.record)
    }

    async fn history(&self, scope: &Scope, id: &str) -> Result<History, Failure> {
        let kept = self.0.store.get::<History>(scope, VERSIONS, id).await?;
        Ok(kept.map(|kept| kept.record).unwrap_or_default())
    }

    /// The version that a rollback to `number` makes live. Fails with `code` if there is none.
    async fn target(
        &self,
        scope: &Scope,
        function: &FunctionRecord,
        mut number: i64,
        code: ErrorCode,
    ) -> Result<Kept<VersionRecord>, Failure> {
        let (name, live) = (&function.name, function.version);
        if number == 0 {
            let history = self.history(scope, &version_id(name, live)).await?;
            number = history.replaced.unwrap_or(live - 1);
        }
        let found = self.0.store.get(scope, VERSIONS, &version_id(name, number)).await?;
        found.ok_or_else(|| {
            let message = match number {
                0 => format!("`{name}` has no earlier version"),
                _ => {
                    format!("`{name}` has no version {number}; choose one from `yunbase fn versions {name}` with --to")
                }
            };
            Failure::new(code, message, Retry::Never)
        })
    }
}

/// Everything that a version determines.
fn items(version: &VersionRecord) -> Items {
    // A new setting does not compile until it is listed here.
    let VersionConfig {
        module,
        member,
        timeout_s,
        memory_mib,
        concurrency,
        timers,
        changes,
        http_paths,
        allowed_hosts,
        repeatable,
    } = &version.config;
    let handler = match member.as_str() {
        "" => module.clone(),
        member => format!("{module}.{member}"),
    };
    let settings = [
        ("handler", handler),
        ("timeout_s", timeout_s.to_string()),
        ("memory_mib", memory_mib.to_string()),
        ("concurrency", concurrency.to_string()),
        ("allowed_hosts", json!(allowed_hosts).to_string()),
        ("repeatable", repeatable.to_string()),
    ];
    let mut items = Items::from(settings.map(|(name, value)| (("setting", name.to_owned()), value)));
    items.insert(("code", String::new()), format!("{:.12}", version.digest));
    items.extend(timers.iter().map(|one| (("timer", one.name.clone()), definition(one))));
    items.extend(changes.iter().map(|one| (("trigger", one.name.clone()), definition(one))));
    items.extend(http_paths.iter().map(|path| (("path", path.clone()), String::new())));
    items
}

/// A trigger as JSON, without its name and its empty members.
fn definition(trigger: &impl Serialize) -> String {
    let mut value = json!(trigger);
    if let Some(members) = value.as_object_mut() {
        members.retain(|name, value| name != "name" && value != "");
    }
    value.to_string()
}

fn differences(live: &Items, target: &Items) -> Vec<RollbackDifference> {
    let keys: BTreeSet<_> = live.keys().chain(target.keys()).collect();
    let all = keys.into_iter().map(|key| RollbackDifference {
        kind: key.0.to_owned(),
        name: key.1.clone(),
        live: live.get(key).cloned(),
        target: target.get(key).cloned(),
    });
    all.filter(|one| one.live != one.target).collect()
}
