//! Applies `user.bytes_per_day` and `env.result_bytes` to the stored results of calls.
//!
//! A daily tally costs a read, and a write every few seconds. A user's results are therefore added up in memory. Those of
//! explicit keys are charged once they exceed a small part of the quota. Those of numbered calls have the same limit on their own,
//! because a result that can be discarded must not block the user's writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::functions::results::KeyKind;
use yunbase_base::policy::Policy;
use yunbase_base::policy::names::{ENV_RESULT_BYTES, USER_BYTES};

use crate::Enforcer;
use crate::requests::user_of;
use crate::tallies::Key;

/// About 4 MiB. An evicted user starts from zero.
const USERS_MAX: u64 = 10_000;
/// Results are charged once they exceed the quota divided by this.
const UNCHARGED_DIVISOR: u64 = 64;

/// The bytes of results that a user has stored through this node today.
#[derive(Default)]
struct Total {
    explicit: AtomicU64,
    numbered: AtomicU64,
}

pub(crate) struct Totals(Cache<Key, Arc<Total>>);

impl Default for Totals {
    fn default() -> Self {
        let cache = Cache::builder().max_capacity(USERS_MAX);
        Self(cache.eviction_policy(EvictionPolicy::lru()).build())
    }
}

fn stores_results(policy: &Policy) -> bool {
    policy.limit(ENV_RESULT_BYTES) != Some(0)
}

impl Enforcer {
    /// Timers, changes and payment notices have no quotas.
    fn policy_of(&self, call: &FunctionCall) -> Option<Arc<Policy>> {
        self.map.policy(&call.env).filter(|_| call.caller != Caller::System)
    }

    pub(crate) async fn check_room_for_result(&self, call: &FunctionCall) -> Result<(), Failure> {
        let Some(policy) = self.policy_of(call).filter(|policy| stores_results(policy)) else {
            return Ok(());
        };
        let who = (call.env.as_str(), user_of(&call.caller));
        let allowances = self.tallies.allowances(&policy, who, [USER_BYTES, ENV_RESULT_BYTES]);
        for allowance in allowances.await? {
            allowance.check()?;
        }
        Ok(())
    }

    pub(crate) async fn count_result(&self, call: &FunctionCall, kind: KeyKind, bytes: u64) -> bool {
        let Some(policy) = self.policy_of(call) else {
            return true;
        };
        if !stores_results(&policy) {
            return false;
        }
        let (Some(user), Some(limit)) = (user_of(&call.caller), policy.limit(USER_BYTES)) else {
            return true;
        };
        let key = self.tallies.key(&call.env, user, USER_BYTES);
        let total = self.result_totals.0.get_with_by_ref(&key, Arc::default);
        if kind == KeyKind::Numbered {
            let within = |used: u64| used.checked_add(bytes).filter(|sum| *sum <= limit);
            return total.numbered.try_update(Ordering::Relaxed, Ordering::Relaxed, within).is_ok();
        }
        let before = total.explicit.fetch_add(bytes, Ordering::Relaxed);
        let uncharged_max = limit / UNCHARGED_DIVISOR;
        // The call has already run, so an unreadable tally must not fail it.
        if before + bytes > uncharged_max
            && let Ok(allowance) = self.tallies.allowance(&key, limit).await
        {
            let uncharged = if before <= uncharged_max { before } else { 0 };
            allowance.correct(0, uncharged + bytes);
        }
        true
    }
}
