//! How a file is stored: its chunks, their copies, and what it shares with other files.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use bson::spec::BinarySubtype;
use bson::{Binary, doc};
use yunbase_base::call::Failure;
use yunbase_base::collections::FILES;
use yunbase_base::system_store::{Scope, raw, unexpected};
use yunbase_chunkstore::ChunkHash;
use yunbase_docdb_core::op::{Op, OpReply};

use crate::error::{StorageError, StorageResult};
use crate::files::{Files, PIN_STEP};
use crate::record::FileRecord;

/// Longest that files with the same content are counted: only those of the same size are looked at, but these may be many.
const COUNT_TIME_MAX: Duration = Duration::from_millis(500);

/// How a file is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileDetail {
    /// Chunks that it consists of.
    pub chunks: u64,
    /// Different ones.
    pub unique_chunks: u64,
    /// Bytes of the different ones.
    pub unique_bytes: u64,
    /// What they take on a disk, where this node has them.
    pub stored_bytes: u64,
    /// The fewest intact copies that one of them has.
    pub replicas_min: u32,
    /// Copies that each shall have.
    pub replicas_wanted: u32,
    /// Copies by node.
    pub holders: BTreeMap<u64, u64>,
    /// Files of the environment with the same content, this one among them; `None` = that could not be determined quickly.
    pub files_with_same_content: Option<u64>,
}

impl Files {
    /// Where the chunks of a file are, and what of it is stored once.
    pub async fn describe(&self, scope: &Scope, record: &FileRecord) -> StorageResult<FileDetail> {
        let blobs = &self.inner().blobs;
        let mut detail = FileDetail {
            replicas_wanted: blobs.layout().get().copies() as u32,
            files_with_same_content: self.same_content(scope, record).await,
            ..FileDetail::default()
        };
        let mut sizes: HashMap<ChunkHash, u32> = HashMap::new();
        let mut parts = blobs.parts(&record.content)?;
        while let Some((_, pieces)) = parts.next().await? {
            detail.chunks += pieces.len() as u64;
            sizes.extend(pieces.iter().map(|piece| (piece.hash, piece.bytes)));
        }
        detail.unique_chunks = sizes.len() as u64;
        detail.unique_bytes = sizes.values().map(|bytes| u64::from(*bytes)).sum();
        let mut fewest = None;
        let hashes: Vec<ChunkHash> = sizes.into_keys().collect();
        for part in hashes.chunks(PIN_STEP) {
            let infos = blobs.store().infos(part.to_vec()).await;
            let infos = infos.map_err(|error| StorageError::Unavailable(error.to_string()))?;
            let stored = infos.into_iter().flatten();
            detail.stored_bytes += stored.map(|info| u64::from(info.stored_bytes)).sum::<u64>();
            let copies = blobs.copies(part).await;
            for hash in part {
                let holders = copies.get(hash).map(Vec::as_slice).unwrap_or_default();
                let count = u32::try_from(holders.len()).unwrap_or(u32::MAX);
                fewest = Some(fewest.map_or(count, |fewest: u32| fewest.min(count)));
                for holder in holders {
                    *detail.holders.entry(*holder).or_default() += 1;
                }
            }
        }
        // An empty file has nothing that could be missing.
        detail.replicas_min = fewest.unwrap_or(detail.replicas_wanted);
        Ok(detail)
    }

    /// How many files of an environment have the content of `record`: those are equal that were cut into the same chunks.
    async fn same_content(&self, scope: &Scope, record: &FileRecord) -> Option<u64> {
        let counted = async {
            let pieces = Binary { subtype: BinarySubtype::Generic, bytes: record.content.pieces.clone() };
            let op = Op::Count {
                collection: FILES.to_owned(),
                filter: raw(&doc! { "size": record.size, "content.pieces": pieces })?,
            };
            let store = self.inner().store.until(Instant::now() + COUNT_TIME_MAX);
            match store.run(scope, op).await? {
                OpReply::Counted { count } => Ok(count),
                _ => Err(unexpected()),
            }
        };
        let counted: Result<u64, Failure> = counted.await;
        counted.inspect_err(|failure| tracing::debug!(%failure, "failed to count files with the same content")).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster_fixture::{Fixture, new_file, noise, scope};
    use crate::{Condition, FilePath, NewFile};

    #[tokio::test(flavor = "multi_thread")]
    async fn a_content_is_stored_once_and_its_files_are_counted() {
        let bed = Fixture::new(1).await;
        let (files, scope) = (&bed.nodes[0].files, scope());
        let content = noise(100_000, 1);
        let put = async |new: NewFile, content: &[u8]| {
            let put = files.put(&scope, new, content).await;
            put.expect("stored")
        };
        let first = put(new_file("a"), &content).await;
        let of_s3 = NewFile { md5_etag: true, ..new_file("b") };
        assert_ne!(put(of_s3, &content).await.etag, first.etag);
        put(new_file("same-size"), &noise(100_000, 2)).await;
        let empty = put(new_file("empty"), &[]).await;
        let copy = files.copy(&scope, &scope.env, &first, new_file("c"));
        copy.await.expect("copied");
        bed.finish_builds();
        let count = async |record: &FileRecord| {
            let detail = files.describe(&scope, record).await;
            detail.expect("described").files_with_same_content
        };
        assert_eq!(count(&first).await, Some(3));
        assert_eq!(count(&empty).await, Some(1));
        let b = FilePath::parse("b").expect("good");
        let deleted = files.delete(&scope, &b, Condition::None).await;
        assert_eq!(deleted, Ok(true));
        assert_eq!(count(&first).await, Some(2));
    }
}
