//! Function secrets. They are encrypted inside their documents, so document reads, copies and exports do not reveal them.
//! Nodes decrypt them with a key derived from the cluster's key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::signed_token::{Kind, TokenSigner};

/// Encrypts and decrypts.
#[derive(Clone)]
pub(crate) struct Secrets {
    seal: TokenSigner,
}

impl Secrets {
    /// With the key of the cluster whose map this is.
    pub(crate) fn of_cluster(map: SharedMap) -> Self {
        Self {
            seal: TokenSigner::of_cluster(map),
        }
    }

    #[cfg(any(test, feature = "testing"))]
    pub(crate) fn fixed(key: [u8; 32]) -> Self {
        Self {
            seal: TokenSigner::fixed(key),
        }
    }

    fn key(&self, env: &str) -> Result<LessSafeKey, Failure> {
        let key = self.seal.key(Kind::FunctionSecret, env, b"");
        let key = key.and_then(|key| UnboundKey::new(&CHACHA20_POLY1305, &key).ok());
        key.map(LessSafeKey::new).ok_or_else(|| {
            let message = "this node has not loaded the cluster configuration yet; retry later";
            Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
        })
    }

    /// Encrypts the secret `name` of a function.
    pub(crate) fn close(
        &self,
        env: &str,
        function: &str,
        name: &str,
        value: &str,
    ) -> Result<String, Failure> {
        let key = self.key(env)?;
        // Random: 96 bits do not repeat for the few secrets that one key encrypts.
        let nonce: [u8; NONCE_LEN] = rand::random();
        let mut sealed = value.as_bytes().to_vec();
        let place = place(function, name);
        key.seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::from(place.as_bytes()),
            &mut sealed,
        )
        .map_err(|_| unreadable(name))?;
        Ok(STANDARD_NO_PAD.encode([&nonce[..], &sealed].concat()))
    }

    /// Decrypts it.
    pub(crate) fn open(
        &self,
        env: &str,
        function: &str,
        name: &str,
        closed: &str,
    ) -> Result<String, Failure> {
        let key = self.key(env)?;
        let opened = || {
            let bytes = STANDARD_NO_PAD.decode(closed).ok()?;
            let (nonce, sealed) = bytes.split_first_chunk::<NONCE_LEN>()?;
            let mut sealed = sealed.to_vec();
            let place = place(function, name);
            let plain = key
                .open_in_place(
                    Nonce::assume_unique_for_key(*nonce),
                    Aad::from(place.as_bytes()),
                    &mut sealed,
                )
                .ok()?;
            String::from_utf8(plain.to_vec()).ok()
        };
        opened().ok_or_else(|| unreadable(name))
    }
}

/// What a secret belongs to is part of its code: moved to another function it does not open.
fn place(function: &str, name: &str) -> String {
    format!("{function}/{name}")
}

fn unreadable(name: &str) -> Failure {
    let message = format!(
        "the secret `{name}` cannot be decrypted because another cluster encrypted it; set it again"
    );
    Failure::new(ErrorCode::FunctionStatusAbnormal, message, Retry::Never)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_opens_only_where_it_belongs() {
        let secrets = Secrets::fixed([1; 32]);
        let closed = secrets
            .close("demo", "pay", "KEY", "s3cret")
            .expect("closed");
        assert!(!closed.contains("s3cret"));
        let open = |env, function, name| secrets.open(env, function, name, &closed);
        assert_eq!(open("demo", "pay", "KEY"), Ok("s3cret".to_owned()));
        for (env, function, name) in [
            ("x", "pay", "KEY"),
            ("demo", "x", "KEY"),
            ("demo", "pay", "X"),
        ] {
            assert!(open(env, function, name).is_err());
        }
        assert!(
            Secrets::fixed([2; 32])
                .open("demo", "pay", "KEY", &closed)
                .is_err()
        );
        let again = secrets
            .close("demo", "pay", "KEY", "s3cret")
            .expect("closed");
        assert_ne!(again, closed);
        for bad in ["", "AA", "%"] {
            assert!(secrets.open("demo", "pay", "KEY", bad).is_err());
        }
    }
}
