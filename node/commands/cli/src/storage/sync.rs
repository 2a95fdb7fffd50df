//! `yunbase storage sync`: makes one folder identical to another. Files of equal size are compared by content without a
//! transfer: the local file is chunked and hashed in the same way as in the cluster. A file that an earlier run has
//! found equal, or has uploaded, is not read again until either side changes.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};

use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _};
use yunbase_client::storage::{NewFile, Storage, StoredFile};

use super::copy::push_download;
use super::local::{self, FILES_MAX, LocalFile, Walked};
use super::plan::Plan;
use super::remote::{Place, Remote};
use super::task::{self, Task, revision};
use super::{ManyArgs, Outcome, Session};
use crate::environment::EnvironmentArgs;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::file_index::{FileIndex, FileState};
use crate::file_names::Folding;

#[derive(Debug, Args)]
pub(super) struct SyncArgs {
    /// Source folder
    source: String,
    /// Destination folder
    destination: String,
    /// Delete destination files that are not in the source
    #[arg(long)]
    delete: bool,
    /// Confirm the deletion
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    many: ManyArgs,
}

/// Two files of one name and size, and what to do unless they are equal.
struct Pair {
    local: PathBuf,
    remote: String,
    /// The [`revision`] that the listing has.
    revision: String,
    task: Task,
}

/// What is known of the local files.
struct Known {
    index: FileIndex,
    /// The states of the files to upload, by their remote paths.
    uploading: HashMap<String, FileState>,
}

impl SyncArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let subject = ("sync", std::env::current_dir().ok(), &self.source, &self.destination, format!("{target:?}"));
        let index = FileIndex::open(&subject);
        Box::pin(self.run_with(target, index)).await
    }

    pub(super) async fn run_with(self, target: &EnvironmentArgs, index: FileIndex) -> Result<Outcome, CliError> {
        let mut known = Known { index, uploading: HashMap::new() };
        let places = (Place::parse(&self.source)?, Place::parse(&self.destination)?);
        let (session, plan, place) = match places {
            (Place::Local(from), Place::Remote(to)) => {
                let session = Session::of(target, [&to]).await?;
                let plan = self.up(&session.storage, &from, &to, &mut known).await?;
                let place = format!(":{} in {}", to.folder(), session.target.describe());
                (session, plan, place)
            }
            (Place::Remote(from), Place::Local(to)) => {
                let session = Session::of(target, [&from]).await?;
                let plan = self.down(&session.storage, &from, &to, &mut known.index).await?;
                (session, plan, to.display().to_string())
            }
            _ => {
                return Err(CliError::usage(
                    "sync requires one local directory and one remote folder, such as ./site and :web",
                ));
            }
        };
        if self.many.dry_run {
            known.index.save();
            return Ok(plan.shown());
        }
        plan.check_deletions(self.yes, &place)?;
        let (outcome, uploaded) = plan.carry_out_listing_uploads(&session.storage, self.many.jobs.into()).await;
        for (path, revision) in uploaded {
            if let Some(state) = known.uploading.remove(&path) {
                known.index.add(state, &revision);
            }
        }
        known.index.save();
        Ok(outcome)
    }

    /// Makes the cluster's folder like that of this machine.
    async fn up(&self, storage: &Storage, from: &Path, to: &Remote, known: &mut Known) -> Result<Plan, CliError> {
        let Walked { files, left_out, unread } = local::walk(from)?;
        let prefix = to.folder();
        let mut there = listed(storage, &prefix).await?;
        // A mount that is missing looks like an empty folder.
        if self.delete && files.is_empty() && !there.is_empty() {
            let message = format!(
                "{} has no files, so nothing was deleted; to empty :{prefix}, use `yunbase storage rm -r`",
                from.display()
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        there.retain(|name, _| !unread.iter().any(|link| Path::new(name).starts_with(link)));
        let mut plan = Plan { left_out, ..Plan::default() };
        let mut pairs = Vec::new();
        for LocalFile { name, path, bytes } in files {
            let remote = format!("{prefix}{name}");
            let task = Task::Upload { from: path.clone(), to: NewFile::at(&*remote), path: remote.clone(), bytes };
            match there.remove(&name) {
                Some(file) if file.bytes == bytes => {
                    pairs.push(Pair { local: path, remote, revision: revision(&file), task });
                }
                _ => plan.tasks.push(task),
            }
        }
        self.compare(storage, pairs, &mut plan, &mut known.index).await?;
        for task in &plan.tasks {
            if let Task::Upload { from, path, .. } = task
                && let Some(state) = known.index.state_of_files([from.as_path()])
            {
                known.uploading.insert(path.clone(), state);
            }
        }
        if self.delete {
            // What stands for a folder has no file here that it could be like.
            let extra = there.into_values().filter(|file| !file.path.ends_with('/'));
            plan.tasks.extend(extra.map(|file| Task::Delete { path: file.path, version: Some(file.version) }));
        }
        Ok(plan)
    }

    /// Makes this machine's folder like that of the cluster.
    async fn down(&self, storage: &Storage, from: &Remote, to: &Path, index: &mut FileIndex) -> Result<Plan, CliError> {
        let here = match to.exists() {
            true => local::walk(to)?,
            false => Walked::default(),
        };
        // A local `a.txt` may be the file that receives `A.txt`, and must then not be deleted.
        let folding = Folding::of(to);
        let mut here: BTreeMap<PathBuf, LocalFile> =
            here.files.into_iter().map(|file| (folding.key(&file.path), file)).collect();
        let there = listed(storage, &from.folder()).await?;
        if there.is_empty() {
            // Else a name that is misspelt would empty a folder.
            let message = format!("no files under `{}`", from.folder());
            return Err(CliError::new(Exit::NotFound, message));
        }
        let mut plan = Plan::default();
        for (name, file) in there {
            push_download(&mut plan, to, &name, file);
        }
        plan.refuse_collisions(folding);
        let mut pairs = Vec::new();
        for task in std::mem::take(&mut plan.tasks) {
            if let Task::Download { file, to } = &task
                && let Some(local) = here.remove(&folding.key(&to.path()))
                && local.bytes == file.bytes
                && to.path().is_file()
            {
                pairs.push(Pair { local: to.path(), remote: file.path.clone(), revision: revision(file), task });
            } else {
                plan.tasks.push(task);
            }
        }
        self.compare(storage, pairs, &mut plan, index).await?;
        if self.delete && plan.refused > 0 {
            plan.left_out.push("skipping deletions because some files cannot be downloaded".to_owned());
        } else if self.delete {
            let extra = here.into_values();
            plan.tasks.extend(extra.map(|file| Task::DeleteLocal { path: file.path }));
        }
        Ok(plan)
    }

    /// Plans what is to be done with files that are not equal.
    async fn compare(
        &self,
        storage: &Storage,
        pairs: Vec<Pair>,
        plan: &mut Plan,
        index: &mut FileIndex,
    ) -> Result<(), CliError> {
        let mut unknown = Vec::new();
        for pair in pairs {
            let state = index.state_of_files([pair.local.as_path()]);
            match state.is_some_and(|state| index.has(state, &pair.revision)) {
                true => plan.unchanged += 1,
                false => unknown.push((pair, state)),
            }
        }
        let compared = unknown.into_iter().map(|(pair, state)| async move {
            let equal = equal_revision(storage, &pair.local, &pair.remote).await?;
            Ok::<_, CliError>((pair.task, state, equal))
        });
        let mut compared = futures::stream::iter(compared).buffer_unordered(usize::from(self.many.jobs));
        while let Some((task, state, equal)) = compared.try_next().await? {
            let Some(revision) = equal else {
                plan.tasks.push(task);
                continue;
            };
            plan.unchanged += 1;
            if let Some(state) = state {
                index.add(state, &revision);
            }
        }
        Ok(())
    }
}

/// The [`revision`] of `remote`, if it is known to equal `local`. A needless transfer only asks about the chunks.
async fn equal_revision(storage: &Storage, local: &Path, remote: &str) -> Result<Option<String>, CliError> {
    let Some(file) = storage.stat(remote).await? else {
        return Ok(None);
    };
    let Some(hash) = file.content_hash else {
        return Ok(None);
    };
    let print = storage.fingerprint(task::open(local).await?).await?;
    Ok((print.bytes == file.bytes && print.content_hash == hash).then(|| revision(&file)))
}

/// The files of a folder of the cluster, by their path below it.
async fn listed(storage: &Storage, prefix: &str) -> Result<BTreeMap<String, StoredFile>, CliError> {
    let mut files = BTreeMap::new();
    let mut listed = std::pin::pin!(storage.files(prefix));
    while let Some(file) = listed.try_next().await? {
        let name = file.path.strip_prefix(prefix).unwrap_or(&file.path);
        // The folder itself.
        if name.is_empty() {
            continue;
        }
        files.insert(name.to_owned(), file);
        if files.len() > FILES_MAX {
            return Err(CliError::usage(format!(
                "more than {FILES_MAX} files under :{prefix}; process one subfolder at a time"
            )));
        }
    }
    Ok(files)
}
