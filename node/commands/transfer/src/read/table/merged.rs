//! Copies the value of merged cells from the first cell to the others.

use std::collections::BTreeMap;
use std::sync::Arc;

use calamine::Dimensions;

use super::messages;
use super::record::Record;
use crate::read::{ROW_BYTES_MAX, Refusal};

/// Fills the records of one pass over a sheet. Only empty cells of named columns are filled, and no rows are added.
#[derive(Debug, Clone)]
pub(super) struct Filler {
    /// The regions in the order of their first cells, and how many of them have been reached.
    regions: Arc<Vec<Dimensions>>,
    reached: usize,
    /// The columns that have a name, in ascending order.
    named: Vec<usize>,
    /// The regions that cover the current row, by their first column, each with a record that holds its value.
    open: BTreeMap<u32, (Dimensions, Record)>,
}

impl Filler {
    pub(super) fn new(mut regions: Vec<Dimensions>, named: Vec<usize>) -> Self {
        regions.sort_unstable_by_key(|region| (region.start, region.end));
        regions.dedup();
        Self { regions: Arc::new(regions), reached: 0, named, open: BTreeMap::new() }
    }

    /// Records must arrive in the order of their rows.
    pub(super) fn fill(&mut self, record: &mut Record) -> Result<(), Refusal> {
        if record.is_blank {
            return Ok(());
        }
        self.advance(record)?;
        let mut bytes = record.text.len();
        for (region, value) in self.open.values() {
            let first = self.named.partition_point(|column| *column < region.start.1 as usize);
            let end = self.named.partition_point(|column| *column <= region.end.1 as usize);
            // A value that fills no cell counts once, which bounds the memory of the open regions.
            bytes += value.text.len() * (end - first).max(1);
            if bytes > ROW_BYTES_MAX {
                return Err(messages::merged_too_long(record.line));
            }
            for &column in &self.named[first..end] {
                if !record.cell(column).is_filled() {
                    record.put(column, value.cell(0));
                }
            }
        }
        Ok(())
    }

    /// Closes the regions that end above `record`, and opens those that start in it with a value.
    fn advance(&mut self, record: &Record) -> Result<(), Refusal> {
        let row = record.line - 1;
        self.open.retain(|_, (region, _)| u64::from(region.end.0) >= row);
        while let Some(&region) = self.regions.get(self.reached)
            && u64::from(region.start.0) <= row
        {
            self.reached += 1;
            let cell = record.cell(region.start.1 as usize);
            if u64::from(region.start.0) < row || !cell.is_filled() {
                continue;
            }
            let nearest = self.open.range(..=region.end.1).next_back();
            if nearest.is_some_and(|(_, (other, _))| other.end.1 >= region.start.1) {
                return Err(messages::merged_overlap(region.start));
            }
            let mut value = Record::default();
            value.put(0, cell);
            self.open.insert(region.start.1, (region, value));
        }
        Ok(())
    }
}
