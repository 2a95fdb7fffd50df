//! The requests and responses of each webhook format. Redirects are not followed.

use std::error::Error;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{Request, StatusCode, Uri, header};
use http_body_util::{BodyExt as _, Full, Limited};
use ring::hmac;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use yunbase_base::audit::record::bounded;
use yunbase_base::clock::now_ms;
use yunbase_net::outbound::root_cause;
use yunbase_outbound::{ClientBuilder, public_client_config};

use crate::message::Message;

const TIMEOUT: Duration = Duration::from_secs(5);
const URL_BYTES_MAX: usize = 2048;
const SECRET_BYTES_MAX: usize = 256;
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const ERROR_BYTES_MAX: usize = 300;
/// Shorter parts of a URL are ordinary words, such as `webhook`.
const TOKEN_BYTES_MIN: usize = 8;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Format {
    #[default]
    Json,
    Wecom,
    Dingtalk,
    Feishu,
}

impl Format {
    pub(crate) fn parse(name: &str) -> Result<Self, String> {
        match name {
            "" | "json" => Ok(Self::Json),
            "wecom" => Ok(Self::Wecom),
            "dingtalk" => Ok(Self::Dingtalk),
            "feishu" => Ok(Self::Feishu),
            _ => Err(format!("unknown format `{name:.20}`; use `json`, `wecom`, `dingtalk` or `feishu`")),
        }
    }

    fn of_host(host: &str) -> Option<Self> {
        match host {
            "qyapi.weixin.qq.com" => Some(Self::Wecom),
            "oapi.dingtalk.com" => Some(Self::Dingtalk),
            "open.feishu.cn" | "open.larksuite.com" => Some(Self::Feishu),
            _ => None,
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Json => "json",
            Self::Wecom => "wecom",
            Self::Dingtalk => "dingtalk",
            Self::Feishu => "feishu",
        }
    }
}

/// Checks a webhook as a node would, and returns the name of its format. Without `format`, the URL's service decides.
pub fn webhook_format(url: &str, format: Option<&str>, secret: Option<&str>) -> Result<&'static str, String> {
    let implied = host_of(url).and_then(|host| Format::of_host(&host));
    let given = format.map(Format::parse).transpose()?;
    let webhook = Webhook {
        format: given.or(implied).unwrap_or(Format::Json),
        url: url.to_owned(),
        secret: secret.map(str::to_owned),
    };
    webhook.check().map(|()| webhook.format.as_str())
}

/// A decrypted webhook. It has no `Debug`, so that it cannot be logged.
#[derive(PartialEq, Eq)]
pub(crate) struct Webhook {
    pub(crate) format: Format,
    pub(crate) url: String,
    pub(crate) secret: Option<String>,
}

impl Webhook {
    pub(crate) fn check(&self) -> Result<(), String> {
        let host = host_of(&self.url).ok_or_else(|| {
            format!("the URL must have the form http[s]://HOST[:PORT]/PATH, without a user name or `#`, in at most {URL_BYTES_MAX} ASCII characters")
        })?;
        // These services refuse another format with status 200, which `json` would take for success.
        let needed = Format::of_host(&host).unwrap_or(self.format);
        let format = self.format.as_str();
        if needed != self.format {
            return Err(format!("this URL does not accept the format `{format}`; use `{}`", needed.as_str()));
        }
        match (&self.secret, self.format) {
            (Some(_), Format::Json | Format::Wecom) => {
                Err(format!("the format `{format}` has no signing secret; only `dingtalk` and `feishu` do"))
            }
            (Some(secret), _) if secret.len() > SECRET_BYTES_MAX => {
                Err(format!("the signing secret has {} bytes; the limit is {SECRET_BYTES_MAX}", secret.len()))
            }
            _ => Ok(()),
        }
    }

    /// Makes one attempt. The error is safe to show and to log.
    pub(crate) async fn send(&self, message: &Message) -> Result<(), String> {
        let outcome = match tokio::time::timeout(TIMEOUT, self.post(message)).await {
            Ok(Ok((status, body))) => self.verdict(status, &body),
            Ok(Err(error)) => Err(format!("the request to the webhook failed: {}", root_cause(&*error))),
            Err(_) => Err(format!("the webhook did not respond within {} s", TIMEOUT.as_secs())),
        };
        outcome.map_err(|error| self.redact(error))
    }

    async fn post(&self, message: &Message) -> Result<(StatusCode, Bytes), Box<dyn Error + Send + Sync>> {
        // Messages are rare, so neither the client nor its connection is kept.
        let tls = tokio::task::spawn_blocking(public_client_config).await??;
        let client = ClientBuilder::new(tls).build();
        let (url, body) = self.request(message, now_ms());
        let request = Request::post(url)
            .header(header::CONTENT_TYPE, "application/json; charset=utf-8")
            .header(header::USER_AGENT, concat!("yunbase/", env!("CARGO_PKG_VERSION")))
            .body(Full::new(Bytes::from(body.to_string())))?;
        let (head, body) = client.request(request).await?.into_parts();
        if self.format == Format::Json {
            return Ok((head.status, Bytes::new()));
        }
        let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await?;
        Ok((head.status, body.to_bytes()))
    }

    fn request(&self, message: &Message, now_ms: i64) -> (String, Value) {
        let mut url = self.url.clone();
        let mut body = match self.format {
            Format::Json => json!(message),
            Format::Wecom | Format::Dingtalk => {
                json!({ "msgtype": "text", "text": { "content": message.text } })
            }
            Format::Feishu => json!({ "msg_type": "text", "content": { "text": message.text } }),
        };
        match (self.format, &self.secret) {
            (Format::Dingtalk, Some(secret)) => {
                let signature = sign(secret, &format!("{now_ms}\n{secret}"));
                let signature: String = form_urlencoded::byte_serialize(signature.as_bytes()).collect();
                let separator = if url.contains('?') { '&' } else { '?' };
                url = format!("{url}{separator}timestamp={now_ms}&sign={signature}");
            }
            (Format::Feishu, Some(secret)) => {
                // Feishu signs an empty text, and puts the time into the key.
                let now_s = now_ms / 1000;
                body["timestamp"] = now_s.to_string().into();
                body["sign"] = sign(&format!("{now_s}\n{secret}"), "").into();
            }
            _ => {}
        }
        (url, body)
    }

    fn verdict(&self, status: StatusCode, body: &[u8]) -> Result<(), String> {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let (code, reason) = match self.format {
            Format::Json => (Some(0), None),
            Format::Wecom | Format::Dingtalk => (body["errcode"].as_i64(), body["errmsg"].as_str()),
            Format::Feishu => (body["code"].as_i64().or(body["StatusCode"].as_i64()), body["msg"].as_str()),
        };
        match code {
            Some(code) if code != 0 => Err(format!(
                "the webhook refused the message with code {code}: {}",
                reason.unwrap_or("no reason given")
            )),
            _ if !status.is_success() => Err(format!("the webhook responded with status {status}")),
            Some(_) => Ok(()),
            None => Err(format!(
                "the response is not that of a `{}` bot; check the URL and the format",
                self.format.as_str()
            )),
        }
    }

    /// A service may quote the request in its error.
    fn redact(&self, error: String) -> String {
        let parts = self.url.split(['/', ':', '?', '&', '=']).filter(|part| part.len() >= TOKEN_BYTES_MIN);
        let secrets = self.secret.as_deref().into_iter().chain(parts);
        bounded(&secrets.fold(error, |error, secret| error.replace(secret, "***")), ERROR_BYTES_MAX)
    }
}

/// `None` if a request would not use all of `url` as it is written.
fn host_of(url: &str) -> Option<String> {
    let uri: Uri = url.parse().ok()?;
    let (host, authority) = (uri.host()?, uri.authority()?.as_str());
    let is_valid = matches!(uri.scheme_str(), Some("http" | "https"))
        && url.len() <= URL_BYTES_MAX
        && url.is_ascii()
        && !url.contains('#')
        && !host.is_empty()
        && !authority.contains('@')
        && yunbase_outbound::has_valid_port(&uri);
    is_valid.then(|| host.to_ascii_lowercase())
}

fn sign(key: &str, text: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
    STANDARD.encode(hmac::sign(&key, text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn webhook(format: Format, url: &str) -> Webhook {
        Webhook { format, url: url.to_owned(), secret: None }
    }

    #[test]
    fn a_url_that_cannot_work_is_refused() {
        for url in ["https://a.test/x?key=1", "http://[::1]:80", "http://a.test"] {
            assert_eq!(webhook(Format::Json, url).check(), Ok(()));
        }
        let long = format!("http://a.test/{}", "x".repeat(URL_BYTES_MAX));
        for url in [
            "",
            "a.test/x",
            "ftp://a.test",
            "http://u:p@a.test:1/",
            "http://a.test:99999/",
            "http://:1/",
            "http://a.test/#x",
            "http://a.test/a b",
            "https://OAPI.dingtalk.com/robot/send",
            &long,
        ] {
            assert!(webhook(Format::Json, url).check().is_err(), "{url}");
        }
    }

    #[test]
    fn a_bot_has_accepted_a_message_only_if_it_says_so() {
        for (format, status, body, is_accepted) in [
            (Format::Json, 204, "", true),
            (Format::Json, 302, "", false),
            (Format::Wecom, 200, r#"{"errcode":0}"#, true),
            (Format::Wecom, 200, r#"{"errcode":45009}"#, false),
            (Format::Dingtalk, 200, "<html>", false),
            (Format::Dingtalk, 500, r#"{"errcode":0}"#, false),
            (Format::Feishu, 200, r#"{"StatusCode":0}"#, true),
            (Format::Feishu, 200, r#"{"code":11232}"#, false),
        ] {
            let verdict = webhook(format, "").verdict(StatusCode::from_u16(status).unwrap(), body.as_bytes());
            assert_eq!(verdict.is_ok(), is_accepted, "{format:?} {status} {body}");
        }
    }

    #[test]
    fn an_error_does_not_quote_the_token() {
        let webhook = webhook(Format::Wecom, "https://a.test/webhook/send?key=0123456789");
        assert_eq!(webhook.redact("bad webhook\n0123456789".into()), "bad webhook ***");
    }
}
