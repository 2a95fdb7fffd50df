//! The planner: a pure function from the load of a cluster to the steps that balance it.
//!
//! It levels environments over groups, then replicas over nodes, then leaders. Each step moves one item from a heavier
//! place to a lighter one and narrows the gap between them, so a plan is finite and its result needs no further steps.

use std::collections::BTreeMap;

use yunbase_consensus_types::NodeId;

use super::placement::Candidate;

/// A place is left alone while its weight is within this share of the mean.
const TOLERANCE: f64 = 0.15;
/// An item moves only if it weighs less than this share of the gap, so that noise does not move it back.
const GAP_SHARE_MAX: f64 = 0.75;
/// Means per environment below which differences in size and rate count less and less.
const BYTES_FLOOR: f64 = (64 << 20) as f64;
const RATE_FLOOR: f64 = 10.0;

/// An environment and its load.
#[derive(Debug, Clone, PartialEq)]
pub struct Environment {
    /// Its name.
    pub name: String,
    /// Its group.
    pub group: u32,
    /// The size of its documents.
    pub bytes: u64,
    /// Operations per second.
    pub rate: f64,
    /// Whether it must stay in its group for now.
    pub is_fixed: bool,
}

/// What the planner knows of a cluster.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Cluster {
    /// The nodes that may hold replicas.
    pub nodes: Vec<Candidate>,
    /// The nodes of each data group, the leader first.
    pub groups: BTreeMap<u32, Vec<NodeId>>,
    /// Higher groups are to be emptied.
    pub group_count: u32,
    /// All environments.
    pub environments: Vec<Environment>,
}

/// What a step moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// This environment, between groups.
    Environment(String),
    /// A replica of this group, between nodes.
    Replica(u32),
    /// The leadership of this group, between nodes.
    Leader(u32),
}

/// One step of a plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// What moves.
    pub subject: Subject,
    /// A group or a node.
    pub from: u64,
    /// Likewise.
    pub to: u64,
}

/// Something with a weight, in a group or on a node.
#[derive(Debug, Clone, Copy)]
struct Item {
    place: u64,
    weight: f64,
}

impl Cluster {
    /// Changes the model to a balanced one, and returns the steps that do the same to the cluster.
    pub fn balance(&mut self) -> Vec<Step> {
        let mut steps = self.balance_environments();
        steps.extend(self.balance_replicas());
        steps.extend(self.balance_leaders());
        steps
    }

    /// An environment weighs 1, plus its size and its rate as multiples of the means.
    fn environment_items(&self) -> Vec<Item> {
        let all = &self.environments;
        let mean = |of: fn(&Environment) -> f64| all.iter().map(of).sum::<f64>() / all.len() as f64;
        let bytes = mean(|env| env.bytes as f64).max(BYTES_FLOOR);
        let rate = mean(|env| env.rate).max(RATE_FLOOR);
        let item = |env: &Environment| Item {
            place: env.group.into(),
            weight: 1.0 + env.bytes as f64 / bytes + env.rate / rate,
        };
        all.iter().map(item).collect()
    }

    /// The first `count` replicas of each group, with the group of each. A group weighs 1 more than its environments.
    fn replica_items(&self, count: usize) -> (Vec<u32>, Vec<Item>) {
        let weights = totals(self.groups.keys().map(|group| u64::from(*group)), &self.environment_items());
        let replicas = self.groups.iter().zip(weights.values()).flat_map(|((group, nodes), weight)| {
            nodes.iter().take(count).map(move |node| (*group, Item { place: *node, weight: 1.0 + weight }))
        });
        replicas.unzip()
    }

    fn node_ids(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().map(|node| node.id)
    }

    fn balance_environments(&mut self) -> Vec<Step> {
        let mut items = self.environment_items();
        let mut loads = totals(1..=self.group_count.into(), &items);
        for (item, env) in items.iter_mut().zip(&self.environments) {
            if env.group > self.group_count
                && !env.is_fixed
                && let Some((lightest, load)) = loads.iter_mut().min_by(|a, b| a.1.total_cmp(b.1))
            {
                item.place = *lightest;
                *load += item.weight;
            }
        }
        level(loads, &mut items, |_, at, _| !self.environments[at].is_fixed);
        let moved = self.environments.iter_mut().zip(items).filter_map(|(env, item)| {
            let from = std::mem::replace(&mut env.group, item.place as u32).into();
            (from != item.place).then(|| Step { subject: Subject::Environment(env.name.clone()), from, to: item.place })
        });
        moved.collect()
    }

    fn balance_replicas(&mut self) -> Vec<Step> {
        let (groups, mut items) = self.replica_items(usize::MAX);
        let zoned = self.nodes.iter().filter(|node| !node.zone.is_empty());
        let zones: BTreeMap<NodeId, &str> = zoned.map(|node| (node.id, node.zone.as_str())).collect();
        let share_zone = |a, b| zones.contains_key(&a) && zones.get(&a) == zones.get(&b);
        let span = |group: u32| {
            groups.partition_point(|other| *other < group)..groups.partition_point(|other| *other <= group)
        };
        level(totals(self.node_ids(), &items), &mut items, |items, at, to| {
            // A replica stays in its zone, or goes to one that its group does not use.
            let keeps_zone = share_zone(items[at].place, to);
            items[span(groups[at])]
                .iter()
                .all(|other| other.place != to && (keeps_zone || !share_zone(other.place, to)))
        });
        let mut steps = Vec::new();
        for (group, nodes) in &mut self.groups {
            let chosen: Vec<NodeId> = items[span(*group)].iter().map(|item| item.place).collect();
            let added: Vec<NodeId> = chosen.iter().copied().filter(|node| !nodes.contains(node)).collect();
            for (node, to) in nodes.iter_mut().filter(|node| !chosen.contains(node)).zip(added) {
                steps.push(Step { subject: Subject::Replica(*group), from: std::mem::replace(node, to), to });
            }
        }
        steps
    }

    fn balance_leaders(&mut self) -> Vec<Step> {
        let (groups, mut items) = self.replica_items(1);
        level(totals(self.node_ids(), &items), &mut items, |_, at, to| {
            // Of an even number of replicas, the last does not vote.
            let nodes = &self.groups[&groups[at]];
            nodes[..(nodes.len() - 1) | 1].contains(&to)
        });
        let moved = groups.into_iter().zip(items).filter_map(|(group, Item { place: to, .. })| {
            let nodes = self.groups.get_mut(&group)?;
            let from = nodes[0];
            nodes.sort_by_key(|node| *node != to);
            (from != to).then_some(Step { subject: Subject::Leader(group), from, to })
        });
        moved.collect()
    }
}

/// The weight in each of `places`.
fn totals(places: impl Iterator<Item = u64>, items: &[Item]) -> BTreeMap<u64, f64> {
    let mut loads: BTreeMap<u64, f64> = places.map(|place| (place, 0.0)).collect();
    for item in items {
        loads.entry(item.place).and_modify(|load| *load += item.weight);
    }
    loads
}

/// Moves items until each place is within the tolerance or no move helps. `may_move` gets an item's index and a place.
fn level(mut loads: BTreeMap<u64, f64>, items: &mut [Item], may_move: impl Fn(&[Item], usize, u64) -> bool) {
    let mean = loads.values().sum::<f64>() / loads.len() as f64;
    let (low, high) = (mean * (1.0 - TOLERANCE), mean * (1.0 + TOLERANCE));
    let mut held: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    for (at, item) in items.iter().enumerate() {
        held.entry(item.place).or_default().push(at);
    }
    let mut ranked: Vec<u64> = loads.keys().copied().collect();
    loop {
        ranked.sort_by(|a, b| loads[a].total_cmp(&loads[b]));
        let best_between = |from: u64, to: u64| {
            let gap = loads[&from] - loads[&to];
            let fits = |at: &usize| items[*at].weight < gap * GAP_SHARE_MAX && may_move(items, *at, to);
            let remaining = |at: &usize| (gap - 2.0 * items[*at].weight).abs();
            let fitting = held.get(&from)?.iter().copied().filter(fits);
            Some((fitting.min_by(|a, b| remaining(a).total_cmp(&remaining(b)))?, to))
        };
        let next = ranked.iter().rev().find_map(|from| {
            let limit = if loads[from] > high { loads[from] } else { low };
            ranked.iter().take_while(|to| loads[to] < limit).find_map(|to| best_between(*from, *to))
        });
        let Some((at, to)) = next else { return };
        let Item { place: from, weight } = items[at];
        items[at].place = to;
        held.entry(from).or_default().retain(|other| *other != at);
        held.entry(to).or_default().push(at);
        loads.entry(from).and_modify(|load| *load -= weight);
        loads.entry(to).and_modify(|load| *load += weight);
    }
}

#[cfg(test)]
mod tests;
