//! Lets the table reader, which runs on a thread of its own, query the collection that it imports into.

use std::sync::{Arc, Mutex};

use bson::Document;
use bytes::Bytes;
use tokio::runtime::Handle;
use yunbase_base::error_code::ErrorCode;
use yunbase_client::Client;
use yunbase_transfer::read::{Collection, Destination, Existing, Page, Refusal};

use super::Conflict;
use crate::failure::CliError;

/// The code of the refusal for a query that has failed.
const QUERY_FAILED: &str = "query_failed";

pub(super) struct Stored {
    collection: yunbase_client::Collection<Document>,
    runtime: Handle,
    /// The last error, with its exit code.
    failure: Mutex<Option<CliError>>,
}

impl Stored {
    pub(super) fn new(client: &Client, name: &str) -> Arc<Self> {
        Arc::new(Self {
            collection: client.collection(name),
            runtime: Handle::current(),
            failure: Mutex::default(),
        })
    }

    pub(super) fn destination(self: Arc<Self>, conflict: Conflict) -> Destination {
        Destination {
            collection: self,
            existing: match conflict {
                Conflict::Fail | Conflict::Skip => Existing::Keep,
                Conflict::Replace => Existing::Replace,
                Conflict::Merge => Existing::Merge,
            },
        }
    }

    /// The error of the query that caused `refusal`, if one did.
    pub(super) fn cause(&self, refusal: &Refusal) -> Option<CliError> {
        (self.failure.lock().ok()?).take_if(|_| refusal.code == QUERY_FAILED)
    }
}

impl Collection for Stored {
    fn find(&self, filter: &Document, limit: u64, after: Bytes) -> Result<Page, Refusal> {
        let failed = |reason: String| {
            Refusal::new(
                QUERY_FAILED,
                format!("the collection cannot be queried: {reason}"),
            )
        };
        let find = self
            .collection
            .find(filter.clone())
            .limit(limit)
            .after(after);
        // A task is cancelled when the runtime ends, where a timer on this thread would panic.
        let task = self.runtime.spawn(async move { find.page_raw().await });
        match self
            .runtime
            .block_on(task)
            .map_err(|error| failed(error.to_string()))?
        {
            Ok(page) => Ok(Page {
                documents: page.documents,
                next: page.next,
            }),
            Err(error) if error.code() == ErrorCode::DatabaseCollectionNotExist => {
                Ok(Page::default())
            }
            Err(error) => {
                let refusal = failed(error.to_string());
                if let Ok(mut failure) = self.failure.lock() {
                    *failure = Some(error.into());
                }
                Err(refusal)
            }
        }
    }
}
