//! The one place that knows bincode: every persistent or replicated structure is `[magic][version][body]`.
//!
//! Bodies have fixed-width integers, no trailing bytes and a size limit. Documents pass through as
//! plain bytes. A structure changes by a new version number with a decode function of its own; members
//! are never reordered or removed.

use bincode::Options as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::kv::{StorageError, StorageResult};
use crate::limits::COMMAND_BYTES_MAX;

/// The first byte of a structure: says what it is, so that mixing two up is noticed at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Magic {
    Command = 0xc1,
    Reply = 0xc2,
    Collection = 0xc3,
    Tally = 0xc4,
    Counters = 0xc5,
    Session = 0xc6,
    Outcome = 0xc7,
    Change = 0xc8,
    Segment = 0xc9,
    PartialApply = 0xca,
    Level = 0xcb,
    Residence = 0xcc,
    PositionOffset = 0xcd,
    HistoryHeader = 0xce,
    HistoryBatch = 0xcf,
    HistoryRevision = 0xd0,
    /// An error with its kind, on its way from apply to the proposer. It is never stored.
    KindedError = 0xd1,
    Backlog = 0xd2,
    Base = 0xd3,
}

/// The version of structures that have only one so far.
const VERSION: u8 = 1;

/// Why bytes could not be read back.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("wrong kind of record: expected {expected:#04x}")]
    Magic { expected: u8 },
    #[error("record version {0} is not supported by this release")]
    Version(u8),
    #[error("{0}")]
    Body(String),
}

fn options() -> impl bincode::Options {
    bincode::DefaultOptions::new().with_fixint_encoding().reject_trailing_bytes()
}

/// Writes `value` behind its header. Fails only beyond the size limit.
pub(crate) fn encode<T: Serialize>(magic: Magic, value: &T) -> Result<Vec<u8>, String> {
    encode_as(magic, VERSION, value)
}

fn encode_as<T: Serialize>(magic: Magic, version: u8, value: &T) -> Result<Vec<u8>, String> {
    // Counting first costs a walk over a few members; growing step by step would copy documents several times.
    let body = options().serialized_size(value).map_err(|error| error.to_string())?;
    let mut out = Vec::with_capacity(2 + usize::try_from(body).unwrap_or(0).min(COMMAND_BYTES_MAX));
    out.extend_from_slice(&[magic as u8, version]);
    options().serialize_into(&mut out, value).map_err(|error| error.to_string())?;
    if out.len() > COMMAND_BYTES_MAX {
        return Err(format!("{} bytes exceed the limit of {COMMAND_BYTES_MAX}; send less data per request", out.len()));
    }
    Ok(out)
}

/// Reads what [`encode`] wrote.
pub(crate) fn decode<T: DeserializeOwned>(magic: Magic, bytes: &[u8]) -> Result<T, DecodeError> {
    decode_as(magic, VERSION, bytes)
}

fn decode_as<'a, T: Deserialize<'a>>(magic: Magic, wanted: u8, bytes: &'a [u8]) -> Result<T, DecodeError> {
    match bytes {
        [kind, version, body @ ..] if *kind == magic as u8 && *version == wanted => options()
            .with_limit(COMMAND_BYTES_MAX as u64)
            .deserialize(body)
            .map_err(|error| DecodeError::Body(error.to_string())),
        [kind, version, ..] if *kind == magic as u8 => Err(DecodeError::Version(*version)),
        _ => Err(DecodeError::Magic { expected: magic as u8 }),
    }
}

/// Writes a record of our own making, which never comes near the limit.
pub(crate) fn encode_record<T: Serialize>(magic: Magic, value: &T) -> StorageResult<Vec<u8>> {
    encode(magic, value).map_err(StorageError::Corrupt)
}

/// Reads a record of our own making; failure means a damaged store.
pub(crate) fn decode_record<T: DeserializeOwned>(magic: Magic, bytes: &[u8]) -> StorageResult<T> {
    decode_record_as(magic, VERSION, bytes)
}

/// Like [`decode_record`], for a record that borrows its text and bytes.
pub(crate) fn decode_borrowed<'a, T: Deserialize<'a>>(magic: Magic, bytes: &'a [u8]) -> StorageResult<T> {
    decode_borrowed_as(magic, VERSION, bytes)
}

/// Like [`decode_borrowed`], for a record in a version of its own.
pub(crate) fn decode_borrowed_as<'a, T: Deserialize<'a>>(
    magic: Magic,
    version: u8,
    bytes: &'a [u8],
) -> StorageResult<T> {
    decode_as(magic, version, bytes).map_err(|error| StorageError::Corrupt(format!("{magic:?} record: {error}")))
}

/// Writes a value that is never stored, with integers of variable width.
pub(crate) fn encode_compact<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    bincode::DefaultOptions::new().serialize(value).map_err(|error| error.to_string())
}

/// Reads what [`encode_compact`] wrote.
pub(crate) fn decode_compact<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    bincode::DefaultOptions::new().deserialize(bytes).map_err(|error| error.to_string())
}

/// The version of a record; `None` when there is not even a header.
pub(crate) fn record_version(bytes: &[u8]) -> Option<u8> {
    bytes.get(1).copied()
}

/// The first member of a record that begins with text.
pub(crate) fn leading_text(bytes: &[u8]) -> Option<&str> {
    options().allow_trailing_bytes().deserialize(bytes.get(2..)?).ok()
}

/// Writes a record in a version of its own.
pub(crate) fn encode_record_as<T: Serialize>(magic: Magic, version: u8, value: &T) -> StorageResult<Vec<u8>> {
    encode_as(magic, version, value).map_err(StorageError::Corrupt)
}

/// Reads a record in a version of its own.
pub(crate) fn decode_record_as<T: DeserializeOwned>(magic: Magic, version: u8, bytes: &[u8]) -> StorageResult<T> {
    decode_as(magic, version, bytes).map_err(|error| StorageError::Corrupt(format!("{magic:?} record: {error}")))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn the_header_and_body_have_their_golden_bytes() {
        let bytes = encode(Magic::Tally, &(1u64, 2u16)).unwrap();
        assert_eq!(bytes, [0xc4, 1, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0]);
        assert_eq!(decode::<(u64, u16)>(Magic::Tally, &bytes), Ok((1, 2)));
    }

    #[test]
    fn foreign_and_damaged_bytes_are_refused() {
        let bytes = encode(Magic::Tally, &7u32).unwrap();
        assert_eq!(decode::<u32>(Magic::Command, &bytes), Err(DecodeError::Magic { expected: 0xc1 }));
        assert_eq!(decode::<u32>(Magic::Tally, &[0xc4, 9, 0, 0, 0, 0]), Err(DecodeError::Version(9)));
        assert_matches!(decode::<u32>(Magic::Tally, &bytes[..5]), Err(DecodeError::Body(_)));
        let long = [bytes.as_slice(), &[0]].concat();
        assert_matches!(decode::<u32>(Magic::Tally, &long), Err(DecodeError::Body(_)));
        assert!(decode::<u32>(Magic::Tally, &[]).is_err());
        // A length that promises more than there is must not allocate it.
        let mut lying = vec![0xc4, 1];
        lying.extend_from_slice(&u64::MAX.to_le_bytes());
        assert!(decode::<String>(Magic::Tally, &lying).is_err());
    }
}
