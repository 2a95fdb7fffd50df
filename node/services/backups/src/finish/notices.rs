//! Holds the payment notices whose delivery a restore undoes.
//!
//! Deliveries continue during a restore. The marker lists the notices that were accepted before it was written, and they are held
//! before the adoption deletes it. The rest are found afterwards. Both steps can be repeated.

use bson::{DateTime, Document, doc};
use serde::Deserialize;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::lifecycle::OpenRestore;
use yunbase_base::state::notices::{ABANDONED_MS, Change, MARKER_PREFIX, NOTICES, PARTLY_UNDONE, hold, void_attempts};
use yunbase_base::system_store::{Scope, or_empty, raw};
use yunbase_docdb_core::op::{Op, UpdateOp};
use yunbase_repository::Restore;

use crate::area::Area;
use crate::{LocalCluster, scope};

/// Allows for the clocks of other nodes, and for a pushed message, whose first attempt starts before it is due.
pub(super) const MARGIN_MS: i64 = 60_000;
const WHOLLY_UNDONE: &str = "held because a restore has undone what its function wrote; `yunbase wechat notices --retry undone` delivers all such notices";

#[derive(Deserialize)]
struct List {
    ids: Vec<String>,
    /// Those whose orders were placed after the restored moment.
    later: Vec<String>,
}

/// Gives the held notices that match `selection` their reason, which may replace that of an earlier restore.
fn explain(mut selection: Document, is_whole: bool, is_later_order: bool) -> Change {
    let reason = match (is_whole, is_later_order) {
        (true, false) => WHOLLY_UNDONE.to_owned(),
        (true, true) => Restore::LATER_ORDER.to_owned(),
        (false, false) => PARTLY_UNDONE.to_owned(),
        (false, true) => format!("{PARTLY_UNDONE}; {}", Restore::LATER_ORDER),
    };
    selection.extend(doc! { "due_ms": ABANDONED_MS, "ignores_refunds": false });
    (selection, doc! { "$set": { "last_error": reason } })
}

impl LocalCluster {
    pub(super) async fn hold_listed_notices(&self, area: &Area, is_whole: bool) -> Result<(), Failure> {
        let store = self.documents();
        for number in 0_u64.. {
            let id = format!("{MARKER_PREFIX}{number}");
            let Some(list) = store.get::<List>(&area.scope, &area.marker, &id).await? else {
                break;
            };
            let List { ids, later } = list.record;
            let held = |ids: &[String]| doc! { "_id": { "$in": ids }, "undone_finish": { "$exists": true } };
            for change in [
                hold(doc! { "_id": { "$in": &ids } }),
                explain(held(&ids), is_whole, false),
                explain(held(&later), is_whole, true),
            ] {
                // An environment without notices adopts those of the area.
                self.change_notices(&area.scope, &change).await?;
                if self.map.has_env(&area.env) {
                    self.change_notices(&scope(&area.env), &change).await?;
                }
            }
        }
        Ok(())
    }

    /// Voids running attempts first, so that none finishes unseen between the two updates.
    pub(super) async fn hold_concurrent_notices(&self, open: &OpenRestore, is_whole: bool) -> Result<(), Failure> {
        if open.creates_environment {
            return Ok(());
        }
        let (present, until_ms) = (scope(&open.env), now_ms() + MARGIN_MS);
        self.change_notices(&present, &void_attempts(until_ms)).await?;
        let [from, until] = [open.began_at_ms, until_ms].map(DateTime::from_millis);
        let period = doc! { "$gte": from, "$lte": until };
        self.mark_payments(&present, &period).await?;
        let (filter, mut update) = hold(doc! { "finished_at": period });
        if !is_whole && let Ok(fields) = update.get_document_mut("$set") {
            fields.insert("last_error", PARTLY_UNDONE);
        }
        self.change_notices(&present, &(filter, update)).await
    }

    async fn change_notices(&self, scope: &Scope, change: &Change) -> Result<(), Failure> {
        self.update_all(scope, NOTICES, change).await
    }

    pub(super) async fn update_all(
        &self,
        scope: &Scope,
        collection: &str,
        (filter, update): &Change,
    ) -> Result<(), Failure> {
        let op = Op::Update {
            collection: collection.to_owned(),
            update: UpdateOp { filter: raw(filter)?, update: raw(update)?, multi: true, ..UpdateOp::default() },
        };
        or_empty(self.documents().run(scope, op).await.map(drop))
    }
}
