//! Finds the declared indexes whose build has failed, for `doctor` and the alerts.
//!
//! Such an index stays listed until it is dropped, but serves no query and enforces no uniqueness.

use bson::Document;
use futures::future::BoxFuture;
use serde::Deserialize;
use yunbase_base::call::{Failure, is_system};
use yunbase_base::system_store::{Scope, SystemStore, record, unexpected};
use yunbase_docdb_core::op::{Op, OpReply};

/// A collection of the app, as far as it matters here.
#[derive(Deserialize)]
pub struct Collection {
    /// Its name.
    pub name: String,
    indexes: Vec<Document>,
}

impl Collection {
    /// The name of each failed index, and the reason.
    pub fn failed_indexes(&self) -> impl Iterator<Item = (&str, &str)> {
        let indexes = self.indexes.iter();
        indexes.filter_map(|index| Some((index.get_str("name").ok()?, index.get_str("error").ok()?)))
    }
}

/// The collections of an environment, without those of the system.
pub fn collections<'a>(store: &'a SystemStore, scope: &'a Scope) -> BoxFuture<'a, Result<Vec<Collection>, Failure>> {
    Box::pin(async move {
        let OpReply::Described { documents } = store.run(scope, Op::ListCollections).await? else {
            return Err(unexpected());
        };
        let mut all: Vec<Collection> = documents.iter().map(record).collect::<Result<_, _>>()?;
        all.retain(|one| !is_system(&one.name));
        Ok(all)
    })
}
