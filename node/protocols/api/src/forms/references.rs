//! The fields of a form that name a document of another collection. Only that document's `_id` and label are ever read.

use bson::{Bson, Document, doc};
use tonic::Status;
use yunbase_base::system_store::is_missing;
use yunbase_docdb_core::op::Op;

use super::definition::is_id;
use super::rows::{Rows, decode};
use super::search::{self, Named};

/// Labels that one word of a search may match. Their ids become part of the filter.
const MATCHES_MAX: u32 = 500;

impl Rows<'_> {
    /// The documents that the field `name` may name.
    pub(super) fn targets(&self, name: &str) -> Result<Self, Status> {
        Ok(Self {
            service: self.service,
            form: self.form.of_targets(name).map_err(Status::invalid_argument)?,
            origin: self.origin.clone(),
            caller: self.caller.clone(),
            reads_all_files: false,
        })
    }

    async fn is_dropped(&self) -> Result<bool, Status> {
        match self.execute(Op::ListIndexes { collection: self.collection() }).await {
            Ok(_) => Ok(false),
            Err(failure) if is_missing(&failure) => Ok(true),
            Err(failure) => Err(self.refusal(failure)),
        }
    }

    /// Like [`Self::targets`], but says so if their collection has been dropped or renamed since the form was saved.
    pub(super) async fn existing_targets(&self, name: &str) -> Result<Self, Status> {
        let targets = self.targets(name)?;
        if !Box::pin(targets.is_dropped()).await? {
            return Ok(targets);
        }
        let field = self.form.field(name).map_err(Status::invalid_argument)?;
        let (label, collection) = (field.label(), targets.collection());
        Err(Status::failed_precondition(format!(
            "`{label}` refers to collection `{collection}`, which no longer exists; ask a developer to restore it or to change the form"
        )))
    }

    /// Refuses a reference to a document that does not exist.
    pub(super) async fn check_targets(&self, values: &Document) -> Result<(), Status> {
        for field in self.form.references() {
            let Some(id) = values.get(&field.name).filter(|id| **id != Bson::Null) else {
                continue;
            };
            if self.existing_targets(&field.name).await?.count(&doc! { "_id": { "$eq": id } }).await? == 0 {
                let label = field.label();
                return Err(Status::invalid_argument(format!(
                    "`{label}` names a document that does not exist; choose another"
                )));
            }
        }
        Ok(())
    }

    /// Searches the labels of the references. Also returns whether some matches were left out.
    pub(super) async fn named_by(&self, words: &[&str]) -> Result<(Named, bool), Status> {
        let (mut named, mut stopped_early) = (Named::new(), false);
        for field in self.form.references() {
            let targets = self.targets(&field.name)?;
            // A dropped collection has no labels, and the other fields can still be searched.
            if words.is_empty() || targets.is_dropped().await? {
                continue;
            }
            for word in words {
                let filter = search::filter(&targets.form.fields, &[*word], &Named::new());
                let filter = filter.map_err(Status::invalid_argument)?;
                let (found, total) = tokio::try_join!(targets.find(&filter, 0, MATCHES_MAX), targets.count(&filter))?;
                stopped_early |= total > found.len() as u64;
                let mut ids: Vec<Bson> = Vec::new();
                for row in &found {
                    ids.extend(decode("row", row.as_bytes())?.remove("_id").filter(is_id));
                }
                named.entry((*word).to_owned()).or_default().push(doc! { &field.name: { "$in": ids } });
            }
        }
        Ok((named, stopped_early))
    }
}
