//! Decides what taking back some changes of one collection does to a notice. It does no I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use yunbase_docdb_core::history::{Kind, ReversedChange, ReversedDocument, Write};
use yunbase_docdb_core::value::path::overlaps;

use super::deliveries::Delivery;

/// Why a notice would be right neither as accepted nor if it were delivered again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obstacle {
    Split,
    Missed,
    Returns,
    Unknown,
    Running,
}

impl Obstacle {
    pub(super) fn problem(self) -> &'static str {
        match self {
            Self::Split => {
                "would lose only a part of what their functions and triggers wrote, so a payment would be lost or credited twice"
            }
            Self::Missed => {
                "were accepted while their orders were changed or removed, or other documents that their functions looked for, and would keep their writes, so a payment would be lost or credited twice"
            }
            Self::Returns => {
                "would get back the writes that an undo has taken from them, which only `yunbase wechat notices --retry undone` may repeat"
            }
            Self::Running => {
                "may have triggers that are running or waiting, and would run again; retry when they have ended"
            }
            Self::Unknown => "may have written both to this collection and to others, which the history does not show",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Unaffected,
    /// None of its writes would remain, and it must be delivered again.
    Undone,
    Partly(Obstacle),
}

/// The ids of the notices that going back affects.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) undone: BTreeSet<String>,
    /// Accepted ones that are a reason to refuse.
    pub(super) partly: BTreeMap<String, Obstacle>,
    /// The same of those that are being delivered. They refuse nothing, because a function may fail for days.
    pub(super) unfinished: BTreeSet<String>,
}

impl Findings {
    pub(super) fn add(&mut self, delivery: &Delivery, verdict: Verdict) {
        let id = || delivery.id.clone();
        match verdict {
            Verdict::Unaffected => {}
            Verdict::Undone => self.undone.extend([id()]),
            Verdict::Partly(_) if delivery.accepted_at_ms.is_none() => self.unfinished.extend([id()]),
            Verdict::Partly(obstacle) => self.partly.extend([(id(), obstacle)]),
        }
    }
}

/// What a step does beyond the changes of its documents.
#[derive(Clone, Copy)]
pub(super) struct Reach<'a> {
    pub(super) collection: &'a str,
    /// Whether another step takes back a write in that collection.
    pub(super) is_selected: &'a (dyn Fn(&Write) -> bool + Sync),
    /// If later writes are overwritten: the fields that are exempt as counters.
    pub(super) overwrites_except: Option<&'a [String]>,
}

/// Some documents that go back.
pub(super) struct Step<'a> {
    reach: Reach<'a>,
    by_id: HashMap<&'a [u8], &'a ReversedDocument>,
    by_word: HashMap<u64, Vec<&'a ReversedDocument>>,
    operations: BTreeSet<u64>,
    /// The origins of the changes that functions made, by their time.
    of_functions: BTreeMap<i64, BTreeSet<&'a str>>,
}

/// Whether two fields share a value. The empty name stands for the whole document.
fn meet(one: &str, other: &str) -> bool {
    one.is_empty() || other.is_empty() || overlaps(one, other)
}

/// Whether `change` can have kept a request from matching its document.
fn hides(change: &ReversedChange) -> bool {
    change.kind != Kind::Insert && !change.fields.is_empty()
}

impl<'a> Step<'a> {
    pub(super) fn collection(&self) -> &'a str {
        self.reach.collection
    }

    pub(super) fn new(reach: Reach<'a>, documents: &'a [ReversedDocument]) -> Self {
        let mut by_word: HashMap<u64, Vec<_>> = HashMap::new();
        for document in documents {
            for word in &document.words {
                by_word.entry(*word).or_default().push(document);
            }
        }
        let changes = || documents.iter().flat_map(|document| &document.changes);
        let mut of_functions: BTreeMap<i64, BTreeSet<&str>> = BTreeMap::new();
        for change in changes().filter(|change| change.origin.starts_with("function:")) {
            of_functions.entry(change.at_ms).or_default().insert(&change.origin);
        }
        Self {
            reach,
            by_id: documents.iter().map(|document| (&document.id[..], document)).collect(),
            by_word,
            operations: changes().map(|change| change.operation).collect(),
            of_functions,
        }
    }

    /// The time of the first change that can have kept a request from matching.
    pub(super) fn hides_from_ms(&self) -> Option<i64> {
        let changes = self.by_id.values().flat_map(|document| &document.changes);
        changes.filter(|change| hides(change)).map(|change| change.at_ms).min()
    }

    /// Whether [`Self::verdict`] needs the writes of `delivery`. Most mistakes are an operator's, and concern no notice.
    pub(super) fn may_concern(&self, delivery: &Delivery) -> bool {
        self.reach.overwrites_except.is_some()
            || self.of_functions.range(delivery.received_at_ms..).next().is_some()
            || !delivery.undone_by.is_empty()
            || delivery.missed_ms.is_some()
            || delivery.keys.iter().any(|key| self.by_word.contains_key(key))
    }

    fn document_of(&self, write: &Write) -> Option<&'a ReversedDocument> {
        self.by_id.get(&write.id[..]).copied().filter(|_| write.collection == self.reach.collection)
    }

    fn reversal_of(&self, write: &Write) -> Option<&'a ReversedChange> {
        self.document_of(write)?.changes.iter().find(|change| change.number == write.number)
    }

    fn is_overwritten(&self, write: &Write) -> bool {
        let (Some(counters), Some(document)) = (self.reach.overwrites_except, self.document_of(write)) else {
            return false;
        };
        let earlier = document.changes.iter().filter(|change| change.number < write.number);
        let mut fields = earlier.flat_map(|change| &change.fields).filter(|field| !counters.contains(field));
        fields.any(|field| write.fields.iter().any(|own| meet(own, field)))
    }

    fn is_wholly_lost(&self, write: &Write) -> bool {
        match self.reversal_of(write) {
            Some(change) => change.fields.len() == write.fields.len(),
            None => write.collection == self.reach.collection && (self.reach.is_selected)(write),
        }
    }

    /// Whether `document` was changed or removed until `until_ms`, and is not among `writes`.
    fn was_hidden(&self, document: &ReversedDocument, writes: &[Write], until_ms: i64) -> bool {
        document.changes.iter().any(|change| hides(change) && change.at_ms <= until_ms)
            && !writes.iter().any(|write| write.collection == self.reach.collection && write.id == document.id)
    }

    /// Whether a document that has `key` was hidden from the delivery.
    fn has_hidden(&self, delivery: &Delivery, writes: &[Write], key: u64) -> bool {
        let until_ms = delivery.accepted_at_ms.unwrap_or(i64::MAX);
        self.by_word.get(&key).into_iter().flatten().any(|document| self.was_hidden(document, writes, until_ms))
    }

    /// Whether `write` followed a change of another field of the order. It may have set that field to the value that the change had
    /// given it, as after a mistake that marked all orders as paid. The history does not show that, and reports no conflict.
    fn may_confirm_change(&self, delivery: &Delivery, write: &Write) -> bool {
        let order = self.document_of(write).filter(|document| document.words.contains(&delivery.number));
        let changes = order.into_iter().flat_map(|order| &order.changes);
        let earlier = changes.filter(|change| hides(change) && change.number < write.number);
        let mut fields = earlier.flat_map(|change| &change.fields);
        !write.fields.is_empty() && fields.any(|field| !write.fields.iter().any(|own| meet(own, field)))
    }

    /// Whether the delivery may have acted otherwise without the changes. A request that matched nothing may have meant any document.
    fn is_missed(&self, delivery: &Delivery, writes: &[Write]) -> bool {
        let is_any_hidden = |until_ms: i64| self.by_id.values().any(|one| self.was_hidden(one, writes, until_ms));
        // A call records its misses only when it ends.
        let is_unrecorded = delivery.accepted_at_ms.is_none();
        delivery.missed_ms.is_some_and(is_any_hidden)
            || self.has_hidden(delivery, writes, delivery.number)
            || writes.iter().any(|write| self.may_confirm_change(delivery, write))
            || (is_unrecorded && delivery.keys.iter().any(|key| self.has_hidden(delivery, writes, *key)))
    }

    pub(super) fn verdict(&self, delivery: &Delivery) -> Verdict {
        if delivery.undone_by.iter().any(|undo| self.operations.contains(undo)) {
            return Verdict::Partly(Obstacle::Returns);
        }
        let writes = delivery.trace.as_ref().map_or(&[][..], |trace| &trace.writes);
        let live = || writes.iter().filter(|write| !write.fields.is_empty());
        let is_touched = live().any(|write| self.reversal_of(write).is_some() || self.is_overwritten(write));
        // It stays held until an operator has inspected it, or has undone its writes.
        if delivery.is_interrupted && !is_touched {
            return Verdict::Unaffected;
        }
        let is_missed = self.is_missed(delivery, writes);
        let remains = live().any(|write| !self.is_wholly_lost(write));
        if remains && is_touched {
            return Verdict::Partly(Obstacle::Split);
        }
        if remains && is_missed {
            return Verdict::Partly(Obstacle::Missed);
        }
        let is_affected = is_touched || is_missed;
        let period = delivery.received_at_ms..=delivery.accepted_at_ms.unwrap_or(i64::MAX).max(delivery.received_at_ms);
        let mut meanwhile = self.of_functions.range(period).map(|(_, origins)| origins);
        if !delivery.is_known {
            let mut changes = self.by_id.values().flat_map(|document| &document.changes);
            let may_overwrite = self.reach.overwrites_except.is_some()
                && changes.any(|change| delivery.accepted_at_ms.is_none_or(|ms| change.at_ms <= ms));
            return match is_affected || may_overwrite || meanwhile.next().is_some() {
                true => Verdict::Partly(Obstacle::Unknown),
                false => Verdict::Unaffected,
            };
        }
        if !writes.is_empty() {
            return if is_affected { Verdict::Undone } else { Verdict::Unaffected };
        }
        // An HTTP function has one key for all its requests, so its writes have no cause.
        if meanwhile.any(|origins| origins.contains(&*delivery.origin)) {
            return Verdict::Partly(Obstacle::Unknown);
        }
        // Repeating a call that wrote nothing is safe, so any value that could have led it to a document suffices.
        match is_missed || delivery.keys.iter().any(|key| self.has_hidden(delivery, writes, *key)) {
            true => Verdict::Undone,
            false => Verdict::Unaffected,
        }
    }
}

#[cfg(test)]
mod tests;
