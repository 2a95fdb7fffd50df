//! `yunbase deploy`: deploys the cloud functions of a Mini Program or CloudBase project, with the rest of the back end
//! that its `yunbase.json` declares.
//!
//! Projects need no changes. The command reads `project.config.json` of the WeChat developer tools, `cloudbaserc.json`,
//! and each function's `config.json`. Settings that the cluster does not support are reported and do not block the
//! deployment.
//!
//! # Modules
//! | module | purpose |
//! |---|---|
//! | `project` | finds the functions in a folder, also for `yunbase migrate` |
//! | `entry_module` | the encoding and the exports of a function's first script |
//! | `settings`, `triggers` | read a function's settings and triggers from the project files |
//! | `cloudbaserc`, `placeholders` | the vendor's configuration file, and `{{env.NAME}}` in the project's files |
//! | `dotenv` | reads `.env` files |
//! | `project_file`, `schema` | read `yunbase.json`; plan and apply it |
//! | `early_rules` | applies the rules ahead of an import, for `yunbase migrate` |
//! | `resource` | lists and sets forms, push routes, services, AI providers and openapi methods |
//! | `check` | lists the differences between the project and an environment |
//! | `policy` | plans and applies the policy and the functions' `callers` |
//! | `function_entries` | check and apply the member `functions` of `yunbase.json` |
//! | `lenient_json` | reads the project's JSON files |
//! | `zipped` | functions supplied as zip files |
//! | `dependencies`, `package_cache` | add the packages that a function lacks, and keep them between deploys |
//! | `linked` | adds the packages that a function takes from its project |
//! | `installer` | provides one installation to all functions of a deploy that need it |
//! | `without_links` | adds packages to a function on Windows |
//! | `platform` | the platform for which npm installs |
//! | `npm_input`, `npmrc` | the parts of a function that are passed to npm |
//! | `npm` | runs npm |
//! | `package` | packs a function's folder into one file and uploads it |
//! | `plan` | compares the project with the live versions |
//! | `rollout`, `activation` | execute the plan |
//! | `left_behind` | refuses to leave the triggers of removed functions running |
//! | `broken` | reports the functions that cannot be deployed |
//! | `deployed` | the versions known to this project, so that other deployments are not silently overwritten |
//! | `saves` | deploys what a save has changed, for `yunbase dev` |
//! | `guard` | keeps a save from replacing changes made elsewhere |
//! | `stand_in` | answers for a function that does not load |
//! | `upload` | runs the project's `miniprogram-ci` |

mod activation;
mod broken;
mod check;
mod cloudbaserc;
mod dependencies;
mod deployed;
mod dotenv;
mod early_rules;
mod entry_module;
mod function_entries;
mod guard;
mod installer;
mod left_behind;
mod lenient_json;
mod linked;
mod npm;
mod npm_input;
mod npmrc;
mod package;
mod package_cache;
mod placeholders;
mod plan;
mod platform;
mod policy;
mod project;
mod project_file;
mod resource;
mod rollout;
mod saves;
mod schema;
mod seed_file;
mod settings;
mod stand_in;
mod triggers;
mod unchanged;
mod unknown_names;
mod upload;
mod without_links;
mod zipped;

use std::path::PathBuf;

use clap::Args;

pub(crate) use self::npm::PROGRAM as NPM;
use self::upload::{Upload, UploadArgs};
use yunbase_cli::dev_layout::Layout;
use yunbase_cli::environment::EnvironmentArgs;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::language::Language;
use yunbase_cli::output::{OutputArgs, Printed};
use yunbase_cli::{say, sayln};

pub use early_rules::set_early_rules;
pub use project::outline;
pub(super) use project::{Project, root_for_new};
pub(super) use project_file::PROJECT_FILE;
pub use project_file::{PROJECT_SCHEMA, PROJECT_SCHEMA_FILE};
pub(super) use rollout::{How, next_runs, roll_out};
pub(super) use saves::{Places, Saves, Touched};
pub(super) use seed_file::SeedFile;
pub(super) use zipped::check_name;

/// What the help says beside the flags.
const NOTES: &str = "\
Reads `cloudfunctionRoot` of project.config.json, cloudbaserc.json, and config.json of each function. Without such files,
DIR is treated as the directory that contains the functions. What yunbase.json declares is applied too; what it does not
mention is left alone.

Examples:
  yunbase deploy --dry-run            validate and show what would change
  yunbase deploy --check --env prod   list the differences between the project and prod
  yunbase deploy --only pay           deploy one function
  yunbase deploy --skip-broken        deploy all functions that can be loaded
  yunbase deploy ./my-app --env prod --upload --upload-version 1.4.0 --upload-key private.key";

/// Deploy the functions, collections, indexes and rules of a project.
#[derive(Debug, Args)]
#[command(after_help = NOTES)]
pub struct DeployCommand {
    /// Project directory [default: the project that the current directory is in]
    dir: Option<PathBuf>,
    /// Deploy only this function, and no collections, indexes or rules; may be repeated
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// List the differences between the project and the environment without changing anything; exits with 1 if there are any
    #[arg(long, conflicts_with_all = ["only", "dry_run", "force", "skip_broken", "upload", "preview"])]
    check: bool,
    #[command(flatten)]
    how: HowArgs,
    #[command(flatten)]
    upload: UploadArgs,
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
    /// Leave out the functions that cannot be installed, packed or loaded, and deploy the rest
    #[arg(long)]
    skip_broken: bool,
}

impl From<HowArgs> for How {
    fn from(args: HowArgs) -> Self {
        Self { dry_run: args.dry_run, force: args.force, skip_broken: args.skip_broken }
    }
}

impl DeployCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        Language::select(self.output.output);
        if self.check {
            return conclude(Box::pin(self.compare()).await);
        }
        let deployed = async {
            let (printed, upload) = self.carry_out().await?;
            self.output.printed(printed)?;
            match upload {
                Some(upload) => upload.run(self.how.dry_run).await,
                None => Ok(()),
            }
        };
        conclude(deployed.await)
    }

    fn project(&self, env: &str) -> Result<Project, CliError> {
        Project::find(&self.dir.clone().unwrap_or_else(crate::paths::current_project), env)
    }

    async fn compare(&self) -> Result<(), CliError> {
        let environment = self.target.resolve()?;
        let rows = Box::pin(check::differences(self.project(&environment.env)?, &environment)).await?;
        let (count, target) = (rows.len(), environment.describe());
        self.output.printed(crate::table::rows(rows, self.output))?;
        if count > 0 {
            return Err(CliError::failed(say!(
                "the project differs from {target}; change the project, or deploy it and remove what only the cluster has",
                "项目与{target}不一致；请修改项目，或部署项目并删除仅集群中有的内容"
            )));
        }
        sayln!("the project matches {target}", "项目与{target}一致");
        Ok(())
    }

    /// Deploys; answers with the result and the upload that is to follow.
    async fn carry_out(&self) -> Result<(Printed, Option<Upload>), CliError> {
        let environment = self.target.resolve()?;
        let project = self.project(&environment.env)?.only(&self.only)?;
        let upload = Box::pin(self.upload.check(&project, &environment)).await?;
        let rows = roll_out(project, &environment, self.how.into()).await?;
        let is_applied =
            self.only.is_empty() && !self.how.dry_run && environment.cluster.env.as_ref() == Some(&environment.env);
        if let Some(folder) = self.target.dev_folder().filter(|_| is_applied) {
            let _ = Layout::new(&folder).and_then(|layout| std::fs::remove_file(layout.project_fault()));
        }
        Ok((crate::table::rows(rows, self.output), upload))
    }
}

#[cfg(test)]
mod tests;
