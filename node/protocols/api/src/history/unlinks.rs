//! Keeps an undo from giving a user's earlier data to the next user of her WeChat account.

use yunbase_base::call::Failure;
use yunbase_base::state::unlinks;
use yunbase_base::system_store::Scope;
use yunbase_docdb_core::history::{LostId, Plan, Request, Undo};

use super::HistoryService;

/// An unlink and its own writes are dated by the clocks of different nodes.
const CLOCK_SKEW_MS: i64 = 60_000;

/// Plans a page of an undo. Documents that would get back an unlinked openid or unionid are conflicts.
pub(super) async fn plan(
    service: &HistoryService,
    scope: &Scope,
    collection: &str,
    undo: &Undo,
    from: Vec<u8>,
) -> Result<Plan, Failure> {
    let read = Request::Plan { undo: undo.clone(), from: from.clone().into() };
    let plan: Plan = service.read(scope, collection, read).await?;
    if plan.candidates.is_empty() {
        return Ok(plan);
    }
    // Only a plan tells how far the history reaches, and most have no unlink within their reach.
    let found = unlinks::since(&service.documents, scope, plan.since_ms - CLOCK_SKEW_MS).await?;
    let lost: Vec<LostId> = found
        .into_iter()
        .filter(|one| !one.is_regained)
        .map(|one| LostId { id: one.former, until_ms: one.at.timestamp_millis() + CLOCK_SKEW_MS })
        .collect();
    if lost.is_empty() {
        return Ok(plan);
    }
    service.read(scope, collection, Request::GuardedPlan { undo: undo.clone(), from: from.into(), lost }).await
}
