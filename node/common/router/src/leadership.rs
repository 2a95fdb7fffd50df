//! The router's interface for background jobs: the groups that this node leads, and their change logs.

use tokio::sync::watch;
use yunbase_base::leadership::{GroupLog, Lead, Led};
use yunbase_base::mutant;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::change_log::{Changes, ChangesError};
use yunbase_docdb_core::{Database, Position};

use crate::Router;
use crate::group_runtime::GroupRuntime;

impl Lead for Router {
    fn led(&self) -> Vec<Led> {
        let map = self.map.get();
        let led = map.environments.iter().filter_map(|(env, id)| {
            let group = self.group(*id).filter(|group| group.is_leader())?;
            Some(Led { env: env.clone(), group: id.0, log: group })
        });
        led.collect()
    }

    fn leads(&self, env: &str) -> bool {
        let group = self.map.get().group_of(env);
        group.is_some_and(|group| self.leads_group(group))
    }

    fn still_leads(&self, led: &Led) -> bool {
        let group = GroupId(led.group);
        self.map.get().group_of(&led.env) == Some(group) && self.leads_group(group)
    }

    fn leads_group(&self, group: GroupId) -> bool {
        self.group(group).is_some_and(|group| group.is_leader())
    }

    fn has_replica_of(&self, env: &str) -> bool {
        Self::has_replica_of(self, env)
    }
}

impl GroupLog for GroupRuntime {
    fn news(&self) -> watch::Receiver<u64> {
        self.watch_applied()
    }

    fn database(&self) -> &Database {
        Self::database(self)
    }

    fn changes(&self, after: Position, count_max: usize, bytes_max: usize) -> Result<Changes, ChangesError> {
        let mut found = self.database().changes(after, count_max, bytes_max)?;
        if mutant::has("skip-change") {
            // Chosen by log position, so that a second read misses the same changes.
            found.changes.retain(|(at, _)| !at.log_index.is_multiple_of(8));
        }
        Ok(found)
    }
}
