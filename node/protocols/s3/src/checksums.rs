//! S3 checksums: the algorithms, the stored form, and the verification of the values that a client sends with a body, in
//! headers or trailers.

use std::fmt;

use axum::http::{HeaderMap, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use s3s::crypto;
use s3s::dto::{ChecksumAlgorithm, ChecksumType};
use s3s::{S3Result, s3_error};
use yunbase_files::metadata::CHECKSUM;
use yunbase_files::record::FileRecord;

use crate::headers::text;
use crate::upload_body::Fault;

/// A supported checksum algorithm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Algorithm {
    Crc32,
    Crc32c,
    Crc64Nvme,
    Sha1,
    Sha256,
    Sha512,
    Md5,
}

impl Algorithm {
    const ALL: [Self; 7] =
        [Self::Crc32, Self::Crc32c, Self::Crc64Nvme, Self::Sha1, Self::Sha256, Self::Sha512, Self::Md5];

    /// Its name and the header that carries its value.
    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Crc32 => ("CRC32", "x-amz-checksum-crc32"),
            Self::Crc32c => ("CRC32C", "x-amz-checksum-crc32c"),
            Self::Crc64Nvme => ("CRC64NVME", "x-amz-checksum-crc64nvme"),
            Self::Sha1 => ("SHA1", "x-amz-checksum-sha1"),
            Self::Sha256 => ("SHA256", "x-amz-checksum-sha256"),
            Self::Sha512 => ("SHA512", "x-amz-checksum-sha512"),
            Self::Md5 => ("MD5", "x-amz-checksum-md5"),
        }
    }

    pub(super) fn name(self) -> &'static str {
        self.names().0
    }

    fn header(self) -> &'static str {
        self.names().1
    }

    pub(super) fn dto(self) -> ChecksumAlgorithm {
        ChecksumAlgorithm::from_static(self.name())
    }

    pub(super) fn of_name(name: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|algorithm| algorithm.name().eq_ignore_ascii_case(name))
    }

    pub(super) fn of_header(name: &str) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|algorithm| algorithm.header().eq_ignore_ascii_case(name))
    }

    /// The algorithm that a request asks for by name.
    pub(super) fn requested(headers: &HeaderMap) -> S3Result<Option<Self>> {
        let name = text(headers, "x-amz-checksum-algorithm").or_else(|| text(headers, "x-amz-sdk-checksum-algorithm"));
        name.map(|name| Self::of_name(name).ok_or_else(|| unsupported(name))).transpose()
    }

    pub(super) fn sum(self, bytes: &[u8]) -> Sum {
        let mut hasher = self.hasher();
        hasher.update(bytes);
        Sum::new(self, &hasher.finish())
    }

    fn hasher(self) -> Box<dyn Hasher> {
        match self {
            Self::Crc32 => Box::new(Builtin(crypto::Crc32::default())),
            Self::Crc32c => Box::new(Builtin(crypto::Crc32c::default())),
            Self::Crc64Nvme => Box::new(Builtin(crypto::Crc64Nvme::default())),
            Self::Sha1 => Box::new(Builtin(crypto::Sha1::default())),
            Self::Sha256 => Box::new(Builtin(crypto::Sha256::default())),
            Self::Md5 => Box::new(Builtin(crypto::Md5::default())),
            Self::Sha512 => Box::new(Builtin(crypto::Sha512::default())),
        }
    }
}

fn unsupported(name: &str) -> s3s::S3Error {
    s3_error!(NotImplemented, "the checksum {name:?} is not supported; use CRC32, CRC32C, CRC64NVME, SHA1 or SHA256")
}

trait Hasher: Send + Sync {
    fn update(&mut self, bytes: &[u8]);
    fn finish(self: Box<Self>) -> Vec<u8>;
}

/// An algorithm that `s3s` implements.
struct Builtin<C>(C);

impl<C: crypto::Checksum + Send + Sync> Hasher for Builtin<C> {
    fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(self: Box<Self>) -> Vec<u8> {
        self.0.finalize().as_ref().to_vec()
    }
}

/// A checksum. It is stored as `ALGORITHM:value`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sum {
    pub(super) algorithm: Algorithm,
    /// In base64. A composite checksum ends with `-` and the number of parts.
    pub(super) value: String,
}

impl Sum {
    pub(super) fn new(algorithm: Algorithm, digest: &[u8]) -> Self {
        let value = STANDARD.encode(digest);
        Self { algorithm, value }
    }

    pub(super) fn parse(stored: &str) -> Option<Self> {
        let (name, value) = stored.split_once(':')?;
        Some(Self { algorithm: Algorithm::of_name(name)?, value: value.to_owned() })
    }

    /// The checksum of an object.
    pub(super) fn of(record: &FileRecord) -> Option<Self> {
        Self::parse(record.metadata.get(CHECKSUM)?)
    }

    /// The checksums in the headers of a request.
    pub(super) fn sent(headers: &HeaderMap) -> Vec<Self> {
        let sum = |(name, value): (&axum::http::HeaderName, &HeaderValue)| {
            Some(Self {
                algorithm: Algorithm::of_header(name.as_str())?,
                value: String::from_utf8_lossy(value.as_bytes()).into_owned(),
            })
        };
        headers.iter().filter_map(sum).collect()
    }

    pub(super) fn is_composite(&self) -> bool {
        self.value.contains('-')
    }

    pub(super) fn kind(&self) -> ChecksumType {
        checksum_type(self.is_composite())
    }

    /// The response header with the value.
    pub(super) fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        if let Ok(value) = HeaderValue::try_from(&self.value) {
            headers.insert(self.algorithm.header(), value);
        }
        headers
    }
}

impl fmt::Display for Sum {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.algorithm.name(), self.value)
    }
}

pub(super) fn checksum_type(is_composite: bool) -> ChecksumType {
    ChecksumType::from_static(match is_composite {
        true => ChecksumType::COMPOSITE,
        false => ChecksumType::FULL_OBJECT,
    })
}

/// An XML element with an optional [`Sum`] in the field of its algorithm.
macro_rules! with_sum {
    ($element:expr, $sum:expr) => {{
        use $crate::checksums::Algorithm;
        let mut element = $element;
        if let Some($crate::checksums::Sum { algorithm, value }) = $sum {
            match algorithm {
                Algorithm::Crc32 => element.checksum_crc32 = Some(value),
                Algorithm::Crc32c => element.checksum_crc32c = Some(value),
                Algorithm::Crc64Nvme => element.checksum_crc64nvme = Some(value),
                Algorithm::Sha1 => element.checksum_sha1 = Some(value),
                Algorithm::Sha256 => element.checksum_sha256 = Some(value),
                Algorithm::Sha512 => element.checksum_sha512 = Some(value),
                Algorithm::Md5 => element.checksum_md5 = Some(value),
            }
        }
        element
    }};
}
pub(super) use with_sum;

/// Computes the checksums of a body while it arrives, and verifies them at its end.
#[derive(Default)]
pub(super) struct Checksums {
    /// The first one is stored.
    hashers: Vec<(Algorithm, Box<dyn Hasher>)>,
    sent: Vec<Sum>,
    /// Checksums declared as trailers.
    promised: Vec<Algorithm>,
}

impl Checksums {
    /// Computes `algorithm` and verifies nothing.
    pub(super) fn computing(algorithm: Option<Algorithm>) -> Self {
        let mut checksums = Self::default();
        checksums.compute(algorithm);
        checksums
    }

    /// Also computes and verifies the checksums that `headers` contain, announce or ask for.
    pub(super) fn verifying(mut self, headers: &HeaderMap) -> S3Result<Self> {
        for value in headers.get_all("x-amz-trailer") {
            for name in String::from_utf8_lossy(value.as_bytes()).split(',') {
                let algorithm = Algorithm::of_header(name.trim());
                self.promised.push(algorithm.ok_or_else(|| unsupported(name))?);
            }
        }
        self.sent = Sum::sent(headers);
        let sent: Vec<Algorithm> = self.sent.iter().map(|sum| sum.algorithm).collect();
        self.compute(sent);
        self.compute(self.promised.clone());
        self.compute(Algorithm::requested(headers)?);
        Ok(self)
    }

    fn compute(&mut self, algorithms: impl IntoIterator<Item = Algorithm>) {
        for algorithm in algorithms {
            if self.hashers.iter().all(|(known, _)| *known != algorithm) {
                self.hashers.push((algorithm, algorithm.hasher()));
            }
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        for (_, hasher) in &mut self.hashers {
            hasher.update(bytes);
        }
    }

    /// Verifies the checksums and returns the one to store.
    pub(super) fn finish(mut self, trailers: Option<&HeaderMap>) -> Result<Option<Sum>, Fault> {
        let trailing = trailers.map(Sum::sent).unwrap_or_default();
        for algorithm in self.promised {
            if trailing.iter().all(|sum| sum.algorithm != algorithm) {
                return Err(Fault::NoTrailer(algorithm.header()));
            }
        }
        self.sent.extend(trailing);
        let computed = self.hashers.into_iter();
        let computed: Vec<Sum> = computed.map(|(algorithm, hasher)| Sum::new(algorithm, &hasher.finish())).collect();
        match self.sent.iter().find(|sum| !computed.contains(sum)) {
            Some(wrong) => Err(Fault::Checksum(wrong.algorithm.name())),
            None => Ok(computed.into_iter().next()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::headers::header_map;

    const CRC32: &str = "y/Q5Jg==";

    fn verdict(headers: &[(&str, &str)], trailers: &[(&str, &str)]) -> Result<Option<Sum>, Fault> {
        let checksums = Checksums::default().verifying(&header_map(headers));
        let mut checksums = checksums.expect("supported");
        checksums.update(b"1234");
        checksums.update(b"56789");
        checksums.finish(Some(&header_map(trailers)))
    }

    #[test]
    fn checksums_in_headers_are_verified() {
        // The check values in the definitions of the algorithms.
        for stored in [
            "CRC32:y/Q5Jg==",
            "CRC32C:4waSgw==",
            "CRC64NVME:rosUhgp5mIg=",
            "SHA1:98O8HYCOBHMq32eZZczDTKeuNEE=",
            "MD5:JfnnlDI7RTiF9RgfG2JNCw==",
        ] {
            let sum = Sum::parse(stored).expect("a checksum");
            assert_eq!(sum.to_string(), stored);
            let (name, header) = sum.algorithm.names();
            assert_eq!(verdict(&[(header, &sum.value)], &[]), Ok(Some(sum.clone())));
            let requested = [("x-amz-sdk-checksum-algorithm", name)];
            assert_eq!(verdict(&requested, &[]), Ok(Some(sum)));
        }
        for algorithm in Algorithm::ALL {
            let wrong = algorithm.sum(b"other").value;
            let refused = verdict(&[(algorithm.header(), &wrong)], &[]);
            assert_eq!(refused, Err(Fault::Checksum(algorithm.name())));
        }
    }

    #[test]
    fn checksums_in_trailers_are_verified_and_must_arrive() {
        let name = "x-amz-checksum-crc32";
        let promise = [("x-amz-trailer", name)];
        assert!(verdict(&promise, &[(name, CRC32)]).is_ok());
        let wrong = verdict(&promise, &[(name, "AAAAAA==")]);
        assert_eq!(wrong, Err(Fault::Checksum("CRC32")));
        assert_eq!(verdict(&promise, &[]), Err(Fault::NoTrailer(name)));
        let unknown = header_map(&[("x-amz-trailer", "x-amz-checksum-xxhash3")]);
        assert!(Checksums::default().verifying(&unknown).is_err());
    }
}
