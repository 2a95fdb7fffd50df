//! Sends a message through the SMS service of Tencent (TC3 signatures) or Aliyun (ACS3 signatures).

use bytes::Bytes;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::{Request, Uri, header};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use yunbase_auth::{CODE_MINUTES, Contact};
use yunbase_net::outbound::{Outbound, OutboundError};
use yunbase_outbound::tc3;

use crate::record::Provider;
use crate::{Content, Message};

const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// What RFC 3986 escapes.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

fn digest(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

fn mac(key: &[u8], text: &str) -> Vec<u8> {
    // HMAC takes a key of any length.
    let keyed = Hmac::<Sha256>::new_from_slice(key);
    keyed.map_or_else(|_| Vec::new(), |mac| mac.chain_update(text).finalize().into_bytes().to_vec())
}

impl Message<'_> {
    fn endpoint(&self, own: &str) -> Result<Uri, String> {
        let url = if self.sender.url.is_empty() { own } else { &self.sender.url };
        url.parse().map_err(|_| "its URL is not valid".to_owned())
    }

    fn template(&self) -> &str {
        match self.content {
            Content::Code(_) => &self.sender.template,
            Content::Notice(template) => template,
        }
    }

    /// The names and values of the template's variables.
    fn variables(&self) -> impl Iterator<Item = (String, Value)> {
        let names = self.sender.variables.iter();
        names.filter_map(|name| match (self.content, name.as_str()) {
            (Content::Code(code), "code") => Some((name.clone(), json!(code))),
            (Content::Code(_), _) => Some((name.clone(), json!(CODE_MINUTES.to_string()))),
            (Content::Notice(_), _) => None,
        })
    }
}

fn tencent(
    message: &Message<'_>,
    (country, number): (&str, &str),
    now: jiff::Timestamp,
) -> Result<http::Result<Request<Bytes>>, String> {
    let (sender, uri) = (message.sender, message.endpoint("https://sms.tencentcloudapi.com")?);
    let values: Vec<Value> = message.variables().map(|(_, value)| value).collect();
    let body = json!({
        "PhoneNumberSet": [format!("+{country}{number}")], "SmsSdkAppId": sender.app_id, "SignName": sender.from,
        "TemplateId": message.template(), "TemplateParamSet": values,
    });
    let (body, host) = (body.to_string(), uri.host().unwrap_or_default());
    let authorization = tc3::authorization((&sender.user, message.secret), "sms", host, "application/json", &body, now);
    Ok(Request::post(uri)
        .header(header::AUTHORIZATION, authorization)
        .header(header::CONTENT_TYPE, "application/json")
        .header("x-tc-action", "SendSms")
        .header("x-tc-version", "2021-01-11")
        .header("x-tc-region", "ap-guangzhou")
        .header("x-tc-timestamp", now.as_second())
        .body(body.into()))
}

fn aliyun(
    message: &Message<'_>,
    (country, number): (&str, &str),
    now: jiff::Timestamp,
) -> Result<http::Result<Request<Bytes>>, String> {
    let sender = message.sender;
    let (action, own, mut pairs) = match sender.provider {
        Provider::AliyunVerify => {
            let pairs = vec![("CountryCode", country.to_owned()), ("PhoneNumber", number.to_owned())];
            ("SendSmsVerifyCode", "https://dypnsapi.aliyuncs.com", pairs)
        }
        _ => {
            let prefix = if country == "86" { "" } else { country };
            ("SendSms", "https://dysmsapi.aliyuncs.com", vec![("PhoneNumbers", format!("{prefix}{number}"))])
        }
    };
    // The signature needs them in the order of their names.
    pairs.extend([
        ("SignName", sender.from.clone()),
        ("TemplateCode", message.template().to_owned()),
        ("TemplateParam", Value::Object(message.variables().collect::<Map<_, _>>()).to_string()),
    ]);
    let pairs = pairs.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, RESERVED)));
    let (query, uri) = (pairs.collect::<Vec<_>>().join("&"), message.endpoint(own)?);
    let headers = [
        ("host", uri.authority().map(ToString::to_string).unwrap_or_default()),
        ("x-acs-action", action.to_owned()),
        ("x-acs-content-sha256", digest("")),
        ("x-acs-date", now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()),
        ("x-acs-signature-nonce", yunbase_base::identity::random_id()),
        ("x-acs-version", "2017-05-25".to_owned()),
    ];
    let names = headers.each_ref().map(|(name, _)| *name).join(";");
    let lines = headers.each_ref().map(|(name, value)| format!("{name}:{value}\n")).concat();
    let canonical = format!("POST\n/\n{query}\n{lines}\n{names}\n{}", digest(""));
    let signature = hex::encode(mac(message.secret.as_bytes(), &format!("ACS3-HMAC-SHA256\n{}", digest(&canonical))));
    let authorization =
        format!("ACS3-HMAC-SHA256 Credential={},SignedHeaders={names},Signature={signature}", sender.user);
    let request = Request::post(format!("{uri}?{query}")).header(header::AUTHORIZATION, authorization);
    let request = request.header(header::ACCEPT, "application/json").header(header::CONTENT_LENGTH, 0);
    let request = headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
    Ok(request.body(Bytes::new()))
}

pub(crate) async fn send(http: &Outbound, message: &Message<'_>, now_ms: i64) -> Result<(), String> {
    let Contact::Phone { country, number } = message.to else {
        return Err("it sends only to phone numbers".to_owned());
    };
    let now = jiff::Timestamp::from_millisecond(now_ms).unwrap_or_default();
    let build = if message.sender.provider == Provider::Tencent { tencent } else { aliyun };
    let request = build(message, (country, number), now)?.map_err(|_| "the id of its key is not valid".to_owned())?;
    let response = http.send(request, RESPONSE_BYTES_MAX).await.map_err(|error| match error {
        OutboundError::Unreachable(cause) => format!("it cannot be reached: {cause}"),
        OutboundError::Body => "its response is incomplete or too large".to_owned(),
    })?;
    // Both report most failures with status 200.
    let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let outcomes = [&body["Response"]["Error"], &body["Response"]["SendStatusSet"][0], &body];
    match outcomes.into_iter().find_map(|outcome| Some((outcome["Code"].as_str()?, outcome["Message"].as_str()))) {
        Some(("Ok" | "OK", _)) => Ok(()),
        Some((code, text)) => Err(format!("{code}: {}", text.unwrap_or_default())),
        None => Err(format!("its response with status {} has no result; check the URL", response.status())),
    }
}
