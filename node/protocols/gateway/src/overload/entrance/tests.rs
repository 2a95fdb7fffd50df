//! A deterministic model of a node, in steps of a millisecond: one request thread, which also pays for refusals, and one function.
//! Its phones make purchases of four calls, and retry as the Mini Program client does.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::ops::Range;

use super::*;

const REFUSAL_MS: f64 = 0.04;
const FUNCTION_QUEUE_MAX: usize = 1536;
/// The milliseconds that a call takes of the thread and of the function. Each node serves 500 calls a second.
const NODES: [[f64; 2]; 3] = [[2.0, 1.0], [1.0, 2.0], [1.7, 2.0]];

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

struct Load {
    calls_per_second: u64,
    seconds: Range<u64>,
    users: u64,
    queue: u64,
    has_priority: bool,
}

fn load(calls_per_second: u64, seconds: Range<u64>, users: u64) -> Load {
    Load { calls_per_second, seconds, users, queue: 0, has_priority: false }
}

#[derive(Clone, Copy)]
struct Call {
    load: usize,
    sender: Sender,
    due_ms: u64,
    step: u32,
    retries: u32,
}

/// What became of a load.
#[derive(Debug, Default, Clone)]
struct Tally {
    refusals: u64,
    /// These two count from the 10th to the 30th second.
    answers_within_3_s: u64,
    purchases: u64,
}

struct Phones {
    due: BTreeMap<u64, Vec<Call>>,
    tallies: Vec<Tally>,
}

impl Phones {
    fn new(loads: &[Load]) -> Self {
        let mut due = BTreeMap::<u64, Vec<Call>>::new();
        for (load, one) in loads.iter().enumerate() {
            let seconds = one.seconds.end - one.seconds.start;
            for number in 0..one.calls_per_second * seconds / 4 {
                let user = hash((load, number % one.users, "user"));
                let sender = Sender { queue: one.queue, user, has_priority: one.has_priority };
                let due_ms = one.seconds.start * 1000 + hash((load, number)) % (seconds * 1000);
                due.entry(due_ms).or_default().push(Call { load, sender, due_ms, step: 1, retries: 0 });
            }
        }
        Self { due, tallies: vec![Tally::default(); loads.len()] }
    }

    fn refuse(&mut self, mut call: Call, ms: u64) {
        let refusals = &mut self.tallies[call.load].refusals;
        *refusals += 1;
        let pause_ms = (1000 + hash(*refusals) % 2000) << call.retries;
        call.retries += 1;
        if call.retries <= 2 {
            self.due.entry(ms + pause_ms).or_default().push(call);
        }
    }

    fn answer(&mut self, mut call: Call, ms: u64) {
        if (10_000..30_000).contains(&ms) {
            self.tallies[call.load].answers_within_3_s += u64::from(ms - call.due_ms <= 3000);
            self.tallies[call.load].purchases += u64::from(call.step == 4);
        }
        if call.step < 4 {
            (call.step, call.retries, call.due_ms) = (call.step + 1, 0, ms + 1);
            self.due.entry(ms + 1).or_default().push(call);
        }
    }
}

/// The function serves nothing during the seconds `stall`.
fn simulate([thread_ms, function_ms]: [f64; 2], stall: Range<u64>, loads: &[Load]) -> Vec<Tally> {
    let (start, mut phones) = (Instant::now(), Phones::new(loads));
    let (mut entrance, mut function) = (Entrance::new(1, 4096), Shedder::default());
    let (mut running, mut queued) = (VecDeque::new(), VecDeque::new());
    let (mut thread_time, mut function_time, mut round_began) = (0.0_f64, 0.0_f64, start);
    for ms in 0..70_000 {
        if phones.due.is_empty() && entrance.entered == 0 {
            break;
        }
        let now = start + Duration::from_millis(ms);
        thread_time = thread_time.min(0.0) + 1.0;
        function_time = function_time.min(0.0) + 1.0;
        for call in phones.due.remove(&ms).unwrap_or_default() {
            let request = (call.sender, entrance.allowance(call.sender, ms));
            let own = |forecast: Forecast| forecast.judge(&mut function, queued.len(), now);
            if entrance.overflows(call.sender, 0, now) || entrance.judge(request, 0, now, own).is_some() {
                thread_time -= REFUSAL_MS;
                phones.refuse(call, ms);
                continue;
            }
            let mut unqueued = Some(call);
            entrance.enter(call.sender, now, || (unqueued.take().unwrap(), request, now));
            running.extend(unqueued);
        }
        while thread_time > 0.0 && running.len() + entrance.waiting() > 0 {
            if let Some(call) = running.pop_front() {
                thread_time -= thread_ms;
                if queued.len() < FUNCTION_QUEUE_MAX {
                    function.offered(now);
                    queued.push_back(call);
                } else {
                    function.overflowed(now);
                    entrance.leave(call.sender);
                    phones.refuse(call, ms);
                }
                continue;
            }
            for (call, request, since) in entrance.next_batch(now - round_began) {
                let own = |forecast: Forecast| forecast.judge(&mut function, queued.len(), now);
                if now - since > JUDGE_AGAIN_AFTER && entrance.judge(request, 0, now, own).is_some() {
                    thread_time -= REFUSAL_MS;
                    entrance.leave(call.sender);
                    phones.refuse(call, ms);
                } else {
                    entrance.started(call.sender, now);
                    running.push_back(call);
                }
            }
            round_began = now;
        }
        while function_time > 0.0
            && !stall.contains(&(ms / 1000))
            && let Some(call) = queued.pop_front()
        {
            function_time -= function_ms;
            function.served(now);
            entrance.served(call.sender, now);
            entrance.leave(call.sender);
            phones.answer(call, ms);
        }
    }
    assert!(entrance.users.is_empty() && entrance.entered == 0);
    phones.tallies
}

#[test]
fn at_three_times_the_capacity_answers_are_fresh_and_purchases_finish() {
    for node in NODES {
        for (users, percent) in [(20, 70), (u64::MAX, 90)] {
            let tally = &simulate(node, 0..0, &[load(1500, 0..30, users)])[0];
            let calls = tally.answers_within_3_s.min(4 * tally.purchases);
            assert!(calls >= 500 * 20 * percent / 100, "{node:?} {users} {tally:?}");
        }
    }
}

#[test]
fn a_sale_and_a_cold_start_are_queued_also_after_an_overload() {
    for node in NODES {
        let loads = [load(3000, 0..20, 400), load(1000, 40..45, u64::MAX)];
        let tallies = simulate(node, 40..43, &loads);
        assert!(tallies[0].refusals > 0 && tallies[1].refusals == 0, "{node:?} {tallies:?}");
    }
}

#[test]
fn a_backlog_that_shrinks_by_itself_refuses_nothing() {
    let (mut queue, now) = (Shedder::default(), Instant::now());
    queue.overflowed(now);
    assert!(Forecast::new(0.2).behind(&mut queue, 1000, now).is_refused());
    (0..2).for_each(|_| queue.served(now));
    assert!(!Forecast::new(0.2).behind(&mut queue, 1000, now).is_refused());
}

#[test]
fn a_flooding_user_does_not_shut_out_others() {
    for node in NODES {
        let tallies = simulate(node, 0..0, &[load(3000, 0..30, 1), load(100, 10..30, 400)]);
        assert!(tallies[1].refusals == 0 && tallies[1].purchases > 450, "{node:?} {tallies:?}");
    }
}

#[test]
fn the_owner_and_other_environments_are_served_in_an_overload() {
    let other = Load { queue: 1, ..load(100, 0..30, 400) };
    let tallies = simulate(NODES[0], 0..0, &[load(3000, 0..30, 4000), other]);
    assert!(tallies[1].refusals == 0 && tallies[1].purchases > 450, "{tallies:?}");
    for node in NODES {
        let owner = Load { queue: 1, has_priority: true, ..load(4, 10..30, 1) };
        assert_eq!(simulate(node, 0..0, &[load(3000, 0..30, 4000), owner])[1].refusals, 0);
    }
}

#[test]
fn a_pause_of_the_process_does_not_count_as_waiting() {
    let (mut entrance, now) = (Entrance::new(1, 4096), Instant::now());
    let sender = Sender { queue: 0, user: 0, has_priority: false };
    (0..1000).for_each(|_| entrance.enter(sender, now, || ()));
    entrance.next_batch(10 * WAIT_MAX);
    assert!(!entrance.overflows(sender, 0, now));
    (0..40).for_each(|_| drop(entrance.next_batch(ROUND_MAX)));
    assert!(entrance.overflows(sender, 0, now));
}
