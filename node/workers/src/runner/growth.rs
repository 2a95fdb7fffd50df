//! Decides whether another worker would raise the throughput of a function whose calls are queued.
//!
//! A new process costs as much CPU time as a thousand quick calls, and runs unoptimized code for seconds. While the cores are busy,
//! it helps only if the existing workers are waiting.

use std::time::{Duration, Instant};

use crate::activity::Doing;
use crate::limits::{BUSY_GROWTH_PAUSE, FIRST_LONG_CALL, GROW_AFTER, STUCK_CALL};

/// What a worker without room for another call means to the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Busy {
    Computing,
    /// It waits for a query, which mostly takes this machine's CPU time.
    Querying,
    /// It waits for writes, or has just begun to wait for something outside.
    Waiting,
    /// Its call has run for so long that others should not wait for it.
    Stuck,
    /// It waits for a timer or an outside server.
    Idle,
}

impl Busy {
    /// Of a worker that was given its latest call `running` ago.
    pub(super) fn of(doing: Doing, running: Duration, is_first_call: bool, now: Instant) -> Self {
        let long = match is_first_call {
            true => FIRST_LONG_CALL,
            false => STUCK_CALL,
        };
        match doing {
            Doing::AwaitingOutside(since) if running.min(now - since) >= GROW_AFTER => Self::Idle,
            _ if running >= long => Self::Stuck,
            Doing::AwaitingOutside(_) | Doing::AwaitingCluster => Self::Waiting,
            Doing::Querying => Self::Querying,
            Doing::Computing => Self::Computing,
        }
    }
}

/// The processors of the node.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cores {
    pub(super) all: usize,
    pub(super) idle: usize,
}

/// How many workers may be starting beside these, the newest of which has had its function for `youngest`.
pub(super) fn starts_max(workers: impl Iterator<Item = Busy>, youngest: Duration, cores: Cores) -> usize {
    let mut counts = [0; 5];
    workers.for_each(|busy| counts[busy as usize] += 1);
    let [computing, querying, waiting, stuck, idle] = counts;
    let on_busy_cores = match (computing + querying, waiting) {
        // This doubles the pool, so one slow call does not start a worker for every quick one behind it.
        (0, 0) if idle > 0 || stuck == 0 => idle + 1,
        // A start slows all calls down, which must not be taken for the need of another.
        _ if youngest < BUSY_GROWTH_PAUSE => 0,
        (0, 0) => 1,
        // More writers share a sync, which pays for a few workers.
        (0, _) => usize::from(waiting + stuck <= cores.all),
        _ => 0,
    };
    on_busy_cores.max(cores.idle.min(cores.all.saturating_sub(computing)))
}

#[cfg(test)]
mod tests {
    use super::Busy::{Computing, Idle, Querying, Stuck, Waiting};
    use super::*;

    #[test]
    fn busy_cores_get_more_workers_only_for_those_that_wait() {
        let cases: [(&[Busy], usize, usize); 12] = [
            (&[], 0, 1),
            (&[Computing], 0, 0),
            (&[Computing], 1, 1),
            (&[Computing; 4], 2, 0),
            (&[Querying], 0, 0),
            (&[Querying; 9], 1, 1),
            (&[Waiting; 4], 0, 1),
            (&[Waiting; 5], 0, 0),
            (&[Waiting; 9], 2, 2),
            (&[Stuck; 9], 0, 1),
            (&[Idle, Computing], 0, 0),
            (&[Idle; 3], 0, 4),
        ];
        for (workers, idle, expected) in cases {
            let starts = starts_max(workers.iter().copied(), BUSY_GROWTH_PAUSE, Cores { all: 4, idle });
            assert_eq!(starts, expected, "{workers:?}, {idle} idle");
        }
        let just_started = |busy| starts_max([busy].into_iter(), Duration::ZERO, Cores { all: 4, idle: 0 });
        assert_eq!([Waiting, Stuck, Idle].map(just_started), [0, 0, 2]);
    }

    #[test]
    fn a_worker_is_judged_by_what_it_does_and_for_how_long() {
        let (since, short) = (Instant::now(), GROW_AFTER / 2);
        for (doing, running, is_first, expected) in [
            (Doing::Computing, GROW_AFTER, false, Computing),
            (Doing::Computing, STUCK_CALL, true, Computing),
            (Doing::Computing, STUCK_CALL, false, Stuck),
            (Doing::Querying, GROW_AFTER, false, Querying),
            (Doing::AwaitingCluster, GROW_AFTER, false, Waiting),
            (Doing::AwaitingCluster, STUCK_CALL, false, Stuck),
            (Doing::AwaitingOutside(since), short, false, Waiting),
            (Doing::AwaitingOutside(since), STUCK_CALL, false, Idle),
        ] {
            assert_eq!(Busy::of(doing, running, is_first, since + running), expected);
        }
    }
}
