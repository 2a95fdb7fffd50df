//! Marks the orders and refunds that are newer than the restored moment. Their records remain, but the app may have lost its own.
//!
//! `yunbase-wechat` holds the payment notice of a marked order. A marked refund counts as unanswered, so the same refund is
//! refused under another number until the app has got its result again. Both steps can be repeated.

use bson::{DateTime, Document, doc};
use serde::Deserialize;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::state::notices::ABANDONED_MS;
use yunbase_base::system_store::Scope;
use yunbase_repository::{ERASURES_LOADED, ORDERS, REFUNDS};

use super::notices::MARGIN_MS;
use crate::area::Area;
use crate::{LocalCluster, scope};

/// The document of the marker that has the restored moment.
#[derive(Deserialize)]
struct Moment {
    at_ms: Option<i64>,
}

impl LocalCluster {
    /// Runs before the adoption, which deletes the marker.
    pub(super) async fn mark_later_payments(&self, area: &Area) -> Result<(), Failure> {
        let store = self.documents();
        let moment = store.get::<Moment>(&area.scope, &area.marker, ERASURES_LOADED);
        let Some(at_ms) = moment.await?.and_then(|kept| kept.record.at_ms) else {
            return Ok(());
        };
        // A record from the future was written under a wrong clock, and may well be older than the moment.
        let [from, until] = [at_ms, now_ms() + MARGIN_MS].map(DateTime::from_millis);
        let later = doc! { "$gt": from, "$lte": until };
        // An environment without such records adopts those of the area.
        self.mark_payments(&area.scope, &later).await?;
        if self.map.has_env(&area.env) {
            self.mark_payments(&scope(&area.env), &later).await?;
        }
        Ok(())
    }

    /// Marks the orders and refunds whose time meets the condition `period`.
    pub(super) async fn mark_payments(&self, scope: &Scope, period: &Document) -> Result<(), Failure> {
        let orders = (
            doc! {
                "placed_at": period,
                "_id": { "$gte": "payment/", "$lt": "payment0" },
                "may_be_lost": { "$ne": true },
            },
            doc! { "$set": { "may_be_lost": true } },
        );
        self.update_all(scope, ORDERS, &orders).await?;
        // A refund that WeChat Pay has not confirmed is unanswered already. With this time, the refusal does not end after a day.
        let refunds = (
            doc! {
                "requested_at": period,
                "refund_id": { "$ne": "" },
                "unanswered_at_ms": { "$ne": ABANDONED_MS },
            },
            doc! { "$set": { "unanswered_at_ms": ABANDONED_MS } },
        );
        self.update_all(scope, REFUNDS, &refunds).await
    }
}
