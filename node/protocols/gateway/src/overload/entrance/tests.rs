//! A deterministic model of a node, in steps of a millisecond: one request thread, which also pays for refusals, and one function.
//! Its phones make purchases of four calls, and remember refusals and retry as the Mini Program client does.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::ops::Range;

use super::*;

/// A refusal costs this share of a call.
const REFUSAL_SHARE: f64 = 0.1;
const FUNCTION_CROWDED: usize = 512;
const FUNCTION_QUEUE_MAX: usize = 1536;
/// The milliseconds that a call takes of the thread and of the function. Each node serves 500 calls a second.
const NODES: [[f64; 2]; 3] = [[2.0, 1.0], [1.0, 2.0], [1.7, 2.0]];
/// These serve 2,500 calls a second, so a second of work does not fit into the queue of the function.
const FAST_NODES: [[f64; 2]; 2] = [[0.4, 0.2], [0.1, 0.4]];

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
    /// Whether its phones remember refusals.
    remembers: bool,
    /// The calls of each visit, and the time in which the visits begin.
    steps: u64,
    spread_ms: u64,
}

fn load(calls_per_second: u64, seconds: Range<u64>, users: u64) -> Load {
    let spread_ms = 1000 * (seconds.end - seconds.start);
    Load { calls_per_second, seconds, users, queue: 0, has_priority: false, remembers: true, steps: 4, spread_ms }
}

#[derive(Clone, Copy)]
struct Call {
    load: usize,
    sender: Sender,
    due_ms: u64,
    /// The calls of the visit that follow this one.
    left: u64,
    retries: u32,
}

/// What became of a load.
#[derive(Debug, Default, Clone)]
struct Tally {
    refusals: u64,
    first_refusal_ms: Option<u64>,
    retries: u64,
    answers: u64,
    /// These two count from the 10th to the 30th second.
    answers_within_3_s: u64,
    purchases: u64,
}

struct Phones {
    due: BTreeMap<u64, Vec<Call>>,
    /// Until when the phone of a user fails calls by itself.
    paused: HashMap<u64, u64>,
    tallies: Vec<Tally>,
}

impl Phones {
    fn new(loads: &[Load]) -> Self {
        let mut due = BTreeMap::<u64, Vec<Call>>::new();
        for (load, one) in loads.iter().enumerate() {
            let seconds = one.seconds.end - one.seconds.start;
            for number in 0..one.calls_per_second * seconds / one.steps {
                let user = hash((load, number % one.users, "user"));
                let function = (!one.has_priority).then_some(number % 3);
                let sender = Sender { queue: one.queue, user, has_priority: one.has_priority, function };
                let due_ms = one.seconds.start * 1000 + hash((load, number)) % one.spread_ms;
                due.entry(due_ms).or_default().push(Call { load, sender, due_ms, left: one.steps - 1, retries: 0 });
            }
        }
        Self { due, paused: HashMap::new(), tallies: vec![Tally::default(); loads.len()] }
    }

    fn refuse(&mut self, mut call: Call, Advice { may_retry, pause_s }: Advice, ms: u64) {
        let tally = &mut self.tallies[call.load];
        tally.refusals += 1;
        tally.first_refusal_ms.get_or_insert(ms);
        let pause_ms = 1000 + hash(tally.refusals) % 2000;
        self.paused.insert(call.sender.user, ms + pause_ms * u64::from(pause_s) / 2);
        if may_retry && call.retries < 2 {
            let due_ms = ms + (pause_ms << call.retries);
            tally.retries += 1;
            call.retries += 1;
            self.due.entry(due_ms).or_default().push(call);
        }
    }

    fn answer(&mut self, mut call: Call, ms: u64) {
        self.tallies[call.load].answers += 1;
        if (10_000..30_000).contains(&ms) {
            self.tallies[call.load].answers_within_3_s += u64::from(ms - call.due_ms <= 3000);
            self.tallies[call.load].purchases += u64::from(call.left == 0);
        }
        if call.left > 0 {
            (call.left, call.retries, call.due_ms) = (call.left - 1, 0, ms + 1);
            self.due.entry(ms + 1).or_default().push(call);
        }
    }
}

/// The function serves nothing during the seconds `stall`.
fn simulate([thread_ms, function_ms]: [f64; 2], stall: Range<u64>, loads: &[Load]) -> Vec<Tally> {
    let (start, mut phones) = (Instant::now(), Phones::new(loads));
    let (mut entrance, mut function) =
        (Entrance::<(Call, (Sender, Forecast), Instant)>::new(1, 4096), Shedder::default());
    let (mut running, mut queued) = (VecDeque::<Call>::new(), VecDeque::<(u64, Call)>::new());
    let refusal_ms = REFUSAL_SHARE * thread_ms;
    let (mut thread_time, mut function_time, mut round_began) = (0.0_f64, 0.0_f64, start);
    for ms in 0..70_000 {
        if phones.due.is_empty() && entrance.entered == 0 {
            break;
        }
        let now = start + Duration::from_millis(ms);
        thread_time = thread_time.min(0.0) + 1.0;
        function_time = function_time.min(0.0) + 1.0;
        for call in phones.due.remove(&ms).unwrap_or_default() {
            let is_paused = phones.paused.get(&call.sender.user).is_some_and(|until| ms < *until);
            if is_paused && call.retries == 0 && loads[call.load].remembers {
                continue;
            }
            let request = (call.sender, entrance.allowance(call.sender, ms));
            let own = |forecast: Forecast| forecast.judge(&mut function, queued.len(), now);
            if entrance.overflows(call.sender, 0, now) || entrance.judge(request, 0, now, own).is_some() {
                thread_time -= refusal_ms;
                phones.refuse(call, entrance.advise(call.sender, false, false), ms);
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
                    queued.push_back((ms, call));
                } else {
                    function.overflowed(now);
                    entrance.leave(call.sender);
                    phones.refuse(call, entrance.advise(call.sender, false, false), ms);
                }
                continue;
            }
            let is_crowded =
                queued.len() >= FUNCTION_CROWDED && queued.front().is_some_and(|(since, _)| ms - since < 2000);
            let batch = entrance.next_batch(now - round_began, |_| is_crowded);
            round_began = now;
            if batch.is_empty() {
                break;
            }
            for (call, request, since) in batch {
                let own = |forecast: Forecast| forecast.judge(&mut function, queued.len(), now);
                if now - since > JUDGE_AGAIN_AFTER && entrance.judge(request, 0, now, own).is_some() {
                    thread_time -= refusal_ms;
                    entrance.leave(call.sender);
                    phones.refuse(call, entrance.advise(call.sender, false, true), ms);
                } else {
                    entrance.started(call.sender, now);
                    running.push_back(call);
                }
            }
        }
        while function_time > 0.0
            && !stall.contains(&(ms / 1000))
            && let Some((_, call)) = queued.pop_front()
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
    // Users who make only one purchase gain nothing from remembering a refusal.
    let cases = NODES.into_iter().flat_map(|node| [(node, 500, 250), (node, 500, u64::MAX)]);
    for (node, capacity, users) in cases.chain([(FAST_NODES[1], 2500, 1250)]) {
        let tally = &simulate(node, 0..0, &[load(3 * capacity, 0..30, users)])[0];
        let calls = tally.answers_within_3_s.min(4 * tally.purchases);
        assert!(calls >= capacity * 20 * 90 / 100, "{node:?} {users} {tally:?}");
        assert!(tally.retries * 10 <= tally.answers, "{node:?} {users} {tally:?}");
    }
}

#[test]
fn phones_that_remember_refusals_get_far_fewer() {
    let [forgetting, remembering] = [false, true]
        .map(|remembers| simulate(NODES[0], 0..0, &[Load { remembers, ..load(1500, 0..30, 50) }])[0].refusals);
    assert!(3 * remembering < forgetting, "{remembering} {forgetting}");
}

#[test]
fn the_advice_depends_on_the_user_and_on_whether_the_request_has_waited() {
    let (mut entrance, now) = (Entrance::<()>::new(1, 4096), Instant::now());
    let [active, newcomer] = [0, 1].map(|user| Sender { queue: 0, user, has_priority: false, function: None });
    (0..5000).for_each(|_| entrance.served(active, now));
    for (sender, is_repetition, has_waited, may_retry, pause_s) in [
        (active, false, false, true, 2),
        (newcomer, false, false, true, 4),
        (active, false, true, false, 0),
        (newcomer, false, true, false, 0),
        (newcomer, true, true, true, 0),
    ] {
        assert_eq!(entrance.advise(sender, is_repetition, has_waited), Advice { may_retry, pause_s });
    }
}

#[test]
fn a_standing_delay_is_found_before_any_queue_is_full() {
    for node in FAST_NODES {
        let tally = &simulate(node, 0..0, &[load(7500, 0..4, u64::MAX)])[0];
        assert!(tally.first_refusal_ms.is_some_and(|ms| ms < 3000), "{node:?} {tally:?}");
    }
}

#[test]
fn a_burst_of_a_second_of_work_and_a_load_near_the_capacity_are_served_whole() {
    for node in FAST_NODES {
        for spread_ms in [1, 1000] {
            let burst = Load { spread_ms, steps: 1, ..load(2500, 2..3, u64::MAX) };
            let tallies = simulate(node, 0..0, &[load(1500, 0..6, u64::MAX), burst]);
            assert_eq!([tallies[0].refusals, tallies[1].answers], [0, 2500], "{node:?} {tallies:?}");
        }
        assert_eq!(simulate(node, 0..0, &[load(2400, 0..5, u64::MAX)])[0].refusals, 0);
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
        let tallies =
            simulate(node, 0..0, &[Load { remembers: false, ..load(3000, 0..30, 1) }, load(100, 10..30, 400)]);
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
    let sender = Sender { queue: 0, user: 0, has_priority: false, function: None };
    (0..1000).for_each(|_| entrance.enter(sender, now, || ()));
    entrance.next_batch(10 * WAIT_MAX, |()| false);
    assert!(!entrance.overflows(sender, 0, now));
    (0..40).for_each(|_| drop(entrance.next_batch(ROUND_MAX, |()| false)));
    assert!(entrance.overflows(sender, 0, now));
}
