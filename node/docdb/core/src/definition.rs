//! The definition of a collection: its indexes, rules, schema and total, in the form that `ListCollections` uses.
//!
//! From feature level 1, every change of a definition is written to the change log, so that a backup can follow it.

use bson::{Bson, Document, RawDocument, RawDocumentBuf, doc};
use serde::Deserialize;

use crate::apply::Place;
use crate::automatic::{self, Step};
use crate::catalog::{Collection, IndexState};
use crate::change_log::{ChangeKind, ChangeRef};
use crate::command::WriteOp;
use crate::draft::Draft;
use crate::error::{Error, Result};
use crate::kv::{StorageError, StorageResult};
use crate::op::{IndexField, IndexOptions, IndexSpec, Op, ValidationLevel};
pub use crate::owner_index::is_definition as is_built_in_index;
use crate::read::{index_document, raw};
use crate::state::State;
use crate::statistics;

/// Logs the definition that `op` has changed, if it has changed one.
pub(crate) fn log(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    env: &str,
    op: &WriteOp,
) -> StorageResult<()> {
    let (WriteOp::CreateIndex { collection, .. }
    | WriteOp::CreateIndexWith { collection, .. }
    | WriteOp::DropIndex { collection, .. }
    | WriteOp::Automatic { collection, step: Step::Create { .. } | Step::Retire { .. } | Step::Restore { .. } }
    | WriteOp::SetAccess { collection, .. }
    | WriteOp::SetValidator { collection, .. }
    | WriteOp::KeepTotal { collection, .. }) = op
    else {
        return Ok(());
    };
    let collection = state.catalog.get(env, collection);
    let Some(collection) = collection.filter(|_| state.level() >= 1) else {
        return Ok(());
    };
    let definition = describe(collection).map_err(|error| StorageError::corrupt(error.message))?;
    let name = collection.name.clone();
    let change = ChangeRef::new(ChangeKind::Define, env, &name, place.now_ms);
    let change = change.images(None, Some(&definition));
    state.log_change_ref(draft, place.log_index, &change)
}

fn describe(collection: &Collection) -> Result<RawDocumentBuf> {
    // A failed index is described with the text of its error, which may differ between replicas.
    let indexes = collection.listed_indexes();
    let indexes = indexes.filter(|index| !matches!(index.state, IndexState::Failed { .. }));
    let indexes: Vec<Document> = indexes.map(index_document).collect();
    let mut described = doc! { "name": &*collection.name, "indexes": indexes };
    if let Some(total) = &collection.total {
        described.insert("total", doc! { "path": total.path.as_str() });
    }
    automatic::describe::add(collection, &mut described, |it| Ok(index_document(it)))?;
    statistics::describe_checks(collection, &mut described)?;
    raw(&described)
}

#[derive(Deserialize)]
struct Definition {
    #[serde(default)]
    indexes: Vec<Index>,
    total: Option<Total>,
    validator: Option<Validator>,
    access: Option<RawDocumentBuf>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Index {
    name: String,
    fields: Vec<Field>,
    unique: bool,
    state: String,
    #[serde(default)]
    sparse: bool,
    partial_filter_expression: Option<RawDocumentBuf>,
    expire_after_seconds: Option<u32>,
}

#[derive(Deserialize)]
pub(crate) struct Field {
    path: String,
    direction: Bson,
}

impl From<Field> for IndexField {
    fn from(field: Field) -> Self {
        Self { path: field.path, descending: field.direction == Bson::Int32(-1) }
    }
}

#[derive(Deserialize)]
struct Total {
    path: String,
}

#[derive(Deserialize)]
struct Validator {
    level: String,
    schema: RawDocumentBuf,
}

impl Index {
    fn into_op(self, collection: String) -> Op {
        let is_geo = |field: &Field| field.direction.as_str().is_some();
        let geo = self.fields.iter().position(is_geo);
        let fields = self.fields.into_iter().map(IndexField::from);
        Op::CreateIndexWith {
            collection,
            index: IndexSpec { name: self.name, fields: fields.collect(), unique: self.unique },
            options: IndexOptions {
                sparse: self.sparse,
                partial: self.partial_filter_expression.unwrap_or_default(),
                expire_after_seconds: self.expire_after_seconds,
                geo: geo.map(|at| at as u32),
            },
        }
    }
}

/// The operations that give an existing `collection` a definition. Indexes whose build had failed are left out.
pub fn operations(collection: &str, definition: &RawDocument) -> Result<Vec<Op>> {
    let automatic = automatic::describe::restoring(definition)?;
    let automatic = automatic.map(|step| step.into_op(collection));
    let definition: Definition = bson::deserialize_from_slice(definition.as_bytes())
        .map_err(|error| Error::invalid(format!("invalid collection definition: {error}")))?;
    let collection = || collection.to_owned();
    let indexes = definition.indexes.into_iter();
    let indexes = indexes.filter(|index| index.state != "failed");
    let mut ops: Vec<Op> = indexes.map(|index| index.into_op(collection())).collect();
    ops.extend(automatic);
    ops.extend(definition.total.map(|total| Op::KeepTotal { collection: collection(), path: total.path }));
    ops.extend(definition.validator.map(|validator| Op::SetValidator {
        collection: collection(),
        schema: validator.schema,
        level: match validator.level.as_str() {
            "warn" => ValidationLevel::Warn,
            _ => ValidationLevel::Strict,
        },
    }));
    ops.extend(definition.access.map(|access| Op::SetAccess { collection: collection(), access }));
    Ok(ops)
}
