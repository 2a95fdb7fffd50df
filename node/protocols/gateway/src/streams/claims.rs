//! Finds a token in `Authorization` that names another user than the verified caller.
//!
//! The vendor's gateway verifies that header, so code that was written for it decodes the token there and checks no signature. Here a
//! caller can authenticate in another header and fill this one freely, because apps keep their own tokens in it. Those name the caller
//! or an account of the app's own. A token that names another user of the environment must not reach a server.

use std::collections::HashMap;
use std::time::Instant;

use axum::http::header;
use axum::http::request::Parts;
use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use serde_json::value::RawValue;
use yunbase_auth::Reason;
use yunbase_auth::admin::Named;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::ejson::well_formed;
use yunbase_base::functions::call::FunctionCall;

use crate::GatewayState;

/// The claims that the vendor's code reads as the user's id.
const UID_CLAIMS: [&str; 2] = ["sub", "uid"];
/// The claim that it reads as the user's OPENID. Only the vendor's tokens have it.
const VENDOR_OPENID_CLAIM: &str = "provider_sub";
/// The OPENID in the node's own tokens, and in those of many apps.
const OPENID_CLAIM: &str = "openid";

const BASE64: GeneralPurpose = GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

/// Whether `Authorization` names another user than the one who makes `call`. The holder of a secret key may name anybody.
pub(crate) async fn names_another_user(
    state: &GatewayState,
    parts: &Parts,
    call: &FunctionCall,
) -> Result<bool, Failure> {
    let mut values = parts.headers.get_all(header::AUTHORIZATION).iter();
    let (Caller::User(user), Some(value)) = (&call.caller, values.next()) else {
        return Ok(false);
    };
    // Servers differ in which of several values they read.
    if values.next().is_some() {
        return Ok(true);
    }
    let claims = claims_of(value.as_bytes());
    if claims.get(VENDOR_OPENID_CLAIM).is_some_and(|openid| *openid != user.openid) {
        return Ok(true);
    }
    let Some(auth) = &state.auth else {
        return Ok(false);
    };
    let scope =
        || auth.scope(&call.env, &call.request_id, call.deadline.saturating_duration_since(Instant::now()), None);
    if let Some(openid) = claims.get(OPENID_CLAIM).filter(|openid| **openid != user.openid)
        && auth.has_holder(&scope()?, openid).await?
    {
        return Ok(true);
    }
    let other_uids = UID_CLAIMS.map(|name| claims.get(name).filter(|uid| **uid != user.uid));
    for uid in other_uids.into_iter().flatten() {
        match auth.named(&scope()?, Named::Uid(uid)).await {
            Ok(_) => return Ok(true),
            Err(error) if error.reason == Reason::UserNotFound => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(false)
}

/// The strings and numbers in the payload of a JSON Web Token, as text. It reads at least what `Buffer.from` and `JSON.parse` read.
fn claims_of(authorization: &[u8]) -> HashMap<String, String> {
    let payload = authorization.split(|byte| *byte == b'.').nth(1).unwrap_or_default();
    // Node.js accepts both alphabets, and skips other characters.
    let digits = payload.iter().filter_map(|byte| match byte {
        b'+' | b'-' => Some(b'-'),
        b'/' | b'_' => Some(b'_'),
        _ => byte.is_ascii_alphanumeric().then_some(*byte),
    });
    let mut digits: Vec<u8> = digits.collect();
    if digits.len() % 4 == 1 {
        digits.pop();
    }
    let bytes = BASE64.decode(digits).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let text = well_formed(&text);
    // Node.js stops at `=`, so what follows the object is ignored. Raw values have no limit on their depth or magnitude.
    let mut objects = serde_json::Deserializer::from_str(&text).into_iter::<HashMap<String, &RawValue>>();
    let members = objects.next().and_then(Result::ok).unwrap_or_default();
    members.into_iter().filter_map(|(name, value)| Some((name, text_of(value.get())?))).collect()
}

/// A string without the white space that JavaScript trims, or a number in its shortest form.
fn text_of(json: &str) -> Option<String> {
    // JavaScript converts an array with one element to the text of that element.
    let json = json.trim_matches(|c: char| matches!(c, '[' | ']') || c.is_whitespace());
    match serde_json::from_str::<String>(json) {
        Ok(text) => Some(text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}').to_owned()),
        Err(_) => json.parse::<f64>().ok().map(|number| number.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    fn subject(payload: &str) -> Option<String> {
        claims_of(format!("Bearer a.{payload}.c").as_bytes()).remove("sub")
    }

    #[test]
    fn every_spelling_that_javascript_reads_is_found() {
        let deep = format!(r#"{{"a":{}{},"sub":"42"}}"#, "[".repeat(500), "]".repeat(500));
        for json in [
            &br#"{"sub":"42"}"#[..],
            br#" {"sub" : "\ufeff 42\n"} "#,
            br#"{"sub":"own","s\u0075b":"42"}"#,
            br#"{"sub":4.2e1}"#,
            br#"{"sub":[ ["42"] ]}"#,
            br#"{"\ud800":"\ud800","n":1e999,"sub":"42"}"#,
            b"{\"a\":\"\xff\xff\xfe???>>>\",\"sub\":\"42\"}",
            deep.as_bytes(),
        ] {
            let (plain, padded) = (BASE64.encode(json), STANDARD.encode(json));
            let with_noise = format!("{}! \u{e9}{}", &plain[..3], &plain[3..]);
            for payload in [format!("{plain}=x"), format!("{plain}=xyzw"), with_noise, padded, plain] {
                assert_eq!(subject(&payload).as_deref(), Some("42"), "{payload}");
            }
        }
    }

    #[test]
    fn other_tokens_claim_nothing() {
        for json in [r#"{"id":42}"#, r#"{"sub":{"id":42}}"#, r#"{"sub":null}"#, r#"["sub"]"#, "local", ""] {
            assert_eq!(subject(&BASE64.encode(json)), None, "{json}");
        }
        assert!(claims_of(b"Basic YW5uOnNlY3JldA==").is_empty());
    }
}
