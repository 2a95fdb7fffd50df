//! Limits the log entries of calls that an overloaded node refuses. Storing one for each would take the time that calls lack.

use parking_lot::Mutex;

const LOGGED_PER_SECOND: u32 = 20;

/// The current second, and the refusals in it.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<(i64, u32)>);

impl Refusals {
    /// Counts a refusal, and tells whether it gets a log entry.
    pub(crate) fn is_logged(&self, now_ms: i64) -> bool {
        let (mut state, second) = (self.0.lock(), now_ms / 1000);
        let before = if state.0 == second { state.1 } else { 0 };
        *state = (second, before.saturating_add(1));
        before < LOGGED_PER_SECOND
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_refusals_of_each_second_are_logged() {
        let refusals = Refusals::default();
        let logged: Vec<i64> = (1000..3000).filter(|ms| refusals.is_logged(*ms)).collect();
        assert_eq!(logged, Vec::from_iter((1000..1020).chain(2000..2020)));
    }
}
