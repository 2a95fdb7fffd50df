//! Tests that deleted chunks return their space, also on a full disk.

use super::*;
use crate::chunk::ChunkHash;
use crate::error::PutError;
use crate::pins::UploadId;

const BYTES: usize = 1_000;

fn options(reserve_bytes: u64) -> StoreOptions {
    StoreOptions { segment_bytes: 32 << 10, reserve_bytes, ..small_options() }
}

/// Fills a disk, then deletes every third chunk, so that no segment is half dead. Returns the store, the kept chunks and
/// the number of deleted ones.
async fn thinned(disk: &SimDisk, reserve_bytes: u64) -> (Store, Vec<Chunk>, usize) {
    let edges = TestEdges::new();
    disk.set_capacity(200_000 + reserve_bytes);
    let store = open_sim(std::slice::from_ref(disk), &edges, options(reserve_bytes));
    let store = store.await.unwrap();
    let (mut kept, mut dropped) = (Vec::new(), Vec::new());
    for number in 0_u64.. {
        let chunk = chunk(2 * number + 1, BYTES);
        match store.put(&chunk).await {
            Ok(_) if number.is_multiple_of(3) => dropped.push(chunk.hash()),
            Ok(_) => kept.push(chunk),
            Err(error) => {
                assert_eq!(error, PutError::Full);
                break;
            }
        }
    }
    edges.advance(GRACE);
    let collected = store.collect(&dropped, edges.unix_ms()).await.unwrap();
    assert_eq!(collected.deleted, dropped.len());
    (store, kept, dropped.len())
}

async fn assert_holds(store: &Store, kept: &[Chunk]) {
    for chunk in kept {
        assert_eq!(store.get(chunk.hash()).await.unwrap(), chunk.bytes());
    }
    assert_eq!(store.status().await.disks[0].chunks, kept.len() as u64);
    assert!(store.verify().await.corrupt.is_empty());
}

#[tokio::test]
async fn holes_return_space_at_once_and_survive_a_rebuild_of_the_index() {
    let disk = SimDisk::new(1, 1).with_holes(true);
    // The reserve holds the deletions, but not the live part of a segment.
    let (store, kept, dropped) = thinned(&disk, 8_000).await;
    let free = disk.space().unwrap().free_bytes;
    assert!(free >= (dropped * BYTES) as u64, "{free}");
    assert_eq!(store.disk_bytes(), 208_000 - free);
    assert_eq!(store.status().await.disks[0].state, DiskState::Writable);
    assert_holds(&store, &kept).await;

    store.close().await;
    disk.crash();
    let rebuilding = StoreOptions { rebuilds_index: true, ..options(8_000) };
    let edges = TestEdges::new();
    let store = open_sim(std::slice::from_ref(&disk), &edges, rebuilding);
    let store = store.await.unwrap();
    assert_eq!(store.disk_bytes(), 208_000 - free);
    assert_holds(&store, &kept).await;
}

#[tokio::test]
async fn without_holes_a_short_disk_compacts_segments_that_are_mostly_live() {
    let disk = SimDisk::new(1, 1);
    let (store, kept, _) = thinned(&disk, 100_000).await;
    assert!(store.disk_bytes() > 195_000);
    while store.compact_step().await.bytes > 0 {}
    assert!(store.disk_bytes() < 150_000, "{}", store.disk_bytes());
    assert_holds(&store, &kept).await;
    store.put(&chunk(1_001, BYTES)).await.unwrap();
}

#[tokio::test]
async fn the_newest_segment_is_compacted_once_it_is_mostly_dead() {
    let (edges, disks) = (TestEdges::new(), [SimDisk::new(1, 1)]);
    let large = StoreOptions { segment_bytes: 256 << 20, ..small_options() };
    let store = open_sim(&disks, &edges, large).await.unwrap();
    let chunks: Vec<Chunk> = (0..300).map(|n| chunk(2 * n + 1, 60_000)).collect();
    for chunk in &chunks {
        store.put(chunk).await.unwrap();
    }
    assert!(store.disk_bytes() > 18_000_000);
    edges.advance(GRACE);
    let dropped: Vec<ChunkHash> = chunks[1..].iter().map(Chunk::hash).collect();
    store.collect(&dropped, edges.unix_ms()).await.unwrap();
    while store.compact_step().await.bytes > 0 {}
    assert!(store.disk_bytes() < 100_000, "{}", store.disk_bytes());
    assert_holds(&store, &chunks[..1]).await;
}

#[tokio::test]
async fn a_fence_replaces_the_grace_period() {
    let edges = TestEdges::new();
    let disks = [SimDisk::new(1, 1)];
    let store = open_sim(&disks, &edges, small_options()).await.unwrap();
    let (old, new) = (chunk(1, BYTES), chunk(3, BYTES));
    store.put(&old).await.unwrap();
    edges.advance(Duration::from_millis(1));
    let fence_ms = edges.unix_ms();
    store.put(&new).await.unwrap();
    let hashes: [ChunkHash; 2] = [old.hash(), new.hash()];
    store.pin(UploadId(1), &hashes[1..]).await.unwrap();
    assert_eq!(store.pinned_since_ms(), fence_ms);
    let collected = store.collect_before(&hashes, fence_ms).await;
    assert_eq!((collected.deleted, collected.pinned), (1, 1));
    assert_holds(&store, &[new]).await;
}
