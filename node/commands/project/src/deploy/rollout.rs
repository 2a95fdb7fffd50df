//! Executes a deployment: packs and uploads the changed functions, applies the project file, then activates the functions
//! atomically. Everything is checked before anything is changed.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use yunbase_base::functions::limits::DEPLOYED_MAX;
use yunbase_client::Client;
use yunbase_client::functions::{DeployedFunction, FunctionInfo, FunctionVersion};

use super::activation::{Activation, Due};
use super::broken::{self, Broken};
use super::deployed::{Deployed, conflict, take_turn};
use super::guard::Guard;
use super::installer::{Installer, Target};
use super::left_behind;
use super::package::{Package, Sent};
use super::package_cache::cache;
use super::plan::Change;
use super::policy::{PolicyPlan, add_callers, note_undeclared_optional};
use super::project::{LocalFunction, Project};
use super::schema::Schema;
use super::unchanged::{Code, code_of};
use super::unknown_names;
use crate::functions::printable;
use crate::table::{NO_NODE_RUNS, word};
use yunbase_cli::environment::Environment;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::moment::shown;
use yunbase_cli::output::{print_note, print_warning};
use yunbase_cli::{say, sayln};

/// Time that a request gets for each function of a large project: a node unpacks and loads them one after another.
const TIME_PER_FUNCTION: Duration = Duration::from_secs(15);
/// Small packages that are uploaded at a time, so that they share the cluster's waits for its disks.
const UPLOADS_MAX: usize = 20;
/// A larger package is uploaded before the next is packed, because that one may have the same dependencies and need not send them.
const SMALL_PACKAGE_BYTES_MAX: u64 = 256 << 10;
/// How long a deploy without changes waits to learn whether functions can run.
const RUN_CHECK_MAX: Duration = Duration::from_secs(5);

/// How to deploy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct How {
    /// Check everything, change nothing.
    pub(crate) dry_run: bool,
    /// Also over versions of others.
    pub(crate) force: bool,
    /// Leave out the functions that cannot be deployed.
    pub(crate) skip_broken: bool,
}

/// What is to be done with one function.
struct Step {
    name: String,
    change: Change,
}

/// One deploy.
struct Rollout<'a> {
    environment: &'a Environment,
    client: Client,
    how: How,
    guard: &'a mut Guard,
    /// `None` without a project file.
    schema: Option<Schema>,
    policy: PolicyPlan,
    live: BTreeMap<String, FunctionInfo>,
    steps: Vec<Step>,
    activation: Activation,
    /// Packages that wait to be uploaded together, each with the position of its function in `activation.due`.
    unsent: Vec<(usize, Package)>,
    /// Uploaded packages that no version has taken over, by function.
    sent: BTreeMap<String, Sent>,
    /// The cluster's warnings.
    warnings: Vec<String>,
    no_node_runs: bool,
}

/// Deploys a project; answers with a row for each function, also for those that are left alone. With a project file there
/// is also one for each collection, index, rule and alias.
pub(crate) async fn roll_out(project: Project, environment: &Environment, how: How) -> Result<Vec<Value>, CliError> {
    project.check_target(environment)?;
    let _turn = take_turn(&project.folder, environment, false).await;
    Ok(Box::pin(roll_out_with(project, environment, how, &mut Guard::default())).await?.0)
}

/// Likewise, but changes only what `guard` admits. Also answers with the functions that were skipped.
pub(super) async fn roll_out_with(
    project: Project,
    environment: &Environment,
    how: How,
    guard: &mut Guard,
) -> Result<(Vec<Value>, Vec<Broken>), CliError> {
    environment.cluster.require_credentials()?;
    let client = environment.builder().connect_lazily()?;
    for note in &project.notes {
        print_note(format_args!("{}", printable(note)));
    }
    let mut deployed = Deployed::load(&project.folder, environment)?;
    let deadline = TIME_PER_FUNCTION * project.functions.len().min(DEPLOYED_MAX) as u32;
    let patient = client.with_deadline(deadline.max(environment.deadline()));
    let live = by_name(client.functions().list().await?);
    unknown_names::note_functions(&project, &live);
    left_behind::refuse(&project, &live, &environment.env)?;
    unknown_names::note_collections(&project, &client).await;
    let mut rollout = Rollout {
        live,
        schema: match &project.file {
            Some(file) => Some(Box::pin(Schema::plan(file, &client, environment, guard)).await?),
            None => None,
        },
        policy: Box::pin(PolicyPlan::of(&project, environment, guard)).await?,
        activation: Activation {
            functions: patient.functions(),
            skips_broken: how.skip_broken,
            due: Vec::new(),
            broken: project.broken,
            is_unknown: false,
        },
        environment,
        client,
        how,
        guard,
        steps: Vec::new(),
        unsent: Vec::new(),
        sent: BTreeMap::new(),
        warnings: Vec::new(),
        no_node_runs: false,
    };
    let outcome = Box::pin(rollout.run(project.functions, &deployed)).await;
    // Where the outcome is unknown, the cluster may be reading them now.
    if !rollout.activation.is_unknown {
        for sent in std::mem::take(&mut rollout.sent).into_values() {
            sent.discard(&rollout.client.storage()).await;
        }
    }
    outcome?;
    if !rollout.guard.is_on() {
        broken::warn(&rollout.activation.broken);
    }
    if !how.dry_run && !rollout.guard.is_throwaway {
        let steps = rollout.steps.iter();
        let current = steps.filter_map(|step| rollout.live.get(&step.name).cloned());
        // The deploy has succeeded, even if the project's folder is read-only.
        if let Err(error) = deployed.note(&current.collect::<Vec<_>>()) {
            print_warning(say!(
                "{error}; the next deploy cannot detect changes made by others",
                "{error}；下次部署将无法发现他人的改动"
            ));
        }
    }
    if let Some(schema) = rollout.schema.as_ref().filter(|_| !how.dry_run) {
        Box::pin(schema.complete(&rollout.client, environment)).await?;
    }
    // Last, so that no other message hides them.
    for warning in &rollout.warnings {
        print_warning(format_args!("{warning}"));
    }
    Ok((rollout.rows(), rollout.activation.broken))
}

impl Rollout<'_> {
    async fn run(&mut self, functions: Vec<LocalFunction>, deployed: &Deployed) -> Result<(), CliError> {
        let target = Target::Of(self.environment);
        let mut installer = Installer::new(cache(), super::npm::PROGRAM, target);
        for function in functions {
            match code_of(&function, self.live.get(&function.name), &mut installer).await {
                Ok(code) => Box::pin(self.add(function, code, deployed)).await?,
                Err(error) => {
                    let broken = Broken::new(&function.name, &function.folder, error);
                    self.activation.broken.push(broken);
                }
            }
        }
        drop(installer);
        Box::pin(self.send()).await?;
        self.guard.store()?;
        // A trigger moves only within one request, so the functions that exchange them go into the first batch.
        let live = &self.live;
        self.activation.due.sort_by_cached_key(|Due { request, .. }| {
            !left_behind::changes_triggers(request.config.as_ref(), live.get(&request.name))
        });
        self.announce();
        let changes_schema = self.schema.iter().flat_map(Schema::changes).chain(self.policy.change()).next().is_some();
        let mut deferred = Vec::new();
        // One atomic request checks its functions itself; anything more needs a check beforehand.
        if !self.how.dry_run && (changes_schema || self.activation.is_split()) {
            // The watcher goes on without a broken function, and a first deploy has no live one to protect.
            if !(self.guard.is_on() && self.live.is_empty()) {
                self.activation.submit(true).await?;
            }
            self.refuse_broken()?;
            if let Some(schema) = &self.schema {
                schema.apply(&self.client, self.environment).await?;
            }
            let due = self.activation.due.iter().map(|due| due.request.name.as_str());
            let replaced = Vec::from_iter(due.filter(|name| self.live.contains_key(*name)));
            deferred = self.policy.apply(self.environment, &replaced, &self.activation.broken).await?;
        }
        let mut answer = self.activation.submit(self.how.dry_run).await?;
        self.refuse_broken()?;
        Box::pin(add_callers(deferred, self.environment, &self.activation.broken)).await?;
        if self.activation.due.is_empty() && !self.steps.is_empty() {
            // Its answer has only warnings, so a failure does not stop the deploy.
            let asked = Box::pin(self.activation.functions.deploy(Vec::new(), true));
            if let Ok(Ok(checked)) = tokio::time::timeout(RUN_CHECK_MAX, asked).await {
                (answer.warnings, answer.no_node_runs) = (checked.warnings, checked.no_node_runs);
            }
        }
        self.warnings = answer.warnings;
        self.no_node_runs = answer.no_node_runs == Some(true);
        for function in answer.functions {
            if !self.how.dry_run {
                self.sent.remove(&function.name);
            }
            self.live.insert(function.name.clone(), function);
        }
        Ok(())
    }

    /// Compares a function with its live version, and uploads its code if that differs.
    async fn add(&mut self, function: LocalFunction, code: Code, deployed: &Deployed) -> Result<(), CliError> {
        let LocalFunction { name, folder, mut settings } = function;
        let live = self.live.get(&name);
        if let Some(live) = live {
            note_undeclared_optional(&name, &settings.variables, &live.variables);
        }
        let digest = &code.digest;
        if !self.guard.admits_function(&name, digest, &mut settings, live, deployed) {
            return Ok(());
        }
        let change = Change::between(digest, &settings.config, &settings.variables, live);
        self.steps.push(Step { name: name.clone(), change });
        if change == Change::None {
            return Ok(());
        }
        let version = live.and_then(|live| live.version.as_ref());
        if let Some(version) = version
            && !self.how.force
            && !self.guard.is_on()
            && deployed.is_overtaken(&name, version)
        {
            return Err(CliError::new(Exit::Conflict, conflict(&name, version)));
        }
        let request = DeployedFunction {
            name,
            package_path: String::new(),
            package_version: String::new(),
            config: Some(settings.config),
            variables: settings.variables.into_iter().collect(),
            // Variables may also be set by `yunbase fn config`; the project does not know them all.
            replaces_variables: false,
            base: version.map_or(0, |version| version.number),
            force: self.how.force,
        };
        let position = self.activation.due.len();
        self.activation.due.push(Due { request, folder });
        if let Some(package) = code.package.filter(|_| change != Change::Settings) {
            let is_large = package.summary.bytes > SMALL_PACKAGE_BYTES_MAX;
            self.unsent.push((position, package));
            if is_large || self.unsent.len() == UPLOADS_MAX {
                Box::pin(self.send()).await?;
            }
        }
        Ok(())
    }

    /// Uploads the waiting packages at the same time. After a failure, those that have arrived are still recorded.
    async fn send(&mut self) -> Result<(), CliError> {
        let (unsent, storage) = (std::mem::take(&mut self.unsent), self.client.storage());
        let mut uploads = Vec::new();
        for (position, package) in &unsent {
            uploads.push(package.send(&self.activation.due[*position].request.name, &storage));
        }
        let uploaded = futures::future::join_all(uploads).await;
        let mut outcome = Ok(());
        for ((position, _), sent) in unsent.iter().zip(uploaded) {
            let request = &mut self.activation.due[*position].request;
            match sent {
                Ok(sent) => {
                    request.package_path.clone_from(&sent.path);
                    request.package_version.clone_from(&sent.version);
                    self.sent.insert(request.name.clone(), sent);
                }
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    fn announce(&self) {
        let due = || self.steps.iter().filter(|step| step.change != Change::None);
        let target = self.environment.describe();
        if self.schema.is_some() || self.policy.change().is_some() {
            let functions = due().map(|step| {
                say!("deploy function {} ({})", "部署云函数 {}（{}）", step.name, word(step.change.shown()))
            });
            let changes = self.schema.iter().flat_map(Schema::changes).chain(self.policy.change());
            let mut lines: Vec<String> = changes.map(printable).chain(functions).collect();
            if lines.is_empty() {
                lines.push(say!("nothing to change", "无需改动"));
            }
            sayln!("plan for {target}:\n  {}", "{target}的部署计划：\n  {}", lines.join("\n  "));
        } else if due().next().is_some() {
            let verb =
                if self.how.dry_run { say!("checking", "正在检查") } else { say!("deploying", "正在部署") };
            let (count, all) = (due().count(), self.steps.len() + self.activation.broken.len());
            sayln!("{verb} {count} of {all} functions: {target}", "{verb} {all} 个云函数中的 {count} 个：{target}");
        }
        if self.activation.is_split() {
            print_note(say!(
                "too many functions for one atomic deploy; all are checked first, then activated in batches",
                "云函数太多，无法一次性原子部署；将先全部检查，再分批生效"
            ));
        }
    }

    /// Fails for broken functions, unless they are to be skipped and there is something else to deploy.
    fn refuse_broken(&mut self) -> Result<(), CliError> {
        let broken = &mut self.activation.broken;
        broken.sort_by(|one, other| one.name.cmp(&other.name));
        self.steps.retain(|step| broken.iter().all(|one| one.name != step.name));
        let has_rest = !self.steps.is_empty() || self.schema.is_some() || self.guard.is_on();
        match self.how.skip_broken && has_rest {
            true => Ok(()),
            false => broken::refuse(broken, has_rest),
        }
    }

    fn rows(&mut self) -> Vec<Value> {
        let steps = self.steps.iter().map(|step| (&step.name, step.change.shown()));
        let skipped = self.activation.broken.iter().map(|one| (&one.name, "skipped"));
        let mut changes: Vec<_> = steps.chain(skipped).collect();
        for name in self.live.keys() {
            if changes.iter().all(|(other, _)| *other != name) {
                changes.push((name, "left alone"));
            }
        }
        let has_file = self.schema.is_some();
        let mut rows = self.schema.take().map_or_else(Vec::new, |schema| schema.rows);
        rows.extend(self.policy.row.take().filter(|_| has_file));
        for (name, change) in changes {
            let version = self.live.get(name).and_then(|live| live.version.as_ref());
            let mut row = json!({
                "function": name, "change": change, "version": version.map(|version| version.number),
                "next_runs": version.map(|version| next_runs(version, 3)).unwrap_or_default(),
            });
            if self.no_node_runs {
                row["warning"] = json!(NO_NODE_RUNS);
            }
            if has_file {
                (row["kind"], row["name"]) = (json!("function"), json!(name));
            }
            rows.push(row);
        }
        rows
    }
}

pub(super) fn by_name(functions: Vec<FunctionInfo>) -> BTreeMap<String, FunctionInfo> {
    functions.into_iter().map(|function| (function.name.clone(), function)).collect()
}

/// The next times at which timers call a version, at most `count`.
pub(crate) fn next_runs(version: &FunctionVersion, count: usize) -> Vec<String> {
    let timers = version.config.iter().flat_map(|config| &config.timers);
    let mut times: Vec<i64> = timers.flat_map(|timer| timer.next_ms.iter().copied()).collect();
    times.sort_unstable();
    times.into_iter().take(count).map(shown).collect()
}
