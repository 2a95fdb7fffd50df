//! Generates request ids, and ids for documents that arrive without one.

use bson::{RawDocument, RawDocumentBuf};
use rand::Rng;

/// A new `_id`: 32 lower-case hex digits, as the original gives out.
///
/// The first 12 digits are the time in milliseconds, so that documents inserted together lie
/// together in the store and an unsorted read returns them about in the order of insertion.
pub fn document_id(now_unix_ms: i64) -> String {
    DocumentIds::default().next(now_unix_ms)
}

/// Generates the ids of one request or import. They ascend, so an unsorted read returns its documents in their order.
#[derive(Debug, Default)]
pub struct DocumentIds {
    last: Option<u128>,
}

impl DocumentIds {
    /// The next id, in the form of [`document_id`].
    pub fn next(&mut self, now_unix_ms: i64) -> String {
        const RANDOM_BITS: u32 = 80;
        let time = u128::from(now_unix_ms.max(0).unsigned_abs()) << RANDOM_BITS;
        let random = rand::random::<u128>() >> (u128::BITS - RANDOM_BITS);
        let id = match self.last {
            // A step of 60 random bits cannot be guessed, and takes about a million ids to reach the next millisecond.
            Some(last) if last >= time => last + 1 + (random >> 20),
            _ => time | random,
        };
        self.last = Some(id);
        format!("{id:032x}")
    }
}

/// A copy of `document` with `_id` moved to the front; `None` if it is there already, if there is no `_id`, or if the
/// document is malformed.
pub fn with_id_first(document: &RawDocument) -> Option<RawDocumentBuf> {
    let at =
        document.iter().position(|field| field.is_ok_and(|(name, _)| name.as_str() == "_id")).filter(|at| *at > 0)?;
    let mut moved = RawDocumentBuf::new();
    let fields = || document.iter();
    let others = fields().take(at).chain(fields().skip(at + 1));
    for field in fields().nth(at).into_iter().chain(others) {
        let (name, value) = field.ok()?;
        moved.append(name, value);
    }
    Some(moved)
}

/// The request id of a backup's reads. No client can choose it, because it is not plain.
pub const BACKUP_REQUEST_ID: &str = "(backup)";

/// A new request id.
pub fn request_id() -> String {
    let mut bytes = [0_u8; 12];
    rand::rng().fill_bytes(&mut bytes);
    hex::encode(bytes)
}

/// Takes over the client's own id where it is short and plain enough to stand in a log line and a header.
pub fn adopt_request_id(offered: Option<&str>, bytes_max: usize) -> String {
    match offered {
        Some(id) if !id.is_empty() && id.len() <= bytes_max && id.bytes().all(is_plain) => id.to_owned(),
        _ => request_id(),
    }
}

fn is_plain(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b':')
}

#[cfg(test)]
mod tests {
    use bson::{RawDocumentBuf, rawdoc};

    use super::{DocumentIds, adopt_request_id, document_id, with_id_first};

    #[test]
    fn the_id_is_moved_to_the_front() {
        let given = rawdoc! { "b": { "c": 1, "_id": 2 }, "z": -0.0, "_id": 1, "a": [1] };
        let moved = rawdoc! { "_id": 1, "b": { "c": 1, "_id": 2 }, "z": -0.0, "a": [1] };
        assert_eq!(with_id_first(&given), Some(moved.clone()));
        assert_eq!(with_id_first(&moved), None);
        assert_eq!(with_id_first(&rawdoc! { "a": 1 }), None);
        // Each field in turn gets an invalid type.
        for type_at in [4, 11, 20] {
            let mut bytes = rawdoc! { "a": 1, "_id": 1, "b": 1 }.into_bytes();
            bytes[type_at] = 0x55;
            let malformed = RawDocumentBuf::from_bytes(bytes).unwrap();
            assert_eq!(with_id_first(&malformed), None);
        }
    }

    #[test]
    fn document_ids_are_hex_and_follow_time() {
        let (early, late) = (document_id(1_000), document_id(2_000));
        for id in [&early, &late] {
            assert_eq!(id.len(), 32);
            assert!(id.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b)), "{id}");
        }
        assert!(early < late);
        assert_ne!(document_id(1_000), early);
    }

    #[test]
    fn the_ids_of_one_request_ascend_even_if_the_clock_goes_back() {
        let mut generator = DocumentIds::default();
        let times = [5_000; 1000].into_iter().chain([4_000, 5_001, 9_000]);
        let ids: Vec<String> = times.map(|now_ms| generator.next(now_ms)).collect();
        assert!(ids.is_sorted_by(|earlier, later| earlier < later));
        assert_eq!(ids[1002][..12], document_id(9_000)[..12]);
    }

    #[test]
    fn only_plain_request_ids_are_taken_over() {
        assert_eq!(adopt_request_id(Some("1700-ab_c"), 128), "1700-ab_c");
        for bad in ["", "a b", "a\n", "\u{e9}", "\"", &"x".repeat(129)] {
            assert_ne!(adopt_request_id(Some(bad), 128), bad);
        }
        assert_eq!(adopt_request_id(None, 128).len(), 24);
    }
}
