//! Reads an index backward, but the entries with equal values forward, which is the order of their `_id`s.

use super::cursor::{Leaving, prefix_length};
use crate::catalog::Index;
use crate::kv::{Cursor, Direction, Family, KeyRange, StorageResult, View};

/// More entries with equal values get a cursor of their own.
const HELD_KEYS_MAX: usize = 16;

/// Wraps a backward cursor whose ranges hold all or none of the entries with some values.
pub(super) fn forward<'a>(view: &'a dyn View, index: &'a Index, entries: Box<dyn Cursor + 'a>) -> Box<dyn Cursor + 'a> {
    if index.spec.unique {
        return entries;
    }
    Box::new(ForwardTies { view, index, entries, has_unread: None, held: Vec::new(), long_run: None })
}

struct ForwardTies<'a> {
    view: &'a dyn View,
    index: &'a Index,
    /// Is at the first entry with the next values.
    entries: Box<dyn Cursor + 'a>,
    /// Whether there is such an entry; `None` before the first.
    has_unread: Option<bool>,
    /// The remaining keys with the current values. The current one is the last.
    held: Vec<Vec<u8>>,
    /// Takes the place of `held`.
    long_run: Option<Box<dyn Cursor + 'a>>,
}

impl ForwardTies<'_> {
    /// Takes the entries with the values of the one that `entries` is at, and returns whether another follows.
    fn take_run(&mut self) -> StorageResult<bool> {
        let length = prefix_length(self.index, self.entries.key(), self.index.spec.fields.len())?;
        while self.held.len() < HELD_KEYS_MAX {
            self.held.push(self.entries.key().to_vec());
            let has_entry = self.entries.advance()?;
            if !has_entry || !self.entries.key().starts_with(&self.held[0][..length]) {
                return Ok(has_entry);
            }
        }
        let run = KeyRange::prefix(&self.held[0][..length]);
        self.held.clear();
        self.long_run.insert(self.view.scan(Family::Index, &run, Direction::Forward)).advance()?;
        Leaving::default().leave(self.entries.as_mut(), &run.start, Direction::Backward)
    }
}

impl Cursor for ForwardTies<'_> {
    fn advance(&mut self) -> StorageResult<bool> {
        if let Some(run) = &mut self.long_run
            && run.advance()?
        {
            return Ok(true);
        }
        self.long_run = None;
        self.held.pop();
        if !self.held.is_empty() {
            return Ok(true);
        }
        let has_entry = match self.has_unread {
            Some(has_unread) => has_unread,
            None => self.entries.advance()?,
        };
        self.has_unread = Some(has_entry && self.take_run()?);
        Ok(has_entry)
    }

    fn key(&self) -> &[u8] {
        match &self.long_run {
            Some(run) => run.key(),
            None => self.held.last().map(Vec::as_slice).unwrap_or_default(),
        }
    }

    /// Only the entries of a unique index have values.
    fn value(&self) -> &[u8] {
        &[]
    }
}
