//! Keeps a notice with the user who placed its order, although she has unlinked her WeChat account since.
//!
//! Her documents have left the openid, which may now be another user's. The stored event stays as WeChat sent it, because she can
//! link and unlink again before the next delivery.
//!
//! WeChat does not say when a virtual payment was ordered. After an unlink, its notice is therefore held for an operator. Once
//! an operator has delivered a purchase for the openid's next user, the later purchases are that user's too.

use std::collections::BTreeMap;

use bson::{DateTime, Document, doc};
use serde_json::Value;
use yunbase_auth::records::USERS;
use yunbase_base::call::ReadLevel;
use yunbase_base::state::unlinks::{UNLINKS, Unlink, replaced_text};

use crate::error::Result;
use crate::push::acceptance::is_virtual_payment;
use crate::records::{ABANDONED_MS, Notice};
use crate::{Context, Wechat};

/// Where an event names a user. The sender of a virtual payment's message is WeChat itself.
const OPENID_MEMBERS: [&str; 2] = ["/userInfo/openId", "/OpenId"];
/// The events that follow their order at once. Any other, such as a refund, may concern an order of any age.
const PURCHASES: [&str; 2] = ["xpay_goods_deliver_notify", "xpay_coin_pay_notify"];

fn is_purchase(notice: &Notice) -> bool {
    PURCHASES.contains(&notice.out_trade_no.as_str())
}

/// The openids in the event of `notice`, and when its order had been placed at the latest.
fn openids_and_time(notice: &Notice) -> (Vec<String>, i64) {
    let event: Value = serde_json::from_str(&notice.event).unwrap_or_default();
    let openids = OPENID_MEMBERS.iter().filter_map(|member| event.pointer(member)?.as_str());
    (openids.map(str::to_owned).collect(), notice.ordered_at_ms.unwrap_or(notice.received_at_ms))
}

impl Wechat {
    /// The event of `notice`, with the user's present `_openid` in place of an openid that she has given up since the order.
    /// The function's context is derived from the event.
    pub(super) async fn present_event(&self, context: &Context, notice: &Notice) -> Result<String> {
        let (openids, ordered_at_ms) = openids_and_time(notice);
        let mut moves = BTreeMap::new();
        for openid in openids {
            let present = self.present_id(context, &openid, ordered_at_ms).await?;
            if present != openid {
                moves.insert(openid, present);
            }
        }
        Ok(replaced_text(notice.event.clone(), &moves))
    }

    /// Holds a virtual payment's notice, once, if an earlier user of the openid may have placed its order. Returns whether it did.
    pub(super) async fn hold_if_unlinked(&self, context: &Context, notice: &Notice) -> Result<bool> {
        if !notice.is_push() || !is_virtual_payment(&notice.out_trade_no) {
            return Ok(false);
        }
        let Some((Unlink { former, uid, at, .. }, receiver)) = self.other_buyer(context, notice).await? else {
            return Ok(false);
        };
        // An operator has retried it.
        if notice.ignores_refunds {
            if is_purchase(notice) {
                let earlier = doc! { "former": former, "at": { "$lt": DateTime::from_millis(notice.received_at_ms) } };
                let release = doc! { "$set": { "releases_purchases": true } };
                self.collection(context, UNLINKS).update_all(earlier, release).await?;
            }
            return Ok(false);
        }
        let at = jiff::Timestamp::from_millisecond(at.timestamp_millis()).unwrap_or_default();
        let later = if is_purchase(notice) { ", which also stops holding that user's later purchases" } else { "" };
        let reason = format!(
            "held because the order may be that of the user {uid}, who had the WeChat account until {at}; if so, do the function's work for that user by hand and --discard the notice, or else deliver it for {receiver} with --retry{later}"
        );
        tracing::warn!(env = context.env, notice = notice.id, "holding a virtual payment's notice after an unlink");
        let filter = doc! { "_id": &notice.id, "ignores_refunds": { "$ne": true } };
        let update = doc! { "$set": { "due_ms": ABANDONED_MS, "last_error": reason, "ignores_refunds": true } };
        self.update_notice(context, filter, update).await.map(|_| true)
    }

    /// The unlink of a user who may have placed the order, and the `_openid` that would get `notice` instead of her.
    async fn other_buyer(&self, context: &Context, notice: &Notice) -> Result<Option<(Unlink, String)>> {
        let (openids, until_ms) = openids_and_time(notice);
        for openid in openids {
            let mut filter = doc! { "former": &openid, "at": { "$lt": DateTime::from_millis(until_ms) } };
            if is_purchase(notice) {
                filter.insert("releases_purchases", doc! { "$ne": true });
            }
            let Some((first, present)) = self.first_unlink(context, filter.clone()).await? else {
                continue;
            };
            let receiver = self.present_id(context, &openid, until_ms).await?;
            if present != receiver {
                return Ok(Some((first, receiver)));
            }
            // She has linked the account again, so only a user in between leaves a doubt.
            filter.insert("uid", doc! { "$ne": first.uid });
            if let Some((other, _)) = self.first_unlink(context, filter).await? {
                return Ok(Some((other, receiver)));
            }
        }
        Ok(None)
    }

    /// The present `_openid` of the user who had `openid` at `at_ms`.
    async fn present_id(&self, context: &Context, openid: &str, at_ms: i64) -> Result<String> {
        let filter = doc! { "former": openid, "at": { "$gte": DateTime::from_millis(at_ms) } };
        Ok(self.first_unlink(context, filter).await?.map_or_else(|| openid.to_owned(), |(_, present)| present))
    }

    /// The earliest unlink that matches `filter`, and the present `_openid` of its user.
    async fn first_unlink(&self, context: &Context, filter: Document) -> Result<Option<(Unlink, String)>> {
        let unlinks = self.collection(context, UNLINKS);
        let Some(first) = unlinks.find::<Unlink>(filter, "at", 1, ReadLevel::Linearizable).await?.pop() else {
            return Ok(None);
        };
        let user: Option<Document> = self.collection(context, USERS).get(&first.uid).await?;
        let present = user.as_ref().and_then(|user| user.get_str("openid").ok()).unwrap_or(&first.uid).to_owned();
        Ok(Some((first, present)))
    }
}
