//! Applies to operators, temporary keys and join tokens the revocations of timelines that the cluster has left.

use bson::{Document, doc};
use yunbase_auth::operators::records::{OPERATOR_SESSIONS, OPERATORS};
use yunbase_base::call::{Failure, Retry, malformed};
use yunbase_base::cluster::records::KEYS;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Changes, Kept, or_empty};
use yunbase_cluster::join_tokens;
use yunbase_repository::{LOCKS_OUT, LostTimeline, OPERATOR_LINKS, OperatorAccess};

use super::LocalCluster;

fn records(all: &[Kept<Document>]) -> Vec<Document> {
    all.iter().map(|kept| kept.record.clone()).collect()
}

impl LocalCluster {
    pub(super) async fn revoke_lost(&self, timelines: &[LostTimeline], changes: &mut Changes) -> Result<(), Failure> {
        let Some(until_ms) = timelines.iter().map(|one| one.shared_until_ms).max() else {
            return Ok(());
        };
        let store = self.store();
        let operators = store.kept::<Document>(OPERATORS, doc! {}).await?;
        let links = store.kept::<Document>(OPERATOR_LINKS, doc! {}).await?;
        let rest = OperatorAccess { operators: records(&operators), links: records(&links) }.remaining(timelines);
        let rest = rest.ok_or_else(|| Failure::new(ErrorCode::InvalidParam, LOCKS_OUT, Retry::Never))?;
        for (name, present, rest) in [(OPERATORS, operators, rest.operators), (OPERATOR_LINKS, links, rest.links)] {
            for kept in present {
                let id = kept.record.get_str("_id").map_err(malformed)?;
                let after = rest.iter().find(|one| one.get("_id") == kept.record.get("_id"));
                let is_unchanged = after == Some(&kept.record);
                // The owner who remains must not be removed meanwhile.
                if !is_unchanged || OperatorAccess::is_owner(&kept.record) {
                    changes.expect_id(name, id, &kept);
                }
                match after {
                    _ if is_unchanged => {}
                    Some(one) => changes.put(name, id, one)?,
                    None => changes.remove(name, id),
                }
            }
        }
        // Backups have no sessions, temporary keys or join tokens, so any of the older ones may have been revoked.
        join_tokens::revoke_until(&store, &self.map, until_ms, changes).await?;
        let temporary = doc! { "created_at_ms": { "$lte": until_ms }, "expires_at_ms": { "$gt": 0_i64 } };
        or_empty(store.remove_all(KEYS, temporary).await)?;
        or_empty(store.remove_all(OPERATOR_SESSIONS, doc! { "created_at_ms": { "$lte": until_ms } }).await).map(drop)
    }
}
