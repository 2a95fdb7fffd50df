//! Tells a call's fence in which collections its requests match nothing.
//!
//! Such a request leaves no trace in the history. An undo must know of it, because the document that it brings back may be the one that
//! a payment callback was looking for.

use std::sync::Arc;

use yunbase_base::call::{Failure, is_system};
use yunbase_base::functions::fence::{self, Fence};
use yunbase_docdb_core::op::{Op, OpReply};

use crate::notes::is_empty;

/// A request of a call that records its misses.
pub(crate) struct Watched {
    fence: Arc<dyn Fence>,
    collection: String,
}

impl Watched {
    /// `None` unless the current call records its misses, and `op` concerns a collection of the app.
    pub(crate) fn of(op: &Op) -> Option<Box<Self>> {
        let collection = op.collection().filter(|name| !is_system(name))?;
        let fence = fence::current().filter(|fence| fence.records_misses())?;
        Some(Box::new(Self { fence, collection: collection.to_owned() }))
    }

    pub(crate) fn end(self, outcome: &Result<OpReply, Failure>) {
        if outcome.as_ref().is_ok_and(is_empty) {
            self.fence.note_miss(self.collection);
        }
    }
}
