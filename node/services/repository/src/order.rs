//! The order of the backups of one timeline. It follows the positions in the change log, because a clock can be wrong.
//!
//! Backups with the same position can still differ in their settings. Their ids, which only grow, decide between them.

use std::collections::HashMap;

use yunbase_docdb_core::Position;

use crate::chain::Chain;
use crate::cluster::CLUSTER;
use crate::format::TakenBy;

/// Clocks that differ by less are taken to agree.
pub(crate) const CLOCK_SLACK_MS: i64 = 60_000;

/// Whether `ms` is later than `other_ms` by more than correct clocks differ.
pub fn is_later(ms: i64, other_ms: i64) -> bool {
    ms.saturating_sub(other_ms) > CLOCK_SLACK_MS
}

pub(crate) fn time_of_id(id: &str) -> Option<i64> {
    id.split_once('-')?.0.parse().ok()
}

/// The backups of the same timeline that began after `chain`, the newest first.
fn successors<'a>(chain: &'a Chain, all: &'a [Chain]) -> impl Iterator<Item = &'a Chain> {
    let all = all.iter().rev();
    all.filter(move |other| other.id > chain.id && other.shares_timeline(chain))
}

/// Release 0.2.0 stayed in its timeline after a rollback, so the positions of its earlier backups mean nothing.
fn is_rolled_back(chain: &Chain, all: &[Chain]) -> bool {
    chain.lineage.taken_by == TakenBy::Unknown
        && successors(chain, all)
            .any(|next| next.head.from_ms > chain.head.until_ms && next.head.start < chain.head.whole)
}

/// Whether a later backup has newer settings, whatever the times say.
fn is_replaced(chain: &Chain, all: &[Chain]) -> bool {
    let is_scheduled = |chain: &Chain| chain.lineage.taken_by == TakenBy::Schedule;
    let began_ms = time_of_id(&chain.id).unwrap_or(0).min(chain.head.from_ms);
    successors(chain, all).any(|next| {
        chain.head.is_closed || is_scheduled(chain) && is_scheduled(next) || is_later(began_ms, next.head.from_ms)
    })
}

/// Orders the backups of one timeline by how far they reach.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reach {
    position: Option<Position>,
    is_current: bool,
    until_ms: i64,
    from_ms: i64,
}

pub(crate) fn reach(chain: &Chain, all: &[Chain]) -> Reach {
    let position = match &chain.lineage.last_of_group {
        // Most of it is in its settings, which have no position.
        Some(anchor) if chain.env == CLUSTER => anchor.position,
        _ => chain.head.whole,
    };
    Reach {
        position: (!is_rolled_back(chain, all)).then_some(position),
        is_current: !is_replaced(chain, all),
        until_ms: chain.head.until_ms,
        from_ms: chain.head.from_ms,
    }
}

/// Puts the oldest first: within a timeline by position, and otherwise by time.
pub(crate) fn sort(chains: &mut [Chain]) {
    chains.sort_by_key(|chain| chain.head.from_ms);
    let by_time = chains.to_vec();
    let mut timelines = HashMap::<String, Vec<usize>>::new();
    for (place, chain) in by_time.iter().enumerate() {
        timelines.entry(chain.timeline()).or_default().push(place);
    }
    for places in timelines.into_values() {
        let mut own: Vec<&Chain> = places.iter().map(|place| &by_time[*place]).collect();
        own.sort_by_cached_key(|chain| {
            let is_valid = !is_rolled_back(chain, &by_time);
            (is_valid, chain.head.consistent, chain.id.clone())
        });
        for (place, chain) in places.into_iter().zip(own) {
            chains[place] = chain.clone();
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::format::{Head, Lineage};
    use crate::location::Location;
    use crate::repository::Repository;
    use crate::timeline::ends;

    pub(crate) const HOUR_MS: i64 = 3_600_000;

    /// Scheduled backups in the order in which they were taken, each with its position and its first and last hour.
    pub(crate) async fn chains(taken: &[(u64, i64, i64)]) -> (tempfile::TempDir, Vec<Chain>) {
        let folder = tempfile::tempdir().unwrap();
        let location = Location { address: folder.path().to_str().unwrap().to_owned(), s3_key: None };
        let repository = Repository::open_or_create(&location, "password").await;
        let (repository, mut id_ms) = (repository.unwrap(), 0);
        let chains = taken.iter().map(|&(log_index, from_h, until_h)| {
            let position = Position { log_index, op: 0 };
            let head = Head {
                start: position,
                consistent: position,
                whole: position,
                from_ms: from_h * HOUR_MS,
                until_ms: until_h * HOUR_MS,
                ..Head::default()
            };
            let lineage = Lineage { taken_by: TakenBy::Schedule, ..Lineage::default() };
            id_ms = head.from_ms.max(id_ms + 1);
            Chain::new(&repository, "shop", &format!("{id_ms:013}-0"), (head, lineage))
        });
        (folder, chains.collect())
    }

    #[tokio::test]
    async fn the_last_backup_taken_is_the_newest_whatever_the_clock_said() {
        let (ahead, behind, idle) = (
            [(1, 10, 18), (2, 18, 18), (3, 11, 12)],
            [(1, 10, 11), (2, 3, 3), (3, 3, 4)],
            [(1, 10, 18), (1, 18, 18), (1, 11, 12)],
        );
        let (_folder, all) = chains(&[ahead, behind, idle].concat()).await;
        for (taken, taken_by) in all.chunks(3).flat_map(|taken| [(taken, TakenBy::Schedule), (taken, TakenBy::Command)])
        {
            let mut sorted = taken.to_vec();
            sorted.reverse();
            for chain in &mut sorted[..2] {
                chain.lineage.taken_by = taken_by;
            }
            sorted[2].head.is_closed = true;
            sort(&mut sorted);
            assert!(sorted.iter().map(|one| &one.id).eq(taken.iter().map(|one| &one.id)));
            assert_eq!(ends(&sorted)[0].id, taken[2].id);
        }
    }

    #[tokio::test]
    async fn a_rollback_that_release_0_2_0_did_not_notice_is_ordered_by_time() {
        let (_folder, mut all) = chains(&[(9, 1, 2), (5, 3, 4)]).await;
        all[0].lineage.taken_by = TakenBy::Unknown;
        sort(&mut all);
        assert_eq!((all[1].head.whole.log_index, ends(&all)[0].head.whole.log_index), (5, 5));
    }
}
