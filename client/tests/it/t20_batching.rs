//! Many callers share one stream: frames fill up, the window of the session holds.

use std::time::Duration;

use bson::doc;
use tokio::task::unconstrained;
use yunbase_client::testing::fake::{Fake, Fault};

#[tokio::test]
async fn concurrent_callers_share_frames() {
    let fake = Fake::start(1).await;
    let client = fake.builder().connect().await.unwrap();
    client.create_collection("c").await.unwrap();
    let before = fake.frames().len();
    let collection = client.collection("c");
    let documents: Vec<_> = (0..32).map(|n| doc! {"_id": n}).collect();
    let mut callers: Vec<_> =
        documents.iter().map(|document| Box::pin(unconstrained(collection.insert_one(document)))).collect();
    // The transport runs on this thread, so it finds all requests queued.
    for caller in &mut callers {
        assert!(futures::poll!(caller).is_pending());
    }
    futures::future::try_join_all(callers).await.unwrap();
    assert_eq!(fake.frames()[before..], [32]);
    assert_eq!(fake.store().documents("c").len(), 32);
}

#[tokio::test(start_paused = true)]
async fn the_window_holds_while_one_answer_is_late() {
    crate::clock::start();
    let fake = Fake::start(1).await;
    let client = fake.builder().connect().await.unwrap();
    client.create_collection("c").await.unwrap();
    fake.fault_next(0, [Fault::Delay(Duration::from_millis(150))]);
    let callers: Vec<_> = (0..200)
        .map(|n| {
            let collection = client.collection("c");
            tokio::spawn(async move { collection.insert_one(&doc! {"_id": n}).await.unwrap() })
        })
        .collect();
    tokio::time::sleep(Duration::from_millis(75)).await;
    let sequences = fake.seen().iter().map(|seen| seen.sequence).max().unwrap();
    assert!(sequences <= 2 + 64, "sequence {sequences} was sent while an early one was open");
    for caller in callers {
        caller.await.unwrap();
    }
    assert_eq!(fake.store().violations, Vec::<String>::new());
    assert_eq!(fake.store().changes, 201);
}
