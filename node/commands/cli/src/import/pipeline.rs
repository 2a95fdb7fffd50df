//! The import pipeline: reads batches on one thread, writes several concurrently, and tracks their results.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use yunbase_transfer::read::Position;

use super::Report;
use super::batch::{Batch, Done, Rejection, Writer};
use super::checkpoint::Checkpoint;
use super::preview::{self, PREVIEW_ROWS};
use super::room::Room;
use super::rows::{Row, Rows};
use super::unfinished::Unrecorded;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::progress::Progress;

/// Documents in one request: as many as one insert takes.
const BATCH_DOCUMENTS_MAX: usize = yunbase_docdb_core::limits::INSERT_DOCUMENTS_MAX;
/// A batch takes no further row once it holds this much.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// The same by the size of the answer: an answer that is too large is not kept, and a retry could not get it.
const BATCH_REPLY_BYTES_MAX: usize = yunbase_docdb_core::limits::OUTCOME_BYTES_MAX * 3 / 4;
/// Batches that are read ahead of those.
const BATCHES_AHEAD: usize = 4;
/// Rejections that are also printed, besides all conflicting edits; the file has all of them.
const REJECTIONS_PRINTED: u64 = 5;

/// What has been done so far, and where it is written down.
pub(super) struct Import {
    pub(super) report: Report,
    pub(super) progress: Progress,
    pub(super) rejects: Option<BufWriter<File>>,
    pub(super) max_rejected: u64,
    /// Where the checkpoint is kept; nowhere in a dry run.
    pub(super) resume: Option<PathBuf>,
    pub(super) checkpoint: Checkpoint,
    /// Bytes of the files before the one that is read.
    pub(super) bytes_before: u64,
    /// `None` in a dry run.
    pub(super) room: Option<Room>,
    /// Whether a write has failed that may have taken effect.
    pub(super) is_in_doubt: bool,
    /// Set until the first row without an `_id` has the cluster record the import.
    pub(super) unrecorded: Option<Unrecorded>,
    /// How many more writes a dry run shows.
    pub(super) previews_left: usize,
}

/// What an import that has failed leaves in the database, and how to continue it.
fn stored_note(written: u64, is_in_doubt: bool, has_checkpoint: bool, is_recorded: bool) -> String {
    let stored = format!("{written} documents were stored before the import stopped");
    let stored = match is_in_doubt {
        true => format!("at least {stored}, and the writes that failed may have stored more"),
        false => stored,
    };
    let next = match has_checkpoint {
        true => "run the same command again to continue; no row is stored twice",
        false if is_recorded => {
            "to continue, run the command again, with --conflict skip if it has no --conflict; no row is stored twice"
        }
        false => {
            "they are kept; if all rows have an _id, repeat with --conflict skip; otherwise remove them first, or they are stored twice"
        }
    };
    format!("{stored}; {next}")
}

/// Batches from the reader thread, or the error that stopped it.
pub(super) type Batches = mpsc::Receiver<Result<Batch, CliError>>;

/// Reads on a thread of its own: parsing blocks, and is as much work as sending. At most `limit` rows.
pub(super) fn read_ahead(rows: Rows, limit: u64, name: String) -> Batches {
    let (sender, receiver) = mpsc::channel(BATCHES_AHEAD);
    std::thread::spawn(move || {
        let mut gathered = Gathered::default();
        for row in rows.take(usize::try_from(limit).unwrap_or(usize::MAX)) {
            let full = match row {
                Ok(row) => gathered.push(row),
                Err(error) => {
                    let error = CliError::failed(format!("cannot read {name}: {error}"));
                    let last = gathered.take().map(Ok);
                    for message in last.into_iter().chain([Err(error)]) {
                        if sender.blocking_send(message).is_err() {
                            return;
                        }
                    }
                    return;
                }
            };
            if let Some(batch) = full
                && sender.blocking_send(Ok(batch)).is_err()
            {
                return;
            }
        }
        if let Some(batch) = gathered.take() {
            // Nobody listens any more when the import has failed: that is known there.
            let _ = sender.blocking_send(Ok(batch));
        }
    });
    receiver
}

/// Rows that become the next batch.
#[derive(Default)]
struct Gathered {
    rows: Vec<Row>,
    bytes: usize,
    reply_bytes: usize,
    number: u64,
}

impl Gathered {
    /// Takes a row; gives the batch in which it has no place any more, or that is full with it.
    fn push(&mut self, row: Row) -> Option<Batch> {
        let fits = self.rows.last().is_none_or(|last| {
            last.collection == row.collection
                && self.bytes + row.size_bytes <= BATCH_BYTES_MAX
                && self.reply_bytes + row.reply_bytes <= BATCH_REPLY_BYTES_MAX
        });
        let before = if fits { None } else { self.take() };
        self.bytes += row.size_bytes;
        self.reply_bytes += row.reply_bytes;
        self.rows.push(row);
        if before.is_some() {
            return before;
        }
        let is_full = self.rows.len() >= BATCH_DOCUMENTS_MAX || self.bytes >= BATCH_BYTES_MAX;
        if is_full { self.take() } else { None }
    }

    fn take(&mut self) -> Option<Batch> {
        if self.rows.is_empty() {
            return None;
        }
        let next = Self { number: self.number + 1, ..Self::default() };
        let full = std::mem::replace(self, next);
        Some(Batch { number: full.number, rows: full.rows })
    }
}

impl Import {
    /// Writes all batches, several at once. After a failure it awaits those in flight, so that the report is exact.
    pub(super) async fn write(
        &mut self,
        mut batches: Batches,
        position: Option<&Position>,
        writer: Writer,
    ) -> Result<(), CliError> {
        let in_flight_max = writer.conflict.batches_in_flight();
        let writer = Arc::new(writer);
        let mut running: JoinSet<Done> = JoinSet::new();
        let mut ended = false;
        let mut outcome = Ok(());
        while !ended || !running.is_empty() {
            let step = tokio::select! {
                batch = batches.recv(), if !ended && running.len() < in_flight_max => match batch {
                    Some(Ok(batch)) => self.admit(&batch, &writer).await.map(|()| {
                        let writer = writer.clone();
                        running.spawn(async move { writer.write(batch).await });
                    }),
                    Some(Err(error)) => Err(error),
                    None => {
                        ended = true;
                        Ok(())
                    }
                },
                Some(done) = running.join_next() => match done {
                    Ok(done) => self.finished(done, position),
                    Err(error) => Err(CliError::failed(format!("batch task failed: {error}"))),
                },
            };
            ended |= step.is_err();
            outcome = outcome.and(step);
        }
        outcome
    }

    /// Does what must precede the writing of a batch.
    async fn admit(&mut self, batch: &Batch, writer: &Writer) -> Result<(), CliError> {
        self.show_writes(batch);
        self.check_room(batch).await?;
        if let Some(unrecorded) = &self.unrecorded
            && let Some(first) = batch.first_without_id()
        {
            self.checkpoint.unfinished = Some(unrecorded.begin(first).await?);
            self.unrecorded = None;
            self.save()?;
        }
        if let Some(unfinished) = &self.checkpoint.unfinished {
            let ids = unfinished.ids()?;
            writer.seeded_ids.get_or_init(|| ids);
        }
        Ok(())
    }

    fn show_writes(&mut self, batch: &Batch) {
        for line in batch.rows.iter().filter_map(preview::write_of).take(self.previews_left) {
            if self.previews_left == PREVIEW_ROWS {
                self.say("first writes:");
            }
            self.say(&line);
            self.previews_left -= 1;
        }
    }

    async fn check_room(&mut self, batch: &Batch) -> Result<(), CliError> {
        let bytes: usize = batch.rows.iter().map(|row| row.size_bytes).sum();
        match &mut self.room {
            Some(room) => room.admit(bytes as u64).await,
            None => Ok(()),
        }
    }

    /// Says what an import that has failed leaves in the database.
    pub(super) fn say_stored(&self) {
        let (written, has_checkpoint) = (self.report.written, self.resume.is_some());
        if written > 0 || self.is_in_doubt {
            let is_recorded = self.unrecorded.is_some() || self.checkpoint.unfinished.is_some();
            eprintln!("{}", stored_note(written, self.is_in_doubt, has_checkpoint, is_recorded));
        }
    }

    fn finished(&mut self, mut done: Done, position: Option<&Position>) -> Result<(), CliError> {
        if let Some(error) = done.failure.take() {
            // The batch is not settled, so a resumed import reads it again.
            self.report.written += if self.report.dry_run { 0 } else { done.written };
            let is_refused = matches!(error.exit, Exit::Usage | Exit::Auth | Exit::NotFound);
            self.is_in_doubt |= !is_refused && !self.report.dry_run;
            return Err(error);
        }
        self.report.rows += done.rows;
        if self.report.dry_run {
            self.report.would_write += done.written;
        } else {
            self.report.written += done.written;
        }
        self.report.skipped += done.skipped;
        let here = position.map_or(done.end_offset, Position::get);
        let moved = self.checkpoint.finished(&done);
        for rejection in &done.rejections {
            self.reject(rejection)?;
        }
        self.progress.show(self.bytes_before + here, self.report.rows, self.report.rejected);
        if moved && self.report.rejected <= self.max_rejected {
            self.save()?;
        }
        Ok(())
    }

    /// Prints a line that may contain text of the file on standard error.
    pub(super) fn say(&self, line: &str) {
        self.progress.say(&line.replace(char::is_control, " "));
    }

    /// Writes the checkpoint, if one is kept.
    pub(super) fn save(&mut self) -> Result<(), CliError> {
        if self.resume.is_some() {
            // A row that counts as settled must be in the file of rejects by then.
            self.flush_rejects()?;
        }
        self.resume.as_deref().map_or(Ok(()), |path| self.checkpoint.save(path))
    }

    fn reject(&mut self, rejection: &Rejection) -> Result<(), CliError> {
        self.report.rejected += 1;
        self.report.conflicts += u64::from(rejection.conflict);
        if self.report.rejected <= REJECTIONS_PRINTED || rejection.is_lost_edit {
            let line = rejection.line.map(|line| format!(" (line {line})"));
            let (row, line) = (rejection.row, line.unwrap_or_default());
            self.say(&format!("row {row}{line}: {}", rejection.reason));
        }
        if let Some(out) = &mut self.rejects {
            let line = json!({"row": rejection.row, "collection": &*rejection.collection,
                "reason": rejection.reason, "text": rejection.text});
            writeln!(out, "{line}")
                .map_err(|error| CliError::failed(format!("cannot write rejected rows: {error}")))?;
        }
        if self.report.rejected > self.max_rejected {
            let message = format!("more than {} rows were rejected; see --max-rejected", self.max_rejected);
            return Err(CliError::failed(message));
        }
        Ok(())
    }

    pub(super) fn flush_rejects(&mut self) -> Result<(), CliError> {
        let Some(out) = &mut self.rejects else {
            return Ok(());
        };
        out.flush().map_err(|error| CliError::failed(format!("cannot write rejected rows: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_of_unknown_outcome_makes_the_count_a_lower_bound() {
        let note = stored_note(7, true, true, false);
        assert!(note.starts_with("at least 7 documents"), "{note}");
        assert!(note.contains("may have stored more; run the same command"));
        let note = stored_note(7, false, false, false);
        assert!(note.starts_with("7 documents"), "{note}");
        assert!(note.contains("--conflict skip; otherwise remove them first"));
    }
}
