//! Holds the payment notices whose delivery a restore undoes.
//!
//! Deliveries continue during a restore. The marker lists the notices that were accepted before it was written, and they are held
//! before the adoption deletes it. The rest are found afterwards. Both steps can be repeated.

use bson::{DateTime, doc};
use serde::Deserialize;
use yunbase_backup::Restore;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::lifecycle::OpenRestore;
use yunbase_base::state::notices::{Change, MARKER_PREFIX, NOTICES, hold, void_attempts};
use yunbase_base::system_store::{Scope, or_empty, raw};
use yunbase_docdb_core::op::{Op, UpdateOp};

use crate::area::Area;
use crate::{LocalCluster, scope};

/// Allows for the clocks of other nodes, and for a pushed message, whose first attempt starts before it is due.
const MARGIN_MS: i64 = 60_000;

#[derive(Deserialize)]
struct List {
    ids: Vec<String>,
    /// Those whose orders were placed after the restored moment.
    later: Vec<String>,
}

impl LocalCluster {
    pub(super) async fn hold_listed_notices(&self, area: &Area) -> Result<(), Failure> {
        let store = self.documents();
        for number in 0_u64.. {
            let id = format!("{MARKER_PREFIX}{number}");
            let Some(list) = store.get::<List>(&area.scope, &area.marker, &id).await? else {
                break;
            };
            let List { ids, later } = list.record;
            let explain = (
                doc! { "_id": { "$in": later }, "undone_finish": { "$exists": true } },
                doc! { "$set": { "last_error": Restore::LATER_ORDER } },
            );
            for change in [hold(doc! { "_id": { "$in": ids } }), explain] {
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
    pub(super) async fn hold_concurrent_notices(&self, open: &OpenRestore) -> Result<(), Failure> {
        if open.creates_environment {
            return Ok(());
        }
        let (present, until_ms) = (scope(&open.env), now_ms() + MARGIN_MS);
        self.change_notices(&present, &void_attempts(until_ms))
            .await?;
        let [from, until] = [open.began_at_ms, until_ms].map(DateTime::from_millis);
        let change = hold(doc! { "finished_at": { "$gte": from, "$lte": until } });
        self.change_notices(&present, &change).await
    }

    async fn change_notices(
        &self,
        scope: &Scope,
        (filter, update): &Change,
    ) -> Result<(), Failure> {
        let op = Op::Update {
            collection: NOTICES.to_owned(),
            update: UpdateOp {
                filter: raw(filter)?,
                update: raw(update)?,
                multi: true,
                ..UpdateOp::default()
            },
        };
        or_empty(self.documents().run(scope, op).await.map(drop))
    }
}
