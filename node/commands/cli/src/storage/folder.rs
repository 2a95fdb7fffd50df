//! Uploads a folder to the root of an environment, for commands that move files in as one of their steps.

use std::path::Path;

use futures::TryStreamExt as _;
use serde_json::Value;
use yunbase_client::storage::NewFile;

use super::local::{self, Walked};
use super::plan::Plan;
use super::task::Task;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::output::Printed;

/// Files that are uploaded at once; most files of an app are small, so latency dominates.
const FILES_IN_FLIGHT: usize = 8;

/// The files below a local folder.
#[derive(Debug)]
pub struct LocalFolder(Walked);

/// The result of [`LocalFolder::upload`].
#[derive(Debug, Default)]
pub struct FolderUpload {
    /// Files that were uploaded, or that a dry run would upload.
    pub uploaded: u64,
    /// Files that were not uploaded because their path exists.
    pub skipped: u64,
    /// Set if some files could not be uploaded.
    pub failure: Option<CliError>,
}

impl LocalFolder {
    /// Lists `folder` recursively, without following symbolic links.
    pub fn list(folder: &Path) -> Result<Self, CliError> {
        local::walk(folder).map(Self)
    }

    /// Whether there is a file at this `/`-separated path below the folder.
    pub fn contains(&self, path: &str) -> bool {
        self.position(path).is_some()
    }

    fn position(&self, path: &str) -> Option<usize> {
        let files = &self.0.files;
        files.binary_search_by(|file| file.name.as_str().cmp(path)).ok()
    }

    /// Stores each file under its path below the folder, owned by the openid that `owner_of` returns for that path.
    pub async fn upload(
        &self,
        target: &Environment,
        owner_of: &dyn Fn(&str) -> Option<String>,
        overwrite: bool,
        dry_run: bool,
    ) -> Result<FolderUpload, CliError> {
        let storage = target.connect().await?.storage();
        let mut skip = vec![false; self.0.files.len()];
        if !overwrite {
            let mut stored = std::pin::pin!(storage.files(""));
            while let Some(file) = stored.try_next().await? {
                if let Some(position) = self.position(&file.path) {
                    skip[position] = true;
                }
            }
        }
        let wanted = self.0.files.iter().zip(skip).filter(|(_, skip)| !skip);
        let tasks = wanted.map(|(file, _)| {
            let mut to = NewFile::at(&*file.name);
            if let Some(owner) = owner_of(&file.name) {
                to = to.owner(owner);
            }
            Task::Upload {
                from: file.path.clone(),
                to: if overwrite { to } else { to.if_absent() },
                path: file.name.clone(),
                bytes: file.bytes,
            }
        });
        let plan = Plan { tasks: tasks.collect(), left_out: self.0.left_out.clone(), ..Plan::default() };
        let mut upload = FolderUpload {
            uploaded: plan.tasks.len() as u64,
            skipped: (self.0.files.len() - plan.tasks.len()) as u64,
            failure: None,
        };
        if !dry_run {
            let outcome = plan.carry_out(&storage, FILES_IN_FLIGHT).await;
            if let Some(Printed::Value(counts)) = &outcome.printed {
                upload.uploaded -= counts.get("failed").and_then(Value::as_u64).unwrap_or(0);
            }
            upload.failure = outcome.verdict.err();
        }
        Ok(upload)
    }
}
