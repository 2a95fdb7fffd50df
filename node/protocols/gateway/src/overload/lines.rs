//! The waiting requests of one queue, in the order of their arrival. Calls that are held for crowded workers step aside into a line
//! for their function, so that they delay nothing else.

use std::collections::VecDeque;
use std::time::Duration;

/// A waiting request.
pub(super) struct Place<T> {
    /// When it arrived, by the clock of the entrance.
    pub(super) since: Duration,
    /// The function, if it is a call that may be held.
    pub(super) function: Option<u64>,
    pub(super) waker: T,
}

pub(super) struct Lines<T> {
    main: VecDeque<Place<T>>,
    /// None is empty. They are sorted by their first calls, which are older than the requests in `main`.
    held: Vec<VecDeque<Place<T>>>,
}

fn is_of<T>(line: &VecDeque<Place<T>>, function: Option<u64>) -> bool {
    line.front().is_some_and(|first| first.function == function)
}

impl<T> Lines<T> {
    pub(super) fn new() -> Self {
        Self { main: VecDeque::new(), held: Vec::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.main.len() + self.held.iter().map(VecDeque::len).sum::<usize>()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.main.is_empty() && self.held.is_empty()
    }

    /// When the oldest request arrived.
    pub(super) fn oldest(&self) -> Option<Duration> {
        self.held.first().unwrap_or(&self.main).front().map(|first| first.since)
    }

    /// How many requests would start before a new one. Calls that the line of `function` has overtaken do not count.
    pub(super) fn ahead_of(&self, function: Option<u64>) -> usize {
        let Some(own) = self.held.iter().find(|line| is_of(line, function)) else {
            return self.main.len();
        };
        let overtaken = |line: &VecDeque<Place<T>>| line.partition_point(|place| place.since < own[0].since);
        self.len() - self.held.iter().map(overtaken).sum::<usize>()
    }

    pub(super) fn push(&mut self, place: Place<T>) {
        self.main.push_back(place);
    }

    /// Takes the oldest request that may start.
    pub(super) fn pop(&mut self, is_held: impl Fn(&T) -> bool) -> Option<T> {
        if let Some(at) = self.held.iter().position(|line| !is_held(&line[0].waker)) {
            let first = self.held[at].pop_front()?;
            self.held.retain(|line| !line.is_empty());
            self.held.sort_by_key(|line| line[0].since);
            return Some(first.waker);
        }
        loop {
            let first = self.main.pop_front()?;
            if let Some(line) = self.held.iter_mut().find(|line| is_of(line, first.function)) {
                line.push_back(first);
            } else if first.function.is_some() && is_held(&first.waker) {
                self.held.push(VecDeque::from([first]));
            } else {
                return Some(first.waker);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn held_calls_keep_their_order_and_delay_nothing_else() {
        let mut lines = Lines::new();
        for (waker, function) in (0..).zip([Some(1), Some(1), Some(2), None, Some(3), Some(1)]) {
            lines.push(Place { since: Duration::from_secs(waker), function, waker });
        }
        let started = Vec::from_iter(std::iter::from_fn(|| lines.pop(|waker| *waker != 4)));
        assert_eq!(started, [3, 4]);
        assert_eq!([Some(1), Some(2), Some(3), None].map(|function| lines.ahead_of(function)), [4, 2, 0, 0]);
        assert_eq!((lines.len(), lines.oldest()), (4, Some(Duration::ZERO)));
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| lines.pop(|_| false))), [0, 1, 2, 5]);
        assert!(lines.is_empty());
    }
}
