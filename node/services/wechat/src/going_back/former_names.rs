//! Finds out which collections have had a name, and which notices wrote to them under it.
//!
//! A history knows only the present name of its collection, and is deleted with it. The notices that wrote to a collection are
//! therefore marked when it is renamed or purged. The audit log shows the changes for which that has not happened.

use bson::{DateTime, doc};
use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::{AuditRecord, ENV_AUDIT};
use yunbase_base::system_store::{Scope, unexpected};
use yunbase_docdb_core::history::{Cause, Effects, Request};
use yunbase_docdb_core::limits::DROPPED_PER_ENV_MAX;
use yunbase_docdb_core::manage::{Dropped, dropped_area};
use yunbase_docdb_core::op::{Op, OpReply};

use super::deliveries::PAGE;
use super::moves::{Move, Traced};
use super::undo::TRIGGER_DELAY_MS_MAX;
use super::{GoingBack, Result, states};
use crate::pay::undelivered::is_set;
use crate::records::NOTICES;

/// The digits of the time with which a name in the dropped area begins.
const DROP_TIME_DIGITS: usize = 15;

/// A collection under one of its names. The time of its creation identifies it under the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Listed {
    /// In the environment, or in its dropped area.
    pub(super) name: String,
    pub(super) created_ms: i64,
}

impl Listed {
    pub(super) fn dropped(&self) -> Option<Dropped<'_>> {
        dropped(&self.name)
    }
}

/// An app's own name may have dots too, as in `2027.1.sales`.
fn dropped(stored: &str) -> Option<Dropped<'_>> {
    Dropped::parse(stored).filter(|_| stored.find('.') == Some(DROP_TIME_DIGITS))
}

/// The name under which the app knew a collection.
pub(super) fn app_name(stored: &str) -> &str {
    dropped(stored).map_or(stored, |dropped| dropped.name)
}

/// The collections of an environment.
pub(super) struct Listing {
    present: Vec<Listed>,
    /// The oldest first.
    dropped: Vec<Listed>,
}

impl Listing {
    fn all(&self) -> impl Iterator<Item = &Listed> {
        self.present.iter().chain(&self.dropped)
    }

    pub(super) fn find(&self, name: &str) -> Option<&Listed> {
        self.all().find(|one| one.name == name)
    }
}

/// The other collections that have had a name since the `since_ms` of a [`Move`].
#[derive(Default)]
pub(super) struct Predecessors {
    /// Those that still exist.
    pub(super) collections: Vec<Listed>,
    /// When the last of those was dropped.
    pub(super) dropped_ms: Option<i64>,
    /// When one was last renamed or purged.
    pub(super) left_ms: Option<i64>,
    /// When one last lost the name whose history was then deleted before its notices were marked.
    pub(super) vanished_ms: Option<i64>,
}

impl GoingBack {
    /// Records which notices wrote to the dropped collection `stored`, before its history is deleted with it.
    pub async fn before_purge(&self, stored: &str) -> Result<()> {
        if !self.has_payments().await? {
            return Ok(());
        }
        self.record_departures().await?;
        let listing = self.listing().await?;
        match listing.find(stored) {
            Some(purged) => self.mark_writers(&listing, purged, &[stored]).await,
            None => Ok(()),
        }
    }

    /// Marks the notices of the collections that have left their names, and whose checks are still stored. A collection can take a name
    /// only after its predecessor has left, so a change of names that calls this after it was applied misses none.
    pub(super) async fn record_departures(&self) -> Result<()> {
        for naming in self.stored_namings().await? {
            let Some(from) = naming.from.as_ref().filter(|from| app_name(&from.name) != naming.to) else { continue };
            let listing = self.listing().await?;
            if listing.find(&from.name) != Some(from) {
                let carriers = listing.all().filter(|one| one.created_ms == from.created_ms);
                let names = Vec::from_iter(carriers.map(|one| one.name.as_str()));
                self.mark_writers(&listing, from, &names).await?;
            }
        }
        Ok(())
    }

    /// Marks the notices that wrote to `former`, or may have. Its history is under one of `names`.
    async fn mark_writers(&self, listing: &Listing, former: &Listed, names: &[&str]) -> Result<()> {
        let until_ms = former.dropped().map_or(i64::MAX, |one| one.at_ms);
        let (mut writers, mut unknown) = (Vec::new(), Vec::new());
        self.visit_traced(listing, former.created_ms, |notice| {
            let was_running = notice.received_at_ms <= until_ms && !notice.was_finished_before(former.created_ms);
            if notice.writes.iter().any(|write| names.contains(&write.collection.as_str())) {
                writers.push(notice.id.clone());
            } else if !notice.is_known && was_running {
                unknown.push(notice.id.clone());
            }
        })
        .await?;
        let name = app_name(&former.name);
        self.change_notices(&writers, |ids| (ids, doc! { "$addToSet": { "written_under": name } })).await?;
        let update = doc! { "$addToSet": { "maybe_written_to": { "name": name, "created_ms": former.created_ms } } };
        self.change_notices(&unknown, |ids| (ids, update.clone())).await
    }

    pub(super) async fn predecessors(&self, step: &Move<'_>, listing: &Listing) -> Result<Predecessors> {
        let (mut found, mut new_names) = (Predecessors::default(), Vec::new());
        // A drop in a full area deletes the oldest collection.
        let oldest = listing.dropped.first().filter(|_| listing.dropped.len() >= DROPPED_PER_ENV_MAX);
        let kept_from_ms = oldest.and_then(Listed::dropped).map_or(0, |one| one.at_ms);
        let filter = doc! {
            "at_ms": { "$gte": step.since_ms },
            "action": { "$in": ["collection.drop", "collection.purge", "collection.rename"] },
            "target": step.to,
            "outcome": "ok",
        };
        let mut after = Vec::new();
        loop {
            let page = self.store.page::<AuditRecord>(&self.scope, ENV_AUDIT, filter.clone(), &[], after, PAGE).await?;
            for AuditRecord { action, at_ms, detail, .. } in page.records {
                let latest = match action.as_str() {
                    "collection.drop" if at_ms >= kept_from_ms => continue,
                    "collection.rename" => {
                        new_names.push(detail);
                        &mut found.left_ms
                    }
                    // A purge has a detail only if `before_purge` has failed.
                    "collection.purge" if detail.is_empty() => &mut found.left_ms,
                    _ => &mut found.vanished_ms,
                };
                *latest = (*latest).max(Some(at_ms));
            }
            if page.next.is_empty() {
                break;
            }
            after = page.next;
        }
        for one in listing.all().filter(|one| *one != step.collection) {
            let dropped = one.dropped().filter(|one| one.name == step.to && one.at_ms >= step.since_ms);
            found.dropped_ms = found.dropped_ms.max(dropped.map(|one| one.at_ms));
            if dropped.is_some() || new_names.iter().any(|name| name == app_name(&one.name)) {
                found.collections.push(one.clone());
            }
        }
        Ok(found)
    }

    fn dropped_scope(&self) -> Scope {
        Scope { env: dropped_area(&self.scope.env), request_id: self.scope.request_id.clone() }
    }

    pub(super) fn scope_of(&self, collection: &Listed) -> Scope {
        collection.dropped().map_or_else(|| self.scope.clone(), |_| self.dropped_scope())
    }

    pub(super) async fn listing(&self) -> Result<Listing> {
        let present = self.collections(&self.scope).await?;
        Ok(Listing { present, dropped: self.collections(&self.dropped_scope()).await? })
    }

    async fn collections(&self, scope: &Scope) -> Result<Vec<Listed>> {
        let OpReply::Described { documents } = self.store.run(scope, Op::ListCollections).await? else {
            return Err(unexpected());
        };
        let listed = documents.iter().map(|one| {
            let created_ms = one.get_datetime("createdAt").ok()?.timestamp_millis();
            Some(Listed { name: one.get_str("name").ok()?.to_owned(), created_ms })
        });
        listed.collect::<Option<_>>().ok_or_else(unexpected)
    }

    /// Visits the notices that may have written from `since_ms` on, each with its writes in all collections of `listing`.
    pub(super) async fn visit_traced(
        &self,
        listing: &Listing,
        since_ms: i64,
        mut visit: impl FnMut(&Traced) + Send,
    ) -> Result<()> {
        // A request in the dropped area must name one of its collections.
        let (scope, target) = match listing.dropped.last() {
            Some(one) => (self.dropped_scope(), one.name.as_str()),
            None => (self.scope.clone(), NOTICES),
        };
        let later = doc! { "finished_at": { "$gte": DateTime::from_millis(since_ms - TRIGGER_DELAY_MS_MAX) } };
        let periods = doc! { "$or": [{ "due_ms": is_set() }, later] };
        let filter = doc! { "$and": [periods, states::financial()], "discarded": { "$ne": true } };
        let mut after = Vec::new();
        loop {
            let page = self.store.page::<Traced>(&self.scope, NOTICES, filter.clone(), &["event"], after, PAGE);
            let mut page = page.await?;
            if !page.records.is_empty() {
                let causes = page.records.iter().map(|notice| Cause::of_notice(&notice.id)).collect();
                let reply = self.store.run(&scope, Request::Effects(causes).into_op(target)).await?;
                let Effects { since_ms, traces } = reply.try_into()?;
                for (notice, trace) in page.records.iter_mut().zip(traces) {
                    notice.is_known = !trace.is_cut && notice.traced_from_ms >= Some(since_ms);
                    notice.writes = trace.writes.into_iter().filter(|write| !write.fields.is_empty()).collect();
                }
            }
            page.records.iter().for_each(&mut visit);
            if page.next.is_empty() {
                return Ok(());
            }
            after = page.next;
        }
    }
}
