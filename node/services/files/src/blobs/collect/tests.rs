//! Tests of which chunks garbage collection deletes and keeps, on several nodes in one process.

use std::assert_matches;

use futures::FutureExt as _;
use yunbase_base::collections::FILES;

use super::*;
use crate::FileRecord;
use crate::blobs::BlobLimits;
use crate::cluster_fixture::{Fixture, GRACE, LEASE, new_file, noise, read, scope};
use crate::limits::INLINE_CHUNKS_MAX;

const HOUR: Duration = Duration::from_secs(3600);

async fn put(bed: &Fixture, path: &str, content: &[u8]) -> FileRecord {
    let files = &bed.nodes[0].files;
    let stored = files.put(&scope(), new_file(path), content).await;
    stored.expect("stored")
}

fn chunks_of(record: &FileRecord) -> Vec<ChunkHash> {
    let pieces = record.content.pieces().expect("a manifest");
    pieces.iter().map(|piece| piece.hash).collect()
}

/// How many of these chunks each node has.
async fn counts(bed: &Fixture, hashes: &[ChunkHash]) -> Vec<usize> {
    let mut counts = Vec::new();
    for node in &bed.nodes {
        let infos = node.files.blobs().store().infos(hashes.to_vec()).await;
        counts.push(infos.expect("looked up").iter().flatten().count());
    }
    counts
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_that_belong_elsewhere_are_removed_once_all_holders_have_theirs() {
    let bed = Fixture::new(4).await;
    bed.set_members(1..=3);
    let content = noise(2_000_000, 1);
    let record = put(&bed, "f", &content).await;
    bed.audit().await;
    let hashes = chunks_of(&record);
    let all = hashes.len();
    assert_eq!(counts(&bed, &hashes).await, [all, all, all, 0]);

    // Another node joins. No copy of its share may be removed until it has that share.
    bed.set_members(1..=4);
    bed.collect().await;
    bed.clock.pass(BlobLimits::default().layout_calm + GRACE + LEASE);
    bed.collect().await;
    assert_eq!(counts(&bed, &hashes).await, [all, all, all, 0]);
    let found = bed.audit().await;
    assert!(found.missing_copies > 0, "{found:?}");
    assert_eq!(found.missing_copies, found.repaired_copies);

    // Nor is anything removed until the membership has been stable.
    bed.set_members(1..=3);
    bed.collect().await;
    bed.set_members(1..=4);
    bed.collect().await;
    assert_eq!(counts(&bed, &hashes).await[..3], [all, all, all]);
    bed.clock.pass(BlobLimits::default().layout_calm);
    assert_eq!(bed.collect().await, 0, "all of them have a name");
    let layout = bed.nodes[0].files.blobs().layout().get();
    let share = |node: u64| {
        let belong = hashes.iter().filter(|hash| layout.holds(node, hash));
        belong.count()
    };
    let expected: Vec<usize> = (1..=4).map(share).collect();
    assert_eq!(counts(&bed, &hashes).await, expected);
    assert_eq!(expected.iter().sum::<usize>(), 3 * all);
    for node in &bed.nodes {
        let whole = read(&node.files, &record).await;
        assert_eq!(whole.as_deref(), Ok(&content[..]));
    }
    assert!(bed.audit().await.is_clean());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_list_of_chunks_keeps_nothing_else_from_being_collected() {
    let mut bed = Fixture::new(3).await;
    let small = put(&bed, "small", b"small").await;
    let files = bed.nodes[0].files.clone();
    // Enough identical chunks to require a chunk list.
    let pinned = files.blobs().begin();
    let mut content = files.blobs().build(pinned.upload());
    let piece = small.content.pieces().expect("a manifest")[0];
    for _ in 0..=INLINE_CHUNKS_MAX {
        content.push(piece).await.expect("added");
    }
    let built = content.finish().await.expect("a content");
    assert!(built.content.are_lists);
    let list = built.content.pieces().expect("a manifest")[0].hash;
    let large =
        FileRecord { path: "large".to_owned(), size: built.bytes as i64, content: built.content, ..small.clone() };
    let store = &files.inner().store;
    assert_eq!(store.insert(&scope(), FILES, &large).await, Ok(true));
    drop(pinned);
    let garbage = chunks_of(&put(&bed, "other", &noise(300_000, 2)).await);
    put(&bed, "other", b"replaced").await;
    // The last copy may still be in flight. Do not read the list, which would cache it.
    while counts(&bed, &[list]).await != [1, 1, 1] {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    while counts(&bed, &[list]).await != [0, 0, 0] {
        bed.clock.pass(GRACE + LEASE);
        for node in &bed.nodes {
            let store = node.files.blobs().store();
            store.collect(&[list], u64::MAX).await.expect("collected");
        }
    }

    // A node that does not answer may have the list.
    bed.stop(2).await;
    let unknown = files.collector().pass().await;
    assert_matches!(unknown, Err(StorageError::Unavailable(_)));
    bed.restart(2, false).await;
    bed.clock.pass(GRACE + LEASE);
    assert!(bed.collect().await > 0);
    assert_eq!(counts(&bed, &garbage).await, [0, 0, 0]);
    let whole = read(&files, &small).await;
    assert_eq!(whole.as_deref(), Ok(&b"small"[..]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_goes_on_when_its_old_file_is_replaced() {
    let bed = Fixture::new(1).await;
    let files = &bed.nodes[0].files;
    // With the grace period of a real node.
    let short = files.collector();
    let collector =
        Collector::new(short.blobs.clone(), short.manifests.clone(), short.map.clone(), short.clock.clone(), 24 * HOUR);
    let content = noise(1_000_000, 1);
    let old = put(&bed, "f", &content).await;
    bed.clock.pass(48 * HOUR);
    assert_eq!(collector.pass().await, Ok(0));
    bed.clock.pass(7 * HOUR);
    put(&bed, "f", b"new").await;
    for _ in 0..6 {
        assert_eq!(collector.pass().await, Ok(0));
        let counted = collector.count().await.expect("counted");
        assert_eq!(counted.past_grace, 0);
        let whole = read(files, &old).await;
        assert_eq!(whole.as_deref(), Ok(&content[..]));
        bed.clock.pass(HOUR);
    }
    let chunks = chunks_of(&old).len() as u64;
    let counted = collector.count().await.expect("counted");
    assert_eq!((counted.past_grace, counted.within_grace), (chunks, 0));
    assert_eq!(collector.pass().await, Ok(chunks));
    assert!(read(files, &old).await.is_err());
    let counted = collector.count().await.expect("counted");
    assert_eq!(counted, Unnamed::default());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wait_for_old_pins_after_a_start_is_not_an_error() {
    let mut bed = Fixture::new(1).await;
    let garbage = chunks_of(&put(&bed, "f", &noise(1_000_000, 1)).await);
    put(&bed, "f", b"new").await;
    bed.clock.pass(GRACE + LEASE);
    bed.restart(0, false).await;
    assert_eq!(bed.collect().await, 0);
    bed.clock.pass(LEASE);
    assert_eq!(bed.collect().await, garbage.len() as u64);
}

/// Runs an early pass on every node; returns the number of deleted copies.
async fn collect_early(bed: &Fixture) -> StorageResult<u64> {
    let mut deleted = 0;
    for node in &bed.nodes {
        let pass = node.files.collector().early_pass(Duration::ZERO, None);
        deleted += pass.await?.deleted;
    }
    Ok(deleted)
}

/// Stores a file on all nodes and deletes it; returns its chunks.
async fn put_and_delete(bed: &Fixture, path: &str, seed: u64) -> Vec<ChunkHash> {
    let hashes = chunks_of(&put(bed, path, &noise(200_000, seed)).await);
    while counts(bed, &hashes).await != vec![hashes.len(); bed.nodes.len()] {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let (scope, path) = (scope(), new_file(path).path);
    let deleted = bed.nodes[0].files.delete(&scope, &path, crate::Condition::None);
    assert_eq!(deleted.await, Ok(true));
    hashes
}

async fn purge(bed: &Fixture, path: &str, dry_run: bool) -> u64 {
    let (scope, mut purged) = (scope(), crate::Held::default());
    let outcome = bed.nodes[0].files.purge(&scope, path, dry_run, &mut purged);
    outcome.await.expect("purged");
    purged.count
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_deletes_the_chunks_of_its_files_and_no_others() {
    let mut bed = Fixture::new(3).await;
    let purged = put_and_delete(&bed, "old/a", 1).await;
    let restorable = put_and_delete(&bed, "older", 2).await;
    let shared = put_and_delete(&bed, "old/b", 3).await;
    put(&bed, "live", &noise(200_000, 3)).await;
    assert_eq!(purge(&bed, "old", true).await, 2);
    bed.clock.pass(HOUR);
    assert_eq!(collect_early(&bed).await, Ok(0));
    assert_eq!(purge(&bed, "old", false).await, 2);
    assert_eq!(collect_early(&bed).await, Ok(3 * purged.len() as u64));
    assert_eq!(counts(&bed, &purged).await, [0; 3]);
    assert_eq!(counts(&bed, &restorable).await, [restorable.len(); 3]);
    assert_eq!(counts(&bed, &shared).await, [shared.len(); 3]);

    // A node that does not respond may be in the middle of an upload.
    assert_eq!(purge(&bed, "", false).await, 1);
    bed.stop(2).await;
    assert!(collect_early(&bed).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_keeps_what_an_upload_on_another_node_needs_and_waits_for_no_full_backup() {
    let bed = Fixture::new(3).await;
    let hashes = put_and_delete(&bed, "f", 1).await;
    bed.clock.pass(HOUR);
    let blobs = bed.nodes[1].files.blobs();
    let upload = blobs.begin();
    blobs.pin_all(upload.upload(), &hashes).await.expect("pinned");
    assert_eq!(purge(&bed, "", false).await, 1);
    // Only a quorum is certain to have the pins.
    collect_early(&bed).await.expect("a pass");
    assert!(counts(&bed, &hashes).await.iter().sum::<usize>() >= 2 * hashes.len());

    drop(upload);
    bed.clock.pass(HOUR);
    blobs.note_backup(0);
    // Only a pass that nobody asked for waits.
    let collector = bed.nodes[0].files.collector();
    let unasked = collector.early_pass(Duration::ZERO, Some(Duration::ZERO));
    let waiting = tokio::time::timeout(Duration::from_millis(500), unasked);
    assert!(waiting.await.is_err());
    assert!(counts(&bed, &hashes).await.iter().sum::<usize>() >= 2 * hashes.len());

    // The backup now counts as reading for five minutes.
    blobs.note_backup(1 << 30);
    let purging = tokio::time::timeout(Duration::from_secs(120), collect_early(&bed));
    assert!(purging.await.expect("no wait").expect("a pass") > 0);
}

/// A continuous backup that has reached a time.
struct Reached {
    until_ms: Mutex<i64>,
    asked: tokio::sync::Notify,
}

impl BackupProgress for Reached {
    fn has_stored(&self, at_ms: i64) -> BoxFuture<'_, bool> {
        let has_stored = at_ms <= *self.until_ms.lock();
        self.asked.notify_one();
        Box::pin(std::future::ready(has_stored))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_keeps_replaced_content_until_the_continuous_backup_has_stored_it() {
    let bed = Fixture::new(1).await;
    let collector = bed.nodes[0].files.collector();
    let replaced = chunks_of(&put(&bed, "f", &noise(200_000, 1)).await);
    put(&bed, "f", b"new").await;
    bed.clock.pass(HOUR);
    // The backup has stalled only a second ago.
    let until_ms = Mutex::new(collector.clock.now_unix_ms() - 1000);
    let backup = Arc::new(Reached { until_ms, asked: tokio::sync::Notify::new() });
    collector.wait_for(Arc::<Reached>::downgrade(&backup));

    let mut pass = Box::pin(collector.early_pass(Duration::ZERO, None));
    for _ in 0..2 {
        tokio::select! {
            outcome = &mut pass => panic!("the pass did not wait: {outcome:?}"),
            () = backup.asked.notified() => {}
        }
    }
    assert_eq!(counts(&bed, &replaced).await, [replaced.len()]);
    *backup.until_ms.lock() = i64::MAX;
    pass.await.expect("a pass");
    assert_eq!(counts(&bed, &replaced).await, [0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_ordinary_pass_keeps_replaced_content_until_the_continuous_backup_has_stored_it() {
    let bed = Fixture::new(1).await;
    let collector = bed.nodes[0].files.collector();
    let until_ms = Mutex::new(collector.clock.now_unix_ms());
    let backup = Arc::new(Reached { until_ms, asked: tokio::sync::Notify::new() });
    collector.wait_for(Arc::<Reached>::downgrade(&backup));
    let replaced = chunks_of(&put(&bed, "f", &noise(200_000, 1)).await);
    put(&bed, "f", b"new").await;
    for _ in 0..3 {
        bed.clock.pass(GRACE + LEASE);
        assert_eq!(collector.pass().await.expect("a pass"), 0);
    }
    assert_eq!(collector.count().await.expect("counted").past_grace, 0);

    // The backup is still behind, but has passed the scan that found the chunks.
    *backup.until_ms.lock() = collector.clock.now_unix_ms() - 1000;
    collector.pass().await.expect("a pass");
    assert_eq!(counts(&bed, &replaced).await, [0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_missed_a_purge_gets_the_request_once_with_the_retry() {
    let mut bed = Fixture::new(3).await;
    bed.stop(2).await;
    purge(&bed, "", false).await;
    bed.restart(2, false).await;
    let take_request = |at: usize| {
        let activity = &bed.nodes[at].files.blobs().inner.activity;
        activity.purge.notified().now_or_never().is_some()
    };
    assert_eq!([0, 1, 2].map(take_request), [true, true, false]);

    let collector = bed.nodes[0].files.collector();
    let retries = async {
        while collector.early_pass(Duration::ZERO, None).await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let retried = tokio::time::timeout(Duration::from_secs(120), retries);
    retried.await.expect("all nodes respond");
    assert_eq!([0, 1, 2].map(take_request), [false, false, true]);
    collect_early(&bed).await.ok();
    assert_eq!([0, 1, 2].map(take_request), [false; 3]);
}
