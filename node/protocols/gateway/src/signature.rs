//! Authentication: verifies the credentials of a request and returns the key that they belong to.
//!
//! An unknown key and a wrong signature produce the same response after the same amount of work. Comparisons take
//! constant time, and no secret appears in a message or a log line.

mod gateway_host;
mod hmac_sha1;
mod tc3;

use std::borrow::Cow;
use std::collections::HashSet;

use axum::http::{HeaderMap, header};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use yunbase_base::call::{Failure, KeyDirectory, Retry, SecretKey};
use yunbase_base::error_code::ErrorCode;
use yunbase_net::body::Members;
use yunbase_net::limits::Limits;

/// A request as its signature covers it.
#[derive(Clone, Copy)]
pub(crate) struct SignedRequest<'a> {
    /// `POST`.
    pub(crate) method: &'a str,
    /// Host and port as the client named them.
    pub(crate) host: &'a str,
    /// Path without query.
    pub(crate) path: &'a str,
    /// Query without `?`, as on the request line.
    pub(crate) raw_query: &'a str,
    /// All headers.
    pub(crate) headers: &'a HeaderMap,
    /// The body as sent.
    pub(crate) body: &'a [u8],
    /// The body's top-level members as sent.
    pub(crate) members: &'a Members<'a>,
    /// Whether a signature over named members is not enough, because it must cover the body as a whole.
    pub(crate) whole_body: bool,
}

impl<'a> SignedRequest<'a> {
    /// A header's text; absent and not plain ASCII are the same.
    fn header(&self, name: &str) -> Option<&'a str> {
        if name == "host" {
            return Some(self.host);
        }
        self.headers.get(name)?.to_str().ok()
    }
}

/// The key that a request has proved to hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Proven {
    /// Its public half.
    pub(crate) key_id: String,
    /// The one environment it opens; `None` = all.
    pub(crate) env: Option<String>,
    /// Whether it can only read.
    pub(crate) is_read_only: bool,
}

/// The parts of a multipart body that are not text, by name.
pub(crate) type BinaryParts<'a> = &'a [(&'a str, &'a [u8])];

/// Checks whatever credentials the request carries.
pub(crate) fn authenticate(
    request: &SignedRequest<'_>,
    keys: &dyn KeyDirectory,
    now_unix_ms: i64,
    limits: &Limits,
) -> Result<Proven, Failure> {
    authenticate_form(request, &[], keys, now_unix_ms, limits)
}

/// Like [`authenticate`], for a body that has `binary` parts beside its members. A TC3 signature must cover them. The
/// clients that sign with HMAC-SHA1 never do.
pub(crate) fn authenticate_form(
    request: &SignedRequest<'_>,
    binary: BinaryParts<'_>,
    keys: &dyn KeyDirectory,
    now_unix_ms: i64,
    limits: &Limits,
) -> Result<Proven, Failure> {
    let window = Window {
        now: u64::try_from(now_unix_ms / 1000).unwrap_or(0),
        life_max: limits.signature_life_max_seconds,
        skew: limits.clock_skew_max_seconds,
    };
    let mut session_token = request.members.text("sessionToken");
    let key = if let Some(authorization) = request.headers.get(header::AUTHORIZATION) {
        let authorization =
            authorization.to_str().map_err(|_| refusal("the Authorization header is not plain text"))?;
        match authorization.split_once(' ') {
            Some(("Bearer", token)) => prove_api_key(token.trim(), keys)?,
            Some((tc3::ALGORITHM, fields)) => {
                let claim = tc3::Claim::parse(fields, request)?;
                window.check(claim.timestamp, claim.timestamp.saturating_add(claim.life(request, window.life_max)))?;
                if request.whole_body && !claim.covers_whole_body() {
                    return Err(refusal(
                        "the signature covers individual members of the body, but this endpoint requires it to cover the whole body",
                    ));
                }
                claim.check_members(request, binary)?;
                session_token = session_token.or(claim.session_token.map(Cow::Borrowed));
                let verify = |key: &SecretKey| {
                    claim.verify(request, binary, &key.secret, || gateway_host::candidates(request, key, keys))
                };
                prove(keys, claim.key_id, verify)?
            }
            _ => {
                return Err(refusal("the Authorization header is neither `TC3-HMAC-SHA256 ...` nor `Bearer ...`"));
            }
        }
    } else if let Some(authorization) = request.members.text("authorization") {
        let claim = hmac_sha1::Claim::parse(&authorization)?;
        window.check(claim.valid_from, claim.valid_until)?;
        claim.check_members(request)?;
        prove(keys, claim.key_id, |key| claim.verify(request, &key.secret))?
    } else {
        return Err(refusal("the request has no credentials; configure the client with a secretId and a secretKey"));
    };
    admit(key, session_token.as_deref().unwrap_or_default(), now_unix_ms)
}

/// Checks an API key on its own. A temporary key has no session token with it here, so it is refused.
pub(crate) fn authenticate_api_key(token: &str, keys: &dyn KeyDirectory, now_unix_ms: i64) -> Result<Proven, Failure> {
    admit(prove_api_key(token, keys)?, "", now_unix_ms)
}

/// Whether a key that has been proved counts: with its own session token only, and until its end.
fn admit(key: SecretKey, session_token: &str, now_unix_ms: i64) -> Result<Proven, Failure> {
    match key.session_token.as_deref() {
        None if session_token.is_empty() => {}
        None => {
            return Err(refusal("the session token does not belong to this key: remove sessionToken"));
        }
        Some(_) if session_token.is_empty() => {
            return Err(refusal("this is a temporary key; configure the client with its sessionToken as well"));
        }
        Some(own) if !same(&Sha256::digest(session_token), &Sha256::digest(own)) => {
            return Err(refusal("the session token is not the one that was issued with this key"));
        }
        Some(_) => {}
    }
    if !key.in_force(now_unix_ms) {
        return Err(refusal("this temporary key has expired; get a new one"));
    }
    Ok(Proven { key_id: key.id, env: key.env, is_read_only: key.is_read_only })
}

/// Looks up the key and lets `verify` judge it; an unknown key is judged like a known one.
fn prove(
    keys: &dyn KeyDirectory,
    id: &str,
    verify: impl FnOnce(&SecretKey) -> Result<bool, Failure>,
) -> Result<SecretKey, Failure> {
    let found = keys.find(id);
    let known = found.is_some();
    let key = found.unwrap_or_else(nobody);
    let genuine = verify(&key)?;
    if genuine & known { Ok(key) } else { Err(mismatch()) }
}

/// `<id>.<secret>`: the key pair itself as an API key.
pub(crate) fn prove_api_key(token: &str, keys: &dyn KeyDirectory) -> Result<SecretKey, Failure> {
    let (id, secret) = token.split_once('.').unwrap_or((token, ""));
    prove(keys, id, |known| Ok(same(&Sha256::digest(secret), &Sha256::digest(&known.secret)))).map_err(|_| {
        refusal("the bearer token is not valid; send an access token, or an API key as `secretId.secretKey`")
    })
}

/// Stands in for a key that is not there, so that looking for one takes as long as finding one.
fn nobody() -> SecretKey {
    SecretKey {
        id: String::new(),
        secret: "0".repeat(32),
        env: None,
        session_token: None,
        expires_at_ms: None,
        is_read_only: true,
    }
}

/// Equality in constant time.
fn same(left: &[u8], right: &[u8]) -> bool {
    left.ct_eq(right).into()
}

fn refusal(message: &str) -> Failure {
    Failure::new(ErrorCode::SignParamInvalid, message, Retry::Never)
}

fn mismatch() -> Failure {
    refusal(
        "the signature does not match: check secretId, secretKey and that proxies keep the Host header and the path unchanged; a prefix such as /cloud/ is not supported",
    )
}

/// The members that any action acts on. One of them outside the signature could be exchanged on the way.
const MEMBERS_ACTED_ON: &[&str] = &[
    "action",
    "apiName",
    "collectionName",
    "data",
    "database",
    "envName",
    "_id",
    "instance",
    "limit",
    "merge",
    "multi",
    "offset",
    "order",
    "projection",
    "query",
    "queryType",
    "stages",
    "transactionId",
    "upsert",
];

/// Checks that `list`, the names that a signature covers, has all `binary` parts and all members that an action acts on.
fn check_signed(request: &SignedRequest<'_>, binary: BinaryParts<'_>, list: &str) -> Result<(), Failure> {
    let mut signed = HashSet::new();
    // Each mention is hashed before the caller is known, so repetitions would multiply the work for a large body.
    if !list.split(';').all(|name| signed.insert(name)) {
        return Err(refusal("the signature names a member of the body twice"));
    }
    let members = request.members.iter();
    let acted_on = members.filter(|(name, raw)| *raw != r#""""# && MEMBERS_ACTED_ON.contains(name));
    let mut required = acted_on.map(|(name, _)| name).chain(binary.iter().map(|(name, _)| *name));
    if !required.all(|name| signed.contains(&*name.to_lowercase())) {
        return Err(refusal("the signature does not cover a member of the body that the action uses"));
    }
    Ok(())
}

/// The time in which a signature counts.
struct Window {
    now: u64,
    life_max: u64,
    skew: u64,
}

impl Window {
    fn check(&self, from: u64, until: u64) -> Result<(), Failure> {
        let claimed_too_much = until.saturating_sub(from) > self.life_max;
        if claimed_too_much || self.now > until.saturating_add(self.skew) || from > self.now.saturating_add(self.skew) {
            return Err(refusal("the signature is expired or not yet valid; check the client's clock"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod form_test;
#[cfg(test)]
mod tests;
