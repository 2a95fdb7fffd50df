//! The cryptography of WeChat Pay API v3: RSA-SHA256 signatures over lines of text, and AES-256-GCM for notices.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, RsaKeyPair, UnparsedPublicKey};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer};
use serde_json::Value;
use x509_parser::prelude::{FromDer as _, SubjectPublicKeyInfo};
use x509_parser::public_key::PublicKey;
use yunbase_net::head;

use crate::error::{Error, Result, excerpt};

/// Largest difference between a signature's timestamp and this node's clock, as WeChat Pay recommends.
const CLOCK_SKEW_S_MAX: u64 = 300;
/// WeChat Pay sends a few wrong signatures on purpose, to check that they are refused.
const PROBE_PREFIX: &str = "WECHATPAY/SIGNTEST/";

/// A merchant's private key.
pub(crate) struct SigningKey(RsaKeyPair);

impl SigningKey {
    pub(crate) fn parse(pem: &str) -> Result<Self> {
        let pair = match PrivateKeyDer::from_pem_slice(pem.as_bytes()) {
            Ok(PrivateKeyDer::Pkcs8(key)) => RsaKeyPair::from_pkcs8(key.secret_pkcs8_der()).ok(),
            Ok(PrivateKeyDer::Pkcs1(key)) => RsaKeyPair::from_der(key.secret_pkcs1_der()).ok(),
            _ => None,
        };
        pair.map(Self).ok_or_else(|| {
            let message = "the private key must be an unencrypted RSA key of at least 2048 bits in PEM; use the merchant's apiclient_key.pem";
            Error::Argument(message.to_owned())
        })
    }

    /// The signature of `lines`, in base64.
    pub(crate) fn sign(&self, lines: &[&str]) -> Result<String> {
        let message = joined(lines.iter().map(|line| line.as_bytes()));
        let mut signature = vec![0; self.0.public().modulus_len()];
        let random = SystemRandom::new();
        let signed = self.0.sign(&RSA_PKCS1_SHA256, &random, &message, &mut signature);
        signed.map_err(|_| {
            let message = "cannot sign with the merchant's private key; set it again";
            Error::NotConfigured(message.to_owned())
        })?;
        Ok(STANDARD.encode(signature))
    }
}

/// WeChat Pay's public key.
pub(crate) struct VerifyingKey {
    id: String,
    key: UnparsedPublicKey<Vec<u8>>,
}

impl VerifyingKey {
    pub(crate) fn parse(id: &str, pem: &str) -> Result<Self> {
        let rsa_key = || {
            let der = SubjectPublicKeyInfoDer::from_pem_slice(pem.as_bytes()).ok()?;
            let (_, info) = SubjectPublicKeyInfo::from_der(&der).ok()?;
            // The modulus has at least 2048 bits.
            matches!(info.parsed(), Ok(PublicKey::RSA(key)) if key.modulus.len() >= 256)
                .then(|| info.subject_public_key.data.to_vec())
        };
        let key = rsa_key().ok_or_else(|| {
            let message = "the public key must be an RSA key of at least 2048 bits in PEM (`BEGIN PUBLIC KEY`); use pub_key.pem from the merchant platform";
            Error::Argument(message.to_owned())
        })?;
        Ok(Self { id: id.to_owned(), key: UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key) })
    }

    /// Checks that WeChat Pay has recently signed a response or a notice. The error says what is wrong with it.
    pub(crate) fn verify(
        &self,
        signature: &Signature<'_>,
        body: &[u8],
        now_ms: i64,
    ) -> std::result::Result<(), String> {
        let Signature { serial, timestamp, nonce, value } = *signature;
        if serial != self.id {
            return Err(format!(
                "it is signed with key `{}`, but the configured public key is `{}`",
                excerpt(serial),
                self.id
            ));
        }
        let message = joined([timestamp.as_bytes(), nonce.as_bytes(), body]);
        if !STANDARD.decode(value).is_ok_and(|value| self.key.verify(&message, &value).is_ok()) {
            return Err("its signature does not match the configured public key".to_owned());
        }
        signature.check_age(now_ms)
    }
}

/// The signature headers of a response or a notice.
pub(crate) struct Signature<'a> {
    /// The id of a public key, or the serial number of a platform certificate.
    pub(crate) serial: &'a str,
    timestamp: &'a str,
    nonce: &'a str,
    value: &'a str,
}

impl<'a> Signature<'a> {
    pub(crate) fn of(headers: &'a HeaderMap) -> std::result::Result<Self, String> {
        let header = |name| head::text(headers, name).ok_or(format!("it has no {name} header"));
        let signature = Self {
            serial: header("Wechatpay-Serial")?,
            timestamp: header("Wechatpay-Timestamp")?,
            nonce: header("Wechatpay-Nonce")?,
            value: header("Wechatpay-Signature")?,
        };
        if signature.value.starts_with(PROBE_PREFIX) {
            return Err("it is a signature probe, which must be refused".to_owned());
        }
        Ok(signature)
    }

    pub(crate) fn check_age(&self, now_ms: i64) -> std::result::Result<(), String> {
        match self.timestamp.parse::<i64>() {
            Ok(signed_s) if signed_s.abs_diff(now_ms / 1000) <= CLOCK_SKEW_S_MAX => Ok(()),
            _ => Err(format!("its timestamp differs from this node's clock by more than {CLOCK_SKEW_S_MAX} seconds")),
        }
    }
}

/// Each line ends with a line feed, the last one too.
fn joined<'a>(lines: impl IntoIterator<Item = &'a [u8]>) -> Vec<u8> {
    let parts = lines.into_iter().flat_map(|line| [line, b"\n"]);
    parts.flatten().copied().collect()
}

/// The encrypted resource of a notice.
pub(crate) struct Encrypted<'a> {
    nonce: &'a str,
    associated_data: &'a str,
    ciphertext: Vec<u8>,
}

impl<'a> Encrypted<'a> {
    pub(crate) fn of(resource: &'a Value) -> Option<Self> {
        Some(Self {
            nonce: resource["nonce"].as_str()?,
            associated_data: resource["associated_data"].as_str().unwrap_or_default(),
            ciphertext: STANDARD.decode(resource["ciphertext"].as_str()?).ok()?,
        })
    }

    /// Succeeds only if the resource was encrypted with this APIv3 key.
    pub(crate) fn decrypt(&self, key: &str) -> Option<Value> {
        let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_bytes()).ok()?);
        let nonce = Nonce::try_assume_unique_for_key(self.nonce.as_bytes()).ok()?;
        let mut bytes = self.ciphertext.clone();
        let plain = key.open_in_place(nonce, Aad::from(self.associated_data), &mut bytes);
        serde_json::from_slice(plain.ok()?).ok()
    }
}
