//! Executes a plan over one consistent view and yields its matches. A scan can pause and continue, which lets the
//! planner try several and keep the work of the best.

pub(crate) mod cursor;
mod first_ids;
mod gathering;
mod irregular;
mod prefetch;
mod seen;
mod source;
mod stepping;
mod summary;
mod ties;

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::atomic::Ordering;

use bson::RawDocument;

use crate::advice;
use crate::catalog::Collection;
use crate::error::{Error, ErrorKind, Result};
use crate::filter::Filter;
use crate::keys;
use crate::kv::{Cursor, Family, View};
use crate::planner::{Access, Plan};
use crate::query::{Budget, Examined, Query, exceeded, scan_exceeded};
use crate::read::Snapshot;
use crate::text;
use crate::value::malformed;
pub(crate) use first_ids::FirstIds;
use gathering::Gathering;
use prefetch::Prefetching;
use seen::SeenIds;
use source::Source;
pub(crate) use source::is_preserved_by_key;

/// The memory that holding an `_id` takes beyond its bytes.
pub(crate) const GATHERED_ID_OVERHEAD_BYTES: usize = 32;

/// The deadline is checked before every document of this size, and only at intervals between smaller ones.
const LARGE_DOCUMENT_BYTES: usize = 16 << 10;

/// A witness is consulted only for the first keys of a scan. That bounds its cost where it rules nothing out.
const WITNESSED_KEYS_MAX: u64 = 256;

/// The work that a scan has done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Effort {
    pub(crate) keys_examined: u64,
    pub(crate) documents_examined: u64,
    pub(crate) documents_matched: u64,
}

/// Why a scan has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    /// It has read the allowed number of entries.
    Paused,
    /// The visitor wants no more matches.
    Stopped,
    /// There are no more matches.
    Exhausted,
}

/// Takes a match with its encoded `_id`, and returns whether to continue.
pub(crate) type Visit<'v> = dyn FnMut(&[u8], &RawDocument) -> Result<bool> + 'v;

/// An encoded `_id` and its document.
type Match = (Vec<u8>, Vec<u8>);

/// A plan and the state of its execution. Every method takes the query that it was planned for.
pub(crate) struct Scan<'a> {
    pub(crate) view: &'a dyn View,
    pub(crate) collection: &'a Collection,
    pub(crate) budget: &'a Budget<'a>,
    pub(crate) now_ms: i64,
    pub(crate) plan: Plan,
    pub(crate) effort: Effort,
    /// Documents that earlier scans have taken from the same budget.
    pub(crate) examined_before: u64,
    /// The plans that lost against this one, and the work of comparing them.
    pub(crate) rejected: Vec<Plan>,
    pub(crate) planning: Effort,
    /// Opened on first use.
    source: Option<Prefetching<'a>>,
    /// Matches that are still to be skipped. Only an ordered scan applies the query's `skip`.
    to_skip: u64,
    /// The `_id`s that a plan which repeats documents has yielded.
    seen: SeenIds,
    /// Matches that were read ahead, and their memory.
    ahead: (VecDeque<Match>, usize),
}

impl<'a> Scan<'a> {
    pub(crate) fn new(snapshot: &Snapshot<'a>, collection: &'a Collection, plan: Plan, query: &Query) -> Self {
        Self {
            view: snapshot.view,
            collection,
            budget: snapshot.budget,
            now_ms: snapshot.now_ms,
            to_skip: if plan.ordered && plan.irregular.is_empty() { query.skip } else { 0 },
            plan,
            effort: Effort::default(),
            examined_before: 0,
            rejected: Vec::new(),
            planning: Effort::default(),
            source: None,
            seen: SeenIds::default(),
            ahead: Default::default(),
        }
    }

    /// Makes the scan read these documents, in this order, which planning has found by reading `keys` keys.
    pub(crate) fn start_with(&mut self, ids: Vec<Vec<u8>>, keys: u64) {
        self.source = Some(Prefetching::new(Source::Ids(ids.into_iter(), Vec::new())));
        self.effort.keys_examined += keys;
    }

    /// Calls `visit` for each match, in the plan's order, until it returns false. Call this or `count` once.
    pub(crate) fn run(&mut self, query: &Query, visit: &mut Visit<'_>) -> Result<()> {
        let outcome = match query.filter.text().filter(|_| query.needs_score) {
            None if self.plan.irregular.is_empty() => self.drain(query, visit),
            None => self.drain_merged(query, visit),
            Some(search) => self.drain(query, &mut |id, document| visit(id, &text::with_score(search, document)?)),
        };
        self.report(query, outcome.as_ref().err());
        outcome
    }

    /// Like `run`, but reads at most `entries` entries. Returns the `_id` of the last one if that ended the scan.
    pub(crate) fn run_part(&mut self, query: &Query, entries: u64, visit: &mut Visit<'_>) -> Result<Option<Vec<u8>>> {
        let progress = self.pull(query, entries, visit);
        self.report(query, progress.as_ref().err());
        match (progress?, &self.source) {
            (Progress::Paused, Some(source)) => Ok(Some(source.id()?.to_vec())),
            _ => Ok(None),
        }
    }

    /// Counts the matches.
    pub(crate) fn count(&mut self, query: &Query) -> Result<u64> {
        if self.plan.exact {
            self.to_skip = u64::MAX;
        }
        self.run(query, &mut |_, _| Ok(true))?;
        Ok(self.effort.documents_matched)
    }

    /// Reads at most `entries` entries and keeps their matches for `run`, while `wants_more` accepts the number of
    /// matches so far and the memory of those that are kept.
    pub(crate) fn read_ahead(
        &mut self,
        query: &Query,
        entries: u64,
        wants_more: &dyn Fn(u64, usize) -> bool,
    ) -> Result<Progress> {
        let (mut kept, mut bytes) = std::mem::take(&mut self.ahead);
        let progress = self.pull(query, entries, &mut |id, document| {
            bytes += document.as_bytes().len();
            kept.push_back((id.to_vec(), document.as_bytes().to_vec()));
            Ok(wants_more(query.skip + kept.len() as u64, bytes))
        });
        self.ahead = (kept, bytes);
        progress
    }

    fn drain(&mut self, query: &Query, visit: &mut Visit<'_>) -> Result<()> {
        if let Access::Near { at, prefixes } = self.plan.access.clone() {
            let (index, mut to_skip) = (&self.collection.indexes[at], self.to_skip);
            return self.near(&query.filter, index, &prefixes, &mut |id, document| {
                let is_skipped = to_skip > 0;
                to_skip -= u64::from(is_skipped);
                Ok(is_skipped || visit(id, document)?)
            });
        }
        while let Some((id, document)) = self.ahead.0.pop_front() {
            if !visit(&id, RawDocument::from_bytes(&document).map_err(malformed)?)? {
                return Ok(());
            }
        }
        self.pull(query, u64::MAX, visit).map(drop)
    }

    /// Adds the effort to the budget and the advisor, and a successful scan to the statistics of the indexes.
    fn report(&self, query: &Query, error: Option<&Error>) {
        advice::note_scan(self, query, error);
        let indexes = &self.collection.indexes;
        for at in self.plan.access.branches().iter().filter_map(Access::index) {
            indexes[at].noted.uses.fetch_add(error.is_none().into(), Ordering::Relaxed);
        }
        self.budget.note(Examined {
            keys: self.effort.keys_examined,
            documents: self.effort.documents_examined,
            index: self.plan.access.index().map(|at| indexes[at].id),
        });
    }

    fn pull(&mut self, query: &Query, entries: u64, visit: &mut Visit<'_>) -> Result<Progress> {
        let mut source = match self.source.take() {
            Some(source) => source,
            None => Prefetching::new(self.open(query)?),
        };
        if let Source::Documents(cursor) = &mut source.source {
            let progress = self.pull_documents(cursor.as_mut(), query, entries, visit);
            self.source = Some(source);
            return progress;
        }
        let mut progress = Progress::Paused;
        for taken in 0..entries {
            if !source.advance()? {
                progress = Progress::Exhausted;
                break;
            }
            if !self.take(&mut source, entries - taken, query, visit)? {
                progress = Progress::Stopped;
                break;
            }
        }
        self.source = Some(source);
        Ok(progress)
    }

    /// The loop of a collection scan, which reads the keys of its matches only.
    fn pull_documents(
        &mut self,
        cursor: &mut dyn Cursor,
        query: &Query,
        entries: u64,
        visit: &mut Visit<'_>,
    ) -> Result<Progress> {
        for _ in 0..entries {
            if !cursor.advance()? {
                return Ok(Progress::Exhausted);
            }
            match self.examine(&query.filter, cursor.value())? {
                Some(_) if self.to_skip > 0 => self.to_skip -= 1,
                Some(document) if !visit(keys::document_id(cursor.key()), document)? => {
                    return Ok(Progress::Stopped);
                }
                _ => {}
            }
        }
        Ok(Progress::Paused)
    }

    /// Processes the current entry of `source`, the first of at most `entries`, and returns whether to continue.
    fn take(
        &mut self,
        source: &mut Prefetching<'a>,
        entries: u64,
        query: &Query,
        visit: &mut Visit<'_>,
    ) -> Result<bool> {
        match &source.source {
            Source::Entries(..) => {
                self.count_key()?;
                if self.plan.repeats && !self.is_new(source.id()?)? {
                    return Ok(true);
                }
            }
            Source::Ids(remaining, _) => self.budget.check_time(remaining.len() as u64)?,
            Source::Documents(_) => {}
        }
        if !query.after.is_empty() && source.id()? <= query.after.as_slice() {
            return Ok(true);
        }
        if self.plan.exact && self.to_skip > 0 {
            self.to_skip -= 1;
            self.effort.documents_matched += 1;
            return Ok(true);
        }
        if !self.plan.covered {
            let wanted = query.wanted().filter(|_| self.plan.ordered).unwrap_or(u64::MAX);
            let missing = wanted.saturating_sub(self.effort.documents_matched);
            source.keeps_index_keys = self.plan.witness.is_some();
            source.prefetch(self.view, self.collection.id, missing.min(entries))?;
        }
        match self.consult_witness(source)? {
            Some(false) => return Ok(true),
            Some(true) if self.to_skip > 0 => {
                self.to_skip -= 1;
                self.effort.documents_matched += 1;
                return Ok(true);
            }
            _ => {}
        }
        let id = source.id()?;
        if self.plan.covered
            && let Some(document) = source.source.covered(query.reads.as_deref().unwrap_or_default())?
        {
            self.effort.documents_matched += 1;
            return visit(id, &document);
        }
        let document = match (source.document(), &source.source) {
            (Some(document), _) => Cow::Borrowed(document),
            (_, Source::Entries(..)) => Cow::Owned(self.fetch(id)?),
            _ => {
                let key = keys::document(self.collection.id, id);
                match self.view.get(Family::Docs, &key)? {
                    Some(document) => Cow::Owned(document),
                    None => return Ok(true),
                }
            }
        };
        let Some(document) = self.examine(&query.filter, &document)? else {
            return Ok(true);
        };
        if self.to_skip > 0 {
            self.to_skip -= 1;
            return Ok(true);
        }
        visit(id, document)
    }

    /// Whether the current entry is a match, if its document is not at hand and the plan's witness decides that.
    fn consult_witness(&self, source: &Prefetching<'_>) -> Result<Option<bool>> {
        let (Some(witness), Source::Entries(index, _)) = (&self.plan.witness, &source.source) else {
            return Ok(None);
        };
        if source.document().is_some() || self.effort.keys_examined > WITNESSED_KEYS_MAX {
            return Ok(None);
        }
        let is_listed = self.view.get(Family::Index, &witness.key(index, source.index_key())?)?.is_some();
        Ok((!is_listed || witness.is_proof).then_some(is_listed))
    }

    /// A document with several entries is examined at the first of them.
    fn is_new(&mut self, id: &[u8]) -> Result<bool> {
        let is_new = self.seen.insert(id);
        if self.seen.bytes() > self.budget.memory_bytes_max {
            let limit = format!(
                "the limit of {} bytes of memory for reading an index on an array",
                self.budget.memory_bytes_max
            );
            return Err(exceeded(&limit, "narrow the filter or set a limit"));
        }
        Ok(is_new)
    }

    pub(crate) fn count_key(&mut self) -> Result<()> {
        self.effort.keys_examined += 1;
        self.budget.check_time(self.effort.keys_examined)
    }

    /// The document that an index entry names.
    pub(crate) fn fetch(&self, id: &[u8]) -> Result<Vec<u8>> {
        fetch(self.view, self.collection, id)
    }

    /// Charges a document to the budget, and returns it if it matches.
    pub(crate) fn examine<'d>(&mut self, filter: &Filter, document: &'d [u8]) -> Result<Option<&'d RawDocument>> {
        self.effort.documents_examined += 1;
        let examined_max = self.budget.documents_examined_max;
        if self.examined_before + self.effort.documents_examined > examined_max {
            let limit = format!("the limit of {examined_max} documents examined");
            return Err(scan_exceeded(&limit, "add an index or narrow the filter"));
        }
        match document.len() < LARGE_DOCUMENT_BYTES {
            true => self.budget.check_time(self.effort.documents_examined)?,
            false => self.budget.check_time_now()?,
        }
        let document = RawDocument::from_bytes(document).map_err(malformed)?;
        let matches = self.plan.exact || filter.matches(document)?;
        self.effort.documents_matched += u64::from(matches);
        Ok(matches.then_some(document))
    }
}

fn fetch(view: &dyn View, collection: &Collection, id: &[u8]) -> Result<Vec<u8>> {
    let key = keys::document(collection.id, id);
    view.get(Family::Docs, &key)?.ok_or_else(|| {
        Error::internal(format!("an index of collection '{}' names a document that does not exist", collection.name))
            .with_kind(ErrorKind::IndexCorrupt)
    })
}
