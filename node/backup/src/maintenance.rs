//! Verifies the backups of an environment, and deletes old ones.

use futures::FutureExt as _;
use std::collections::HashSet;

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use serde_bytes::ByteBuf;

use crate::chain::{self, Chain, linked};
use crate::error::{Error, Result};
use crate::format::{Content, Id, Item, Kind, folder, object_path};
use crate::lock::Lock;
use crate::repository::Repository;

const REQUESTS_AT_ONCE: usize = 8;

/// The objects that backups reference.
#[derive(Default)]
struct References {
    /// Pages and settings.
    records: HashSet<Id>,
    blocks: HashSet<Id>,
    /// Blocks of content that was partly lost in the cluster. They may not exist.
    optional: HashSet<Id>,
}

impl References {
    fn add_contents(&mut self, contents: &[Content]) {
        for content in contents {
            let set = match content.is_lost {
                true => &mut self.optional,
                false => &mut self.blocks,
            };
            set.extend(content.all_blocks());
        }
    }

    /// Adds those of `chain`. With `reads_all`, also reads the records that reference nothing.
    async fn add(&mut self, chain: &Chain, reads_all: bool) -> Result<()> {
        let (repository, env) = (&chain.repository, &chain.env);
        for (_, id) in &chain.head.settings {
            repository.get::<ByteBuf>(&object_path(env, id)).await?;
            self.records.insert(*id);
        }
        let mut paths = Vec::new();
        for page in chain.base().await?.iter().flat_map(|one| &one.pages) {
            if self.records.insert(page.id) && (reads_all || page.has_contents) {
                paths.push(object_path(env, &page.id));
            }
        }
        let reads = stream::iter(paths).map(|path| async move { repository.get(&path).await });
        let mut pages = reads.buffered(REQUESTS_AT_ONCE);
        while let Some::<Vec<Item>>(items) = pages.try_next().await? {
            for item in items {
                self.add_contents(&item.contents);
            }
        }

        let (segments, is_complete) = chain.segments().await?;
        if !is_complete {
            return Err(chain.gap());
        }
        let mut segments = linked(&segments);
        segments.retain(|(_, segment)| reads_all || segment.has_contents);
        let mut segments = chain.read(segments);
        while let Some(events) = segments.try_next().await? {
            for event in events {
                if let Kind::Put(item) = event.kind {
                    self.add_contents(&item.contents);
                }
            }
        }
        Ok(())
    }

    fn contains(&self, path: &Path) -> bool {
        let id = path.filename().and_then(|name| hex::decode(name).ok());
        // A file with another name is not ours to delete.
        let Some(Ok::<Id, _>(id)) = id.map(Vec::try_into) else {
            return true;
        };
        [&self.records, &self.blocks, &self.optional]
            .iter()
            .any(|set| set.contains(&id))
    }
}

/// The result of verifying one backup.
#[derive(Debug)]
pub struct Verified {
    /// The backup.
    pub id: String,
    /// The first thing that is wrong with it.
    pub problem: Option<String>,
}

/// Reads, authenticates and decodes everything that the backups of `env` consist of.
pub async fn verify(repository: &Repository, env: &str) -> Result<Vec<Verified>> {
    let (mut results, mut intact) = (Vec::new(), HashSet::new());
    for id in Chain::ids(repository, env).await? {
        let checked = match Chain::open(repository, env, &id).await {
            Ok(Some(chain)) => verify_chain(&chain, &mut intact).await,
            // Without a base it is still being written, or was abandoned.
            Ok(None) if !repository.has(&chain::path(env, &id, "base")).await? => continue,
            Ok(None) => Err(crate::repository::damaged(
                &chain::path(env, &id, "head"),
                "is missing",
            )),
            Err(error) => Err(error),
        };
        let problem = match checked {
            Ok(0) => None,
            Ok(files) => Some(format!("{files} files were already damaged in the cluster")),
            Err(Error::Damaged { path, problem }) => Some(format!("`{path}` {problem}")),
            Err(error) => return Err(error),
        };
        results.push(Verified { id, problem });
    }
    Ok(results)
}

/// Returns the number of files that were damaged before the backup. Blocks in `intact` are not read again.
async fn verify_chain(chain: &Chain, intact: &mut HashSet<Id>) -> Result<u64> {
    let mut references = References::default();
    references.add(chain, true).await?;
    references.blocks.retain(|id| !intact.contains(id));
    let reads = stream::iter(references.blocks).map(|id| async move {
        let path = object_path(&chain.env, &id);
        let block = chain.repository.get::<Vec<ByteBuf>>(&path).await;
        block.map(|_| id)
    });
    let mut reads = reads.buffer_unordered(REQUESTS_AT_ONCE);
    while let Some(id) = reads.try_next().await? {
        intact.insert(id);
    }
    Ok(chain.head.damaged_files)
}

/// Which backups a prune keeps.
#[derive(Debug, Clone, Copy)]
pub struct Retention {
    /// Those that contain a moment since then, in milliseconds since 1970.
    pub since_ms: i64,
    /// That many of the newest in any case; at least one.
    pub last: usize,
    /// Also the newest of each cluster. A successor that backs up an empty environment must not prune what it has yet to restore.
    pub last_of_each_cluster: bool,
}

/// What a prune deleted.
#[derive(Debug, Default)]
pub struct Pruned {
    /// Complete backups.
    pub backups: usize,
    /// Bytes, including those of abandoned backups.
    pub bytes: u64,
}

/// Deletes the backups of `env` that are not retained, and the objects that only they referenced. It deletes nothing if it
/// cannot read what a retained backup references. A backup of the same `holder` must be paused meanwhile.
pub async fn prune(
    repository: &Repository,
    (env, holder): (&str, &str),
    retention: Retention,
    dry_run: bool,
) -> Result<Pruned> {
    if dry_run {
        return sweep(repository, env, retention, None).boxed().await;
    }
    let lock = Lock::for_prune(repository, env, holder).await?;
    let pruned = sweep(repository, env, retention, Some(&lock)).boxed().await;
    lock.release().await;
    pruned
}

/// Without a lock, it only counts.
async fn sweep(
    repository: &Repository,
    env: &str,
    retention: Retention,
    lock: Option<&Lock>,
) -> Result<Pruned> {
    let chains = Chain::all(repository, env).await?;
    let first_of_last = chains.len().saturating_sub(retention.last.max(1));
    let (mut references, mut kept) = (References::default(), HashSet::new());
    for (number, chain) in chains.iter().enumerate() {
        let is_superseded = chains[number + 1..]
            .iter()
            .any(|later| later.cluster() == chain.cluster());
        if number >= first_of_last
            || chain.head.until_ms >= retention.since_ms
            || (retention.last_of_each_cluster && !is_superseded)
        {
            references.add(chain, false).await?;
            kept.insert(chain.id.clone());
        }
    }
    let delete = |file: object_store::ObjectMeta| async move {
        if let Some(lock) = lock {
            lock.check()?;
            repository.delete(&file.location).await?;
        }
        Ok::<_, Error>(file.size)
    };
    let mut bytes = 0;
    for id in Chain::ids(repository, env).await? {
        if kept.contains(&id) {
            continue;
        }
        let mut files = repository.files(&chain::path(env, &id, "")).await?;
        // The head and the base go first, so that an interrupted prune leaves nothing that looks restorable or damaged.
        files.sort_by_key(|file| {
            (
                file.location.filename() != Some("head"),
                file.location.clone(),
            )
        });
        for file in files.drain(..files.len().min(2)) {
            bytes += delete(file).await?;
        }
        let sizes = stream::iter(files)
            .map(delete)
            .buffer_unordered(REQUESTS_AT_ONCE);
        bytes += sizes.try_collect::<Vec<u64>>().await?.iter().sum::<u64>();
    }
    let objects = Path::from(folder(env, "objects"));
    let unused = (repository.store.list(Some(&objects)).err_into::<Error>())
        .try_filter(|file| std::future::ready(!references.contains(&file.location)));
    let mut sizes = unused
        .map_ok(delete)
        .try_buffer_unordered(REQUESTS_AT_ONCE)
        .boxed();
    while let Some(size) = sizes.try_next().await? {
        bytes += size;
    }
    let backups = chains.len() - kept.len();
    Ok(Pruned { backups, bytes })
}
