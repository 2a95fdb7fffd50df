//! `yunbase deploy --check`: lists the differences between a project and an environment, in both directions, and changes nothing.

use serde_json::{Value, json};
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;

use super::broken::{self, Broken};
use super::installer::{Installer, Target};
use super::package_cache::cache;
use super::plan::Change;
use super::policy;
use super::project::Project;
use super::rollout::by_name;
use super::schema::{LEFT_ALONE, NEW, Schema, UNCHANGED};
use super::unchanged::code_of;

/// A row for each difference.
pub(super) async fn differences(mut project: Project, environment: &Environment) -> Result<Vec<Value>, CliError> {
    project.check_target(environment)?;
    environment.cluster.require_credentials()?;
    let client = environment.builder().connect_lazily()?;
    let mut rows = Vec::new();
    // `change` is what a deploy would report.
    let mut add = |kind: &str, name: &str, change: &str| {
        let difference = match change {
            UNCHANGED => return,
            NEW => "only in the project",
            LEFT_ALONE => "only in the cluster",
            _ => "differs",
        };
        rows.push(json!({ "kind": kind, "name": name, "difference": difference }));
    };
    for row in Box::pin(Schema::check(project.file.get_or_insert_default(), &client, environment)).await? {
        let [kind, name, change] = ["kind", "name", "change"].map(|member| row[member].as_str().unwrap_or_default());
        add(kind, name, change);
    }
    for (name, change) in Box::pin(policy::check(&project, environment)).await? {
        add("policy", &name, change);
    }
    let live = by_name(client.functions().list().await?);
    let mut installer = Installer::new(cache(), super::npm::PROGRAM, Target::Of(environment));
    for function in &project.functions {
        let (name, settings) = (&function.name, &function.settings);
        let live = live.get(name);
        match code_of(function, live, &mut installer).await {
            Ok(code) => {
                let change = Change::between(&code.digest, &settings.config, &settings.variables, live);
                add(if change == Change::Settings { "settings of" } else { "function" }, name, change.shown());
            }
            Err(error) => project.broken.push(Broken::new(name, &function.folder, error)),
        }
        let mut variables: Vec<&String> = live.iter().flat_map(|live| live.variables.keys()).collect();
        variables.sort();
        for variable in variables.into_iter().filter(|variable| !settings.variables.contains_key(*variable)) {
            add("variable", &format!("{name}/{variable}"), LEFT_ALONE);
        }
    }
    broken::refuse(&project.broken, false)?;
    for name in live.keys().filter(|name| !project.has(name) && !project.others.contains(name)) {
        add("function", name, LEFT_ALONE);
    }
    Ok(rows)
}
