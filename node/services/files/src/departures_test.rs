//! Tests of node removal, on several nodes in one process.

use yunbase_chunkstore::ChunkHash;

use crate::FileRecord;
use crate::cluster_fixture::{Fixture, new_file, noise, read, scope};

async fn put(bed: &Fixture, path: &str, seed: u64) -> (FileRecord, Vec<u8>) {
    let content = noise(1_000_000, seed);
    let files = &bed.nodes[0].files;
    let stored = files.put(&scope(), new_file(path), &content[..]).await;
    (stored.expect("stored"), content)
}

fn chunks_of(record: &FileRecord) -> Vec<ChunkHash> {
    let pieces = record.content.pieces().expect("a manifest");
    pieces.iter().map(|piece| piece.hash).collect()
}

/// How many of these chunks a node has.
async fn count(bed: &Fixture, at: usize, hashes: &[ChunkHash]) -> usize {
    let store = bed.nodes[at].files.blobs().store();
    let infos = store.infos(hashes.to_vec()).await.expect("looked up");
    infos.iter().flatten().count()
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_leaving_node_has_is_copied_to_others_and_it_gets_nothing_new() {
    let mut bed = Fixture::new(4).await;
    // Node 1 is empty: of some chunks only 4 and one other have a copy.
    let (record, content) = put(&bed, "before", 1).await;
    bed.restart(0, true).await;
    bed.set_members_leaving(1..=4, &[4]);
    let found = bed.audit().await;
    assert!(found.missing_copies > 0 && found.unmade_copies == 0, "{found:?}");
    let hashes = chunks_of(&record);
    for at in 0..3 {
        assert_eq!(count(&bed, at, &hashes).await, hashes.len(), "place {at}");
    }
    // What only one of those that stay would have is not acknowledged, although the one that leaves has room for it.
    bed.stop(2).await;
    bed.stop(1).await;
    let files = &bed.nodes[0].files;
    let refused = files.put(&scope(), new_file("during"), &content[1..]).await;
    assert!(refused.is_err(), "{refused:?}");
    bed.stop(3).await;
    let alone = read(&bed.nodes[0].files, &record).await;
    assert_eq!(alone.as_deref(), Ok(&content[..]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leaving_node_is_waited_for_when_only_it_can_have_chunks() {
    let mut bed = Fixture::new(3).await;
    let (record, content) = put(&bed, "f", 1).await;
    bed.set_members_leaving(1..=3, &[3]);
    bed.stop(2).await;
    bed.restart(0, true).await;
    bed.restart(1, true).await;
    let silent = bed.audit().await;
    assert!(silent.unmade_copies > 0, "{silent:?}");
    bed.restart(2, false).await;
    let back = bed.audit().await;
    assert!(back.repaired_copies > 0 && back.unmade_copies == 0, "{back:?}");
    bed.stop(2).await;
    let without = read(&bed.nodes[1].files, &record).await;
    assert_eq!(without.as_deref(), Ok(&content[..]));
    // What nobody has is lost, and waited for by nobody.
    for at in 0..3 {
        bed.restart(at, true).await;
    }
    let lost = bed.audit().await;
    assert!(lost.lost_chunks > 0 && lost.unmade_copies == 0, "{lost:?}");
}
