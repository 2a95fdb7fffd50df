//! Deletes anonymous users who have not been seen for the policy's `anonymous_idle_days`.
//!
//! A pass reads all users, so the leader of an environment's group runs it once a day, and only where the setting is on.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{Document, doc};
use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::clock::Clock;
use yunbase_base::collections::SESSIONS;
use yunbase_base::leadership::Lead;
use yunbase_base::policy::names::{ANONYMOUS_IDLE_DAYS, TRIGGERS};
use yunbase_jobs::every;

use crate::Auth;
use crate::error::AuthResult;
use crate::records::{USERS, UserRecord};
use crate::store::{Scope, Search};

const DAY_MS: i64 = 86_400_000;
const PASS_INTERVAL: Duration = Duration::from_secs(86_400);
const PAGE_USERS: u64 = 200;
const PAGE_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs until `stop` is set. `clock` must not follow a sudden leap of the wall clock.
pub fn run(
    auth: Arc<Auth>,
    lead: Arc<dyn Lead>,
    clock: Arc<dyn Clock>,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut done = HashMap::new();
        let mut passes = every(auth.limits.sweep_interval, stop).cancel_on_stop();
        while passes.step(pass(&auth, &*lead, &*clock, &mut done)).await {}
    })
}

/// `done` has the setting and the time of the last pass of each environment.
async fn pass(
    auth: &Auth,
    lead: &dyn Lead,
    clock: &dyn Clock,
    done: &mut HashMap<String, (u64, Instant)>,
) -> Vec<String> {
    let mut errors = Vec::new();
    done.retain(|_, (_, at)| at.elapsed() < PASS_INTERVAL);
    let environments = auth.map.get().environments.clone();
    for (env, group) in environments {
        let Some(days) = auth.idle_days(&env) else {
            continue;
        };
        if done.get(&env).is_some_and(|(last, _)| *last == days) || !lead.leads_group(group) {
            continue;
        }
        match Box::pin(auth.expire_anonymous(&env, clock.now_unix_ms())).await {
            Ok(deleted) => {
                tracing::info!(env, deleted, "deleted idle anonymous users");
                done.insert(env, (days, Instant::now()));
            }
            Err(error) => errors.push(format!("failed to delete idle anonymous users of {env}: {error}")),
        }
    }
    errors
}

impl Auth {
    /// `None` also while TTL expiry is paused: in a restored copy, every visit is as old as the backup.
    fn idle_days(&self, env: &str) -> Option<u64> {
        let days = self.map.policy(env)?.limit(ANONYMOUS_IDLE_DAYS);
        days.filter(|_| self.map.allows(env, TRIGGERS))
    }

    /// Returns the number of deleted users. Each page reads the setting again, so that unsetting it ends a pass.
    async fn expire_anonymous(&self, env: &str, now_ms: i64) -> AuthResult<u64> {
        let (mut deleted, mut after) = (0, String::new());
        while let Some(days) = self.idle_days(env) {
            let idle_ms = i64::try_from(days).unwrap_or(i64::MAX).saturating_mul(DAY_MS);
            let since_ms = now_ms.saturating_sub(idle_ms);
            // A restore rolls visits back, so nobody is known to have been away for longer than since then.
            let restored_ms = self.map.lifecycle().restored.get(env).map(|last| last.at_ms);
            if restored_ms.is_some_and(|restored_ms| restored_ms > since_ms) {
                break;
            }
            let scope = self.scope(env, "anonymous-expiry", PAGE_TIMEOUT, None)?;
            let search = Search {
                filter: doc! {
                    "_id": { "$gt": &after }, "anonymous": true, "created_at_ms": { "$lt": since_ms },
                },
                sort: doc! { "_id": 1 },
                limit: PAGE_USERS,
                ..Search::default()
            };
            let users: Vec<UserRecord> = self.store.find(&scope, USERS, search).await?;
            let uids: Vec<String> = users.into_iter().map(|user| user.uid).collect();
            let Some(last) = uids.last() else { break };
            after.clone_from(last);
            let seen = self.seen_since(&scope, &uids, since_ms).await?;
            for uid in &uids {
                if !seen.contains(uid) && self.is_abandoned(&scope, uid, since_ms).await? {
                    self.remove_user(&scope, uid, true).await?;
                    deleted += 1;
                }
            }
        }
        Ok(deleted)
    }

    /// The last check before a deletion: the user is still anonymous, and has not used a session since `since_ms`. A sign-in
    /// succeeds even if its visit cannot be recorded. A disabled user stays, because the deletion would lift the ban.
    async fn is_abandoned(&self, scope: &Scope, uid: &str, since_ms: i64) -> AuthResult<bool> {
        let search = Search {
            filter: doc! { "uid": uid, "refreshed_at_ms": { "$gte": since_ms } },
            limit: 1,
            ..Search::default()
        };
        let sessions: Vec<Document> = self.store.find(scope, SESSIONS, search).await?;
        let user = self.user(scope, uid).await?;
        Ok(sessions.is_empty() && user.is_some_and(|user| user.anonymous && !user.disabled))
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::lifecycle;
    use yunbase_base::cluster::records::CLUSTER_ENV;
    use yunbase_base::policy::Preset;
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;
    use crate::records::IDENTITIES;
    use crate::testing::auth_node;

    #[tokio::test]
    async fn only_anonymous_users_who_stay_away_expire_and_only_under_the_setting() {
        let fixture = Fixture::new();
        let auth = auth_node(&fixture);
        let visit = async |device: &str| {
            let scope = auth.at(ENV);
            let signed_in = auth.sign_in_anonymously(&scope, Some(device), true).await;
            signed_in.unwrap().sub
        };
        let expire = async || {
            let now_ms = auth.at(ENV).now_ms;
            auth.expire_anonymous(ENV, now_ms).await.unwrap()
        };
        let devices = ["a".repeat(32), "b".repeat(32)];
        let (gone, regular) = (visit(&devices[0]).await, visit(&devices[1]).await);
        let named = auth.newcomer(ENV, "alice").await.sub;
        let banned = visit(&"c".repeat(32)).await;
        auth.set_disabled(&auth.at(ENV), &banned, true).await.unwrap();
        fixture.pass(50 * DAY_MS);
        assert_eq!(visit(&devices[1]).await, regular);
        fixture.pass(40 * DAY_MS);
        auth.sweep(&auth.at(ENV)).await.unwrap();
        assert_eq!(expire().await, 0);

        fixture.set_policy(Preset::Open, &[(ANONYMOUS_IDLE_DAYS, "91")]);
        assert_eq!(expire().await, 0);
        let paused = [(ANONYMOUS_IDLE_DAYS, "60"), (TRIGGERS, "false")];
        fixture.set_policy(Preset::Open, &paused);
        assert_eq!(expire().await, 0);
        fixture.set_policy(Preset::Open, &[(ANONYMOUS_IDLE_DAYS, "60")]);
        assert_eq!(expire().await, 1);
        for (uid, stays) in [(gone, false), (regular, true), (named, true), (banned, true)] {
            let user = auth.user(&auth.at(ENV), &uid).await.unwrap();
            assert_eq!(user.is_some(), stays);
        }
        assert_eq!(fixture.documents(ENV, IDENTITIES).len(), 3);

        fixture.pass(30 * DAY_MS);
        let restore =
            lifecycle::FinishedRestore { env: ENV.to_owned(), at_ms: auth.at(ENV).now_ms, ..Default::default() };
        let cluster = Scope { env: CLUSTER_ENV.to_owned(), ..auth.at(ENV) };
        let inserted = auth.store.insert(&cluster, lifecycle::RESTORED, &restore);
        assert!(inserted.await.unwrap());
        fixture.pass(59 * DAY_MS);
        assert_eq!(expire().await, 0);
        fixture.pass(2 * DAY_MS);
        auth.sweep(&auth.at(ENV)).await.unwrap();
        assert_eq!(expire().await, 1);
    }
}
