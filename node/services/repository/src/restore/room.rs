//! Refuses a restore or a drill for which a node has too little disk space, before anything is written.

use std::collections::HashMap;

use bson::RawDocument;
use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use object_store::path::Path;
use tonic::Status;
use yunbase_server_proto::{DescribeHistoryRequest, NodeRoom};

use super::Restore;
use crate::chain::Chain;
use crate::cluster::CLUSTER;
use crate::error::Result;
use crate::format::{Id, folder};
use crate::references::References;

/// Restored documents are in the Raft log and in the database at the same time.
const DOCUMENT_FACTOR: u64 = 2;
const MIB: u64 = 1 << 20;

/// The stored size of each shared object. Empty files are left out.
pub(crate) async fn object_sizes(chain: &Chain) -> Result<HashMap<Id, u64>> {
    let objects = Path::from(folder(&chain.env, "objects"));
    let mut files = chain.repository.store.list(Some(&objects));
    let mut sizes = HashMap::new();
    while let Some(file) = files.try_next().await? {
        let name = hex::decode(file.location.filename().unwrap_or_default());
        if let Ok(id) = Id::try_from(name.unwrap_or_default())
            && file.size > 0
        {
            sizes.insert(id, file.size);
        }
    }
    Ok(sizes)
}

/// Why a node cannot take this many bytes of documents and of content; `None` if it can.
fn refusal(room: &NodeRoom, documents: u64, content: u64) -> Option<String> {
    let documents = if room.holds_documents { documents } else { 0 };
    // Chunks that the node has already are not stored again.
    let content = (content / 100 * u64::from(room.content_percent)).saturating_sub(room.content_bytes);
    let both = documents + content;
    let (on_data_disk, on_chunk_disks) = match (room.shares_disk, content) {
        (true, 0) => (documents, 0),
        (true, _) => (both, both),
        (false, _) => (documents, content),
    };
    let disks = [
        (on_data_disk, room.free_bytes, room.kept_bytes, "disk_reserve_mib"),
        (on_chunk_disks, room.chunk_free_bytes, room.chunk_kept_bytes, "chunk_reserve_mib"),
    ];
    let mut disks = disks.into_iter();
    let (need, free, kept, key) = disks.find(|(need, free, kept, _)| *need > free.saturating_sub(*kept))?;
    Some(format!(
        "needs about {} MiB on node {}, which has {} MiB of free disk space and must keep {} MiB (`{key}` and any safety margin)",
        need.div_ceil(MIB),
        room.node,
        free / MIB,
        kept.div_ceil(MIB)
    ))
}

impl Restore {
    /// The disk space that the documents and their indexes take while they are restored.
    fn document_bytes(&self) -> u64 {
        let mut bytes = 0;
        for tracked in self.collections.values() {
            let described = self.base.get(tracked.number);
            let described = described.and_then(|one| RawDocument::from_bytes(&one.definition).ok());
            for field in ["size", "indexSizeEstimate"] {
                let size = described.and_then(|one| one.get_i64(field).ok());
                bytes += size.map_or(0, i64::unsigned_abs);
            }
            bytes += tracked.added_bytes;
        }
        bytes * DOCUMENT_FACTOR
    }

    /// Fails with `resource_exhausted` unless every node that will hold the data has room for it. A restore that is resumed
    /// has used some of its room, and is only stopped when a disk runs low.
    pub fn check_room(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            if self.chain.env == CLUSTER {
                return Ok(());
            }
            let request = DescribeHistoryRequest { env: self.id.env.clone(), wants_room: true, ..Default::default() };
            let live = self.cluster.describe_history(request).await?;
            let sample = self.blocks.sample.as_ref();
            if live.is_being_restored && sample.is_none() {
                return Ok(());
            }
            let documents = self.document_bytes();
            let refused = |content: u64| {
                let mut rooms = live.rooms.iter();
                rooms.find_map(|room| refusal(room, documents, content))
            };
            let mut content = 0;
            if refused(0).is_none() && !self.settings.is_empty() {
                let sizes = object_sizes(&self.chain).await?;
                let bytes_max = sample.map_or(u64::MAX, |sample| sample.bytes_max);
                // Finding the blocks of this backup takes many reads, so an upper bound is tried first.
                if refused(sizes.values().sum::<u64>().min(bytes_max)).is_some() {
                    let mut references = References::default();
                    references.add(&self.chain, false).await?;
                    let blocks = references.blocks.iter().filter_map(|id| sizes.get(id));
                    content = blocks.sum::<u64>().min(bytes_max);
                }
            }
            let Some(reason) = refused(content) else {
                return Ok(());
            };
            let (work, other) = match sample {
                Some(_) => ("drill", "drill in another cluster with --target"),
                None => ("restore", "restore single collections"),
            };
            Err(Status::resource_exhausted(format!(
                "the {work} {reason}; delete and purge data, enlarge the disk, or {other}"
            ))
            .into())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_disk_of_each_node_needs_room_above_its_reserve() {
        let room = NodeRoom {
            node: 2,
            holds_documents: true,
            free_bytes: 1500 * MIB,
            kept_bytes: 320 * MIB,
            shares_disk: true,
            chunk_free_bytes: 1500 * MIB,
            chunk_kept_bytes: 1024 * MIB,
            content_bytes: 100 * MIB,
            content_percent: 100,
        };
        assert_eq!(refusal(&room, 1180 * MIB, 100 * MIB), None);
        let expected = "needs about 1181 MiB on node 2, which has 1500 MiB of free disk space and must keep 320 MiB (`disk_reserve_mib` and any safety margin)";
        assert_eq!(refusal(&room, 1181 * MIB, 0).as_deref(), Some(expected));
        assert_eq!(refusal(&room, 76 * MIB, 500 * MIB), None);
        let refused = refusal(&room, 77 * MIB, 500 * MIB).unwrap();
        assert!(refused.contains("`chunk_reserve_mib`"), "{refused}");
        let other = NodeRoom { holds_documents: false, ..room };
        assert_eq!(refusal(&other, 5000 * MIB, 0), None);
    }
}
