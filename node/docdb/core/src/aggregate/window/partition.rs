//! The documents of one partition, with the accounting of memory and time for the work on them.

use std::cell::Cell;

use bson::RawDocument;

use crate::aggregate::resources::{Memory, Resources};
use crate::error::Result;
use crate::query::exceeded;
use crate::value::malformed;

pub(super) struct Partition<'p> {
    resources: &'p Resources<'p>,
    /// The documents, which count toward the memory of the whole aggregation.
    memory: Memory<'p>,
    /// Bytes of the documents and of the operator states.
    reserved: Cell<usize>,
    bytes: Vec<u8>,
    /// The end of each document in `bytes`.
    ends: Vec<usize>,
    steps: Cell<u64>,
}

impl<'p> Partition<'p> {
    pub(super) fn new(resources: &'p Resources<'p>) -> Self {
        Self {
            resources,
            memory: Memory::new(resources),
            reserved: Cell::new(0),
            bytes: Vec::new(),
            ends: Vec::new(),
            steps: Cell::new(0),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) fn push(&mut self, document: &[u8]) -> Result<()> {
        self.check_time()?;
        let bytes = document.len() + size_of::<usize>();
        self.reserve(bytes)?;
        self.memory.grow(bytes);
        self.bytes.extend_from_slice(document);
        self.ends.push(self.bytes.len());
        Ok(())
    }

    /// Removes all documents and releases all reserved memory.
    pub(super) fn clear(&mut self) {
        self.bytes.clear();
        self.ends.clear();
        self.memory.clear();
        self.reserved.set(0);
    }

    /// The document in a row below [`len`](Self::len). Checks the deadline, so loops over documents need not.
    pub(super) fn document(&self, row: usize) -> Result<&RawDocument> {
        self.check_time()?;
        let start = row.checked_sub(1).map_or(0, |before| self.ends[before]);
        RawDocument::from_bytes(&self.bytes[start..self.ends[row]]).map_err(malformed)
    }

    pub(super) fn check_time(&self) -> Result<()> {
        self.steps.set(self.steps.get() + 1);
        self.resources.budget.check_time(self.steps.get())
    }

    /// Accounts for memory. The limit applies to the partition alone, because other stages can spill what they hold.
    pub(super) fn reserve(&self, bytes: usize) -> Result<()> {
        self.reserved.set(self.reserved.get() + bytes);
        let limit = self.resources.budget.aggregate_memory_bytes_max;
        if self.reserved.get() > limit {
            return Err(exceeded(
                &format!("the limit of {limit} bytes of memory for one partition of '$setWindowFields'"),
                "use a 'partitionBy' with smaller partitions, or filter and project earlier",
            ));
        }
        Ok(())
    }

    pub(super) fn release(&self, bytes: usize) {
        self.reserved.set(self.reserved.get().saturating_sub(bytes));
    }
}
