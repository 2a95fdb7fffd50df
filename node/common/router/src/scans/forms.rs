//! The forms of query that have recently been long. A form ignores values, so this only predicts: it never decides an answer.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{RawBsonRef, RawDocument};
use parking_lot::Mutex;
use yunbase_docdb_core::advice::Finding;
use yunbase_docdb_core::op::Op;
use yunbase_insight::traces::scans::Hint;

/// Beyond this, all are forgotten, which costs each form one attempt in the medium tier.
const FORMS_MAX: usize = 1024;
/// A form is forgotten this long after its last long scan.
const LIFE: Duration = Duration::from_secs(10);
/// The elements of a query that count. Forms are computed on request threads.
const ELEMENTS_MAX: usize = 48;

/// A hash of a query without its values.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Form(pub(super) u64);

impl Form {
    pub(super) fn of(env: &str, op: &Op) -> Self {
        let (mut hasher, mut left) = (DefaultHasher::new(), ELEMENTS_MAX);
        (env, op.collection()).hash(&mut hasher);
        hash_op(op, &mut hasher, &mut left);
        Self(hasher.finish())
    }
}

fn hash_op(op: &Op, hasher: &mut DefaultHasher, left: &mut usize) {
    std::mem::discriminant(op).hash(hasher);
    match op {
        Op::Find { find, .. } => {
            let wanted = find.limit.map(|limit| limit.saturating_add(find.skip));
            wanted.map(u64::leading_zeros).hash(hasher);
            hash_names(&find.sort, hasher, left);
            hash_names(&find.filter, hasher, left);
        }
        Op::Count { filter, .. } | Op::Remove { filter, .. } => hash_names(filter, hasher, left),
        Op::Update { update, .. } => hash_names(&update.filter, hasher, left),
        Op::Aggregate { pipeline, .. } => {
            for stage in pipeline.iter().take(ELEMENTS_MAX) {
                hash_names(stage, hasher, left);
            }
        }
        Op::Guarded { op, .. }
        | Op::GuardedJoin { op, .. }
        | Op::Positioned(op)
        | Op::Explain(op)
        | Op::WithoutTriggers(op) => {
            hash_op(op, hasher, left);
        }
        Op::Rehearse(rehearsal) => hash_op(&rehearsal.write, hasher, left),
        _ => {}
    }
}

fn hash_names(document: &RawDocument, hasher: &mut DefaultHasher, left: &mut usize) {
    for (name, value) in document.iter().flatten() {
        if *left == 0 {
            return;
        }
        *left -= 1;
        (name.as_str(), value.as_regex().is_some()).hash(hasher);
        match value {
            RawBsonRef::Document(inner) => hash_names(inner, hasher, left),
            RawBsonRef::Array(items) => {
                let documents = items.into_iter().map_while(|item| item.ok()?.as_document());
                for inner in documents.take(*left) {
                    hash_names(inner, hasher, left);
                }
            }
            _ => {}
        }
    }
}

/// What is known about a long form.
#[derive(Clone, Default)]
pub(super) struct Long {
    /// It ran on for long after its limit, so it would block the other tiers.
    pub(super) overruns: bool,
    /// The longest that a scan has run without finishing, since one last finished.
    pub(super) unfinished_after: Duration,
    /// A brief attempt may end before the stage that scans.
    pub(super) hint: Option<Hint>,
    /// Those of the attempt that found it long, for the same reason.
    pub(super) findings: Arc<[Finding]>,
}

impl Long {
    /// Whether a scan that begins now has clearly more time than those that did not finish.
    pub(super) fn may_finish_by(&self, due: Instant) -> bool {
        Instant::now() + self.unfinished_after * 5 / 4 <= due
    }
}

#[derive(Default)]
pub(super) struct Forms(Mutex<HashMap<Form, (Long, Instant)>>);

impl Forms {
    pub(super) fn get(&self, form: Form) -> Option<Long> {
        let forms = self.0.lock();
        let (long, seen) = forms.get(&form)?;
        (seen.elapsed() < LIFE).then(|| long.clone())
    }

    /// Records that a scan of `form` was long.
    pub(super) fn note(&self, form: Form, change: impl FnOnce(&mut Long)) {
        let mut forms = self.0.lock();
        let known = forms.remove(&form).filter(|(_, seen)| seen.elapsed() < LIFE);
        let mut long = known.map(|(long, _)| long).unwrap_or_default();
        change(&mut long);
        if forms.len() >= FORMS_MAX {
            forms.clear();
        }
        forms.insert(form, (long, Instant::now()));
    }

    pub(super) fn forget(&self, form: Form) {
        self.0.lock().remove(&form);
    }
}
