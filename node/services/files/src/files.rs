//! The file operations that all protocols call. This module is independent of protocols, tokens and rules; handlers
//! check `access` first.

mod metered;

use std::collections::BTreeMap;
use std::ops::Range;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::Stream;
use tokio::io::AsyncRead;
use tokio::sync::Semaphore;
use yunbase_base::admission::{Admission, UploadMeter};
use yunbase_base::call::{Execute, Failure};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::FILES;
use yunbase_base::signed_token::TokenSigner;
use yunbase_base::system_store::{Changes, Scope, SystemStore};
use yunbase_chunkstore::{ChunkHash, UploadId};
use yunbase_load::Work;

use self::metered::Metered;
use crate::blobs::collect::Collector;
use crate::blobs::replica_check::{Auditor, VerifyReport};
use crate::blobs::{Blobs, WriteOptions};
use crate::error::{StorageError, StorageResult};
use crate::limits::{CONTENT_TYPE_BYTES_MAX, PROOF_READ_BYTES_MAX, StorageLimits};
use crate::manifests::Manifests;
use crate::path::FilePath;
use crate::record::{Content, DELETED_FILES, DeletedRecord, FileRecord, STAGED_PACKAGES};
use crate::store;

/// How long an upload waits for its turn beside other environments.
const TURN_WAIT_MAX: Duration = Duration::from_secs(10);

/// What must be so for a change to take place, in the instant in which it does.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Condition {
    /// Nothing.
    #[default]
    None,
    /// There is no file of this name.
    Absent,
    /// The file of this name has this version.
    Version(String),
    /// It has this etag; `*` = whatever etag.
    Etag(String),
}

/// A file to be.
#[derive(Debug, Clone)]
pub struct NewFile {
    /// Its name.
    pub path: FilePath,
    /// Media type; `None` = by the ending of the name.
    pub content_type: Option<String>,
    /// What is to be said about it.
    pub metadata: BTreeMap<String, String>,
    /// The openid of the user that it shall belong to.
    pub owner: Option<String>,
    /// What must be so at the end.
    pub condition: Condition,
    /// Whether a file that an upload replaces can be restored afterwards, as if it had been deleted.
    pub keeps_replaced: bool,
    /// Whether the etag is the MD5 of the content, which S3 tools compare, rather than what costs less.
    pub md5_etag: bool,
    /// What the MD5 of the content must be.
    pub md5: Option<[u8; 16]>,
    /// Most bytes.
    pub bytes_max: u64,
}

/// Content of a file, piece by piece.
pub type FileBody = Pin<Box<dyn Stream<Item = StorageResult<Bytes>> + Send>>;

/// Files of all environments. Clones are the same.
#[derive(Clone)]
pub struct Files {
    inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) blobs: Blobs,
    pub(super) store: SystemStore,
    pub(super) auditor: Arc<Auditor>,
    pub(super) collector: Arc<Collector>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) limits: StorageLimits,
    pub(super) seal: TokenSigner,
    pub(super) map: SharedMap,
    /// Bytes of chunks that may be read at once to check proofs.
    pub(super) proof_reads: Arc<Semaphore>,
    admission: OnceLock<Arc<dyn Admission>>,
}

/// Attempts at a change that others keep changing things for.
pub const ATTEMPTS_MAX: usize = 8;
/// Chunks that are kept for an upload with one step.
pub(super) const PIN_STEP: usize = 4096;

impl Files {
    /// Files over `execute`, whose chunks are `blobs`.
    pub fn new(
        execute: Arc<dyn Execute>,
        blobs: Blobs,
        map: SharedMap,
        clock: Arc<dyn Clock>,
        limits: StorageLimits,
        grace: Duration,
    ) -> Self {
        let store = store::open(execute, limits.request_timeout, limits.retention, limits.parts_life);
        let manifests = Manifests::new(store.clone());
        let auditor = Arc::new(Auditor::new(blobs.clone(), manifests.clone(), map.clone()));
        let seal = TokenSigner::of_cluster(map.clone());
        let collector = Collector::new(blobs.clone(), manifests, map.clone(), clock.clone(), grace);
        let collector = Arc::new(collector);
        Self {
            inner: Arc::new(Inner {
                blobs,
                store,
                auditor,
                collector,
                clock,
                limits,
                seal,
                map,
                proof_reads: Arc::new(Semaphore::new(PROOF_READ_BYTES_MAX)),
                admission: OnceLock::new(),
            }),
        }
    }

    pub(super) fn inner(&self) -> &Inner {
        &self.inner
    }

    /// Subjects all new files to the quotas of `admission`. Only the first call has an effect.
    pub fn admit_with(&self, admission: Arc<dyn Admission>) {
        self.inner.admission.get_or_init(|| admission);
    }

    async fn meter(&self, scope: &Scope, owner: Option<&str>) -> StorageResult<UploadMeter> {
        Ok(match self.inner.admission.get() {
            Some(admission) => admission.admit_upload(&scope.env, owner).await?,
            None => Box::new(|_| Ok(())),
        })
    }

    /// Applies the quotas to a file whose content is already stored.
    async fn admit(&self, scope: &Scope, record: &FileRecord) -> StorageResult<()> {
        let mut meter = self.meter(scope, record.owner.as_deref()).await?;
        Ok(meter(record.bytes())?)
    }

    /// Its bounds.
    pub fn limits(&self) -> &StorageLimits {
        &self.inner.limits
    }

    /// Their chunks.
    pub fn blobs(&self) -> &Blobs {
        &self.inner.blobs
    }

    /// What looks for missing copies.
    pub fn auditor(&self) -> &Arc<Auditor> {
        &self.inner.auditor
    }

    /// What deletes chunks that nothing names.
    pub fn collector(&self) -> &Arc<Collector> {
        &self.inner.collector
    }

    /// Stores a content under a name, replacing what is there.
    pub async fn put(
        &self,
        scope: &Scope,
        new: NewFile,
        body: impl AsyncRead + Send + Unpin,
    ) -> StorageResult<FileRecord> {
        self.put_described(scope, new, body, |_, _| {}).await
    }

    /// Like [`Self::put`]. After the body has been read, `describe` adds the metadata that depends on it, such as a checksum.
    pub async fn put_described<B: AsyncRead + Send + Unpin>(
        &self,
        scope: &Scope,
        new: NewFile,
        body: B,
        describe: impl FnOnce(&B, &mut BTreeMap<String, String>) + Send,
    ) -> StorageResult<FileRecord> {
        let confirm = std::future::ready(Ok(()));
        self.put_confirmed(scope, new, body, describe, confirm).await
    }

    /// Like [`Self::put_described`]. `confirm` runs between the end of the body and the commit, and its error refuses the
    /// file: the sender's access may have ended while the body arrived.
    pub async fn put_confirmed<B: AsyncRead + Send + Unpin>(
        &self,
        scope: &Scope,
        new: NewFile,
        body: B,
        describe: impl FnOnce(&B, &mut BTreeMap<String, String>) + Send,
        confirm: impl Future<Output = StorageResult<()>> + Send,
    ) -> StorageResult<FileRecord> {
        let admission = self.inner.admission.get();
        let share = admission.map(|admission| admission.share(&scope.env, Work::Upload));
        let upload = Box::pin(self.receive(scope, new, body, describe, confirm));
        let deadline = Instant::now() + TURN_WAIT_MAX;
        let stored = share.unwrap_or_default().run(deadline, upload).await;
        stored.map_err(Failure::from)?
    }

    async fn receive<B: AsyncRead + Send + Unpin>(
        &self,
        scope: &Scope,
        mut new: NewFile,
        mut body: B,
        describe: impl FnOnce(&B, &mut BTreeMap<String, String>) + Send,
        confirm: impl Future<Output = StorageResult<()>> + Send,
    ) -> StorageResult<FileRecord> {
        check(&new)?;
        // Counted as they arrive: the chunks of an upload that never ends take space too.
        let metered = Metered { meter: self.meter(scope, new.owner.as_deref()).await?, body: &mut body };
        let options = WriteOptions {
            bytes_max: new.bytes_max.min(self.inner.limits.file_bytes_max),
            md5: new.md5_etag || new.md5.is_some(),
        };
        let written = self.inner.blobs.write(metered, options).await?;
        if new.md5.is_some() && new.md5 != written.md5 {
            return Err(StorageError::BadContent(
                "the MD5 of the content does not match the declared MD5; send the content again".to_owned(),
            ));
        }
        describe(&body, &mut new.metadata);
        let etag = match written.md5 {
            Some(md5) if new.md5_etag => hex::encode(md5),
            _ => written.digest,
        };
        let record = self.record(&new, written.bytes, etag, written.content)?;
        confirm.await?;
        if new.keeps_replaced {
            Box::pin(self.commit_keeping(scope, &new, &record)).await?;
        } else {
            self.commit_admitted(scope, &record, &new.condition).await?;
        }
        Ok(record)
    }

    /// Commits `record`, and in the same change makes the file that it replaces a deleted one.
    async fn commit_keeping(&self, scope: &Scope, new: &NewFile, record: &FileRecord) -> StorageResult<()> {
        let (store, path) = (&self.inner.store, new.path.as_str());
        for _ in 0..ATTEMPTS_MAX {
            let mut changes = Changes::default();
            match (store.get::<FileRecord>(scope, FILES, path).await?, &new.condition) {
                (None, Condition::None | Condition::Absent) => changes.expect_none(FILES, path),
                (Some(_), Condition::Absent) => return Err(StorageError::Exists(path.to_owned())),
                (Some(kept), condition) if holds(condition, &kept.record) => {
                    changes.expect_id(FILES, path, &kept);
                    self.retain(&mut changes, &kept.record)?;
                }
                _ => return Err(StorageError::ConditionFailed(path.to_owned())),
            }
            changes.put(FILES, path, record)?;
            if store.commit(scope, changes).await? {
                return Ok(());
            }
        }
        Err(busy(&new.path))
    }

    /// Has `changes` keep `file` as a deleted file, which can be restored for a while.
    fn retain(&self, changes: &mut Changes, file: &FileRecord) -> StorageResult<()> {
        if self.inner.limits.retention.is_zero() || file.path.starts_with(STAGED_PACKAGES) {
            return Ok(());
        }
        let deleted = DeletedRecord {
            // Two deletions of one version would be the same record: the second finds nothing to delete.
            id: file.version.clone(),
            path: file.path.clone(),
            deleted_at: bson::DateTime::from_millis(self.inner.clock.now_unix_ms()),
            file: file.clone(),
        };
        Ok(changes.put(DELETED_FILES, &deleted.id, &deleted)?)
    }

    /// What is known of a file.
    pub async fn stat(&self, scope: &Scope, path: &FilePath) -> StorageResult<Option<FileRecord>> {
        let found = self.inner.store.get(scope, FILES, path.as_str()).await?;
        Ok(found.map(|kept| kept.record))
    }

    /// The bytes `range` of a file as `record` knows it. The range lies within the file.
    pub fn open(&self, record: &FileRecord, range: Range<u64>) -> FileBody {
        Box::pin(self.inner.blobs.read(&record.content, range))
    }

    /// Deletes a file; `false` when there was none. It can be restored for a while.
    pub async fn delete(&self, scope: &Scope, path: &FilePath, condition: Condition) -> StorageResult<bool> {
        for _ in 0..ATTEMPTS_MAX {
            let found = self.inner.store.get::<FileRecord>(scope, FILES, path.as_str()).await?;
            let Some(kept) = found else {
                return match condition {
                    Condition::None | Condition::Absent => Ok(false),
                    Condition::Version(_) | Condition::Etag(_) => Err(StorageError::ConditionFailed(path.to_string())),
                };
            };
            if !holds(&condition, &kept.record) {
                return Err(StorageError::ConditionFailed(path.to_string()));
            }
            let mut changes = Changes::default();
            changes.expect_id(FILES, path.as_str(), &kept);
            changes.remove(FILES, path.as_str());
            self.retain(&mut changes, &kept.record)?;
            if self.inner.store.commit(scope, changes).await? {
                return Ok(true);
            }
        }
        Err(busy(path))
    }

    /// Another name for the content of `from`, a file of `env`; no content moves. Onto itself a file is copied only as the
    /// version that it was read as, else the condition has failed: continuing would undo what others have put there since.
    pub async fn copy(&self, scope: &Scope, env: &str, from: &FileRecord, new: NewFile) -> StorageResult<FileRecord> {
        check(&new)?;
        let is_itself = env == scope.env && new.path.as_str() == from.path;
        let condition = match &new.condition {
            condition if !is_itself => condition.clone(),
            Condition::Absent => return Err(StorageError::Exists(from.path.clone())),
            condition if holds(condition, from) => Condition::Version(from.version.clone()),
            _ => return Err(StorageError::ConditionFailed(from.path.clone())),
        };
        let pinned = self.inner.blobs.begin();
        self.pin_content(pinned.upload(), &from.content).await?;
        let record = self.record(&new, from.bytes(), from.etag.clone(), from.content.clone())?;
        self.commit(scope, &record, &condition).await?;
        Ok(record)
    }

    /// Moves the file `from`, if it meets its condition, in one change that leaves no deleted file. A file at `to` refuses
    /// the move, or with `replaces` becomes a deleted file.
    pub async fn rename(
        &self,
        scope: &Scope,
        (from, condition): (&FilePath, &Condition),
        to: &FilePath,
        replaces: bool,
    ) -> StorageResult<()> {
        if from.as_str() == to.as_str() {
            return Err(StorageError::Invalid(format!("cannot move `{from}` onto itself; name another path")));
        }
        let store = &self.inner.store;
        for _ in 0..ATTEMPTS_MAX {
            let source = store.get::<FileRecord>(scope, FILES, from.as_str()).await?;
            let source = source.ok_or_else(|| StorageError::NotFound(from.to_string()))?;
            if !holds(condition, &source.record) {
                return Err(StorageError::ConditionFailed(from.to_string()));
            }
            let mut changes = Changes::default();
            match store.get::<FileRecord>(scope, FILES, to.as_str()).await? {
                None => changes.expect_none(FILES, to.as_str()),
                Some(_) if !replaces => return Err(StorageError::Exists(to.to_string())),
                Some(replaced) => {
                    changes.expect_id(FILES, to.as_str(), &replaced);
                    self.retain(&mut changes, &replaced.record)?;
                }
            }
            // Collection reads the files by path, so it may pass the new one before the move and the old one after it.
            let pinned = self.inner.blobs.begin();
            self.pin_content(pinned.upload(), &source.record.content).await?;
            let moved = FileRecord {
                path: to.to_string(),
                version: new_version(),
                modified_at_ms: self.inner.clock.now_unix_ms(),
                ..source.record.clone()
            };
            changes.expect_id(FILES, from.as_str(), &source);
            changes.remove(FILES, from.as_str());
            changes.put(FILES, to.as_str(), &moved)?;
            if store.commit(scope, changes).await? {
                return Ok(());
            }
        }
        Err(busy(from))
    }

    /// Checks every content of an environment against the holders of its chunks, has what is missing repaired, and counts
    /// what nodes keep that nothing names. With `deep` every copy is read.
    pub async fn verify(
        &self,
        scope: &Scope,
        deep: bool,
        progress: impl FnMut(&VerifyReport) + Send,
    ) -> StorageResult<VerifyReport> {
        let auditor = &self.inner.auditor;
        let mut report = auditor.verify(&scope.env, deep, progress).await?;
        auditor.count_unnamed(&self.inner.collector, &mut report).await;
        Ok(report)
    }

    /// Keeps all chunks of a content for an upload, which counts as a put; an error when one cannot be found any more.
    pub(super) async fn pin_content(&self, upload: UploadId, content: &Content) -> StorageResult<()> {
        let mut parts = self.inner.blobs.parts(content)?;
        while let Some((list, pieces)) = parts.next().await? {
            let named = pieces.iter().map(|piece| piece.hash);
            let hashes: Vec<ChunkHash> = named.chain(list).collect();
            for part in hashes.chunks(PIN_STEP) {
                self.inner.blobs.pin_all(upload, part).await?;
            }
        }
        Ok(())
    }

    /// The manifest of a file to be.
    pub(super) fn record(
        &self,
        new: &NewFile,
        bytes: u64,
        etag: String,
        content: Content,
    ) -> StorageResult<FileRecord> {
        Ok(FileRecord {
            path: new.path.to_string(),
            size: i64::try_from(bytes)
                .map_err(|_| StorageError::TooLarge { bytes_max: self.inner.limits.file_bytes_max })?,
            content_type: new.content_type.clone().unwrap_or_else(|| media_type(&new.path)),
            etag,
            version: new_version(),
            owner: new.owner.clone(),
            metadata: new.metadata.clone(),
            modified_at_ms: self.inner.clock.now_unix_ms(),
            content,
        })
    }

    /// Makes a file be what `record` says, if the condition holds.
    pub(super) async fn commit(&self, scope: &Scope, record: &FileRecord, condition: &Condition) -> StorageResult<()> {
        self.admit(scope, record).await?;
        self.commit_admitted(scope, record, condition).await
    }

    async fn commit_admitted(&self, scope: &Scope, record: &FileRecord, condition: &Condition) -> StorageResult<()> {
        let (store, path) = (&self.inner.store, record.path.as_str());
        let failed = || Err(StorageError::ConditionFailed(path.to_owned()));
        let filter = match condition {
            Condition::Absent => {
                return match store.insert(scope, FILES, record).await? {
                    true => Ok(()),
                    false => Err(StorageError::Exists(path.to_owned())),
                };
            }
            Condition::None => bson::doc! { "_id": path },
            Condition::Version(version) => bson::doc! { "_id": path, "version": version },
            Condition::Etag(etag) if etag == "*" => bson::doc! { "_id": path },
            Condition::Etag(etag) => bson::doc! { "_id": path, "etag": etag },
        };
        let or_add = *condition == Condition::None;
        match store.replace(scope, FILES, path, filter, record, or_add).await? {
            true => Ok(()),
            false => failed(),
        }
    }

    /// Has `changes` put `record` in its place, and take place only while the condition holds; an error when it does not now.
    pub(super) async fn put_with(
        &self,
        scope: &Scope,
        changes: &mut Changes,
        record: &FileRecord,
        condition: &Condition,
    ) -> StorageResult<()> {
        let path = record.path.as_str();
        if *condition != Condition::None {
            let found = self.inner.store.get::<FileRecord>(scope, FILES, path);
            match (found.await?, condition) {
                (None, Condition::Absent) => changes.expect_none(FILES, path),
                (Some(_), Condition::Absent) => return Err(StorageError::Exists(path.to_owned())),
                (Some(kept), _) if holds(condition, &kept.record) => {
                    changes.expect_id(FILES, path, &kept);
                }
                _ => return Err(StorageError::ConditionFailed(path.to_owned())),
            }
        }
        self.admit(scope, record).await?;
        changes.put(FILES, path, record)?;
        Ok(())
    }
}

fn new_version() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}

fn holds(condition: &Condition, record: &FileRecord) -> bool {
    match condition {
        Condition::None => true,
        Condition::Absent => false,
        Condition::Version(version) => *version == record.version,
        Condition::Etag(etag) => etag == "*" || *etag == record.etag,
    }
}

/// The error returned after [`ATTEMPTS_MAX`] attempts have failed.
pub fn busy(path: &FilePath) -> StorageError {
    StorageError::Unavailable(format!("too many concurrent changes to `{path}`; retry later"))
}

/// Refuses what no manifest may say.
pub(super) fn check(new: &NewFile) -> StorageResult<()> {
    crate::metadata::check(&new.metadata)?;
    let is_text = |byte: u8| byte.is_ascii_graphic() || byte == b' ';
    match &new.content_type {
        Some(kind) if kind.is_empty() || kind.len() > CONTENT_TYPE_BYTES_MAX || !kind.bytes().all(is_text) => {
            Err(StorageError::Invalid("the content type is not a valid media type".to_owned()))
        }
        _ => Ok(()),
    }
}

/// By the ending of the name.
fn media_type(path: &FilePath) -> String {
    mime_guess::from_path(path.as_str()).first_raw().unwrap_or("application/octet-stream").to_owned()
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::OTHER_ENV;

    use super::*;
    use crate::cluster_fixture::{self, Fixture, new_file};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_onto_itself_undoes_nothing() {
        let bed = Fixture::new(1).await;
        let (files, scope) = (&bed.nodes[0].files, cluster_fixture::scope());
        let put = async |content: &[u8]| {
            let put = files.put(&scope, new_file("a"), content).await;
            put.expect("stored")
        };
        let with = |condition| NewFile { condition, ..new_file("a") };
        let failed = Err(StorageError::ConditionFailed("a".to_owned()));
        let (first, second) = (put(b"first").await, put(b"second").await);
        for condition in [Condition::None, Condition::Version(second.version.clone()), Condition::Etag("*".to_owned())]
        {
            let copied = files.copy(&scope, &scope.env, &first, with(condition));
            assert_eq!(copied.await, failed);
        }
        let absent = files.copy(&scope, &scope.env, &second, with(Condition::Absent));
        assert_eq!(absent.await, Err(StorageError::Exists("a".to_owned())));
        let etag = Condition::Etag(second.etag.clone());
        let copied = files.copy(&scope, &scope.env, &second, with(etag)).await;
        assert_eq!(copied.expect("as it was read").etag, second.etag);

        // A file of this name elsewhere is another one.
        let elsewhere = Scope { env: OTHER_ENV.to_owned(), ..scope.clone() };
        for content in [&first, &second] {
            let copied = files.copy(&elsewhere, &scope.env, content, new_file("a"));
            assert_eq!(copied.await.expect("copied").etag, content.etag);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_replaced_file_is_kept_on_request() {
        let bed = Fixture::new(1).await;
        let (files, scope) = (&bed.nodes[0].files, cluster_fixture::scope());
        let put = async |content: &[u8], condition| {
            files.put(&scope, NewFile { condition, keeps_replaced: true, ..new_file("a") }, content).await
        };
        let first = put(b"first", Condition::Absent).await.expect("stored");
        assert_eq!(put(b"other", Condition::Absent).await, Err(StorageError::Exists("a".to_owned())));
        let second = put(b"second", Condition::None).await.expect("replaced");
        let stale = put(b"stale", Condition::Version(first.version.clone())).await;
        assert_eq!(stale, Err(StorageError::ConditionFailed("a".to_owned())));
        assert_eq!(files.stat(&scope, &new_file("a").path).await, Ok(Some(second)));
        assert_eq!(files.deleted(&scope, "", "", 10).await.expect("listed").files.len(), 1);
        assert_eq!(files.delete(&scope, &new_file("a").path, Condition::None).await, Ok(true));
        assert_eq!(files.restore(&scope, &first.version).await.expect("restored"), first);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_move_deletes_only_the_file_that_it_replaces() {
        let bed = Fixture::new(1).await;
        let (files, scope) = (&bed.nodes[0].files, cluster_fixture::scope());
        let [a, b, c] = ["a", "b", "c"].map(|name| new_file(name).path);
        let moved = files.put(&scope, new_file("a"), &b"moved"[..]).await.expect("stored");
        let other = files.put(&scope, new_file("c"), &b"other"[..]).await.expect("stored");
        let (any, read) = (Condition::None, Condition::Version(moved.version.clone()));
        assert_eq!(files.rename(&scope, (&a, &read), &b, false).await, Ok(()));
        assert_eq!(files.stat(&scope, &a).await, Ok(None));
        let stale = files.rename(&scope, (&b, &read), &a, false).await;
        assert_eq!(stale, Err(StorageError::ConditionFailed("b".to_owned())));
        assert_eq!(files.rename(&scope, (&b, &any), &c, false).await, Err(StorageError::Exists("c".to_owned())));
        assert!(files.rename(&scope, (&b, &any), &b, true).await.is_err());
        assert_eq!(files.rename(&scope, (&b, &any), &c, true).await, Ok(()));
        assert_eq!(files.stat(&scope, &c).await.expect("read").expect("there").etag, moved.etag);
        let deleted = files.deleted(&scope, "", "", 10).await.expect("listed").files;
        assert_eq!(Vec::from_iter(deleted.into_iter().map(|one| one.id)), [other.version]);
    }

    #[test]
    fn media_types_come_from_names() {
        let kind = |path| media_type(&FilePath::parse(path).expect("good"));
        assert_eq!(kind("a/b.png"), "image/png");
        assert_eq!(kind("a.txt"), "text/plain");
        assert_eq!(kind("a"), "application/octet-stream");
    }
}
