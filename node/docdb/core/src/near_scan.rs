//! Meets documents by their distance from a point, through an index of cells: looks at growing discs around the
//! point, and gives out what is certainly nearer than everything not yet seen.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};

use bson::RawDocument;

use crate::catalog::Index;
use crate::error::{Error, Result};
use crate::filter::{Filter, geo_intervals};
use crate::geo::cell;
use crate::geo::sphere::EARTH_RADIUS_METRES;
use crate::index_entries;
use crate::kv::{Direction, Family, KeyRange};
use crate::limits::GEO_NEAR_FIRST_METRES;
use crate::planner;
use crate::query::exceeded;
use crate::scan::{Scan, Visit, cursor};
use crate::value::{Path, malformed};

/// Half the way around the earth: nothing is farther.
const FARTHEST_METRES: f64 = EARTH_RADIUS_METRES * std::f64::consts::PI;

/// A match that something nearer may still precede: its distance as bits, which order like the number, its encoded
/// `_id`, the document.
type Waiting = (u64, Vec<u8>, Vec<u8>);

impl Scan<'_> {
    /// Calls `visit` for each match, nearest first and equally near ones by `_id`, until it answers false.
    pub(crate) fn near(
        &mut self,
        filter: &Filter,
        index: &Index,
        prefixes: &[Vec<u8>],
        visit: &mut Visit<'_>,
    ) -> Result<()> {
        let Some((path, near)) = filter.near() else {
            return Err(Error::internal("distance query plan has no origin point"));
        };
        let path = Path::parse(path)?;
        let mut seen = HashSet::new();
        let mut waiting: BinaryHeap<Reverse<Waiting>> = BinaryHeap::new();
        let mut bytes = 0;
        let bytes_max = self.budget.memory_bytes_max;
        let mut metres = GEO_NEAR_FIRST_METRES.max(near.distance_min * 2.0);
        loop {
            let reach = metres.min(near.distance_max);
            let intervals = geo_intervals(&cell::ranges(&[near.cap(reach)]))?;
            let mut ranges = planner::ranges(prefixes, &intervals);
            ranges.sort_unstable_by(|a, b| a.start.cmp(&b.start));
            self.unseen(filter, index, &ranges, &mut seen, &mut |id, document| {
                let Some((distance, _)) = near.closest(document, &path)? else {
                    return Ok(true);
                };
                bytes += id.len() + document.as_bytes().len();
                if bytes > bytes_max {
                    let limit = format!("the limit of {bytes_max} bytes of memory for sorting by distance");
                    return Err(exceeded(&limit, "set a '$maxDistance' or narrow the filter"));
                }
                waiting.push(Reverse((distance.to_bits(), id.to_vec(), document.as_bytes().to_vec())));
                Ok(true)
            })?;
            let is_last = reach >= near.distance_max || reach >= FARTHEST_METRES;
            while let Some(Reverse((distance, ..))) = waiting.peek() {
                if !is_last && f64::from_bits(*distance) > reach {
                    break;
                }
                let Some(Reverse((_, id, document))) = waiting.pop() else {
                    break;
                };
                bytes -= id.len() + document.len();
                if !visit(&id, RawDocument::from_bytes(&document).map_err(malformed)?)? {
                    return Ok(());
                }
            }
            if is_last {
                return Ok(());
            }
            metres *= 4.0;
        }
    }

    /// Calls `visit` for the matches in ascending, disjoint ranges of entries that were not seen before.
    fn unseen(
        &mut self,
        filter: &Filter,
        index: &Index,
        ranges: &[KeyRange],
        seen: &mut HashSet<Vec<u8>>,
        visit: &mut Visit<'_>,
    ) -> Result<()> {
        let mut cursor = cursor::ranges(self.view, Family::Index, ranges, Direction::Forward);
        while cursor.advance()? {
            self.count_key()?;
            let id = index_entries::entry_id(index, cursor.key(), cursor.value())?;
            if seen.contains(id) {
                continue;
            }
            seen.insert(id.to_vec());
            let document = self.fetch(id)?;
            if let Some(document) = self.examine(filter, &document)? {
                visit(id, document)?;
            }
        }
        Ok(())
    }
}
