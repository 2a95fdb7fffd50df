//! An index of the documents that permits depend on, so that a change costs one lookup however many watches there are.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use yunbase_docdb_core::change_log::{Change, ChangeKind};

use super::Permit;

/// By environment, collection and `_id`. A permit has an entry for each `get()` of its rule.
#[derive(Default)]
pub(crate) struct Inputs(HashMap<String, HashMap<String, HashMap<String, Dependents>>>);

#[derive(Default)]
struct Dependents {
    /// The fields that any of them reads.
    fields: BTreeSet<String>,
    /// The number of each one's query, and its flag.
    permits: Vec<(u64, Weak<AtomicBool>)>,
}

impl Inputs {
    /// Adds the latest decision of `permit`, whose query has `number`, unless it is present.
    pub(crate) fn add(&mut self, env: &str, number: u64, permit: &mut Permit) {
        if std::mem::replace(&mut permit.is_indexed, true) {
            return;
        }
        for key in &permit.decision.documents {
            let collections = self.0.entry(env.to_owned()).or_default();
            let documents = collections.entry(key.collection.clone()).or_default();
            let Dependents { fields, permits } = documents.entry(key.id.clone()).or_default();
            fields.extend(permit.decision.fields.iter().cloned());
            permits.push((number, Arc::downgrade(&permit.is_stale)));
        }
    }

    /// Marks the permits that `change` may affect as stale, and adds the numbers of their queries to `touched`.
    pub(crate) fn invalidate(&mut self, change: &Change, touched: &mut Vec<u64>) {
        // A definition changes no document, and new rules have a change of their own.
        let Some(collections) = self.0.get_mut(&change.env).filter(|_| change.kind != ChangeKind::Define) else {
            return;
        };
        let mut affected = Vec::new();
        if change.kind.is_of_collection() {
            let new_name = change.after.as_ref().and_then(|after| after.get_str("to").ok());
            for name in new_name.into_iter().chain([change.collection.as_str()]) {
                affected.extend(collections.remove(name).unwrap_or_default().into_values());
            }
        } else if let Some(documents) = collections.get_mut(&change.collection)
            && let Some(id) = change.id().and_then(|id| id.as_str())
            && documents.get(id).is_some_and(|read| read.differs(change))
        {
            affected.extend(documents.remove(id));
        }
        for (number, is_stale) in affected.into_iter().flat_map(|read| read.permits) {
            if let Some(is_stale) = is_stale.upgrade() {
                is_stale.store(true, Ordering::Relaxed);
                touched.push(number);
            }
        }
    }

    /// Removes the entries of closed watches and replaced decisions.
    pub(crate) fn sweep(&mut self) {
        self.0.retain(|_, collections| {
            collections.retain(|_, documents| {
                documents.retain(|_, Dependents { permits, .. }| {
                    permits.retain(|(_, is_stale)| is_stale.strong_count() > 0);
                    !permits.is_empty()
                });
                !documents.is_empty()
            });
            !collections.is_empty()
        });
    }
}

impl Dependents {
    fn differs(&self, change: &Change) -> bool {
        let (Some(before), Some(after)) = (&change.before, &change.after) else {
            return true;
        };
        let mut fields = self.fields.iter();
        fields.any(|name| name.is_empty() || before.get(name).ok() != after.get(name).ok())
    }
}
