//! Tracks the endpoint of an environment's leader, as reported in responses.
//!
//! Sending writes there saves a hop. It is only a hint: any node accepts any request, and the first failure clears it.

use std::sync::atomic::{AtomicUsize, Ordering};

/// No leader is known, or it is none of the client's endpoints.
const UNKNOWN: usize = usize::MAX;

/// The endpoint of the leader, if one was named.
pub(crate) struct Leader(AtomicUsize);

impl Default for Leader {
    fn default() -> Self {
        Self(AtomicUsize::new(UNKNOWN))
    }
}

impl Leader {
    /// The preferred endpoint for writes.
    pub(crate) fn endpoint(&self) -> Option<usize> {
        let endpoint = self.0.load(Ordering::Relaxed);
        (endpoint != UNKNOWN).then_some(endpoint)
    }

    /// Records the leader.
    pub(crate) fn learn(&self, endpoint: usize) {
        self.0.store(endpoint, Ordering::Relaxed);
    }

    /// Clears the leader if it is still `failed`; it may have changed since.
    pub(crate) fn forget(&self, failed: usize) {
        let _ = self.0.compare_exchange(failed, UNKNOWN, Ordering::Relaxed, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_failure_of_the_leader_forgets_it() {
        let leader = Leader::default();
        assert_eq!(leader.endpoint(), None);
        leader.learn(2);
        leader.forget(1);
        assert_eq!(leader.endpoint(), Some(2));
        leader.forget(2);
        assert_eq!(leader.endpoint(), None);
    }
}
