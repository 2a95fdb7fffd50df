//! Queries of any result size that share one snapshot: the basis of cursors.

use bson::RawDocument;

use crate::advice::Finding;
use crate::aggregate::{self, Request};
use crate::database::Database;
use crate::error::{Error, Result};
use crate::op::{FindOp, Op};
use crate::query::{Budget, EMPTY_DOCUMENT, Query};
use crate::read::Snapshot;
use crate::value::malformed;

/// Takes a document of a result and returns whether to continue. For a find in `_id` order, the first argument is the
/// [`FindOp::after`] that continues after the document; otherwise it is empty.
pub type Emit<'e> = dyn FnMut(&[u8], &RawDocument) -> Result<bool> + 'e;

/// One snapshot of a database.
pub struct Reader<'a>(&'a Snapshot<'a>);

impl Database {
    /// Runs `read` over one snapshot. A restore of the store waits until it returns; see [`Self::is_restoring`].
    pub fn with_reader<T>(
        &self,
        budget: &Budget<'_>,
        now_ms: i64,
        read: impl FnOnce(&Reader<'_>) -> Result<T>,
    ) -> Result<T> {
        self.with_snapshot(budget, now_ms, |snapshot| read(&Reader(snapshot)))
    }
}

impl Reader<'_> {
    /// Passes each document of the result of a read to `emit`. The result limits of the budget do not apply.
    pub fn stream(&self, env: &str, op: &Op, emit: &mut Emit<'_>) -> Result<()> {
        match op {
            Op::Find { collection, find } => self.find(env, collection, find, emit),
            Op::Aggregate { collection, pipeline, seed } => {
                let request = Request {
                    env,
                    collection,
                    pipeline,
                    visible: RawDocument::from_bytes(EMPTY_DOCUMENT).map_err(malformed)?,
                    seed: *seed,
                    joined: None,
                };
                aggregate::stream(self.0, &request, emit)
            }
            _ => Err(Error::invalid("a cursor reads a find or an aggregation")),
        }
    }

    /// Removes and returns the advisor's findings about the reads so far.
    pub fn take_findings(&self) -> Vec<Finding> {
        self.0.budget.advisor.take()
    }

    fn find(&self, env: &str, collection: &str, find: &FindOp, emit: &mut Emit<'_>) -> Result<()> {
        let mut query = Query::parse(find, self.0.now_ms, u64::MAX)?;
        let has_positions = query.is_paged;
        (query.limit, query.is_paged) = (find.limit, false);
        if query.limit == Some(0) {
            return Ok(());
        }
        let collection = self.0.catalog.require(env, collection)?;
        let mut scan = self.0.plan(collection, &query)?;
        let mut remaining = query.limit.unwrap_or(u64::MAX);
        let mut output = |id: &[u8], document: &RawDocument| {
            remaining -= 1;
            let position = if has_positions { id } else { &[] };
            Ok(emit(position, &query.project(document)?)? && remaining > 0)
        };
        if scan.plan.ordered {
            return scan.run(&query, &mut output);
        }
        aggregate::sort_with_spill(&mut scan, &query, &mut output)
    }
}
