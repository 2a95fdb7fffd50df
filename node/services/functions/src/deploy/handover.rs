//! Moves a change trigger to another function, as when a function is renamed.
//!
//! A deploy moves a trigger if one of its functions loses it and another gains one with the same name and collection. The new record
//! continues at the old one's position. Changes after that position may already have run, so those up to the move still go to the
//! former function, under the request ids that it has used. See [`Handover`].

use std::collections::BTreeMap;

use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::system_store::Scope;

use super::{Deployer, Deployment};
use crate::changes::stored_triggers;
use crate::config::refused;
use crate::record::{ChangeRecord, ChangeTrigger, FUNCTIONS, FunctionRecord, Handover};
use crate::registry::no_function;

/// The records at which moved triggers continue, by their new ids.
pub(super) type Moved = BTreeMap<String, ChangeRecord>;

pub(super) fn is_same(one: &ChangeTrigger, other: &ChangeTrigger) -> bool {
    one.name == other.name && one.collection == other.collection
}

/// The refusal of a change to `record`, whose former function has not finished.
pub(super) fn unfinished(record: &ChangeRecord, handover: &Handover) -> Failure {
    refused(format!(
        "function `{}` has yet to handle the changes from before its trigger `{}` moved to `{}`; try again in a few seconds, and check that `triggers` is true in the policy",
        handover.function, record.trigger.name, record.function
    ))
}

impl Deployer {
    /// The triggers that `deployments` move among their functions.
    pub(super) async fn moved_triggers(&self, scope: &Scope, deployments: &[Deployment]) -> Result<Moved, Failure> {
        let mut moved = Moved::new();
        if deployments.len() < 2 || deployments.iter().all(|one| one.config.changes.is_empty()) {
            return Ok(moved);
        }
        let stored = stored_triggers(&self.0.store, &scope.env, ReadLevel::Linearizable).await?;
        let has = |function: &str, trigger: &ChangeTrigger| {
            stored.iter().any(|record| record.function == function && is_same(&record.trigger, trigger))
        };
        for record in &stored {
            let lists = |one: &Deployment| one.config.changes.iter().any(|trigger| is_same(trigger, &record.trigger));
            if !deployments.iter().any(|one| one.name == record.function && !lists(one)) {
                continue;
            }
            for one in deployments {
                let id = format!("{}/{}", one.name, record.trigger.name);
                if lists(one) && !has(&one.name, &record.trigger) && !moved.contains_key(&id) {
                    let continued = self.handed_over(scope, record).await?;
                    moved.insert(id, continued);
                    break;
                }
            }
        }
        Ok(moved)
    }

    async fn handed_over(&self, scope: &Scope, record: &ChangeRecord) -> Result<ChangeRecord, Failure> {
        if let Some(handover) = &record.handover {
            return Err(unfinished(record, handover));
        }
        let former = self.0.store.get::<FunctionRecord>(scope, FUNCTIONS, &record.function).await?;
        let former = former.ok_or_else(|| no_function(&record.function))?.record;
        let handover = Handover { function: former.name, version: former.version, until: None };
        Ok(ChangeRecord { handover: Some(handover), ..record.clone() })
    }

    /// Fails while a trigger that has moved still calls the function `name`.
    pub(super) async fn check_handed_over(&self, scope: &Scope, name: &str) -> Result<(), Failure> {
        for record in stored_triggers(&self.0.store, &scope.env, ReadLevel::Linearizable).await? {
            if let Some(handover) = record.handover.as_ref().filter(|handover| handover.function == name) {
                return Err(unfinished(&record, handover));
            }
        }
        Ok(())
    }
}
