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
use yunbase_jobs::every;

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
pub fn run(auth: Arc<Auth>, lead: Arc<dyn Lead>, stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let pass = || async {
            let (mut errors, mut stop) = (Vec::new(), stop.clone());
            let environments = auth.map.get().environments.clone();
            for (env, group) in environments {
                if *stop.borrow() || !lead.leads_group(group) {
                    continue;
                }
                let Ok(scope) = auth.scope(&env, "sweep", ENV_TIMEOUT, None) else {
                    continue;
                };
                if let Err(error) = auth.sweep(&scope).await {
                    errors.push(format!("failed to remove expired sessions of {env}: {error}"));
                }
                let scope = Scope { deadline: Instant::now() + MOVES_TIMEOUT, ..scope };
                tokio::select! {
                    moved = auth.continue_moves(&scope) => if let Err(error) = moved {
                        errors.push(format!("failed to move users' documents to their openids or uids in {env}: {error}"));
                    },
                    _ = stop.wait_for(|stopping| *stopping) => break,
                }
            }
            errors
        };
        let interval = auth.limits.sweep_interval;
        every(interval, stop.clone()).run(pass).await;
    })
}

impl Auth {
    /// Removes what has ended in one environment.
    pub(crate) async fn sweep(&self, scope: &Scope) -> AuthResult<()> {
        let ended = doc! { "expires_at_ms": { "$lte": scope.now_ms } };
        for collection in [SESSIONS, GRANTS, CODES, COUNTS] {
            self.store.remove(scope, collection, ended.clone(), true).await?;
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
