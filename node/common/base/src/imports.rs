//! Remembers each import until it has finished, so that repeating it from any client stores no row twice.
//!
//! A record has the seed from which the rows without an `_id` get theirs. It is stored in the import's environment, under the name of the
//! collection and a key that identifies the input.

use std::sync::Arc;
use std::time::Duration;

use bson::{doc, rawdoc};
use serde::Deserialize;

use crate::call::{Execute, Failure, Retry};
use crate::error_code::ErrorCode;
use crate::ids::document_id;
use crate::system_store::{Index, Layout, Scope, SystemStore};

/// The jobs of `/tcb` are here too. Their ids are numbers, and they expire by another field.
const IMPORTS: &str = "_sys.transfer_jobs";
/// A record is deleted this long after the last attempt, because nobody is going to continue its import.
const KEPT_FOR: Duration = Duration::from_secs(30 * 86_400);
/// The length of a key: 32 bytes in hexadecimal.
const KEY_DIGITS: usize = 64;
/// Above the length of any collection's name.
const NAME_BYTES_MAX: usize = 512;

#[derive(Deserialize)]
struct Record {
    id_seed: String,
}

/// The imports that have begun and not finished.
#[derive(Clone)]
pub struct UnfinishedImports(SystemStore);

impl UnfinishedImports {
    /// Stores the records through `execute`.
    pub fn new(execute: Arc<dyn Execute>, timeout: Duration) -> Self {
        let layout = |_: &str| Layout {
            indexes: vec![Index { name: "import_expiry", ..Index::expiry("begun_at", KEPT_FOR) }],
            total: None,
        };
        Self(SystemStore::new(execute, timeout, Arc::new(layout)))
    }

    /// Records an import, or continues an unfinished one with the same key, and returns its seed.
    pub async fn begin(&self, scope: &Scope, collection: &str, key: &str, now_ms: i64) -> Result<String, Failure> {
        let (id, seed) = (id_of(collection, key)?, document_id(now_ms));
        let begun_at = bson::DateTime::from_millis(now_ms);
        let update = rawdoc! { "$setOnInsert": { "id_seed": seed.as_str() }, "$set": { "begun_at": begun_at } };
        self.0.change(scope, IMPORTS, (rawdoc! { "_id": id.as_str() }, update), true).await?;
        // The record is gone only if an earlier import has just finished, and this one is then a new import.
        let kept = self.0.get::<Record>(scope, IMPORTS, &id).await?;
        Ok(kept.map_or(seed, |kept| kept.record.id_seed))
    }

    /// Forgets the import that has `seed`, so that the same input can be added again on purpose.
    pub async fn finish(&self, scope: &Scope, collection: &str, key: &str, seed: &str) -> Result<(), Failure> {
        let id = id_of(collection, key)?;
        self.0.remove_all(scope, IMPORTS, doc! { "_id": id, "id_seed": seed }).await
    }
}

fn id_of(collection: &str, key: &str) -> Result<String, Failure> {
    let message = if key.len() != KEY_DIGITS || !key.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        format!("the key of the import is `{key:.80}`; it must have {KEY_DIGITS} hexadecimal digits")
    } else if collection.is_empty() || collection.len() > NAME_BYTES_MAX {
        format!("`{collection:.80}` is not the name of a collection")
    } else {
        return Ok(format!("{collection}/{key}"));
    };
    Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{ENV, Fixture};

    #[tokio::test]
    async fn an_import_keeps_its_seed_until_it_has_finished() {
        let imports = UnfinishedImports::new(Fixture::new(), Duration::from_secs(5));
        let scope = Scope { env: ENV.to_owned(), request_id: "test".to_owned() };
        let (key, other_key) = ("a".repeat(KEY_DIGITS), "b".repeat(KEY_DIGITS));
        let first = imports.begin(&scope, "goods", &key, 1000).await.unwrap();
        assert_eq!(imports.begin(&scope, "goods", &key, 2000).await.unwrap(), first);
        assert_ne!(imports.begin(&scope, "goods", &other_key, 2000).await.unwrap(), first);
        assert_ne!(imports.begin(&scope, "orders", &key, 2000).await.unwrap(), first);

        imports.finish(&scope, "goods", &key, &first).await.unwrap();
        let second = imports.begin(&scope, "goods", &key, 3000).await.unwrap();
        assert_ne!(second, first);
        // A late end of the first import leaves the second.
        imports.finish(&scope, "goods", &key, &first).await.unwrap();
        assert_eq!(imports.begin(&scope, "goods", &key, 4000).await.unwrap(), second);
        assert!(imports.begin(&scope, "goods", "short", 4000).await.is_err());
    }
}
