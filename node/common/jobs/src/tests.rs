//! Jobs that panic, return and recover, on a paused clock.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::{State, Supervisor, every};

fn supervisor() -> (Supervisor, watch::Sender<bool>) {
    let (stop, stopping) = watch::channel(false);
    (Supervisor::new(stopping, None), stop)
}

async fn pass(seconds: u64) {
    tokio::time::sleep(Duration::from_millis(seconds * 1000 + 10)).await;
}

fn states(jobs: &Supervisor) -> Vec<(State, u64, bool)> {
    let all = jobs.statuses().into_iter();
    all.map(|job| (job.state, job.failures, job.is_failing)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_delayed_job_starts_after_its_delay_unless_the_node_stops() {
    let (jobs, stop) = supervisor();
    let (began, starts) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
    jobs.delay_starts(|name| Box::pin(pass(if name == "a" { 5 } else { 50 })));
    for name in ["a", "b"] {
        let seen = starts.clone();
        jobs.spawn(name, move || {
            seen.lock().push((name, began.elapsed().as_secs()));
            Box::pin(pending())
        });
    }
    pass(10).await;
    stop.send_replace(true);
    pass(100).await;
    assert_eq!(*starts.lock(), [("a", 5)]);
    assert_eq!(states(&jobs)[1], (State::Finished, 0, false));
}

#[tokio::test(start_paused = true)]
async fn a_job_that_panics_is_restarted_with_growing_pauses_and_recovers() {
    let (jobs, _stop) = supervisor();
    let (began, starts) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
    let seen = starts.clone();
    jobs.spawn("a", move || {
        seen.lock().push(began.elapsed().as_secs());
        assert!(seen.lock().len() > 8);
        Box::pin(pending())
    });
    pass(2).await;
    assert_eq!(states(&jobs), [(State::Restarting, 2, false)]);
    pass(200).await;
    assert_eq!(*starts.lock(), [0, 1, 3, 7, 15, 31, 63, 123, 183]);
    assert_eq!(states(&jobs), [(State::Running, 8, true)]);
    pass(60).await;
    assert_eq!(states(&jobs), [(State::Running, 8, false)]);
    assert_eq!(*jobs.failure().borrow(), None);
    jobs.abort().await;
    assert_eq!(Arc::strong_count(&starts), 1);
}

#[tokio::test(start_paused = true)]
async fn a_job_that_panics_every_hour_is_failing() {
    let (jobs, _stop) = supervisor();
    jobs.spawn("a", || {
        Box::pin(async {
            pass(3600).await;
            panic!("broken");
        })
    });
    pass(3 * 3600 + 1800).await;
    assert_eq!(states(&jobs), [(State::Running, 3, true)]);
}

#[tokio::test(start_paused = true)]
async fn returning_is_a_failure_unless_the_job_is_finite_or_the_node_stops() {
    let (jobs, stop) = supervisor();
    jobs.spawn("a", || Box::pin(async {}));
    jobs.spawn_finite("b", || Box::pin(async {}));
    jobs.adopt_critical("c", tokio::spawn(pass(5)));
    pass(0).await;
    let finished = (State::Finished, 0, false);
    assert_eq!(states(&jobs)[..2], [(State::Restarting, 1, false), finished]);
    stop.send_replace(true);
    pass(10).await;
    assert_eq!(states(&jobs), [(State::Finished, 1, false), finished, finished]);
    assert_eq!(*jobs.failure().borrow(), None);
}

#[tokio::test(start_paused = true)]
async fn the_first_critical_job_that_fails_is_the_reason_to_stop_the_node() {
    let (jobs, _stop) = supervisor();
    for name in ["a", "b"] {
        jobs.adopt_critical(name, tokio::spawn(async move { panic!("broken {name}") }));
        pass(1).await;
    }
    assert_eq!(states(&jobs), [(State::Failed, 1, true); 2]);
    let reason = jobs.failure().borrow().clone();
    assert_eq!(reason.unwrap(), "background job `a` panicked: broken a");
}

#[tokio::test(start_paused = true)]
async fn a_pass_in_progress_is_completed_unless_the_job_cancels_it() {
    let (stop, stopping) = watch::channel(false);
    let began = Instant::now();
    let ends = async |schedule: crate::Every| {
        let ends = Mutex::new(Vec::new());
        let work = || async {
            pass(4).await;
            ends.lock().push(began.elapsed().as_secs());
            None
        };
        schedule.run(work).await;
        (ends.into_inner(), began.elapsed().as_secs())
    };
    let schedule = || every(Duration::from_secs(10), stopping.clone());
    let (completed, cancelled, early, ()) = tokio::join!(
        ends(schedule()),
        ends(schedule().cancel_on_stop()),
        ends(schedule().first_after(Duration::ZERO)),
        async {
            pass(26).await;
            stop.send_replace(true);
        }
    );
    assert_eq!(completed, (vec![14, 28], 28));
    assert_eq!(cancelled, (vec![14], 26));
    assert_eq!(early, (vec![4, 18], 26));
}

#[tokio::test(start_paused = true)]
async fn a_failed_pass_is_shown_at_once_and_logged_if_it_lasts() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let logger = tracing_subscriber::fmt().with_writer(log.reopen().unwrap());
    let _guard = logger.with_ansi(false).without_time().set_default();
    let logged = || std::fs::read_to_string(log.path()).unwrap();
    let (jobs, stop) = supervisor();
    let (error, outcome) = watch::channel(None);
    jobs.spawn("purge", move || {
        let schedule = || every(Duration::from_secs(1), stop.subscribe());
        let (first, second, outcome) = (schedule(), schedule(), outcome.clone());
        Box::pin(async move {
            // The successes of one loop do not hide the error of another.
            tokio::join!(first.run(|| async { outcome.borrow().clone() }), second.run(|| async { None }));
        })
    });
    let warning = " WARN yunbase_jobs::periodic: passes of a background job keep failing job=\"purge\" error=\"b\"\n";
    for (message, seconds, warnings) in
        [(Some("a"), 20, 0), (None, 1, 0), (Some("b"), 20, 0), (Some("b"), 60, 1), (Some("b"), 20, 2), (None, 100, 2)]
    {
        error.send_replace(message.map(str::to_owned));
        pass(seconds).await;
        assert_eq!(jobs.statuses()[0].last_error.as_deref(), message);
        assert_eq!(states(&jobs), [(State::Running, 0, false)]);
        assert_eq!(logged(), warning.repeat(warnings));
    }
}
