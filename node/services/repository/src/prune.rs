//! Deletes backups, and the objects that only they need.
//!
//! It deletes only what it has proved to be unneeded. Two listings of different forms must name the same backups, and the
//! newest backup that stays must have all its objects. Shared objects stay while any reference cannot be read.

use std::collections::{HashMap, HashSet};

use futures::future::BoxFuture;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use yunbase_base::clock::now_ms;

use crate::backlog::Backlog;
use crate::chain::{self, Chain};
use crate::error::{Error, Result};
use crate::format::{Id, folder, object_path};
use crate::inventory::Inventory;
use crate::lock::Lock;
use crate::order::is_later;
use crate::references::{REQUESTS_AT_ONCE, References};
use crate::repository::Repository;
use crate::timeline;

/// The backups to delete. Times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub enum Selection<'a> {
    /// All that are too old.
    Expired {
        /// Backups that contain a later moment stay.
        before_ms: i64,
        /// That many of the newest stay in any case; at least one.
        keep_last: usize,
    },
    /// Those that a schedule has taken and that are too old. The newest of each timeline stays: it may have writes that the
    /// cluster has lost.
    Scheduled {
        /// Backups that contain a later moment stay.
        before_ms: i64,
        /// A backup stays until the schedule has taken that many later ones. A leap of the clock does not change this count.
        keep_last: usize,
        /// The cluster that has the schedule.
        cluster: &'a str,
        /// When the schedule was set.
        set_at_ms: i64,
    },
    /// The one with this id, even if it is the last or is damaged.
    One(&'a str),
}

impl Selection<'_> {
    /// The ids of the selected backups.
    fn of(self, inventory: &Inventory) -> HashSet<String> {
        let chains = &inventory.chains;
        // With several timelines, the one that began last may not be the one that is being continued.
        let furthest = timeline::ends(chains).first().map(|chain| &chain.id);
        // A backup that is dated in the future is as old as the ones that follow it.
        let is_expired = |chain: &Chain, later: &[Chain], before_ms: i64| {
            let is_old = |chain: &Chain| chain.head.until_ms < before_ms;
            is_old(chain)
                || is_later(chain.head.until_ms, now_ms())
                    && later.iter().any(|next| next.shares_timeline(chain) && is_old(next))
        };
        let is_selected = |chain: &Chain, later: &[Chain]| match self {
            Self::Expired { before_ms, keep_last } => {
                is_expired(chain, later, before_ms) && Some(&chain.id) != furthest && later.len() >= keep_last.max(1)
            }
            Self::Scheduled { before_ms, keep_last, cluster, set_at_ms } => {
                let replaces = |next: &Chain| next.is_scheduled(set_at_ms) && next.shares_timeline(chain);
                is_expired(chain, later, before_ms)
                    && chain.cluster() == cluster
                    && chain.is_scheduled(set_at_ms)
                    && later.iter().any(replaces)
                    && later.iter().filter(|next| next.is_scheduled(set_at_ms)).count() >= keep_last
            }
            Self::One(_) => false,
        };
        let numbers = (0..chains.len()).filter(|at| is_selected(&chains[*at], &chains[at + 1..]));
        match self {
            Self::One(id) => HashSet::from([id.to_owned()]),
            _ => numbers.map(|at| chains[at].id.clone()).collect(),
        }
    }
}

/// What a prune deleted.
#[derive(Debug, Default)]
pub struct Pruned {
    /// Complete backups.
    pub backups: usize,
    /// Bytes, including those of abandoned backups.
    pub bytes: u64,
    /// Why no shared object was deleted.
    pub warning: Option<String>,
}

/// Deletes the selected backups of `env`, the abandoned ones, and the objects that no other backup references.
pub fn prune<'a>(
    repository: &'a Repository,
    env: &'a str,
    selection: Selection<'a>,
    dry_run: bool,
) -> BoxFuture<'a, Result<Pruned>> {
    Box::pin(async move {
        let mut sweep = Sweep { repository, env, lock: None };
        if dry_run {
            return sweep.run(selection).await;
        }
        // The lock of a node that dies holds up the backup of files, so a schedule takes it only when it has to.
        if matches!(selection, Selection::Scheduled { .. })
            && selection.of(&Inventory::read(repository, env).await?).is_empty()
        {
            return Ok(Pruned::default());
        }
        let lock = Lock::for_prune(repository, env).await?;
        sweep.lock = Some(&lock);
        let pruned = sweep.run(selection).await;
        lock.release().await;
        pruned
    })
}

struct Sweep<'a> {
    repository: &'a Repository,
    env: &'a str,
    /// Without it, the sweep only counts.
    lock: Option<&'a Lock>,
}

impl Sweep<'_> {
    fn refused(&self, reason: &str) -> Error {
        Error::Unsafe(format!("nothing of environment `{}` was deleted, because {reason}", self.env))
    }

    fn remedy(&self, id: &str) -> String {
        format!("put it back, or run `yunbase backup delete {id} --env {} --yes`", self.env)
    }

    async fn run(&self, selection: Selection<'_>) -> Result<Pruned> {
        let mut inventory = Inventory::read(self.repository, self.env).await?;
        self.check_listing(&inventory).await?;
        let selected = selection.of(&inventory);
        if let Some(id) = selected.iter().find(|id| !inventory.has(id)) {
            let env = self.env;
            return Err(Error::NotFound(format!(
                "environment `{env}` has no backup `{id}`; `yunbase backup list` shows the ids"
            )));
        }
        inventory.chains.retain(|chain| !selected.contains(&chain.id));
        inventory.broken.retain(|broken| !selected.contains(&broken.id));
        // A schedule puts off its own prune.
        if matches!(selection, Selection::Expired { .. }) && !selected.is_empty() {
            self.check_uploaded(&inventory).await?;
        }
        let (mut objects, mut references) = (self.objects().await?, References::default());
        if !matches!(selection, Selection::One(_)) {
            references = self.check_remaining(&inventory, &objects).await?;
            inventory.chains.pop();
        }
        let mut unreadable = inventory.broken.pop().map(|broken| (broken.id, broken.problem));
        for chain in &inventory.chains {
            references.add(chain, false).await?;
            unreadable = unreadable.or_else(|| Some((chain.id.clone(), references.damage.pop()?)));
        }
        objects.retain(|id, _| unreadable.is_none() && !references.contains(id));

        let mut bytes = 0;
        for id in selected.iter().chain(&inventory.unfinished) {
            bytes += self.delete_backup(id).await?;
        }
        bytes += objects.values().sum::<u64>();
        self.delete(objects.keys().map(|id| Path::from(object_path(self.env, id))).collect()).await?;
        Ok(Pruned {
            backups: selected.len(),
            bytes,
            warning: unreadable
                .map(|(id, problem)| format!("unused objects were kept, because {problem}; {}", self.remedy(&id))),
        })
    }

    /// Fails unless a listing of all files has the heads of the same backups as the listing of folders.
    async fn check_listing(&self, inventory: &Inventory) -> Result<()> {
        let backups = folder(self.env, "backups/");
        let mut files = self.repository.store.list(Some(&Path::from(backups.as_str())));
        let mut listed = HashSet::new();
        while let Some(file) = files.try_next().await? {
            let path = file.location.as_ref().strip_prefix(&backups);
            if let Some((id, "head" | "base")) = path.and_then(|path| path.split_once('/')) {
                listed.insert(id.to_owned());
            }
        }
        let complete = inventory.chains.iter().map(|chain| chain.id.clone());
        let broken = inventory.broken.iter().map(|broken| broken.id.clone());
        match listed == complete.chain(broken).collect() {
            true => Ok(()),
            false => Err(self.refused("two listings of its backups differ; retry")),
        }
    }

    /// Fails while the newest backup has pending files, because older backups may have the only stored versions of them.
    async fn check_uploaded(&self, remaining: &Inventory) -> Result<()> {
        let backlog = Backlog::default();
        if let Some(newest) = remaining.chains.last() {
            backlog.load(newest).await?;
        }
        match backlog.bytes() {
            0 => Ok(()),
            bytes => Err(self.refused(&format!(
                "its newest backup has {bytes} bytes of files that have not been uploaded yet; retry when they are, or take a new backup first"
            ))),
        }
    }

    /// Fails unless a restorable backup remains. Returns the references of the newest one.
    async fn check_remaining(&self, remaining: &Inventory, objects: &HashMap<Id, u64>) -> Result<References> {
        if let Some(broken) = remaining.broken.iter().find(|broken| broken.lacks_head) {
            return Err(self.refused(&format!("{}; {}", broken.problem, self.remedy(&broken.id))));
        }
        let newest = remaining.chains.last();
        let newest = newest.ok_or_else(|| self.refused("no complete backup of it was found; take one first"))?;
        let mut references = References::default();
        references.add(newest, false).await?;
        let missing = references.records.union(&references.blocks).find(|id| !objects.contains_key(*id));
        let missing = missing.map(|id| format!("`{}` is missing", object_path(self.env, id)));
        match references.damage.pop().or(missing) {
            None => Ok(references),
            Some(problem) => {
                Err(self.refused(&format!("its newest backup is damaged: {problem}; take a new backup first")))
            }
        }
    }

    /// The sizes of the shared objects. Files with other names are not ours to delete.
    async fn objects(&self) -> Result<HashMap<Id, u64>> {
        let mut files = self.repository.store.list(Some(&Path::from(folder(self.env, "objects"))));
        let mut sizes = HashMap::new();
        while let Some(file) = files.try_next().await? {
            let id = file.location.filename().and_then(|name| Id::try_from(hex::decode(name).ok()?).ok());
            sizes.extend(id.map(|id| (id, file.size)));
        }
        Ok(sizes)
    }

    /// Returns the bytes of its own files.
    async fn delete_backup(&self, id: &str) -> Result<u64> {
        let files = self.repository.files(&chain::path(self.env, id, "")).await?;
        // In this order, because a base without a head would stop the next prune.
        for name in ["base", "head"] {
            self.delete(vec![chain::path(self.env, id, name).into()]).await?;
        }
        let bytes = files.iter().map(|file| file.size).sum();
        self.delete(files.into_iter().map(|file| file.location).collect()).await?;
        Ok(bytes)
    }

    async fn delete(&self, paths: Vec<Path>) -> Result<()> {
        let Some(lock) = self.lock else {
            return Ok(());
        };
        let deletions = stream::iter(paths).map(|path| async move {
            lock.check()?;
            self.repository.delete(&path).await
        });
        deletions.buffer_unordered(REQUESTS_AT_ONCE).boxed().try_collect().await
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::format::{Collection, encode};
    use crate::order::tests::{HOUR_MS, chains};

    #[tokio::test]
    async fn older_backups_stay_until_the_newest_has_its_files() {
        let (_folder, chains) = chains(&[(10, 1, 2), (20, 3, 4)]).await;
        let repository = &chains[0].repository;
        let empty = || encode(&Vec::<Collection>::new());
        for chain in &chains {
            let head = encode(&(&chain.head, &chain.lineage));
            repository.put(&chain.path("base"), empty()).await.unwrap();
            repository.put(&chain.path("head"), head).await.unwrap();
        }
        let batch = chains[1].path("pending/1-10-ff");
        repository.put(&batch, empty()).await.unwrap();
        let selection = Selection::Expired { before_ms: 5 * HOUR_MS, keep_last: 1 };
        let refused = prune(repository, "shop", selection, false).await;
        assert_matches!(refused, Err(Error::Unsafe(why)) if why.contains("16 bytes"));
        repository.delete(&Path::from(batch)).await.unwrap();
        let pruned = prune(repository, "shop", selection, false).await;
        assert_eq!(pruned.unwrap().backups, 1);
    }

    #[tokio::test]
    async fn a_leap_of_the_clock_expires_only_the_backup_that_was_due() {
        let (_folder, chains) = chains(&[(10, 1, 2), (20, 2, 3), (30, 3, 4), (40, 9000, 9000)]).await;
        let (cluster, oldest) = (&chains[0].cluster().to_owned(), chains[0].id.clone());
        let selection = Selection::Scheduled { before_ms: 8997 * HOUR_MS, keep_last: 3, cluster, set_at_ms: 0 };
        assert_eq!(selection.of(&Inventory { chains, ..Inventory::default() }), HashSet::from([oldest]));
    }

    #[tokio::test]
    async fn a_backup_dated_ahead_expires_with_its_successor_and_never_replaces_it() {
        let ahead_h = now_ms() / HOUR_MS + 9000;
        let (_folder, chains) = chains(&[(10, ahead_h, ahead_h), (20, 1, 2), (30, 3, 4)]).await;
        let cluster = &chains[0].cluster().to_owned();
        let inventory = Inventory { chains, ..Inventory::default() };
        for (before_h, expected) in [(2, 0), (3, 2), (5, 2)] {
            let before_ms = before_h * HOUR_MS;
            for selection in [
                Selection::Expired { before_ms, keep_last: 1 },
                Selection::Scheduled { before_ms, keep_last: 1, cluster, set_at_ms: 0 },
            ] {
                let expected = inventory.chains[..expected].iter();
                let expected: HashSet<_> = expected.map(|chain| chain.id.clone()).collect();
                assert_eq!(selection.of(&inventory), expected, "{selection:?}");
            }
        }
    }
}
