//! Keeps a rollback from bringing back a timer or a change trigger that has moved to another function.
//!
//! A *twin* of a trigger is one of another function to which a deploy could have moved it. A version records the twins that it last
//! ran with. Any other twin has appeared since, so it may do the work of the trigger, which must not return.

use bson::doc;
use yunbase_base::call::Failure;
use yunbase_base::system_store::Scope;

use super::handover::is_same;
use super::{Before, Deployer};
use crate::config::refused;
use crate::record::{CHANGES, ChangeRecord, ChangeTrigger, TIMERS, Timer, TimerRecord, VersionRecord};
use crate::timers;

struct Twin {
    /// The id of its record.
    id: String,
    function: String,
    /// The name of the trigger that it resembles.
    of: String,
}

impl Deployer {
    /// The ids of the twins of the triggers that the function `name` has in `before`.
    pub(super) async fn twin_ids(&self, scope: &Scope, name: &str, before: &Before) -> Result<Vec<String>, Failure> {
        let own_timers: Vec<Timer> = before.timers.values().map(|one| one.timer.clone()).collect();
        let own_changes: Vec<ChangeTrigger> = before.changes.values().map(|one| one.trigger.clone()).collect();
        let twins = self.twins(scope, name, &own_timers, &own_changes).await?;
        Ok(twins.into_iter().map(|twin| twin.id).collect())
    }

    /// Refuses `target` if it adds a trigger to `before` that has a twin other than the `known` ones.
    pub(super) async fn check_twins(
        &self,
        scope: &Scope,
        target: &VersionRecord,
        before: &Before,
        known: &[String],
    ) -> Result<(), Failure> {
        let (name, number, now_ms) = (&target.function, target.number, self.0.clock.now_unix_ms());
        let (mut new_timers, mut new_changes) = (target.config.timers.clone(), target.config.changes.clone());
        new_timers.retain(|timer| {
            timers::record(name, timer, None, now_ms).is_some_and(|record| !before.timers.contains_key(&record.id))
        });
        new_changes.retain(|trigger| !before.changes.values().any(|record| is_same(&record.trigger, trigger)));
        let twins = self.twins(scope, name, &new_timers, &new_changes).await?;
        match twins.into_iter().find(|twin| !known.contains(&twin.id)) {
            None => Ok(()),
            Some(Twin { id, function, of }) => Err(refused(format!(
                "version {number} of `{name}` would bring back its trigger `{of}`, which may have moved to `{id}`, so both would run; to move it back, deploy `{name}` with the trigger and `{function}` without it together; to leave it there, deploy the earlier code of `{name}` without the trigger"
            ))),
        }
    }

    async fn twins(
        &self,
        scope: &Scope,
        name: &str,
        own_timers: &[Timer],
        own_changes: &[ChangeTrigger],
    ) -> Result<Vec<Twin>, Failure> {
        let mut twins = Vec::new();
        if !own_timers.is_empty() {
            let stored: Vec<TimerRecord> = self.all(scope, TIMERS, doc! {}, &[]).await?;
            for TimerRecord { id, function, timer, .. } in stored {
                let own = own_timers.iter().find(|own| own.name == timer.name || timers::has_same_times(own, &timer));
                twins.extend(own.map(|own| Twin { id, function, of: own.name.clone() }));
            }
        }
        if !own_changes.is_empty() {
            let stored: Vec<ChangeRecord> = self.all(scope, CHANGES, doc! {}, &[]).await?;
            for ChangeRecord { id, function, trigger, .. } in stored {
                let own = own_changes.iter().find(|own| is_same(own, &trigger));
                twins.extend(own.map(|own| Twin { id, function, of: own.name.clone() }));
            }
        }
        twins.retain(|twin| twin.function != name);
        Ok(twins)
    }
}
