//! Deployments: one commit activates the new versions of several functions atomically.
//!
//! Before that commit, every node fetches the packages and loads the versions, so a version that cannot be loaded never
//! goes live and the first call is warm. Packages are uploaded as files and the commit takes over their contents, so
//! their chunks are referenced at all times. Running calls finish on the version that they started with.

mod addons;
mod code;
mod handover;
mod moved_timers;
mod overlap;
mod ready;
mod rollback;
mod source;
mod twins;
mod warm_up;

use std::collections::BTreeMap;
use std::sync::Arc;

use bson::doc;
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt as _};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::VERSIONS;
use yunbase_base::failure_kind::{FailureKind, RefusedFunction};
use yunbase_base::functions::limits::{DEPLOYED_MAX, FUNCTIONS_MAX, VERSIONS_MAX};
use yunbase_base::functions::paths::{PATHS, PathRecord, bare, other_form};
use yunbase_base::system_store::{Changes, Kept, Scope, SystemStore};

use crate::config::{PathOwners, check_name, check_variables, refused};
use crate::engine::Engine;
use crate::hosts::Hosts;
use crate::packages::Packages;
use crate::peer_client::PeerClient;
use crate::record::{
    CHANGES, ChangeRecord, FUNCTIONS, FunctionRecord, TIMERS, TimerRecord, VersionConfig, VersionRecord,
};
use crate::registry::{Registry, no_function, version_id};
use crate::removed::RemovedFunction;
use crate::secrets::Secrets;
use crate::sharing::Sharing;
use crate::{changes, timers};
pub(crate) use code::{Code, Package};
use handover::Moved;
use moved_timers::MovedTimers;
use overlap::overlapped;
use ready::Requirement;
pub(crate) use ready::Warnings;
use rollback::{LAST_VARIABLES, NewVersion};
pub(crate) use source::SourceDeployment;
pub(crate) use warm_up::WarmUp;
use yunbase_base::error_code::ErrorCode;

/// Records of one kind per function, with a margin.
const RECORDS_MAX: usize = 1000;

/// Where the change log of an environment is now.
pub(crate) type PositionOf = Arc<dyn Fn(String) -> BoxFuture<'static, Result<String, Failure>> + Send + Sync>;

/// Deploys functions, and gets nodes ready for them.
#[derive(Clone)]
pub struct Deployer(Arc<Parts>);

/// What deploys need.
pub(crate) struct Parts {
    pub(crate) map: SharedMap,
    pub(crate) hosts: Hosts,
    pub(crate) store: SystemStore,
    pub(crate) registry: Registry,
    pub(crate) packages: Packages,
    pub(crate) engine: Engine,
    pub(crate) sharing: Sharing,
    pub(crate) secrets: Secrets,
    pub(crate) others: Arc<PeerClient>,
    pub(crate) position: PositionOf,
    pub(crate) clock: Arc<dyn Clock>,
}

/// A function to be deployed.
#[derive(Debug, Clone)]
pub(crate) struct Deployment {
    pub(crate) name: String,
    pub(crate) code: Code,
    pub(crate) config: VersionConfig,
    pub(crate) variables: BTreeMap<String, String>,
    /// Whether to replace the variables instead of merging.
    pub(crate) replaces_variables: bool,
    /// The live version that the caller knows; 0 = there is no such function.
    pub(crate) base: i64,
    pub(crate) force: bool,
}

/// A function and its live version.
#[derive(Clone)]
pub(crate) struct Live {
    pub(crate) function: FunctionRecord,
    pub(crate) version: VersionRecord,
}

/// A function's records before a change.
struct Before {
    function: Option<Kept<FunctionRecord>>,
    timers: BTreeMap<String, TimerRecord>,
    changes: BTreeMap<String, ChangeRecord>,
    paths: Vec<String>,
}

impl Deployer {
    pub(crate) fn new(parts: Parts) -> Self {
        Self(Arc::new(parts))
    }

    /// Activates new versions; returns them and any warnings. A dry run without versions asks only whether
    /// functions can run.
    pub(crate) async fn deploy(
        &self,
        scope: &Scope,
        deployments: Vec<Deployment>,
        by: &str,
        dry_run: bool,
    ) -> Result<(Vec<Live>, Warnings), Failure> {
        if dry_run && deployments.is_empty() {
            return Ok((Vec::new(), self.unable_to_run(scope).await?));
        }
        let mut names: Vec<&str> = deployments.iter().map(|one| one.name.as_str()).collect();
        names.sort_unstable();
        if names.is_empty() || names.len() > DEPLOYED_MAX || names.windows(2).any(|two| two[0] == two[1]) {
            return Err(refused(format!("a deploy must contain 1 to {DEPLOYED_MAX} functions, without duplicates")));
        }
        let mut owners = PathOwners::default();
        for Deployment { name, config, .. } in &deployments {
            owners.add(name, &config.http_paths)?;
        }
        let position = (self.0.position)(scope.env.clone()).await?;
        let moved = Box::pin(self.moved_triggers(scope, &deployments)).await?;
        let moved_timers = Box::pin(self.moved_timers(scope, &deployments)).await?;
        let mut commit = Changes::default();
        let (mut lives, mut added) = (Vec::new(), 0);
        let mut steps = Vec::new();
        for deployment in &deployments {
            steps.push(self.examine_upload(scope, deployment).boxed());
        }
        let mut uploads = overlapped(steps);
        for deployment in &deployments {
            let before = self.before(scope, &deployment.name).await?;
            self.check_base(scope, deployment, before.function.as_ref()).await?;
            added += usize::from(before.function.is_none());
            let upload = uploads.next().await.unwrap_or(Ok(None));
            let upload = upload.map_err(|failure| about(&deployment.name, failure))?;
            let package = match &deployment.code {
                Code::Made(package) => Some(package.clone()),
                Code::Live | Code::File { .. } => upload.map(|upload| upload.take(&mut commit)),
            };
            let live = self.version(scope, deployment, package, &before, by, &mut commit).await?;
            let replaced = before.function.as_ref().map_or(0, |kept| kept.record.version);
            let record = &live.version;
            commit.put(VERSIONS, &record.id, &NewVersion { record, replaced })?;
            commit.expect_none(VERSIONS, &live.version.id);
            self.put_live(scope, &live, &before, (&position, &moved, &moved_timers), &mut commit).await?;
            self.prune_versions(scope, &live, replaced, &mut commit).await?;
            lives.push(live);
        }
        if added > 0 {
            self.check_count(scope, added).await?;
        }
        let commit = (!dry_run).then_some((commit, moved_timers));
        let mut warnings = self.activate(scope, &lives, commit, Requirement::Loaded).await?;
        for Live { function, version } in &lives {
            // The versions are live, so a failure to search them must not fail the deploy.
            if let Ok(Some(library)) = self.0.packages.context_loser(&scope.env, version).await {
                warnings.texts.push(format!(
                    "function `{}` can run as the wrong user, because `{library}` mixes up calls that overlap; set its `concurrency` to 1",
                    function.name
                ));
            }
        }
        Ok((lives, warnings))
    }

    /// Sets and removes variables and secrets.
    pub(crate) async fn configure(
        &self,
        scope: &Scope,
        name: &str,
        variables: BTreeMap<String, String>,
        secrets: &BTreeMap<String, String>,
        removed: &[String],
    ) -> Result<Live, Failure> {
        let live = self.live(scope, name).await?;
        let (kept, version) = live.ok_or_else(|| no_function(name))?;
        let mut function = self.changed(&kept.record);
        for gone in removed {
            function.variables.remove(gone);
            function.secrets.remove(gone);
        }
        for (secret, value) in secrets {
            let closed = self.0.secrets.close(&scope.env, name, secret, value)?;
            function.variables.remove(secret);
            function.secrets.insert(secret.clone(), closed);
        }
        for (variable, value) in variables {
            function.secrets.remove(&variable);
            function.variables.insert(variable, value);
        }
        check_all_variables(&function)?;
        let mut commit = Changes::default();
        commit.expect_id(FUNCTIONS, name, &kept);
        commit.put(FUNCTIONS, name, &function)?;
        let live = Live { function, version };
        let commit = Some((commit, MovedTimers::new()));
        self.activate(scope, std::slice::from_ref(&live), commit, Requirement::Loaded).await?;
        Ok(live)
    }

    /// Removes a function with everything that belongs to it but its logs; `false` when there was none.
    pub(crate) async fn delete(&self, scope: &Scope, name: &str) -> Result<bool, Failure> {
        let before = self.before(scope, name).await?;
        let Some(kept) = &before.function else {
            return Ok(false);
        };
        self.check_handed_over(scope, name).await?;
        let mut commit = Changes::default();
        commit.expect_id(FUNCTIONS, name, kept);
        commit.remove(FUNCTIONS, name);
        RemovedFunction::remember(&kept.record, self.0.clock.now_unix_ms(), &mut commit)?;
        for version in self.versions(scope, name).await? {
            commit.remove(VERSIONS, &version.id);
        }
        before.timers.keys().for_each(|id| commit.remove(TIMERS, id));
        before.changes.keys().for_each(|id| commit.remove(CHANGES, id));
        before.paths.iter().for_each(|id| commit.remove(PATHS, id));
        if !self.0.store.commit(scope, commit).await? {
            return Err(conflict(name));
        }
        self.settle(scope, &[name.to_owned()]).await;
        Ok(true)
    }

    /// A function as it is, with its live version.
    pub(crate) async fn live(
        &self,
        scope: &Scope,
        name: &str,
    ) -> Result<Option<(Kept<FunctionRecord>, VersionRecord)>, Failure> {
        let store = &self.0.store;
        let Some(kept) = store.get::<FunctionRecord>(scope, FUNCTIONS, name).await? else {
            return Ok(None);
        };
        let id = version_id(name, kept.record.version);
        let version = store.get::<VersionRecord>(scope, VERSIONS, &id).await?;
        // Deleted between the two reads.
        Ok(version.map(|version| (kept, version.record)))
    }

    /// All functions of an environment.
    pub(crate) async fn list(&self, scope: &Scope) -> Result<Vec<Live>, Failure> {
        let functions: Vec<FunctionRecord> = self.all(scope, FUNCTIONS, doc! {}, &[]).await?;
        let versions = functions.into_iter().map(|function| async move {
            let id = version_id(&function.name, function.version);
            let version = self.0.store.get::<VersionRecord>(scope, VERSIONS, &id).await?;
            Ok::<_, Failure>(version.map(|version| Live { function, version: version.record }))
        });
        let lives = futures::future::try_join_all(versions).await?;
        Ok(lives.into_iter().flatten().collect())
    }

    /// The versions of a function, without their contents, the newest first.
    pub(crate) async fn versions(&self, scope: &Scope, name: &str) -> Result<Vec<VersionRecord>, Failure> {
        let of_function = doc! { "function": name };
        let mut versions: Vec<VersionRecord> =
            self.all(scope, VERSIONS, of_function, &["content", LAST_VARIABLES]).await?;
        versions.sort_by_key(|version| std::cmp::Reverse(version.number));
        Ok(versions)
    }

    async fn all<T: serde::de::DeserializeOwned>(
        &self,
        scope: &Scope,
        collection: &str,
        filter: bson::Document,
        without: &[&str],
    ) -> Result<Vec<T>, Failure> {
        let (mut records, mut after) = (Vec::new(), Vec::new());
        loop {
            let page = self.0.store.page(scope, collection, filter.clone(), without, after, RECORDS_MAX);
            let page = page.await?;
            records.extend(page.records);
            if page.next.is_empty() {
                return Ok(records);
            }
            after = page.next;
        }
    }

    async fn before(&self, scope: &Scope, name: &str) -> Result<Before, Failure> {
        check_name(name)?;
        let of_function = doc! { "function": name };
        let timers = self.all::<TimerRecord>(scope, TIMERS, of_function.clone(), &[]);
        let changes = self.all::<ChangeRecord>(scope, CHANGES, of_function.clone(), &[]);
        let paths = self.all::<PathRecord>(scope, PATHS, of_function, &[]);
        let function = self.0.store.get(scope, FUNCTIONS, name);
        let (function, timers, changes, paths) = futures::try_join!(function, timers, changes, paths)?;
        Ok(Before {
            function,
            timers: timers.into_iter().map(|one| (one.id.clone(), one)).collect(),
            changes: changes.into_iter().map(|one| (one.id.clone(), one)).collect(),
            paths: paths.into_iter().map(|one| one.path).collect(),
        })
    }

    /// Rejects a deployment whose base version is stale.
    async fn check_base(
        &self,
        scope: &Scope,
        deployment: &Deployment,
        live: Option<&Kept<FunctionRecord>>,
    ) -> Result<(), Failure> {
        let live = live.map_or(0, |live| live.record.version);
        if deployment.force || deployment.base == live {
            return Ok(());
        }
        let name = &deployment.name;
        let id = version_id(name, live);
        let version = self.0.store.get::<VersionRecord>(scope, VERSIONS, &id).await?;
        let by = version.map_or_else(String::new, |version| format!(", deployed by {}", version.record.created_by));
        let message = match live {
            0 => format!("function `{name}` was deleted concurrently; deploy it again"),
            live => format!(
                "function `{name}` is at version {live}{by}, but this deploy is based on version {}; review the changes, or force the deploy",
                deployment.base
            ),
        };
        Err(Failure::new(ErrorCode::FunctionConflict, message, Retry::Never))
    }

    async fn check_count(&self, scope: &Scope, added: usize) -> Result<(), Failure> {
        let there = self.all::<bson::Document>(scope, FUNCTIONS, doc! {}, &["variables", "secrets"]);
        if there.await?.len() + added > FUNCTIONS_MAX {
            return Err(refused(format!("an environment can have at most {FUNCTIONS_MAX} functions")));
        }
        Ok(())
    }

    /// Builds the version and function records of a deployment. Without a `package`, the live version's code stays.
    async fn version(
        &self,
        scope: &Scope,
        deployment: &Deployment,
        package: Option<Package>,
        before: &Before,
        by: &str,
        commit: &mut Changes,
    ) -> Result<Live, Failure> {
        let name = &deployment.name;
        let now_ms = self.0.clock.now_unix_ms();
        let mut function = match &before.function {
            Some(kept) => FunctionRecord { callers_limit: None, ..self.changed(&kept.record) },
            None => FunctionRecord {
                name: name.clone(),
                version: 0,
                next_version: 1,
                generation: new_generation(),
                variables: BTreeMap::new(),
                secrets: BTreeMap::new(),
                callers_limit: None,
                created_at_ms: now_ms,
                updated_at_ms: now_ms,
            },
        };
        if deployment.replaces_variables {
            function.variables.clear();
        }
        function.variables.extend(deployment.variables.clone());
        check_all_variables(&function)?;
        let live_id = version_id(name, function.version);
        let number = function.next_version;
        (function.version, function.next_version) = (number, number + 1);
        let mut version = match package {
            Some(package) => {
                let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
                VersionRecord {
                    id: String::new(),
                    function: name.clone(),
                    number,
                    digest: package.summary.digest,
                    size: signed(package.summary.bytes),
                    files: signed(package.summary.files),
                    package_bytes: signed(package.bytes),
                    content: package.content,
                    config: deployment.config.clone(),
                    created_at_ms: now_ms,
                    created_by: by.to_owned(),
                }
            }
            None => {
                let live = self.0.store.get::<VersionRecord>(scope, VERSIONS, &live_id).await?;
                let live = live.ok_or_else(|| {
                    refused(format!("function `{name}` does not exist yet; its first deploy requires a package"))
                })?;
                commit.expect_id(VERSIONS, &live_id, &live);
                live.record
            }
        };
        version.id = version_id(name, number);
        version.number = number;
        version.config = deployment.config.clone();
        version.created_at_ms = now_ms;
        version.created_by = by.to_owned();
        Ok(Live { function, version })
    }

    /// The record of a function that is about to change.
    fn changed(&self, function: &FunctionRecord) -> FunctionRecord {
        FunctionRecord { generation: new_generation(), updated_at_ms: self.0.clock.now_unix_ms(), ..function.clone() }
    }

    /// Adds a version's activation, timers, triggers and paths to `commit`. A new trigger starts at `position`, unless it has `moved`.
    /// The `moved_timers` are left to the commit.
    async fn put_live(
        &self,
        scope: &Scope,
        live: &Live,
        before: &Before,
        (position, moved, moved_timers): (&str, &Moved, &MovedTimers),
        commit: &mut Changes,
    ) -> Result<(), Failure> {
        let name = &live.function.name;
        match &before.function {
            Some(kept) => {
                commit.expect_id(FUNCTIONS, name, kept);
                self.retire(scope, &kept.record, commit).await?;
            }
            None => commit.expect_none(FUNCTIONS, name),
        }
        commit.put(FUNCTIONS, name, &live.function)?;
        let config = &live.version.config;
        let (mut timers, mut changes) = (before.timers.clone(), before.changes.clone());
        let now_ms = self.0.clock.now_unix_ms();
        for timer in &config.timers {
            let id = format!("{name}/{}", timer.name);
            let earlier = timers.remove(&id);
            if moved_timers.contains_key(&id) {
                continue;
            }
            let record = timers::record(name, timer, earlier.as_ref(), now_ms);
            if Some(&record) != earlier.as_ref() {
                commit.put(TIMERS, &record.id, &record)?;
            }
        }
        for trigger in &config.changes {
            let id = format!("{name}/{}", trigger.name);
            let earlier = changes.remove(&id);
            let record = changes::record(name, trigger, moved.get(&id).or(earlier.as_ref()), position);
            if Some(&record) == earlier.as_ref() {
                continue;
            }
            // The trigger may store the end of its handover at any moment, and this write would undo that.
            if let Some(open) = record.handover.as_ref().filter(|one| one.until.is_none() && !moved.contains_key(&id)) {
                return Err(handover::unfinished(&record, open));
            }
            commit.put(CHANGES, &id, &record)?;
        }
        timers.keys().for_each(|id| commit.remove(TIMERS, id));
        changes.keys().for_each(|id| commit.remove(CHANGES, id));
        let paths = config.http_paths.iter().map(|path| bare(path).to_owned());
        let paths: Vec<String> = paths.collect();
        for path in &paths {
            if before.paths.contains(path) {
                continue;
            }
            // `/a` and `/a/*` match the same requests.
            for form in [path.clone(), other_form(path)] {
                if before.paths.contains(&form) {
                    continue;
                }
                if let Some(taken) = self.0.store.get::<PathRecord>(scope, PATHS, &form).await? {
                    let other = taken.record.function;
                    return Err(refused(format!(
                        "the path `{form}` is already routed to function `{other}`; remove it from that function first"
                    )));
                }
                commit.expect_none(PATHS, &form);
            }
            let record = PathRecord { path: path.clone(), function: name.clone() };
            commit.put(PATHS, path, &record)?;
        }
        let gone = before.paths.iter().filter(|path| !paths.contains(path));
        gone.for_each(|path| commit.remove(PATHS, path));
        Ok(())
    }

    /// Adds the removal of excess versions to `commit`. Version `replaced` stays, so that the deploy can be rolled back.
    async fn prune_versions(
        &self,
        scope: &Scope,
        live: &Live,
        replaced: i64,
        commit: &mut Changes,
    ) -> Result<(), Failure> {
        let versions = self.versions(scope, &live.function.name).await?;
        let others = versions.iter().filter(|version| version.number != replaced);
        let old = others.skip(VERSIONS_MAX - 2);
        old.for_each(|version| commit.remove(VERSIONS, &version.id));
        Ok(())
    }

    /// Prepares every node, then activates the versions with `commit`; `None` is a dry run. Returns the warnings of nodes that are
    /// not ready.
    async fn activate(
        &self,
        scope: &Scope,
        lives: &[Live],
        commit: Option<(Changes, MovedTimers)>,
        requirement: Requirement,
    ) -> Result<Warnings, Failure> {
        let names: Vec<String> = lives.iter().map(|live| live.function.name.clone()).collect();
        let put = async {
            let warnings = self.prepare(scope, lives, requirement).await?;
            if let Some((commit, moved_timers)) = commit
                && !Box::pin(self.commit_moving(scope, commit, &moved_timers)).await?
            {
                return Err(conflict(&names.join("`, `")));
            }
            Ok(warnings)
        };
        let outcome = put.await;
        // Even if nothing was activated, to release the workers that were loaded for it.
        self.settle(scope, &names).await;
        outcome
    }
}

/// Distinguishes the workers of this attempt from all others. A counter based on the last commit would repeat: in the
/// attempt after a rejected one, in a concurrent deployment, and when a function is deleted and created again. Code that
/// never went live, or that was deleted, would then run.
pub(crate) fn new_generation() -> i64 {
    rand::random_range(1..=i64::MAX)
}

fn conflict(names: &str) -> Failure {
    let message = format!("`{names}` was modified concurrently; review the changes and retry");
    Failure::new(ErrorCode::FunctionConflict, message, Retry::Never)
}

fn about(name: &str, failure: Failure) -> Failure {
    let message = format!("function `{name}`: {}", failure.message);
    let function = RefusedFunction { name: name.to_owned(), fault: None };
    Failure::new(failure.code, message, failure.retry).with_kind(FailureKind::FunctionsRefused(vec![function]))
}

fn check_all_variables(function: &FunctionRecord) -> Result<(), Failure> {
    let variables = function.variables.iter();
    let all = variables.chain(&function.secrets).map(|(name, value)| (name, value.len()));
    check_variables(&function.name, all)
}

#[cfg(test)]
mod tests;
