//! Infers from the data which unique indexes are sparse, because the vendor's description of an index does not say.
//!
//! A unique index that is not sparse admits only one document without its fields.

use bson::RawDocument;
use serde_json::Value;
use yunbase_cli::text;
use yunbase_docdb_core::value::path::{Path, index_values};

use crate::outcome::collection_named;
use crate::{Edit, Pull};

/// A unique index of the vendor.
pub(crate) struct UniqueIndex {
    declared: Value,
    paths: Vec<Path>,
    /// The exported documents that have none of its fields.
    lacking: u64,
}

impl UniqueIndex {
    /// `None` unless the index is unique and can be declared as sparse.
    pub(crate) fn of(declared: &Value) -> Option<Self> {
        let keys = declared["keys"].as_object()?;
        if declared["unique"] != true || !keys.values().all(Value::is_number) {
            return None;
        }
        let paths = keys.keys().map(|path| Path::parse(path).ok());
        Some(Self { declared: declared.clone(), paths: paths.collect::<Option<_>>()?, lacking: 0 })
    }

    pub(crate) fn observe(&mut self, document: &[u8]) {
        let Ok(document) = RawDocument::from_bytes(document) else {
            return;
        };
        let is_missing =
            |path: &Path| index_values(document, path).is_ok_and(|found| found.values.iter().all(Option::is_none));
        self.lacking += u64::from(self.paths.iter().all(is_missing));
    }
}

fn is_same(one: &Value, other: &Value) -> bool {
    one["keys"].is_object() && one["keys"] == other["keys"] && one["unique"] == other["unique"]
}

/// `member` with each of its indexes as sparse as in `here`, so that this option never counts as a change of either side.
pub(crate) fn aligned(mut member: Value, here: Option<&Value>) -> Value {
    for index in member.as_array_mut().into_iter().flatten() {
        let mut declared = here.and_then(Value::as_array).into_iter().flatten();
        let same = declared.find(|one| is_same(one, index));
        if let Some(options) = index.as_object_mut() {
            match same.and_then(|same| same.get("sparse")) {
                Some(sparse) => options.insert("sparse".to_owned(), sparse.clone()),
                None => options.remove("sparse"),
            };
        }
    }
    member
}

impl Pull {
    /// The changes to `yunbase.json`, whose content is `file`, that the documents read by [`Self::copy`] call for.
    pub fn edits_from_data(&mut self, file: &Value) -> Vec<Edit> {
        let mut edits = Vec::new();
        for (collection, unique) in &self.settings.unique_indexes {
            let before = &file["collections"][collection]["indexes"];
            let mut indexes = before.clone();
            for index in indexes.as_array_mut().into_iter().flatten() {
                let Some(found) = unique.iter().find(|one| is_same(&one.declared, index)) else {
                    continue;
                };
                let (name, count) = (&found.declared["name"], found.lacking);
                let message = match (count, index["sparse"].as_bool()) {
                    (0, _) | (1, Some(_)) | (_, Some(true)) => continue,
                    (1, None) => text!(
                        "one document lacks the fields of the unique index {name}, and a second one would be refused; if they are optional, set `sparse` to true in yunbase.json",
                        "有一个文档缺少唯一索引 {name} 的字段，再有这样的文档就会被拒绝；如果这些字段可以不填，请在 yunbase.json 中将 `sparse` 设为 true"
                    ),
                    _ => {
                        index["sparse"] = true.into();
                        text!(
                            "{count} documents lack the fields of the unique index {name}, so it is declared as sparse; if it is already deployed, drop it with `yunbase db index drop`, pull, and deploy again",
                            "有 {count} 个文档缺少唯一索引 {name} 的字段，因此已将它声明为稀疏索引；如果它已经部署，请用 `yunbase db index drop` 删除，重新复制，然后再次部署"
                        )
                    }
                };
                self.findings.add(&collection_named(collection), message);
            }
            if indexes != *before {
                let path = ["collections", collection.as_str(), "indexes"].map(str::to_owned);
                edits.push(Edit { path: path.into(), value: Some(indexes) });
            }
        }
        edits
    }
}
