//! Who gets a worker, who waits, and when workers end.

use std::assert_matches;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::future::join_all;
use serde_json::json;
use yunbase_load::{Bottleneck, Forecast};

use super::kit_test::{Hold, Kit, LONG, SLEEPS, invocation};
use crate::call::{CallError, Reason, Version};
use crate::limits::{CRASH_PAUSE, CRASHES_MAX};

/// Waits until something is so: workers end in their own time.
async fn until(kit: &Kit, is_so: impl Fn(super::RunnerFacts) -> bool) {
    super::kit_test::until(|| is_so(kit.runner.facts())).await;
}

#[tokio::test]
async fn a_function_gets_more_workers_when_its_calls_take_long() {
    let kit = Kit::new(|options| options.limits.workers_per_version_max = 3).await;
    let function = kit.function("sleeps", SLEEPS);
    kit.runner.prepare(&function, Instant::now() + LONG).await.unwrap();
    for _ in 0..20 {
        kit.value(&function, json!(0)).await;
    }
    assert_eq!(kit.runner.facts().assigned, 1, "one is enough for one caller");
    let hold = Hold::new().unwrap();
    let held = json!(hold.path());
    let calls = (0..8).map(|_| kit.value(&function, held.clone()));
    let release = async {
        until(&kit, |facts| facts.running >= 2).await;
        drop(hold);
    };
    let (mut processes, ()) = tokio::join!(join_all(calls), release);
    processes.sort_by_key(|process| process.as_u64());
    processes.dedup();
    assert!((2..=3).contains(&processes.len()), "{processes:?}");
}

#[tokio::test]
async fn a_full_queue_and_a_passed_deadline_are_told_apart() {
    let kit = Kit::new(|options| {
        options.limits.workers_per_version_max = 1;
        options.limits.queue_max = 2;
    })
    .await;
    let function = kit.function("sleeps", SLEEPS);
    kit.value(&function, json!(0)).await;

    let (runner, version) = (kit.runner.clone(), function.clone());
    let hold = Hold::new().unwrap();
    let held = json!(hold.path());
    let busy = tokio::spawn(async move { runner.call(&version, invocation(&held, "")).await });
    until(&kit, |facts| facts.running == 1).await;
    let mut hasty = invocation(&json!(0), "");
    hasty.deadline = Instant::now() + Duration::from_millis(50);
    let error = kit.runner.call(&function, hasty).await.unwrap_err();
    assert_matches!(&error.reason, Reason::NotStarted(why) if why.contains("1 calls running"));
    assert_eq!(error.ended, None);

    let calls = (0..4).map(|_| kit.call(&function, json!(0)));
    let release = async {
        until(&kit, |facts| facts.waiting == 2).await;
        drop(hold);
    };
    let (answers, ()) = tokio::join!(join_all(calls), release);
    let refused: Vec<&CallError> = answers.iter().filter_map(|it| it.as_ref().err()).collect();
    assert_eq!(refused.len(), 2);
    assert_matches!(&refused[0].reason, Reason::Overloaded(why) if why.contains("queue limit is 2;"));
    busy.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_call_whose_caller_has_gone_keeps_its_worker_until_it_ends() {
    let kit = Kit::new(|options| options.limits.workers_per_version_max = 1).await;
    let function = kit.function("sleeps", SLEEPS);
    kit.value(&function, json!(0)).await;
    let hold = Hold::new().unwrap();
    let held = json!(hold.path());
    tokio::select! {
        _ = kit.call(&function, held) => panic!("the call is held"),
        () = until(&kit, |facts| facts.running == 1) => {}
    }
    let release = async {
        until(&kit, |facts| (facts.running, facts.waiting) == (1, 1)).await;
        drop(hold);
    };
    tokio::join!(kit.value(&function, json!(0)), release);
    assert_eq!(kit.runner.facts().running, 0);
}

#[tokio::test]
async fn idle_functions_make_room_for_others_and_then_cost_no_process() {
    let kit = Kit::new(|options| {
        options.limits.workers_max = 2;
        options.limits.idle_max = Duration::from_millis(300);
    })
    .await;
    for number in 0..6 {
        let function = kit.function(&format!("f{number}"), SLEEPS);
        kit.value(&function, json!(0)).await;
        assert!(kit.runner.facts().assigned <= 2);
    }
    until(&kit, |facts| facts.assigned == 0).await;
}

#[tokio::test]
async fn a_busy_function_does_not_keep_others_waiting_for_ever() {
    let kit = Kit::new(|options| options.limits.workers_max = 1).await;
    let (busy, other) = (kit.function("busy", SLEEPS), kit.function("other", SLEEPS));
    kit.value(&busy, json!(0)).await;
    let callers = (0..4).map(|_| async {
        loop {
            kit.value(&busy, json!(5)).await;
        }
    });
    tokio::select! {
        _ = join_all(callers) => {}
        process = kit.value(&other, json!(0)) => assert!(process.is_u64()),
    }
}

#[tokio::test]
async fn a_function_that_cannot_be_loaded_is_left_alone_for_a_while() {
    let kit = Kit::new(|_| {}).await;
    let function = kit.function("broken", "throw new Error('no settings')");
    for _ in 0..5 {
        let error = kit.call(&function, json!(0)).await.unwrap_err();
        assert!(error.ended.is_some());
    }
    let error = kit.call(&function, json!(0)).await.unwrap_err();
    assert_eq!(error.ended, None, "no worker was asked");
    let text = error.to_string();
    assert!(text.contains("no settings") && text.contains("next attempt in"), "{text}");
}

#[tokio::test]
async fn workers_of_a_retired_version_end_after_their_calls() {
    let kit = Kit::new(|_| {}).await;
    let (old, new) = (kit.function("old", SLEEPS), kit.function("new", SLEEPS));
    kit.value(&old, json!(0)).await;
    kit.value(&new, json!(0)).await;
    let hold = Hold::new().unwrap();
    let held = json!(hold.path());
    let call = kit.call(&old, held);
    let retire = async {
        until(&kit, |facts| facts.running == 1).await;
        kit.runner.retire(|version: &Version| version.id == "old");
        drop(hold);
    };
    let (answer, ()) = tokio::join!(call, retire);
    answer.unwrap();
    assert_eq!(kit.runner.facts().assigned, 1);
}

#[tokio::test]
async fn a_worn_worker_is_replaced() {
    let kit = Kit::new(|options| options.limits.calls_max = 2).await;
    let function = kit.function("sleeps", SLEEPS);
    let mut processes = Vec::new();
    for _ in 0..4 {
        processes.push(kit.value(&function, json!(0)).await);
    }
    assert_eq!(processes[0], processes[1]);
    assert_ne!(processes[1], processes[2]);
}

#[tokio::test]
async fn a_stopped_runner_ends_its_calls_and_leaves_no_process() {
    let kit = Kit::new(|_| {}).await;
    let function: Arc<Version> = kit.function("sleeps", SLEEPS);
    let process = kit.value(&function, json!(0)).await;
    let hold = Hold::new().unwrap();
    let held = json!(hold.path());
    let stop = async {
        until(&kit, |facts| facts.running == 1).await;
        tokio::join!(kit.runner.stop(Instant::now() + LONG), async { drop(hold) });
    };
    let (answer, ()) = tokio::join!(kit.call(&function, held), stop);
    answer.unwrap();
    assert!(!std::path::Path::new(&format!("/proc/{process}")).exists());
    let error = kit.call(&function, json!(0)).await.unwrap_err();
    assert_matches!(error.reason, Reason::Unavailable(_), "{error}");
}

#[tokio::test]
async fn a_call_that_a_stop_cuts_off_is_told_from_one_that_has_not_begun() {
    let kit = Kit::new(|_| {}).await;
    let function: Arc<Version> = kit.function("sleeps", SLEEPS);
    let stop = async {
        until(&kit, |facts| facts.running == 1).await;
        kit.runner.stop(Instant::now()).await;
    };
    let (answer, ()) = tokio::join!(kit.call(&function, json!(60_000)), stop);
    let error = answer.unwrap_err();
    assert_eq!(error.reason, Reason::CutOff);
    assert!(error.ended.is_some(), "it may have had its effect");
}

#[tokio::test]
async fn a_crash_loop_is_slowed_down_until_a_call_is_survived() {
    let kit = Kit::new(|_| ()).await;
    let text = "exports.main = async (dies) => dies ? process.exit() : process.pid";
    let function = kit.function("dies", text);
    for _ in 0..=CRASHES_MAX {
        let error = kit.call(&function, json!(true)).await.unwrap_err();
        assert_matches!(error.reason, Reason::Exited(_), "{error:?}");
    }
    let began = Instant::now();
    let on_probation = kit.value(&function, json!(false)).await;
    assert!(began.elapsed() >= CRASH_PAUSE);
    let usual = kit.value(&function, json!(false)).await;
    assert_ne!(usual, on_probation);
    assert_eq!(kit.value(&function, json!(false)).await, usual);
}

#[tokio::test]
async fn nested_calls_exceed_the_limits_only_where_they_could_wait_for_their_ancestors() {
    let kit = Kit::new(|options| {
        options.limits.workers_max = 1;
        options.limits.workers_per_version_max = 1;
        options.limits.queue_max = 1;
    })
    .await;
    let function = kit.function("sleeps", SLEEPS);
    let call = |depth, ms: u32| {
        let (runner, version) = (kit.runner.at_depth(depth), function.clone());
        tokio::spawn(async move { runner.call(&version, invocation(&json!(ms), "")).await })
    };
    let ancestor = call(0, 100_000);
    until(&kit, |facts| facts.running == 1).await;
    let parent = call(1, 100_000);
    until(&kit, |facts| facts.running == 2).await;
    // These wait for each other, beyond the queue limit.
    for child in join_all((0..10).map(|_| call(2, 20))).await {
        child.unwrap().unwrap();
    }
    assert_eq!(kit.runner.facts().assigned, 3);

    let outer = call(0, 0);
    until(&kit, |facts| facts.waiting == 1).await;
    call(2, 0).await.unwrap().unwrap();
    assert!(!outer.is_finished(), "the free worker is kept for nested calls");
    assert!(!ancestor.is_finished() && !parent.is_finished());
    kit.runner.stop(Instant::now()).await;
}

#[tokio::test]
async fn a_call_does_not_start_without_time_to_finish() {
    let kit = Kit::new(|options| options.limits.workers_per_version_max = 1).await;
    let function = kit.function("sleeps", SLEEPS);
    let process = kit.value(&function, json!(0)).await;
    let mut late = invocation(&json!(60_000), "");
    late.deadline = Instant::now() + Duration::from_millis(1200);
    let (first, late) = tokio::join!(kit.value(&function, json!(1000)), kit.runner.call(&function, late));
    assert_matches!(late.unwrap_err().reason, Reason::NotStarted(_));
    assert_eq!(first, process);
    assert_eq!(kit.value(&function, json!(0)).await, process);
}

#[tokio::test]
async fn a_long_queue_of_a_shared_worker_is_crowded_for_its_functions_until_it_stalls() {
    let kit = Kit::sharing(true, |options| options.limits.queue_max = 2048).await;
    let source = "exports.main = () => new Promise((done) => setTimeout(done, 100_000));";
    let slow = Arc::new(Version { concurrency: 200, ..kit.package("slow", &[("index.js", source)]) });
    let began = Instant::now();
    let is_crowded = |name: &str, now: Instant| kit.runner.shared.is_crowded(|version| version.id == name, now);
    let start = || {
        let (runner, version) = (kit.runner.clone(), slow.clone());
        tokio::spawn(async move { runner.call(&version, invocation(&json!(0), "")).await });
    };
    (0..400).for_each(|_| start());
    until(&kit, |facts| facts.waiting >= 200).await;
    assert!(!is_crowded("slow", began));

    (0..600).for_each(|_| start());
    until(&kit, |facts| facts.waiting >= 800).await;
    assert!(is_crowded("slow", began) && !is_crowded("other", began));
    assert!(!is_crowded("slow", Instant::now() + Duration::from_secs(2)));
}

#[tokio::test]
async fn a_function_at_its_capacity_sheds_only_its_own_calls_and_serves_an_urgent_one_first() {
    const COUNTS: &str = "let begun = 0;
    exports.main = async (ms) => {
        const number = ++begun;
        await new Promise((done) => setTimeout(done, ms));
        return number;
    };";
    // A shared worker runs 200 calls of a version, and its queue takes three quarters of `queue_max`.
    let cases = [(false, 8), (true, 6)].map(async |(is_shared, queue_max)| {
        let kit = Kit::sharing(is_shared, |options| {
            options.limits.workers_per_version_max = 1;
            options.limits.queue_max = 8;
        })
        .await;
        let slow = Arc::new(Version { concurrency: 200, ..kit.package("slow", &[("index.js", COUNTS)]) });
        let quick = kit.function("quick", SLEEPS);
        let start = |runner: super::Runner, ms: u32| {
            let version = slow.clone();
            tokio::spawn(async move { runner.call(&version, invocation(&json!(ms), "")).await })
        };
        let shed = |name: &str| kit.runner.shed(name, |version| version.id == name, Forecast::new(0.0));
        kit.value(&quick, json!(0)).await;
        for running in 1..=200 {
            start(kit.runner.clone(), if running == 200 { 4500 } else { 100_000 });
            until(&kit, |facts| facts.waiting == 0).await;
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        let abandoned = start(kit.runner.clone().awaited_by(Some(Weak::new())), 0);
        let queued: Vec<_> = (2..queue_max).map(|_| start(kit.runner.clone(), 0)).collect();
        until(&kit, |facts| facts.waiting == queue_max - 1).await;
        kit.value(&quick, json!(0)).await;
        start(kit.runner.clone(), 0);
        until(&kit, |facts| facts.waiting == queue_max).await;
        assert_eq!(shed("slow"), None, "a burst is queued");

        kit.call(&slow, json!(0)).await.unwrap_err();
        assert_eq!(["slow", "quick"].map(shed), [Some(Bottleneck::Function), None]);
        let urgent = start(kit.runner.clone().urgent(true), 0);
        assert_eq!(urgent.await.unwrap().unwrap().result, "201");
        assert_matches!(abandoned.await.unwrap().unwrap_err().reason, Reason::NotStarted(_));
        for call in queued {
            call.await.unwrap().unwrap();
        }
        assert_eq!(shed("slow"), None);
    });
    join_all(cases).await;
}
