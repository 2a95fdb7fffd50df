//! Learns from a sample of a collection which types its fields have, and which values a form cannot hold.

use std::collections::HashMap;

use bson::{Bson, Document, doc};
use tonic::Status;
use yunbase_docdb_core::op::FindOp;
use yunbase_server_proto as proto;

use super::definition::{Field, Kind};
use super::rows::{Rows, decode, encode, id_text, projection};
use super::types::{StoredType, fits, has_ambiguous_unit, is_blank, typical};

/// Read from each end of the collection, because imported and generated ids sort apart.
const ROWS_PER_END: usize = 250;

/// By the name of the field.
pub(super) type StoredTypes = HashMap<String, StoredType>;

impl Rows<'_> {
    async fn sample(&self, fields: &[&Field]) -> Result<Vec<Document>, Status> {
        let mut rows: Vec<Document> = Vec::new();
        if fields.is_empty() {
            return Ok(rows);
        }
        for direction in [-1, 1] {
            let find = FindOp {
                projection: projection(fields.iter().copied())?,
                sort: encode(&doc! { "_id": direction })?,
                limit: Some(ROWS_PER_END as u64),
                ..FindOp::default()
            };
            let seen = rows.last().and_then(|row| row.get("_id")).cloned();
            for row in self.read(find).await? {
                let row = decode("row", row.as_bytes())?;
                if row.get("_id") == seen.as_ref() {
                    break;
                }
                rows.push(row);
            }
            if rows.len() < ROWS_PER_END {
                break;
            }
        }
        Ok(rows)
    }

    /// A value of the usual type of each field. Long texts are costly to read, and are always strings.
    pub(super) async fn typical_row(&self, mut fields: Vec<&Field>) -> Result<Document, Status> {
        fields.retain(|field| field.kind != Kind::LongText);
        let rows = self.sample(&fields).await?;
        let values = fields.into_iter().filter_map(|field| Some((field.name.clone(), typical(field, &rows)?.clone())));
        Ok(values.collect())
    }

    /// The type that each field has in `row`, or else in most rows. Those also decide an ambiguous unit of a date.
    pub(super) async fn stored_types(&self, row: &Document, fields: Vec<&Field>) -> Result<StoredTypes, Status> {
        let (mut types, mut unknown) = (StoredTypes::new(), Vec::new());
        for field in fields {
            let value = row.get(&field.name).unwrap_or(&Bson::Null);
            let own = StoredType::of(field, value);
            types.extend(own.map(|own| (field.name.clone(), own)));
            if own.is_none() || is_blank(field, value) || has_ambiguous_unit(field, value) {
                unknown.push(field);
            }
        }
        let typical = self.typical_row(unknown.clone()).await?;
        for field in unknown {
            let mut usual = typical.get(&field.name).and_then(|value| StoredType::of(field, value));
            if row.get(&field.name).is_some_and(|value| has_ambiguous_unit(field, value)) {
                usual = match (types.get(&field.name), usual) {
                    (Some(StoredType::Seconds(own)), Some(StoredType::Milliseconds(_))) => {
                        Some(StoredType::Milliseconds(*own))
                    }
                    (Some(StoredType::Milliseconds(own)), Some(StoredType::Seconds(_))) => {
                        Some(StoredType::Seconds(*own))
                    }
                    _ => None,
                };
            }
            if let Some(StoredType::Pictures { is_list, .. }) = &mut usual {
                *is_list |= row.get_array(&field.name).is_ok_and(Vec::is_empty);
            }
            types.extend(usual.map(|usual| (field.name.clone(), usual)));
        }
        Ok(types)
    }

    /// The form, with the fields marked that cannot hold some stored value.
    pub(super) async fn with_mismatches(&self) -> Result<proto::Form, Status> {
        let fields: Vec<&Field> = self.form.fields.iter().collect();
        let rows = self.sample(&fields).await?;
        let mut form = self.form.shown();
        for (field, shown) in fields.into_iter().zip(&mut form.fields) {
            let mut unfit = rows.iter().filter(|row| row.get(&field.name).is_some_and(|value| !fits(field, value)));
            shown.mismatch = unfit.next().map(|first| proto::FormMismatch {
                count: 1 + unfit.count() as u32,
                checked: rows.len() as u32,
                example_id: id_text(first),
            });
        }
        Ok(form)
    }
}
