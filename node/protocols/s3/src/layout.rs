//! The parts of a multipart object: how they are recorded, and how their checksums yield the checksum of the object.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use s3s::dto::ChecksumType;
use s3s::{S3Result, s3_error};
use yunbase_files::metadata::{Metadata, PARTS};
use yunbase_files::record::{FileRecord, UploadRecord};

use crate::checksums::{Algorithm, Sum, checksum_type};

/// The metadata entry of an unfinished upload that holds its [`Scheme`], as `ALGORITHM:TYPE`.
pub(super) const SCHEME: &str = ":checksum-scheme";

/// A part of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) bytes: u64,
    pub(super) sum: Option<Sum>,
}

/// Records `parts` as `size` or `size:ALGORITHM:value`, separated by commas.
pub(super) fn record_parts(parts: &[Part], metadata: &mut Metadata) {
    let entry = |part: &Part| match &part.sum {
        Some(sum) => format!("{}:{sum}", part.bytes),
        None => part.bytes.to_string(),
    };
    let entries: Vec<String> = parts.iter().map(entry).collect();
    metadata.insert(PARTS.to_owned(), entries.join(","));
}

/// The parts of an object; `None` if it was stored in one request, or by release 0.1.0.
pub(super) fn parts_of(record: &FileRecord) -> Option<Vec<Part>> {
    let part = |entry: &str| {
        let (bytes, sum) = entry.split_once(':').unwrap_or((entry, ""));
        Some(Part { bytes: bytes.parse().ok()?, sum: Sum::parse(sum) })
    };
    let parts = record.metadata.get(PARTS)?.split(',').map(part);
    let parts: Vec<Part> = parts.collect::<Option<_>>()?;
    let bytes = parts.iter().try_fold(0_u64, |total, part| total.checked_add(part.bytes))?;
    (bytes == record.bytes()).then_some(parts)
}

/// How the checksum of a multipart object is computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Scheme {
    pub(super) algorithm: Algorithm,
    /// Whether it is the checksum of the parts' checksums rather than of the content.
    is_composite: bool,
}

impl Scheme {
    /// Refuses the combinations that S3 does not define. Without `kind`, the type is the default of the algorithm.
    pub(super) fn new(algorithm: Algorithm, kind: Option<&str>) -> S3Result<Self> {
        let name = algorithm.name();
        if matches!(algorithm, Algorithm::Sha512 | Algorithm::Md5) {
            return Err(s3_error!(
                NotImplemented,
                "multipart uploads do not support the checksum {name}; use SHA256 or a CRC"
            ));
        }
        let can_compose = algorithm != Algorithm::Crc64Nvme;
        let is_composite = match kind {
            None => can_compose,
            Some(ChecksumType::COMPOSITE) if can_compose => true,
            Some(ChecksumType::FULL_OBJECT) if Crc::of(algorithm).is_some() => false,
            Some(kind) => {
                return Err(s3_error!(
                    InvalidRequest,
                    "the checksum type {kind:?} cannot be used with {name}; omit x-amz-checksum-type"
                ));
            }
        };
        Ok(Self { algorithm, is_composite })
    }

    pub(super) fn of(upload: &UploadRecord) -> Option<Self> {
        let (name, kind) = upload.metadata.get(SCHEME)?.split_once(':')?;
        Self::new(Algorithm::of_name(name)?, Some(kind)).ok()
    }

    pub(super) fn record(self, metadata: &mut Metadata) {
        let value = format!("{}:{}", self.algorithm.name(), self.kind().as_str());
        metadata.insert(SCHEME.to_owned(), value);
    }

    pub(super) fn kind(self) -> ChecksumType {
        checksum_type(self.is_composite)
    }

    /// The checksum of the object; `None` if a part has no checksum of this algorithm.
    pub(super) fn combine(self, parts: &[Part]) -> Option<Sum> {
        let digest = |part: &Part| {
            let sum = part.sum.as_ref().filter(|sum| sum.algorithm == self.algorithm)?;
            STANDARD.decode(&sum.value).ok()
        };
        let digests: Vec<Vec<u8>> = parts.iter().map(digest).collect::<Option<_>>()?;
        if self.is_composite {
            let mut sum = self.algorithm.sum(&digests.concat());
            sum.value = format!("{}-{}", sum.value, parts.len());
            return Some(sum);
        }
        let crc = Crc::of(self.algorithm)?;
        let mut whole = 0;
        for (part, digest) in parts.iter().zip(digests) {
            let value = digest.iter().fold(0, |value, byte| value << 8 | u64::from(*byte));
            whole = crc.shift(whole, part.bytes) ^ value;
        }
        let digest = &whole.to_be_bytes()[8 - crc.bits / 8..];
        Some(Sum::new(self.algorithm, digest))
    }
}

/// Arithmetic modulo the polynomial of a reflected CRC, in which the highest bit is the coefficient of x^0.
///
/// These CRCs begin and end by inverting all bits, so crc(a + b) = crc(a) * x^(bits of b) + crc(b).
struct Crc {
    polynomial: u64,
    bits: usize,
}

impl Crc {
    fn of(algorithm: Algorithm) -> Option<Self> {
        let (polynomial, bits) = match algorithm {
            Algorithm::Crc32 => (0xedb8_8320, 32),
            Algorithm::Crc32c => (0x82f6_3b78, 32),
            Algorithm::Crc64Nvme => (0x9a6c_9329_ac4b_c9b5, 64),
            _ => return None,
        };
        Some(Self { polynomial, bits })
    }

    /// `value` * x^(8 * `bytes`), by repeated squaring.
    fn shift(&self, mut value: u64, mut bytes: u64) -> u64 {
        let mut power = 1 << (self.bits - 9);
        while bytes > 0 {
            if bytes & 1 == 1 {
                value = self.multiply(value, power);
            }
            power = self.multiply(power, power);
            bytes >>= 1;
        }
        value
    }

    fn multiply(&self, left: u64, mut right: u64) -> u64 {
        let mut product = 0;
        for bit in (0..self.bits).rev() {
            product ^= right * ((left >> bit) & 1);
            right = (right >> 1) ^ (self.polynomial * (right & 1));
        }
        product
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(algorithm: Algorithm, contents: &[&[u8]]) -> Vec<Part> {
        let part = |content: &&[u8]| Part { bytes: content.len() as u64, sum: Some(algorithm.sum(content)) };
        contents.iter().map(part).collect()
    }

    #[test]
    fn the_crcs_of_parts_yield_the_crc_of_the_content() {
        let contents: [&[u8]; 4] = [b"123", &[7; 70_001], b"", b"456789"];
        for algorithm in [Algorithm::Crc32, Algorithm::Crc32c, Algorithm::Crc64Nvme] {
            let scheme = Scheme::new(algorithm, Some("FULL_OBJECT")).expect("defined");
            let whole = algorithm.sum(&contents.concat());
            assert_eq!(scheme.combine(&parts(algorithm, &contents)), Some(whole));
            assert_eq!(scheme.combine(&parts(Algorithm::Sha1, &contents)), None);
        }
    }

    #[test]
    fn a_composite_checksum_is_that_of_the_checksums() {
        let scheme = Scheme::new(Algorithm::Sha256, None).expect("defined");
        let sum = scheme.combine(&parts(Algorithm::Sha256, &[&[b'A'; 1024]]));
        let wanted = "SHA256:Ok6Cs5b96ux6+MWQkJO7UBT5sKPBeXBLwvj/hK89smg=-1";
        assert_eq!(sum, Sum::parse(wanted));
        assert!(Scheme::new(Algorithm::Sha256, Some("FULL_OBJECT")).is_err());
        assert!(Scheme::new(Algorithm::Crc64Nvme, Some("COMPOSITE")).is_err());
    }
}
