//! The number and total size of an environment's files. The database updates both on every write, so the cost of a
//! query does not depend on the number of files. If the files predate these totals, the first query starts a count, and
//! callers are asked to retry until it finishes.

use bson::Document;
use yunbase_base::call::Failure;
use yunbase_base::collections::FILES;
use yunbase_base::system_store::{Scope, SystemStore, record, unexpected};
use yunbase_docdb_core::op::{Op, OpReply};

use crate::error::{StorageError, StorageResult};
use crate::files::Files;
use crate::limits::LIST_FILES_MAX;
use crate::list::ListQuery;
use crate::reader::Reader;
use crate::record::{DELETED_FILES, PARTS, STAGED_PACKAGES};
use crate::store::size_path;

/// Records of one kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Held {
    /// How many.
    pub count: u64,
    /// The sizes of their contents together, as if nothing were shared or compressed.
    pub bytes: u64,
}

/// What an environment holds, all of one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// Files.
    pub files: Held,
    /// Deleted files that can be restored.
    pub deleted: Held,
    /// Parts of uploads that have not been completed.
    pub parts: Held,
}

/// What the database says of a collection.
enum Told {
    Held(Held),
    /// It is from before totals, and has none yet.
    WithoutTotal,
    /// Records from before are being added up.
    Counting,
}

impl Files {
    /// How many files there are, and how large they are. Packages that wait for their deploy do not count.
    pub async fn usage(&self, scope: &Scope) -> StorageResult<Usage> {
        let store = &self.inner().store;
        let mut told = holdings(store, scope).await?;
        let without = told.iter().filter(|(_, told)| matches!(told, Told::WithoutTotal));
        let without: Vec<&str> = without.map(|(name, _)| name.as_str()).collect();
        if !without.is_empty() {
            for collection in without {
                if let Some(path) = size_path(collection) {
                    store.keep_total(scope, collection, path).await?;
                }
            }
            told = holdings(store, scope).await?;
        }
        let mut usage = Usage::default();
        for (name, told) in told {
            let Told::Held(held) = told else {
                return Err(StorageError::Unavailable(
                    "the initial count of this environment's files is in progress; retry later".to_owned(),
                ));
            };
            match name.as_str() {
                FILES => usage.files = held,
                DELETED_FILES => usage.deleted = held,
                _ => usage.parts = held,
            }
        }
        if usage.files.count > 0 {
            let query = ListQuery { prefix: STAGED_PACKAGES.to_owned(), limit: LIST_FILES_MAX, ..ListQuery::default() };
            for package in self.list(scope, Reader::Administrator, query).await?.files {
                usage.files.count = usage.files.count.saturating_sub(1);
                usage.files.bytes = usage.files.bytes.saturating_sub(package.bytes());
            }
        }
        Ok(usage)
    }
}

/// What those collections hold that exist.
async fn holdings(store: &SystemStore, scope: &Scope) -> Result<Vec<(String, Told)>, Failure> {
    let collections = [FILES, DELETED_FILES, PARTS].map(str::to_owned).into();
    let op = Op::DescribeCollections { collections };
    let OpReply::Described { documents } = store.run(scope, op).await? else {
        return Err(unexpected());
    };
    documents.iter().map(|described| told(&record(described)?).ok_or_else(unexpected)).collect()
}

fn told(described: &Document) -> Option<(String, Told)> {
    let number = |value: i64| u64::try_from(value).unwrap_or(0);
    let told = match described.get_document("total") {
        Err(_) => Told::WithoutTotal,
        Ok(total) if total.get_str("state").ok()? != "ready" => Told::Counting,
        Ok(total) => Told::Held(Held {
            count: number(described.get_i64("count").ok()?),
            bytes: number(total.get_i64("sum").ok()?),
        }),
    };
    Some((described.get_str("name").ok()?.to_owned(), told))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::cluster_fixture::{Fixture, new_file, scope};
    use crate::{Condition, FilePath, FileRecord};

    fn held(count: u64, bytes: u64) -> Held {
        Held { count, bytes }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn what_comes_and_goes_is_counted() {
        let bed = Fixture::new(1).await;
        let (files, scope) = (&bed.nodes[0].files, scope());
        let usage = async || files.usage(&scope).await.expect("counted");
        let put = async |path: &str, bytes: usize| {
            let content = vec![7; bytes];
            let put = files.put(&scope, new_file(path), content.as_slice()).await;
            put.expect("stored")
        };
        assert_eq!(usage().await, Usage::default());
        put("a", 100).await;
        let b = put("b", 50).await;
        put("a", 10).await;
        let path = FilePath::parse("b").expect("good");
        let deleted = files.delete(&scope, &path, Condition::None).await;
        assert_eq!(deleted, Ok(true));
        put(".yunbase/packages/f/1.tar", 5).await;
        let discarded = put(".yunbase/packages/g/2.tar", 5).await;
        let path = FilePath::parse(&discarded.path).expect("good");
        assert_eq!(files.delete(&scope, &path, Condition::None).await, Ok(true));
        let expected = Usage { files: held(1, 10), deleted: held(1, 50), parts: held(0, 0) };
        assert_eq!(usage().await, expected);
        let upload = files.begin_upload(&scope, new_file("c")).await;
        let upload = upload.expect("begun").id;
        let from = files.restore(&scope, &b.version).await.expect("restored");
        let part = files.copy_part(&scope, &upload, 1, &from, 0..7).await;
        part.expect("copied");
        let expected = Usage { files: held(2, 60), deleted: held(0, 0), parts: held(1, 7) };
        assert_eq!(usage().await, expected);
        files.abort_upload(&scope, &upload).await.expect("given up");
        assert_eq!(usage().await.parts, held(0, 0));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn files_from_before_there_were_totals_are_counted_when_asked_for() {
        let bed = Fixture::new(1).await;
        let (files, scope) = (&bed.nodes[0].files, scope());
        let store = &files.inner().store;
        let collection = FILES.to_owned();
        let created = store.run(&scope, Op::CreateCollection { collection });
        created.await.expect("created");
        let first = files.put(&scope, new_file("0"), &b"xyz"[..]).await;
        let first = first.expect("stored");
        // More than are counted at once.
        for number in 1..=500 {
            let path = number.to_string();
            let file = FileRecord { path, ..first.clone() };
            let inserted = store.insert(&scope, FILES, &file).await;
            assert_eq!(inserted, Ok(true));
        }
        let counting = files.usage(&scope).await;
        assert_matches!(counting, Err(StorageError::Unavailable(_)));
        bed.finish_builds();
        let usage = files.usage(&scope).await.expect("counted");
        assert_eq!(usage.files, held(501, 1503));
    }
}
