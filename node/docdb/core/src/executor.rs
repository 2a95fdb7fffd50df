//! Turns the matches of a scan into the result of a find: sorts, skips, cuts and projects, within a budget.
//!
//! Documents stream; only what must be sorted is held, and of that no more than the result needs.

use std::collections::BinaryHeap;

use bson::{RawDocument, RawDocumentBuf};

use crate::error::Result;
use crate::query::{Budget, Query, exceeded};
use crate::scan::Scan;
use crate::value::malformed;

/// Documents found, and where to continue.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Found {
    pub(crate) documents: Vec<RawDocumentBuf>,
    /// Encoded `_id` of the last one, when a limit cut the result and it is in `_id` order.
    pub(crate) next: Vec<u8>,
}

/// Executes a find.
pub(crate) fn find(scan: &mut Scan<'_>, query: &Query) -> Result<Found> {
    let mut output = Output::new(query, scan.budget);
    if query.limit == Some(0) {
        return Ok(Found::default());
    }
    if scan.plan.ordered {
        scan.run(query, &mut |id, document| output.take(id, document))?;
        return Ok(output.finish());
    }
    // Most rows of a deep page are skipped, so their documents would only take memory.
    let keeps_documents = query.skip <= output.limit || query.needs_score;
    let rows = sorted(scan, query, keeps_documents)?;
    for row in rows.into_iter().skip(query.skip.try_into().unwrap_or(usize::MAX)) {
        let document = match keeps_documents {
            true => row.document,
            false => scan.fetch(&row.id)?,
        };
        if !output.take(&row.id, RawDocument::from_bytes(&document).map_err(malformed)?)? {
            break;
        }
    }
    Ok(output.finish())
}

/// The encoded `_id`s of the first matches, up to the query's limit, in the query's order.
pub(crate) fn ids(scan: &mut Scan<'_>, query: &Query) -> Result<Vec<Vec<u8>>> {
    if !scan.plan.ordered {
        let rows = sorted(scan, query, false)?;
        return Ok(rows.into_iter().map(|row| row.id).collect());
    }
    let mut ids = Vec::new();
    scan.run(query, &mut |id, _| {
        ids.push(id.to_vec());
        Ok(query.limit.is_none_or(|limit| (ids.len() as u64) < limit))
    })?;
    Ok(ids)
}

/// The wanted matches of an unordered scan.
fn sorted(scan: &mut Scan<'_>, query: &Query, keeps_documents: bool) -> Result<Vec<Row>> {
    let mut top = Top::new(query.wanted().unwrap_or(u64::MAX), scan.budget);
    let mut key = Vec::new();
    scan.run(query, &mut |id, document| {
        query.sort.write_key(document, &mut key)?;
        key.extend_from_slice(id);
        let kept = if keeps_documents { document.as_bytes() } else { &[] };
        top.offer(&key, id, kept)?;
        Ok(true)
    })?;
    Ok(top.rows.into_sorted_vec())
}

/// Projects and cuts documents that come in the right order.
struct Output<'a> {
    query: &'a Query,
    bytes_max: usize,
    limit: u64,
    bytes: usize,
    documents: Vec<RawDocumentBuf>,
    last_id: Vec<u8>,
    is_cut: bool,
}

impl<'a> Output<'a> {
    fn new(query: &'a Query, budget: &Budget<'_>) -> Self {
        Self {
            query,
            bytes_max: budget.result_bytes_max,
            limit: query.limit.unwrap_or(u64::MAX),
            bytes: 0,
            documents: Vec::new(),
            last_id: Vec::new(),
            is_cut: false,
        }
    }

    fn take(&mut self, id: &[u8], document: &RawDocument) -> Result<bool> {
        if self.documents.len() as u64 >= self.limit {
            self.is_cut = true;
            return Ok(false);
        }
        let query = self.query;
        let document = query.project(document)?;
        self.bytes += document.as_bytes().len();
        if self.bytes > self.bytes_max && !self.documents.is_empty() {
            if !query.is_paged {
                let limit = format!("the limit of {} bytes in a result", self.bytes_max);
                return Err(exceeded(&limit, "lower the limit or project fewer fields"));
            }
            self.is_cut = true;
            return Ok(false);
        }
        self.documents.push(document);
        self.last_id.clear();
        self.last_id.extend_from_slice(id);
        Ok(query.is_paged || (self.documents.len() as u64) < self.limit)
    }

    fn finish(self) -> Found {
        Found { documents: self.documents, next: if self.is_cut { self.last_id } else { Vec::new() } }
    }
}

/// A match waiting to be sorted. Keys end with the `_id`, so no two are equal.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    key: Vec<u8>,
    id: Vec<u8>,
    document: Vec<u8>,
}

impl Row {
    /// Replaces the content, and returns its size.
    fn set(&mut self, key: &[u8], id: &[u8], document: &[u8]) -> usize {
        for (buffer, bytes) in [(&mut self.key, key), (&mut self.id, id), (&mut self.document, document)] {
            bytes.clone_into(buffer);
            buffer.shrink_to(2 * bytes.len());
        }
        self.bytes()
    }

    fn bytes(&self) -> usize {
        self.key.len() + self.id.len() + self.document.len() + size_of::<Self>()
    }
}

/// The first rows of all that were offered: a heap with the last of them on top.
struct Top<'a> {
    rows: BinaryHeap<Row>,
    count_max: u64,
    bytes: usize,
    budget: &'a Budget<'a>,
}

impl<'a> Top<'a> {
    fn new(count_max: u64, budget: &'a Budget<'a>) -> Self {
        Self { rows: BinaryHeap::new(), count_max, bytes: 0, budget }
    }

    fn offer(&mut self, key: &[u8], id: &[u8], document: &[u8]) -> Result<()> {
        if (self.rows.len() as u64) < self.count_max {
            let mut row = Row::default();
            self.bytes += row.set(key, id, document);
            self.rows.push(row);
        } else if let Some(mut last) = self.rows.peek_mut().filter(|last| *key < *last.key) {
            // For the newest documents, every match replaces a row, so its buffers are reused.
            self.bytes -= last.bytes();
            self.bytes += last.set(key, id, document);
        }
        self.budget.check_sorted(self.bytes)
    }
}
