//! Verifies an AppSecret by asking WeChat for an access token with it.

use std::time::{Duration, Instant};

use yunbase_auth::WECHAT_URL;
use yunbase_protocol::proto::{VerifyAppSecretRequest, VerifyAppSecretResponse};

use crate::apps::App;
use crate::error::{Error, Result};
use crate::tokens::{self, WRONG_CREDENTIALS};
use crate::transport::check_base_url;
use crate::{Context, Wechat};

/// An operator is waiting, and a firewall that drops packets gives no other sign.
const TIMEOUT: Duration = Duration::from_secs(3);
/// WeChat is busy, or a quota is used up. That says nothing about the secret.
const TRANSIENT: [i32; 3] = [-1, 45_009, 45_011];

impl Wechat {
    pub(crate) async fn verify_secret(
        &self,
        context: &Context,
        request: VerifyAppSecretRequest,
    ) -> Result<VerifyAppSecretResponse> {
        let app = match (&*request.secret, &*request.base_url) {
            ("", "") => self.app(context, &request.appid).await?,
            // Otherwise the caller could have the stored secret sent to an address of its choice.
            ("", _) => {
                let message = "a base URL can be given only together with a secret";
                return Err(Error::Argument(message.to_owned()));
            }
            (_, url) => {
                let url = if url.is_empty() { WECHAT_URL } else { url };
                check_base_url(url)?;
                App { base_url: url.trim_end_matches('/').to_owned(), appid: request.appid, secret: request.secret }
            }
        };
        let outcome = tokens::request(&self.transport, &app, Instant::now() + TIMEOUT).await;
        let (verdict, errcode) = match outcome {
            Ok(_) => ("valid", 0),
            Err(Error::Refused { errcode, .. }) => match errcode {
                _ if WRONG_CREDENTIALS.contains(&errcode) => ("invalid", errcode),
                _ if TRANSIENT.contains(&errcode) => ("unknown", errcode),
                _ => ("blocked", errcode),
            },
            Err(_) => ("unknown", 0),
        };
        Ok(VerifyAppSecretResponse {
            verdict: verdict.to_owned(),
            message: match outcome {
                Ok(_) => "WeChat accepted the AppSecret".to_owned(),
                Err(error) => error.to_string(),
            },
            errcode,
        })
    }
}
