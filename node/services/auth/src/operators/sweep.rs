//! Removes expired operator sessions and scans, and old failed-password counters. Runs on the leader of the cluster's
//! own group. Expired records are rejected whether or not they have been removed.

use std::sync::Arc;
use std::time::Duration;

use bson::{Document, doc};
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::leadership::Lead;
use yunbase_base::system_store::Kept;
use yunbase_consensus_types::GroupId;
use yunbase_jobs::every;

use super::Operators;
use super::records::{OPERATOR_SCANS, OPERATOR_SESSIONS};
use super::wechat_sign_in::WECHAT_SCANS;
use crate::AuthResult;

/// How often.
const INTERVAL: Duration = Duration::from_secs(600);

/// Runs until `stop` says so.
pub fn run(operators: Arc<Operators>, lead: Arc<dyn Lead>, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let pass = || async {
            if !lead.leads_group(GroupId(0)) {
                return None;
            }
            let error = operators.sweep().await.err()?;
            Some(format!("failed to remove expired operator sessions: {error}"))
        };
        every(INTERVAL, stop).run(pass).await;
    })
}

impl Operators {
    /// Removes what has ended.
    pub(super) async fn sweep(&self) -> AuthResult<()> {
        let now_ms = self.clock.now_unix_ms();
        let ended = doc! { "$lte": now_ms };
        for (collection, filter) in [
            (OPERATOR_SESSIONS, doc! { "expires_at_ms": &ended }),
            (OPERATOR_SCANS, doc! { "until_ms": &ended }),
            (WECHAT_SCANS, doc! { "until_ms": &ended }),
        ] {
            // Asked for first: a collection comes to be with its first document.
            let any: Vec<Kept<Document>> = self.store.kept(collection, filter.clone()).await?;
            if !any.is_empty() {
                self.store.remove_all(collection, filter).await?;
            }
        }
        self.auth.sweep(&self.scope("sweep", None)).await
    }
}
