//! The payer for whom a payment callback runs, as do the functions that it calls. The sender of a pushed message is treated alike.
//!
//! A payer need not be a user of the environment. Its [`EndUser`] therefore has no session, unlike that of anyone who has
//! signed in, and its uid consists of its ids at WeChat.

use serde_json::Value;
use yunbase_base::call::{Caller, EndUser, LoginType};
use yunbase_base::functions::call::{FunctionCall, Source};

pub(crate) const UID_PREFIX: &str = "payer:";

/// The payer, if `call` delivers a payment notice. The node has written that event itself, so it can be trusted.
pub(super) fn of(call: &FunctionCall) -> Option<EndUser> {
    if call.caller != Caller::System || call.source != Source::Call || call.depth > 0 {
        return None;
    }
    let event: Value = serde_json::from_slice(&call.event).ok()?;
    let appid = event["userInfo"]["appId"].as_str()?;
    let openid = event["userInfo"]["openId"].as_str()?;
    Some(EndUser {
        uid: format!("{UID_PREFIX}{appid}:{openid}"),
        openid: openid.to_owned(),
        login_type: LoginType::Wechat,
        session: String::new(),
    })
}

/// The appid of the order, if `user` is a payer.
pub(super) fn appid(user: &EndUser) -> Option<&str> {
    let (appid, _) = user.uid.strip_prefix(UID_PREFIX)?.split_once(':')?;
    user.session.is_empty().then_some(appid)
}
