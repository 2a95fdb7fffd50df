//! A query with its parts parsed, and what a read may spend.

use std::cell::Cell;

use bson::{RawDocument, RawDocumentBuf};

use crate::advice::Advisor;
use crate::error::{Error, ErrorCode, ErrorKind, Result};
use crate::filter::{Filter, FilterContext};
use crate::keys::IndexId;
use crate::kv::Direction;
use crate::limits::{
    AGGREGATE_MEMORY_BYTES_MAX, AGGREGATE_SPILL_BYTES_MAX, DEADLINE_CHECK_ENTRIES, READ_DOCUMENTS_EXAMINED_MAX,
    READ_MEMORY_BYTES_MAX, READ_RESULT_BYTES_MAX, READ_RESULT_DOCUMENTS_MAX,
};
use crate::op::FindOp;
use crate::projection::Projection;
use crate::sort::Sort;
use crate::spill::Spill;
use crate::text;

/// What queries have looked at.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Examined {
    /// Entries of indexes.
    pub keys: u64,
    /// Documents.
    pub documents: u64,
    /// The index that served the walk which ended last; `None` = it went through the documents themselves.
    pub index: Option<IndexId>,
}

impl Examined {
    /// Adds what was looked at afterwards.
    pub(crate) fn add(&mut self, later: Self) {
        self.keys += later.keys;
        self.documents += later.documents;
        // A step that had nothing to look up says nothing of how documents are found.
        if later != Self::default() {
            self.index = later.index;
        }
    }
}

/// What one read may spend, and what it has looked at.
pub struct Budget<'a> {
    /// Documents it may look at.
    pub documents_examined_max: u64,
    /// Documents it may return; a result is cut there.
    pub result_documents_max: u64,
    /// Bytes it may return; a result is cut there.
    pub result_bytes_max: usize,
    /// Bytes it may hold to sort.
    pub memory_bytes_max: usize,
    /// Bytes that the stages of an aggregation may hold together before they spill.
    pub aggregate_memory_bytes_max: usize,
    /// Bytes that an aggregation may spill.
    pub spill_bytes_max: u64,
    /// Where an aggregation spills; without it, one that needs more memory is refused.
    pub spill: Option<&'a dyn Spill>,
    /// Whether a pipeline may be rearranged. It makes no difference but in speed; off to compare.
    pub optimize: bool,
    /// Whether the caller has stopped waiting. Asked now and then, so that time enters from outside.
    pub expired: &'a dyn Fn() -> bool,
    /// What was looked at so far. A document that is asked for by nothing but its `_id` is not counted.
    pub examined: Cell<Examined>,
    /// Which scans were wasteful so far, and what would help.
    pub advisor: Advisor,
}

impl<'a> Budget<'a> {
    /// The default limits, with the caller's deadline.
    pub fn new(expired: &'a dyn Fn() -> bool) -> Self {
        Self {
            documents_examined_max: READ_DOCUMENTS_EXAMINED_MAX,
            result_documents_max: READ_RESULT_DOCUMENTS_MAX,
            result_bytes_max: READ_RESULT_BYTES_MAX,
            memory_bytes_max: READ_MEMORY_BYTES_MAX,
            aggregate_memory_bytes_max: AGGREGATE_MEMORY_BYTES_MAX,
            spill_bytes_max: AGGREGATE_SPILL_BYTES_MAX,
            spill: None,
            optimize: true,
            expired,
            examined: Cell::default(),
            advisor: Advisor::default(),
        }
    }

    /// The same with a place to spill to.
    pub fn with_spill(self, spill: &'a dyn Spill) -> Self {
        Self { spill: Some(spill), ..self }
    }

    /// Notes what a walk has looked at.
    pub(crate) fn note(&self, walk: Examined) {
        let mut examined = self.examined.get();
        examined.add(walk);
        self.examined.set(examined);
    }

    /// Refuses to hold more than the limit for a sort.
    pub(crate) fn check_sorted(&self, bytes: usize) -> Result<()> {
        if bytes <= self.memory_bytes_max {
            return Ok(());
        }
        Err(scan_exceeded(
            &format!("the limit of {} bytes sorted in memory", self.memory_bytes_max),
            "add an index on the sort fields, narrow the filter or set a limit",
        ))
    }

    /// Refuses to go on past the deadline; looks at the clock only at some of the calls.
    pub(crate) fn check_time(&self, entries: u64) -> Result<()> {
        match entries.is_multiple_of(DEADLINE_CHECK_ENTRIES) {
            true => self.check_time_now(),
            false => Ok(()),
        }
    }

    pub(crate) fn check_time_now(&self) -> Result<()> {
        if (self.expired)() {
            return Err(scan_limit(
                "the time limit",
                "add an index, narrow the filter or request fewer documents",
                true,
            ));
        }
        Ok(())
    }
}

/// A read that spent too much.
pub(crate) fn exceeded(limit: &str, advice: &str) -> Error {
    Error::new(ErrorCode::ExceedBudget, format!("the query exceeds {limit}; {advice}"))
}

/// Like [`exceeded`], for a limit that an index could help the read keep.
pub(crate) fn scan_exceeded(limit: &str, advice: &str) -> Error {
    scan_limit(limit, advice, false)
}

fn scan_limit(limit: &str, advice: &str, is_time: bool) -> Error {
    let problem = format!("the query exceeds {limit}");
    Error::new(ErrorCode::ExceedBudget, format!("{problem}; {advice}"))
        .with_kind(ErrorKind::ScanLimit { problem, is_time })
}

/// A parsed query.
pub(crate) struct Query {
    pub(crate) filter: Filter,
    pub(crate) projection: Projection,
    /// Empty: by `_id`.
    pub(crate) sort: Sort,
    pub(crate) skip: u64,
    pub(crate) limit: Option<u64>,
    /// Encoded `_id` to continue after; empty: from the beginning.
    pub(crate) after: Vec<u8>,
    /// The paths that are read from a match; `None`: any.
    pub(crate) reads: Option<Vec<String>>,
    /// Only the number of matches is needed.
    pub(crate) is_count: bool,
    /// The result can be continued, so one more match is read to learn whether there is a next page.
    pub(crate) is_paged: bool,
    /// Matches carry their text score in a hidden field.
    pub(crate) needs_score: bool,
    /// The fields of a result that receive the text score.
    score_fields: Vec<String>,
}

impl Query {
    /// Parses a find that returns at most `documents_max` documents.
    pub(crate) fn parse(find: &FindOp, now_ms: i64, documents_max: u64) -> Result<Self> {
        let mut query = Self::by_filter(parse_filter(&find.filter, now_ms)?)?;
        let (projection, score_fields) = text::split_projection(&find.projection)?;
        let sort = text::sort_by_score(&find.sort)?;
        query.needs_score = sort.is_some() || !score_fields.is_empty();
        if query.needs_score && query.filter.text().is_none() {
            return Err(text::no_score());
        }
        query.score_fields = score_fields;
        query.set_sort(Sort::parse(sort.as_deref().unwrap_or(&find.sort))?);
        query.projection = Projection::for_query(&projection, &query.filter, now_ms)?;
        query.reads = query.projection.included_paths();
        query.is_paged = query.sort.is_empty() && query.filter.near().is_none();
        if !find.after.is_empty() && !query.is_paged {
            return Err(Error::invalid(
                "'after' continues only results in _id order; remove the sort or '$near', or use a cursor",
            ));
        }
        query.skip = find.skip;
        query.limit = Some(find.limit.map_or(documents_max, |limit| limit.min(documents_max)));
        query.after.clone_from(&find.after);
        Ok(query)
    }

    /// A query for documents in `_id` order.
    pub(crate) fn by_filter(filter: Filter) -> Result<Self> {
        Ok(Self {
            filter,
            projection: Projection::parse(RawDocument::from_bytes(EMPTY_DOCUMENT).map_err(Error::internal)?)?,
            sort: Sort::default(),
            skip: 0,
            limit: None,
            after: Vec::new(),
            reads: None,
            is_count: false,
            is_paged: false,
            needs_score: false,
            score_fields: Vec::new(),
        })
    }

    /// A query for the number of matches.
    pub(crate) fn counting(filter: Filter) -> Result<Self> {
        Ok(Self { is_count: true, ..Self::by_filter(filter)? })
    }

    /// Sets the order, under the filter's collation.
    pub(crate) fn set_sort(&mut self, sort: Sort) {
        self.sort = match self.filter.is_collated() {
            true => sort.collated(),
            false => normal(sort),
        };
    }

    /// A match as the result shows it.
    pub(crate) fn project(&self, document: &RawDocument) -> Result<RawDocumentBuf> {
        match self.needs_score {
            true => text::project(document, &self.projection, &self.score_fields),
            false => self.projection.apply(document),
        }
    }

    /// The direction in which documents ordered by `_id` are in the requested order, if there is one.
    pub(crate) fn id_order(&self) -> Option<Direction> {
        match self.sort.fields() {
            [] => Some(Direction::Forward),
            [only] if only.path.as_str() == "_id" && !self.sort.is_collated() => Some(Direction::Backward),
            _ => None,
        }
    }

    /// How many matches are needed before the result is complete; `None`: all.
    pub(crate) fn wanted(&self) -> Option<u64> {
        let extra = self.skip.saturating_add(u64::from(self.is_paged));
        self.limit.map(|limit| limit.saturating_add(extra))
    }
}

/// The order by `_id` is the one that documents have.
fn normal(sort: Sort) -> Sort {
    match sort.fields() {
        [only] if only.path.as_str() == "_id" && !only.descending => Sort::default(),
        _ => sort,
    }
}

pub(crate) fn parse_filter(filter: &RawDocument, now_ms: i64) -> Result<Filter> {
    Filter::parse(filter, &FilterContext { now_ms })
}

/// `{}`
pub(crate) const EMPTY_DOCUMENT: &[u8] = &[5, 0, 0, 0, 0];
