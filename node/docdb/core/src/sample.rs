//! A uniform random sample of a collection, without reading all of it.
//!
//! The sample is a set of random positions in `_id` order. Seeking to random keys would be simpler, but would favor
//! documents that follow a gap, which is wrong for uses such as a prize draw. To find a position quickly, a replica
//! keeps a [`Directory`] of the collection in memory. The first sample builds it with one scan, and later samples bring
//! it up to date from the change log. It affects only the cost of a sample, never the result.

use std::collections::HashSet;
use std::sync::Arc;

use bson::RawDocument;
use parking_lot::Mutex;

use crate::catalog::Collection;
use crate::change_log::{self, ChangeKind, ChangesError};
use crate::error::{Error, Result};
use crate::keys::{self, Position};
use crate::kv::{Direction, Family};
use crate::query::Examined;
use crate::read::Snapshot;
use crate::state::Counters;
use crate::value::malformed;
use crate::write::encode_id;

/// Documents in a new segment, unless that would make more than `SEGMENTS_MAX`.
const SEGMENT_DOCUMENTS_MIN: u64 = 32;
const SEGMENTS_MAX: u64 = 32_768;
/// The directory is built again once a segment has grown to this many times its original size.
const GROWTH_MAX: u64 = 256;
/// Changes that are read to update a directory; with more, it is built again.
const CHANGES_MAX: usize = 20_000;
const CHANGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// A larger sample is drawn by a scan.
const SIZE_MAX: u64 = 10_000;

/// The directory of a collection, shared by all versions of the catalog.
#[derive(Debug, Clone, Default)]
pub(crate) struct SharedDirectory(Arc<Mutex<Option<Directory>>>);

/// A collection divided into consecutive segments, each with its exact number of documents.
#[derive(Debug)]
struct Directory {
    as_of: Position,
    /// The smallest encoded `_id` of each segment; empty for the first.
    starts: Vec<Box<[u8]>>,
    counts: Vec<u64>,
    segment_documents: u64,
}

/// Whether drawing `size` of `documents` by position is cheaper than a scan.
pub(crate) fn is_worthwhile(size: u64, documents: u64) -> bool {
    size <= SIZE_MAX && documents > 100 && size.saturating_mul(20) < documents
}

/// Passes `size` distinct documents to `visit` in random order, until it returns false. `documents` is the size of the
/// collection.
pub(crate) fn draw(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    (size, documents): (u64, u64),
    random: &mut dyn FnMut() -> u64,
    visit: &mut dyn FnMut(&RawDocument) -> Result<bool>,
) -> Result<()> {
    let (mut positions, mut drawn) = (Vec::new(), HashSet::new());
    while (positions.len() as u64) < size {
        let position = random() % documents;
        positions.extend(drawn.insert(position).then_some(position));
    }
    for (start, offset) in locate(snapshot, collection, documents, &positions)? {
        let mut range = keys::documents(collection.id);
        range.start = keys::document(collection.id, &start);
        let mut cursor = snapshot.view.scan(Family::Docs, &range, Direction::Forward);
        for step in 0..=offset {
            snapshot.budget.check_time(step)?;
            if !cursor.advance()? {
                return Err(Error::internal("a collection has fewer documents than its count"));
            }
        }
        snapshot.budget.note(Examined { keys: offset, documents: 1, index: None });
        if !visit(RawDocument::from_bytes(cursor.value()).map_err(malformed)?)? {
            break;
        }
    }
    Ok(())
}

/// For each position, the start of its segment and its offset there.
fn locate(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    documents: u64,
    positions: &[u64],
) -> Result<Vec<(Box<[u8]>, u64)>> {
    // Concurrent samples wait, so that one builds the directory for all.
    let mut shared = collection.directory.0.lock();
    let counters = Counters::load(snapshot.view)?;
    let updated = match shared.take() {
        Some(directory) => directory.update(snapshot, collection, &counters)?,
        None => None,
    };
    let directory = match updated.filter(|it| it.counts.iter().sum::<u64>() == documents) {
        Some(directory) => directory,
        None => Directory::build(snapshot, collection, documents, counters.last_change)?,
    };
    let directory = shared.insert(directory);
    let ends = directory.counts.iter().scan(0, |sum, count| {
        *sum += count;
        Some(*sum)
    });
    let ends: Vec<u64> = ends.collect();
    let locate = |position: &u64| {
        let at = ends.partition_point(|end| end <= position).min(ends.len() - 1);
        let first = ends[at] - directory.counts[at];
        (directory.starts[at].clone(), position - first)
    };
    Ok(positions.iter().map(locate).collect())
}

impl Directory {
    fn build(snapshot: &Snapshot<'_>, collection: &Collection, documents: u64, as_of: Position) -> Result<Self> {
        let segment_documents = documents.div_ceil(SEGMENTS_MAX).max(SEGMENT_DOCUMENTS_MIN);
        let mut starts = vec![Box::default()];
        let range = keys::documents(collection.id);
        let mut cursor = snapshot.view.scan(Family::Docs, &range, Direction::Forward);
        let mut keys = 0;
        while cursor.advance()? {
            if keys == starts.len() as u64 * segment_documents {
                starts.push(keys::document_id(cursor.key()).into());
            }
            keys += 1;
            snapshot.budget.check_time(keys)?;
        }
        snapshot.budget.note(Examined { keys, ..Examined::default() });
        let mut counts = vec![segment_documents; starts.len() - 1];
        counts.push(keys - counts.len() as u64 * segment_documents);
        Ok(Self { as_of, starts, counts, segment_documents })
    }

    /// The directory as of the snapshot; `None` if it must be built again.
    fn update(mut self, snapshot: &Snapshot<'_>, collection: &Collection, counters: &Counters) -> Result<Option<Self>> {
        if self.as_of > counters.last_change {
            return Ok(None);
        }
        let (view, trimmed_to) = (snapshot.view, counters.trimmed_to);
        let read = match change_log::read(view, self.as_of, trimmed_to, CHANGES_MAX, CHANGE_BYTES_MAX) {
            Ok(read) if !read.has_more => read,
            Ok(_) | Err(ChangesError::TooOld { .. }) => return Ok(None),
            Err(ChangesError::Storage(error)) => return Err(error.into()),
        };
        for (_, change) in &read.changes {
            // The changes of a renamed collection cannot be told from those of others.
            if matches!(change.kind, ChangeKind::RenameCollection) {
                return Ok(None);
            }
            let is_own = *change.env == *collection.env && *change.collection == *collection.name;
            let step = match change.kind {
                ChangeKind::Insert if is_own => 1,
                ChangeKind::Remove if is_own => -1,
                _ => continue,
            };
            let Some(id) = change.id().map(encode_id).transpose()? else {
                return Ok(None);
            };
            let at = self.starts.partition_point(|start| **start <= *id) - 1;
            self.counts[at] = self.counts[at].saturating_add_signed(step);
            if self.counts[at] > self.segment_documents * GROWTH_MAX {
                return Ok(None);
            }
        }
        self.as_of = counters.last_change;
        Ok(Some(self))
    }
}
