//! Refuses links, unlinks and revocations while a restore of the environment finishes.
//!
//! The restore stores a [`Hold`] and then reads the users for the last time. A request writes a user and then looks for the hold.
//! So either the restore sees the change, or the request fails.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use yunbase_base::cluster::lifecycle::{FinishedRestore, RESTORED, RESTORES};
use yunbase_base::cluster::records::CLUSTER_ENV;

use crate::Auth;
use crate::error::{AuthError, AuthResult, Reason};
use crate::store::Scope;

/// Stored in the record of an open restore.
#[derive(Default, Serialize, Deserialize)]
pub struct Hold {
    #[serde(default)]
    holds_links_until_ms: i64,
}

impl Hold {
    /// How long it lasts if its restore is interrupted.
    pub const LIFE: Duration = Duration::from_secs(600);

    /// A hold that begins now.
    pub fn new(now_ms: i64) -> Self {
        Self { holds_links_until_ms: now_ms + Self::LIFE.as_millis() as i64 }
    }
}

/// When the last restore of an environment was completed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastRestore(Option<i64>);

fn held() -> AuthError {
    AuthError::new(
        Reason::Unavailable,
        "accounts and secrets cannot be changed while a restore of the environment finishes; try again",
    )
}

impl Auth {
    /// Makes a change that restores keep, such as a revocation. It fails if a restore may have missed the change, so `change` must
    /// be safe to repeat.
    pub async fn outside_restore<T, E: From<AuthError>>(
        &self,
        (env, request_id): (&str, &str),
        change: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        // Each check has its own time, because the change may take longer than a request.
        let scope = || self.scope(env, request_id, self.limits.request_deadline, None);
        let last = self.require_no_hold(&scope()?).await?;
        let changed = change.await?;
        self.require_no_restore_since(&scope()?, last).await?;
        Ok(changed)
    }

    /// Fails if a restore is finishing.
    pub(crate) async fn require_no_hold(&self, scope: &Scope) -> AuthResult<LastRestore> {
        let cluster = Scope { env: CLUSTER_ENV.to_owned(), ..scope.clone() };
        let hold: Option<Hold> = self.store.get(&cluster, RESTORES, &scope.env).await?;
        if hold.is_some_and(|hold| hold.holds_links_until_ms > scope.now_ms) {
            return Err(held());
        }
        // Read second, because one commit removes the hold and writes this.
        let last: Option<FinishedRestore> = self.store.get(&cluster, RESTORED, &scope.env).await?;
        Ok(LastRestore(last.map(|last| last.at_ms)))
    }

    /// Fails if a restore may have missed the writes since `last` was read.
    pub(crate) async fn require_no_restore_since(&self, scope: &Scope, last: LastRestore) -> AuthResult<()> {
        let is_same = self.require_no_hold(scope).await? == last;
        is_same.then_some(()).ok_or_else(held)
    }
}
