//! The master key, which encrypts the cluster's own secrets in its documents, and therefore in its logs and tables.
//!
//! The key comes from a file on each node, which only `setup --grow` copies to another server. It is never stored in the database.
//! It encrypts secret keys, token signing keys, the join secret and the key of the cluster's authority.
//! The [`SecretBox`](crate::secret_box::SecretBox) derives its keys from that last one, so the master key protects those secrets too.

use crate::secret_box::{Cipher, cipher, decrypt_with, encrypt_with};

/// Marks an encrypted value.
const PREFIX: &str = "encrypted:1:";
const KEY_CONTEXT: &str = "yunbase 2026-12 master key v1";
const FINGERPRINT_CONTEXT: &str = "yunbase 2026-12 master key fingerprint v1";

/// Least key material: 128 bits in hexadecimal.
pub const MATERIAL_BYTES_MIN: usize = 32;

/// Where the key of the cluster's authority is stored.
pub const AUTHORITY_PLACE: &str = "authority";
/// Where the permanent join secret is stored.
pub const JOIN_PLACE: &str = "join";

/// Where the secret and the session token of the key `id` are stored.
pub fn key_place(id: &str) -> String {
    format!("key:{id}")
}

/// Whether [`MasterKey::encrypt`] made `stored`.
pub fn is_encrypted(stored: &str) -> bool {
    stored.starts_with(PREFIX)
}

/// A value cannot be decrypted on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MasterKeyError {
    /// The node has no key.
    #[error(
        "the cluster's secrets are encrypted, but this node has no master key; set master_key_file to a copy of the file that the other nodes use"
    )]
    Missing,
    /// The node has another key.
    #[error(
        "the cluster's secrets are encrypted with another master key; set master_key_file to a copy of the file that the other nodes use"
    )]
    Wrong,
}

/// The master key of a node.
#[derive(Clone)]
pub struct MasterKey {
    cipher: Cipher,
    fingerprint: String,
}

impl std::fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MasterKey({})", self.fingerprint)
    }
}

impl MasterKey {
    /// Derives the key from the content of a key file. Surrounding white space is ignored. `None` if it is too short.
    pub fn derive(material: &[u8]) -> Option<Self> {
        let material = Some(material.trim_ascii()).filter(|m| m.len() >= MATERIAL_BYTES_MIN)?;
        Some(Self {
            cipher: cipher(&blake3::derive_key(KEY_CONTEXT, material))?,
            fingerprint: hex::encode(&blake3::derive_key(FINGERPRINT_CONTEXT, material)[..8]),
        })
    }

    /// Identifies the key without revealing it.
    pub fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Encrypts `value`. The result decrypts only at the same `place`.
    pub fn encrypt(&self, place: &str, value: &str) -> String {
        format!("{PREFIX}{}", encrypt_with(&self.cipher, place, value))
    }
}

/// Returns the plain form of `stored`, whether or not it is encrypted.
pub fn decrypt(key: Option<&MasterKey>, place: &str, stored: &str) -> Result<String, MasterKeyError> {
    let Some(encrypted) = stored.strip_prefix(PREFIX) else {
        return Ok(stored.to_owned());
    };
    let key = key.ok_or(MasterKeyError::Missing)?;
    decrypt_with(&key.cipher, place, encrypted).ok_or(MasterKeyError::Wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_decrypts_only_with_its_key_and_at_its_place() {
        let key = MasterKey::derive(&[b'a'; 32]).unwrap();
        let other = MasterKey::derive(&[b'b'; 32]).unwrap();
        let stored = key.encrypt("key:1", "hunter2");
        assert!(is_encrypted(&stored) && !stored.contains("hunter2"));
        assert_eq!(decrypt(Some(&key), "key:1", &stored).unwrap(), "hunter2");
        let wrong = Err(MasterKeyError::Wrong);
        assert_eq!(decrypt(Some(&key), "key:2", &stored), wrong);
        assert_eq!(decrypt(Some(&other), "key:1", &stored), wrong);
        assert_eq!(decrypt(None, "key:1", &stored), Err(MasterKeyError::Missing));
        assert_eq!(decrypt(None, "key:1", "plain").unwrap(), "plain");
    }

    #[test]
    fn a_final_newline_does_not_change_the_key_and_short_keys_are_refused() {
        let text = "0123456789abcdef0123456789abcdef";
        let of = |text: &str| MasterKey::derive(text.as_bytes()).map(|key| key.fingerprint);
        assert_eq!(of(text).unwrap(), of(&format!("{text}\r\n")).unwrap());
        assert_eq!(of(&format!("{}\n", &text[1..])), None);
    }
}
