//! Removes expired sessions, provider tokens, codes and counters, and completes the moves of users' documents.
//!
//! Expired records are rejected whether or not they have been removed, so a late sweep only costs disk space. Each
//! environment is swept by the leader of its group.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::doc;
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::collections::SESSIONS;
use yunbase_base::leadership::Lead;

use crate::Auth;
use crate::codes::{CODES, COUNTS};
use crate::error::AuthResult;
use crate::records::{GRANTS, THROTTLE};
use crate::store::Scope;

/// Longest that one environment may take.
const ENV_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest that its moves of documents may take. Each reads all collections.
const MOVES_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs until `stop` says so.
pub fn run(
    auth: Arc<Auth>,
    lead: Arc<dyn Lead>,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        loop {
            tokio::select! {
                () = tokio::time::sleep(auth.limits.sweep_interval) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
            let environments = auth.map.get().environments.clone();
            for (env, group) in environments {
                if *stop.borrow() {
                    return;
                }
                let leads = lead.leads_group(group);
                if !leads {
                    continue;
                }
                let Ok(scope) = auth.scope(&env, "sweep", ENV_TIMEOUT, None) else {
                    continue;
                };
                if let Err(error) = auth.sweep(&scope).await {
                    tracing::warn!(env, %error, "failed to remove expired sessions");
                }
                let scope = Scope {
                    deadline: Instant::now() + MOVES_TIMEOUT,
                    ..scope
                };
                tokio::select! {
                    moved = auth.continue_moves(&scope) => if let Err(error) = moved {
                        tracing::warn!(env, %error, "failed to move users' documents to their openids; the next sweep continues");
                    },
                    _ = stop.wait_for(|stopping| *stopping) => return,
                }
            }
        }
    })
}

impl Auth {
    /// Removes what has ended in one environment.
    pub(crate) async fn sweep(&self, scope: &Scope) -> AuthResult<()> {
        let ended = doc! { "expires_at_ms": { "$lte": scope.now_ms } };
        for collection in [SESSIONS, GRANTS, CODES, COUNTS] {
            self.store
                .remove(scope, collection, ended.clone(), true)
                .await?;
        }
        let forgotten = scope.now_ms - self.limits.throttle_memory_ms;
        let old = doc! { "last_ms": { "$lt": forgotten } };
        self.store.remove(scope, THROTTLE, old, true).await?;
        self.remove_old_days(scope).await?;
        self.forget_former_addresses(scope).await?;
        self.encrypt_signing_keys(scope).await?;
        self.encrypt_app_secrets(scope).await
    }
}
