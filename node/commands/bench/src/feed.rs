//! The `feed` workload: clients insert documents while one reader follows the change feed, and then a second reader catches up
//! with changes that were written while it was away.
//!
//! One operation is one change that the first reader has received. Its latency runs from the start of the insert.

use std::time::{Duration, Instant};

use futures::{TryStreamExt as _, future};
use hdrhistogram::Histogram;
use rand::RngExt as _;
use serde_json::json;
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_client::bson::{Document, doc};
use yunbase_client::{ChangeFeed, Collection};

use crate::report::{Report, histogram};
use crate::run::Plan;
use crate::server_cpu::{Usage, usage};

pub(super) const NAME: &str = "feed";

/// The `_id` of the last document, which tells the first reader to stop.
const LAST: &str = "last";
/// The most bytes of changes that the second reader catches up with, well within what the change log retains.
const CATCH_UP_BYTES_MAX: usize = 64 << 20;
/// The approximate size of a change in the log, without its value.
const CHANGE_BYTES: usize = 200;
/// Bytes of changes that one request writes for the second reader.
const BATCH_BYTES: usize = 200 << 10;

/// What the first reader has received.
struct Followed {
    latencies_us: Histogram<u64>,
    changes: u64,
}

pub(super) async fn run(plan: &Plan, target: &Environment) -> Result<Report, CliError> {
    let connections = plan.connect(target).await?;
    let (first, name) = (&connections[0], format!("bench_{:016x}", rand::random::<u64>()));
    first.create_collection(&name).await?;
    let collections: Vec<Collection<Document>> = connections.iter().map(|client| client.collection(&name)).collect();
    let measured = tokio::select! {
        measured = Box::pin(measure(plan, target, &collections)) => measured,
        _ = tokio::signal::ctrl_c() => Err(CliError::failed("interrupted")),
    };
    if plan.keep {
        eprintln!("kept collection {name}");
    } else if let Err(error) = first.drop_collection(&name).await {
        eprintln!("cannot drop collection {name}: {error}");
    }
    measured
}

async fn measure(plan: &Plan, target: &Environment, collections: &[Collection<Document>]) -> Result<Report, CliError> {
    let first = &collections[0];
    let value: String = (0..plan.value_bytes).map(|_| char::from(rand::rng().random_range(b' '..=b'~'))).collect();
    let feed = first.changes().open().await?;
    let began = Instant::now();
    let from = began + Duration::from_secs_f64(plan.warmup_seconds);
    let until = from + Duration::from_secs_f64(plan.seconds);

    let following = async {
        let followed = tokio::spawn(follow(feed, began, (from, until))).await;
        followed.map_err(|error| CliError::failed(format!("reader task failed: {error}")))?
    };
    let writing = async {
        let mut writers = tokio::task::JoinSet::new();
        for collection in collections.iter().cycle().take(plan.clients) {
            writers.spawn(write(collection.clone(), value.clone(), began, until));
        }
        let mut written = 0_u64;
        while let Some(count) = writers.join_next().await {
            written += count.map_err(|error| CliError::failed(format!("client task failed: {error}")))??;
        }
        first.insert_one(&doc! { "_id": LAST }).await?;
        Ok::<_, CliError>(written)
    };
    let metering = async {
        let server_usage = || if plan.server_cpu { usage(&target.cluster.pids) } else { Ok(Usage::default()) };
        tokio::time::sleep_until(from.into()).await;
        let before = server_usage()?;
        tokio::time::sleep_until(until.into()).await;
        Ok::<_, CliError>((before, server_usage()?))
    };
    let (followed, written, (before, after)) = future::try_join3(following, writing, metering).await?;
    if followed.changes != written {
        return Err(CliError::failed(format!("the feed had {} changes for {written} inserts", followed.changes)));
    }

    let mut report = Report::new(NAME, plan.clients, plan.seconds, &followed.latencies_us, 0);
    if plan.server_cpu {
        report.add_server_usage(before, after);
    }
    let count = (plan.records as usize).min(CATCH_UP_BYTES_MAX / (plan.value_bytes + CHANGE_BYTES));
    report.extras.insert("catch_up_per_s".into(), json!(catch_up(first, &value, count).await?.round()));
    Ok(report)
}

/// Inserts documents that carry the time of their request, and returns how many.
async fn write(
    collection: Collection<Document>,
    value: String,
    began: Instant,
    until: Instant,
) -> Result<u64, CliError> {
    let mut written = 0;
    while Instant::now() < until {
        let document = doc! { "sent_us": began.elapsed().as_micros() as i64, "value": value.as_str() };
        collection.insert_one(&document).await?;
        written += 1;
    }
    Ok(written)
}

/// Reads up to the last document, and records the changes that arrive between `from` and `until`.
async fn follow(
    mut feed: ChangeFeed<Document>,
    began: Instant,
    (from, until): (Instant, Instant),
) -> Result<Followed, CliError> {
    let mut followed = Followed { latencies_us: histogram(), changes: 0 };
    while let Some(change) = feed.try_next().await? {
        let Some(sent_us) = change.document.and_then(|document| document.get_i64("sent_us").ok()) else {
            break;
        };
        followed.changes += 1;
        let now = Instant::now();
        if (from..until).contains(&now) {
            let latency_us = ((now - began).as_micros() as u64).saturating_sub(sent_us.unsigned_abs());
            followed.latencies_us.saturating_record(latency_us.max(1));
        }
    }
    Ok(followed)
}

/// Writes `count` documents while no feed is open, and returns how many changes a second a resumed feed reads.
async fn catch_up(collection: &Collection<Document>, value: &str, count: usize) -> Result<f64, CliError> {
    let start = collection.changes().open().await?.position().clone();
    let batch = vec![doc! { "value": value }; (BATCH_BYTES / (value.len() + CHANGE_BYTES)).max(1)];
    for written in (0..count).step_by(batch.len()) {
        collection.insert_many(&batch[..batch.len().min(count - written)]).await?;
    }
    let began = Instant::now();
    let mut feed = collection.changes().after(start).open().await?;
    for _ in 0..count {
        feed.try_next().await?;
    }
    Ok(count as f64 / began.elapsed().as_secs_f64())
}
