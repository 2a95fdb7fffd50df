//! Counts verdicts and groups differences by kind.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::case::Case;
use super::difference::{Aspect, Difference};

/// Differences that are reduced for each kind. Later ones that resemble the kind are only counted.
const REDUCTIONS_PER_KIND: u64 = 3;
/// Differences that are reduced in one run, which bounds the duration of a run with many failures.
const REDUCTIONS_MAX: u64 = 500;

/// What minimal cases with the same cause have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    aspect: Aspect,
    /// The operation, the names of its arguments, and its operators.
    features: BTreeSet<String>,
}

impl Kind {
    fn of(difference: &Difference) -> Self {
        let aspect = difference.aspect.clone();
        let features = match aspect {
            // The message identifies the cause.
            Aspect::OnlyYunbaseRefuses(_) => BTreeSet::new(),
            _ => features(&difference.case),
        };
        Self { aspect, features }
    }
}

fn features(case: &Case) -> BTreeSet<String> {
    let mut features: BTreeSet<_> = case.0.keys().cloned().collect();
    features.retain(|name| !["op", "main", "other", "pipeline"].contains(&&**name));
    features.insert(case.op().to_owned());
    case.has(|name, _| {
        if name.starts_with('$') {
            features.insert(name.to_owned());
        }
        false
    });
    features
}

struct Group {
    count: u64,
    smallest: Difference,
}

#[derive(Default)]
pub(super) struct Report {
    same: u64,
    refused: u64,
    indexed: u64,
    explained: BTreeMap<&'static str, u64>,
    different: u64,
    reductions: u64,
    groups: BTreeMap<Kind, Group>,
}

impl Report {
    pub(super) fn cases(&self) -> u64 {
        self.same + self.explained.values().sum::<u64>() + self.different
    }

    pub(super) fn is_clean(&self) -> bool {
        self.different == 0
    }

    pub(super) fn add_same(&mut self, is_refused: bool, is_indexed: bool) {
        self.same += 1;
        self.refused += u64::from(is_refused);
        self.indexed += u64::from(is_indexed);
    }

    pub(super) fn add_explained(&mut self, reason: &'static str) {
        *self.explained.entry(reason).or_default() += 1;
    }

    pub(super) fn add_difference(&mut self, difference: Difference, reduce: impl FnOnce(Difference) -> Difference) {
        self.different += 1;
        let found = Kind::of(&difference);
        let known = self.groups.iter_mut().find(|(kind, group)| {
            group.count >= REDUCTIONS_PER_KIND
                && kind.aspect == found.aspect
                && kind.features.is_subset(&found.features)
        });
        if let Some((_, group)) = known {
            group.count += 1;
        } else if self.reductions < REDUCTIONS_MAX {
            self.reductions += 1;
            self.add_reduced(reduce(difference));
        }
    }

    fn add_reduced(&mut self, mut smallest: Difference) {
        let kind = Kind::of(&smallest);
        let mut count = 1;
        if let Some(group) = self.groups.remove(&kind) {
            count += group.count;
            if group.smallest.to_string().len() <= smallest.to_string().len() {
                smallest = group.smallest;
            }
        }
        self.groups.insert(kind, Group { count, smallest });
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} cases, {} with the same answer ({} through an index, {} refused by both)",
            self.cases(),
            self.same,
            self.indexed,
            self.refused
        )?;
        for (reason, count) in &self.explained {
            writeln!(f, "{count} explained: {reason}")?;
        }
        let grouped: u64 = self.groups.values().map(|group| group.count).sum();
        writeln!(
            f,
            "{} unexplained: {grouped} of {} kinds, and {} not reduced",
            self.different,
            self.groups.len(),
            self.different - grouped
        )?;
        for (Kind { aspect, features }, Group { count, smallest }) in self.groups.iter().rev() {
            let features: Vec<_> = features.iter().map(String::as_str).collect();
            let features = features.join(" ");
            write!(f, "\n{count} x {aspect:?} {features}\n{smallest}")?;
        }
        Ok(())
    }
}
