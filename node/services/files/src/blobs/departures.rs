//! Decides from replica checks (audits) whether files still need the nodes that are leaving, and schedules the next check.
//!
//! The layout assigns no chunks to a leaving node, so a check copies its chunks to the remaining nodes. The node may be
//! removed once a check of each group has found or created every copy. The possible races and failures are handled as
//! follows:
//!
//! * **A manifest is committed at a position that the check has already passed.** If its upload began after its node learned
//!   of the departure, its chunks are durable without the leaving nodes (`spread`). Older uploads are queried at the start
//!   of the check (`uploads`). If any is still in progress, the check does not count, and another runs after they finish.
//! * **Only the leaving node has a chunk, and it is briefly unreachable.** The chunk counts as still to be copied. It
//!   is declared lost once the node has been unreachable for [`SILENCE_MAX`]: the node is then considered dead, and a
//!   dead node must be removable whatever it stored.
//! * **The leader of a group changes.** The new leader has no record of a check and starts one.
//!
//! One case is not covered: a commit that takes effect after its caller has abandoned it. Its chunks have at least one
//! copy on another node, and the check that follows every removal creates the rest.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use yunbase_consensus_types::GroupId;
use yunbase_net::peer_proto::GroupFiles;

/// How long a leaving node must be unreachable before chunks that only it may have count as lost. Longer than a restart.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Minimum delay before rechecking a group whose copies could not be made. The delay is also at least the duration of the last
/// check, so checks take at most half the time.
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// Audit results for the groups that this node leads, kept while nodes are leaving.
#[derive(Default)]
pub(super) struct Departures {
    audits: BTreeMap<GroupId, GroupAudit>,
    /// When each leaving node stopped responding.
    silent_since: HashMap<u64, Instant>,
}

/// An audit of a group.
struct GroupAudit {
    /// Leaving nodes at its start.
    leaving: Vec<u64>,
    files: GroupFiles,
    /// Earliest time for the next audit.
    retry_at: Instant,
}

/// Whether leaving nodes need another audit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    /// No audit is needed now.
    No,
    /// As soon as no older upload is in progress.
    AfterUploads,
    /// At once.
    Now,
}

/// Each node's count of older uploads per leaving node; `None` if it did not respond.
pub(super) type Answers = BTreeMap<u64, Option<Vec<u64>>>;

/// Counts the uploads that may still reference chunks on a live leaving node. Dead nodes are ignored: their copies are gone
/// anyway.
pub(super) fn older_uploads(leaving: &[u64], answers: &Answers) -> u64 {
    let is_alive = |node: &u64| answers.get(node).is_some_and(Option::is_some);
    if !leaving.iter().any(is_alive) {
        return 0;
    }
    let of = |(node, answer): (&u64, &Option<Vec<u64>>)| match answer {
        Some(counts) => {
            let counted = leaving.iter().zip(counts);
            let counted = counted.filter(|(leaves, _)| is_alive(leaves));
            counted.map(|(_, count)| *count).max().unwrap_or(0)
        }
        // The state of that node is unknown.
        None => u64::from(!leaving.contains(node)),
    };
    answers.iter().map(of).sum()
}

impl Departures {
    /// Records which leaving nodes did not respond.
    pub(super) fn record_responses(&mut self, leaving: &[u64], answers: &Answers, now: Instant) {
        let is_silent = |node: &u64| answers.get(node).is_none_or(Option::is_none);
        self.silent_since.retain(|node, _| leaving.contains(node) && is_silent(node));
        for node in leaving.iter().copied().filter(is_silent) {
            self.silent_since.entry(node).or_insert(now);
        }
    }

    /// Whether all these nodes are considered dead.
    pub(super) fn are_presumed_dead<'a>(&self, mut nodes: impl Iterator<Item = &'a u64>, now: Instant) -> bool {
        nodes.all(|node| {
            let since = self.silent_since.get(node);
            since.is_some_and(|since| now.duration_since(*since) >= SILENCE_MAX)
        })
    }

    /// Records a finished audit that started at `began` with these `leaving` nodes. `missing` counts the copies that could not
    /// be made per group; `None` if its check was incomplete.
    pub(super) fn note(
        &mut self,
        leaving: &[u64],
        older_uploads: u64,
        missing: &BTreeMap<GroupId, Option<u64>>,
        began: Instant,
        now: Instant,
    ) {
        self.audits.clear();
        if leaving.is_empty() {
            return;
        }
        let retry_at = now + now.duration_since(began).max(PAUSE_MIN);
        for (group, missing) in missing {
            let without = match missing {
                Some(0) if older_uploads == 0 => leaving.to_vec(),
                _ => Vec::new(),
            };
            let files = GroupFiles { group: group.0, without, missing_copies: missing.unwrap_or(0), older_uploads };
            let audit = GroupAudit { leaving: leaving.to_vec(), files, retry_at };
            self.audits.insert(*group, audit);
        }
    }

    /// Whether the `leaving` nodes require an audit of the groups that this node leads.
    pub(super) fn due(&self, led: &BTreeSet<GroupId>, leaving: &[u64], now: Instant) -> Due {
        let of_group = |group: &GroupId| {
            let Some(audit) = self.audits.get(group) else {
                return Due::Now;
            };
            if leaving.iter().any(|node| !audit.leaving.contains(node)) {
                return Due::Now;
            }
            let is_done = leaving.iter().all(|node| audit.files.without.contains(node));
            match is_done || now < audit.retry_at {
                true => Due::No,
                false if audit.files.older_uploads > 0 && audit.files.missing_copies == 0 => Due::AfterUploads,
                false => Due::Now,
            }
        };
        let dues: Vec<Due> = match leaving.is_empty() {
            true => Vec::new(),
            false => led.iter().map(of_group).collect(),
        };
        let wanted = [Due::Now, Due::AfterUploads];
        let first = wanted.into_iter().find(|due| dues.contains(due));
        first.unwrap_or(Due::No)
    }

    /// What is known of each group.
    pub(super) fn files(&self) -> Vec<GroupFiles> {
        self.audits.values().map(|audit| audit.files.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: GroupId = GroupId(1);

    fn answers(of: &[(u64, Option<&[u64]>)]) -> Answers {
        let of = of.iter();
        of.map(|(node, answer)| (*node, answer.map(<[u64]>::to_vec))).collect()
    }

    #[test]
    fn uploads_are_waited_for_where_a_living_node_leaves() {
        let (none, one): (&[u64], &[u64]) = (&[0], &[1]);
        let of = |answered: &[(u64, Option<&[u64]>)]| older_uploads(&[3], &answers(answered));
        assert_eq!(of(&[(1, Some(none)), (2, Some(none)), (3, Some(none))]), 0);
        assert_eq!(of(&[(1, Some(one)), (2, Some(none)), (3, Some(one))]), 2);
        assert_eq!(of(&[(1, None), (2, Some(none)), (3, Some(none))]), 1);
        assert_eq!(of(&[(1, Some(one)), (2, None), (3, None)]), 0, "it is dead");
        // Two nodes are leaving; one is alive.
        let two = answers(&[(1, Some(&[4, 0])), (2, None), (3, Some(&[5, 0]))]);
        assert_eq!(older_uploads(&[2, 3], &two), 0);
    }

    #[test]
    fn a_look_counts_when_it_got_through_and_found_everything() {
        let (began, led) = (Instant::now(), BTreeSet::from([GROUP]));
        let ended = began + Duration::from_secs(30);
        let later = ended + Duration::from_secs(30);
        let mut departures = Departures::default();
        assert_eq!(departures.due(&led, &[], began), Due::No, "nobody leaves");
        assert_eq!(departures.due(&led, &[3], began), Due::Now);
        for (missing, uploads, next) in [
            (None, 0, Due::Now),
            (Some(2), 0, Due::Now),
            (Some(2), 1, Due::Now),
            (Some(0), 1, Due::AfterUploads),
            (Some(0), 0, Due::No),
        ] {
            let found = BTreeMap::from([(GROUP, missing)]);
            departures.note(&[3], uploads, &found, began, ended);
            let files = departures.files();
            assert_eq!(files[0].without == [3], next == Due::No, "{files:?}");
            assert_eq!(departures.due(&led, &[3], ended), Due::No, "a pause");
            assert_eq!(departures.due(&led, &[3], later), next, "{files:?}");
        }
        assert_eq!(departures.due(&led, &[3, 4], ended), Due::Now, "one more");
        let other = BTreeSet::from([GROUP, GroupId(2)]);
        assert_eq!(departures.due(&other, &[3], ended), Due::Now, "elected");
        departures.note(&[], 0, &BTreeMap::from([(GROUP, Some(0))]), began, ended);
        assert!(departures.files().is_empty());
    }

    #[test]
    fn a_silent_node_is_given_up_after_a_while() {
        let now = Instant::now();
        let (silent, back) = (answers(&[(1, Some(&[0])), (3, None)]), answers(&[(3, Some(&[0]))]));
        let mut departures = Departures::default();
        let given_up = |departures: &Departures, nodes: &[u64], after: Duration| {
            departures.are_presumed_dead(nodes.iter(), now + after)
        };
        departures.record_responses(&[3], &silent, now);
        departures.record_responses(&[3], &silent, now + SILENCE_MAX / 2);
        assert!(!given_up(&departures, &[3], SILENCE_MAX / 2));
        assert!(given_up(&departures, &[3], SILENCE_MAX));
        assert!(!given_up(&departures, &[3, 1], SILENCE_MAX), "1 stays");
        departures.record_responses(&[3], &back, now + SILENCE_MAX);
        assert!(!given_up(&departures, &[3], SILENCE_MAX * 2));
    }
}
