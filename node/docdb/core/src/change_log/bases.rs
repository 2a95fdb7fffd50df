//! Stores the images of a large document as differences. From feature level 6.
//!
//! A *base* is a record with its `before` image whole. A later change of the document stores `before` as its difference from that
//! image, and every record stores `after` as its difference from `before`, so reading a change takes at most one more record.
//! The differences grow, and when they have cost as much as an image, the next change becomes a base.
//!
//! Only this file sees such records. All limits count whole ones, and backlogs and moves copy whole ones. Trimming spares a base
//! until its last dependent change goes too.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use bson::RawDocument;
use serde::{Deserialize, Serialize};
use serde_bytes::Bytes;

use super::{ChangeRef, WITHOUT_TRIGGERS, delta};
use crate::codec::{self, Magic};
use crate::draft::Draft;
use crate::keys::{self, Position};
use crate::kv::{Direction, Family, StorageError, StorageResult, View};
use crate::write::encoded_id;

/// The feature level from which differences are stored.
pub(super) const LEVEL: u32 = 6;
/// The version of a [`Compact`] record.
const COMPACT: u8 = 3;
/// A smaller image is not worth a comparison. This also bounds the number of bases in the log.
const IMAGE_BYTES_MIN: usize = 8 * 1024;
/// More than a compact record adds to its parts, so that it is never longer than the whole one.
const OVERHEAD_BYTES: usize = 32;
/// How long a base gains dependents. It may hold erased data, and outlasts the log's retention by at most this time.
const BASE_LIFE_MS: i64 = 60 * 60 * 1000;

#[derive(Serialize, Deserialize)]
struct Compact<'a> {
    runs_triggers: bool,
    /// The change, with the difference from `before` in place of `after`.
    #[serde(borrow)]
    change: ChangeRef<'a>,
    /// If set, the difference from that record's image is in place of `before`.
    base: Option<Position>,
}

/// What is known of the base at some position.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Base {
    /// A hash of the document's name. Any image is a correct base, so a collision costs only space.
    document: u64,
    at_ms: i64,
    /// The last change that needs it.
    needed_to: Position,
    /// The bytes of all differences from it.
    spent_bytes: u64,
}

/// The bases of the log, as the applying side keeps them in memory.
#[derive(Debug, Default)]
pub(super) struct Bases {
    all: BTreeMap<Position, Base>,
    /// The newest base of each document, unless the log is trimmed beyond it.
    newest: HashMap<u64, Position>,
}

impl Bases {
    pub(super) fn load(view: &dyn View, trimmed_to: Position) -> StorageResult<Self> {
        let mut bases = Self::default();
        let mut cursor = view.scan(Family::Meta, &keys::bases(), Direction::Forward);
        while cursor.advance()? {
            let position = super::position_of(cursor.key())?;
            let base: Base = codec::decode_record(Magic::Base, cursor.value())?;
            bases.all.insert(position, base);
            if position > trimmed_to {
                bases.newest.insert(base.document, position);
            }
        }
        Ok(bases)
    }

    /// The record to store at `position` in place of `whole`, if there is a smaller one.
    pub(super) fn compact(
        &mut self,
        draft: &mut Draft<'_>,
        (position, now_ms): (Position, i64),
        whole: &[u8],
    ) -> StorageResult<Option<Vec<u8>>> {
        if whole.len() < IMAGE_BYTES_MIN {
            return Ok(None);
        }
        let runs_triggers = codec::record_version(whole) != Some(WITHOUT_TRIGGERS);
        let change: ChangeRef<'_> = match runs_triggers {
            true => codec::decode_borrowed(Magic::Change, whole)?,
            false => codec::decode_borrowed_as(Magic::Change, WITHOUT_TRIGGERS, whole)?,
        };
        let (Some(before), Some(after)) = (change.before, change.after) else {
            return Ok(None);
        };
        if before.len() < IMAGE_BYTES_MIN {
            return Ok(None);
        }
        let forward = delta::between(before, after).filter(|steps| steps.len() + OVERHEAD_BYTES < after.len());
        let (Some(forward), Some(document)) = (forward, name(&change, before)) else {
            return Ok(None);
        };
        let from_base = self.difference_from_base(draft, document, now_ms, before)?;
        let (at, base) = match &from_base {
            Some((at, base, steps)) => {
                (*at, Base { needed_to: position, spent_bytes: base.spent_bytes + steps.len() as u64, ..*base })
            }
            None => (position, Base { document, at_ms: now_ms, needed_to: position, spent_bytes: 0 }),
        };
        draft.put(Family::Meta, keys::base(at), codec::encode_record(Magic::Base, &base)?);
        self.all.insert(at, base);
        self.newest.insert(document, at);

        let before = from_base.as_ref().map_or(before, |(_, _, steps)| Bytes::new(steps));
        let change = ChangeRef { before: Some(before), after: Some(Bytes::new(&forward)), ..change };
        let compact = Compact { runs_triggers, change, base: from_base.is_some().then_some(at) };
        codec::encode_record_as(Magic::Change, COMPACT, &compact).map(Some)
    }

    /// The document's base with its position, and the difference of `image` from it, unless a new base is due.
    fn difference_from_base(
        &self,
        draft: &Draft<'_>,
        document: u64,
        now_ms: i64,
        image: &[u8],
    ) -> StorageResult<Option<(Position, Base, Vec<u8>)>> {
        let found = self.newest.get(&document).and_then(|at| Some((*at, *self.all.get(at)?)));
        let Some((at, base)) = found.filter(|(_, base)| now_ms.saturating_sub(base.at_ms) <= BASE_LIFE_MS) else {
            return Ok(None);
        };
        let record = draft.get(Family::Changes, &keys::change(at))?;
        let old = base_image(record.as_deref())?;
        // The cost of reading a change stays in proportion to its images, also when the document has shrunk.
        if old.len() > 2 * image.len() {
            return Ok(None);
        }
        let steps = delta::between(old, image);
        let steps = steps.filter(|steps| base.spent_bytes + (steps.len() as u64) < image.len() as u64);
        Ok(steps.map(|steps| (at, base, steps)))
    }

    /// Deletes the changes from `start` to `last`, but for the bases of later ones, and the bases that only they needed.
    pub(super) fn trim(&mut self, draft: &mut Draft<'_>, mut start: Position, last: Position) {
        let reached: Vec<_> = self.all.range(..=last).map(|(position, base)| (*position, *base)).collect();
        let first = start;
        for (position, base) in reached {
            if self.newest.get(&base.document) == Some(&position) {
                self.newest.remove(&base.document);
            }
            if base.needed_to <= last {
                self.all.remove(&position);
                draft.delete(Family::Meta, keys::base(position));
                if position < first {
                    draft.delete(Family::Changes, keys::change(position));
                }
            } else if position >= start {
                draft.delete_range(Family::Changes, keys::changes(start, position));
                start = position.next();
            }
        }
        draft.delete_range(Family::Changes, keys::changes(start, last.next()));
    }
}

fn name(change: &ChangeRef<'_>, image: &[u8]) -> Option<u64> {
    let id = encoded_id(RawDocument::from_bytes(image).ok()?).ok()?;
    let mut hasher = blake3::Hasher::new();
    hasher.update(change.env.as_bytes()).update(&[0]).update(change.collection.as_bytes()).update(&[0]).update(&id);
    hasher.finalize().as_bytes().first_chunk().copied().map(u64::from_be_bytes)
}

fn base_image(record: Option<&[u8]>) -> StorageResult<&[u8]> {
    let missing = || StorageError::corrupt("the base of a change is missing from the change log");
    let compact: Compact<'_> = codec::decode_borrowed_as(Magic::Change, COMPACT, record.ok_or_else(missing)?)?;
    compact.change.before.filter(|_| compact.base.is_none()).map(|image| &image[..]).ok_or_else(missing)
}

/// The whole record for a stored one. `get` looks up a key of the change log.
pub(super) fn whole(
    record: &[u8],
    get: impl FnOnce(&[u8]) -> StorageResult<Option<Vec<u8>>>,
) -> StorageResult<Cow<'_, [u8]>> {
    if codec::record_version(record) != Some(COMPACT) {
        return Ok(Cow::Borrowed(record));
    }
    let damaged = || StorageError::corrupt("a difference in the change log does not fit its image");
    let Compact { runs_triggers, change, base } = codec::decode_borrowed_as(Magic::Change, COMPACT, record)?;
    let stored = &change.before.ok_or_else(damaged)?[..];
    let before = match base {
        Some(at) => {
            let base = get(&keys::change(at))?;
            Cow::Owned(delta::apply(base_image(base.as_deref())?, stored).ok_or_else(damaged)?)
        }
        None => Cow::Borrowed(stored),
    };
    let after = change.after.and_then(|steps| delta::apply(&before, steps)).ok_or_else(damaged)?;
    let change = ChangeRef { before: Some(Bytes::new(&before)), after: Some(Bytes::new(&after)), ..change };
    change.encode_for(runs_triggers).map(Cow::Owned)
}
