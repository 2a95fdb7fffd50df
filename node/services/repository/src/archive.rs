//! Writes a backup: the full copy, and then the changes.

mod copy;
mod erased;
mod listing;
mod pages;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::RawDocument;
use futures::future::BoxFuture;
use serde_bytes::ByteBuf;
use tokio::sync::watch;
use yunbase_base::clock::now_ms;
use yunbase_base::collections::{FILES, FUNCTION_LOGS};
use yunbase_base::functions::results::RUNS;
use yunbase_docdb_core::Position;
use yunbase_protocol::proto::backup_change::Kind as Changed;
use yunbase_protocol::proto::{BackupChange, BackupInfo, BeginBackupRequest, ReadChangesResponse};
use yunbase_server_proto::StoredBackup;

use self::copy::Copier;
use self::listing::Listing;
use self::pages::Earlier;
use crate::backlog::{Backlog, Uploader};
use crate::call_output::{self, discard_numbered};
use crate::chain::Chain;
use crate::cluster::{Cluster, Retrying, position};
use crate::error::{Error, Result};
use crate::format::{Collection, Event, Head, Id, Item, Kind, Layout, Lineage, Segment, TakenBy, encode};
use crate::inventory::Inventory;
use crate::lock::Lock;
use crate::merge::{Unmerged, merge};
use crate::pace::Pace;
use crate::repository::Repository;
use crate::timeline::{self, Relation};

/// How often the change log is read during the full copy, so that it is not trimmed before it has been read.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// While nothing changes, the time between two writes of the head doubles within these bounds. S3 services charge for each.
pub(crate) const IDLE_HEAD_MS_MIN: i64 = 4000;
pub(crate) const IDLE_HEAD_MS_MAX: i64 = 60_000;
/// How often the repository is read back while nothing is written to it.
const OBSERVE_INTERVAL: Duration = Duration::from_secs(20);
const FULL_ATTEMPTS_MAX: usize = 3;
/// A full backup yields to calls for at most this long, so that one which begins at night ends before the morning.
const YIELD_TIME_MAX: Duration = Duration::from_secs(2 * 3600);
/// Versions of the settings, and writers, in one backup. Its head lists all of them.
const HEAD_ENTRIES_MAX: usize = 1000;

/// A backup that changes can be added to. After an error, drop it and resume from the repository.
pub struct Archive {
    copier: Copier,
    chain: Chain,
    /// The head in the repository.
    saved: (Head, Lineage),
    observed_at: Instant,
    /// `until_ms` when the last change was stored.
    changed_ms: i64,
    /// Names the segments that this value writes.
    writer: u64,
    unmerged: Unmerged,
    is_unverified: bool,
    backlog: Arc<Backlog>,
    uploader: Option<Uploader>,
    output: Option<call_output::Queue>,
}

/// The end of the log entry before the one at `position`. A transaction never spans two entries.
fn entry_before(position: Position) -> Position {
    Position { log_index: position.log_index.saturating_sub(1), op: u32::MAX - 1 }
}

impl Archive {
    fn new(cluster: Retrying, chain: Chain) -> Self {
        Self {
            copier: Copier::new(&chain.repository, cluster, &chain.env),
            saved: (chain.head.clone(), chain.lineage.clone()),
            observed_at: Instant::now(),
            changed_ms: now_ms(),
            writer: rand::random_range(1..=u64::MAX),
            unmerged: Unmerged::default(),
            is_unverified: chain.lineage.taken_by == TakenBy::Unknown,
            backlog: Arc::default(),
            uploader: None,
            output: None,
            chain,
        }
    }

    /// Takes a full backup. It starts a new timeline if the earlier backups are not part of the cluster's history.
    /// For `yield_time`, but at most two hours, it slows down while the cluster answers calls.
    pub fn create<'a>(
        repository: &'a Repository,
        env: &'a str,
        cluster: Arc<dyn Cluster>,
        taken_by: TakenBy,
        yield_time: Duration,
    ) -> BoxFuture<'a, Result<Self>> {
        Self::take(repository, env, cluster, taken_by, false, yield_time)
    }

    /// Takes a full backup for a schedule that has no backup to add changes to meanwhile. It ends when the documents are
    /// stored, and the files that take long are uploaded for as long as the result lives.
    pub fn create_files_later<'a>(
        repository: &'a Repository,
        env: &'a str,
        cluster: Arc<dyn Cluster>,
    ) -> BoxFuture<'a, Result<Self>> {
        Self::take(repository, env, cluster, TakenBy::Schedule, true, Duration::ZERO)
    }

    fn take<'a>(
        repository: &'a Repository,
        env: &'a str,
        cluster: Arc<dyn Cluster>,
        taken_by: TakenBy,
        defers_files: bool,
        yield_time: Duration,
    ) -> BoxFuture<'a, Result<Self>> {
        Box::pin(async move {
            let cluster = Retrying(cluster);
            repository.check().await?;
            let inventory = Inventory::read(repository, env).await?;
            let lineage = Lineage {
                taken_by,
                branch: timeline::present_branch(&cluster, &inventory.chains).await?,
                ..Lineage::default()
            };
            let lock = Lock::for_backup(repository, env).await?;
            let mut pace = Pace::start(cluster.0.clone(), yield_time.min(YIELD_TIME_MAX));
            let (mut attempts, mut missed) = (1..FULL_ATTEMPTS_MAX, HashSet::new());
            let outcome = loop {
                let id = inventory.next_id();
                let chain = Chain::new(repository, env, &id, (Head::default(), lineage.clone()));
                let mut archive = Self::new(cluster.clone(), chain);
                archive.copier.backlog = defers_files.then(|| archive.backlog.clone());
                // Only the first attempt yields, because what interrupts it may have ended the continuous backup too.
                let pace = std::mem::take(&mut pace);
                // A backup that counts some files as damaged is better than none.
                let missed = (!attempts.is_empty()).then_some(&mut missed);
                match Box::pin(archive.copy(&lock, &inventory.chains, pace, missed)).await {
                    Err(Error::Interrupted(_)) if attempts.next().is_some() => {}
                    outcome => break outcome.map(|()| archive),
                }
            };
            lock.release().await;
            let mut archive = outcome?;
            archive.upload_backlog();
            Ok(archive)
        })
    }

    /// The newest backup that the schedule, set at `set_at_ms`, has taken in the cluster's timeline. It is closed unless it
    /// is known to be part of the cluster's history.
    pub fn resume<'a>(
        repository: &'a Repository,
        env: &'a str,
        cluster: Arc<dyn Cluster>,
        set_at_ms: i64,
    ) -> BoxFuture<'a, Result<Option<Self>>> {
        Box::pin(async move {
            let cluster = Retrying(cluster);
            repository.check().await?;
            let mut chains = Inventory::read(repository, env).await?.chains;
            let live = cluster.history(env, &[]).await?;
            chains.retain(|chain| chain.head.origin == live.origin);
            let branch = timeline::present_branch(&cluster, &chains).await?;
            chains.retain(|chain| chain.lineage.branch == branch && chain.is_scheduled(set_at_ms));
            let Some(chain) = chains.pop() else {
                return Ok(None);
            };
            if !repository.can_read(&chain.path("base")).await? {
                return Ok(None);
            }
            let relation = timeline::relation(&cluster, &chain).await?;
            let mut archive = Self::new(cluster, chain);
            match relation {
                Relation::Present(read) => archive.chain.head.read = read,
                Relation::Unknown => archive.chain.head.is_closed = true,
                Relation::Diverged | Relation::Foreign => return Ok(None),
            }
            archive.chain.lineage.taken_by = TakenBy::Schedule;
            archive.unmerged.is_inherited = true;
            repository.raise_format().await?;
            archive.anchor().await?;
            archive.backlog.load(&archive.chain).await?;
            archive.upload_backlog();
            Ok(Some(archive))
        })
    }

    /// `others` are the backups that the repository has, oldest first. `pace` does not apply to the changes.
    ///
    /// With `missed`, the contents that earlier attempts could not read, the copy is interrupted if it misses any other. A purge
    /// may have freed that content after its file was replaced, and then the next attempt does not need it.
    async fn copy(
        &mut self,
        lock: &Lock,
        others: &[Chain],
        pace: Pace,
        missed: Option<&mut HashSet<Id>>,
    ) -> Result<()> {
        self.copier.missed = Some(Arc::default());
        let mut copier = self.copier.clone();
        copier.cluster = Retrying(pace.apply(copier.cluster.0));
        copier.repository = copier.repository.with_pace(pace);
        copier.earlier = Arc::new(self.read_earlier(lock, others).await?);
        let env = self.chain.env.clone();
        let begun = self.copier.cluster.begin_backup(BeginBackupRequest { env }).await?;
        let (head, start) = (&mut self.chain.head, position(begun.position));
        (head.origin, head.start, head.archived, head.read) = (begun.origin, start, start, start);
        let (done, is_done) = watch::channel(false);
        let copy = async move {
            let base = copy_all(&copier, begun.collections).await;
            done.send_replace(true);
            base
        };
        let (base, ()) = tokio::try_join!(copy, self.follow_copy(is_done))?;
        if let (Some(now), Some(missed)) = (self.copier.missed.take(), missed) {
            let known = missed.len();
            missed.extend(now.lock().await.drain());
            if missed.len() > known {
                return Err(Error::Interrupted("the content of a file was freed before it was copied"));
            }
        }

        let head = &mut self.chain.head;
        for page in base.iter().flat_map(|collection| &collection.pages) {
            head.documents += page.documents;
            head.damaged_files += page.damaged_files;
        }
        self.changed_ms = head.until_ms;
        self.anchor().await?;
        let Chain { repository, head, lineage, .. } = &self.chain;
        repository.check().await?;
        lock.check()?;
        let mut record = encode(&(&base, head, lineage));
        let pages = base.iter().flat_map(|collection| &collection.pages);
        let layouts: Vec<Layout> = pages.map(|page| page.layout).collect();
        record.extend(encode(&layouts));
        repository.put(&self.chain.path("base"), record).await?;
        self.write_head().await
    }

    /// Finds what the full copy need not store again.
    async fn read_earlier(&mut self, lock: &Lock, others: &[Chain]) -> Result<Earlier> {
        let live = self.copier.cluster.history(&self.chain.env, &[]).await?;
        let previous = others.iter().rfind(|one| one.head.origin == live.origin);
        self.chain.repository.raise_format().await?;
        let listing = Listing::read(&self.chain.repository, &self.chain.env, lock).await?;
        Earlier::read(&self.copier.cluster, listing, previous).await
    }

    /// The merge of the stored segments, if at least `segments_min` or many bytes were written since the last one. It can run
    /// beside any other use of the backup, and be dropped at any time.
    pub fn merge(&mut self, segments_min: u32) -> Option<BoxFuture<'static, Result<()>>> {
        if !self.unmerged.is_due(segments_min) {
            return None;
        }
        self.unmerged = Unmerged::default();
        let mut chain = self.chain.clone();
        (chain.head, chain.lineage) = self.saved.clone();
        Some(Box::pin(async move { merge(&chain).await }))
    }

    /// Stores changes until the copy is done and the log has been read to its end after that.
    async fn follow_copy(&mut self, mut is_done: watch::Receiver<bool>) -> Result<()> {
        loop {
            let ended = tokio::time::timeout(FOLLOW_INTERVAL, is_done.changed());
            let is_last = ended.await.is_ok();
            let mut has_more = true;
            while has_more {
                let read = self.read_changes().await?;
                has_more = self.store_changes(read, is_last).await?;
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// From now on, changes do not wait for large files.
    fn upload_backlog(&mut self) {
        let is_scheduled = self.chain.lineage.taken_by == TakenBy::Schedule;
        if self.uploader.is_none() && is_scheduled {
            let (chain, cluster) = (self.chain.clone(), self.copier.cluster.clone());
            self.uploader = Some(self.backlog.clone().upload(chain, cluster));
            self.copier.backlog = Some(self.backlog.clone());
        }
    }

    /// The bytes of files that the backup references and that have not been uploaded yet.
    pub fn pending_bytes(&self) -> u64 {
        self.backlog.bytes()
    }

    /// What is wrong with the upload of those files.
    pub fn pending_problem(&self) -> Option<String> {
        let lost = "some files were purged or lost in the cluster before they were uploaded; run `yunbase storage verify` to check the remaining files";
        let lost = self.backlog.has_lost().then(|| lost.to_owned());
        self.backlog.error().or(lost)
    }

    /// The state of the backup.
    pub fn info(&self) -> BackupInfo {
        self.chain.info()
    }

    /// The last moment that the repository can restore.
    pub fn saved_until_ms(&self) -> i64 {
        self.saved.0.until_ms
    }

    /// The backup with its timeline.
    pub fn stored(&self) -> StoredBackup {
        self.chain.stored()
    }

    /// Whether release 0.2.0 wrote it, which did not notice a rollback.
    pub fn is_unverified(&self) -> bool {
        self.is_unverified
    }

    /// Whether no more changes can be added.
    pub fn is_closed(&self) -> bool {
        self.chain.head.is_closed
    }

    /// Stores the next changes, and returns whether there are more. [`Error::Interrupted`] closes the backup.
    pub fn extend(&mut self) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            self.upload_backlog();
            self.backlog.begin_step();
            let read = self.read_changes().await?;
            let has_settings = self.chain.new_settings(&read.settings).is_some();
            let is_idle = read.changes.is_empty() && !has_settings && !read.is_lost;
            let until_ms = self.saved_until_ms();
            let pause_ms = (until_ms - self.changed_ms).clamp(IDLE_HEAD_MS_MIN, IDLE_HEAD_MS_MAX);
            if is_idle && read.began_ms - until_ms < pause_ms {
                self.observe().await?;
                return self.store_changes(read, false).await;
            }
            self.check_repository().await?;
            // Only contents and settings are shared with other backups, and could be pruned meanwhile.
            let has_content =
                |change: &BackupChange| matches!(&change.kind, Some(Changed::Put(put)) if !put.extents.is_empty());
            let lock = match has_settings || read.changes.iter().any(has_content) {
                true => Some(Lock::for_backup(&self.chain.repository, &self.chain.env).await?),
                false => None,
            };
            let outcome = self.store_changes(read, false).await;
            self.chain.head.is_closed = matches!(outcome, Err(Error::Interrupted(_)));
            if outcome.is_ok() || self.is_closed() {
                self.anchor().await?;
                lock.as_ref().map_or(Ok(()), Lock::check)?;
                self.write_head().await?;
            }
            if !is_idle {
                self.changed_ms = self.chain.head.until_ms;
            }
            if let Some(lock) = lock {
                lock.release().await;
            }
            outcome
        })
    }

    /// Records the time for which the environment is known to have been idle. It needs neither the cluster nor a lock.
    pub async fn save_idle_time(&mut self) -> Result<()> {
        let (head, saved) = (&self.chain.head, &self.saved.0);
        let is_idle = head.archived == saved.archived && head.settings == saved.settings;
        if !is_idle || head.until_ms <= saved.until_ms {
            return Ok(());
        }
        self.check_repository().await?;
        // The anchors cover the log only as far as it had been read when they were taken.
        self.chain.head.read = self.saved.0.read;
        self.write_head().await
    }

    /// Fails if the repository does not have this backup as it was written. It reads at most every 20 seconds.
    pub async fn observe(&mut self) -> Result<()> {
        if self.observed_at.elapsed() < OBSERVE_INTERVAL {
            return Ok(());
        }
        self.check_repository().await
    }

    async fn check_repository(&mut self) -> Result<()> {
        let Chain { repository, env, id, .. } = &self.chain;
        let stored = Chain::open(repository, env, id).await;
        let mut is_intact = matches!(&stored, Ok(Some(one)) if one.head == self.saved.0 && one.lineage == self.saved.1);
        let is_due = self.observed_at.elapsed() >= OBSERVE_INTERVAL;
        // An intact head shows that this is still the same repository, which saves a request for each segment.
        if is_due || !is_intact {
            repository.check().await?;
        }
        stored?;
        if is_due {
            is_intact &= repository.can_read(&self.chain.path("base")).await?;
            self.observed_at = Instant::now();
        }
        is_intact.then_some(()).ok_or(Error::Superseded)
    }

    /// Notes the hashes that identify the history so far.
    async fn anchor(&mut self) -> Result<()> {
        let Chain { env, head, lineage, .. } = &mut self.chain;
        let mut live = self.copier.cluster.history(env, &[head.archived]).await?;
        if live.origin == head.origin {
            lineage.last_of_group = live.last.and_then(timeline::anchor);
            lineage.last_archived = live.hashes.pop().and_then(timeline::anchor);
        }
        Ok(())
    }

    async fn write_head(&mut self) -> Result<()> {
        let saved = (self.chain.head.clone(), self.chain.lineage.clone());
        self.chain.repository.put(&self.chain.path("head"), encode(&saved)).await?;
        self.saved = saved;
        Ok(())
    }

    async fn read_changes(&self) -> Result<ReadChangesResponse> {
        self.copier.cluster.read_changes(self.chain.changes_after(self.chain.head.read)).await
    }

    /// Stores one read of the change log, and returns whether there is more. With `ends_copy`, the end of the log is the
    /// first restorable moment.
    async fn store_changes(&mut self, mut read: ReadChangesResponse, ends_copy: bool) -> Result<bool> {
        let mut head = self.chain.head.clone();
        if read.is_lost {
            return Err(Error::Interrupted("the change log no longer has the changes since it was last read"));
        }
        if head.settings.len() + self.chain.lineage.writers.len() >= HEAD_ENTRIES_MAX {
            self.chain.head.is_closed = true;
            return Err(Error::Interrupted("the settings or the leader have changed too often"));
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

        if let Some(settings) = self.chain.new_settings(&read.settings) {
            let id = self.copier.object("settings", settings).await?;
            head.settings.push((read.began_ms, id));
        }
        let mut events = self.events(read.changes, read.ended_ms).await?;
        if self.chain.lineage.taken_by == TakenBy::Schedule {
            let output = match self.output.take() {
                Some(output) => output,
                None => {
                    let (cluster, env) = (self.copier.cluster.clone(), self.chain.env.clone());
                    let read_runs = Box::new(move || cluster.documents(&env, RUNS));
                    call_output::Queue::start(self.chain.clone(), read_runs).await?
                }
            };
            self.output.insert(output).defer(&self.chain, &mut events).await?;
        }
        self.backlog.list(&self.chain).await?;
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
            Some(Changed::Put(document)) => {
                let mut document = document.clone();
                discard_numbered(&change.collection, &mut document);
                Some(document)
            }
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

    async fn store_segment(&mut self, head: &mut Head, events: &[Event]) -> Result<()> {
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
            writer: self.writer,
            is_merged: false,
        };
        let (path, record) = (self.chain.segment_path(&segment), encode(&events));
        self.unmerged.segments = self.unmerged.segments.saturating_add(1);
        self.unmerged.bytes += record.len();
        self.chain.repository.put(&path, record).await?;
        if self.chain.lineage.writer_after(segment.after) != self.writer {
            self.chain.lineage.writers.push((segment.after, self.writer));
        }
        head.archived = segment.to;
        head.changes += events.len() as u64;
        head.damaged_files += items.iter().filter(|item| item.is_damaged()).count() as u64;
        Ok(())
    }
}

/// Whether copying a collection would hold up changes that no earlier backup stores meanwhile.
async fn delays_changes(copier: &Copier, definition: &[u8]) -> bool {
    let size = RawDocument::from_bytes(definition).and_then(|one| one.get_i64("size"));
    let (bytes, repository) = (size.unwrap_or(0).unsigned_abs(), &copier.repository);
    copier.backlog.is_some() && !repository.line.is_quick(&*repository.store, bytes).await
}

async fn copy_all(copier: &Copier, definitions: Vec<bytes::Bytes>) -> Result<Vec<Collection>> {
    let mut base = Vec::new();
    for definition in definitions {
        let name = RawDocument::from_bytes(&definition).and_then(|one| one.get_str("name"));
        let name = name.map_err(|error| tonic::Status::internal(error.to_string()))?;
        let is_left_out = name == FUNCTION_LOGS && delays_changes(copier, &definition).await;
        let mut copier = copier.clone();
        // Without its functions and its site, a restored environment would not run.
        if !name.starts_with(FILES) {
            copier.backlog = None;
        }
        base.push(Collection {
            name: name.to_owned(),
            pages: match is_left_out {
                true => Vec::new(),
                false => copier.collection(name).await?,
            },
            definition: ByteBuf::from(definition),
        });
    }
    Ok(base)
}
