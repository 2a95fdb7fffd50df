//! The hash by which replicas compare their content.
//!
//! It leaves out the text of stored errors. Replicas may have applied a command under different releases, and rewording
//! a message must not look like divergence. Error codes are included.

use crate::catalog::{Collection, IndexState};
use crate::database::ContentAt;
use crate::keys::{self, CollectionId};
use crate::kv::{Direction, Family, KeyRange, StorageResult, View};
use crate::partial_apply::PartialApply;
use crate::session;

/// What a digest reads before it asks whether to go on: some milliseconds of work.
const DIGEST_TURN_BYTES: usize = 1 << 20;

/// The digest of a replica as of a `Management::Check`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checked {
    /// The log index of the command, and its position in that entry.
    pub at: (u64, u32),
    /// Equal on all replicas that have not diverged.
    pub digest: [u8; 32],
}

/// Hashes all of `view` but its progress; see `Database::digest_while`.
pub(crate) fn digest_of(view: &dyn View, goes_on: &mut dyn FnMut() -> bool) -> StorageResult<Option<ContentAt>> {
    if PartialApply::load(view)?.is_some() {
        return Ok(None);
    }
    let progress = view.get(Family::Meta, &keys::progress())?;
    Ok(hash(view, goes_on)?.map(|digest| (digest, progress)))
}

/// Like [`digest_of`], but also between two commands of one apply.
pub(crate) fn hash(view: &dyn View, goes_on: &mut dyn FnMut() -> bool) -> StorageResult<Option<[u8; 32]>> {
    let mut hasher = blake3::Hasher::new();
    // No key of ours begins with 0xff: ids and log indexes count from zero, meta kinds are letters.
    let everything = KeyRange { start: Vec::new(), end: vec![u8::MAX] };
    let mut unasked = 0;
    for family in Family::ALL {
        let mut cursor = view.scan(family, &everything, Direction::Forward);
        while cursor.advance()? {
            if family == Family::Meta && cursor.key() == keys::progress() {
                continue;
            }
            let stripped = match family {
                Family::Meta => without_error_text(cursor.key(), cursor.value())?,
                _ => None,
            };
            for part in [cursor.key(), stripped.as_deref().unwrap_or(cursor.value())] {
                hasher.update(&(part.len() as u64).to_le_bytes());
                hasher.update(part);
                unasked += part.len();
            }
            if unasked >= DIGEST_TURN_BYTES {
                unasked = 0;
                if !goes_on() {
                    return Ok(None);
                }
            }
        }
        hasher.update(&u64::MAX.to_le_bytes());
    }
    Ok(Some(*hasher.finalize().as_bytes()))
}

/// A meta record with the messages of its errors emptied; `None` if it holds no error.
fn without_error_text(key: &[u8], value: &[u8]) -> StorageResult<Option<Vec<u8>>> {
    if keys::is_outcome(key) {
        return session::without_error_text(value);
    }
    let id = keys::meta_number(key).filter(|_| keys::collections().contains(key));
    let Some(id) = id else {
        return Ok(None);
    };
    let mut collection = Collection::decode(CollectionId(id), value)?;
    let mut has_error = false;
    for index in &mut collection.indexes {
        if let IndexState::Failed { reason } = &mut index.state {
            reason.message.clear();
            has_error = true;
        }
    }
    has_error.then(|| collection.encode()).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::{Index, Noted};
    use crate::command::{self, SessionSequence};
    use crate::draft::Draft;
    use crate::error::{Error, ErrorCode};
    use crate::keys::IndexId;
    use crate::kv::Store as _;
    use crate::memory::MemoryStore;
    use crate::op::{IndexField, IndexOptions, IndexSpec};
    use crate::value::key::KEY_ENCODING_VERSION;

    fn digest_after(write: impl FnOnce(&mut Draft<'_>)) -> [u8; 32] {
        let store = MemoryStore::new();
        let mut draft = Draft::new(&store);
        write(&mut draft);
        store.write(&draft.into_batch()).unwrap();
        let mut digest = None;
        store.with_view(&mut |view| digest = digest_of(view, &mut || true).unwrap()).unwrap();
        digest.unwrap().0
    }

    fn with_failed_request(error: Error) -> [u8; 32] {
        let reply = command::encode_reply(&Err(error)).unwrap();
        let request = SessionSequence { session: 1, sequence: 1 };
        digest_after(|draft| session::finish(draft, "app", request, &reply).unwrap())
    }

    fn with_failed_index(reason: Error) -> [u8; 32] {
        let mut collection = Collection::new(CollectionId(1), "e", "c", 0);
        let index = Index {
            id: IndexId(2),
            spec: IndexSpec {
                name: "a".into(),
                fields: vec![IndexField { path: "a".into(), descending: false }],
                unique: true,
            },
            state: IndexState::Failed { reason },
            multikey: vec![false],
            key_encoding: KEY_ENCODING_VERSION,
            options: IndexOptions::default(),
            partial: None,
            automatic: None,
            noted: Noted::default(),
        };
        collection.push_index(index).unwrap();
        digest_after(|draft| {
            draft.put(Family::Meta, keys::collection(collection.id), collection.encode().unwrap());
        })
    }

    #[test]
    fn the_digest_covers_the_code_of_a_stored_error_but_not_its_text() {
        for digest in [with_failed_request, with_failed_index] {
            let first = digest(Error::new(ErrorCode::DuplicateWrite, "exists already"));
            assert_eq!(first, digest(Error::new(ErrorCode::DuplicateWrite, "duplicate key")));
            assert_ne!(first, digest(Error::new(ErrorCode::ExceedSize, "exists already")));
        }
    }
}
