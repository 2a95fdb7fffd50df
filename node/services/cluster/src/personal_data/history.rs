//! Removes a person from the histories of the app's collections, so that no undo brings her data back.

use yunbase_base::call::{Failure, is_system};
use yunbase_base::system_store::{SystemStore, or_empty};
use yunbase_docdb_core::history::{Request, Step, Traces};

use super::{Erasure, Holding};

impl Erasure {
    /// Erases the person from one collection and from its history.
    pub async fn apply_with_history(&self, store: &SystemStore, holding: &Holding) -> Result<(), Failure> {
        loop {
            self.apply(store, holding).await?;
            // An undo may have restored a document in between, so the last round must find nothing.
            if !or_empty(self.search(store, holding, true).await)? {
                return Ok(());
            }
        }
    }

    /// Whether the collection's history has a document that was the person's. Needs the same level.
    pub async fn is_in_history(&self, store: &SystemStore, holding: &Holding) -> Result<bool, Failure> {
        or_empty(self.search(store, holding, false).await)
    }

    /// Returns whether there are earlier versions of her documents, and `deletes` them.
    async fn search(&self, store: &SystemStore, holding: &Holding, deletes: bool) -> Result<bool, Failure> {
        if is_system(&holding.name) {
            return Ok(false);
        }
        let (scope, name) = (&holding.scope, &holding.stored_name);
        let (mut from, mut has_found) = (Default::default(), false);
        loop {
            let find = Request::Traces { person: self.person(), from }.into_op(name);
            let Traces { documents, next } = store.run(scope, find).await?.try_into()?;
            if !documents.is_empty() {
                if !deletes {
                    return Ok(true);
                }
                has_found = true;
                store.run(scope, Step::Erase(documents).into_op(name)).await?;
            }
            if next.is_empty() {
                return Ok(has_found);
            }
            from = next;
        }
    }
}
