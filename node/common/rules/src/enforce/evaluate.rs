//! Evaluates one rule for a request, and supplies what the evaluation asks for: the documents of `get()`, and the fields
//! that name them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bson::{Bson, Document, RawBsonRef, RawDocument, RawDocumentBuf};
use yunbase_base::call::Failure;
use yunbase_docdb_core::op::UpdateOp;
use yunbase_docdb_core::update::{Update, UpdateContext};

use super::{Judge, Known, Query, nest};
use crate::ast::Expression;
use crate::condition::Condition;
use crate::fold::{Data, Scope, Stop, Subject, Value, at, fold};
use crate::limits::{IMPLICATION_CASES_MAX, REQUEST_GETS_MAX};
use crate::owner::OWNER;
use crate::refusal::denied_by_rules;

impl Judge<'_> {
    /// The condition that remains of `expression`, the rule named `rule`.
    ///
    /// A query may list several values of a field that the rule needs. Each gives a case whose condition demands that value.
    pub(super) async fn evaluate(
        &mut self,
        rule: &str,
        expression: &Expression,
        known: Known<'_>,
        data: Data<'_>,
    ) -> Result<Condition, Failure> {
        let collection = self.collection.clone();
        let refusal = |reason: String| {
            denied_by_rules(&collection, format!("rule `{rule}` of collection '{collection}' {reason}"))
        };
        let mut cases = vec![match known {
            Known::Query(query) => Cow::Borrowed(&query.fixed),
            Known::Written(..) | Known::Document(_) => Cow::Owned(BTreeMap::new()),
        }];
        let mut conditions = Vec::new();
        while let Some(fixed) = cases.pop() {
            let subject = match known {
                Known::Query(_) | Known::Written(..) => Subject::Fixed(&fixed),
                Known::Document(document) => Subject::Document(document),
            };
            let scope =
                Scope { user: self.asker.user, now_ms: self.asker.now_ms, data, subject, fetched: &self.fetched };
            match fold(expression, &scope) {
                Ok(condition) => conditions.push(condition),
                Err(Stop::Fetch(key)) => {
                    if self.fetched.len() >= REQUEST_GETS_MAX {
                        let reason = format!("reads more than {REQUEST_GETS_MAX} documents for this request");
                        return Err(refusal(format!("{reason}; split the request")));
                    }
                    let found = self.documents.document(&key.collection, &Bson::String(key.id.clone())).await?;
                    self.fetched.insert(key, found);
                    cases.push(fixed);
                }
                Err(Stop::Unfixed(path)) => {
                    let values = match known {
                        Known::Query(query) => self.values_of(&path, query).await?,
                        Known::Written(query, update) => self.values_after(&path, query, update, data).await?,
                        Known::Document(_) => None,
                    };
                    let room = IMPLICATION_CASES_MAX.saturating_sub(cases.len() + conditions.len());
                    let Some(values) = values.filter(|values| values.len() <= room) else {
                        return Err(refusal(format!(
                            "reads a document identified by `doc.{path}`; the query must have an equality condition on that field"
                        )));
                    };
                    for value in values {
                        let mut case = fixed.clone();
                        case.to_mut().insert(path.clone(), value);
                        cases.push(case);
                    }
                }
                Err(Stop::Senseless(reason) | Stop::Unclear(reason)) => {
                    return Err(refusal(format!("cannot be evaluated for this request: {reason}")));
                }
            }
        }
        Ok(Condition::any(conditions))
    }

    /// The values that the matches of `query` can have at `path`. A query for one `_id` has that of its document now.
    async fn values_of(&mut self, path: &str, query: &Query) -> Result<Option<Vec<Bson>>, Failure> {
        let Some(id) = query.fixed.get("_id").filter(|_| !query.fixed.contains_key(path)) else {
            return Ok(query.facts.values_of(path));
        };
        if self.stored.is_none() {
            self.stored = Some(self.documents.document(&self.collection, id).await?);
        }
        let stored = self.stored.iter().flatten().next();
        Ok(Some(vec![stored.map_or(Bson::Null, |stored| value_at(stored, path))]))
    }

    /// The values at `path` once `update` has been applied. The condition demands them of the real result, so a wrong prediction
    /// can only refuse the update.
    async fn values_after(
        &mut self,
        path: &str,
        query: &Query,
        update: &UpdateOp,
        data: Data<'_>,
    ) -> Result<Option<Vec<Bson>>, Failure> {
        let parts: Vec<String> = path.split('.').map(str::to_owned).collect();
        let written = match data {
            Data::Document(document) => Some(document),
            Data::Replacement(document) if path != "_id" && path != OWNER => Some(document),
            Data::Update(changes) if changes.replaces(&parts) => Some(&*changes.set),
            _ => None,
        };
        if let Some(written) = written {
            return Ok(Some(vec![value_at(written, path)]));
        }
        let mut values = self.values_of(path, query).await?;
        if matches!(data, Data::Update(changes) if changes.other_at(&parts).is_some())
            && let Ok(update) =
                Update::parse_for(&update.update, &update.filter, &UpdateContext { now_ms: self.asker.now_ms })
        {
            for value in values.iter_mut().flatten() {
                if let Some(changed) = changed_by(&update, path, value) {
                    *value = changed;
                }
            }
        }
        Ok(values)
    }
}

fn value_at(document: &RawDocument, path: &str) -> Bson {
    match at(RawBsonRef::Document(document), path.split('.')) {
        Value::Known(value) => value,
        _ => Bson::Null,
    }
}

/// What `update` makes of `value` in a document that has only `path`; `None` if it fails there or changes nothing.
fn changed_by(update: &Update, path: &str, value: &Bson) -> Option<Bson> {
    let mut document = Document::new();
    if *value != Bson::Null {
        nest(&mut document, path, value.clone());
    }
    let changed = update.apply(&RawDocumentBuf::try_from(&document).ok()?, false).ok()??;
    Some(value_at(&changed, path))
}
