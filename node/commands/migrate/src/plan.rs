//! Works out all changes to a project, and the report, without writing anything.

use std::path::Path;

use yunbase_base::cluster::aliases::ALIASES_MAX;
use yunbase_cli::failure::CliError;

use crate::export::Export;
use crate::layout::{Kind, Layout};
use crate::report::{Changed, Domains, Finding, Report, Step, Task};
use crate::survey::{self, Survey};
use crate::tree::{Tree, child};
use crate::{before_upload, diff, install, project_file, views};

/// Returns the project with its staged changes. `findings` are those about the export.
pub(crate) fn plan(
    folder: &Path,
    options: &install::Options,
    export: &Export,
    dry_run: bool,
    mut findings: Vec<Finding>,
) -> Result<(Tree, Report), CliError> {
    let mut tree = Tree::open(folder)?;
    let layout = Layout::find(&tree)?;
    let installed = install::stage(&mut tree, &layout, options, &mut findings)?;
    if layout.kind == Kind::MiniProgram {
        views::stage(&mut tree, &layout, &mut findings)?;
    }
    if options.deploy_on_upload {
        before_upload::stage(&mut tree, &layout, options)?;
    }
    let path = child(&layout.project, project_file::NAME);
    if let Some(text) = &export.project_file {
        tree.stage(&path, text.clone())?;
    }
    // The names and the project file of a build belong to its sources.
    let mut survey = Survey::default();
    if !installed.is_built {
        let existing = tree.json(&path)?;
        survey = survey::run(&tree, &layout, &existing, !dry_run, &mut findings);
        survey.adjust(export, options, &existing, &mut findings);
        project_file::stage(&mut tree, &path, &survey)?;
    }
    if installed.names_environment {
        findings.retain(|finding| finding.task != Task::NameEnvironment);
    }
    if survey.environments.len() > ALIASES_MAX {
        let message = format!(
            "found {} old environment names, and an environment can have {ALIASES_MAX} aliases; keep only those that are in use",
            survey.environments.len()
        );
        findings.push(Finding::new(&path, None, "aliases", &message));
    }
    findings.sort();
    findings.dedup();
    let report = Report {
        dry_run,
        kind: layout.kind.name(),
        root: tree.display(layout.root()),
        changes: tree.changes.iter().map(Changed::of).collect(),
        diff: dry_run.then(|| diff::unified(&tree.changes)),
        configure: match installed.is_built {
            true => vec![Step {
                topic: "build",
                message: "This is a build of migrated sources, so it keeps its client. Run this command again after each build. Run `yunbase deploy` in the folder of the sources.".to_owned(),
            }],
            false => steps(&tree, &layout, &survey, &findings),
        },
        access: survey.access(&tree.json(&path)?),
        without_rules: survey.without_rules(&tree.json(&path)?),
        aliases: survey.environments,
        collections: survey.collections,
        imported: None,
        pulled: None,
        findings,
        domains: Domains::of(&options.urls),
    };
    Ok((tree, report))
}

fn push_step(appid: &str, survey: &Survey) -> String {
    let routes = survey.push_routes.iter();
    let routes = routes.map(|(kind, function)| match kind.as_str() {
        "*" => format!(" --route '*={function}'"),
        _ => format!(" --route {kind}={function}"),
    });
    let mut message = format!(
        "Route WeChat's message push with `yunbase auth wechat push set {appid} --token-file FILE --aes-key-file FILE{}`, enter the printed URL at WeChat, and remove the routes in the vendor's console.",
        routes.collect::<String>()
    );
    if survey
        .push_routes
        .keys()
        .any(|kind| kind.starts_with("xpay_"))
    {
        message += " Every xpay_* event, including xpay_refund_notify, needs a route to a function that returns {ErrCode: 0} when it has done its work.";
    }
    message
}

fn steps(tree: &Tree, layout: &Layout, survey: &Survey, findings: &[Finding]) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut add = |topic, message: String| steps.push(Step { topic, message });
    let unnamed = findings
        .iter()
        .filter(|it| it.task == Task::NameEnvironment);
    let problems = unnamed.map(|it| {
        let problem = it
            .message
            .rsplit_once("; ")
            .map_or("", |(problem, _)| problem);
        format!("{problem} ({}:{})", it.file, it.line.unwrap_or(1))
    });
    let problems: Vec<String> = problems.collect();
    if !problems.is_empty() {
        let message = format!(
            "Run this command again with `--env NAME`, the environment to which you deploy, because {}. Without it, every call fails if the name is not an alias, or if there is none and the cluster has a second environment.",
            problems.join(" and ")
        );
        add("environment", message);
    }
    let appid = layout.appid.as_deref().unwrap_or("APPID");
    let purpose = match survey.uses_openapi {
        true => {
            "Sign-in, cloud.openapi and open data need it; sign-in under `yunbase dev` does not"
        }
        false => "Sign-in needs it, except under `yunbase dev`",
    };
    add(
        "appSecret",
        format!(
            "Store the AppSecret with `yunbase auth wechat set {appid} --secret-file FILE`. {purpose}."
        ),
    );
    if survey.uses_payment {
        add("payment", "cloudPay needs your own merchant credentials; store them with `yunbase auth wechat pay set MCH_ID`, and set `public_url` so that payment notices arrive.".to_owned());
    }
    if !survey.push_routes.is_empty() {
        add("push", push_step(appid, survey));
    }
    add(
        "rules",
        format!(
            "Copy the access rules of collections and files, and the indexes, from the vendor's console into {}, or use --pull; a project folder does not contain them.",
            project_file::NAME
        ),
    );
    if !survey.variables.is_empty() {
        let names: Vec<&str> = survey.variables.iter().map(String::as_str).collect();
        let message = format!(
            "Functions read the environment variables {}. Copy those that are set in the vendor's console: secrets with `yunbase fn config FUNCTION --secret NAME`, and the others to `envVariables` in cloudbaserc.json.",
            names.join(", ")
        );
        add("variables", message);
    }
    let has_library_changes = tree
        .changes
        .iter()
        .any(|change| survey::is_library(&change.path));
    if has_library_changes {
        add("npm", "Run this command again after each npm build (构建 npm), which replaces the converted files in miniprogram_npm.".to_owned());
    }
    add(
        "deploy",
        format!(
            "Run `yunbase deploy` in {} to apply the aliases and collections and to deploy the functions.",
            tree.display(&layout.project)
        ),
    );
    steps
}
