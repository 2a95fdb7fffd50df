//! Conversions between binary data and strings or numbers.

use bson::spec::BinarySubtype;
use bson::{Binary, RawBson, Uuid};

const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const BASE64_URL: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const HEX: &[u8; 16] = b"0123456789ABCDEF";

/// The `format` argument of `$convert`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// `Uuid` for a UUID and `Base64` for other data.
    Auto,
    Base64,
    Base64Url,
    Hex,
    Utf8,
    Uuid,
}

impl Format {
    pub(super) fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "auto" => Self::Auto,
            "base64" => Self::Base64,
            "base64url" => Self::Base64Url,
            "hex" => Self::Hex,
            "utf8" => Self::Utf8,
            "uuid" => Self::Uuid,
            _ => return None,
        })
    }

    /// Returns `None` if the data has no representation in this format.
    pub(super) fn write(self, bytes: &[u8], subtype: BinarySubtype) -> Option<String> {
        let uuid = bytes.try_into().ok().filter(|_| subtype == BinarySubtype::Uuid);
        Some(match (self, uuid) {
            (Self::Auto | Self::Uuid, Some(uuid)) => Uuid::from_bytes(uuid).to_string(),
            (Self::Uuid, None) => return None,
            (Self::Auto | Self::Base64, _) => {
                let text = encode(bytes, BASE64);
                let padding = text.len().next_multiple_of(4) - text.len();
                text + &"=="[..padding]
            }
            (Self::Base64Url, _) => encode(bytes, BASE64_URL),
            (Self::Hex, _) => encode(bytes, HEX),
            (Self::Utf8, _) => std::str::from_utf8(bytes).ok()?.to_owned(),
        })
    }

    /// Returns `None` if the text is not in this format. The UUID format and the UUID subtype require each other.
    pub(super) fn read(self, text: &str, subtype: BinarySubtype) -> Option<Binary> {
        if (self == Self::Uuid) != (subtype == BinarySubtype::Uuid) {
            return None;
        }
        let is_padded = text.len().is_multiple_of(4);
        let unpadded = text.strip_suffix("==").or(text.strip_suffix('='));
        let unpadded = unpadded.filter(|_| is_padded).unwrap_or(text);
        let bytes = match self {
            Self::Base64 if is_padded => decode(unpadded, BASE64)?,
            Self::Base64Url => decode(unpadded, BASE64_URL)?,
            Self::Hex => decode(&text.to_ascii_uppercase(), HEX)?,
            Self::Utf8 => text.as_bytes().to_vec(),
            Self::Uuid if text.len() == 36 => Uuid::parse_str(text).ok()?.bytes().to_vec(),
            Self::Auto | Self::Base64 | Self::Uuid => return None,
        };
        Some(Binary { subtype, bytes })
    }
}

/// The size of the alphabet must be a power of two.
fn encode(bytes: &[u8], alphabet: &[u8]) -> String {
    let width = alphabet.len().ilog2();
    let digit = |bits: usize| char::from(alphabet[bits % alphabet.len()]);
    let mut text = String::new();
    let (mut bits, mut pending) = (0, 0);
    for byte in bytes {
        (bits, pending) = (bits << 8 | usize::from(*byte), pending + 8);
        while pending >= width {
            pending -= width;
            text.push(digit(bits >> pending));
        }
    }
    if pending > 0 {
        text.push(digit(bits << (width - pending)));
    }
    text
}

fn decode(text: &str, alphabet: &[u8]) -> Option<Vec<u8>> {
    let width = alphabet.len().ilog2();
    let mut bytes = Vec::new();
    let (mut bits, mut pending) = (0, 0);
    for digit in text.bytes() {
        let value = alphabet.iter().position(|known| *known == digit)?;
        (bits, pending) = (bits << width | value, pending + width);
        if pending >= 8 {
            pending -= 8;
            bytes.push((bits >> pending) as u8);
        }
    }
    (pending < width).then_some(bytes)
}

/// The little-endian bytes of a number.
pub(super) fn number_bytes(value: &RawBson) -> Option<Vec<u8>> {
    Some(match value {
        RawBson::Int32(v) => v.to_le_bytes().to_vec(),
        RawBson::Int64(v) => v.to_le_bytes().to_vec(),
        RawBson::Double(v) => v.to_le_bytes().to_vec(),
        _ => return None,
    })
}

/// A little-endian signed integer of 1, 2, 4 or 8 bytes.
pub(super) fn integer(bytes: &[u8]) -> Option<i64> {
    Some(match bytes.len() {
        1 => i8::from_le_bytes(bytes.try_into().ok()?).into(),
        2 => i16::from_le_bytes(bytes.try_into().ok()?).into(),
        4 => i32::from_le_bytes(bytes.try_into().ok()?).into(),
        _ => i64::from_le_bytes(bytes.try_into().ok()?),
    })
}

/// A little-endian floating-point number of 4 or 8 bytes.
pub(super) fn double(bytes: &[u8]) -> Option<f64> {
    let value = match bytes.len() {
        4 => f32::from_le_bytes(bytes.try_into().ok()?).into(),
        _ => f64::from_le_bytes(bytes.try_into().ok()?),
    };
    // Processors differ in how they widen a NaN.
    Some(if value.is_nan() { f64::NAN } else { value })
}
