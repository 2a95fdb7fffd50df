//! The backups that a repository has of one environment. A damaged backup never hides the others.

use yunbase_base::clock::now_ms;
use yunbase_server_proto::{DamagedBackup, StoredBackups};

use crate::chain::{self, Chain};
use crate::error::Result;
use crate::format::folder;
use crate::order;
use crate::repository::{Repository, damaged};

/// A backup whose head cannot be read.
pub(crate) struct Broken {
    pub(crate) id: String,
    pub(crate) problem: String,
    pub(crate) lacks_head: bool,
}

#[derive(Default)]
pub(crate) struct Inventory {
    /// The complete backups, oldest first.
    pub(crate) chains: Vec<Chain>,
    pub(crate) broken: Vec<Broken>,
    /// The ids of backups that have no base: they are being written, or were abandoned.
    pub(crate) unfinished: Vec<String>,
}

impl Inventory {
    pub(crate) async fn read(repository: &Repository, env: &str) -> Result<Self> {
        let mut inventory = Self::default();
        for id in repository.folders(&folder(env, "backups")).await? {
            let path = |name| chain::path(env, &id, name);
            let (error, lacks_head) = match Chain::open(repository, env, &id).await {
                Ok(Some(chain)) => {
                    inventory.chains.push(chain);
                    continue;
                }
                Ok(None) if !repository.has(&path("base")).await? => {
                    inventory.unfinished.push(id);
                    continue;
                }
                Ok(None) => (damaged(&path("head"), "is missing"), true),
                Err(error) => (error, false),
            };
            let problem = error.into_damage()?;
            inventory.broken.push(Broken { id, problem, lacks_head });
        }
        order::sort(&mut inventory.chains);
        Ok(inventory)
    }

    fn ids(&self) -> impl Iterator<Item = &String> {
        let complete = self.chains.iter().map(|chain| &chain.id);
        let broken = self.broken.iter().map(|broken| &broken.id);
        complete.chain(broken).chain(&self.unfinished)
    }

    pub(crate) fn has(&self, id: &str) -> bool {
        self.ids().any(|known| known == id)
    }

    /// An id for a new backup. It begins with the time, but sorts after all others even if the clock was set back.
    pub(crate) fn next_id(&self) -> String {
        let last_ms = self.ids().filter_map(|id| order::time_of_id(id)).max();
        let ms = now_ms().max(last_ms.unwrap_or(0).saturating_add(1));
        format!("{ms:013}-{:08x}", rand::random::<u32>())
    }
}

/// The backups of `environments`, oldest first for each.
pub async fn list(repository: &Repository, environments: &[String]) -> Result<StoredBackups> {
    let mut listed = StoredBackups::default();
    for env in environments {
        let Inventory { chains, broken, .. } = Inventory::read(repository, env).await?;
        listed.backups.extend(chains.iter().map(Chain::stored));
        listed.damaged.extend(broken.into_iter().map(|broken| DamagedBackup {
            env: env.clone(),
            id: broken.id,
            problem: broken.problem,
        }));
    }
    Ok(listed)
}
