//! One collection as a [`Store`]: the sorted export on one side, and the cluster's collection on the other.

use std::collections::HashMap;

use bson::{Bson, Document, RawDocument, doc};
use bytes::Bytes;
use futures::future::try_join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use yunbase_base::error_code::ErrorCode;
use yunbase_cli::ejson;
use yunbase_cli::failure::CliError;
use yunbase_client::{Collection, Error, ErrorKind};

use crate::ledger::Version;
use crate::links::Links;
use crate::local;
use crate::merge::{Applied, Change, Item, Store, WAVE_KEYS_MAX};
use crate::outcome::Tally;
use crate::sort::Sorted;

/// The cluster's limit for one insert.
const BATCH_DOCUMENTS_MAX: usize = 1000;
/// A larger document is a batch of its own.
const BATCH_BYTES_MAX: usize = 1 << 20;
const WAVE_BYTES_MAX: usize = 2 * BATCH_BYTES_MAX;
/// Documents that are changed at once, each by its own request.
const CHANGES_IN_FLIGHT: usize = 32;

/// The key of a document: its `_id`, as an encoded document of one field.
pub(crate) fn key_of(document: &[u8]) -> Option<Vec<u8>> {
    let id = RawDocument::from_bytes(document).ok()?.get("_id").ok()??;
    doc! {"_id": Bson::try_from(id).ok()?}.to_vec().ok()
}

fn id_of(key: &[u8]) -> Bson {
    let fields = Document::from_reader(key).ok();
    let id = fields.and_then(|mut fields| fields.remove("_id"));
    id.unwrap_or_default()
}

/// A collection that is being copied.
pub(crate) struct Documents<'a, 'l> {
    pub(crate) collection: Collection<Document>,
    /// The exports of all collections. The keys of this one begin with `prefix`.
    pub(crate) exported: &'a mut Sorted,
    pub(crate) prefix: &'a [u8],
    pub(crate) links: &'a mut Links<'l>,
    /// How many documents still have a URL of the vendor, and the first of them.
    pub(crate) with_old_urls: Option<(u64, String)>,
}

impl Store for Documents<'_, '_> {
    type Content = Bytes;

    async fn next_items(&mut self, _: &mut Tally) -> Result<Vec<Item<Bytes>>, CliError> {
        let (mut keys, mut documents, mut bytes) = (Vec::new(), Vec::new(), 0);
        while keys.len() < WAVE_KEYS_MAX && bytes < WAVE_BYTES_MAX {
            let next = self.exported.pop_last_if(|key| key.starts_with(self.prefix));
            let Some((mut key, document)) = next.map_err(local)? else {
                break;
            };
            bytes += document.len();
            keys.push(key.split_off(self.prefix.len()));
            documents.push(document);
        }
        for index in self.links.rewrite(&mut documents).await? {
            let first = || (0, Self::describe(&keys[index]));
            self.with_old_urls.get_or_insert_with(first).0 += 1;
        }
        let item = |(key, document): (_, Vec<u8>)| Item {
            key,
            version: Version::of(&document),
            content: Some(document.into()),
        };
        Ok(keys.into_iter().zip(documents).map(item).collect())
    }

    async fn versions(&self, keys: &[&[u8]]) -> Result<Vec<Version>, CliError> {
        let reads = keys.chunks(BATCH_DOCUMENTS_MAX).map(|keys| {
            let ids: Vec<Bson> = keys.iter().map(|key| id_of(key)).collect();
            let found = self.collection.find(doc! {"_id": {"$in": ids}});
            let version = |stored: Bytes| (key_of(&stored).unwrap_or_default(), Version::of(&stored));
            found.stream_raw().map_ok(version).try_collect::<Vec<_>>()
        });
        let found: HashMap<_, _> = try_join_all(reads).await?.into_iter().flatten().collect();
        let version = |key: &&[u8]| found.get(*key).copied().unwrap_or(Version::ABSENT);
        Ok(keys.iter().map(version).collect())
    }

    async fn apply(&self, changes: &[Change<'_, Bytes>]) -> Result<Vec<Applied>, CliError> {
        let mut results = vec![Applied::Done; changes.len()];
        let (new, mut single): (Vec<usize>, Vec<usize>) =
            (0..changes.len()).partition(|index| changes[*index].expected == Version::ABSENT);
        let content = |index: &usize| changes[*index].item.content.clone().unwrap_or_default();
        let inserts = batches(&new, |index| content(index).len()).map(async |batch| {
            let documents = batch.iter().map(content).collect();
            match self.collection.insert_raw(documents).await {
                Ok(_) => Ok(&[][..]),
                Err(error) if is_about_a_document(&error) => Ok(batch),
                Err(error) => Err(error),
            }
        });
        // Refused inserts come last, because another change may release a value of a unique index.
        single.extend(try_join_all(inserts).await?.into_iter().flatten());
        let applied = stream::iter(&single).map(|index| self.apply_one(&changes[*index]));
        let applied: Vec<Applied> = applied.buffered(CHANGES_IN_FLIGHT).try_collect().await?;
        for (index, result) in single.into_iter().zip(applied) {
            results[index] = result;
        }
        Ok(results)
    }

    fn describe(key: &[u8]) -> String {
        ejson::to_json(doc! {"_id": id_of(key)})["_id"].to_string()
    }
}

impl Documents<'_, '_> {
    async fn apply_one(&self, change: &Change<'_, Bytes>) -> Result<Applied, CliError> {
        let id = id_of(&change.item.key);
        let stored = self.collection.get_raw(&id).await?;
        if stored.as_deref().map_or(Version::ABSENT, Version::of) != change.expected {
            return Ok(Applied::Conflict);
        }
        let decode = |bytes: &Bytes| {
            let failed = |error| CliError::failed(format!("cannot decode a document: {error}"));
            Document::from_reader(&**bytes).map_err(failed)
        };
        let matched = match (&stored, &change.item.content) {
            (None, new) => {
                let inserted = self.collection.insert_raw(new.iter().cloned().collect());
                inserted.await.map(|_| 1)
            }
            (Some(stored), new) => {
                // An app may write between the read and this request.
                let is_unchanged = doc! {"$eq": ["$$ROOT", {"$literal": decode(stored)?}]};
                let filter = doc! {"_id": id, "$expr": is_unchanged};
                match new {
                    Some(new) => {
                        let replaced = self.collection.replace_one(filter, &decode(new)?).await;
                        replaced.map(|updated| updated.matched)
                    }
                    None => self.collection.delete_one(filter).await,
                }
            }
        };
        match matched {
            Ok(0) => Ok(Applied::Conflict),
            Ok(_) => Ok(Applied::Done),
            Err(error) if error.code() == ErrorCode::DatabaseDuplicateWrite => {
                Ok(Applied::Duplicate(error.message().to_owned()))
            }
            Err(error) if is_about_a_document(&error) => Ok(Applied::Failed(error.message().to_owned())),
            Err(error) => Err(error.into()),
        }
    }
}

/// Splits `items` into the contents of insert requests.
fn batches<T>(mut items: &[T], bytes_of: impl Fn(&T) -> usize) -> impl Iterator<Item = &[T]> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fitting = items.iter().take(BATCH_DOCUMENTS_MAX).take_while(|item| {
            bytes += bytes_of(item);
            bytes <= BATCH_BYTES_MAX
        });
        let count = fitting.count().max(1);
        items.split_off(..count)
    })
}

/// Whether other documents may still be accepted after this error.
fn is_about_a_document(error: &Error) -> bool {
    let is_refused = matches!(error.kind(), ErrorKind::Refused | ErrorKind::InvalidArgument);
    is_refused && !error.is_unknown() && error.code() != ErrorCode::DatabaseCollectionNotExist
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_bounded_by_count_and_size() {
        let sizes = [vec![1; 1001], vec![16 << 20, 600_000, 600_000, 1]].concat();
        let lengths: Vec<usize> = batches(&sizes, |size| *size).map(<[_]>::len).collect();
        assert_eq!(lengths, [1000, 1, 1, 1, 2]);
    }
}
