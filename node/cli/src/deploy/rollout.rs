//! Executes a deployment: packs and uploads the changed functions, then activates them atomically with one request.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use yunbase_client::ErrorKind;
use yunbase_client::functions::{DeployedFunction, FunctionInfo, Functions};
use yunbase_client::storage::Storage;

use super::dependencies::{cache, complete};
use super::deployed::{Deployed, conflict};
use super::package::{Package, Sent, check_main};
use super::plan::Change;
use super::project::{LocalFunction, Project};
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::moment::shown;

/// How to deploy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct How {
    /// Check everything, change nothing.
    pub(crate) dry_run: bool,
    /// Also over versions of others.
    pub(crate) force: bool,
}

/// What is to be done with one function.
struct Step {
    function: LocalFunction,
    package: Package,
    change: Change,
    /// Number of the live version; 0 = none.
    base: u64,
}

/// Deploys a project; answers with a row for each function, also for those that are left alone.
pub(crate) async fn roll_out(
    project: Project,
    environment: &Environment,
    how: How,
) -> Result<Vec<Value>, CliError> {
    environment.cluster.require_credentials()?;
    let client = environment.builder().connect_lazily()?;
    let (functions, storage) = (client.functions(), client.storage());
    project
        .notes
        .iter()
        .for_each(|note| eprintln!("note: {note}"));
    let live = by_name(functions.list().await?);
    let mut deployed = Deployed::load(&project.folder, environment)?;
    let mut steps = Vec::new();
    for function in project.functions {
        steps.push(step(function, &live, &deployed, how).await?);
    }
    let due: Vec<&Step> = steps
        .iter()
        .filter(|step| step.change != Change::None)
        .collect();
    let mut answered = BTreeMap::new();
    if !due.is_empty() {
        let verb = if how.dry_run { "checking" } else { "deploying" };
        let (count, all) = (due.len(), steps.len());
        eprintln!(
            "{verb} {count} of {all} functions: {}",
            environment.describe()
        );
        let mut sent = Vec::new();
        let told = deploy(&due, how, &functions, &storage, &mut sent).await;
        // Where the outcome is unknown, the cluster may be reading them now.
        let is_over = told
            .as_ref()
            .map_or_else(|error| !error.is_unknown, |_| how.dry_run);
        if is_over {
            for sent in sent {
                sent.discard(&storage).await;
            }
        }
        answered = by_name(told.map_err(|failed| failed.error)?);
    }
    let rows = rows(&steps, &live, &answered);
    if !how.dry_run {
        let current = |step: &Step| {
            answered
                .get(&step.function.name)
                .or_else(|| live.get(&step.function.name))
                .cloned()
        };
        deployed.note(&steps.iter().filter_map(current).collect::<Vec<_>>())?;
    }
    Ok(rows)
}

fn by_name(functions: Vec<FunctionInfo>) -> BTreeMap<String, FunctionInfo> {
    functions
        .into_iter()
        .map(|function| (function.name.clone(), function))
        .collect()
}

async fn step(
    function: LocalFunction,
    live: &BTreeMap<String, FunctionInfo>,
    deployed: &Deployed,
    how: How,
) -> Result<Step, CliError> {
    check_main(&function)?;
    let source = complete(&function, &cache(), "npm").await?;
    let package = Package::of(&function.name, source, function.settings.ignored.clone()).await?;
    let live = live.get(&function.name);
    let settings = &function.settings;
    let change = Change::between(
        &package.summary.digest,
        &settings.config,
        &settings.variables,
        live,
    );
    let version = live.and_then(|live| live.version.as_ref());
    if let Some(version) = version
        && change != Change::None
        && !how.force
        && deployed.is_overtaken(&function.name, version)
    {
        return Err(CliError::new(
            Exit::Conflict,
            conflict(&function.name, version),
        ));
    }
    Ok(Step {
        base: version.map_or(0, |version| version.number),
        function,
        package,
        change,
    })
}

/// Why a deploy failed.
struct Failed {
    error: CliError,
    /// It may have taken effect.
    is_unknown: bool,
}

impl From<CliError> for Failed {
    fn from(error: CliError) -> Self {
        Self {
            error,
            is_unknown: false,
        }
    }
}

/// Sends packages of other code than what is live, notes them in `all_sent`, and makes everything live.
async fn deploy(
    steps: &[&Step],
    how: How,
    functions: &Functions,
    storage: &Storage,
    all_sent: &mut Vec<Sent>,
) -> Result<Vec<FunctionInfo>, Failed> {
    let mut asked = Vec::new();
    for step in steps {
        let mut request = request(step, how);
        if matches!(step.change, Change::New | Change::Code) {
            let sent = step.package.send(storage).await?;
            let summary = &step.package.summary;
            eprintln!(
                "{}: {} files, {} bytes, of which {} were uploaded",
                step.function.name, summary.files, summary.bytes, sent.sent_bytes
            );
            request.package_path.clone_from(&sent.path);
            request.package_version.clone_from(&sent.version);
            all_sent.push(sent);
        }
        asked.push(request);
    }
    match functions.deploy(asked, how.dry_run).await {
        Ok(told) => {
            told.warnings
                .iter()
                .for_each(|warning| eprintln!("warning: {warning}"));
            Ok(told.functions)
        }
        Err(error) => Err(Failed {
            is_unknown: error.is_unknown(),
            error: explained(error, steps, functions).await,
        }),
    }
}

/// What is asked for a function whose code stays.
fn request(step: &Step, how: How) -> DeployedFunction {
    let settings = &step.function.settings;
    DeployedFunction {
        name: step.function.name.clone(),
        package_path: String::new(),
        package_version: String::new(),
        config: Some(settings.config.clone()),
        variables: settings.variables.clone().into_iter().collect(),
        // Variables may also be set by `yunbase fn config`; the project does not know them all.
        replaces_variables: false,
        base: step.base,
        force: how.force,
    }
}

/// A refusal because somebody was faster says who that was.
async fn explained(
    error: yunbase_client::Error,
    steps: &[&Step],
    functions: &Functions,
) -> CliError {
    if error.is_unknown() {
        let message =
            format!("{error}; deploy again (functions that are already live are not affected)");
        return CliError::new(CliError::from(error).exit, message);
    }
    if error.kind() == ErrorKind::Refused
        && let Ok(live) = functions.list().await
    {
        let live = by_name(live);
        let overtaken = steps.iter().find_map(|step| {
            let version = live.get(&step.function.name)?.version.as_ref()?;
            (version.number != step.base).then(|| conflict(&step.function.name, version))
        });
        if let Some(message) = overtaken {
            return CliError::new(Exit::Conflict, message);
        }
    }
    error.into()
}

fn rows(
    steps: &[Step],
    live: &BTreeMap<String, FunctionInfo>,
    answered: &BTreeMap<String, FunctionInfo>,
) -> Vec<Value> {
    let row = |name: &str, change: &str, function: Option<&FunctionInfo>| {
        let version = function.and_then(|function| function.version.as_ref());
        json!({
            "function": name, "change": change, "version": version.map(|version| version.number),
            "next_runs": version.map(|version| next_runs(version, 3)).unwrap_or_default(),
        })
    };
    let here = steps.iter().map(|step| {
        let name = &step.function.name;
        row(
            name,
            step.change.shown(),
            answered.get(name).or_else(|| live.get(name)),
        )
    });
    let is_here = |name: &String| steps.iter().any(|step| step.function.name == *name);
    let elsewhere = live.iter().filter(|(name, _)| !is_here(name));
    here.chain(elsewhere.map(|(name, function)| row(name, "left alone", Some(function))))
        .collect()
}

/// The next times at which timers call a version, at most `count`.
pub(crate) fn next_runs(
    version: &yunbase_client::functions::FunctionVersion,
    count: usize,
) -> Vec<String> {
    let timers = version.config.iter().flat_map(|config| &config.timers);
    let mut times: Vec<i64> = timers
        .flat_map(|timer| timer.next_ms.iter().copied())
        .collect();
    times.sort_unstable();
    times.into_iter().take(count).map(shown).collect()
}
