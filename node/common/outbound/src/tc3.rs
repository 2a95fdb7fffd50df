//! TC3-HMAC-SHA256, the signature of Tencent Cloud's API 3.0.

use jiff::Timestamp;
use ring::{digest, hmac};

const SIGNED_HEADERS: &str = "content-type;host";

/// The `Authorization` header of a `POST /` whose `X-TC-Timestamp` is `now`.
pub fn authorization(
    (secret_id, secret_key): (&str, &str),
    service: &str,
    host: &str,
    content_type: &str,
    body: &str,
    now: Timestamp,
) -> String {
    let hash = |text: &str| hex::encode(digest::digest(&digest::SHA256, text.as_bytes()));
    let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
    let headers = format!("content-type:{content_type}\nhost:{host}\n");
    let request = format!("POST\n/\n\n{headers}\n{SIGNED_HEADERS}\n{}", hash(body));
    let date = now.strftime("%Y-%m-%d").to_string();
    let (scope, seconds) = (format!("{date}/{service}/tc3_request"), now.as_second());
    let text = format!("TC3-HMAC-SHA256\n{seconds}\n{scope}\n{}", hash(&request));
    let first = sign(format!("TC3{secret_key}").as_bytes(), &date);
    let rest = [service, "tc3_request", &text].into_iter();
    let signature = hex::encode(rest.fold(first, |key, text| sign(key.as_ref(), text)));
    format!("TC3-HMAC-SHA256 Credential={secret_id}/{scope}, SignedHeaders={SIGNED_HEADERS}, Signature={signature}")
}
