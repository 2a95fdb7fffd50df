//! Merges the small segments of a backup into large ones with the same changes.
//!
//! A merged segment is stored beside its parts, which are deleted only after it has been read back. It is itself never merged
//! or deleted again, except with its backup. Every change is therefore in the repository at all times, whichever mergers run
//! or die, and neither a lock nor the head is involved. A reader that misses a part finds the merged segment.

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;

use crate::chain::{Chain, Link};
use crate::error::Result;
use crate::format::{Event, Kind, Segment, encode};
use crate::references::REQUESTS_AT_ONCE;

/// A merge is due after this many bytes of changes, however few segments they are in.
const DUE_BYTES: usize = 12 << 20;
/// A merged segment ends with the part that takes it over this size. It bounds the memory of mergers and readers.
const MERGED_BYTES: u64 = 16 << 20;

/// The segments that were written since the last merge began.
#[derive(Default)]
pub(crate) struct Unmerged {
    pub(crate) segments: u32,
    pub(crate) bytes: usize,
    /// An earlier writer may have left some.
    pub(crate) is_inherited: bool,
}

impl Unmerged {
    pub(crate) fn is_due(&self, segments_min: u32) -> bool {
        self.is_inherited || self.segments >= segments_min || self.bytes >= DUE_BYTES
    }
}

/// Merges the segments up to the head of `chain`, which must have been stored.
pub(crate) async fn merge(chain: &Chain) -> Result<()> {
    chain.repository.check().await?;
    let links = chain.links().await?;
    let runs: Vec<Vec<Link>> = links.chunk_by(can_join).map(<[Link]>::to_vec).collect();
    for run in runs {
        if run.len() > 1 {
            merge_run(chain, run).await?;
        }
    }
    delete_parts(chain).await
}

/// Only segments of one writer are joined, so that a clone which takes over the head can tell its changes from the others.
fn can_join(link: &Link, next: &Link) -> bool {
    let writer = |link: &Link| Some(link.segment.filter(|one| !one.is_merged)?.writer);
    writer(link).is_some() && writer(link) == writer(next)
}

/// Consecutive links, and their changes.
#[derive(Default)]
struct Parts {
    links: Vec<Link>,
    events: Vec<Event>,
    bytes: u64,
}

async fn merge_run(chain: &Chain, run: Vec<Link>) -> Result<()> {
    let mut parts = Parts::default();
    let mut reads = chain.read(run.clone()).zip(stream::iter(run));
    while let Some((read, link)) = reads.next().await {
        let ends = match read {
            Ok(events) => {
                parts.bytes += bincode::serialized_size(&events).unwrap_or(MERGED_BYTES);
                parts.links.push(link);
                parts.events.extend(events);
                parts.bytes >= MERGED_BYTES
            }
            // A damaged segment stays as it is, so that restores and checks still report it.
            Err(error) => error.into_damage().map(|_| true)?,
        };
        if ends {
            store(chain, std::mem::take(&mut parts)).await?;
        }
    }
    store(chain, parts).await
}

async fn store(chain: &Chain, Parts { links, events, .. }: Parts) -> Result<()> {
    let [first, .., last] = links[..] else {
        return Ok(());
    };
    let merged = Segment {
        after: first.after,
        to: last.to,
        has_contents: events.iter().any(|event| matches!(&event.kind, Kind::Put(item) if !item.contents.is_empty())),
        writer: chain.lineage.writer_after(first.after),
        is_merged: true,
    };
    let (path, record) = (chain.segment_path(&merged), encode(&events));
    drop(events);
    chain.repository.put(&path, record).await
}

/// Deletes the segments that a readable merged one contains, including those that an interrupted merge has left.
async fn delete_parts(chain: &Chain) -> Result<()> {
    let stored = chain.segments().await?;
    for merged in stored.clone() {
        let parts: Vec<Path> = stored
            .iter()
            .filter(|part| merged.replaces(part))
            .map(|part| Path::from(chain.segment_path(part)))
            .collect();
        if parts.is_empty() {
            continue;
        }
        let path = chain.segment_path(&merged);
        chain.repository.get::<Vec<Event>>(&path).await?;
        let deletions = stream::iter(parts).map(|path| async move { chain.repository.delete(&path).await });
        let deletions = deletions.buffer_unordered(REQUESTS_AT_ONCE).boxed();
        deletions.try_collect::<()>().await?;
    }
    Ok(())
}

#[cfg(test)]
#[path = "merge_test.rs"]
pub(crate) mod tests;
