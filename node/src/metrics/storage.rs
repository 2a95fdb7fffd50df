//! Metrics of disks and file chunks.

use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::registry::{Registry, Unit};
use yunbase_net::peer_proto::ChunksReport;

use super::gauge;

pub(super) fn register(page: &mut Registry, disk_free_bytes: u64, chunks: &ChunksReport) {
    for (name, help, bytes) in [
        ("disk_free", "Free space on the disk of the data directory", disk_free_bytes),
        ("chunk_disk_free", "Free space on the chunk disks", chunks.free_bytes),
        ("chunk_disk_size", "Size of the chunk disks", chunks.total_bytes),
        ("chunks_stored", "Space that this node's chunks take", chunks.stored_bytes),
    ] {
        page.register_with_unit(name, help, Unit::Bytes, gauge(bytes));
    }
    for (name, help, count) in [
        ("chunks", "Chunks on this node", chunks.chunks),
        ("chunks_damaged", "Corrupt chunks on this node that await repair", chunks.damaged_chunks),
        ("chunk_copies_missing", "Copies on any node that this node knows to be missing", chunks.missing_copies),
        ("chunks_lost", "Chunks without an intact copy, as of this node's last scan", chunks.lost_chunks),
        ("chunk_disks_failed", "Chunk disks that are full, read-only or absent", chunks.problems.len() as u64),
    ] {
        page.register(name, help, gauge(count));
    }
    let repaired = ConstCounter::new(chunks.repaired_copies);
    page.register("chunk_copies_repaired", "Copies that this node has restored", repaired);
}
