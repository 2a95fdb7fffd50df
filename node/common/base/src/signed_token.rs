//! Signed tokens, which clients can carry from one node to another but cannot modify.
//!
//! The key is derived from the cluster's settings, so any node can verify a token issued by another. Tokens are
//! authenticated but not encrypted: the holder can read the payload.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit as _, Mac};
use sha2::Sha256;

use crate::cluster::map::SharedMap;

/// Separates the key from every other use of the cluster's secret.
const KEY_CONTEXT: &str = "yunbase 2026-11 realtime seals v1";
/// Half of the code: 128 bits cannot be guessed, and texts stay short.
const CODE_BYTES: usize = 16;

/// The purpose of a signed token. A token of one kind is never accepted as another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Proof of identity for a socket.
    Ticket = 1,
    /// A watch's query and where it began.
    QueryId = 2,
    /// Right to read one file.
    Download = 3,
    /// Right to write one file.
    Upload = 4,
    /// Key for what one upload of chunks may name. Used for [`TokenSigner::key`] alone: a signature would reveal half
    /// of the key.
    Chunks = 5,
    /// Key for what a function asks of its cluster.
    FunctionKey = 6,
    /// Key that the secrets of functions are encrypted with. Used for [`TokenSigner::key`] alone.
    FunctionSecret = 7,
}

/// Signs and verifies tokens.
#[derive(Clone)]
pub struct TokenSigner(Source);

#[derive(Clone)]
enum Source {
    Cluster(SharedMap),
    #[cfg(any(test, feature = "testing"))]
    Fixed([u8; 32]),
}

impl TokenSigner {
    /// With the key of the cluster whose map this is.
    pub fn of_cluster(map: SharedMap) -> Self {
        Self(Source::Cluster(map))
    }

    /// Signs with `key` instead of the cluster's key.
    #[cfg(any(test, feature = "testing"))]
    pub fn fixed(key: [u8; 32]) -> Self {
        Self(Source::Fixed(key))
    }

    /// A key that every node of the cluster derives, and nobody else: for codes that are too many to be issued as
    /// individual signed tokens. `None` until the node knows its cluster.
    pub fn key(&self, kind: Kind, env: &str, payload: &[u8]) -> Option<[u8; 32]> {
        let key = match &self.0 {
            Source::Cluster(map) => {
                let salt = match kind {
                    // A function key names its environment in the payload. Secrets are erased with their environment.
                    Kind::FunctionKey | Kind::FunctionSecret => None,
                    _ => map.token_salt(env),
                };
                let map = map.get();
                let secret = &map.settings.as_ref()?.authority_key;
                let key = blake3::derive_key(KEY_CONTEXT, secret.as_bytes());
                salt.map_or(key, |salt| blake3::keyed_hash(&key, salt.as_bytes()).into())
            }
            #[cfg(any(test, feature = "testing"))]
            Source::Fixed(key) => *key,
        };
        let mut mac = Hmac::<Sha256>::new_from_slice(&key).ok()?;
        mac.update(&[kind as u8]);
        mac.update(&(env.len() as u64).to_be_bytes());
        mac.update(env.as_bytes());
        mac.update(payload);
        Some(mac.finalize().into_bytes().into())
    }

    /// `None` until the node knows its cluster.
    fn code(&self, kind: Kind, env: &str, payload: &[u8]) -> Option<[u8; CODE_BYTES]> {
        self.key(kind, env, payload)?.first_chunk().copied()
    }

    /// Returns a signed token that carries `payload` for `env`.
    pub fn seal(&self, kind: Kind, env: &str, payload: &[u8]) -> Option<String> {
        let code = self.code(kind, env, payload)?;
        Some(URL_SAFE_NO_PAD.encode([code.as_slice(), payload].concat()))
    }

    /// A code for `payload`, in hexadecimal: for callers that send the payload itself in another form.
    pub fn sign(&self, kind: Kind, env: &str, payload: &[u8]) -> Option<String> {
        self.code(kind, env, payload).map(hex::encode)
    }

    /// Whether `code` is the one of `payload`.
    pub fn check(&self, kind: Kind, env: &str, payload: &[u8], code: &str) -> bool {
        let expected = self.sign(kind, env, payload);
        expected.is_some_and(|expected| subtle::ConstantTimeEq::ct_eq(code.as_bytes(), expected.as_bytes()).into())
    }

    /// The payload of the token `text`, unless its signature is invalid or was made for another purpose.
    pub fn open(&self, kind: Kind, env: &str, text: &str) -> Option<Vec<u8>> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (code, payload) = bytes.split_at_checked(CODE_BYTES)?;
        let expected = self.code(kind, env, payload)?;
        let genuine: bool = subtle::ConstantTimeEq::ct_eq(code, expected.as_slice()).into();
        genuine.then(|| payload.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_sealed_opens_and_only_for_its_purpose() {
        let seal = TokenSigner::fixed([7; 32]);
        let text = seal.seal(Kind::Ticket, "demo", b"payload").unwrap();
        assert_eq!(seal.open(Kind::Ticket, "demo", &text).as_deref(), Some(&b"payload"[..]));
        assert_eq!(seal.open(Kind::QueryId, "demo", &text), None);
        assert_eq!(seal.open(Kind::Ticket, "other", &text), None);
        assert_eq!(TokenSigner::fixed([8; 32]).open(Kind::Ticket, "demo", &text), None);
        for at in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[at] = if changed[at] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            assert_eq!(seal.open(Kind::Ticket, "demo", &changed), None, "{at}");
        }
        let code = seal.sign(Kind::Download, "demo", b"payload").unwrap();
        assert!(seal.check(Kind::Download, "demo", b"payload", &code));
        for (kind, env, payload) in [
            (Kind::Upload, "demo", b"payload"),
            (Kind::Download, "other", b"payload"),
            (Kind::Download, "demo", b"payloae"),
        ] {
            assert!(!seal.check(kind, env, payload, &code));
        }
        for garbage in ["", "A", "%%%", "AAAA"] {
            assert_eq!(seal.open(Kind::Ticket, "demo", garbage), None);
        }
    }
}
