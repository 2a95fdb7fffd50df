//! Finds two documents that keep a unique index from being built.
//!
//! The node's error names no value, because end users get the same error for their writes.

use bson::{Document, doc};
use serde_json::Value;
use yunbase_client::Collection;

use crate::{ejson, say};

/// What decides the entries of a unique index.
#[derive(Debug)]
pub struct UniqueKey {
    /// The indexed paths.
    pub paths: Vec<String>,
    /// Whether it omits the documents that have none of them.
    pub sparse: bool,
    /// The filter of a partial index; empty for all documents.
    pub partial: Document,
}

impl UniqueKey {
    /// The key of an index as the node describes it; `None` if it is not unique.
    pub(crate) fn of(index: &Document) -> Option<Self> {
        let fields = index.get_array("fields").ok()?.iter();
        let paths = fields.filter_map(|field| field.as_document()?.get_str("path").ok());
        index.get_bool("unique").ok()?.then(|| Self {
            paths: paths.map(str::to_owned).collect(),
            sparse: index.get_bool("sparse").unwrap_or(false),
            partial: index.get_document("partialFilterExpression").cloned().unwrap_or_default(),
        })
    }

    /// Describes one duplicate. The build has the last word: this misses arrays that only overlap, and gives up on a collection
    /// that is too large for one request.
    pub async fn duplicate(&self, collection: &Collection<Document>) -> Option<String> {
        // A number selects an array element in an index, but not in an expression.
        let has_position = |path: &String| path.split('.').any(|part| part.parse::<u32>().is_ok());
        if self.paths.iter().any(has_position) {
            return None;
        }
        let key: Vec<String> = self.paths.iter().map(|path| format!("${path}")).collect();
        let present = self.paths.iter().map(|path| doc! { path: { "$exists": true } });
        let indexed = match self.sparse {
            true => doc! { "$or": present.collect::<Vec<_>>() },
            false => doc! {},
        };
        let absent = key.iter().map(|path| doc! { "$eq": [{ "$type": path }, "missing"] });
        let absent = doc! { "$cond": [{ "$and": absent.collect::<Vec<_>>() }, 1, 0] };
        let pipeline = [
            doc! { "$match": &self.partial },
            doc! { "$match": indexed },
            doc! { "$group": {
                "_id": key, "count": { "$sum": 1 }, "absent": { "$sum": absent },
                "one": { "$min": "$_id" }, "other": { "$max": "$_id" },
            } },
            doc! { "$match": { "count": { "$gt": 1 } } },
            doc! { "$limit": 1 },
        ];
        let found = collection.aggregate(pipeline).all().await.ok()?.pop()?;
        Some(self.describe(&ejson::to_json(found)))
    }

    fn describe(&self, group: &Value) -> String {
        let (key, one, other) = (&group["_id"], &group["one"], &group["other"]);
        let found = say!(
            "several documents have the key {key}, such as {one} and {other}",
            "多条记录的键都是 {key}，例如 {one} 和 {other}"
        );
        match group["absent"] == 0 {
            true => found,
            false => say!(
                "{found}; a missing `{}` counts as null, unless the index is sparse (--sparse)",
                "{found}；缺少 `{}` 的记录按 null 计，除非索引是稀疏索引（--sparse）",
                self.paths.join("`, `")
            ),
        }
    }
}
