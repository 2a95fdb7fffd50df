//! Who waits, and who loses turns.

use futures::future::join_all;

use super::*;

/// Starts operations that each take `took`, and returns how long each one took with its wait.
async fn durations(shares: &Shares, envs: Vec<(&str, Work)>, took: Duration) -> Vec<Duration> {
    let began = Instant::now();
    let deadline = (began + Duration::from_secs(3600)).into_std();
    join_all(envs.into_iter().map(async |(env, work)| {
        let operation = async { tokio::time::sleep(took).await };
        shares.of(env, work).run(deadline, operation).await.unwrap();
        began.elapsed()
    }))
    .await
}

#[tokio::test(start_paused = true)]
async fn a_flood_waits_in_its_own_queue_only_while_another_environment_is_active() {
    for work in [Work::Database, Work::Call, Work::Upload] {
        let (shares, took) = (Shares::default(), Duration::from_millis(5));
        let flood = || vec![("busy", work); 4 * turns_max() as usize];
        let alone = durations(&shares, flood(), took).await;
        assert!(alone.iter().all(|duration| *duration == took));

        let quiet = vec![("quiet", Work::Database)];
        let mixed = durations(&shares, [quiet.clone(), flood(), quiet].concat(), took).await;
        assert_eq!(mixed.last(), Some(&took));
        assert_eq!(mixed.iter().max(), Some(&(4 * took)));

        let slow = Duration::from_secs(1);
        let scans = durations(&shares, flood(), slow).await;
        assert_eq!(scans.iter().max(), Some(&(slow + 3 * TURN_MAX)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_operation_without_a_turn_by_its_deadline_never_begins() {
    let environment = Arc::new(Environment::default());
    let _all = environment.queues[Work::Call as usize].try_acquire_many(PERMITS);
    let deadline = (Instant::now() + TURN_MAX).into_std();
    let share = |work| Share(Some((environment.clone(), work)));
    assert_eq!(share(Work::Call).run(deadline, async { 1 }).await, Err(Late));
    assert_eq!(share(Work::Database).run(deadline, async { 1 }).await, Ok(1));
}

/// The turns after 20 periods in which each environment has this CPU time, time in turn, and queue.
fn turns_after<const N: usize>(is_saturated: bool, use_ms: [(u64, u64, bool); N]) -> [u32; N] {
    let environments = [(); N].map(|()| Arc::new(Environment::default()));
    let mut state = Shares::default().state.into_inner();
    state.environments = (0..N).map(|n| (n.to_string(), environments[n].clone())).collect();
    for _ in 0..20 {
        for (environment, (cpu_ms, in_turn_ms, has_queued)) in environments.iter().zip(use_ms) {
            Share(Some((environment.clone(), Work::Call))).charge(Duration::from_millis(cpu_ms));
            environment.in_turn_ns.store(in_turn_ms * 1_000_000, Relaxed);
            environment.has_queued.store(has_queued, Relaxed);
        }
        state.adjust(ADJUST_EVERY, is_saturated);
    }
    environments.map(|environment| environment.turns.load(Relaxed))
}

#[test]
fn only_an_environment_that_delays_a_lighter_one_loses_turns() {
    let (few, all) = (turns_min(), turns_max());
    let (flood, steady, rare) = ((80, 3000, true), (2, 90, false), (1, 10, false));
    assert_eq!(turns_after(true, [flood, steady]), [few, all]);
    assert_eq!(turns_after(true, [flood, (5, 90, false), steady]), [few, all, all]);
    assert_eq!(turns_after(false, [flood, steady]), [all, all]);
    assert_eq!(turns_after(true, [flood, rare]), [all, all]);
    assert_eq!(turns_after(true, [flood, (50, 3000, true)]), [all, all]);
    assert_eq!(turns_after(true, [flood, (20, 3000, true)]), [few, all]);
}
