//! Tests claims, takeovers and stored outcomes.

use std::sync::atomic::{AtomicU32, Ordering};

use yunbase_base::call::{Call, CallFuture, EndUser, Execute, LoginType};
use yunbase_base::clock::SystemClock;
use yunbase_base::functions::results::KeyKind::Explicit;
use yunbase_base::testing::{ENV, Fixture};

use super::*;
use crate::store;

/// A database that counts what is written.
struct Counted {
    bed: Arc<Fixture>,
    writes: AtomicU32,
}

impl Execute for Counted {
    fn execute(&self, call: Call) -> CallFuture {
        let is_write = !call.op.is_read();
        self.writes.fetch_add(is_write.into(), Ordering::SeqCst);
        self.bed.execute(call)
    }
}

/// A wall clock that follows the paused one, and shows this time at that instant.
struct Virtual(i64, Instant);

impl Clock for Virtual {
    fn now_unix_ms(&self) -> i64 {
        self.0 + self.1.elapsed().as_millis() as i64
    }
}

fn runs(bed: &Arc<impl Execute>, node: u64, lease: Duration) -> Runs {
    let store = store::open(bed.clone(), Duration::from_secs(5));
    Runs { lease, ..Runs::new(store, Arc::new(SystemClock), node) }
}

pub(crate) fn scope() -> Scope {
    Scope { env: ENV.into(), request_id: "test".into() }
}

pub(crate) fn call(request_id: &str) -> FunctionCall {
    FunctionCall {
        env: ENV.into(),
        function: "pay".into(),
        qualifier: None,
        event: "{}".into(),
        source: Source::Call,
        caller: Caller::System,
        depth: 0,
        address: None,
        request_id: request_id.into(),
        once: true,
        deadline: Instant::now().into_std() + Duration::from_secs(5),
        cause: None,
    }
}

pub(crate) fn answer(text: &str) -> FunctionAnswer {
    FunctionAnswer { result: text.to_owned().into(), version: 1 }
}

#[tokio::test(start_paused = true)]
async fn many_who_ask_at_once_get_the_outcome_of_one_run() {
    let bed = Fixture::new();
    let count = AtomicU32::new(0);
    let request = (1..=6).map(|node| {
        let (runs, count) = (runs(&bed, node, LEASE), &count);
        async move {
            let run = |_| async {
                tokio::time::sleep(Duration::from_millis(30)).await;
                let number = count.fetch_add(1, Ordering::SeqCst);
                Ok(answer(&number.to_string()))
            };
            runs.once(&scope(), &call("r1"), Explicit, run).await
        }
    });
    for outcome in futures::future::join_all(request).await {
        assert_eq!(outcome, Ok(answer("0")));
    }
    let failed = |_| async { Err(Failure::new("FAILED", "no", Retry::Never)) };
    let never = |_| async { panic!("it has ended") };
    let runs = runs(&bed, 1, LEASE);
    for _ in 0..2 {
        let outcome = runs.once(&scope(), &call("r2"), Explicit, failed).await;
        assert_eq!(outcome.map_err(|failure| failure.code), Err("FAILED".into()));
    }
    let outcome = runs.once(&scope(), &call("r1"), Explicit, never).await;
    assert_eq!(outcome, Ok(answer("0")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_id_is_its_callers_own() {
    let bed = Fixture::new();
    let runs = runs(&bed, 1, LEASE);
    let user = |uid: &str| {
        Caller::User(Arc::new(EndUser {
            uid: uid.into(),
            openid: "o".into(),
            login_type: LoginType::Username,
            session: "s".into(),
        }))
    };
    let administrator = |key_id: &str| Caller::Administrator { key_id: key_id.into() };
    let callers = [
        (user("a"), "r"),
        (user("b"), "r"),
        (user("a/pay/r"), "r"),
        (user("a"), "r/pay/r"),
        (user("system"), "r"),
        (administrator("k1"), "r"),
        (Caller::System, "r"),
    ];
    let request = |caller: &Caller, request_id: &str| FunctionCall { caller: caller.clone(), ..call(request_id) };
    for (number, (caller, request_id)) in callers.iter().enumerate() {
        let own = answer(&number.to_string());
        let run = |_| std::future::ready(Ok(own.clone()));
        let request = request(caller, request_id);
        let outcome = runs.once(&scope(), &request, Explicit, run).await;
        assert_eq!(outcome, Ok(own), "{caller:?}");
    }
    // A retrying function has a new key.
    let never = |_| async { panic!("it has ended") };
    let again = request(&administrator("k2"), "r");
    let outcome = runs.once(&scope(), &again, Explicit, never).await;
    assert_eq!(outcome, Ok(answer("5")));
}

#[tokio::test(start_paused = true)]
async fn a_call_whose_node_died_is_taken_over_and_one_that_did_not_start_is_free() {
    let bed = Fixture::new();
    let lease = Duration::from_millis(150);
    let dead = runs(&bed, 1, lease);
    let first = call("r1");
    let token = dead.begin();
    let claimed = dead.claim(&scope(), &first, Explicit.into(), &token, &mut None).await.expect("asked");
    let Claim::Own(attempt) = claimed else {
        panic!("nobody else asks");
    };
    let next = runs(&bed, 2, lease);
    let run = |_| async { Ok(answer("second")) };
    let outcome = next.once(&scope(), &call("r1"), Explicit, run).await;
    assert_eq!(outcome, Ok(answer("second")));
    // The node was only slow; its late result is discarded.
    let late = std::future::ready(Ok(answer("first")));
    let late = dead.run(&scope(), &first, Explicit, (attempt, &token), late).await;
    assert_eq!(late.map_err(|failure| failure.retry), Err(Retry::SameSequence));

    let full = |_| async { Err(Failure::new("FULL", "no worker", Retry::Safe)) };
    let refused = next.once(&scope(), &call("r2"), Explicit, full).await;
    assert!(refused.is_err());
    let began = Instant::now();
    let outcome = dead.once(&scope(), &call("r2"), Explicit, run).await;
    assert_eq!(outcome, Ok(answer("second")));
    assert!(began.elapsed() < lease, "without waiting for the lease");
}

#[test]
fn only_a_numbered_call_of_a_silent_node_is_taken_over_before_its_lease_ends() {
    let runs = runs(&Fixture::new(), 1, LEASE).with_silence(|node| node == 2);
    for (node, kind, unrenewed_s, expected) in [
        (2, KeyKind::Numbered, 2, true),
        (2, KeyKind::Numbered, 0, false),
        (3, KeyKind::Numbered, 7, false),
        (2, Explicit, 7, false),
    ] {
        let found = RunRecord { node, ..runs.record("r", 2, &runs.begin()) };
        let mut seen = Some(Seen {
            attempt: found.attempt,
            lease_ms: found.lease_ms,
            since: Instant::now() - Duration::from_secs(unrenewed_s),
        });
        assert_eq!(runs.is_abandoned(&found, kind, &mut seen), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_call_keeps_its_claim_whatever_clocks_say_and_who_waits_writes_nothing() {
    let bed = Fixture::new();
    let lease = Duration::from_millis(300);
    let watched = Arc::new(Counted { bed: bed.clone(), writes: AtomicU32::new(0) });
    let (mut first, mut second) = (runs(&bed, 1, lease), runs(&watched, 2, lease));
    let now_ms = SystemClock.now_unix_ms();
    first.clock = Arc::new(Virtual(now_ms, Instant::now()));
    second.clock = Arc::new(Virtual(now_ms + 3_600_000, Instant::now()));
    let long = |_| async {
        tokio::time::sleep(Duration::from_millis(900)).await;
        Ok(answer("long"))
    };
    let never = |_| async { panic!("somebody runs it") };
    let later = async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        second.once(&scope(), &call("r1"), Explicit, never).await
    };
    let (scope, call) = (scope(), call("r1"));
    let (first, second) = tokio::join!(first.once(&scope, &call, Explicit, long), later);
    assert_eq!((first, second), (Ok(answer("long")), Ok(answer("long"))));
    assert_eq!(watched.writes.load(Ordering::SeqCst), 0);
}
