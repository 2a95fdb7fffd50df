//! Encrypts secrets inside system documents, so that document reads, copies and exports do not reveal them.
//!
//! The key is derived from the cluster's key and the environment, so every node can decrypt. An environment that was restored
//! from a backup uses the key that came with the backup.

use crate::cluster::records::CLUSTER_ENV;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::call::{Failure, Retry};
use crate::cluster::map::SharedMap;
use crate::error_code::ErrorCode;
use crate::signed_token::{Kind, TokenSigner};

/// Encrypts and decrypts. A `place` names what a secret belongs to, and a secret decrypts only at its own place.
/// Functions use `FUNCTION/NAME`; every other place must contain a colon.
#[derive(Clone)]
pub struct SecretBox {
    signer: TokenSigner,
    map: SharedMap,
}

impl SecretBox {
    /// Uses the key of the cluster that `map` describes.
    pub fn of_cluster(map: SharedMap) -> Self {
        Self { signer: TokenSigner::of_cluster(map.clone()), map }
    }

    /// Uses `key` instead of the cluster's key.
    #[cfg(any(test, feature = "testing"))]
    pub fn fixed(key: [u8; 32]) -> Self {
        Self { signer: TokenSigner::fixed(key), map: SharedMap::default() }
    }

    fn key(&self, env: &str) -> Result<Cipher, Failure> {
        let key = hex::decode(self.export_key(env)?).ok();
        let key = key.and_then(|key| cipher(&key.try_into().ok()?));
        key.ok_or_else(|| {
            let message = format!("the secret key of environment `{env}` is malformed");
            Failure::new(ErrorCode::SysErr, message, Retry::Never)
        })
    }

    /// The key of `env` in hexadecimal, for a backup.
    pub fn export_key(&self, env: &str) -> Result<String, Failure> {
        let lifecycle = self.map.lifecycle();
        let restored = lifecycle.restored.get(env).filter(|_| env != CLUSTER_ENV);
        if let Some(stored) = restored.and_then(|last| last.secret_key.as_ref()) {
            return self.decrypt(CLUSTER_ENV, &key_place(env), stored);
        }
        let key = self.signer.key(Kind::FunctionSecret, env, b"");
        key.map(hex::encode).ok_or_else(|| {
            let message = "this node has not loaded the cluster configuration yet; retry later";
            Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
        })
    }

    /// The form in which to store an exported key as the key of `env`.
    pub fn stored_key(&self, env: &str, exported: &str) -> Result<String, Failure> {
        self.encrypt(CLUSTER_ENV, &key_place(env), exported)
    }

    /// Encrypts `value`.
    pub fn encrypt(&self, env: &str, place: &str, value: &str) -> Result<String, Failure> {
        Ok(encrypt_with(&self.key(env)?, place, value))
    }

    /// Decrypts what [`Self::encrypt`] returned. Fails with `SYS_ERR` if another cluster or place encrypted it.
    pub fn decrypt(&self, env: &str, place: &str, encrypted: &str) -> Result<String, Failure> {
        decrypt_with(&self.key(env)?, place, encrypted).ok_or_else(|| {
            let message =
                format!("the secret `{place}` cannot be decrypted because another cluster encrypted it; set it again");
            Failure::new(ErrorCode::SysErr, message, Retry::Never)
        })
    }
}

fn key_place(env: &str) -> String {
    format!("secret-key:{env}")
}

pub(crate) type Cipher = LessSafeKey;

pub(crate) fn cipher(key: &[u8; 32]) -> Option<Cipher> {
    let key = UnboundKey::new(&CHACHA20_POLY1305, key).ok()?;
    Some(LessSafeKey::new(key))
}

pub(crate) fn encrypt_with(cipher: &Cipher, place: &str, value: &str) -> String {
    // Random: 96 bits do not repeat for the few secrets that one key encrypts.
    let nonce: [u8; NONCE_LEN] = rand::random();
    let mut sealed = value.as_bytes().to_vec();
    let aad = Aad::from(place.as_bytes());
    cipher
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), aad, &mut sealed)
        .expect("the cipher refuses only inputs of more than 256 GiB");
    STANDARD_NO_PAD.encode([&nonce[..], &sealed].concat())
}

pub(crate) fn decrypt_with(cipher: &Cipher, place: &str, encrypted: &str) -> Option<String> {
    let bytes = STANDARD_NO_PAD.decode(encrypted).ok()?;
    let (nonce, sealed) = bytes.split_first_chunk::<NONCE_LEN>()?;
    let (nonce, mut sealed) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
    let plain = cipher.open_in_place(nonce, Aad::from(place.as_bytes()), &mut sealed);
    String::from_utf8(plain.ok()?.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_decrypts_only_where_it_belongs() {
        let secrets = SecretBox::fixed([1; 32]);
        let encrypt = || secrets.encrypt("demo", "pay/KEY", "s3cret").unwrap();
        let encrypted = encrypt();
        assert!(!encrypted.contains("s3cret"));
        assert_ne!(encrypt(), encrypted);
        let decrypt = |env, place| secrets.decrypt(env, place, &encrypted);
        assert_eq!(decrypt("demo", "pay/KEY"), Ok("s3cret".to_owned()));
        for (env, place) in [("x", "pay/KEY"), ("demo", "x/KEY"), ("demo", "pay/X")] {
            assert!(decrypt(env, place).is_err());
        }
        let other_cluster = SecretBox::fixed([2; 32]);
        assert!(other_cluster.decrypt("demo", "pay/KEY", &encrypted).is_err());
        for bad in ["", "AA", "%"] {
            assert!(secrets.decrypt("demo", "pay/KEY", bad).is_err());
        }
    }
}
