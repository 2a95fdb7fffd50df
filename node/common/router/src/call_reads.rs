//! Tells a call's fence on which documents its requests depend.
//!
//! An undo must know that, because a payment callback may have acted on a change that it takes back.

use std::sync::Arc;

use yunbase_base::call::{Failure, is_system};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::fence::{self, Fence};
use yunbase_docdb_core::history::Read;
use yunbase_docdb_core::op::{Op, OpReply};

/// A request of a call that records its reads.
pub(crate) struct Watched {
    fence: Arc<dyn Fence>,
    /// Empty for the commit of a transaction.
    collection: String,
}

impl Watched {
    /// Notes what `op` reads. `None` unless the current call records its reads, and `op` concerns the app's collections.
    pub(crate) fn of(op: &Op) -> Option<Box<Self>> {
        let collection = Some(op.collection().unwrap_or_default()).filter(|name| !is_system(name))?;
        let fence = fence::current().filter(|fence| fence.records_reads())?;
        if let Some(read) = Read::of(op) {
            fence.note_reads(read.into());
        }
        Some(Box::new(Self { fence, collection: collection.to_owned() }))
    }

    /// A duplicate tells the function of a document that its request has not named.
    pub(crate) fn end(self, outcome: &Result<OpReply, Failure>) {
        if matches!(outcome, Err(failure) if failure.code == ErrorCode::DatabaseDuplicateWrite) {
            self.fence.note_reads(Read::all_of(&self.collection).into());
        }
    }
}
