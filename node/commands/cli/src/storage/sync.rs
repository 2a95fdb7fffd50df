//! `yunbase storage sync`: makes one folder identical to another. Files of equal size are compared by content without a
//! transfer: the local file is chunked and hashed in the same way as in the cluster.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _};
use yunbase_client::storage::{NewFile, Storage, StoredFile};

use super::copy::push_download;
use super::local::{self, FILES_MAX, LocalFile, Walked};
use super::plan::Plan;
use super::remote::{Place, Remote};
use super::task::{self, Task};
use super::{ManyArgs, Outcome, Session};
use crate::environment::EnvironmentArgs;
use crate::exit::Exit;
use crate::failure::CliError;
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
    task: Task,
}

impl SyncArgs {
    pub(super) async fn run(self, target: &EnvironmentArgs) -> Result<Outcome, CliError> {
        let places = (Place::parse(&self.source)?, Place::parse(&self.destination)?);
        let (session, plan, place) = match places {
            (Place::Local(from), Place::Remote(to)) => {
                let session = Session::of(target, [&to]).await?;
                let plan = self.up(&session.storage, &from, &to).await?;
                let place = format!(":{} in {}", to.folder(), session.target.describe());
                (session, plan, place)
            }
            (Place::Remote(from), Place::Local(to)) => {
                let session = Session::of(target, [&from]).await?;
                let plan = self.down(&session.storage, &from, &to).await?;
                (session, plan, to.display().to_string())
            }
            _ => {
                return Err(CliError::usage(
                    "sync requires one local directory and one remote folder, such as ./site and :web",
                ));
            }
        };
        if self.many.dry_run {
            return Ok(plan.shown());
        }
        plan.check_deletions(self.yes, &place)?;
        Ok(plan.carry_out(&session.storage, self.many.jobs.into()).await)
    }

    /// Makes the cluster's folder like that of this machine.
    async fn up(&self, storage: &Storage, from: &Path, to: &Remote) -> Result<Plan, CliError> {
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
                Some(file) if file.bytes == bytes => pairs.push(Pair { local: path, remote, task }),
                _ => plan.tasks.push(task),
            }
        }
        self.compare(storage, pairs, &mut plan).await?;
        if self.delete {
            // What stands for a folder has no file here that it could be like.
            let extra = there.into_values().filter(|file| !file.path.ends_with('/'));
            plan.tasks.extend(extra.map(|file| Task::Delete { path: file.path, version: Some(file.version) }));
        }
        Ok(plan)
    }

    /// Makes this machine's folder like that of the cluster.
    async fn down(&self, storage: &Storage, from: &Remote, to: &Path) -> Result<Plan, CliError> {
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
                pairs.push(Pair { local: to.path(), remote: file.path.clone(), task });
            } else {
                plan.tasks.push(task);
            }
        }
        self.compare(storage, pairs, &mut plan).await?;
        if self.delete && plan.refused > 0 {
            plan.left_out.push("skipping deletions because some files cannot be downloaded".to_owned());
        } else if self.delete {
            let extra = here.into_values();
            plan.tasks.extend(extra.map(|file| Task::DeleteLocal { path: file.path }));
        }
        Ok(plan)
    }

    /// Plans what is to be done with files that are not equal.
    async fn compare(&self, storage: &Storage, pairs: Vec<Pair>, plan: &mut Plan) -> Result<(), CliError> {
        let compared = pairs.into_iter().map(|pair| async move {
            let equal = are_equal(storage, &pair.local, &pair.remote).await?;
            Ok::<_, CliError>((!equal).then_some(pair.task))
        });
        let mut compared = futures::stream::iter(compared).buffer_unordered(usize::from(self.many.jobs));
        while let Some(task) = compared.try_next().await? {
            match task {
                Some(task) => plan.tasks.push(task),
                None => plan.unchanged += 1,
            }
        }
        Ok(())
    }
}

/// Whether two files have equal content. Where that is not known they have not: what is moved then is only asked about.
async fn are_equal(storage: &Storage, local: &Path, remote: &str) -> Result<bool, CliError> {
    let Some(file) = storage.stat(remote).await? else {
        return Ok(false);
    };
    let Some(hash) = file.content_hash else {
        return Ok(false);
    };
    let print = storage.fingerprint(task::open(local).await?).await?;
    Ok(print.bytes == file.bytes && print.content_hash == hash)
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
