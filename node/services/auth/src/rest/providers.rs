//! WeChat identities: issuing provider tokens and linking an identity to a user.

use serde_json::{Value, json};

use super::account::provider_list;
use super::request::Request;
use crate::account_changes::Change;
use crate::error::{AuthError, AuthResult};
use crate::records::IdentityRecord;
use crate::{Auth, Reason};

pub(super) async fn token(auth: &Auth, request: &Request) -> AuthResult<Value> {
    #[derive(serde::Deserialize, Default)]
    struct Members {
        provider_params: Option<Params>,
        #[serde(default)]
        development: bool,
    }
    #[derive(serde::Deserialize, Default)]
    struct Params {
        provider_code_type: Option<String>,
        appid: Option<String>,
        code: Option<String>,
    }
    let members: Members = request.members()?;
    let params = members.provider_params.unwrap_or_default();
    let (by_union, phone_code) = match (params.provider_code_type.as_deref(), params.code.as_deref()) {
        (None | Some("open_id"), _) => (false, None),
        (Some("union_id"), _) => (true, None),
        (Some("phone"), None | Some("")) => {
            return Err(AuthError::argument("`provider_params.code` must be the code from the getPhoneNumber button"));
        }
        (Some("phone"), code) => (false, code),
        (Some(_), _) => {
            return Err(AuthError::argument("`provider_code_type` must be `open_id`, `union_id` or `phone`"));
        }
    };
    let appid = match params.appid {
        Some(appid) if !appid.is_empty() => appid,
        _ => request.required("provider_id")?.to_owned(),
    };
    let code = request.required("provider_code")?;
    let development_id = request.device_id.as_deref().filter(|_| members.development);
    let granted = auth.grant(&request.scope, &appid, (code, phone_code), by_union, development_id);
    let token = granted.await?;
    Ok(json!({
        "provider_token": token,
        "expires_in": auth.limits.provider_token_ms / 1000,
    }))
}

pub(super) async fn list(auth: &Auth, request: &Request) -> AuthResult<Value> {
    let caller = request.caller(auth).await?;
    let identities = auth.identities(&request.scope, &caller.uid).await?;
    let data = provider_list(&identities);
    Ok(json!({ "total": data.as_array().map_or(0, Vec::len), "data": data }))
}

pub(super) async fn bind(auth: &Auth, request: &Request) -> AuthResult<Value> {
    let scope = &request.scope;
    let caller = request.caller(auth).await?;
    let user = auth.require_user(scope, &caller.uid).await?;
    auth.authorize_change(scope, (&user, &caller.session), Change::Wechat, None).await?;
    let (grant, phone) = auth.take_grant_with_phone(scope, request.required("provider_token")?).await?;
    auth.bind_wechat(scope, &caller.uid, grant).await?;
    if let Some(phone) = phone {
        auth.adopt_phone(scope, &caller.uid, phone).await?;
    }
    Ok(json!({}))
}

pub(super) async fn unbind(auth: &Auth, request: &Request, provider: &str) -> AuthResult<Value> {
    let scope = &request.scope;
    let caller = request.caller(auth).await?;
    let user = auth.require_user(scope, &caller.uid).await?;
    let identities = auth.identities(scope, &caller.uid).await?;
    let (linked, others): (Vec<&IdentityRecord>, Vec<&IdentityRecord>) =
        identities.iter().partition(|identity| identity.provider.as_deref() == Some(provider));
    if linked.is_empty() {
        return Err(AuthError::new(Reason::NotFound, "this provider is not linked to the user"));
    }
    let by_name = user.username.is_some() && user.password.is_some();
    let remains = others.iter().any(|identity| identity.provider_user_id.is_some());
    if !by_name && !remains {
        return Err(AuthError::new(
            Reason::FailedPrecondition,
            "this is the user's only sign-in method; set a user name and password first",
        ));
    }
    auth.authorize_change(scope, (&user, &caller.session), Change::Wechat, None).await?;
    auth.unlink_own(scope, &user, &linked, &caller.session).await?;
    Ok(json!({}))
}
