//! `yunbase storage rm`: deletes files of the environment.

use clap::Args;

use super::copy::{below, existing};
use super::plan::Plan;
use super::remote::Remote;
use super::task::Task;
use super::{ManyArgs, Outcome, Session};
use crate::environment::EnvironmentArgs;
use crate::failure::CliError;

#[derive(Debug, Args)]
pub(super) struct RemoveArgs {
    /// Files to delete
    #[arg(required = true, value_name = "PLACE")]
    places: Vec<String>,
    /// Delete folders recursively
    #[arg(long, short = 'r')]
    recursive: bool,
    /// With -r: confirm the deletion
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    many: ManyArgs,
}

impl RemoveArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let places: Result<Vec<Remote>, CliError> = self.places.iter().map(|text| Remote::parse(text)).collect();
        let places = places?;
        let session = Session::of(target, &places).await?;
        let mut plan = Plan::default();
        for place in &places {
            if self.recursive {
                let files = below(&session.storage, place).await?;
                plan.tasks.extend(files.into_iter().map(|file| delete(file.path)));
            } else if place.path.is_empty() {
                return Err(CliError::usage("this path refers to all files; add -r to delete them"));
            } else {
                // Report a misspelled name before any other file is deleted.
                let file = existing(&session.storage, &place.path).await?;
                plan.tasks.push(delete(file.path));
            }
        }
        if self.many.dry_run {
            return Ok(plan.shown());
        }
        let whole = session.target.describe();
        // Files that were named one by one are meant.
        plan.check_deletions(self.yes || !self.recursive, &whole)?;
        Ok(plan.carry_out(&session.storage, self.many.jobs.into()).await)
    }
}

fn delete(path: String) -> Task {
    Task::Delete { path, version: None }
}
