//! Applies the rule when a collection takes a name by a rename, or by its return from the dropped ones.
//!
//! The app then sees this collection in place of those that had the name meanwhile. Nothing is refused, because the name is
//! vacant by then and the app needs a collection. The notices that wrote to the others are held instead.

use bson::{DateTime, doc};
use serde::Deserialize;
use yunbase_base::system_store::{Scope, unexpected};
use yunbase_docdb_core::history::{Cause, Effects, Extent, Request, Reversal, Trace, Write};
use yunbase_docdb_core::manage::{Dropped, dropped_area};
use yunbase_docdb_core::op::{Op, OpReply};

use super::deliveries::PAGE;
use super::verdict::Findings;
use super::{GoingBack, Result, states};
use crate::pay::undelivered::{is_set, is_undone};
use crate::records::{ABANDONED_MS, NOTICES, ORDERS};

#[derive(Deserialize)]
struct Stored {
    #[serde(rename = "_id")]
    id: String,
    finished_at: Option<DateTime>,
    undone_finish: Option<DateTime>,
    due_ms: Option<i64>,
    traced_from_ms: Option<i64>,
    #[serde(default)]
    is_interrupted: bool,
    /// The former names of collections that it wrote to. A history knows only the present name.
    #[serde(default)]
    written_under: Vec<String>,
}

/// A collection that changes its name.
struct Move<'a> {
    /// Its present name, which may be one of the dropped area.
    from: &'a str,
    /// `None` if it is purged.
    to: Option<&'a str>,
    /// It counts as having all that was written under its new name before this time.
    since_ms: i64,
}

/// The ids of the notices that a [`Move`] concerns.
#[derive(Default)]
struct Moved {
    /// They wrote to the collection.
    carried: Vec<String>,
    /// The move changes which of their writes the app sees.
    swapped: Vec<String>,
    /// Undone ones that get back all their writes.
    returned: Vec<String>,
    held: Findings,
}

/// The name under which the app knew a collection.
fn app_name(stored: &str) -> &str {
    Dropped::parse(stored).map_or(stored, |dropped| dropped.name)
}

impl Moved {
    /// The histories have every change from `history_ms` on.
    fn add(&mut self, step: &Move<'_>, notice: Stored, trace: &Trace, history_ms: i64) {
        let live = trace.writes.iter().filter(|write| !write.fields.is_empty());
        let (own, others): (Vec<&Write>, Vec<&Write>) = live.partition(|write| write.collection == step.from);
        let id = notice.id;
        if !own.is_empty() {
            self.carried.push(id.clone());
        }
        let Some(to) = step.to else { return };
        let is_undone = notice.due_ms == Some(ABANDONED_MS) && notice.undone_finish.is_some();
        let is_known = !trace.is_cut && notice.traced_from_ms >= Some(history_ms);
        let is_undelete = app_name(step.from) == to;
        let is_marked = notice.written_under.iter().any(|name| name == to);
        let is_replaced = |write: &&Write| app_name(&write.collection) == to;

        if is_undone && !own.is_empty() && (is_undelete || is_marked) {
            self.swapped.push(id.clone());
            if is_undelete && is_known && others.is_empty() {
                self.returned.push(id);
            } else {
                self.held.unfinished.insert(id);
            }
        } else if is_marked || others.iter().any(is_replaced) {
            self.swapped.push(id.clone());
            if is_undone || notice.is_interrupted || !own.is_empty() {
                return;
            }
            // A collection that was not dropped may have been given copies of the writes.
            let loses_all = others.iter().all(is_replaced) && others.iter().any(|write| write.at_ms >= step.since_ms);
            if is_undelete && is_known && loses_all && notice.finished_at.is_some() {
                self.held.undone.insert(id);
            } else {
                self.held.unfinished.insert(id);
            }
        }
    }
}

impl GoingBack {
    /// Holds the notices whose writes the collection `from` lacks, before it takes the name `to`. `from` is its present name, in
    /// the environment or in its dropped area. Returns the notices for [`Self::accept_returned`].
    pub async fn before_naming(&self, from: &str, to: &str) -> Result<Vec<String>> {
        if !self.knows_causes() || !self.has_payment_records().await? {
            return Ok(Vec::new());
        }
        let (present, dropped) = (self.names(&self.scope).await?, self.names(&self.dropped_scope()).await?);
        // The caller's operation fails in these cases.
        if present.iter().any(|name| name == to) || !present.iter().chain(&dropped).any(|name| name == from) {
            return Ok(Vec::new());
        }
        let undeleted_ms = Dropped::parse(from).filter(|one| one.name == to).map(|one| one.at_ms);
        let since_ms = match undeleted_ms {
            Some(at_ms) => at_ms,
            None => self.history_start(from).await?,
        };
        let step = Move { from, to: Some(to), since_ms };
        let moved = self.judge_move(&step, dropped.first().map(String::as_str)).await?;
        if undeleted_ms.is_none() {
            self.remember_name(&moved.carried, app_name(from)).await?;
        }
        let update = doc! { "$addToSet": { "written_under": to }, "$set": { "swapped_at_ms": self.now_ms } };
        self.change_notices(&moved.swapped, |ids| (ids, update.clone())).await?;
        self.hold(&moved.held).await?;
        let count = moved.held.undone.len() + moved.held.unfinished.len();
        if count > 0 {
            let env = self.scope.env.as_str();
            tracing::warn!(env, collection = to, notices = count, "holding payment notices of a replaced collection");
        }
        // The collections that had the name meanwhile may have the app's only record of an order or a refund.
        let is_successor =
            |name: &String| Dropped::parse(name).is_some_and(|one| one.name == to && one.at_ms > since_ms);
        if undeleted_ms.is_some() && dropped.iter().any(is_successor) {
            self.mark_after(since_ms).await?;
        }
        Ok(moved.returned)
    }

    /// Counts undone notices as accepted, once the collection with their writes has returned.
    pub async fn accept_returned(&self, ids: &[String]) -> Result<()> {
        self.change_notices(ids, |ids| states::accept(doc! { "$and": [ids, is_undone()] }, self.now_ms)).await
    }

    /// Records which notices wrote to the dropped collection `stored`, before its history is deleted with it.
    pub async fn before_purge(&self, stored: &str) -> Result<()> {
        if !self.knows_causes() || !self.has_payment_records().await? {
            return Ok(());
        }
        let step = Move { from: stored, to: None, since_ms: self.history_start(stored).await? };
        let moved = self.judge_move(&step, Some(stored)).await?;
        self.remember_name(&moved.carried, app_name(stored)).await
    }

    async fn has_payment_records(&self) -> Result<bool> {
        Ok(self.has_any(NOTICES, doc! {}).await? || self.has_any(ORDERS, doc! {}).await?)
    }

    async fn remember_name(&self, ids: &[String], name: &str) -> Result<()> {
        self.change_notices(ids, |ids| (ids, doc! { "$addToSet": { "written_under": name } })).await
    }

    fn dropped_scope(&self) -> Scope {
        Scope { env: dropped_area(&self.scope.env), request_id: self.scope.request_id.clone() }
    }

    async fn names(&self, scope: &Scope) -> Result<Vec<String>> {
        let OpReply::Described { documents } = self.store.run(scope, Op::ListCollections).await? else {
            return Err(unexpected());
        };
        Ok(documents.iter().filter_map(|one| one.get_str("name").ok()).map(str::to_owned).collect())
    }

    async fn history_start(&self, collection: &str) -> Result<i64> {
        let scope = if Dropped::parse(collection).is_some() { self.dropped_scope() } else { self.scope.clone() };
        let nothing = Extent::Planned { candidates: Vec::new(), fields: Vec::new() };
        let reply = self.store.run(&scope, Request::Reversal(nothing).into_op(collection)).await?;
        Ok(Reversal::try_from(reply)?.since_ms)
    }

    /// A request in the dropped area must name one of its collections, which is `any_dropped`.
    async fn judge_move(&self, step: &Move<'_>, any_dropped: Option<&str>) -> Result<Moved> {
        let (scope, target) = match any_dropped {
            Some(name) => (self.dropped_scope(), name),
            None => (self.scope.clone(), NOTICES),
        };
        let later = doc! { "finished_at": { "$gte": DateTime::from_millis(step.since_ms) } };
        let periods = doc! { "$or": [{ "due_ms": is_set() }, later] };
        let filter = doc! { "$and": [periods, states::financial()], "discarded": { "$ne": true } };
        let (mut moved, mut after) = (Moved::default(), Vec::new());
        loop {
            let page = self.store.page::<Stored>(&self.scope, NOTICES, filter.clone(), &["event"], after, PAGE).await?;
            if !page.records.is_empty() {
                let causes = page.records.iter().map(|notice| Cause::of_notice(&notice.id)).collect();
                let reply = self.store.run(&scope, Request::Effects(causes).into_op(target)).await?;
                let Effects { since_ms, traces } = reply.try_into()?;
                for (notice, trace) in page.records.into_iter().zip(&traces) {
                    moved.add(step, notice, trace, since_ms);
                }
            }
            if page.next.is_empty() {
                return Ok(moved);
            }
            after = page.next;
        }
    }
}
