//! Checks that every object of a backup is present and authentic.

use std::collections::HashSet;

use futures::stream::{self, StreamExt as _};
use serde_bytes::ByteBuf;

use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Id, object_path};
use crate::inventory::Inventory;
use crate::references::{REQUESTS_AT_ONCE, References};
use crate::repository::Repository;
use crate::restore::room::object_sizes;

/// The result of verifying one backup.
#[derive(Debug)]
pub struct Verified {
    /// The backup.
    pub id: String,
    /// Everything that is wrong with it.
    pub problems: Vec<String>,
}

/// Reads, authenticates and decodes everything that the backups of `env` consist of.
pub async fn verify(repository: &Repository, env: &str) -> Result<Vec<Verified>> {
    let inventory = Inventory::read(repository, env).await?;
    let (mut results, mut intact) = (Vec::new(), HashSet::new());
    for chain in inventory.chains {
        let problems = verify_chain(&chain, &mut intact).await?;
        results.push(Verified { id: chain.id, problems });
    }
    results
        .extend(inventory.broken.into_iter().map(|broken| Verified { id: broken.id, problems: vec![broken.problem] }));
    results.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(results)
}

/// Blocks in `intact` are not read again.
async fn verify_chain(chain: &Chain, intact: &mut HashSet<Id>) -> Result<Vec<String>> {
    let mut references = References::default();
    references.add(chain, true).await?;
    let mut absent = 0;
    if !references.awaited.is_empty() {
        let stored = object_sizes(chain).await?;
        for id in &references.awaited {
            match stored.contains_key(id) {
                true => references.blocks.extend([*id]),
                false => absent += 1,
            }
        }
    }
    let reads = stream::iter(&references.blocks - intact).map(|id| async move {
        let block = chain.repository.get::<Vec<ByteBuf>>(&object_path(&chain.env, &id)).await;
        block.map(|_| Some(id))
    });
    let mut reads = reads.buffer_unordered(REQUESTS_AT_ONCE);
    while let Some(read) = reads.next().await {
        intact.extend(references.or_damaged(read)?);
    }
    let (mut problems, files) = (references.damage, chain.head.damaged_files);
    if absent > 0 {
        problems.push(format!(
            "{absent} blocks of files have not been uploaded yet; `yunbase backup schedule show` has the progress"
        ));
    }
    if files > 0 {
        problems.push(format!("{files} files were already damaged in the cluster"));
    }
    Ok(problems)
}
