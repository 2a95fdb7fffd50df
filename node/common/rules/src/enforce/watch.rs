//! The decision of a read rule for a watch, with the inputs that can change it: the documents of `get()`, and `now`.
//!
//! A rule such as `doc.until > now` narrows as time passes, so no query includes it for long. The query of a watch must
//! therefore include such conditions only as they were when the watch was opened.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bson::{Bson, DateTime, RawBsonRef, RawDocument, RawDocumentBuf};
use yunbase_base::call::{EndUser, Failure};

use super::{Collections, Judge, Principal, facts_of, to_raw};
use crate::access::{Action, Rules};
use crate::ast::{Expr, Kind, Span, Step};
use crate::condition::{Check, Condition};
use crate::fold::{Data, DocumentKey, Fetched, Folder, Scope, Stop, Subject, Value, at};

/// How long a decision lasts if its rule has `now` outside a comparison, as in a list.
const OPAQUE_TIME_LIFE_MS: i64 = 1000;

/// Who watches what, under which rules.
#[derive(Debug)]
pub struct Watcher {
    /// The end user.
    pub user: Arc<EndUser>,
    /// The watched collection.
    pub collection: String,
    /// Its rules.
    pub rules: Arc<Rules>,
    /// Whether the rules may be the default ones, which a change of the policy closes without a change of the collection.
    pub may_be_default: bool,
    /// The query, with its placeholders filled in.
    pub filter: RawDocumentBuf,
    /// When the watch was first opened.
    pub opened_ms: i64,
}

/// What a watcher may read, and what that depends on.
#[derive(Debug, Clone)]
pub struct Decision {
    watcher: Arc<Watcher>,
    condition: Condition,
    /// The comparisons of `now` with a path of the watched documents.
    timed: Vec<(Span, String)>,
    /// The documents that `get()` has read or found missing.
    pub documents: Vec<DocumentKey>,
    /// The top-level fields that the rule reads of them. The empty name means all fields.
    pub fields: BTreeSet<String>,
    /// From this time on, the same documents may give another decision.
    pub until_ms: Option<i64>,
}

impl Decision {
    /// Decides at `now_ms`, or refuses.
    pub async fn new(watcher: Watcher, now_ms: i64, documents: &dyn Collections) -> Result<Self, Failure> {
        Self::after(&Condition::Always, &Arc::new(watcher), now_ms, documents).await
    }

    /// Decides again at `now_ms`, or refuses.
    pub async fn renew(&self, now_ms: i64, documents: &dyn Collections) -> Result<Self, Failure> {
        Self::after(&self.condition, &self.watcher, now_ms, documents).await
    }

    async fn after(
        earlier: &Condition,
        watcher: &Arc<Watcher>,
        now_ms: i64,
        documents: &dyn Collections,
    ) -> Result<Self, Failure> {
        let user = &*watcher.user;
        let mut judge = Judge {
            collection: watcher.collection.clone(),
            asker: Principal { user, now_ms },
            rules: &watcher.rules,
            documents,
            fetched: Fetched::new(),
            stored: None,
        };
        let mut query = facts_of(&watcher.filter)?;
        let fixes_id = query.fixes_id();
        // The document that supplied the path of a `get()` may have been removed since.
        add_equalities(earlier, &mut query.fixed);
        let (condition, source) = judge.condition(Action::Read, &query, Data::Nothing).await?;
        let mut decision = Self {
            watcher: watcher.clone(),
            condition,
            timed: Vec::new(),
            documents: judge.fetched.keys().cloned().collect(),
            fields: BTreeSet::new(),
            until_ms: None,
        };
        let Some(source) = source else {
            return Ok(decision);
        };
        if decision.condition == Condition::Never {
            return Err(judge.refused(Action::Read.as_str(), source));
        }
        add_equalities(&decision.condition, &mut query.fixed);
        let scope =
            Scope { user, now_ms, data: Data::Nothing, subject: Subject::Fixed(&query.fixed), fetched: &judge.fetched };
        decision.add_inputs(&source.root, &scope);
        if !fixes_id && query.facts.imply(&decision.condition).is_err() {
            judge.demand(&query, &decision.at(watcher.opened_ms), source)?;
        }
        Ok(decision)
    }

    fn add_inputs(&mut self, expr: &Expr, scope: &Scope<'_>) {
        let mut children = expr.children();
        match &expr.kind {
            Kind::Now => self.end_at(Some(scope.now_ms + OPAQUE_TIME_LIFE_MS)),
            Kind::Get { field, .. } => {
                self.fields.insert(field.get(..1).and_then(Step::dotted).unwrap_or_default());
            }
            Kind::Compare(_, left, right) if left.kind == Kind::Now || right.kind == Kind::Now => {
                children.retain(|child| child.kind != Kind::Now);
                match children.first().map(|other| Folder::new(scope).value(other)) {
                    Some(Ok(Value::Known(value))) => self.end_at(crossing(&value, scope.now_ms)),
                    Some(Ok(Value::Field(path))) => self.timed.push((expr.span, path)),
                    // The query lists several documents for a `get()`, each with its own time.
                    Some(Err(Stop::Unfixed(_))) => self.end_at(Some(scope.now_ms + OPAQUE_TIME_LIFE_MS)),
                    // The comparison is constant, or the evaluation did not reach it.
                    _ => {}
                }
            }
            _ => {}
        }
        for child in children {
            self.add_inputs(child, scope);
        }
    }

    fn end_at(&mut self, time_ms: Option<i64>) {
        self.until_ms = self.until_ms.into_iter().chain(time_ms).min();
    }

    /// Whether only other rules could change it.
    pub fn is_constant(&self) -> bool {
        self.documents.is_empty() && self.until_ms.is_none() && !self.is_timed() && !self.depends_on_policy()
    }

    /// Whether it lapses when the policy closes the collections without rules.
    pub fn depends_on_policy(&self) -> bool {
        self.watcher.may_be_default
    }

    /// Whether [`Self::restriction`] depends on the time.
    pub fn is_timed(&self) -> bool {
        !self.timed.is_empty() && self.at(0) != self.at(1)
    }

    /// The filter for the documents that are readable at `time_ms`.
    pub fn restriction(&self, time_ms: i64) -> Result<RawDocumentBuf, Failure> {
        to_raw(&self.at(time_ms).to_filter())
    }

    /// The first time after `time_ms` at which `document` may stop being readable.
    pub fn expiry_of(&self, document: &RawDocument, time_ms: i64) -> Option<i64> {
        let times =
            self.timed.iter().filter_map(|(_, path)| match at(RawBsonRef::Document(document), path.split('.')) {
                Value::Known(value) => crossing(&value, time_ms),
                _ => None,
            });
        times.min()
    }

    fn at(&self, time_ms: i64) -> Condition {
        let mut condition = self.condition.clone();
        self.set_time(&mut condition, time_ms);
        condition
    }

    fn set_time(&self, condition: &mut Condition, time_ms: i64) {
        match condition {
            Condition::All(parts) | Condition::Any(parts) => {
                for part in parts {
                    self.set_time(part, time_ms);
                }
            }
            Condition::Not(inner) => self.set_time(inner, time_ms),
            Condition::Test(test) if self.timed.iter().any(|(span, _)| *span == test.span) => {
                if let Check::Equal(now) | Check::Order(_, now) = &mut test.check {
                    *now = match now {
                        Bson::DateTime(_) => DateTime::from_millis(time_ms).into(),
                        _ => time_ms.into(),
                    };
                }
            }
            _ => {}
        }
    }
}

/// Adds the values that every match of `condition` has.
fn add_equalities(condition: &Condition, fixed: &mut BTreeMap<String, Bson>) {
    match condition {
        Condition::All(parts) => parts.iter().for_each(|part| add_equalities(part, fixed)),
        Condition::Test(test) => {
            if let Check::Equal(value) = &test.check {
                let entry = fixed.entry(test.path.clone());
                entry.or_insert_with(|| value.clone());
            }
        }
        _ => {}
    }
}

/// The first time after `time_ms` at which a comparison of `now` with `value` may change.
fn crossing(value: &Bson, time_ms: i64) -> Option<i64> {
    let value_ms = match *value {
        Bson::DateTime(date) => date.timestamp_millis(),
        Bson::Int64(number) => number,
        Bson::Int32(number) => number.into(),
        Bson::Double(number) => number as i64,
        _ => return None,
    };
    let times = [value_ms, value_ms.saturating_add(1)];
    times.into_iter().find(|time| *time > time_ms)
}
