//! The identity of a caller in the vendor's headers, for servers. Their requests overlap, so variables cannot hold it.

use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use yunbase_base::call::{Caller, Failure, LoginType};
use yunbase_base::functions::call::FunctionCall;
use yunbase_proxy::headers::set;

use super::{Identities, payer};

impl Identities {
    pub(crate) async fn headers(&self, call: &FunctionCall) -> Result<HeaderMap, Failure> {
        let mut headers = HeaderMap::new();
        set(&mut headers, "x-wx-env", &call.env);
        set(&mut headers, "x-request-id", &call.request_id);
        let payer = payer::of(call);
        let user = match &call.caller {
            Caller::User(user) => Some(&**user),
            Caller::Administrator { .. } | Caller::System => payer.as_ref(),
        };
        let source = self.first_source(call, user);
        if user.is_none() && call.caller == Caller::System && source == "wx_http" {
            return Ok(headers);
        }
        let mut context = json!({ "envId": call.env, "source": source });
        if let Some(user) = user {
            let known = self.known_as(call, user).await?;
            context["uid"] = json!(user.uid);
            context["userId"] = json!(user.uid);
            context["loginType"] = json!(user.login_type.as_str());
            if let Some(id) = known.custom_id {
                context["customUserId"] = json!(id);
            }
            if user.login_type == LoginType::Wechat {
                set(&mut headers, "x-wx-source", &source);
                set(&mut headers, "x-wx-openid", &user.openid);
                set(&mut headers, "x-wx-appid", known.appid.unwrap_or_default());
                set(&mut headers, "x-wx-unionid", known.unionid.unwrap_or_default());
            }
        }
        let context = STANDARD.encode(context.to_string());
        set(&mut headers, "x-cloudbase-context", context);
        Ok(headers)
    }
}
