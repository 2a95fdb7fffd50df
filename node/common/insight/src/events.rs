//! Cluster events. Each node keeps the most recent events that it has seen, and a queried node returns the events of
//! all nodes without duplicates.

use std::collections::{HashSet, VecDeque};

use parking_lot::Mutex;
use yunbase_base::cluster::map::ClusterMap;
use yunbase_protocol::proto::ClusterEvent;

use crate::limits::EVENTS_KEPT;

/// Event kinds, by their protocol names.
pub mod kind {
    /// A group has a new leader.
    pub const ELECTION: &str = "election";
    pub(crate) const NODE_JOINED: &str = "node_joined";
    /// A node was removed.
    pub const NODE_LEFT: &str = "node_left";
    /// A node stopped responding.
    pub const NODE_UNREACHABLE: &str = "node_unreachable";
    /// A node responds again.
    pub const NODE_BACK: &str = "node_back";
    /// A disk is nearly full.
    pub const DISK_LOW: &str = "disk_low";
    pub(crate) const DEPLOY: &str = "deploy";
    /// A node has started.
    pub const STARTED: &str = "started";
    /// The build of an automatic index has begun.
    pub const INDEX_CREATED: &str = "index_created";
    /// An automatic index was removed.
    pub const INDEX_RETIRED: &str = "index_retired";
}

/// The last events that a node has noticed, oldest first.
#[derive(Default)]
pub(crate) struct Events(Mutex<VecDeque<ClusterEvent>>);

impl Events {
    pub(crate) fn add(&self, event: ClusterEvent) {
        let mut events = self.0.lock();
        if events.len() >= EVENTS_KEPT {
            events.pop_front();
        }
        events.push_back(event);
    }

    pub(crate) fn all(&self) -> Vec<ClusterEvent> {
        self.0.lock().iter().cloned().collect()
    }
}

/// Join events, derived from the cluster map.
pub fn joined(map: &ClusterMap) -> impl Iterator<Item = ClusterEvent> {
    map.nodes.iter().map(|(node, record)| ClusterEvent {
        at_ms: record.joined_at_ms,
        node: *node,
        kind: kind::NODE_JOINED.to_owned(),
        about: *node,
        ..ClusterEvent::default()
    })
}

/// Merges and deduplicates the nodes' events since `since_ms`, newest first.
pub fn together(mut events: Vec<ClusterEvent>, since_ms: i64, limit: usize) -> Vec<ClusterEvent> {
    events.sort_by_key(|event| event.at_ms);
    let (mut seen, mut unreachable) = (HashSet::new(), HashSet::new());
    events.retain(|event| match event.kind.as_str() {
        // Every node of a group sees its elections, and every node sees who leaves.
        kind::ELECTION => seen.insert((event.group, event.detail.clone())),
        kind::NODE_LEFT => seen.insert((None, event.about.to_string())),
        // Several nodes may ask for one index. All report its replicated creation time.
        kind::INDEX_CREATED => seen.insert((None, format!("{}/{}/{}", event.env, event.detail, event.at_ms))),
        // The next leader detects it again.
        kind::NODE_UNREACHABLE => unreachable.insert(event.about),
        // The node that led when another became unreachable may no longer lead when it returns. In that case only the
        // returning node reports the event.
        kind::NODE_BACK | kind::STARTED => {
            unreachable.remove(&event.about);
            true
        }
        _ => true,
    });
    events.retain(|event| event.at_ms >= since_ms);
    events.reverse();
    events.truncate(limit);
    events
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(at_ms: i64, node: u64, kind: &str, about: u64) -> ClusterEvent {
        ClusterEvent { at_ms, node, kind: kind.to_owned(), about, ..ClusterEvent::default() }
    }

    fn election(at_ms: i64, node: u64, group: u32, term: u64) -> ClusterEvent {
        ClusterEvent { group: Some(group), detail: term.to_string(), ..event(at_ms, node, kind::ELECTION, 2) }
    }

    #[test]
    fn what_several_nodes_have_seen_is_told_once_and_the_newest_first() {
        let reported = vec![
            election(12, 1, 1, 5),
            election(11, 2, 1, 5),
            election(11, 2, 2, 5),
            election(20, 1, 1, 6),
            event(13, 1, kind::NODE_UNREACHABLE, 3),
            // The next leader.
            event(21, 2, kind::NODE_UNREACHABLE, 3),
            event(30, 2, kind::NODE_BACK, 3),
            event(40, 2, kind::NODE_UNREACHABLE, 3),
            event(50, 1, kind::NODE_LEFT, 3),
            event(51, 2, kind::NODE_LEFT, 3),
            event(5, 1, kind::STARTED, 1),
            event(5, 2, kind::STARTED, 2),
        ];
        let shown = |since_ms, limit| {
            let events = together(reported.clone(), since_ms, limit).into_iter();
            let shown = events.map(|event| (event.at_ms, event.node, event.kind, event.group));
            shown.collect::<Vec<_>>()
        };
        let text = str::to_owned;
        assert_eq!(
            shown(11, 100),
            [
                (50, 1, text(kind::NODE_LEFT), None),
                (40, 2, text(kind::NODE_UNREACHABLE), None),
                (30, 2, text(kind::NODE_BACK), None),
                (20, 1, text(kind::ELECTION), Some(1)),
                (13, 1, text(kind::NODE_UNREACHABLE), None),
                (11, 2, text(kind::ELECTION), Some(2)),
                (11, 2, text(kind::ELECTION), Some(1)),
            ]
        );
        assert_eq!(shown(0, 100).len(), 9);
        assert_eq!(shown(0, 2).len(), 2);
    }

    #[test]
    fn a_node_that_has_started_again_can_fall_silent_again() {
        let reported = vec![
            event(10, 1, kind::NODE_UNREACHABLE, 3),
            event(20, 3, kind::STARTED, 3),
            event(30, 2, kind::NODE_UNREACHABLE, 3),
        ];
        assert_eq!(together(reported, 0, 100).len(), 3);
    }

    #[test]
    fn the_oldest_events_are_forgotten() {
        let events = Events::default();
        for at_ms in 0..EVENTS_KEPT as i64 + 3 {
            events.add(event(at_ms, 1, kind::STARTED, 1));
        }
        let all = events.all();
        assert_eq!((all.len(), all[0].at_ms), (EVENTS_KEPT, 3));
    }
}
