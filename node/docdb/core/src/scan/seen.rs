//! A set of encoded `_id`s in two allocations. Counting the entries of an index on an array is mostly inserting here.

use std::hash::{BuildHasher as _, RandomState};

use super::GATHERED_ID_OVERHEAD_BYTES;

const SLOTS_MIN: usize = 16;

#[derive(Default)]
pub(super) struct SeenIds {
    hasher: RandomState,
    /// The `_id`s, one after the other. No encoded value begins with another, so they need no lengths.
    ids: Vec<u8>,
    count: usize,
    /// An open hash table, at most half full, whose size is a power of two.
    slots: Vec<Slot>,
}

#[derive(Clone, Copy, Default)]
struct Slot {
    hash: u32,
    /// Where the `_id` begins in `ids`, counted from 1; 0 in a free slot. A read holds far less than 4 GiB.
    start: u32,
}

impl SeenIds {
    /// Adds an `_id`, and returns whether it is new.
    pub(super) fn insert(&mut self, id: &[u8]) -> bool {
        if 2 * self.count >= self.slots.len() {
            self.grow();
        }
        let hash = self.hasher.hash_one(id) as u32;
        let at = self.find(hash, |slot| slot.hash == hash && self.ids[slot.start as usize - 1..].starts_with(id));
        let is_new = self.slots[at].start == 0;
        if is_new {
            self.slots[at] = Slot { hash, start: self.ids.len() as u32 + 1 };
            self.ids.extend_from_slice(id);
            self.count += 1;
        }
        is_new
    }

    /// The memory that the set is charged for.
    pub(super) fn bytes(&self) -> usize {
        self.ids.len() + self.count * GATHERED_ID_OVERHEAD_BYTES
    }

    /// The first slot for a hash that is free or that `is_sought` accepts.
    fn find(&self, hash: u32, is_sought: impl Fn(Slot) -> bool) -> usize {
        let mask = self.slots.len() - 1;
        let mut at = hash as usize & mask;
        while self.slots[at].start != 0 && !is_sought(self.slots[at]) {
            at = (at + 1) & mask;
        }
        at
    }

    fn grow(&mut self) {
        let larger = vec![Slot::default(); SLOTS_MIN.max(2 * self.slots.len())];
        for slot in std::mem::replace(&mut self.slots, larger) {
            if slot.start != 0 {
                let at = self.find(slot.hash, |_| false);
                self.slots[at] = slot;
            }
        }
    }
}
