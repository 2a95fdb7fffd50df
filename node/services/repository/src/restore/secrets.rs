//! Keeps a restore from bringing back a function's secret that was replaced or removed after the restored moment.
//!
//! The node gives each function its present secrets, or those that it had at its deletion. Only the repository knows the last ones
//! of a function whose environment is lost, or that an earlier release has deleted.

use std::collections::BTreeMap;

use bson::Document;
use futures::TryStreamExt as _;
use yunbase_base::state::REMOVED_FUNCTIONS;
use yunbase_docdb_core::manage::restore_area;

use super::losses::Losses;
use super::notes::{OLD_CREDENTIALS, Settings, documents_of, text_of};
use super::revocations::{parsed, put};
use super::{Restore, settings_at};
use crate::chain::Chain;
use crate::error::Result;
use crate::format::Kind;
use crate::inventory::Inventory;
use crate::order;

pub(super) const FUNCTIONS: &str = "_sys.functions";
pub(super) const SECRETS: &str = "secrets";

/// The records of functions by name.
type Functions = BTreeMap<String, Document>;

/// The record of `function` with the secrets of its `later` record; `None` if it has them already.
pub fn with_secrets_of(function: &Document, later: &Document) -> Option<Document> {
    let secrets = |record: &Document| record.get_document(SECRETS).cloned().unwrap_or_default();
    (secrets(function) != secrets(later)).then(|| {
        let mut function = function.clone();
        function.insert(SECRETS, secrets(later));
        // Nodes cache the secrets of each generation, and workers have them loaded.
        function.insert("generation", rand::random_range(1..=i64::MAX));
        function
    })
}

/// Replaces each of `functions` with the last record that `chain` has of it.
async fn read_last(chain: &Chain, functions: &mut Functions) -> Result<()> {
    let mut replace = |bytes: &[u8]| {
        if let Some(known) = text_of(bytes, "_id").and_then(|name| functions.get_mut(&name))
            && let Some(record) = parsed(bytes)
        {
            *known = record;
        }
    };
    // A function that exists is newer than a deleted one of its name.
    let (base, collections) = (chain.base().await?, [REMOVED_FUNCTIONS, FUNCTIONS]);
    for name in collections {
        for document in documents_of(chain, &base, name).await? {
            replace(&document);
        }
    }
    let mut segments = chain.read(chain.links().await?);
    while let Some(events) = segments.try_next().await? {
        for event in events.iter().filter(|event| collections.contains(&event.collection.as_str())) {
            if let Kind::Put(item) = &event.kind {
                replace(&item.document);
            }
        }
    }
    Ok(())
}

impl Restore {
    /// Gives the functions in the area that the cluster lacks their last secrets.
    pub(super) async fn update_secrets_in_area(&self) -> Result<()> {
        if !self.collections.contains_key(FUNCTIONS) || crate::drill::is_scratch(&self.plan.target) {
            return Ok(());
        }
        let mut restored = self.functions_of(&restore_area(&self.id.env)).await?;
        restored.retain(|_, function| function.get_document(SECRETS).is_ok_and(|secrets| !secrets.is_empty()));
        if restored.is_empty() {
            return Ok(());
        }
        let (own, is_lost) = (&self.chain, self.notes.iter().any(|note| note.kind == OLD_CREDENTIALS));
        if !is_lost && !self.cluster.history(&own.env, &[]).await?.origin.is_empty() {
            let present = self.functions_of(&own.env).await?;
            restored.retain(|name, _| !present.contains_key(name));
        }
        if restored.is_empty() {
            return Ok(());
        }
        let chains = Inventory::read(&own.repository, &own.env).await?.chains;
        let reach = |chain: &Chain| order::reach(chain, &chains);
        let mut later: Vec<&Chain> = chains.iter().filter(|chain| chain.shares_timeline(own)).collect();
        later.retain(|chain| chain.id == own.id || reach(chain) > reach(own));
        later.sort_by_cached_key(|chain| reach(chain));
        let mut last = restored.clone();
        for chain in later {
            if let Err(error) = self.read_last_under_key(chain, &mut last).await {
                error.into_damage()?;
            }
        }
        let changed = restored.values().zip(last.values()).filter_map(|(then, last)| with_secrets_of(then, last));
        let changes = changed.filter_map(|function| Some((FUNCTIONS, put(function.to_vec().ok()?)))).collect();
        // Between the numbers of the loading and of the payments.
        self.loader(1 << 59).changes(changes).await
    }

    /// Skips a backup at whose end the environment had another encryption key.
    async fn read_last_under_key(&self, chain: &Chain, functions: &mut Functions) -> Result<()> {
        let settings = settings_at(chain, i64::MAX, &Losses::new(true)).await?;
        if Settings::decode(&settings).secret_key == Settings::decode(&self.settings).secret_key {
            read_last(chain, functions).await?;
        }
        Ok(())
    }

    async fn functions_of(&self, env: &str) -> Result<Functions> {
        let (mut pages, mut functions) = (self.cluster.documents(env, FUNCTIONS), Functions::new());
        while let Some(page) = pages.try_next().await? {
            functions.extend(page.iter().filter_map(|one| text_of(&one.document, "_id").zip(parsed(&one.document))));
        }
        Ok(functions)
    }
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use super::*;

    #[test]
    fn a_function_takes_only_the_secrets_and_gets_a_new_generation() {
        let function = doc! { "version": 1, "generation": 0_i64, "secrets": { "KEY": "leaked", "OLD": "removed" } };
        let later = doc! { "version": 2, "generation": -1_i64, "secrets": { "KEY": "rotated" } };
        let mut changed = with_secrets_of(&function, &later).unwrap();
        assert_eq!(with_secrets_of(&changed, &later), None);
        assert!(changed.remove("generation").unwrap().as_i64().unwrap() > 0);
        assert_eq!(changed, doc! { "version": 1, "secrets": { "KEY": "rotated" } });
    }
}
