//! The ledger of wasted scans: how much work each missing index has cost this node, and who caused it.
//!
//! The app and single users have separate shares of the ledger, so invented queries cannot evict the app's entries.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use yunbase_base::cluster::map::ClusterMap;
use yunbase_docdb_core::advice::{Advice, BUILD_COST, Finding};
use yunbase_docdb_core::automatic::Status;
use yunbase_docdb_core::op::IndexField;

use crate::queries::{Ran, is_internal};

/// The requester that stands for all anonymous users and visitors, because anyone can become many of them.
pub const ANONYMOUS: u64 = 0;

/// A smaller collection is scanned in about a millisecond.
const DOCUMENTS_MIN: u64 = 1_000;
/// Long enough for the scans of a nightly timer to add up.
const HALF_LIFE: Duration = Duration::from_secs(7 * 86_400);
/// Entries of the app, and again of single users. Each takes at most a few KiB.
const ENTRIES_MAX: usize = 512;
/// Entries of one user.
const USER_ENTRIES_MAX: usize = 32;

/// The request that ran a scan.
pub struct Origin<'a> {
    /// Its environment.
    pub env: &'a str,
    /// Its request id.
    pub request_id: &'a str,
    /// A hash of the end user that it ran for.
    pub requester: Option<u64>,
    /// The form of its query.
    pub cause: &'a str,
}

/// The index that an entry is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// An index with these fields would have avoided the scans.
    Missing(Vec<IndexField>),
    /// The automatic index of this name fits the queries, but the planner did not take it.
    Unused(String),
}

/// An index whose queries have wasted more than its build costs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Demand {
    /// The environment.
    pub env: String,
    /// The collection's name at the last scan.
    pub collection: Arc<str>,
    collection_id: u64,
    /// The index.
    pub subject: Subject,
    /// The form of a query that needs it.
    pub cause: String,
    /// Who ran the queries.
    pub requesters: Requesters,
}

impl Demand {
    fn is_about(&self, env: &str, collection_id: u64, subject: &Subject) -> bool {
        self.collection_id == collection_id && self.subject == *subject && self.env == env
    }
}

/// Who ran the queries of an index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Requesters {
    /// One or two end users.
    Users(u64, Option<u64>),
    /// More users, the owner or a timer.
    App,
}

impl Requesters {
    fn of(requester: Option<u64>) -> Self {
        requester.map_or(Self::App, |user| Self::Users(user, None))
    }

    fn add(&mut self, requester: Option<u64>) {
        *self = match (*self, requester) {
            (Self::Users(first, _), Some(user)) if user == first => return,
            (Self::Users(first, second), Some(user)) if second.is_none_or(|one| one == user) => {
                Self::Users(first, Some(user))
            }
            _ => Self::App,
        };
    }

    /// The user whose limits apply, or `None` for the app.
    pub fn user(self) -> Option<u64> {
        match self {
            Self::Users(first, _) => Some(first),
            Self::App => None,
        }
    }
}

struct Entry {
    demand: Demand,
    /// The size of the collection at the last scan.
    documents: u64,
    /// Documents scanned in vain, decayed until `scanned_at`.
    wasted: f64,
    scanned_at: Instant,
}

impl Entry {
    fn wasted_at(&self, now: Instant) -> f64 {
        let age = now.saturating_duration_since(self.scanned_at);
        self.wasted * (-age.div_duration_f64(HALF_LIFE)).exp2()
    }

    /// The waste as a multiple of the build's cost.
    fn builds_at(&self, now: Instant) -> f64 {
        self.wasted_at(now) / (self.documents as f64 * BUILD_COST as f64)
    }
}

/// An index that was built for a user, and who has needed it since.
struct UserIndex {
    env: Arc<str>,
    collection: Arc<str>,
    name: String,
    requesters: Mutex<Requesters>,
}

impl UserIndex {
    fn is_in(&self, env: &str, collection: &str) -> bool {
        *self.env == *env && *self.collection == *collection
    }

    fn is(&self, index: &Status) -> bool {
        self.is_in(&index.env, &index.collection) && self.name == index.name
    }
}

/// The ledger of a node.
#[derive(Default)]
pub struct Waste {
    entries: Mutex<Vec<Entry>>,
    /// The creation time and the group of each environment. Collection ids are valid only while both stay the same.
    identities: Mutex<HashMap<String, (Option<i64>, u32)>>,
    /// Usually empty. Every indexed query reads it.
    user_indexes: ArcSwap<Vec<Arc<UserIndex>>>,
}

impl Waste {
    /// Records the findings of a request's last attempt. A scan that was cut off counts as one of the whole collection.
    pub fn add(&self, origin: &Origin<'_>, findings: &[Finding]) {
        self.add_at(origin, findings, Instant::now());
    }

    fn add_at(&self, origin: &Origin<'_>, findings: &[Finding], now: Instant) {
        for finding in findings {
            if finding.documents < DOCUMENTS_MIN || is_internal(origin.env, &finding.collection, origin.request_id) {
                continue;
            }
            match &finding.advice {
                Advice::Create(indexes) => {
                    for fields in indexes {
                        self.charge(origin, finding, Subject::Missing(fields.clone()), now);
                    }
                }
                Advice::Unused(name) => {
                    self.charge(origin, finding, Subject::Unused(name.clone()), now);
                }
                Advice::Building(name) => {
                    self.add_requester(origin.env, &finding.collection, name, || origin.requester);
                }
                Advice::Nothing => {}
            }
        }
    }

    fn charge(&self, origin: &Origin<'_>, finding: &Finding, subject: Subject, now: Instant) {
        let mut demand = Demand {
            env: origin.env.to_owned(),
            collection: finding.collection.clone(),
            collection_id: finding.collection_id,
            subject,
            cause: origin.cause.to_owned(),
            requesters: Requesters::of(origin.requester),
        };
        let mut wasted = match finding.is_cut_off {
            true => finding.wasted.max(finding.documents),
            false => finding.wasted,
        } as f64;
        let mut entries = self.entries.lock();
        if let Some(earlier) = take(&mut entries, &demand) {
            wasted += earlier.wasted_at(now);
            demand.requesters = earlier.demand.requesters;
            demand.requesters.add(origin.requester);
        }
        let user = demand.requesters.user();
        if user.is_some() {
            evict(&mut entries, USER_ENTRIES_MAX, now, |other| {
                other.requesters.user() == user && other.env == origin.env
            });
        }
        evict(&mut entries, ENTRIES_MAX, now, |other| other.requesters.user().is_some() == user.is_some());
        entries.push(Entry { demand, documents: finding.documents, wasted, scanned_at: now });
    }

    /// The indexes whose waste exceeds this node's share of a build. The app's come first, and then the longer ones, which can
    /// make their prefixes unnecessary.
    pub fn demands(&self, nodes: usize) -> Vec<Demand> {
        let entries = self.entries.lock();
        let mut demands: Vec<Demand> = entries
            .iter()
            .filter(|entry| entry.builds_at(entry.scanned_at) * nodes as f64 > 1.0)
            .map(|entry| entry.demand.clone())
            .collect();
        demands.sort_by_key(|demand| {
            let fields = match &demand.subject {
                Subject::Missing(fields) => fields.len(),
                Subject::Unused(_) => 0,
            };
            let is_of_user = demand.requesters != Requesters::App;
            (is_of_user, std::cmp::Reverse(fields))
        });
        demands
    }

    /// Clears the waste of a demand that was granted or refused. Its users are remembered, so that others can make it the app's.
    pub fn settle(&self, demand: &Demand) {
        let mut entries = self.entries.lock();
        if let Some(mut entry) = take(&mut entries, demand)
            && demand.requesters != Requesters::App
        {
            // One that has meanwhile become the app's must be decided again.
            if entry.demand.requesters != Requesters::App {
                entry.wasted = 0.0;
            }
            entries.push(entry);
        }
    }

    /// Tracks who needs those of `indexes` that were built for a user, and forgets all others.
    pub fn track(&self, indexes: &[Status]) {
        let known = self.user_indexes.load();
        let of_users = indexes.iter().filter(|index| index.requester.is_some());
        let tracked = of_users.map(|index| match known.iter().find(|one| one.is(index)) {
            Some(known) => known.clone(),
            None => Arc::new(UserIndex {
                env: index.env.clone(),
                collection: index.collection.clone(),
                name: index.name.clone(),
                requesters: Mutex::new(Requesters::of(index.requester)),
            }),
        });
        self.user_indexes.store(Arc::new(tracked.collect()));
    }

    /// Records who ran a query, if it read a tracked index. Only then is `requester` called.
    pub fn add_use(&self, ran: &Ran<'_>, collection: &str, requester: impl FnOnce() -> Option<u64>) {
        if let Some(index) = ran.examined.index
            && self.user_indexes.load().iter().any(|one| one.is_in(ran.env, collection))
            && !is_internal(ran.env, collection, ran.request_id)
            && let Some(name) = ran.database.index_name(ran.env, collection, index)
        {
            self.add_requester(ran.env, collection, &name, requester);
        }
    }

    fn add_requester(&self, env: &str, collection: &str, name: &str, requester: impl FnOnce() -> Option<u64>) {
        let tracked = self.user_indexes.load();
        let mut tracked = tracked.iter();
        if let Some(index) = tracked.find(|one| one.is_in(env, collection) && one.name == name) {
            let requester = requester();
            index.requesters.lock().add(requester);
        }
    }

    /// Whether a tracked index has turned out to be the app's.
    pub fn is_needed_by_app(&self, index: &Status) -> bool {
        let tracked = self.user_indexes.load();
        tracked.iter().any(|one| one.is(index) && *one.requesters.lock() == Requesters::App)
    }

    /// Forgets the environments that were deleted, replaced or moved.
    pub(crate) fn follow(&self, map: &ClusterMap) {
        let current = map.environments.iter().map(|(env, group)| {
            let created_ms = map.environments_made_at_ms.get(env).copied();
            (env.clone(), (created_ms, group.0))
        });
        let mut identities = self.identities.lock();
        let earlier = std::mem::replace(&mut *identities, current.collect());
        self.entries.lock().retain(|entry| {
            let env = &entry.demand.env;
            identities.get(env).is_some_and(|now| earlier.get(env).is_none_or(|then| then == now))
        });
    }
}

fn take(entries: &mut Vec<Entry>, demand: &Demand) -> Option<Entry> {
    let is_same = |entry: &Entry| entry.demand.is_about(&demand.env, demand.collection_id, &demand.subject);
    let at = entries.iter().position(is_same)?;
    Some(entries.swap_remove(at))
}

/// Makes room for one entry in a share of the ledger. The environment with the most entries loses its least wasteful one.
fn evict(entries: &mut Vec<Entry>, limit: usize, now: Instant, is_in_share: impl Fn(&Demand) -> bool) {
    let share = || entries.iter().enumerate().filter(|(_, entry)| is_in_share(&entry.demand));
    if share().count() < limit {
        return;
    }
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for (_, entry) in share() {
        *counts.entry(&entry.demand.env).or_default() += 1;
    }
    let largest = counts.into_iter().max_by_key(|(_, count)| *count);
    let least = share()
        .filter(|(_, entry)| largest.is_some_and(|(env, _)| entry.demand.env == env))
        .map(|(at, entry)| (at, entry.builds_at(now)))
        .min_by(|a, b| a.1.total_cmp(&b.1));
    if let Some((at, _)) = least {
        entries.swap_remove(at);
    }
}

#[cfg(test)]
mod tests;
