//! A digest of a collection that has a bounded size and does not depend on the order of the documents.

use std::collections::{HashMap, HashSet};

use bson::RawDocument;
use yunbase_docdb_core::transaction::id_key;

use crate::restore::wrapped_id;

/// The hash of an `_id`, or of a document.
pub(crate) type Hash = u128;
/// One of the parts that the `_id`s are divided into, so that a comparison can leave out the parts that were written to.
pub(super) type Bucket = u16;

pub(super) fn hash(bytes: &[u8]) -> Hash {
    let mut first = [0; 16];
    first.copy_from_slice(&blake3::hash(bytes).as_bytes()[..16]);
    Hash::from_le_bytes(first)
}

/// The hash of an `_id` that is given as `{"": _id}`.
pub(super) fn of_id(wrapped: &[u8]) -> Hash {
    let key = RawDocument::from_bytes(wrapped).ok().and_then(|id| id_key(id).ok());
    hash(&key.unwrap_or_default())
}

/// The hash of the `_id` of a document.
pub(super) fn id_of(document: &[u8]) -> Hash {
    let wrapped = RawDocument::from_bytes(document).ok().and_then(wrapped_id);
    of_id(wrapped.unwrap_or_default().as_bytes())
}

#[derive(Default)]
pub(super) struct Digest {
    pub(super) documents: u64,
    sums: HashMap<Bucket, Hash>,
}

impl Digest {
    pub(super) fn add(&mut self, id: Hash, document: Hash) {
        self.documents += 1;
        let sum = self.sums.entry(id as Bucket).or_default();
        *sum = sum.wrapping_add(document);
    }

    /// The buckets in which the two collections differ.
    pub(super) fn differences(&self, other: &Self) -> HashSet<Bucket> {
        let all = self.sums.keys().chain(other.sums.keys());
        all.filter(|bucket| self.sums.get(bucket) != other.sums.get(bucket)).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn a_changed_or_missing_document_shows_in_the_bucket_of_its_id() {
        let digest = |documents: &[(i32, &str)]| {
            let mut digest = Digest::default();
            for (id, text) in documents {
                let document = rawdoc! { "_id": *id, "text": *text };
                digest.add(id_of(document.as_bytes()), hash(document.as_bytes()));
            }
            digest
        };
        let both = digest(&[(1, "a"), (2, "b")]);
        assert!(both.differences(&digest(&[(2, "b"), (1, "a")])).is_empty());
        let second = HashSet::from([of_id(rawdoc! { "": 2.0 }.as_bytes()) as Bucket]);
        assert_eq!(both.differences(&digest(&[(1, "a"), (2, "c")])), second);
        assert_eq!(digest(&[(1, "a")]).differences(&both), second);
    }
}
