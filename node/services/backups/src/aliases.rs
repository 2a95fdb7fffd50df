//! Keeps each alias leading where it did when its environments are restored into another cluster, in any order.
//!
//! The backup of an environment records which of its aliases led to another one. A restore never takes a name from an
//! environment that has it.

use std::collections::BTreeMap;

use bson::doc;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::aliases::{ALIASES, AliasRecord, PINNED_ALIASES, PinnedAlias};
use yunbase_base::system_store::Changes;

use super::LocalCluster;

/// The environment that has precedence for each alias. It may be deleted or purged.
pub(super) type Precedence = BTreeMap<String, String>;

impl LocalCluster {
    /// Those of the `aliases` of `env` that do not lead to it without credentials.
    pub(super) async fn outranked(&self, env: &str, aliases: &[String]) -> Result<Precedence, Failure> {
        let (store, mut outranked) = (self.store(), Precedence::new());
        for alias in aliases {
            let first = match self.map.resolve_alias(alias, None) {
                Some(first) => first,
                None if self.map.has_env(alias) => alias.clone(),
                // A purge has pinned it, or it is the name of a deleted environment.
                None => {
                    let pin = store.kept_one::<PinnedAlias>(PINNED_ALIASES, alias).await?;
                    let pinned = pin.map(|kept| kept.record.env).filter(|to| to != env);
                    pinned.unwrap_or_else(|| alias.clone())
                }
            };
            if first != env {
                outranked.insert(alias.clone(), first);
            }
        }
        Ok(outranked)
    }

    /// Gives `env` those of `aliases` that it lacks, in their order. One that is `outranked`, and that no environment has yet,
    /// is reserved for the environment that it led to.
    pub(super) async fn import_aliases(
        &self,
        env: &str,
        mut aliases: Vec<String>,
        outranked: &Precedence,
        changes: &mut Changes,
    ) -> Result<(), Failure> {
        let store = self.store();
        let present = store.kept::<AliasRecord>(ALIASES, doc! {}).await?;
        let present = || present.iter().map(|kept| &kept.record);
        aliases.retain(|alias| alias != env && !present().any(|one| one.env == env && one.alias == *alias));
        // The oldest record of an alias has precedence, whatever the clock says now.
        let newest_ms = present().map(|one| one.added_at_ms).max().unwrap_or(0);
        let first_ms = (now_ms() - aliases.len() as i64).max(newest_ms + 1);
        for (added_at_ms, alias) in (first_ms..).zip(aliases) {
            if let Some(first) = outranked.get(&alias)
                && !self.map.has_env(&alias)
                && !present().any(|one| one.alias == alias)
                && (store.kept_one::<PinnedAlias>(PINNED_ALIASES, &alias).await?).is_none()
            {
                let pin = PinnedAlias { alias: alias.clone(), env: first.clone() };
                changes.add(PINNED_ALIASES, &alias, &pin)?;
            }
            let record = AliasRecord { id: format!("{env}/{alias}"), env: env.to_owned(), alias, added_at_ms };
            changes.put(ALIASES, &record.id, &record)?;
        }
        Ok(())
    }
}
