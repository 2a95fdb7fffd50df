//! The checks of a deploy that need neither the cluster nor a function's code, for `yunbase migrate`.

use std::collections::{BTreeMap, BTreeSet};

use yunbase_protocol::proto::FunctionConfig;

use crate::config::{PathOwners, check_variables, config_of};

/// Checks the functions of one deploy.
#[derive(Debug, Default)]
pub struct Checker {
    owners: PathOwners,
}

impl Checker {
    /// The reasons for which a node would refuse this function after those that were checked before.
    pub fn refusals(
        &mut self,
        name: &str,
        config: &FunctionConfig,
        variables: &BTreeMap<String, String>,
    ) -> BTreeSet<String> {
        // A node stops at the first fault, and a project tends to repeat that of a schedule.
        let timers = config
            .timers
            .iter()
            .map(|timer| FunctionConfig { timers: vec![timer.clone()], ..FunctionConfig::default() });
        let variables = variables.iter().map(|(name, value)| (name, value.len()));
        let own = format!("function `{name}`: ");
        timers
            .chain([config.clone()])
            .filter_map(|config| config_of(name, config).err())
            .chain(check_variables(name, variables).err())
            .chain(self.owners.add(name, &config.http_paths).err())
            .map(|failure| failure.message.trim_start_matches(&own).to_owned())
            .collect()
    }
}
