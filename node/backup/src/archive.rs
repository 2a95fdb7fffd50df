//! Writes a backup: the full copy, and then the changes.

mod copy;

use futures::future::BoxFuture;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bson::RawDocument;
use serde_bytes::ByteBuf;
use tokio::sync::watch;
use yunbase_client::proto::backup_change::Kind as Changed;
use yunbase_client::proto::{
    BackupChange, BackupInfo, BeginBackupRequest, ChangePosition, ReadChangesRequest,
};
use yunbase_docdb_core::Position;

use self::copy::Copier;
use crate::chain::Chain;
use crate::cluster::{Cluster, Retrying};
use crate::error::{Error, Result};
use crate::format::{Collection, Event, Head, Item, Kind, Segment, encode};
use crate::lock::Lock;

/// How often the change log is read during the full copy, so that it is not trimmed before it has been read.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How often the head is written while nothing changes.
const IDLE_HEAD_MS: i64 = 4000;
const FULL_ATTEMPTS_MAX: usize = 3;
/// Versions of the settings in one backup, all of which its head lists.
const SETTINGS_MAX: usize = 1000;

/// A backup that changes can be added to.
pub struct Archive<'a> {
    lock: &'a Lock,
    copier: Copier,
    chain: Chain,
    /// `archived` and `until_ms` of the head in the repository.
    saved: (Position, i64),
}

fn position(wire: Option<ChangePosition>) -> Position {
    let ChangePosition { log_index, op } = wire.unwrap_or_default();
    Position { log_index, op }
}

/// The end of the log entry before the one at `position`. A transaction never spans two entries.
fn entry_before(position: Position) -> Position {
    Position {
        log_index: position.log_index.saturating_sub(1),
        op: u32::MAX - 1,
    }
}

impl<'a> Archive<'a> {
    fn new(lock: &'a Lock, cluster: Arc<dyn Cluster>, chain: Chain) -> Self {
        Self {
            lock,
            copier: Copier::new(&lock.repository, Retrying(cluster), &lock.env),
            saved: (chain.head.archived, chain.head.until_ms),
            chain,
        }
    }

    /// Takes a full backup of the environment that `lock` is for.
    pub fn create(lock: &'a Lock, cluster: Arc<dyn Cluster>) -> BoxFuture<'a, Result<Self>> {
        Box::pin(async move {
            for _ in 1..FULL_ATTEMPTS_MAX {
                match Self::create_once(lock, cluster.clone()).await {
                    Err(Error::Interrupted(_)) => {}
                    outcome => return outcome,
                }
            }
            Self::create_once(lock, cluster).await
        })
    }

    /// The newest backup that was taken from this cluster, if there is one.
    pub async fn newest(lock: &'a Lock, cluster: Arc<dyn Cluster>) -> Result<Option<Self>> {
        let env = lock.env.clone();
        let retrying = Retrying(cluster.clone());
        let begun = retrying.begin_backup(BeginBackupRequest { env }).await?;
        for id in Chain::ids(&lock.repository, &lock.env).await?.iter().rev() {
            match Chain::open(&lock.repository, &lock.env, id).await {
                Ok(Some(chain)) if chain.head.origin == begun.origin => {
                    return Ok(Some(Self::new(lock, cluster, chain)));
                }
                // A damaged backup must not prevent the next one.
                Ok(_) | Err(Error::Damaged { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    async fn create_once(lock: &'a Lock, cluster: Arc<dyn Cluster>) -> Result<Self> {
        let env = lock.env.clone();
        let request = BeginBackupRequest { env: env.clone() };
        let begun = Retrying(cluster.clone()).begin_backup(request).await?;
        let start = position(begun.position);
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let now_ms = now.unwrap_or_default().as_millis();
        let chain = Chain {
            repository: lock.repository.clone(),
            env,
            id: format!("{now_ms:013}-{:08x}", rand::random::<u32>()),
            head: Head {
                origin: begun.origin,
                start,
                archived: start,
                read: start,
                ..Head::default()
            },
        };
        let mut archive = Self::new(lock, cluster, chain);
        let (copier, (done, is_done)) = (archive.copier.clone(), watch::channel(false));
        let copy = async move {
            let base = copy_all(&copier, begun.collections).await;
            done.send_replace(true);
            base
        };
        let (base, ()) = tokio::try_join!(copy, archive.follow_copy(is_done))?;

        let head = &mut archive.chain.head;
        for page in base.iter().flat_map(|collection| &collection.pages) {
            head.documents += page.documents;
            head.damaged_files += page.damaged_files;
        }
        let path = archive.chain.path("base");
        lock.repository.put(&path, encode(&base)).await?;
        archive.save().await?;
        Ok(archive)
    }

    /// Stores changes until the copy is done and the log has been read to its end after that.
    async fn follow_copy(&mut self, mut is_done: watch::Receiver<bool>) -> Result<()> {
        loop {
            let ended = tokio::time::timeout(FOLLOW_INTERVAL, is_done.changed());
            let is_last = ended.await.is_ok();
            while self.store_changes(is_last).await? {}
            if is_last {
                return Ok(());
            }
        }
    }

    /// The state of the backup.
    pub fn info(&self) -> BackupInfo {
        self.chain.info()
    }

    /// The last moment that the repository can restore.
    pub fn saved_until_ms(&self) -> i64 {
        self.saved.1
    }

    /// Whether no more changes can be added.
    pub fn is_closed(&self) -> bool {
        self.chain.head.is_closed
    }

    /// Stores the next changes, and returns whether there are more. [`Error::Interrupted`] closes the backup.
    pub fn extend(&mut self) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let outcome = self.store_changes(false).await;
            let head = &mut self.chain.head;
            head.is_closed = matches!(outcome, Err(Error::Interrupted(_)));
            let (archived, until_ms) = self.saved;
            if head.is_closed
                || head.archived != archived
                || head.until_ms - until_ms >= IDLE_HEAD_MS
            {
                self.save().await?;
            }
            outcome
        })
    }

    /// Makes everything that has been stored restorable.
    pub async fn save(&mut self) -> Result<()> {
        self.lock.check()?;
        let (head, path) = (&self.chain.head, self.chain.path("head"));
        self.lock.repository.put(&path, encode(head)).await?;
        self.saved = (head.archived, head.until_ms);
        Ok(())
    }

    /// Stores one read of the change log, and returns whether there is more. With `ends_copy`, the end of the log is the
    /// first restorable moment.
    async fn store_changes(&mut self, ends_copy: bool) -> Result<bool> {
        let mut head = self.chain.head.clone();
        let Position { log_index, op } = head.read;
        let request = ReadChangesRequest {
            env: self.chain.env.clone(),
            origin: head.origin.clone(),
            after: Some(ChangePosition { log_index, op }),
        };
        let mut read = self.copier.cluster.read_changes(request).await?;
        if read.is_lost {
            return Err(Error::Interrupted(
                "the change log no longer has the changes since it was last read",
            ));
        }
        if head.settings.len() >= SETTINGS_MAX {
            return Err(Error::Interrupted("the settings have changed too often"));
        }
        // The copy reads collections by name, so a rename may have hidden one from it.
        let is_copying = head.from_ms == 0;
        let end = read.changes.iter().position(|change| match change.kind {
            Some(Changed::RenamedTo(_)) => is_copying,
            Some(Changed::Replaced(_)) | None => true,
            Some(_) => false,
        });
        head.read = position(read.next);
        let (mut whole, mut until_ms) = (head.read, read.began_ms);
        if let Some(end) = end {
            let first = &read.changes[end];
            (whole, until_ms) = (entry_before(position(first.position)), first.at_ms - 1);
            read.changes.truncate(end);
        } else if read.has_more {
            let last_ms = read.changes.last().map_or(0, |last| last.at_ms - 1);
            (whole, until_ms) = (entry_before(head.read), last_ms);
        }
        head.whole = head.whole.max(whole);
        head.until_ms = head.until_ms.max(until_ms.min(read.began_ms));

        let settings = encode(&serde_bytes::Bytes::new(&read.settings));
        let id = self.lock.repository.id("settings", &settings);
        if head.settings.last().is_none_or(|(_, last)| *last != id) {
            self.copier.object("settings", settings).await?;
            head.settings.push((read.began_ms, id));
        }
        let events = self.events(read.changes, read.ended_ms).await?;
        self.store_segment(&mut head, &events).await?;
        if ends_copy && !read.has_more {
            (head.consistent, head.from_ms, head.until_ms) = (whole, read.ended_ms, read.ended_ms);
        }
        self.chain.head = head;
        match end {
            Some(_) => Err(Error::Interrupted("a collection was renamed or restored")),
            None => Ok(read.has_more),
        }
    }

    async fn events(&self, changes: Vec<BackupChange>, now_ms: i64) -> Result<Vec<Event>> {
        let documents = changes.iter().filter_map(|change| match &change.kind {
            Some(Changed::Put(document)) => Some(document.clone()),
            _ => None,
        });
        let mut items = self.copier.items(documents.collect()).await?.into_iter();
        let events = changes.into_iter().filter_map(|change| {
            let kind = match change.kind? {
                Changed::Put(_) => Kind::Put(items.next()?),
                Changed::Removed(id) => Kind::Remove(ByteBuf::from(id)),
                Changed::Created(_) => Kind::Create,
                Changed::Dropped(_) => Kind::Drop,
                Changed::RenamedTo(name) => Kind::Rename(name),
                Changed::Defined(definition) => Kind::Define(ByteBuf::from(definition)),
                Changed::Replaced(_) => return None,
            };
            Some(Event {
                position: position(change.position),
                // A leader whose clock was far ahead must not hide all later changes from a restore.
                at_ms: change.at_ms.min(now_ms),
                collection: change.collection,
                kind,
            })
        });
        Ok(events.collect())
    }

    async fn store_segment(&self, head: &mut Head, events: &[Event]) -> Result<()> {
        let Some(last) = events.last() else {
            return Ok(());
        };
        let items = events.iter().filter_map(|event| match &event.kind {
            Kind::Put(item) => Some(item),
            _ => None,
        });
        let items: Vec<&Item> = items.collect();
        let segment = Segment {
            after: head.archived,
            to: last.position,
            has_contents: items.iter().any(|item| !item.contents.is_empty()),
        };
        let path = self.chain.segment_path(&segment);
        self.lock.repository.put(&path, encode(&events)).await?;
        head.archived = segment.to;
        head.changes += events.len() as u64;
        head.damaged_files += items.iter().filter(|item| item.is_damaged()).count() as u64;
        Ok(())
    }
}

async fn copy_all(copier: &Copier, definitions: Vec<bytes::Bytes>) -> Result<Vec<Collection>> {
    let mut base = Vec::new();
    for definition in definitions {
        let name = RawDocument::from_bytes(&definition).and_then(|one| one.get_str("name"));
        let name = name.map_err(|error| tonic::Status::internal(error.to_string()))?;
        base.push(Collection {
            name: name.to_owned(),
            pages: copier.collection(name).await?,
            definition: ByteBuf::from(definition),
        });
    }
    Ok(base)
}
