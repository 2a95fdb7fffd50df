//! The background task that samples the node every second and stores the counters at each clock interval. A pure
//! comparison of each sample with the previous one (`Before`) produces the events.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_consensus::{DiskRoom, GroupId, Host};
use yunbase_files::status::StatusBoard;
use yunbase_insight::events::kind;
use yunbase_insight::limits::{SILENCE_MAX, TIERS};
use yunbase_insight::recorder::Recorder;
use yunbase_net::peer_proto::Levels;
use yunbase_protocol::proto::ClusterEvent;
use yunbase_realtime::metrics::Counters;
use yunbase_router::Router;

use yunbase_cluster::peer::resident_bytes;

/// Milliseconds between samples.
const SAMPLE_INTERVAL_MS: i64 = 1_000;

/// What is sampled.
pub struct Views {
    /// The groups of this node.
    pub router: Arc<Router>,
    /// The cluster map.
    pub map: SharedMap,
    /// The Raft host.
    pub host: Host,
    /// The state of the chunk store.
    pub chunks: StatusBoard,
    /// The counters of watches.
    pub realtime: Arc<Counters>,
}

/// One sample.
#[derive(Debug, Clone, Default)]
struct Sample {
    /// Each group's term, leader, and whether this node leads it.
    groups: BTreeMap<u32, (u64, Option<u64>, bool)>,
    /// How long each follower of group 0 (every other node) has been silent; `None` if another node leads it.
    silent: Option<BTreeMap<u64, Option<Duration>>>,
    /// Nodes that were removed; `None` = the map has not arrived yet.
    removed: Option<BTreeSet<u64>>,
    /// What is wrong with disks.
    shortages: BTreeSet<String>,
}

/// State from earlier samples.
#[derive(Default)]
struct Before {
    terms: HashMap<u32, u64>,
    /// Since when this node has led the first group.
    leads_since_ms: Option<i64>,
    unreachable: BTreeSet<u64>,
    removed: Option<BTreeSet<u64>>,
    shortages: BTreeSet<String>,
}

/// Runs until `stop` says so.
pub fn run(recorder: Arc<Recorder>, views: Views, mut stop: watch::Receiver<bool>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut before = Before::default();
        let mut kept_ms = now_ms();
        recorder.notice(ClusterEvent {
            at_ms: kept_ms,
            kind: kind::STARTED.to_owned(),
            about: recorder.node(),
            detail: env!("CARGO_PKG_VERSION").to_owned(),
            ..ClusterEvent::default()
        });
        let mut news = views.map.watch();
        news.mark_changed();
        loop {
            // Align to the wall-clock second, so that intervals end on time.
            let pause_ms = SAMPLE_INTERVAL_MS - now_ms().rem_euclid(SAMPLE_INTERVAL_MS);
            tokio::select! {
                () = tokio::time::sleep(Duration::from_millis(pause_ms.unsigned_abs())) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
            let at_ms = now_ms();
            if news.has_changed().unwrap_or(false) {
                news.mark_unchanged();
                recorder.follow(&views.map.get());
            }
            recorder.traces.expire(at_ms);
            for event in before.compare(at_ms, views.sample()) {
                recorder.notice(event);
            }
            let step = |ms: i64| ms.div_euclid(TIERS[0].step_ms);
            if step(at_ms) != step(kept_ms) {
                recorder.keep(kept_ms, at_ms, views.levels(&recorder));
                kept_ms = at_ms;
            }
        }
    })
}

impl Views {
    fn sample(&self) -> Sample {
        let groups = self.router.groups();
        let first = groups.iter().find(|group| group.id() == GroupId(0));
        let led = first.filter(|group| group.is_leader());
        let silent = led.map(|group| {
            let followers = group.status().followers.into_iter();
            let silent = followers.map(|(node, follower)| (node, follower.silent_for));
            silent.collect()
        });
        let groups = groups.iter().map(|group| {
            let leadership = group.group().watch_leader().borrow().clone();
            let leader = leadership.leader.map(|(node, _)| node);
            (group.id().0, (leadership.term, leader, leadership.here))
        });
        let mut shortages: BTreeSet<String> = self.chunks.get().problems.into_iter().collect();
        let room = match self.host.disk_room() {
            DiskRoom::Enough => None,
            DiskRoom::Low => Some("the database disk is nearly full; writes are rejected"),
            DiskRoom::Full => Some("the database disk is full; writes and end users' sign-in are rejected"),
        };
        shortages.extend(room.map(str::to_owned));
        let map = self.map.get();
        Sample {
            groups: groups.collect(),
            silent,
            removed: map.settings.as_ref().map(|_| map.removed.clone()),
            shortages,
        }
    }

    fn levels(&self, recorder: &Recorder) -> Levels {
        let groups = self.router.groups();
        let led = groups.iter().filter(|group| group.is_leader());
        let followers = led.flat_map(|group| group.status().followers.into_values());
        Levels {
            watches: u64::try_from(self.realtime.watches.load(Ordering::Relaxed)).unwrap_or(0),
            resident_bytes: resident_bytes(),
            disk_free_bytes: recorder.disk_free_bytes(),
            lag: followers.map(|follower| follower.lag).max().unwrap_or(0),
        }
    }
}

impl Before {
    /// The events since the last sample.
    fn compare(&mut self, at_ms: i64, sample: Sample) -> Vec<ClusterEvent> {
        let event = |kind: &str, about: u64, detail: String| ClusterEvent {
            at_ms,
            kind: kind.to_owned(),
            about,
            detail,
            ..ClusterEvent::default()
        };
        let mut events = Vec::new();
        for (group, (term, leader, here)) in &sample.groups {
            let known = self.terms.get(group).copied();
            let Some(leader) = leader.filter(|_| known.is_none_or(|known| known < *term)) else {
                continue;
            };
            self.terms.insert(*group, *term);
            // Another node that leads when this one starts may have led for a long time, and reports that itself.
            if known.is_some() || *here {
                events.push(ClusterEvent { group: Some(*group), ..event(kind::ELECTION, leader, term.to_string()) });
            }
        }
        let unreachable = self.silent(at_ms, sample.silent);
        for node in unreachable.difference(&self.unreachable) {
            events.push(event(kind::NODE_UNREACHABLE, *node, String::new()));
        }
        let removed = sample.removed.clone().unwrap_or_default();
        if self.leads_since_ms.is_some() {
            let back = self.unreachable.difference(&unreachable);
            for node in back.filter(|node| !removed.contains(node)) {
                events.push(event(kind::NODE_BACK, *node, String::new()));
            }
        }
        self.unreachable = unreachable;
        if let Some(known) = &self.removed {
            for node in removed.difference(known) {
                events.push(event(kind::NODE_LEFT, *node, String::new()));
            }
        }
        self.removed = sample.removed.or(self.removed.take());
        for shortage in sample.shortages.difference(&self.shortages) {
            events.push(event(kind::DISK_LOW, 0, shortage.clone()));
        }
        self.shortages = sample.shortages;
        events
    }

    /// The unresponsive followers, while this node leads. One that never responded counts as silent since this node became leader.
    fn silent(&mut self, at_ms: i64, followers: Option<BTreeMap<u64, Option<Duration>>>) -> BTreeSet<u64> {
        let Some(followers) = followers else {
            self.leads_since_ms = None;
            return BTreeSet::new();
        };
        let leads_ms = at_ms - *self.leads_since_ms.get_or_insert(at_ms);
        let leads_for = Duration::from_millis(u64::try_from(leads_ms).unwrap_or(0));
        let silent = followers.into_iter().filter(|(_, silent_for)| silent_for.unwrap_or(leads_for) > SILENCE_MAX);
        silent.map(|(node, _)| node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Summarizes a sample's events.
    fn summaries(before: &mut Before, at_s: i64, sample: &Sample) -> Vec<String> {
        let events = before.compare(at_s * 1_000, sample.clone()).into_iter();
        let summaries = events.map(|event| format!("{} {} {}", event.kind, event.about, event.detail));
        summaries.collect()
    }

    #[test]
    fn a_later_term_with_a_leader_is_an_election() {
        let mut before = Before::default();
        let mut sample = Sample::default();
        let mut see = |group: u32, term: u64, leader: Option<u64>, here: bool| {
            sample.groups.insert(group, (term, leader, here));
            summaries(&mut before, 0, &sample)
        };
        assert!(see(1, 7, Some(2), false).is_empty(), "nobody knows since when");
        assert_eq!(see(2, 3, Some(1), true), ["election 1 3"]);
        assert!(see(1, 8, None, false).is_empty(), "nobody has won yet");
        assert_eq!(see(1, 9, Some(3), false), ["election 3 9"]);
        assert!(see(1, 9, Some(3), false).is_empty());
        assert_eq!(see(1, 10, Some(3), false), ["election 3 10"]);
    }

    #[test]
    fn the_leader_tells_who_falls_silent_and_who_comes_back() {
        let mut before = Before::default();
        let sample = |silent_s: Option<u64>| Sample {
            silent: Some(BTreeMap::from([(2, Some(Duration::ZERO)), (3, silent_s.map(Duration::from_secs))])),
            ..Sample::default()
        };
        assert!(summaries(&mut before, 100, &sample(None)).is_empty(), "it leads for a moment");
        assert!(summaries(&mut before, 105, &sample(None)).is_empty());
        assert_eq!(summaries(&mut before, 106, &sample(None)), ["node_unreachable 3 "]);
        assert!(summaries(&mut before, 107, &sample(Some(9))).is_empty());
        assert_eq!(summaries(&mut before, 108, &sample(Some(1))), ["node_back 3 "]);
        assert_eq!(summaries(&mut before, 120, &sample(Some(6))), ["node_unreachable 3 "]);
        // Only the leader reports this.
        assert!(summaries(&mut before, 121, &Sample::default()).is_empty());
        assert!(summaries(&mut before, 122, &sample(Some(1))).is_empty());
    }

    #[test]
    fn removals_and_shortages_are_told_when_they_come() {
        let mut before = Before::default();
        let sample = |removed: &[u64], shortages: &[&str]| Sample {
            removed: Some(removed.iter().copied().collect()),
            shortages: shortages.iter().map(|text| (*text).to_owned()).collect(),
            ..Sample::default()
        };
        assert!(summaries(&mut before, 0, &Sample::default()).is_empty());
        assert!(summaries(&mut before, 1, &sample(&[4], &[])).is_empty(), "gone long ago");
        assert_eq!(summaries(&mut before, 2, &sample(&[4, 5], &["full"])), ["node_left 5 ", "disk_low 0 full"]);
        assert!(summaries(&mut before, 3, &sample(&[4, 5], &["full"])).is_empty());
        assert!(summaries(&mut before, 4, &sample(&[4, 5], &[])).is_empty());
        assert_eq!(summaries(&mut before, 5, &sample(&[4, 5], &["full"])), ["disk_low 0 full"]);
    }

    #[test]
    fn a_removed_node_does_not_come_back() {
        let mut before = Before::default();
        let silent = |nodes: &[u64]| {
            let silent_for = Some(Duration::from_secs(60));
            Some(nodes.iter().map(|node| (*node, silent_for)).collect())
        };
        let sample = |silent, removed: &[u64]| Sample {
            silent,
            removed: Some(removed.iter().copied().collect()),
            ..Sample::default()
        };
        let events = summaries(&mut before, 0, &sample(silent(&[3]), &[]));
        assert_eq!(events, ["node_unreachable 3 "]);
        let events = summaries(&mut before, 1, &sample(silent(&[]), &[3]));
        assert_eq!(events, ["node_left 3 "]);
    }
}
