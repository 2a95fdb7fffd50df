//! Merges under readers, interruptions, damage and clones.

use std::sync::Arc;

use object_store::ObjectStoreExt as _;
use object_store::memory::InMemory;
use yunbase_docdb_core::Position;

use super::*;
use crate::format::{Content, Head, Item, Lineage};
use crate::location::Location;
use crate::references::References;
use crate::repository::Repository;

/// An empty backup in a repository in memory.
pub(crate) async fn empty_chain() -> Chain {
    let folder = tempfile::tempdir().unwrap();
    let location = Location { address: folder.path().to_str().unwrap().to_owned(), s3_key: None };
    let repository = Repository::open_or_create(&location, "password").await;
    let (mut repository, config) = (repository.unwrap(), Path::from("config"));
    let content = std::fs::read(folder.path().join("config")).unwrap();
    repository.store = Arc::new(InMemory::new());
    repository.store.put(&config, content.into()).await.unwrap();
    let head = (Head::default(), Lineage::default());
    Chain::new(&repository, "shop", "1-0", head)
}

const CONTENT: Content = Content { id: [7; 32], blocks: 1, is_lost: false };

/// Adds `count` segments of one change, whose time is its writer. The change at position 3 has a file.
async fn write(chain: &mut Chain, writer: u64, count: u64) {
    for _ in 0..count {
        let after = chain.head.archived;
        let to = Position { log_index: after.log_index + 1, op: 0 };
        let has_contents = to.log_index == 3;
        let event = Event {
            position: to,
            at_ms: writer as i64,
            collection: "orders".to_owned(),
            kind: Kind::Put(Item {
                document: to.log_index.to_le_bytes().to_vec().into(),
                contents: Vec::from_iter(has_contents.then_some(CONTENT)),
            }),
        };
        let path = chain.segment_path(&Segment { after, to, has_contents, writer, is_merged: false });
        let record = encode(&vec![event]);
        chain.repository.put(&path, record).await.unwrap();
        if chain.lineage.writer_after(after) != writer {
            chain.lineage.writers.push((after, writer));
        }
        chain.head.archived = to;
    }
}

/// The encoded events of `links`, and `None` for each link that is damaged.
async fn read(chain: &Chain, links: Vec<Link>) -> Vec<Option<Vec<u8>>> {
    let (mut all, mut reads) = (Vec::new(), chain.read(links));
    while let Some(events) = reads.next().await {
        match events {
            Ok(events) => all.extend(events.iter().map(|event| Some(encode(event)))),
            Err(_) => all.push(None),
        }
    }
    all
}

async fn changes(chain: &Chain) -> Vec<Option<Vec<u8>>> {
    read(chain, chain.links().await.unwrap()).await
}

async fn objects(chain: &Chain) -> usize {
    chain.segments().await.unwrap().len()
}

#[tokio::test]
async fn a_day_of_steady_writes_never_has_more_than_500_segments() {
    let mut chain = empty_chain().await;
    for _ in 0..288 {
        write(&mut chain, 1, 150).await;
        assert!(objects(&chain).await <= 287 + 150);
        merge(&chain).await.unwrap();
    }
    assert_eq!(objects(&chain).await, 288);
    let all = changes(&chain).await;
    assert_eq!((all.len(), all.contains(&None)), (43_200, false));
}

#[tokio::test]
async fn readers_that_began_before_a_merge_get_the_same_changes() {
    let mut chain = empty_chain().await;
    write(&mut chain, 0, 4).await;
    write(&mut chain, 1, 3).await;
    let (early, links) = (chain.clone(), chain.links().await.unwrap());
    write(&mut chain, 1, 3).await;
    let before = changes(&chain).await;
    merge(&chain).await.unwrap();
    assert_eq!(objects(&chain).await, 2);
    assert_eq!(changes(&chain).await, before);
    assert_eq!(changes(&early).await, before[..7]);
    assert_eq!(read(&early, links).await, before[..7]);

    let mut references = References::default();
    references.add(&chain, false).await.unwrap();
    assert!(references.contains(&CONTENT.block(0)));
}

#[tokio::test]
async fn interrupted_and_overlapping_merges_are_completed() {
    let mut chain = empty_chain().await;
    write(&mut chain, 1, 9).await;
    let (before, links) = (changes(&chain).await, chain.links().await.unwrap());
    for run in [&links[..4], &links[2..6]] {
        merge_run(&chain, run.to_vec()).await.unwrap();
        assert_eq!(changes(&chain).await, before);
    }
    merge(&chain).await.unwrap();
    assert_eq!(objects(&chain).await, 3);
    assert_eq!(changes(&chain).await, before);
    assert_eq!(read(&chain, links).await, before);
}

#[tokio::test]
async fn a_merge_hides_no_damage_and_trusts_no_damaged_result() {
    let mut chain = empty_chain().await;
    write(&mut chain, 1, 8).await;
    let (store, stored) = (&chain.repository.store, chain.segments().await.unwrap());
    let path = |segment: &Segment| Path::from(chain.segment_path(segment));
    store.delete(&path(&stored[2])).await.unwrap();
    store.put(&path(&stored[5]), "x".into()).await.unwrap();
    let before = changes(&chain).await;
    assert_eq!(before.iter().filter(|one| one.is_none()).count(), 2);
    merge(&chain).await.unwrap();
    assert_eq!((objects(&chain).await, changes(&chain).await), (4, before));

    let mut chain = empty_chain().await;
    write(&mut chain, 1, 2).await;
    let links = chain.links().await.unwrap();
    merge_run(&chain, links).await.unwrap();
    let merged = chain.links().await.unwrap()[0].segment.unwrap();
    let path = Path::from(chain.segment_path(&merged));
    chain.repository.store.put(&path, "x".into()).await.unwrap();
    assert!(merge(&chain).await.is_err());
    assert_eq!(objects(&chain).await, 3);
}

#[tokio::test]
async fn a_clone_that_takes_over_the_head_gets_no_change_of_the_original() {
    let mut original = empty_chain().await;
    write(&mut original, 1, 4).await;
    let mut clone = original.clone();
    write(&mut original, 1, 3).await;
    write(&mut clone, 2, 5).await;
    let before = (changes(&original).await, changes(&clone).await);
    merge(&original).await.unwrap();
    merge(&clone).await.unwrap();
    assert_eq!((changes(&original).await, changes(&clone).await), before);
}
