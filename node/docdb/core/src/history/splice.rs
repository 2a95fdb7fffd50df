//! The elements in which two versions of a large array differ, so that an append does not record the array twice.
//!
//! Every replica must find the same elements, so a change of [`between`] needs a feature level. It takes linear time, and does
//! not always find the shortest difference.

use std::collections::HashMap;

use bson::RawDocument;
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::value::element::elements;
use crate::value::writer::{Writer, index_name};

/// The feature level from which arrays are recorded in part.
pub(super) const LEVEL: u32 = 6;
/// Two versions that have fewer bytes together are recorded whole, which is easier to read.
const ARRAYS_BYTES_MIN: usize = 2 * 1024;
/// Unchanged elements are sought among at most this many, which bounds the memory of an apply.
const SEARCHED_ELEMENTS_MAX: usize = 1 << 17;

/// The type and the value of an element.
pub(super) type Item<'a> = (u8, &'a [u8]);

/// Adjacent elements that a change replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hunk {
    /// The index in the array after the change.
    at: u32,
    removed: u32,
    added: u32,
}

/// An array of which a revision has only the removed elements in `before`, and the added ones in `after`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Splice {
    /// Its path, with dots.
    pub(super) field: String,
    /// Where those elements belong, ascending.
    pub(super) hunks: Vec<Hunk>,
}

/// What turns one array into another.
#[derive(Default)]
pub(super) struct Difference<'a> {
    pub(super) hunks: Vec<Hunk>,
    pub(super) removed: Vec<Item<'a>>,
    pub(super) added: Vec<Item<'a>>,
}

pub(super) fn items(array: &RawDocument) -> Result<Vec<Item<'_>>> {
    elements(array).map(|element| element.map(|element| (element.kind, element.bytes()))).collect()
}

pub(super) fn write_array(writer: &mut Writer, name: &[u8], items: &[Item<'_>]) -> Result<()> {
    let start = writer.open_array(name);
    for (index, (kind, value)) in items.iter().enumerate() {
        writer.element(*kind, index_name(index, &mut [0; 20]), value);
    }
    writer.close(start)
}

/// The difference of two arrays, or `None` if it would not save half of their bytes.
pub(super) fn between<'a>(old: &'a RawDocument, new: &'a RawDocument) -> Result<Option<Difference<'a>>> {
    let whole_bytes = old.as_bytes().len() + new.as_bytes().len();
    if whole_bytes < ARRAYS_BYTES_MIN {
        return Ok(None);
    }
    let (old, new) = (items(old)?, items(new)?);
    let start = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
    let (old, new) = (&old[start..], &new[start..]);
    let end = old.iter().rev().zip(new.iter().rev()).take_while(|(a, b)| a == b).count();
    let (old, new) = (&old[..old.len() - end], &new[..new.len() - end]);

    let mut difference = Difference::default();
    let (mut i, mut j) = (0, 0);
    if !old.is_empty() && !new.is_empty() && old.len().max(new.len()) <= SEARCHED_ELEMENTS_MAX {
        let (in_old, in_new) = (Places::of(old), Places::of(new));
        while i < old.len() && j < new.len() {
            if old[i] == new[j] {
                (i, j) = (i + 1, j + 1);
                continue;
            }
            let is_in_place = old.len() - i == new.len() - j && old.get(i + 1) == new.get(j + 1);
            let (removed, added) = match (in_old.distance(new[j], i), in_new.distance(old[i], j)) {
                _ if is_in_place => (1, 1),
                (None, None) => (1, 1),
                (Some(_), None) => (1, 0),
                (None, Some(_)) => (0, 1),
                (Some(removed), Some(added)) if removed <= added => (removed, 0),
                (Some(_), Some(added)) => (0, added),
            };
            difference.add(start + j, &old[i..i + removed], &new[j..j + added]);
            (i, j) = (i + removed, j + added);
        }
    }
    difference.add(start + j, &old[i..], &new[j..]);

    let differing = difference.removed.iter().chain(&difference.added);
    // An element also has a type and an index.
    let bytes = differing.map(|(_, value)| value.len() + 8).sum::<usize>() + 12 * difference.hunks.len();
    Ok((2 * bytes <= whole_bytes).then_some(difference))
}

impl<'a> Difference<'a> {
    fn add(&mut self, at: usize, removed: &[Item<'a>], added: &[Item<'a>]) {
        let hunk = Hunk { at: at as u32, removed: removed.len() as u32, added: added.len() as u32 };
        match self.hunks.last_mut() {
            _ if removed.is_empty() && added.is_empty() => {}
            Some(last) if last.at + last.added == hunk.at => {
                last.removed += hunk.removed;
                last.added += hunk.added;
            }
            _ => self.hunks.push(hunk),
        }
        self.removed.extend_from_slice(removed);
        self.added.extend_from_slice(added);
    }
}

/// The indexes of each value of an array, ascending.
struct Places<'a>(HashMap<Item<'a>, Vec<usize>>);

impl<'a> Places<'a> {
    fn of(items: &[Item<'a>]) -> Self {
        let mut places = HashMap::<_, Vec<usize>>::new();
        for (index, item) in items.iter().enumerate() {
            places.entry(*item).or_default().push(index);
        }
        Self(places)
    }

    /// How many elements from `from` on precede the next `item`.
    fn distance(&self, item: Item<'a>, from: usize) -> Option<usize> {
        let indexes = self.0.get(&item)?;
        Some(indexes.get(indexes.partition_point(|index| *index < from))? - from)
    }
}

/// Turns `array` into what it was before a change. Returns `None`, and leaves it in any state, if it is not as the change left it.
pub(super) fn take_back<'a>(
    array: &mut Vec<Item<'a>>,
    hunks: &[Hunk],
    mut removed: &[Item<'a>],
    mut added: &[Item<'a>],
) -> Option<()> {
    let mut at = hunks.first().map_or(array.len(), |first| first.at as usize);
    let tail = array.get(at..)?.to_vec();
    array.truncate(at);
    let mut rest = tail.as_slice();
    for hunk in hunks {
        array.extend_from_slice(rest.split_off(..(hunk.at as usize).checked_sub(at)?)?);
        if rest.split_off(..hunk.added as usize)? != added.split_off(..hunk.added as usize)? {
            return None;
        }
        array.extend_from_slice(removed.split_off(..hunk.removed as usize)?);
        at = (hunk.at + hunk.added) as usize;
    }
    array.extend_from_slice(rest);
    Some(())
}

#[cfg(test)]
mod tests {
    use bson::RawDocumentBuf;
    use rand::rngs::StdRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;
    use crate::fixture::raw;

    fn array(values: &[i32]) -> RawDocumentBuf {
        raw(&values.iter().enumerate().map(|(index, value)| (index.to_string(), bson::Bson::Int32(*value))).collect())
    }

    /// Checks that the difference leads back to `old`, and returns its hunks.
    fn hunks(old: &[i32], new: &[i32]) -> Option<Vec<(u32, u32, u32)>> {
        let (old, new) = (array(old), array(new));
        let difference = between(&old, &new).unwrap()?;
        let mut restored = items(&new).unwrap();
        take_back(&mut restored, &difference.hunks, &difference.removed, &difference.added).unwrap();
        assert_eq!(restored, items(&old).unwrap());
        Some(difference.hunks.iter().map(|hunk| (hunk.at, hunk.removed, hunk.added)).collect())
    }

    #[test]
    fn common_edits_have_only_their_own_elements() {
        let old: Vec<i32> = (0..1000).collect();
        let edited = |edit: &dyn Fn(&mut Vec<i32>)| {
            let mut new = old.clone();
            edit(&mut new);
            hunks(&old, &new)
        };
        assert_eq!(edited(&|new| new.push(-1)), Some(vec![(1000, 0, 1)]));
        assert_eq!(edited(&|new| new.insert(0, -1)), Some(vec![(0, 0, 1)]));
        assert_eq!(edited(&|new| new.retain(|n| ![5, 900].contains(n))), Some(vec![(5, 1, 0), (899, 1, 0)]));
        assert_eq!(edited(&|new| (new[3], new[700]) = (700, -1)), Some(vec![(3, 1, 1), (700, 1, 1)]));
        assert_eq!(edited(&|new| *new = (2..1002).collect()), Some(vec![(0, 2, 0), (998, 0, 2)]));
        assert_eq!(edited(&|new| new.rotate_right(1)), Some(vec![(0, 0, 1), (1000, 1, 0)]));
        assert_eq!(edited(&|new| new.reverse()), None);
        assert_eq!(hunks(&[1, 2], &[1, 2, 3]), None);
    }

    #[test]
    fn any_difference_leads_back_also_among_equal_elements() {
        let mut spliced = 0;
        for seed in 0..200 {
            let mut random = StdRng::seed_from_u64(seed);
            let values = [2, 10, 100_000][seed as usize % 3];
            let old: Vec<i32> = (0..300).map(|_| random.random_range(0..values)).collect();
            let mut new = old.clone();
            for _ in 0..random.random_range(1..6) {
                let (at, value) = (random.random_range(0..new.len()), random.random_range(0..values));
                match random.random_range(0..3) {
                    0 => new.insert(at, value),
                    1 => new[at] = value,
                    _ => _ = new.remove(at),
                }
            }
            spliced += usize::from(hunks(&old, &new).is_some());
        }
        assert!(spliced > 130, "only {spliced} differences were tried");
    }
}
