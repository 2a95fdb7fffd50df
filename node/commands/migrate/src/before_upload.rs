//! `--deploy-on-upload`: sets the command that WeChat DevTools runs before it uploads the app.

use yunbase_cli::failure::CliError;
use yunbase_cli::output::shell;
use yunbase_cli::project_edit;

use crate::install::Options;
use crate::layout::{Layout, PROJECT_CONFIG};
use crate::server::ServerUrl;
use crate::tree::{Tree, child, relative};

/// Appends the deploy to the project's own command, if it has one. A command that already deploys is kept.
pub(crate) fn stage(tree: &mut Tree, layout: &Layout, options: &Options) -> Result<(), CliError> {
    let path = child(&layout.app_project, PROJECT_CONFIG);
    let refused = |why: &str| CliError::usage(format!("--deploy-on-upload: {} {why}", tree.display(&path)));
    let env = options.env.as_ref().ok_or_else(|| {
        CliError::usage("--deploy-on-upload requires --env, which names the environment to deploy to")
    })?;
    let text = tree.current(&path)?;
    let text = text.ok_or_else(|| refused("does not exist; open the project in WeChat DevTools first"))?;
    let config = tree.json(&path)?;
    let own = config["scripts"]["beforeUpload"].as_str().unwrap_or_default().trim();
    if own.contains("yunbase deploy") {
        return Ok(());
    }
    // URLs and names of environments have no characters that separate commands.
    let urls: Vec<String> = options.urls.iter().map(ServerUrl::http).collect();
    let mut deploy = format!("yunbase deploy --target {} --env {env}", urls.join(","));
    if layout.app_project != layout.project {
        deploy = format!("{deploy} {}", shell::word(relative(&layout.app_project, &layout.project)));
    }
    let command = if own.is_empty() { deploy } else { format!("{own} && {deploy}") };
    let changed = project_edit::set(&text, &["scripts", "beforeUpload"], Some(&command.into()));
    let changed = changed.ok_or_else(|| refused("must be an object in which `scripts` is an object"))?;
    tree.stage(&path, changed)
}
