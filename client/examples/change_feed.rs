//! Follows orders with a change feed, resumes it from a stored position, and watches the largest order with a live query.
//!
//! Start `yunbase dev`, then run `cargo run -p yunbase-client --example change_feed -- .yunbase`.
#![allow(clippy::print_stdout)]

use futures::TryStreamExt as _;
use serde::{Deserialize, Serialize};
use yunbase_client::{ChangeKind, Client, LiveChange, LiveEvent, Position, Result, filter, update};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Order {
    #[serde(rename = "_id")]
    id: i32,
    total: i32,
}

#[tokio::main]
async fn main() -> Result<()> {
    let folder = std::env::args().nth(1).unwrap_or_else(|| ".yunbase".to_owned());
    run(&Client::from_dev_json(folder).await?).await
}

/// Runs the example in a collection of its own.
pub(crate) async fn run(client: &Client) -> Result<()> {
    client.create_collection("example_orders").await?;
    let orders = client.collection::<Order>("example_orders");

    let mut feed = orders.changes().open().await?;
    orders.insert_one(&Order { id: 1, total: 30 }).await?;
    let change = feed.try_next().await?.expect("a feed ends only after an error");
    println!("{:?} {:?}", change.kind, change.document);
    assert_eq!(change.document, Some(Order { id: 1, total: 30 }));

    // A program stores the position together with the effect of the change, and resumes there after a restart.
    let stored = change.position.to_string();
    drop(feed);
    orders.update_one(filter::id(1), update::set("total", 40)).await?;
    let mut feed = orders.changes().after(Position::from(stored)).with_before().open().await?;
    let change = feed.try_next().await?.expect("a feed ends only after an error");
    println!("{:?} {:?} -> {:?}", change.kind, change.before, change.document);
    assert_eq!((change.kind, change.before), (ChangeKind::Update, Some(Order { id: 1, total: 30 })));

    let mut largest = orders.live(filter::all()).sort_by_descending("total").limit(1).open().await?;
    assert_eq!(largest.try_next().await?, Some(LiveEvent::Snapshot(vec![Order { id: 1, total: 40 }])));
    orders.insert_one(&Order { id: 2, total: 90 }).await?;
    let event = largest.try_next().await?;
    println!("{event:?}");
    let entered = LiveChange::Entered(Order { id: 2, total: 90 });
    assert!(matches!(event, Some(LiveEvent::Changes(changes)) if changes.contains(&entered)));

    client.drop_collection("example_orders").await
}
