//! Compares the scratch area of a drill with the repository and with the live environment.

use std::collections::{BTreeMap, HashSet};

use bson::RawDocument;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use yunbase_docdb_core::definition;
use yunbase_docdb_core::manage::restore_area;
use yunbase_protocol::proto::{Extent, ReadBlockRequest};
use yunbase_server_proto::DrillResult;

use super::digest::{self, Bucket, Digest};
use super::expected;
use super::sample::hash_of_chunks;
use super::written::Written;
use crate::call_output;
use crate::error::Result;
use crate::format::Content;
use crate::restore::Restore;

const BLOCKS_AT_ONCE: usize = 4;

pub(super) async fn run(restore: &Restore, mut written: Written<'_>, result: &mut DrillResult) -> Result<()> {
    let work = Box::pin(compare(restore, written.is_complete(), result));
    let unlike_live = written.during(work).await?;
    if !written.is_complete() {
        return Ok(());
    }
    result.compared_with_live = true;
    for (name, mut buckets) in unlike_live {
        buckets.retain(|bucket| !written.explains(&name, *bucket));
        if !buckets.is_empty() {
            result.problems.push(format!(
                "at least {} documents of `{name}` differ from the live environment, although they were not written since; take a new backup, and then delete backup {}",
                buckets.len(), restore.chain.id
            ));
        }
    }
    Ok(())
}

/// Reports how the copy differs from the repository, and returns how it differs from the live environment.
async fn compare(
    restore: &Restore,
    with_live: bool,
    result: &mut DrillResult,
) -> Result<BTreeMap<String, HashSet<Bucket>>> {
    let (chain, area) = (&restore.chain, restore_area(&restore.id.env));
    let restored = restore.cluster.collections(&area).await?;
    let mut expected = expected::collections(restore).await?;
    for (name, collection) in &expected {
        if restored.get(name).is_none_or(|found| !defines(found.as_bytes(), &collection.definition)) {
            result.problems.push(format!("the copy lacks `{name}`, or its indexes, rules or schema"));
        }
    }
    if with_live {
        for name in restore.cluster.collections(&chain.env).await?.into_keys() {
            expected.entry(name).or_default();
        }
    }
    let mut unlike_live = BTreeMap::new();
    for (name, collection) in expected {
        let copy = read(restore, (&area, &name), Some(result)).await?;
        let backup = collection.digest(chain).await?;
        result.documents += copy.documents;
        if !copy.differences(&backup).is_empty() {
            let (copied, stored) = (copy.documents, backup.documents);
            result
                .problems
                .push(format!("the {copied} documents of `{name}` in the copy differ from the {stored} in the backup"));
        }
        if with_live && !call_output::COLLECTIONS.contains(&name.as_str()) {
            let live = read(restore, (&chain.env, &name), None).await?;
            unlike_live.insert(name, copy.differences(&live));
        }
    }
    Ok(unlike_live)
}

/// Whether `found` has all that `expected` defines. It may also have the automatic index on `_openid`.
fn defines(found: &[u8], expected: &[u8]) -> bool {
    let operations = |bytes| definition::operations("", RawDocument::from_bytes(bytes).ok()?).ok();
    let found = operations(found).unwrap_or_default();
    // The management command restores automatic indexes. They change no answer, and a restore may omit them.
    expected.is_empty()
        || operations(expected).is_some_and(|all| all.iter().all(|op| op.is_management() || found.contains(op)))
}

/// Reads a collection from the cluster. With `result`, also compares the content that it references with the repository's.
async fn read(
    restore: &Restore,
    (env, collection): (&str, &str),
    mut result: Option<&mut DrillResult>,
) -> Result<Digest> {
    let (mut all, mut different) = (Digest::default(), 0);
    let mut pages = restore.cluster.documents(env, collection);
    while let Some(page) = pages.try_next().await? {
        let mut blocks = Vec::new();
        for one in page {
            all.add(digest::id_of(&one.document), digest::hash(&one.document));
            for extent in one.extents {
                blocks.extend((0..extent.blocks).map(|block| (extent.clone(), block)));
            }
        }
        let Some(result) = &mut result else { continue };
        let compared = stream::iter(blocks).map(|(extent, block)| equal_bytes(restore, extent, block));
        let mut compared = compared.buffer_unordered(BLOCKS_AT_ONCE).boxed();
        while let Some(bytes) = compared.try_next().await? {
            result.content_bytes += bytes.unwrap_or(0);
            different += u64::from(bytes.is_none());
        }
    }
    if let Some(result) = result.filter(|_| different > 0) {
        result
            .problems
            .push(format!("{different} blocks of content in `{collection}` differ between the copy and the backup"));
    }
    Ok(all)
}

/// The size of a block, or 0 if it is not in the sample; `None` if the cluster's differs from the one that was downloaded.
async fn equal_bytes(restore: &Restore, extent: Extent, block: u32) -> Result<Option<u64>> {
    let content = Content::of(&restore.chain.repository, &extent);
    let hash_of = |block: u32| restore.blocks.sample.as_ref()?.hash_of(&content.block(block));
    let Some(stored) = hash_of(block) else {
        return Ok(Some(0));
    };
    // The first block has the list, without which the cluster finds no chunk.
    let may_lack_list = extent.is_list && hash_of(0).is_none();
    let extent = Some(extent);
    let read = restore.cluster.read_block(ReadBlockRequest { extent, block }).await?;
    if read.is_lost && may_lack_list {
        return Ok(Some(0));
    }
    let is_equal = hash_of_chunks(read.chunks.iter().map(|chunk| &chunk[..])) == stored;
    Ok(is_equal.then(|| read.chunks.iter().map(|chunk| chunk.len() as u64).sum()))
}
