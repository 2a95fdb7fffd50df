//! Counts the operations of each environment, for the balancer.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

const WINDOW: Duration = Duration::from_secs(60);

/// The start and the counts of the previous window and of the current one.
pub(crate) struct Rates(Mutex<[(Instant, HashMap<String, u64>); 2]>);

impl Rates {
    pub(crate) fn new(now: Instant) -> Self {
        Self(Mutex::new([(now, HashMap::new()), (now, HashMap::new())]))
    }

    /// Counts an operation of an environment that exists.
    pub(crate) fn count(&self, env: &str) {
        let [_, (_, counts)] = &mut *self.0.lock();
        match counts.get_mut(env) {
            Some(count) => *count += 1,
            None => drop(counts.insert(env.to_owned(), 1)),
        }
    }

    /// Starts a new window if one is due.
    pub(crate) fn advance(&self, now: Instant) {
        let [previous, current] = &mut *self.0.lock();
        if now >= current.0 + WINDOW {
            *previous = std::mem::replace(current, (now, HashMap::new()));
        }
    }

    /// Operations per second over both windows.
    pub(crate) fn read(&self, now: Instant) -> HashMap<String, f64> {
        let (windows, mut rates) = (self.0.lock().clone(), HashMap::new());
        let seconds = (now - windows[0].0).max(WINDOW).as_secs_f64();
        for (env, count) in windows.into_iter().flat_map(|(_, counts)| counts) {
            *rates.entry(env).or_default() += count as f64 / seconds;
        }
        rates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_forgotten_after_two_windows() {
        let start = Instant::now();
        let rates = Rates::new(start);
        (0..120).for_each(|_| rates.count("shop"));
        rates.advance(start + WINDOW);
        assert_eq!(rates.read(start + WINDOW), [("shop".to_owned(), 2.0)].into());
        rates.advance(start + 2 * WINDOW);
        assert!(rates.read(start + 2 * WINDOW).is_empty());
    }
}
