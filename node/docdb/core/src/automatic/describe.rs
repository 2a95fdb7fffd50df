//! Describes automatic indexes to the node, to the owner and to backups, and reads a backup's description.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bson::{DateTime, Document, RawDocument, doc};
use serde::Deserialize;

use super::{Admission, Declined, LEVEL, Step, admit, origins};
use crate::catalog::{Collection, Index};
use crate::database::space::entry_bytes;
use crate::definition::Field;
use crate::error::{Error, Result};
use crate::op::IndexField;
use crate::state::load_tally;
use crate::{Budget, Database, statistics};

/// An automatic index on this replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// Its environment.
    pub env: Arc<str>,
    /// Its collection.
    pub collection: Arc<str>,
    /// Its name.
    pub name: String,
    /// Its fields.
    pub fields: Vec<IndexField>,
    /// Whether its build has ended.
    pub is_ready: bool,
    /// As in [`Step::Create`].
    pub requester: Option<u64>,
    /// When its build began.
    pub created_ms: i64,
    /// The time of the last [`Step::Used`].
    pub used_ms: Option<i64>,
    /// The queries that it has served since this replica was opened.
    pub uses: u64,
    /// Its estimated size.
    pub bytes: u64,
}

impl Database {
    /// The automatic indexes of all environments, without those of dropped collections.
    pub fn automatic_indexes(&self) -> Result<Vec<Status>> {
        self.with_snapshot(&Budget::new(&|| false), 0, |snapshot| {
            let live = snapshot.catalog.all().filter(|one| one.belongs_to_app());
            let mut all = Vec::new();
            for (collection, at, origin) in live.flat_map(|one| origins(one)) {
                let index = &collection.indexes[at];
                let documents = load_tally(snapshot.view, collection.id)?.documents;
                all.push(Status {
                    env: collection.env.clone(),
                    collection: collection.name.clone(),
                    name: index.spec.name.clone(),
                    fields: index.spec.fields.clone(),
                    is_ready: index.is_ready(),
                    requester: origin.requester,
                    created_ms: origin.created_ms,
                    used_ms: origin.used_ms,
                    uses: index.noted.uses.load(Ordering::Relaxed),
                    bytes: match index.is_ready() {
                        true => statistics::bytes_estimate(snapshot.view, index, documents)?,
                        false => documents * entry_bytes(index.spec.fields.len()),
                    },
                });
            }
            Ok(all)
        })
    }

    /// The estimated size of the index that [`Step::Create`] would build; `None` if it would build none.
    pub fn automatic_index_bytes(
        &self,
        env: &str,
        collection: &str,
        fields: &[IndexField],
        requester: Option<u64>,
    ) -> Option<u64> {
        let bytes = self.with_snapshot(&Budget::new(&|| false), 0, |snapshot| {
            let collection = snapshot.catalog.require(env, collection)?;
            let documents = load_tally(snapshot.view, collection.id)?.documents;
            // The advisor, which knows the time, has already left out the indexes that are declined for a while.
            let admission = admit(snapshot.catalog, collection, fields, requester, i64::MAX);
            let builds = matches!(admission, Admission::Builds(_));
            Ok(builds.then(|| documents * entry_bytes(fields.len())))
        });
        bytes.ok().flatten().filter(|_| self.level() >= LEVEL)
    }
}

/// Index fields as descriptions list them.
pub(crate) fn fields(fields: &[IndexField]) -> Vec<Document> {
    let describe = |field: &IndexField| {
        doc! { "path": &field.path, "direction": if field.descending { -1 } else { 1 } }
    };
    fields.iter().map(describe).collect()
}

/// Adds the automatic and the declined indexes to the description of a collection.
pub(crate) fn add(
    collection: &Collection,
    described: &mut Document,
    mut describe: impl FnMut(&Index) -> Result<Document>,
) -> Result<()> {
    let mut indexes = Vec::new();
    for (_, at, origin) in origins(collection) {
        let mut index = describe(&collection.indexes[at])?;
        index.insert("cause", &origin.cause);
        index.insert("createdAt", DateTime::from_millis(origin.created_ms));
        if let Some(used_ms) = origin.used_ms {
            index.insert("lastUsedAt", DateTime::from_millis(used_ms));
        }
        if let Some(requester) = origin.requester {
            index.insert("requester", format!("{requester:016x}"));
        }
        indexes.push(index);
    }
    let declined = collection.declined.iter().map(|one| match one.until_ms {
        Some(ms) => doc! { "fields": fields(&one.fields), "until": DateTime::from_millis(ms) },
        None => doc! { "fields": fields(&one.fields) },
    });
    for (name, list) in [("automaticIndexes", indexes), ("declinedIndexes", declined.collect())] {
        if !list.is_empty() {
            described.insert(name, list);
        }
    }
    Ok(())
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Definition {
    automatic_indexes: Vec<Listed>,
    declined_indexes: Vec<Listed>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Listed {
    fields: Vec<Field>,
    cause: String,
    requester: String,
    until: Option<DateTime>,
}

/// The step that restores what [`add`] has added to a definition, if anything.
pub(crate) fn restoring(definition: &RawDocument) -> Result<Option<Step>> {
    let definition: Definition = bson::deserialize_from_slice(definition.as_bytes())
        .map_err(|error| Error::invalid(format!("invalid collection definition: {error}")))?;
    let fields = |listed: Vec<Field>| listed.into_iter().map(IndexField::from).collect();
    let indexes = definition.automatic_indexes.into_iter().map(|one| {
        let requester = u64::from_str_radix(&one.requester, 16).ok();
        (fields(one.fields), one.cause, requester)
    });
    let declined = definition
        .declined_indexes
        .into_iter()
        .map(|one| Declined { fields: fields(one.fields), until_ms: one.until.map(DateTime::timestamp_millis) });
    Ok((indexes.len() + declined.len() > 0)
        .then(|| Step::Restore { indexes: indexes.collect(), declined: declined.collect() }))
}
