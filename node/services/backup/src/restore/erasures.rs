//! Reads the erasures that a repository has from after the restored moment, so that they outlast the loss of the cluster too.

use std::collections::BTreeMap;

use bson::{Document, RawDocument};
use futures::TryStreamExt as _;
use yunbase_base::state::ERASURES;

use super::Restore;
use super::notes::documents_of;
use crate::chain::Chain;
use crate::error::Result;
use crate::format::Kind;
use crate::inventory::Inventory;
use crate::timeline;

/// Begins the ids of the erasures in the marker of a restore. Each is in the field `erasure`.
pub const ERASURE_PREFIX: &str = "erasure/";
/// The id of a document in the marker. It says that the area has the erasures of the restored moment.
pub const ERASURES_LOADED: &str = "erasures-loaded";

/// Erasures by their ids.
pub(super) type Erasures = BTreeMap<String, Document>;

pub(super) fn add(erasures: &mut Erasures, document: &[u8]) {
    let document = RawDocument::from_bytes(document).and_then(Document::try_from);
    if let Ok(document) = document
        && let Ok(id) = document.get_str("_id")
    {
        erasures.insert(id.to_owned(), document.clone());
    }
}

async fn read(chain: &Chain, erasures: &mut Erasures) -> Result<()> {
    for document in documents_of(chain, &chain.base().await?, ERASURES).await? {
        add(erasures, &document);
    }
    let mut segments = chain.read(chain.links().await?);
    while let Some(events) = segments.try_next().await? {
        for event in events.iter().filter(|event| event.collection == ERASURES) {
            if let Kind::Put(item) = &event.kind {
                add(erasures, &item.document);
            }
        }
    }
    Ok(())
}

impl Restore {
    /// The erasures at the end of each timeline of the backup's cluster, and the backups that could not be read whole.
    pub(super) async fn later_erasures(&self) -> Result<(Erasures, Vec<String>)> {
        let (mut erasures, mut damaged, own) = (Erasures::new(), Vec::new(), &self.chain);
        let mut chains = Inventory::read(&own.repository, &own.env).await?.chains;
        chains.retain(|chain| chain.cluster() == own.cluster());
        for chain in timeline::ends(&chains) {
            if self.is_end_of(chain) {
                continue;
            }
            if let Err(error) = read(chain, &mut erasures).await {
                error.into_damage()?;
                damaged.push(chain.id.clone());
            }
        }
        Ok((erasures, damaged))
    }
}
