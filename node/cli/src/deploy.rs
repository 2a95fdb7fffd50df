//! `yunbase deploy`: atomically deploys the cloud functions of a Mini Program or CloudBase project.
//!
//! Projects need no changes. The command reads `project.config.json` of the WeChat developer tools, `cloudbaserc.json`,
//! and each function's `config.json`. Settings that the cluster does not support are reported and do not block the
//! deployment.
//!
//! # Modules
//! | module | purpose |
//! |---|---|
//! | `project` | finds the functions in a folder |
//! | `settings` | reads a function's settings from the project files |
//! | `triggers` | reads a function's triggers from the project files |
//! | `lenient_json` | JSON with comments, trailing commas or a byte order mark |
//! | `placeholders` | `{{env.NAME}}` in `cloudbaserc.json` |
//! | `zipped` | functions supplied as zip files |
//! | `dependencies` | installs `node_modules` with npm for a function that has none |
//! | `asked`, `npmrc` | the parts of a function that are passed to npm |
//! | `npm` | runs npm |
//! | `package` | packs a function's folder into one file and uploads it |
//! | `plan` | compares the project with the live versions |
//! | `rollout` | executes the plan |
//! | `deployed` | the versions known to this project, so that other deployments are not silently overwritten |

mod asked;
mod dependencies;
mod deployed;
mod lenient_json;
mod npm;
mod npmrc;
mod package;
mod placeholders;
mod plan;
mod project;
mod rollout;
mod settings;
mod triggers;
mod zipped;

use std::path::PathBuf;

use clap::Args;

use crate::environment::EnvironmentArgs;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::output::{OutputArgs, Printed};

pub(super) use project::{Project, root_for_new};
pub(super) use rollout::{How, next_runs, roll_out};
pub(super) use zipped::check_name;

/// What the help says beside the flags.
const NOTES: &str = "\
Reads `cloudfunctionRoot` of project.config.json, `functionRoot` and `functions` of cloudbaserc.json, and config.json of each
function. Without such files, DIR is treated as the directory that contains the functions.

Examples:
  yunbase deploy --dry-run            validate and show what would change
  yunbase deploy --only pay           deploy one function
  yunbase deploy ./my-app --env prod";

/// Deploy the cloud functions of a project atomically.
#[derive(Debug, Args)]
#[command(after_help = NOTES)]
pub struct DeployCommand {
    /// Project directory
    #[arg(default_value = ".")]
    dir: PathBuf,
    /// Deploy only this function; may be repeated
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    #[command(flatten)]
    how: HowArgs,
    #[command(flatten)]
    target: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// Flags of everything that deploys.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct HowArgs {
    /// Validate everything and show what would change without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Overwrite versions that others have deployed since your last deploy
    #[arg(long)]
    force: bool,
}

impl From<HowArgs> for How {
    fn from(args: HowArgs) -> Self {
        Self {
            dry_run: args.dry_run,
            force: args.force,
        }
    }
}

impl DeployCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        let output = self.output;
        conclude(match self.carry_out().await {
            Ok(printed) => output.printed(printed),
            Err(error) => Err(error),
        })
    }

    pub(super) async fn carry_out(self) -> Result<Printed, CliError> {
        let project = Project::find(&self.dir)?.only(&self.only)?;
        let environment = self.target.resolve()?;
        let rows = roll_out(project, &environment, self.how.into()).await?;
        Ok(Printed::Rows(rows))
    }
}

#[cfg(test)]
mod tests;
