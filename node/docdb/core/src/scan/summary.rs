//! Divides the index entries that a scan reads into stretches, and remembers the `_id`s of each.

use std::collections::VecDeque;

use crate::kv::KeyRange;
use crate::stretches::{Stretch, StretchesView};

/// A range that is read in full.
pub(super) struct Part {
    pub(super) range: KeyRange,
    /// It is remembered even with few entries, because each scan of its neighbors would have to seek it.
    pub(super) is_enclosed: bool,
}

pub(super) struct Summary<'a> {
    stretches: StretchesView<'a>,
    /// A stretch has this many keys. The last one of a part has up to twice as many.
    stretch_keys: u64,
    /// Ascending. The first one begins with the current stretch.
    parts: VecDeque<Part>,
    /// The stretch before the current one. It takes that in if the part ends early.
    previous: Option<Stretch>,
    keys: u64,
    ids: Option<[Vec<u8>; 2]>,
}

impl<'a> Summary<'a> {
    pub(super) fn new(stretches: StretchesView<'a>, stretch_keys: u64, parts: Vec<Part>) -> Self {
        debug_assert!(parts.is_sorted_by(|a, b| a.range.end <= b.range.start));
        Self { stretches, stretch_keys, parts: parts.into(), previous: None, keys: 0, ids: None }
    }

    /// Takes the next entry of the parts.
    pub(super) fn add(&mut self, key: &[u8], id: &[u8]) {
        while let Some(part) = self.parts.pop_front_if(|part| part.range.end.as_slice() <= key) {
            self.close(part);
        }
        let Some(part) = self.parts.front_mut() else {
            return;
        };
        if self.keys == self.stretch_keys {
            let start = std::mem::replace(&mut part.range.start, key.to_vec());
            let full = Stretch { range: KeyRange { start, end: key.to_vec() }, ids: self.ids.take() };
            if let Some(previous) = self.previous.replace(full) {
                self.stretches.remember(previous);
            }
            self.keys = 0;
        }
        self.keys += 1;
        self.include(id);
    }

    /// Call this once all entries have been added.
    pub(super) fn finish(&mut self) {
        while let Some(part) = self.parts.pop_front() {
            self.close(part);
        }
    }

    fn include(&mut self, id: &[u8]) {
        match &mut self.ids {
            None => self.ids = Some([id.to_vec(), id.to_vec()]),
            Some([_, highest]) if id > highest.as_slice() => id.clone_into(highest),
            Some([lowest, _]) if id < lowest.as_slice() => id.clone_into(lowest),
            Some(_) => {}
        }
    }

    fn close(&mut self, Part { mut range, is_enclosed }: Part) {
        let is_kept = is_enclosed || self.previous.is_some();
        if let Some(previous) = self.previous.take() {
            range.start = previous.range.start;
            for id in previous.ids.iter().flatten() {
                self.include(id);
            }
        }
        let last = Stretch { range, ids: self.ids.take() };
        self.keys = 0;
        if is_kept {
            self.stretches.remember(last);
        }
    }
}
