//! The places of one tier, and the queue for them.
//!
//! The forms of query take turns, so a flood of one delays no other for long. Within a form, the oldest search that has half of its
//! time left goes first. In a plain queue that does not drain, each search would start just before its deadline, and none would finish.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::forms::Form;

pub(super) struct Places(Mutex<State>);

struct State {
    free: usize,
    /// No line is empty. Each entry is a request in progress, and the protocols bound those.
    lines: VecDeque<(Form, VecDeque<Entry>)>,
}

struct Entry {
    fresh_until: Instant,
    sender: oneshot::Sender<Place>,
}

/// Goes to the next search when it is dropped.
pub(super) struct Place(Option<Arc<Places>>);

impl Places {
    pub(super) fn new(free: usize) -> Arc<Self> {
        let lines = VecDeque::new();
        Arc::new(Self(Mutex::new(State { free, lines })))
    }

    pub(super) fn try_take(self: &Arc<Self>) -> Option<Place> {
        let mut state = self.0.lock();
        state.free = state.free.checked_sub(1)?;
        Some(Place(Some(self.clone())))
    }

    /// A free place, or else the way to a later one for a search that should end by `due`.
    pub(super) fn take(self: &Arc<Self>, form: Form, due: Instant) -> Result<Place, oneshot::Receiver<Place>> {
        let mut state = self.0.lock();
        if state.free > 0 {
            state.free -= 1;
            return Ok(Place(Some(self.clone())));
        }
        state.lines.retain_mut(|(_, line)| {
            while line.front().is_some_and(|entry| entry.sender.is_closed()) {
                line.pop_front();
            }
            !line.is_empty()
        });
        let ((sender, receiver), now) = (oneshot::channel(), Instant::now());
        let entry = Entry { fresh_until: now + (due - now) / 2, sender };
        match state.lines.iter_mut().find(|(other, _)| *other == form) {
            Some((_, line)) => line.push_back(entry),
            None => state.lines.push_back((form, [entry].into())),
        }
        Err(receiver)
    }

    /// Who gets a place that was given back. Without anybody, it becomes free.
    fn next(&self) -> Option<Entry> {
        let (mut state, now) = (self.0.lock(), Instant::now());
        let Some((form, mut line)) = state.lines.pop_front() else {
            state.free += 1;
            return None;
        };
        let fresh = line.iter().position(|entry| entry.fresh_until > now);
        let entry = line.remove(fresh.unwrap_or(line.len() - 1));
        if !line.is_empty() {
            state.lines.push_back((form, line));
        }
        entry
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let Some(places) = self.0.take() else {
            return;
        };
        while let Some(entry) = places.next() {
            match entry.sender.send(Self(Some(places.clone()))) {
                Ok(()) => return,
                Err(mut unwanted) => drop(unwanted.0.take()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn forms_take_turns_and_stale_searches_go_last() {
        let (places, now) = (Places::new(1), Instant::now());
        let (mut place, later) = (places.try_take().unwrap(), now + Duration::from_secs(3600));
        let join = |(form, due)| places.take(Form(form), due).err().unwrap();
        let mut waiting = [(1, now), (1, now), (1, later), (1, later), (2, later)].map(join);
        drop(join((3, later)));
        for next in [2, 4, 3, 1, 0] {
            drop(place);
            place = waiting[next].try_recv().unwrap();
        }
        let unread = join((1, later));
        drop((place, unread));
        assert_eq!(places.0.lock().free, 1);
    }
}
