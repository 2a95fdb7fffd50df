//! Keeps a process for a call that has been answered, until the work that it did not await has ended. `js/holds.js` reports that work.

use std::time::{Duration, Instant};

use super::Worker;
use super::calls::Calls;
use super::channel::HoldMessage;
use crate::runner::{Holder, Job, Place};

/// The process has this long after a call's time limit to say that the work has ended.
const RELEASE_GRACE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
pub(super) struct Hold {
    id: u32,
    holder: Holder,
    /// Set if the call only waits for a timer, which is due then.
    timer: Option<Instant>,
    /// When the process is given up.
    pub(super) until: Instant,
}

impl Worker {
    /// Returns the next call if the process has become free and one waits.
    pub(super) fn hear_of_hold(&mut self, id: u32, message: HoldMessage, calls: &Calls, place: &Place) -> Option<Job> {
        let is_held = calls.len() == 0 && self.hold.is_some_and(|hold| hold.id == id);
        match message {
            HoldMessage::Held(holder, timer) if is_held || calls.is_only(id) => {
                let timer = timer.filter(|left| !place.timers().needs(*left));
                let timer = timer.map(|left| Instant::now() + left);
                let until = self.answered.until? + RELEASE_GRACE;
                self.hold = Some(Hold { id, holder, timer, until });
                if is_held {
                    place.hold(holder, timer);
                }
            }
            HoldMessage::Released if is_held => {
                self.activity().paused();
                self.hold = None;
                return place.done();
            }
            HoldMessage::Timers(timers) => place.note_timers(timers),
            HoldMessage::Held(..) | HoldMessage::Released => {}
        }
        None
    }

    /// Frees the place of a call that has its result, unless it has left work. Returns the next call.
    pub(super) fn hold_or_free(&self, id: u32, place: &Place) -> Option<Job> {
        let Some(hold) = self.hold.filter(|hold| hold.id == id) else {
            return place.done();
        };
        place.hold(hold.holder, hold.timer);
        None
    }
}
