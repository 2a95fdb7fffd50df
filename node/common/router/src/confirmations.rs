//! The latest quorum barriers that a replica has passed, which a backdated read can rely on in place of its own.
//!
//! They are kept by environment: a barrier from before an environment moved into the group says nothing about its writes.

use std::collections::HashMap;
use std::time::Instant;

use parking_lot::Mutex;
use yunbase_base::mutant;

/// Beyond this, all are forgotten, which costs each environment one barrier.
const ENVIRONMENTS_MAX: usize = 4096;

#[derive(Default)]
pub(crate) struct Confirmations(Mutex<HashMap<String, Instant>>);

impl Confirmations {
    /// Records a barrier that began at `began`, for a read of `env`.
    pub(crate) fn add(&self, env: &str, began: Instant) {
        let mut latest = self.0.lock();
        if let Some(known) = latest.get_mut(env) {
            *known = began.max(*known);
            return;
        }
        if latest.len() >= ENVIRONMENTS_MAX {
            latest.clear();
        }
        latest.insert(env.to_owned(), began);
    }

    /// Whether the replica reflects every write to `env` that was acknowledged before `since`.
    pub(crate) fn has(&self, env: &str, since: Instant) -> bool {
        self.0.lock().get(env).is_some_and(|began| *began >= since) || mutant::has("backdate-too-far")
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_barrier_covers_earlier_moments_of_its_own_environment() {
        let (confirmations, start) = (Confirmations::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        confirmations.add("shop", at(20));
        confirmations.add("shop", at(10));
        assert!(confirmations.has("shop", at(20)));
        assert!(!confirmations.has("shop", at(21)));
        assert!(!confirmations.has("other", at(0)));
    }
}
