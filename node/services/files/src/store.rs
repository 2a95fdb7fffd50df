//! The collections of file storage: their layouts, and which of them reference chunks.

use std::sync::Arc;
use std::time::Duration;

use bson::rawdoc;
use yunbase_base::call::Execute;
use yunbase_base::collections::{FILES, VERSIONS};
use yunbase_base::system_store::{Index, Layout, SystemStore};
use yunbase_docdb_core::op::IndexOptions;

use crate::manifests::SITE_VERSIONS;
use crate::record::{DELETED_FILES, PARTS, UPLOADS};

/// Collections whose records name chunks. Read in this order: what leaves one for another is found in the second.
pub(super) const NAMING_CHUNKS: [&str; 5] = [PARTS, FILES, DELETED_FILES, VERSIONS, SITE_VERSIONS];

/// The store of files: deleted ones can be restored for `retention`, uploads in parts are kept for `parts_life`.
pub(super) fn open(
    execute: Arc<dyn Execute>,
    timeout: Duration,
    retention: Duration,
    parts_life: Duration,
) -> SystemStore {
    let layouts = Arc::new(move |collection: &str| Layout {
        indexes: indexes(collection, retention, parts_life),
        total: size_path(collection),
    });
    SystemStore::new(execute, timeout, layouts)
}

fn indexes(collection: &str, retention: Duration, parts_life: Duration) -> Vec<Index> {
    match collection {
        FILES => vec![
            // Each page of a user's files begins where the last one ended, however many files others have.
            Index {
                options: IndexOptions {
                    partial: rawdoc! { "_openid": { "$exists": true } },
                    ..IndexOptions::default()
                },
                ..Index::of("by_owner", &["_openid", "_id"])
            },
            // Files with the same content are among those of the same size, whose key is shorter than that of a hash.
            Index::of("by_size", &["size"]),
        ],
        DELETED_FILES => vec![Index::expiry("deleted_at", retention)],
        UPLOADS => vec![Index::expiry("begun_at", parts_life)],
        PARTS => vec![Index::of("upload_1", &["upload"]), Index::expiry("stored_at", parts_life)],
        _ => Vec::new(),
    }
}

/// Where the size of the content is that a collection's records name: the database sums it up.
pub(super) fn size_path(collection: &str) -> Option<&'static str> {
    match collection {
        FILES | PARTS => Some("size"),
        DELETED_FILES => Some("file.size"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::system_store::Scope;
    use yunbase_base::testing::{ENV, Fixture};
    use yunbase_docdb_core::op::{Op, OpReply};

    use super::*;

    #[tokio::test]
    async fn files_are_found_by_owner_where_their_rules_came_before_them() {
        let bed = Fixture::new();
        let life = Duration::from_secs(60);
        let store = open(bed, life, life, life);
        let scope = Scope { env: ENV.to_owned(), request_id: "r".to_owned() };
        let files = || FILES.to_owned();
        // As the router does when a caller sets rules.
        for op in [
            Op::CreateCollection { collection: files() },
            Op::SetAccess { collection: files(), access: rawdoc! { "mode": "PRIVATE" } },
        ] {
            store.run(&scope, op).await.expect("carried out");
        }
        let file = bson::doc! { "_id": "a", "_openid": "me" };
        assert_eq!(store.insert(&scope, FILES, &file).await, Ok(true));
        let list = Op::ListIndexes { collection: files() };
        let Ok(OpReply::Described { documents }) = store.run(&scope, list).await else {
            panic!("no indexes");
        };
        let names = documents.iter().map(|index| index.get_str("name").unwrap());
        assert_eq!(names.collect::<Vec<_>>(), ["by_owner", "by_size"]);
    }
}
