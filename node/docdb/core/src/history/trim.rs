//! Keeps the histories of a group within their budget of days and bytes.
//!
//! The leader decides and proposes, so all replicas keep the same changes. Over the budget of bytes, the largest history loses its
//! oldest changes, so that a busy counter does not displace the history of the goods.

use super::Step;
use super::layout::{self, Batch, FAMILY, Header};
use crate::catalog::Collection;
use crate::command::WriteOp;
use crate::draft::Draft;
use crate::error::Result;
use crate::keys::CollectionId;
use crate::kv::{StorageError, StorageResult, View};
use crate::limits::{HISTORY_BYTES_MAX, HISTORY_LIFE_MS, INDEX_STEP_DOCUMENTS_MAX};
use crate::manage;
use crate::read::Snapshot;

/// Batches that one step deletes at most. Each costs a seek.
const STEP_BATCHES_MAX: usize = 500;
/// A step also ends after this many bytes, so that large documents do not take a history far below the budget.
const STEP_BYTES: u64 = HISTORY_BYTES_MAX / 256;
/// Steps that one look proposes at most.
const STEPS_MAX: usize = 16;
/// A short disk clears only histories of this size. Smaller ones would free nothing that matters.
const CLEARED_BYTES_MIN: u64 = 1 << 20;

/// The longest pause between two writes of an operation that is still running.
const OPERATION_PAUSE_MS_MAX: i64 = 60 * 1000;

/// A command, and the collection whose whole history it deletes, if any, as `ENV/NAME`.
pub(crate) type PendingTrim = (Vec<u8>, Option<String>);

/// Commands that shorten histories. Proposing one twice deletes at most one step too many.
pub(crate) fn pending(snapshot: &Snapshot<'_>, is_disk_short: bool) -> Result<Vec<PendingTrim>> {
    let before_ms = snapshot.now_ms - HISTORY_LIFE_MS;
    let mut histories: Vec<(&Collection, Header)> = Vec::new();
    let is_served = |one: &Collection| snapshot.catalog.residences.check(&one.env).is_ok();
    for collection in snapshot.catalog.all().filter(|one| is_served(one)) {
        let header = Header::in_view(snapshot.view, collection.id)?;
        histories.extend(header.map(|header| (&**collection, header)));
    }
    let mut steps = Vec::new();
    let total_bytes: u64 = histories.iter().map(|(_, header)| header.bytes).sum();
    let largest = histories.iter().max_by_key(|(_, header)| header.bytes);
    if let Some((collection, _)) = largest.filter(|_| total_bytes > HISTORY_BYTES_MAX) {
        let before_ms = i64::MAX;
        steps.push((*collection, Step::Trim { before_ms }));
    }
    for (collection, header) in &histories {
        if is_disk_short && header.bytes + header.undo_bytes >= CLEARED_BYTES_MIN {
            steps.push((*collection, Step::Clear));
        } else if header.since_ms <= before_ms
            && oldest_ms(snapshot.view, collection.id, header)?.is_some_and(|ms| ms < before_ms)
        {
            steps.push((*collection, Step::Trim { before_ms }));
        }
    }
    let command = |(of, step): (&Collection, Step)| -> Result<PendingTrim> {
        let collection = of.name.to_string();
        let cleared = matches!(step, Step::Clear).then(|| format!("{}/{collection}", of.env));
        let op = WriteOp::History { collection, step };
        Ok((manage::command(&of.env, snapshot.now_ms, op)?, cleared))
    };
    steps.into_iter().take(STEPS_MAX).map(command).collect()
}

fn oldest_ms(view: &dyn View, id: CollectionId, header: &Header) -> StorageResult<Option<i64>> {
    let Some(operation) = view.get(FAMILY, &layout::moment(id, header.first))? else {
        return Ok(None);
    };
    let key = layout::batch(id, layout::number_in(&operation)?, header.first);
    let record = view.get(FAMILY, &key)?.ok_or_else(missing_batch)?;
    Ok(Some(Batch::decode(&record)?.at_ms))
}

fn missing_batch() -> StorageError {
    StorageError::corrupt("a history's timeline names a missing batch")
}

/// Deletes some of the oldest batches, as far as they are from before `before_ms`.
pub(super) fn oldest(draft: &mut Draft<'_>, id: CollectionId, before_ms: i64) -> StorageResult<()> {
    let Some(mut header) = Header::in_draft(draft, id)? else {
        return Ok(());
    };
    let (first, mut freed_bytes, mut operations) = (header.first, 0, Vec::new());
    while operations.len() < STEP_BATCHES_MAX
        && freed_bytes < STEP_BYTES
        && header.first - first < INDEX_STEP_DOCUMENTS_MAX as u64
        && let Some(operation) = draft.get(FAMILY, &layout::moment(id, header.first))?
    {
        let operation = layout::number_in(&operation)?;
        let key = layout::batch(id, operation, header.first);
        let record = draft.get(FAMILY, &key)?.ok_or_else(missing_batch)?;
        let batch = Batch::decode(&record)?;
        if batch.at_ms >= before_ms {
            break;
        }
        draft.delete(FAMILY, key);
        draft.delete(FAMILY, layout::moment(id, header.first));
        for document in &batch.ids {
            draft.delete(FAMILY, layout::revision(id, document, header.first));
            header.first += 1;
        }
        header.since_ms = header.since_ms.max(batch.at_ms + 1);
        let bytes = header.bytes_of(batch.origin);
        *bytes = bytes.saturating_sub(batch.bytes);
        freed_bytes += batch.bytes;
        operations.push(operation);
    }
    operations.dedup();
    for operation in operations {
        let range = layout::batches_of(id, operation, header.first);
        if let Some((key, record)) = draft.first_entries(FAMILY, &range, 1, usize::MAX)?.pop() {
            let batch = Batch { is_cut: true, ..Batch::decode(&record)? };
            draft.put(FAMILY, key, batch.encode()?);
        }
    }
    header.save(draft, id)
}

/// Deletes the whole history with one range deletion, which needs no room on the disk.
pub(super) fn all(draft: &mut Draft<'_>, id: CollectionId, now_ms: i64) -> StorageResult<()> {
    let Some(Header { next, .. }) = Header::in_draft(draft, id)? else {
        return Ok(());
    };
    draft.delete_range(FAMILY, layout::everything(id));
    let header =
        Header { first: next, next, cut_until_ms: now_ms + OPERATION_PAUSE_MS_MAX, ..Header::starting(now_ms + 1) };
    header.save(draft, id)
}
