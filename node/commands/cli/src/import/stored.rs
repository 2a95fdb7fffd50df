//! Lets the table reader, which runs on a thread of its own, query the collection that it imports into.

use std::sync::{Arc, Mutex};

use bson::Document;
use bytes::Bytes;
use tokio::runtime::Handle;
use yunbase_base::error_code::ErrorCode;
use yunbase_client::{Client, Error};
use yunbase_transfer::read::{Collection, Destination, Existing, Page, Refusal};
use yunbase_transfer::{Source, WorkbookKey};

use super::Conflict;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::workbook_key;

/// The code of the refusal for a query that has failed.
const QUERY_FAILED: &str = "query_failed";

pub(super) struct Stored {
    client: Client,
    target: Environment,
    name: String,
    runtime: Handle,
    /// The last error, with its exit code.
    failure: Mutex<Option<CliError>>,
}

impl Stored {
    pub(super) fn new(client: &Client, target: &Environment, name: &str) -> Arc<Self> {
        Arc::new(Self {
            client: client.clone(),
            target: target.clone(),
            name: name.to_owned(),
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
        self.failure.lock().ok()?.take_if(|_| refusal.code == QUERY_FAILED)
    }

    /// The result of a query, or the default if the collection is missing.
    fn query<T: Default + Send + 'static>(
        &self,
        query: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Result<T, Refusal> {
        self.wait(async move {
            match query.await {
                Err(error) if error.code() == ErrorCode::DatabaseCollectionNotExist => Ok(T::default()),
                outcome => outcome.map_err(CliError::from),
            }
        })
    }

    fn wait<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, CliError>> + Send + 'static,
    ) -> Result<T, Refusal> {
        let failed = |reason: String| Refusal::new(QUERY_FAILED, format!("the collection cannot be queried: {reason}"));
        // A task is cancelled when the runtime ends, where a timer on this thread would panic.
        let outcome = self.runtime.block_on(self.runtime.spawn(request));
        outcome.map_err(|error| failed(error.to_string()))?.map_err(|error| {
            let refusal = failed(error.to_string());
            if let Ok(mut failure) = self.failure.lock() {
                *failure = Some(error);
            }
            refusal
        })
    }
}

impl Collection for Stored {
    fn find(&self, filter: &Document, limit: u64, after: Bytes) -> Result<Page, Refusal> {
        let collection = self.client.collection::<Document>(&self.name);
        let find = collection.find(filter.clone()).limit(limit).after(after);
        self.query(async move {
            let page = find.page_raw().await?;
            Ok(Page { documents: page.documents, next: page.next })
        })
    }

    fn source(&self) -> Result<Option<Source>, Refusal> {
        let client = self.client.clone();
        let known = self.query(async move { client.list_collections().await })?;
        Ok(Source::find(&known, &self.name))
    }

    fn workbook_key(&self, salt: &str) -> Result<WorkbookKey, Refusal> {
        let (target, salt) = (self.target.clone(), salt.to_owned());
        self.wait(async move { Box::pin(workbook_key::get(&target, salt)).await })
    }
}
