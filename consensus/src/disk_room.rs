//! How much room a host's disk has left, as somebody outside sees it, and what groups do with little.
//!
//! A disk that is really full fails a write of the log, and a log that has failed once is not trusted
//! again: the node has to restart. So before that commands are refused, the least urgent first, and then entries
//! of others. Followers report their room, because a command needs room on a majority.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU8, Ordering};

use parking_lot::RwLock;
use tokio::sync::Notify;

use crate::types::{GroupId, NodeId};

/// What the disk has room for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum DiskRoom {
    /// Everything.
    Enough = 0,
    /// What others have agreed on: a leader refuses commands, a follower goes on, but takes no snapshot.
    Low = 1,
    /// Votes and marks: a follower stores no entries and so acknowledges none. It answers heartbeats, and
    /// gets what it lacks when there is room again. [`Admission::Owner`] is the exception.
    Full = 2,
}

/// Which commands a disk still takes. A greater value takes fewer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
#[non_exhaustive]
pub enum Admission {
    /// All commands.
    All = 0,
    /// Those that end users may write into the reserve, and those of the owner.
    Users = 1,
    /// Those that the owner needs to free space. A follower stores entries only while its leader refuses ordinary commands.
    Owner = 2,
    /// No commands and no entries.
    Nothing = 3,
}

impl Admission {
    pub(crate) fn from_number(number: u32) -> Self {
        match number {
            0 => Self::All,
            1 => Self::Users,
            2 => Self::Owner,
            _ => Self::Nothing,
        }
    }

    /// What a majority of `voters` takes, given what those take that answer.
    pub(crate) fn of_majority(mut answering: Vec<Self>, voters: usize) -> Self {
        answering.sort_unstable();
        let needed = answering.get(voters / 2).or(answering.last());
        needed.copied().unwrap_or(Self::All)
    }

    /// Whether no majority of `voters` would have room, even if all that do not answer had.
    pub(crate) fn is_majority_short(answering: &[Self], voters: usize) -> bool {
        let short = answering.iter().filter(|admission| **admission != Self::All).count();
        short > 0 && 2 * short >= voters
    }
}

/// The room as all groups of a host look at it.
#[derive(Debug, Default)]
pub(crate) struct SharedRoom {
    admission: AtomicU8,
    filled_up: Notify,
    /// The other nodes that last reported a shortage.
    short_peers: RwLock<BTreeMap<NodeId, Admission>>,
    /// The groups that refuse ordinary commands because their followers are short.
    short_groups: RwLock<BTreeSet<GroupId>>,
}

impl SharedRoom {
    pub(crate) fn get(&self) -> DiskRoom {
        match self.admission() {
            Admission::All => DiskRoom::Enough,
            Admission::Users => DiskRoom::Low,
            Admission::Owner | Admission::Nothing => DiskRoom::Full,
        }
    }

    pub(crate) fn set(&self, room: DiskRoom) {
        self.set_admission(match room {
            DiskRoom::Enough => Admission::All,
            DiskRoom::Low => Admission::Users,
            DiskRoom::Full => Admission::Nothing,
        });
    }

    pub(crate) fn admission(&self) -> Admission {
        Admission::from_number(self.admission.load(Ordering::Relaxed).into())
    }

    pub(crate) fn set_admission(&self, admission: Admission) {
        self.admission.store(admission as u8, Ordering::Relaxed);
        if admission >= Admission::Owner {
            self.filled_up.notify_waiters();
        }
    }

    /// Whether a follower stores entries, which its leader may have sent `from_reserve`.
    pub(crate) fn takes_entries(&self, from_reserve: bool) -> bool {
        match self.admission() {
            Admission::All | Admission::Users => true,
            Admission::Owner => from_reserve,
            Admission::Nothing => false,
        }
    }

    pub(crate) fn has_short_peers(&self) -> bool {
        !self.short_peers.read().is_empty()
    }

    pub(crate) fn of_peer(&self, node: NodeId) -> Admission {
        let reported = self.short_peers.read().get(&node).copied();
        reported.unwrap_or(Admission::All)
    }

    pub(crate) fn set_of_peer(&self, node: NodeId, admission: Admission) {
        if self.of_peer(node) == admission {
            return;
        }
        let mut short = self.short_peers.write();
        if admission == Admission::All {
            short.remove(&node);
        } else {
            short.insert(node, admission);
        }
    }

    /// Whether `group`, if it is led here, refuses ordinary commands.
    pub(crate) fn uses_reserve(&self, group: GroupId) -> bool {
        self.admission() != Admission::All || self.short_groups.read().contains(&group)
    }

    pub(crate) fn set_short(&self, group: GroupId, is_short: bool) {
        if self.short_groups.read().contains(&group) == is_short {
            return;
        }
        let mut short = self.short_groups.write();
        if is_short {
            short.insert(group);
        } else {
            short.remove(&group);
        }
    }

    /// Returns when the disk is full, or becomes so.
    pub(crate) async fn until_full(&self) {
        // Made before the look, so that nothing falls between the two.
        let filled_up = self.filled_up.notified();
        if self.get() != DiskRoom::Full {
            filled_up.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn what_is_set_is_read() {
        let room = SharedRoom::default();
        assert_eq!(room.get(), DiskRoom::Enough);
        for set in [DiskRoom::Full, DiskRoom::Low, DiskRoom::Enough] {
            room.set(set);
            assert_eq!(room.get(), set);
        }
    }

    #[test]
    fn one_short_disk_of_three_is_no_majority_even_while_another_node_is_silent() {
        use Admission::{All, Nothing, Users};
        for (answering, voters, expected) in [
            (vec![Users], 1, true),
            (vec![All, Users], 2, true),
            (vec![Nothing, All, All], 3, false),
            (vec![Nothing, All], 3, false),
            (vec![Nothing], 3, false),
            (vec![Users, Users], 3, true),
            (vec![Users, Users, All], 5, false),
            (vec![], 0, false),
        ] {
            assert_eq!(Admission::is_majority_short(&answering, voters), expected, "{answering:?} of {voters}");
        }
    }

    #[test]
    fn a_group_admits_what_a_majority_of_its_voters_has_room_for() {
        use Admission::{All, Nothing, Owner, Users};
        for (answering, voters, expected) in [
            (vec![Users], 1, Users),
            (vec![Nothing, All, All], 3, All),
            (vec![All, Owner, Users], 3, Users),
            (vec![All, Owner], 3, Owner),
            (vec![All], 3, All),
            (vec![All, Users], 2, Users),
        ] {
            assert_eq!(Admission::of_majority(answering, voters), expected);
        }
    }

    #[test]
    fn a_follower_keeps_the_owners_part_of_the_reserve_from_ordinary_entries() {
        let room = SharedRoom::default();
        for (admission, ordinary, from_reserve) in
            [(Admission::Users, true, true), (Admission::Owner, false, true), (Admission::Nothing, false, false)]
        {
            room.set_admission(admission);
            assert_eq!(room.takes_entries(false), ordinary);
            assert_eq!(room.takes_entries(true), from_reserve);
        }
    }

    #[test]
    fn who_waits_learns_that_the_disk_has_filled_up() {
        let room = SharedRoom::default();
        let mut waiting = Box::pin(room.until_full());
        assert!((&mut waiting).now_or_never().is_none());
        room.set(DiskRoom::Low);
        assert!((&mut waiting).now_or_never().is_none());
        room.set(DiskRoom::Full);
        assert!(waiting.now_or_never().is_some());
        assert!(room.until_full().now_or_never().is_some());
    }
}
