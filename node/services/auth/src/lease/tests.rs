//! Tests of the ends of leases that the system tests do not reach, and of the sharing of polls.

use std::assert_matches;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use yunbase_base::call::{Call, CallFuture, Execute};
use yunbase_base::policy::Preset;
use yunbase_base::testing::{ENV, Fixture};

use super::polls::{INTERVAL, UNCONFIRMED_MAX};
use super::*;
use crate::testing::auth_node;
use crate::{AuthLimits, SystemRandom};

/// A database that counts its calls, and can lose its quorum.
struct Flaky {
    fixture: Arc<Fixture>,
    calls: AtomicUsize,
    is_down: AtomicBool,
}

impl Execute for Flaky {
    fn execute(&self, call: Call) -> CallFuture {
        self.calls.fetch_add(1, Ordering::Relaxed);
        if self.is_down.load(Ordering::Relaxed) {
            let failure = Failure::new(ErrorCode::ServerTimeout, "no quorum", Retry::Safe);
            return Box::pin(std::future::ready(Err(failure)));
        }
        self.fixture.execute(call)
    }
}

fn leases(fixture: &Fixture, auth: Arc<Auth>) -> Leases {
    Leases { keys: Arc::new(fixture.map()), auth: Some(auth), operators: None }
}

async fn has_ended(lease: &Lease) -> bool {
    matches!(lease.check().await, Err(Lapse::Ended(_)))
}

#[tokio::test]
async fn one_poll_serves_a_credential_and_waits_out_a_lost_quorum() {
    let fixture = Fixture::new();
    let auth = auth_node(&fixture);
    let token = auth.newcomer(ENV, "annabel").await.access_token;
    let user = auth.end_user(&auth.at(ENV), &token).await.unwrap();
    let database =
        Arc::new(Flaky { fixture: fixture.clone(), calls: AtomicUsize::new(0), is_down: AtomicBool::new(true) });
    let (random, limits) = (Arc::new(SystemRandom), AuthLimits::default());
    let other = Auth::new(database.clone(), fixture.map(), fixture.clone(), random, limits);
    let leases = leases(&fixture, Arc::new(other.unwrap()));
    let lease = leases.grant(ENV, Holder::of_user(&user), Action::DataRead);
    let polls = Polls::default();
    let wait = |_| tokio::spawn(polls.clone().ended(lease.clone()));
    let waiters: Vec<_> = (0..50).map(wait).collect();

    tokio::time::pause();
    tokio::time::sleep(INTERVAL * 5 + INTERVAL / 2).await;
    tokio::time::resume();
    assert_eq!(database.calls.load(Ordering::Relaxed), 5);
    assert!(!waiters.iter().any(|waiter| waiter.is_finished()));
    let checked = lease.check().await;
    assert_matches!(checked, Err(Lapse::Unknown(failure)) if failure.retry == Retry::Safe);

    database.is_down.store(false, Ordering::Relaxed);
    assert_eq!(lease.check().await, Ok(()));
    auth.revoke(&auth.at(ENV), &token).await.unwrap();
    for waiter in waiters {
        assert_eq!(waiter.await.unwrap().code, "INVALID_ACCESS_TOKEN");
    }
    assert!(polls.running().is_empty());

    database.is_down.store(true, Ordering::Relaxed);
    tokio::time::pause();
    let unconfirmed = tokio::time::timeout(UNCONFIRMED_MAX * 2, polls.ended(lease)).await;
    assert_eq!(unconfirmed.unwrap().retry, Retry::Safe);
}

#[tokio::test]
async fn a_lease_ends_when_its_session_expires_or_its_environment_is_another() {
    let fixture = Fixture::new();
    let auth = Arc::new(auth_node(&fixture));
    let token = auth.newcomer(ENV, "annabel").await.access_token;
    let user = auth.end_user(&auth.at(ENV), &token).await.unwrap();
    let lease = leases(&fixture, auth).grant(ENV, Holder::of_user(&user), Action::DataRead);
    assert_eq!(lease.check().await, Ok(()));

    let mut earlier = lease.clone();
    earlier.terms.env_created_at_ms = Some(-1);
    assert!(has_ended(&earlier).await);

    fixture.pass(AuthLimits::default().refresh_token_ms);
    assert!(has_ended(&lease).await);
}

#[tokio::test]
async fn the_lease_of_an_app_secret_ends_when_that_is_replaced_or_closed() {
    let fixture = Fixture::new();
    let auth = Arc::new(auth_node(&fixture));
    let (leases, scope) = (leases(&fixture, auth.clone()), auth.at(ENV));
    let allow = |value| fixture.set_policy(Preset::Open, &[(APPSECRET, value)]);
    allow("true");
    auth.set_wechat(&scope, "wx1", "first", "").await.unwrap();
    let holder = leases.app_secret(ENV, "wx1").await.unwrap();
    let lease = leases.grant(ENV, holder, Action::DataWrite);
    for (secret, is_ended) in [("second", true), ("", true), ("first", false)] {
        auth.set_wechat(&scope, "wx1", secret, "").await.unwrap();
        assert_eq!(has_ended(&lease).await, is_ended, "{secret}");
    }
    allow("false");
    assert!(has_ended(&lease).await);
}
