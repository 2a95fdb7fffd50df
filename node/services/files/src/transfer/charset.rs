//! Detects whether a text file is UTF-8, so that a download can declare it.
//!
//! Detection happens at download and never changes the stored type. It reads only the start of the file, so `HEAD` and all
//! ranges get the same answer.

use std::borrow::Cow;

use futures::TryStreamExt as _;
use moka::sync::Cache;

use crate::files::Files;
use crate::record::FileRecord;

/// The smallest chunk, so a sample takes one read.
const SAMPLE_BYTES: u64 = 256 << 10;
const CACHED_FILES_MAX: u64 = 8192;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Charset {
    Utf8,
    /// Such as GBK.
    Other,
    /// Only ASCII, or unreadable.
    Unknown,
}

/// The results of detection, by the hash of a file's chunk list.
#[derive(Clone)]
pub(super) struct Charsets(Cache<blake3::Hash, Charset>);

impl Charsets {
    pub(super) fn new() -> Self {
        Self(Cache::new(CACHED_FILES_MAX))
    }

    /// The `Content-Type` of a download. A type that differs from that of the extension is the uploader's choice, and stays.
    pub(super) async fn content_type<'a>(&self, files: &Files, record: &'a FileRecord) -> Cow<'a, str> {
        let stored = record.content_type.as_str();
        let is_default_text =
            stored.starts_with("text/") && mime_guess::from_path(&record.path).iter_raw().any(|guess| guess == stored);
        if is_default_text && self.of(files, record).await == Charset::Utf8 {
            return format!("{stored}; charset=utf-8").into();
        }
        stored.into()
    }

    pub(super) async fn of(&self, files: &Files, record: &FileRecord) -> Charset {
        let length = record.bytes().min(SAMPLE_BYTES);
        if length == 0 {
            return Charset::Unknown;
        }
        let key = blake3::hash(&record.content.pieces);
        if let Some(known) = self.0.get(&key) {
            return known;
        }
        // A download that needs these bytes reports the failure itself.
        let Ok(pieces) = files.open(record, 0..length).try_collect::<Vec<_>>().await else {
            return Charset::Unknown;
        };
        let charset = detect(&pieces.concat(), length < record.bytes());
        self.0.insert(key, charset);
        charset
    }
}

/// `is_cut` means that the sample may end within a character.
fn detect(sample: &[u8], is_cut: bool) -> Charset {
    match std::str::from_utf8(sample) {
        Ok(text) if text.is_ascii() => Charset::Unknown,
        Ok(_) => Charset::Utf8,
        Err(error) if is_cut && error.error_len().is_none() => Charset::Utf8,
        Err(_) => Charset::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf8_is_told_from_gbk() {
        for text in ["退货", "\u{feff}a", "😀", "café", "привет"] {
            assert_eq!(detect(text.as_bytes(), false), Charset::Utf8, "{text}");
        }
        for (name, bytes, expected) in [
            ("ASCII", &b"tea"[..], Charset::Unknown),
            ("退货 in GBK", b"\xcd\xcb\xbb\xf5", Charset::Other),
            ("联通 in GBK", b"\xc1\xaa\xcd\xa8", Charset::Other),
            ("UTF-16", b"\xff\xfea\0", Charset::Other),
        ] {
            assert_eq!(detect(bytes, false), expected, "{name}");
        }
    }

    #[test]
    fn only_a_sample_may_end_within_a_character() {
        let cut = &"退货须知".as_bytes()[..11];
        assert_eq!(detect(cut, true), Charset::Utf8);
        assert_eq!(detect(cut, false), Charset::Other);
    }
}
