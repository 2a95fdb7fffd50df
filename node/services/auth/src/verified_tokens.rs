//! Remembers the access tokens whose signatures were valid, because verifying one costs as much as a whole read.
//!
//! Only the signature is remembered. Its key must still be published, and the caller checks the claims on every use.

use std::sync::Arc;

use moka::sync::Cache;
use ring::digest::{SHA256, digest};
use yunbase_base::call::{EndUser, login_type_of};
use yunbase_base::cluster::records::PublishedKey;

use crate::access_token::Claims;
use crate::jws;

/// About 10 MiB.
const TOKENS_MAX: u64 = 10_000;

/// A token with a valid signature.
#[derive(Debug, PartialEq)]
pub(super) struct Verified {
    signer: Vec<u8>,
    pub(super) claims: Claims,
    /// The user that the claims name.
    pub(super) user: Arc<EndUser>,
}

/// By the token's hash. Clones share the entries.
#[derive(Clone)]
pub(super) struct VerifiedTokens(Cache<[u8; 32], Arc<Verified>>);

impl Default for VerifiedTokens {
    fn default() -> Self {
        Self(Cache::new(TOKENS_MAX))
    }
}

impl VerifiedTokens {
    /// `None` unless one of `keys` has signed `token`.
    pub(super) fn verify(&self, token: &str, keys: &[PublishedKey]) -> Option<Arc<Verified>> {
        let hash: [u8; 32] = *digest(&SHA256, token.as_bytes()).as_ref().first_chunk()?;
        if let Some(verified) = self.0.get(&hash) {
            let is_published = keys.iter().any(|key| key.public_key == verified.signer);
            return is_published.then_some(verified);
        }
        let kid = jws::claimed_kid(token).ok()?;
        let key = keys.iter().find(|key| key.kid == kid)?;
        let claims: Claims = jws::verify_es256(token, &key.public_key).ok()?;
        let user = Arc::new(EndUser {
            uid: claims.sub.clone(),
            openid: claims.openid.clone(),
            login_type: login_type_of(&claims.login_type),
            session: claims.sid.clone(),
        });
        let verified = Arc::new(Verified { signer: key.public_key.clone(), claims, user });
        self.0.insert(hash, verified.clone());
        Some(verified)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jws::SigningKey;

    #[test]
    fn a_remembered_token_needs_its_key_and_its_exact_text() {
        let [(private, own), (_, other)] = [(); 2].map(|()| {
            let (private, public_key) = SigningKey::generate().unwrap();
            let key = PublishedKey { kid: "k".to_owned(), number: 1, public_key, active_from_ms: 0 };
            (private, [key])
        });
        let claims = serde_json::json!({
            "iss": "i", "aud": "a", "sub": "user", "iat": 1, "exp": 2,
            "scope": "s", "sid": "s", "login_type": "l", "openid": "o",
        });
        let token = SigningKey::new("k", &private).sign(&claims).unwrap();
        let verified = VerifiedTokens::default();
        for _ in 0..2 {
            assert_eq!(verified.verify(&token, &other), None);
            assert_eq!(verified.verify(&token, &[]), None);
            assert_eq!(verified.verify(&token[..token.len() - 4], &own), None);
            assert_eq!(verified.verify(&token, &own).unwrap().user.uid, "user");
        }
    }
}
