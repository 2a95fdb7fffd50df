//! A case: the contents of a database and one request.

use bson::{Bson, Document, doc};

/// The `_id` of an upserted document whose request names none.
pub(super) const UPSERT_ID: &str = "upserted";

/// A case is one document, so that it can be printed, parsed and reduced without regard to its meaning. Every field but
/// `op` is optional.
///
/// | Field | Meaning |
/// |---|---|
/// | `main`, `other` | The documents of two collections. Those that an index rejects are left out. |
/// | `indexes` | Indexes of `main`, as in MongoDB's `createIndexes`, without names. |
/// | `otherIndexes` | Indexes of `other`. Only yunbase creates them, so MongoDB joins in `_id` order. |
/// | `op` | `find`, `count`, `aggregate`, `insert`, `update`, `replace` or `remove`, on `main`. |
/// | `filter`, `sort`, `projection`, `skip`, `limit`, `pipeline`, `document`, `update`, `upsert`, `multi` | Its arguments. |
#[derive(Clone)]
pub(super) struct Case(pub(super) Document);

impl Case {
    pub(super) fn op(&self) -> &str {
        self.0.get_str("op").unwrap()
    }

    pub(super) fn document(&self, name: &str) -> Document {
        self.0.get_document(name).cloned().unwrap_or_default()
    }

    pub(super) fn documents(&self, name: &str) -> Vec<Document> {
        let values = self.0.get_array(name).into_iter().flatten();
        values.filter_map(Bson::as_document).cloned().collect()
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.0.get_bool(name).unwrap_or(false)
    }

    pub(super) fn number(&self, name: &str) -> Option<u32> {
        self.0.get_i32(name).ok()?.try_into().ok()
    }

    /// The encoding of some fields. Unlike `==` on documents, it distinguishes the order of fields.
    pub(super) fn bytes_of(&self, names: &[&str]) -> Vec<u8> {
        let fields = self.0.iter().filter(|(name, _)| names.contains(&name.as_str()));
        let fields = fields.map(|(name, value)| (name.clone(), value.clone()));
        fields.collect::<Document>().to_vec().unwrap()
    }

    /// Index definitions with names such as `a_1_b_-1`. Of several with the same key, only the first is kept.
    pub(super) fn indexes(&self, name: &str) -> Vec<Document> {
        let mut indexes: Vec<Document> = Vec::new();
        for mut index in self.documents(name) {
            let key = index.get_document("key").into_iter().flatten();
            let parts: Vec<_> = key.map(|(path, order)| format!("{path}_{order}")).collect();
            index.insert("name", parts.join("_"));
            let is_new = indexes.iter().all(|it| it.get("name") != index.get("name"));
            if is_new && !parts.is_empty() {
                indexes.push(index);
            }
        }
        indexes
    }

    /// The pipeline, with a sort after each stage whose output order is undefined.
    pub(super) fn pipeline(&self) -> Vec<Document> {
        let mut stages = Vec::new();
        for stage in self.documents("pipeline") {
            let unordered = ["$group", "$sortByCount", "$setWindowFields"];
            let is_unordered = unordered.iter().any(|name| stage.contains_key(name));
            stages.push(stage);
            if is_unordered {
                stages.push(doc! { "$sort": { "_id": 1 } });
            }
        }
        stages
    }

    /// Whether any field of the case, at any depth, satisfies `test`. Array elements have an empty name.
    pub(super) fn has(&self, mut test: impl FnMut(&str, &Bson) -> bool) -> bool {
        self.0.iter().any(|(name, value)| has(name, value, &mut test))
    }

    /// Whether the case uses one of these operators.
    pub(super) fn uses(&self, operators: &[&str]) -> bool {
        self.has(|name, _| operators.contains(&name))
    }
}

fn has(name: &str, value: &Bson, test: &mut impl FnMut(&str, &Bson) -> bool) -> bool {
    test(name, value)
        || match value {
            Bson::Document(fields) => fields.iter().any(|(name, value)| has(name, value, test)),
            Bson::Array(values) => values.iter().any(|value| has("", value, test)),
            _ => false,
        }
}
