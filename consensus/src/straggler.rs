//! Notices a follower that answers, but more slowly than the log grows.
//!
//! Openraft purges nothing that a stream of appends has yet to send, and a stream that is answered never ends: such a
//! follower would fill the disk of its leader. Ending its stream lets the purge happen, and it gets a snapshot.

/// What one stream of appends remembers. All numbers are log indexes.
#[derive(Debug, Default)]
pub(crate) struct Straggler {
    /// The end of the leader's snapshot at the last answer.
    snapshot: Option<u64>,
}

impl Straggler {
    /// Whether the leader has taken another snapshot before the follower has `matched` the end of the last one. So a
    /// follower has the time between two snapshots to catch up, and a new stream always gets somewhere.
    pub(crate) fn is_lapped(&mut self, matched: Option<u64>, snapshot: Option<u64>) -> bool {
        let before = std::mem::replace(&mut self.snapshot, snapshot);
        before < snapshot && matched < before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_has_the_time_between_two_snapshots() {
        let mut stream = Straggler::default();
        assert!(!stream.is_lapped(Some(1), Some(100)));
        assert!(!stream.is_lapped(Some(2), Some(100)));
        assert!(!stream.is_lapped(Some(100), Some(200)));
        assert!(stream.is_lapped(Some(199), Some(300)));
    }
}
