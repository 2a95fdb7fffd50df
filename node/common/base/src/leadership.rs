//! Which Raft groups this node leads. Background jobs use it to run on one node per group without depending on the router.

use crate::cluster::map::SharedMap;
use crate::policy::names::{TIMERS, TRIGGERS};
use std::sync::Arc;

use tokio::sync::watch;
use yunbase_consensus_types::GroupId;
use yunbase_docdb_core::change_log::{Changes, ChangesError};
use yunbase_docdb_core::{Database, Position};

/// Reports the groups that this node leads. Two nodes may briefly both report that they lead a group.
pub trait Lead: Send + Sync + 'static {
    /// The environments of the groups that this node leads.
    fn led(&self) -> Vec<Led>;
    /// Whether this node leads the group of `env`.
    fn leads(&self, env: &str) -> bool;
    /// Whether this node still leads an environment, in the same group.
    fn still_leads(&self, led: &Led) -> bool {
        self.leads(&led.env)
    }

    /// Whether this node leads `group`.
    fn leads_group(&self, group: GroupId) -> bool;
    /// Whether this node has an up-to-date replica of the group of `env`.
    fn has_replica_of(&self, env: &str) -> bool;

    /// Whether the timers of `env` skip their times, as while the app's old back end still runs them.
    fn skips_timers(&self, _env: &str) -> bool {
        false
    }
}

/// A [`Lead`] that leaves out the environments whose policy has switched `triggers` off.
pub struct Unpaused {
    /// What this node really leads.
    pub lead: Arc<dyn Lead>,
    /// Has the policies.
    pub map: SharedMap,
}

impl Lead for Unpaused {
    fn led(&self) -> Vec<Led> {
        let mut led = self.lead.led();
        led.retain(|led| self.map.allows(&led.env, TRIGGERS));
        led
    }

    fn leads(&self, env: &str) -> bool {
        self.lead.leads(env) && self.map.allows(env, TRIGGERS)
    }

    fn still_leads(&self, led: &Led) -> bool {
        self.lead.still_leads(led) && self.leads(&led.env)
    }

    fn leads_group(&self, group: GroupId) -> bool {
        self.lead.leads_group(group)
    }

    fn has_replica_of(&self, env: &str) -> bool {
        self.lead.has_replica_of(env)
    }

    fn skips_timers(&self, env: &str) -> bool {
        !self.map.allows(env, TIMERS)
    }
}

/// An environment whose group this node leads.
#[derive(Clone)]
pub struct Led {
    /// The environment.
    pub env: String,
    /// Number of its group.
    pub group: u32,
    /// The group's replica here.
    pub log: Arc<dyn GroupLog>,
}

/// The change log of a group, as its replica on this node has it.
pub trait GroupLog: Send + Sync + 'static {
    /// Changes whenever the replica has applied something.
    fn news(&self) -> watch::Receiver<u64>;
    /// Blocking. Changes behind `after`: at most `count_max`, and but for the first at most `bytes_max` bytes.
    fn changes(&self, after: Position, count_max: usize, bytes_max: usize) -> Result<Changes, ChangesError>;

    /// The replica, for reading the changes of an environment across a move.
    fn database(&self) -> &Database;
}
