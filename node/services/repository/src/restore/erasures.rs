//! Reads the erasures that a repository has from after the restored moment, so that they outlast the loss of the cluster too.

use std::collections::BTreeMap;

use bson::{Document, RawDocument};
use futures::TryStreamExt as _;
use yunbase_base::state::ERASURES;

use super::losses::Losses;
use super::notes::{Settings, documents_of};
use super::{Restore, settings_at};
use crate::chain::Chain;
use crate::error::Result;
use crate::format::Kind;
use crate::inventory::Inventory;
use crate::timeline;

/// Begins the ids of the erasures in the marker of a restore. Each is in the field `erasure`.
pub const ERASURE_PREFIX: &str = "erasure/";
/// The id of a document in the marker. It says that the area has the erasures and the users of the restored moment,
/// which is in its field `at_ms`.
pub const ERASURES_LOADED: &str = "erasures-loaded";

/// Erasures by their ids.
pub(super) type Erasures = BTreeMap<String, Document>;

fn add(erasures: &mut Erasures, document: &[u8]) {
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

/// Whether one environment was restored from the other, which gives it the same encryption key.
async fn are_related(one: &Chain, other: &Chain) -> Result<bool> {
    let mut keys = Vec::new();
    for chain in [one, other] {
        match settings_at(chain, i64::MAX, &Losses::new(true)).await {
            Ok(settings) => keys.push(Settings::decode(&settings).secret_key),
            Err(error) => return error.into_damage().map(|_| false),
        }
    }
    Ok(!keys[0].is_empty() && keys[0] == keys[1])
}

impl Restore {
    /// The erasures at the end of each timeline of the backup's cluster and of its successors, and the backups that could not be read whole.
    pub(super) async fn later_erasures(&self) -> Result<(Erasures, Vec<String>)> {
        let (mut erasures, mut damaged, own) = (Erasures::new(), Vec::new(), &self.chain);
        let chains = Inventory::read(&own.repository, &own.env).await?.chains;
        for chain in timeline::ends(&chains) {
            if chain.cluster() != own.cluster() && !are_related(chain, own).await? {
                continue;
            }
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
