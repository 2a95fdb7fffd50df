//! The Rust SDK against real nodes: its examples, transactions, bulk writes and streams.

use std::assert_matches;

// Each `main` only connects and calls `run`.
#[allow(dead_code)]
#[path = "../../../client/examples/bulk_upsert.rs"]
mod bulk_upsert;
#[allow(dead_code)]
#[path = "../../../client/examples/change_feed.rs"]
mod change_feed;
#[allow(dead_code)]
#[path = "../../../client/examples/transfer.rs"]
mod transfer;

use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use bson::{Document, doc};
use futures::TryStreamExt as _;
use futures::future::join_all;
use tokio::net::{TcpListener, TcpStream};
use yunbase_client::filter::{all, eq, id};
use yunbase_client::update::inc;
use yunbase_client::{Client, Error, LiveChange, LiveEvent, Updated, Write, Written};

use crate::cluster::Cluster;
use crate::hosts::{self, Hosts};

const DEADLINE: Duration = Duration::from_secs(60);

async fn check_bulk_writes(client: &Client) {
    let items = client.collection::<Document>("items");
    let inserts = (0..1200).map(|number| Write::insert_one(&doc! { "_id": number, "n": number }));
    let inserted: Vec<Written> = items.bulk_write(inserts).await.into_iter().map(Result::unwrap).collect();
    assert!(inserted.into_iter().eq((0..1200_i32).map(|number| Written::Inserted(number.into()))));
    assert_eq!(items.distinct::<i32>("n", all()).await.unwrap(), Vec::from_iter(0..1200));

    // Writes to one document keep their order, and a refusal stops nothing.
    let writes = [
        Write::upsert(eq("sku", "a"), inc("n", 1)),
        Write::upsert(eq("sku", "a"), inc("n", 1)),
        Write::insert_one(&doc! { "_id": 7 }),
        Write::delete_one(doc! { "sku": "a", "n": 2 }),
    ];
    let results = items.bulk_write(writes).await;
    assert_matches!(results[0], Ok(Written::Updated(Updated { upserted_id: Some(_), .. })), "{results:?}");
    assert_matches!(results[1], Ok(Written::Updated(Updated { modified: 1, .. })), "{results:?}");
    assert_eq!(results[2].as_ref().unwrap_err().code(), "DATABASE_DUPLICATE_WRITE");
    assert_eq!(results[3].as_ref().unwrap(), &Written::Deleted(1));
}

/// Needs the 1,200 documents of `check_bulk_writes`.
async fn check_transactions(client: &Client) {
    // Another write gets between the read and the commit of the first run.
    let runs = &AtomicI32::new(0);
    let doubling = client.transaction(|transaction| async move {
        let items = transaction.collection::<Document>("items");
        let n = items.get(1).await?.unwrap().get_i32("n").unwrap();
        if runs.fetch_add(1, Ordering::Relaxed) == 0 {
            client.collection::<Document>("items").update_one(id(1), inc("n", 10)).await?;
        }
        items.put(1, &doc! { "n": 2 * n }).await?;
        Ok::<_, Error>(2 * n)
    });
    assert_eq!((doubling.await.unwrap(), runs.load(Ordering::Relaxed)), (22, 2));

    // A result is whole or refused, and a refusal leaves the transaction open.
    let reading = client.transaction(|transaction| async move {
        let items = transaction.collection::<Document>("items");
        for query in [items.find(all()), items.find(all()).sort_by("n")] {
            assert_eq!(query.all().await.unwrap_err().code(), "EXCEED_REQUEST_LIMIT");
        }
        assert_eq!(items.count(all()).await.unwrap_err().code(), "INVALID_PARAM");
        assert_eq!(items.find(all()).limit(20).page_documents(7).all().await?.len(), 20);
        Ok::<_, Error>(items)
    });
    let leaked = reading.await.unwrap();
    assert_eq!(leaked.delete_one(id(1)).await.unwrap_err().code(), "INVALID_PARAM");
}

async fn check_all(client: &Client) {
    transfer::run(client).await.unwrap();
    bulk_upsert::run(client).await.unwrap();
    change_feed::run(client).await.unwrap();
    client.create_collection("items").await.unwrap();
    check_bulk_writes(client).await;
    check_transactions(client).await;
}

/// Starts a proxy for `node` that closes each connection which begins with the preface of HTTP/2. Returns its URL.
async fn start_http1_proxy(node: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        loop {
            let (mut client, node) = (listener.accept().await.unwrap().0, node.clone());
            tokio::spawn(async move {
                let mut start = [0; 3];
                client.peek(&mut start).await?;
                if &start != b"PRI" {
                    let mut node = TcpStream::connect(node).await?;
                    client.set_nodelay(true).and(node.set_nodelay(true))?;
                    tokio::io::copy_bidirectional(&mut client, &mut node).await?;
                }
                Ok::<_, std::io::Error>(())
            });
        }
    });
    url
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t22_examples_transactions_and_bulk_writes_give_the_right_results() {
    let cluster = Cluster::start(1, 20_800);
    check_all(&cluster.client(0, DEADLINE).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t22_the_same_through_the_tunnel() {
    let mut hosts = Hosts::new(21_700);
    hosts.configure_founder("");
    hosts.start(1);
    check_all(&hosts::client(start_http1_proxy(hosts.http(1)).await).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t22_the_same_before_an_upgrade_is_finalized() {
    let mut hosts = Hosts::new(21_800);
    hosts.level -= 1;
    hosts.configure_founder("");
    hosts.start(1);
    check_all(&hosts::client(hosts.url(1)).await).await;
}

/// Steps: clients count in transactions and bulk writes while the leader is killed; none fails, and each has counted once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t23_commits_and_bulk_writes_apply_once_when_the_leader_dies() {
    let cluster = Cluster::start(3, 20_900);
    let client = &cluster.client(0, DEADLINE).await;
    client.create_collection("counters").await.unwrap();
    let counters = &client.collection::<Document>("counters");
    let (steps, stop) = (&AtomicI32::new(0), &AtomicBool::new(false));
    let counting = (0..8).map(|number| async move {
        let mut count = 0;
        while !stop.load(Ordering::Relaxed) {
            if number % 2 == 0 {
                let counted = client.transaction(|transaction| async move {
                    transaction.collection::<Document>("counters").upsert(id(number), inc("n", 1)).await
                });
                counted.await.unwrap();
                count += 1;
            } else {
                for result in counters.bulk_write([1, 2].map(|n| Write::upsert(id(number), inc("n", n)))).await {
                    result.unwrap();
                }
                count += 3;
            }
            steps.fetch_add(1, Ordering::Relaxed);
        }
        doc! { "_id": number, "n": count }
    });
    let after_more_steps = || async move {
        let wanted = steps.load(Ordering::Relaxed) + 100;
        while steps.load(Ordering::Relaxed) < wanted {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let leader = cluster.leader(1).unwrap();
    let killing = async {
        after_more_steps().await;
        cluster.kill(leader);
        after_more_steps().await;
        stop.store(true, Ordering::Relaxed);
    };
    let (expected, ()) = tokio::join!(join_all(counting), killing);
    assert_eq!(counters.find(all()).all().await.unwrap(), expected);
}

/// Steps: a feed and a live query are open on a node that is killed; the feed misses nothing, and the query begins again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn t24_streams_continue_on_another_node() {
    let cluster = Cluster::start(3, 21_900);
    let client = cluster.client(0, DEADLINE).await;
    let writer = cluster.client(1, DEADLINE).await;
    writer.create_collection("notes").await.unwrap();
    let (watched, written) = (client.collection::<Document>("notes"), writer.collection::<Document>("notes"));
    let mut feed = watched.changes().open().await.unwrap();
    let mut live = watched.live(all()).open().await.unwrap();
    assert_eq!(live.try_next().await.unwrap(), Some(LiveEvent::Snapshot(Vec::new())));
    let notes = [doc! { "_id": 1 }, doc! { "_id": 2 }];
    written.insert_one(&notes[0]).await.unwrap();
    assert_eq!(feed.try_next().await.unwrap().unwrap().document.as_ref(), Some(&notes[0]));
    assert_eq!(live.try_next().await.unwrap(), Some(LiveEvent::Changes(vec![LiveChange::Entered(notes[0].clone())])));

    cluster.kill(1);
    written.insert_one(&notes[1]).await.unwrap();
    assert_eq!(feed.try_next().await.unwrap().unwrap().document.as_ref(), Some(&notes[1]));
    assert_eq!(live.try_next().await.unwrap(), Some(LiveEvent::Snapshot(notes.to_vec())));
}
