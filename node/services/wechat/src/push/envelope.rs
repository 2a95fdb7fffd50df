//! The signatures and the encryption of message push in safe mode.

use aes::Aes256;
use aes::cipher::{Array, BlockModeDecrypt as _, BlockModeEncrypt as _, KeyIvInit as _};
use base64::Engine as _;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use subtle::ConstantTimeEq as _;

/// WeChat generates keys whose last character has spare bits set.
const KEY_BASE64: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));
/// PKCS #7 padding, to twice the block size of AES.
const PADDED_TO: usize = 32;
const RANDOM_BYTES: usize = 16;

/// The secrets of one Mini Program. It has no `Debug`, so they cannot be logged.
pub(super) struct Envelope {
    token: String,
    key: [u8; 32],
    appid: String,
}

/// Decodes an EncodingAESKey.
pub(super) fn decode_key(text: &str) -> Option<[u8; 32]> {
    KEY_BASE64.decode(text).ok()?.try_into().ok()
}

impl Envelope {
    pub(super) fn new(appid: &str, token: String, aes_key: &str) -> Option<Self> {
        Some(Self { token, key: decode_key(aes_key)?, appid: appid.to_owned() })
    }

    /// The signature of `parts` and the token.
    pub(super) fn sign(&self, parts: &[&str]) -> String {
        let mut parts = [parts, &[&self.token]].concat();
        parts.sort_unstable();
        hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, parts.concat().as_bytes()))
    }

    pub(super) fn verifies(&self, parts: &[&str], signature: &str) -> bool {
        self.sign(parts).as_bytes().ct_eq(signature.as_bytes()).into()
    }

    fn iv(&self) -> [u8; 16] {
        std::array::from_fn(|at| self.key[at])
    }

    pub(super) fn encrypt(&self, message: &[u8], random: [u8; RANDOM_BYTES]) -> String {
        let length = (message.len() as u32).to_be_bytes();
        let mut bytes = [&random, &length[..], message, self.appid.as_bytes()].concat();
        let padding = PADDED_TO - bytes.len() % PADDED_TO;
        bytes.resize(bytes.len() + padding, padding as u8);
        let (blocks, _) = Array::slice_as_chunks_mut(&mut bytes);
        cbc::Encryptor::<Aes256>::new(&self.key.into(), &self.iv().into()).encrypt_blocks(blocks);
        STANDARD.encode(bytes)
    }

    /// `None` if the text was encrypted with another key or for another Mini Program. Verify its signature first: the errors of
    /// CBC would otherwise let a sender decrypt messages.
    pub(super) fn decrypt(&self, encrypted: &str) -> Option<Vec<u8>> {
        let mut bytes = STANDARD.decode(encrypted).ok()?;
        let (blocks, []) = Array::slice_as_chunks_mut(&mut bytes) else {
            return None;
        };
        cbc::Decryptor::<Aes256>::new(&self.key.into(), &self.iv().into()).decrypt_blocks(blocks);
        let end = bytes.len().checked_sub(usize::from(*bytes.last()?))?;
        let (length, rest) = bytes.get(RANDOM_BYTES..end)?.split_first_chunk()?;
        let (message, appid) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        (appid == self.appid.as_bytes()).then(|| message.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "abcdefghijklmnopqrstuvwxyz0123456789ABCDEFG";
    /// What `@wecom/crypto` gives for these inputs.
    const ENCRYPTED: &str = "Q3stYC6hdFzMh9T8HCvyDDGSKaEMTcuPlyASmYSpb7plPYqaEYET9PWxEgXykqxRk58iYY1ZGcA/QsxI1iyHHQ==";
    const SIGNATURE: &str = "463eff8e221fdf2820fd063a48061b215f2b57ff";

    fn envelope(appid: &str, key: &str) -> Envelope {
        Envelope::new(appid, "tok".to_owned(), key).unwrap()
    }

    #[test]
    fn results_equal_those_of_an_independent_library() {
        let envelope = envelope("wx0123456789abcdef", KEY);
        assert_eq!(envelope.encrypt(br#"{"a":1}"#, *b"0123456789abcdef"), ENCRYPTED);
        assert_eq!(envelope.decrypt(ENCRYPTED).unwrap(), br#"{"a":1}"#);
        assert!(envelope.verifies(&["1700000000", "42", ENCRYPTED], SIGNATURE));
        assert!(!envelope.verifies(&["1700000001", "42", ENCRYPTED], SIGNATURE));
    }

    #[test]
    fn other_keys_apps_and_lengths_are_refused() {
        assert_eq!(envelope("wxother", KEY).decrypt(ENCRYPTED), None);
        let other_key = envelope("wx0123456789abcdef", &KEY.replace('a', "b"));
        for text in [ENCRYPTED, "", "AAAA", "not base64", &ENCRYPTED[..64]] {
            assert_eq!(other_key.decrypt(text), None, "{text}");
        }
        assert_eq!(decode_key(&KEY[1..]), None);
    }
}
