//! The signature and the policy of a form upload. The signature covers only the policy, so the policy must cover the
//! bucket and every field.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use s3s::post_policy::{PostPolicy, PostPolicyCondition};
use s3s::{S3Error, S3Result, s3_error};
use subtle::ConstantTimeEq as _;
use yunbase_base::clock::now_ms;

use crate::auth::{Claim, Keyring, RequestContext};
use crate::checksums::Algorithm;
use crate::moment;

/// The fields of a form, by their names in lower case.
pub(super) type Fields = BTreeMap<String, String>;

/// The fields that authenticate a form, with signature version 2 or 4.
pub(super) const SIGNATURE_FIELDS: [&str; 8] = [
    "awsaccesskeyid",
    "policy",
    "signature",
    "x-amz-algorithm",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-security-token",
    "x-amz-signature",
];

/// Authenticates a form and returns the sizes that its file may have.
pub(super) async fn admit(
    keyring: &Keyring,
    bucket: &str,
    fields: &Fields,
    request_id: &str,
) -> S3Result<(RequestContext, RangeInclusive<u64>)> {
    let Some(policy) = fields.get("policy") else {
        return Err(s3_error!(
            AccessDenied,
            "the form is not signed; send the fields of a presigned POST before the file"
        ));
    };
    let claim = Claim {
        key_id: verify_signature(keyring, fields, policy).await?,
        session_token: fields.get("x-amz-security-token").cloned(),
        presigned_life: None,
        bucket: Some(bucket.to_owned()),
        owner: fields.get("x-amz-expected-bucket-owner").cloned(),
        creates_bucket: false,
        is_read: false,
        request_id: request_id.to_owned(),
    };
    let policy = PostPolicy::from_base64(policy)
        .map_err(|error| s3_error!(InvalidPolicyDocument, "the policy is invalid: {error}"))?;
    let size = check_policy(&policy, bucket, fields)?;
    Ok((keyring.admit(&claim).await?, size))
}

/// Returns the id of the key that signed the policy.
async fn verify_signature(keyring: &Keyring, fields: &Fields, policy: &str) -> S3Result<String> {
    let field = |name: &str| {
        let value = fields.get(name).map(String::as_str);
        value.ok_or_else(|| s3_error!(InvalidArgument, "the form has no field {name:?}"))
    };
    let (key_id, sent, expected) = if fields.contains_key("awsaccesskeyid") {
        let (key_id, sent) = (field("awsaccesskeyid")?, field("signature")?);
        let secret = keyring.find(key_id).await?.secret;
        let signature = mac::<Hmac<sha1::Sha1>>(secret.as_bytes(), policy)?;
        (key_id, sent, STANDARD.encode(signature))
    } else {
        let sent = field("x-amz-signature")?;
        let (key_id, scope) = field("x-amz-credential")?.split_once('/').unwrap_or_default();
        let scope: Vec<&str> = scope.split('/').collect();
        let is_for_s3 = matches!(scope[..], [_, _, "s3", "aws4_request"]);
        if !is_for_s3 || field("x-amz-algorithm")? != "AWS4-HMAC-SHA256" {
            return Err(s3_error!(
                InvalidArgument,
                "x-amz-algorithm must be AWS4-HMAC-SHA256, and x-amz-credential KEY/DATE/REGION/s3/aws4_request"
            ));
        }
        let mut signature = format!("AWS4{}", keyring.find(key_id).await?.secret).into_bytes();
        for message in scope.into_iter().chain([policy]) {
            signature = mac::<Hmac<sha2::Sha256>>(&signature, message)?;
        }
        (key_id, sent, hex::encode(signature))
    };
    if bool::from(sent.as_bytes().ct_eq(expected.as_bytes())) {
        return Ok(key_id.to_owned());
    }
    Err(s3_error!(SignatureDoesNotMatch, "the signature does not match the policy; check the secret key"))
}

fn mac<M: Mac + KeyInit>(key: &[u8], message: &str) -> S3Result<Vec<u8>> {
    let mac =
        M::new_from_slice(key).map_err(|_| s3_error!(InternalError, "the secret key cannot be used for signing"))?;
    Ok(mac.chain_update(message).finalize().into_bytes().to_vec())
}

fn check_policy(policy: &PostPolicy, bucket: &str, fields: &Fields) -> S3Result<RangeInclusive<u64>> {
    if policy.expiration <= moment::of_ms(now_ms()) {
        return Err(denied("it has expired"));
    }
    if fields.get("bucket").is_some_and(|named| named != bucket) {
        return Err(denied("the field `bucket` differs from the URL"));
    }
    let value = |name: &str| match name {
        "bucket" => bucket,
        name => fields.get(name).map_or("", String::as_str),
    };
    let (mut least, mut most) = (0, u64::MAX);
    let mut covered = Vec::new();
    for condition in &policy.conditions {
        let (field, is_met) = match condition {
            PostPolicyCondition::Eq { field, value: own } => (field, value(field) == own),
            // Browsers use the last of several media types, so each must match.
            PostPolicyCondition::StartsWith { field, prefix } if field == "content-type" => {
                let mut types = value(field).split(',');
                (field, types.all(|kind| kind.trim().starts_with(prefix)))
            }
            PostPolicyCondition::StartsWith { field, prefix } => (field, value(field).starts_with(prefix)),
            PostPolicyCondition::ContentLengthRange { min, max } => {
                (least, most) = (least.max(*min), most.min(*max));
                continue;
            }
        };
        if !is_met {
            return Err(denied(&format!("the condition on {field:?} is not met")));
        }
        covered.push(field.as_str());
    }
    // A checksum can only cause a refusal, and the signer cannot know it.
    let is_exempt = |name: &str| {
        SIGNATURE_FIELDS.contains(&name) || name.starts_with("x-ignore-") || Algorithm::of_header(name).is_some()
    };
    let mut names = fields.keys().map(String::as_str).chain(["bucket"]);
    match names.find(|name| !is_exempt(name) && !covered.contains(name)) {
        Some(name) => Err(denied(&format!("it has no condition on {name:?}"))),
        None => Ok(least..=most),
    }
}

fn denied(reason: &str) -> S3Error {
    s3_error!(AccessDenied, "the policy does not allow the form: {reason}")
}
