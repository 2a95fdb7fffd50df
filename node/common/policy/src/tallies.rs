//! The usage of each quota, as one node knows it.
//!
//! | quota | starts from | other nodes' usage is seen |
//! |---|---|---|
//! | per minute | zero | never: each node allows the full rate |
//! | per day | the cluster's total | at the next save after this node has counted something |
//! | stored | a measurement | at the next measurement |

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use tokio::sync::OnceCell;
use yunbase_base::call::{Failure, KeyDirectory as _, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::policy::advice::Advice;
use yunbase_base::policy::{Policy, UNLIMITED, names};
use yunbase_base::system_store::SystemStore;

use crate::usage;

/// Tallies of each kind. An evicted daily tally is loaded again; an evicted rate starts from zero.
const TALLIES_MAX: u64 = 100_000;
const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
/// How long a measurement of stored data is used.
pub(crate) const MEASUREMENT_MS: i64 = 2_000;
/// Environments whose usage is saved at the same time.
const CONCURRENT_SAVES: usize = 16;
/// Enough to share the cost of replication, and few enough that reads hardly wait for the commit to be applied.
pub(crate) const TALLIES_PER_COMMIT: usize = 128;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Period {
    Minute,
    Day,
    Stored,
}

impl Period {
    fn of(setting: &str) -> Self {
        match setting {
            names::USER_REQUESTS | names::ENV_REQUESTS => Self::Minute,
            names::ENV_BYTES | names::ENV_DOCUMENTS | names::ENV_RESULT_BYTES => Self::Stored,
            _ => Self::Day,
        }
    }

    fn length_ms(self) -> i64 {
        match self {
            Self::Minute => MINUTE_MS,
            Self::Day => DAY_MS,
            Self::Stored => MEASUREMENT_MS,
        }
    }
}

/// One quota of one user or environment, in one period.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Key {
    pub(crate) env: String,
    /// Distinguishes environments that have had the same name.
    env_created_at_ms: Option<i64>,
    /// The openid; empty for a quota of the environment.
    pub(crate) user: String,
    pub(crate) setting: &'static str,
    /// Periods since 1970.
    pub(crate) period: i64,
}

#[derive(Default)]
struct Tally {
    loaded: OnceCell<()>,
    used: AtomicI64,
    unsaved: AtomicI64,
    /// Set aside for open requests. It is never saved, so it ends with the node.
    held: AtomicI64,
}

type Entry = (Arc<Key>, Arc<Tally>);

/// What remains of one quota.
pub(crate) struct Allowance {
    setting: &'static str,
    limit: u64,
    tally: Arc<Tally>,
    advice: Advice,
}

impl Allowance {
    /// Uses `amount`, or nothing if that would exceed the limit.
    pub(crate) fn take(&self, amount: u64) -> Result<(), Failure> {
        let (amount, limit) = (signed(amount), signed(self.limit));
        let within = |used: i64| used.checked_add(amount).filter(|total| *total <= limit);
        let used = &self.tally.used;
        match used.try_update(Ordering::Relaxed, Ordering::Relaxed, within) {
            Ok(_) => {
                self.tally.unsaved.fetch_add(amount, Ordering::Relaxed);
                Ok(())
            }
            Err(_) => Err(self.exceeded()),
        }
    }

    /// Fails if the quota has been used up.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        match self.tally.used.load(Ordering::Relaxed) < signed(self.limit).max(1) {
            true => Ok(()),
            false => Err(self.exceeded()),
        }
    }

    /// Replaces an amount that was taken with the amount that was used, even beyond the limit.
    pub(crate) fn correct(&self, taken: u64, used: u64) {
        let difference = signed(used) - signed(taken);
        self.tally.used.fetch_add(difference, Ordering::Relaxed);
        self.tally.unsaved.fetch_add(difference, Ordering::Relaxed);
    }

    /// Sets `amount` aside if any of the quota is neither used nor set aside.
    pub(crate) fn hold(self, amount: u64) -> Result<Hold, Failure> {
        let Self { setting, limit, .. } = self;
        let remaining = signed(limit) - self.tally.used.load(Ordering::Relaxed);
        if remaining <= 0 {
            return Err(self.exceeded());
        }
        let before = self.tally.held.fetch_add(signed(amount), Ordering::Relaxed);
        let hold = Hold { allowance: self, amount };
        if before >= remaining {
            let message = format!(
                "open requests may use the rest of the quota `{setting}` of {limit}; retry when they have ended"
            );
            let kind = FailureKind::Policy { setting: setting.to_owned() };
            return Err(Failure::new(ErrorCode::ExceedRequestLimit, message, Retry::Never).with_kind(kind));
        }
        Ok(hold)
    }

    fn exceeded(&self) -> Failure {
        let Self { setting, limit, .. } = self;
        let (code, remedy) = match Period::of(setting) {
            Period::Minute => (ErrorCode::ExceedRatelimit, "retry in the next minute"),
            Period::Day => (ErrorCode::ExceedRequestLimit, "it resets at 00:00 UTC"),
            Period::Stored if *setting == names::ENV_RESULT_BYTES => (
                ErrorCode::ExceedRequestLimit,
                "call without an idempotency key, wait until stored results expire, or raise the quota",
            ),
            Period::Stored => (ErrorCode::ExceedRequestLimit, "delete data or raise the quota"),
        };
        let message = format!("the request exceeds the quota `{setting}` of {limit}; {remedy}");
        let message = self.advice.with_line(message, setting, UNLIMITED);
        Failure::new(code, message, Retry::Never).with_kind(FailureKind::Policy { setting: (*setting).to_owned() })
    }
}

/// A part of a quota that is set aside until this is dropped.
pub(crate) struct Hold {
    allowance: Allowance,
    amount: u64,
}

impl Hold {
    /// Charges what was used, even beyond the limit.
    pub(crate) fn settle(self, used: u64) {
        self.allowance.correct(0, used);
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let held = &self.allowance.tally.held;
        held.fetch_sub(signed(self.amount), Ordering::Relaxed);
    }
}

fn signed(amount: u64) -> i64 {
    i64::try_from(amount).unwrap_or(i64::MAX)
}

/// All tallies of a node.
pub(crate) struct Tallies {
    map: SharedMap,
    store: SystemStore,
    clock: Arc<dyn Clock>,
    brief: Cache<Key, Arc<Tally>>,
    daily: Cache<Key, Arc<Tally>>,
    /// The environments, with the day, whose earlier days this node has removed.
    pruned: Cache<(String, i64), ()>,
}

impl Tallies {
    pub(crate) fn new(map: SharedMap, store: SystemStore, clock: Arc<dyn Clock>) -> Self {
        // The default policy would not admit a new user's tally into a full cache.
        let cache = |life_ms: i64| {
            Cache::builder()
                .max_capacity(TALLIES_MAX)
                .eviction_policy(EvictionPolicy::lru())
                .time_to_live(Duration::from_millis(life_ms.unsigned_abs()))
                .build()
        };
        Self { map, store, clock, brief: cache(MINUTE_MS), daily: cache(DAY_MS), pruned: Cache::new(TALLIES_MAX) }
    }

    /// The allowances of `user`, if there is one, and of the environment. Quotas without a limit are left out.
    pub(crate) async fn allowances(
        &self,
        policy: &Policy,
        (env, user): (&str, Option<&str>),
        [user_setting, env_setting]: [&'static str; 2],
    ) -> Result<Vec<Allowance>, Failure> {
        let mut allowances = Vec::new();
        for (user, setting) in [(user, user_setting), (Some(""), env_setting)] {
            let (Some(user), Some(limit)) = (user, policy.limit(setting)) else {
                continue;
            };
            allowances.push(self.allowance(&self.key(env, user, setting), limit).await?);
        }
        Ok(allowances)
    }

    /// The key of a quota in the current period.
    pub(crate) fn key(&self, env: &str, user: &str, setting: &'static str) -> Key {
        Key {
            env: env.to_owned(),
            env_created_at_ms: self.map.env_created_at_ms(env),
            user: user.to_owned(),
            setting,
            period: self.clock.now_unix_ms() / Period::of(setting).length_ms(),
        }
    }

    pub(crate) async fn allowance(&self, key: &Key, limit: u64) -> Result<Allowance, Failure> {
        Ok(Allowance { setting: key.setting, limit, tally: self.tally(key).await?, advice: self.map.advice().clone() })
    }

    async fn tally(&self, key: &Key) -> Result<Arc<Tally>, Failure> {
        let period = Period::of(key.setting);
        let cache = match period {
            Period::Day => &self.daily,
            Period::Minute | Period::Stored => &self.brief,
        };
        let tally = cache.get_with_by_ref(key, Arc::default);
        if period != Period::Minute && !tally.loaded.initialized() {
            let load = || async {
                let used = match period {
                    Period::Day => usage::daily(&self.store, key).await?,
                    _ if key.setting == names::ENV_RESULT_BYTES => usage::results(&self.store, key).await?,
                    Period::Minute | Period::Stored => usage::stored(&self.store, key).await?,
                };
                tally.used.store(used, Ordering::Relaxed);
                Ok::<_, Failure>(())
            };
            Box::pin(tally.loaded.get_or_try_init(load)).await?;
        }
        Ok(tally)
    }

    /// Adds this node's daily usage to the cluster's totals, and learns those totals.
    /// Returns one of the errors, if any.
    pub(crate) async fn save(&self) -> Option<String> {
        let mut unsaved: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
        for (key, tally) in self.daily.iter() {
            let has_news = tally.unsaved.load(Ordering::Relaxed) != 0;
            if has_news && key.env_created_at_ms == self.map.env_created_at_ms(&key.env) {
                unsaved.entry(key.env.clone()).or_default().push((key, tally));
            }
        }
        let failed = &std::sync::OnceLock::new();
        let saves = futures::stream::iter(unsaved);
        saves
            .for_each_concurrent(CONCURRENT_SAVES, |(env, entries)| async move {
                if let Err(error) = self.save_environment(entries).await {
                    failed.get_or_init(|| format!("failed to save quota usage of {env}: {error}"));
                }
            })
            .await;
        failed.get().cloned()
    }

    async fn save_environment(&self, mut entries: Vec<Entry>) -> Result<(), Failure> {
        // Nodes that save at the same time then follow each other, instead of conflicting in every batch.
        entries.sort_by(|(one, _), (other, _)| one.cmp(other));
        let latest = entries.iter().max_by_key(|(key, _)| key.period);
        if let Some((latest, _)) = latest {
            let day = (latest.env.clone(), latest.period);
            if !self.pruned.contains_key(&day) {
                usage::prune(&self.store, latest).await?;
                self.pruned.insert(day, ());
            }
        }
        for batch in entries.chunks(TALLIES_PER_COMMIT) {
            self.save_batch(batch).await?;
        }
        Ok(())
    }

    async fn save_batch(&self, batch: &[Entry]) -> Result<(), Failure> {
        let amounts: Vec<(&Key, i64)> =
            batch.iter().map(|(key, tally)| (&**key, tally.unsaved.swap(0, Ordering::Relaxed))).collect();
        let totals = usage::add(&self.store, &amounts).await.inspect_err(|failure| {
            // If the outcome is unknown, counting too little is better than counting twice.
            if failure.retry != Retry::SameSequence {
                for ((_, tally), (_, amount)) in batch.iter().zip(&amounts) {
                    tally.unsaved.fetch_add(*amount, Ordering::Relaxed);
                }
            }
        })?;
        for ((_, tally), total) in batch.iter().zip(totals) {
            let total = total.saturating_add(tally.unsaved.load(Ordering::Relaxed));
            tally.used.fetch_max(total, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// Takes `amount` from all of `allowances`, or from none.
pub(crate) fn take_all(allowances: &[Allowance], amount: u64) -> Result<(), Failure> {
    for (taken, allowance) in allowances.iter().enumerate() {
        allowance.take(amount).inspect_err(|_| {
            correct_all(&allowances[..taken], amount, 0);
        })?;
    }
    Ok(())
}

/// Calls [`Allowance::correct`] on all of `allowances`.
pub(crate) fn correct_all(allowances: &[Allowance], taken: u64, used: u64) {
    for allowance in allowances {
        allowance.correct(taken, used);
    }
}
