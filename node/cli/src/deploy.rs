//! `yunbase deploy`: the cloud functions of a Mini Program or CloudBase project, all live at once or none.
//!
//! Projects are taken as they are: `project.config.json` of the WeChat developer tools, `cloudbaserc.json`, `config.json` of each
//! function. What they ask for and the cluster has not is said, and does not hold up the rest.
//!
//! # Map
//! | file | owns |
//! |---|---|
//! | `project` | finding the functions of a folder |
//! | `settings` | what a function is to be, from its members in the project's files |
//! | `triggers` | likewise what calls it |
//! | `lenient_json` | JSON as people write it: comments, commas too many, a byte order mark |
//! | `placeholders` | `{{env.NAME}}` in `cloudbaserc.json` |
//! | `zipped` | functions that come as zip files |
//! | `dependencies` | `node_modules` by npm, where a function has none |
//! | `asked`, `npmrc` | what npm gets to see of a function |
//! | `npm` | running it |
//! | `package` | a function's folder as one file, and its way into the cluster |
//! | `plan` | what differs from what is live |
//! | `rollout` | carrying that out |
//! | `deployed` | the versions that this project knows: those of others are not overwritten unseen |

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
