//! Retention, listing, restoration and purging of deleted files.

use yunbase_base::collections::FILES;
use yunbase_base::state::unlinks::{moves_since, replaced_text};
use yunbase_base::system_store::{Changes, Scope};

use crate::error::{StorageError, StorageResult};
use crate::files::Files;
use crate::limits::LIST_FILES_MAX;
use crate::record::{DELETED_FILES, DeletedRecord, FileRecord};
use crate::usage::Held;

/// A page of deleted files.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DeletedPage {
    /// In no order that means anything.
    pub files: Vec<DeletedRecord>,
    /// Where the next page begins; `None` = this is the last.
    pub next: Option<String>,
}

/// What keeps a purge from freeing space now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PurgeDelays {
    /// Nodes that did not respond.
    pub unreachable_nodes: Vec<u64>,
}

impl Files {
    /// Removes the deleted files at or below `path`, or all if it is empty, and has every node collect early. `purged` counts
    /// them, also if an error ends the purge. With `dry_run`, only counts.
    pub async fn purge(
        &self,
        scope: &Scope,
        path: &str,
        dry_run: bool,
        purged: &mut Held,
    ) -> StorageResult<PurgeDelays> {
        let inner = self.inner();
        let is_all_below = path.is_empty() || path.ends_with('/');
        let mut after = Some(String::new());
        while let Some(from) = after {
            let mut page = self.deleted(scope, path, &from, LIST_FILES_MAX).await?;
            page.files.retain(|deleted| {
                let rest = deleted.path.strip_prefix(path);
                rest.is_some_and(|rest| is_all_below || rest.is_empty() || rest.starts_with('/'))
            });
            let ids: Vec<String> = page.files.iter().map(|one| one.id.clone()).collect();
            if !dry_run && !ids.is_empty() {
                let filter = bson::doc! { "_id": { "$in": ids } };
                inner.store.remove_all(scope, DELETED_FILES, filter).await?;
            }
            purged.count += page.files.len() as u64;
            purged.bytes += page.files.iter().map(|one| one.file.bytes()).sum::<u64>();
            after = page.next;
        }
        let mut delays = PurgeDelays::default();
        for (node, report) in inner.blobs.reports(&inner.map, !dry_run).await {
            if report.is_none() {
                delays.unreachable_nodes.push(node);
            }
        }
        Ok(delays)
    }

    /// Deleted files whose paths begin with `prefix`, behind the `next` of an earlier page.
    pub async fn deleted(&self, scope: &Scope, prefix: &str, after: &str, limit: usize) -> StorageResult<DeletedPage> {
        let limit = limit.clamp(1, LIST_FILES_MAX);
        let mut page = DeletedPage::default();
        let mut after = after.to_owned();
        loop {
            let filter = bson::doc! { "_id": { "$gt": &after } };
            let found = self
                .inner()
                .store
                .page::<DeletedRecord>(
                    scope,
                    DELETED_FILES,
                    filter,
                    &["file.content", "file.metadata.:parts"],
                    Vec::new(),
                    limit,
                )
                .await?;
            for deleted in found.records {
                if page.files.len() >= limit {
                    page.next = Some(after);
                    return Ok(page);
                }
                after.clone_from(&deleted.id);
                if deleted.path.starts_with(prefix) {
                    page.files.push(deleted);
                }
            }
            if found.next.is_empty() {
                return Ok(page);
            }
        }
    }

    /// Brings a deleted file back, by its version. Refused when there is a file of its path by now.
    /// An openid or unionid that its user has unlinked since is replaced with her uid, also in the path.
    pub async fn restore(&self, scope: &Scope, version: &str) -> StorageResult<FileRecord> {
        let (blobs, store) = (&self.inner().blobs, &self.inner().store);
        let found = store.get::<DeletedRecord>(scope, DELETED_FILES, version);
        let Some(kept) = found.await? else {
            return Err(StorageError::NotFound(version.to_owned()));
        };
        let mut file = kept.record.file.clone();
        let moves = Box::pin(moves_since(store, scope, kept.record.deleted_at.timestamp_millis())).await?;
        file.path = replaced_text(file.path, &moves);
        file.owner = file.owner.map(|owner| replaced_text(owner, &moves));
        // Collection reads the deleted files after the others: it may look for this one in both places at the wrong times.
        let pinned = blobs.begin();
        self.pin_content(pinned.upload(), &file.content).await?;
        let mut changes = Changes::default();
        changes.expect_id(DELETED_FILES, version, &kept);
        changes.expect_none(FILES, &file.path);
        changes.remove(DELETED_FILES, version);
        changes.put(FILES, &file.path, &file)?;
        match store.commit(scope, changes).await? {
            true => Ok(file),
            false => Err(StorageError::Exists(file.path)),
        }
    }
}
