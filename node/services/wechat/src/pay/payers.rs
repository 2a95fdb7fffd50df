//! Keeps a notice with the user who placed its order, although she has unlinked her WeChat account since.
//!
//! Her documents have left the openid, which may now be another user's. The stored event stays as WeChat sent it, because she can
//! link and unlink again before the next delivery.

use std::collections::BTreeMap;

use bson::{DateTime, Document, doc};
use serde_json::Value;
use yunbase_auth::records::USERS;
use yunbase_base::call::ReadLevel;
use yunbase_base::state::unlinks::{UNLINKS, Unlink, replaced_text};

use crate::error::Result;
use crate::records::Notice;
use crate::{Context, Wechat};

/// Where an event names a user. The sender of a virtual payment's message is WeChat itself.
const OPENID_MEMBERS: [&str; 2] = ["/userInfo/openId", "/OpenId"];

impl Wechat {
    /// The event of `notice`, with the user's present `_openid` in place of an openid that she has given up since the order.
    /// The function's context is derived from the event.
    pub(super) async fn present_event(&self, context: &Context, notice: &Notice) -> Result<String> {
        let event: Value = serde_json::from_str(&notice.event).unwrap_or_default();
        let ordered_at = DateTime::from_millis(notice.ordered_at_ms.unwrap_or(notice.received_at_ms));
        let (unlinks, mut moves) = (self.collection(context, UNLINKS), BTreeMap::new());
        for member in OPENID_MEMBERS {
            let Some(openid) = event.pointer(member).and_then(Value::as_str) else {
                continue;
            };
            let filter = doc! { "former": openid, "at": { "$gte": ordered_at } };
            let Some(first) = unlinks.find::<Unlink>(filter, "at", 1, ReadLevel::Linearizable).await?.pop() else {
                continue;
            };
            let user: Option<Document> = self.collection(context, USERS).get(&first.uid).await?;
            let present = user.as_ref().and_then(|user| user.get_str("openid").ok()).unwrap_or(&first.uid);
            moves.insert(openid.to_owned(), present.to_owned());
        }
        Ok(replaced_text(notice.event.clone(), &moves))
    }
}
