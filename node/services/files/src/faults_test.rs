//! Tests of transfers while a peer is down, silent, full or stuck on its disk.

use std::time::Duration;

use yunbase_chunkstore::{ChunkHash, UploadId};

use crate::cluster_fixture::{Fault, Fixture, new_file, noise, read, scope};
use crate::{FileRecord, Files, StorageResult};

/// A transfer that waits for a faulty peer never ends, because the calls of the fixture do not time out.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Uploads a file, and confirms its chunks as the commit of an SDK's upload does.
async fn upload(files: &Files, content: &[u8]) -> StorageResult<FileRecord> {
    let steps = async {
        let record = files.put(&scope(), new_file("file"), content).await?;
        let pieces = record.content.pieces()?;
        let hashes: Vec<ChunkHash> = pieces.iter().map(|piece| piece.hash).collect();
        files.blobs().pin_all(UploadId(9), &hashes).await?;
        Ok(record)
    };
    tokio::time::timeout(WAIT_MAX, Box::pin(steps)).await.expect("no wait for the faulty peer")
}

async fn assert_downloads(files: &Files, record: &FileRecord, content: &[u8]) {
    let read = tokio::time::timeout(WAIT_MAX, read(files, record)).await;
    assert!(read.expect("no wait for the faulty peer").unwrap() == content);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_faulty_node_of_three_holds_up_no_transfer() {
    let cluster = Fixture::hedging(3).await;
    let (first, second) = (&cluster.nodes[0].files, &cluster.nodes[1].files);
    for (seed, fault) in (0..).zip([Fault::Silent, Fault::HungDisk, Fault::Full]) {
        // The second node lacks this file, as just after its join.
        cluster.set_members(1..=1);
        let old = noise(400_000, seed);
        let record = upload(first, &old).await.unwrap();
        cluster.set_members(1..=3);
        cluster.set_fault(2, Some(fault));
        assert_downloads(second, &record, &old).await;
        // Small uploads share calls, and a repeated large one first asks what the nodes have.
        for bytes in [1000, 2000, 3000, 400_000, 400_000] {
            let content = noise(bytes, 10 + seed);
            let record = upload(first, &content).await.unwrap();
            assert_downloads(second, &record, &content).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_nodes_only_the_sole_voter_stores_an_upload_alone() {
    let cluster = Fixture::hedging(2).await;
    let (first, second) = (cluster.nodes[0].files.clone(), cluster.nodes[1].files.clone());
    cluster.set_fault(1, Some(Fault::Full));
    assert!(upload(&first, b"both nodes vote").await.is_err());
    cluster.set_fault(1, None);

    for files in [&first, &second] {
        files.blobs().find_sole_voter_with(|| Some(1));
    }
    for (seed, files) in [(1, &first), (2, &second)] {
        upload(files, &noise(200_000, seed)).await.unwrap();
        assert!(cluster.audit().await.is_clean(), "both have a copy");
    }
    cluster.set_fault(0, Some(Fault::Full));
    assert!(upload(&second, b"only on the learner").await.is_err());
    cluster.set_fault(0, None);

    for (seed, fault) in [(3, Fault::Full), (4, Fault::Silent)] {
        cluster.set_fault(1, Some(fault));
        let content = noise(200_000, seed);
        let record = upload(&first, &content).await.unwrap();
        assert_downloads(&first, &record, &content).await;
    }
    cluster.set_fault(1, None);
    let found = cluster.audit().await;
    assert!(found.repaired_copies > 0 && found.unmade_copies == 0, "{found:?}");
}
