//! Reads the pages of an export: from one snapshot while its cursor lasts, and with separate queries after that.

use bson::Document;
use bytes::Bytes;
use yunbase_client::{Cursor, Find, Snapshot};

use crate::failure::CliError;

pub(super) struct Pages {
    find: Find<Document>,
    cursor: Option<Cursor<Document>>,
    /// Where the next page begins.
    pub(super) after: Bytes,
    left: Option<u64>,
    has_ended: bool,
    /// Why the cursor failed, if it did.
    pub(super) snapshot_failure: Option<String>,
}

impl Pages {
    /// Reads at most `left` documents after a position, from `snapshot` if there is one.
    pub(super) fn new(
        find: Find<Document>,
        (after, left): (Bytes, Option<u64>),
        snapshot: Option<&mut Snapshot>,
    ) -> Result<Self, CliError> {
        let mut pages = Self { find, cursor: None, after, left, has_ended: left == Some(0), snapshot_failure: None };
        if let Some(snapshot) = snapshot.filter(|_| !pages.has_ended) {
            pages.cursor = Some(pages.rest().cursor_in(snapshot)?);
        }
        Ok(pages)
    }

    /// The query for all that has not been read.
    fn rest(&self) -> Find<Document> {
        let find = self.find.clone().after(self.after.clone());
        match self.left {
            Some(left) => find.limit(left),
            None => find,
        }
    }

    pub(super) async fn next(&mut self) -> Result<Option<Vec<Bytes>>, CliError> {
        if self.has_ended {
            return Ok(None);
        }
        let (documents, next) = self.read().await?;
        let count = documents.len() as u64;
        self.left = self.left.map(|left| left.saturating_sub(count));
        // A position that does not advance would be requested forever.
        let is_stuck = count == 0 && next == self.after;
        self.has_ended = next.is_empty() || is_stuck || self.left == Some(0);
        self.after = next;
        Ok(Some(documents))
    }

    async fn read(&mut self) -> Result<(Vec<Bytes>, Bytes), CliError> {
        if let Some(cursor) = &mut self.cursor {
            match cursor.page_raw().await {
                Ok(page) => return Ok((page.unwrap_or_default(), cursor.position().clone())),
                // If the query itself is at fault, it fails again below.
                Err(error) => self.snapshot_failure = Some(error.message().to_owned()),
            }
            self.cursor = None;
        }
        let page = self.rest().page_raw().await?;
        Ok((page.documents, page.next))
    }
}
