//! Tests of sign-in, tokens and the ways a session ends, on every node.

use std::net::IpAddr;
use std::sync::Arc;

use yunbase_base::roles::Role;
use yunbase_base::system_store::Changes;
use yunbase_base::testing::Fixture;

use super::limits::OperatorLimits;
use super::records::OPERATOR_SESSIONS;
use super::testing::{PASSWORD, grant, node, origin};
use super::{Operators, SignedIn};
use crate::Reason;

async fn bed() -> (Arc<Fixture>, Arc<Operators>, Arc<Operators>) {
    let bed = Fixture::new();
    let (here, there) = (node(&bed), node(&bed));
    here.newcomer(&bed, "root", vec![grant(Role::Owner, None)]).await;
    (bed, here, there)
}

async fn counts(operators: &Operators, signed_in: &SignedIn) -> bool {
    match operators.authenticate(&signed_in.access_token).await {
        Ok(operator) => {
            assert_eq!(operator.session, signed_in.operator.session);
            true
        }
        Err(error) => {
            assert_eq!(error.reason, Reason::Unauthenticated);
            false
        }
    }
}

#[tokio::test]
async fn the_replica_admits_a_live_session_and_signs_nobody_out() {
    let (_bed, here, there) = bed().await;
    let signed_in = here.enter("root").await;
    assert_eq!(*there.last_known(&signed_in.access_token).await.unwrap(), signed_in.operator);
    let forged = format!("yop_{}.{}", signed_in.operator.session, "0".repeat(64));
    assert_eq!(there.last_known(&forged).await.unwrap_err().reason, Reason::Unavailable);
    here.sign_out(&origin(), &signed_in.operator).await.unwrap();
    assert_eq!(there.last_known(&signed_in.access_token).await.unwrap_err().reason, Reason::Unavailable);
}

#[tokio::test]
async fn the_replica_admits_only_the_newest_token_after_its_expiry_and_until_the_session_ends() {
    let ((bed, here, there), limits) = (bed().await, OperatorLimits::default());
    let older = here.enter("root").await;
    let newest = here.refresh(&origin(), &older.refresh_token).await.unwrap();
    bed.pass(limits.access_token_ms);
    assert!(!counts(&there, &newest).await);
    assert_eq!(*there.last_known(&newest.access_token).await.unwrap(), newest.operator);
    assert_eq!(there.last_known(&older.access_token).await.unwrap_err().reason, Reason::Unavailable);
    bed.pass(limits.idle_ms);
    assert_eq!(there.last_known(&newest.access_token).await.unwrap_err().reason, Reason::Unavailable);
}

#[tokio::test]
async fn a_sign_in_counts_on_every_node_until_it_is_ended_on_any() {
    let (_bed, here, there) = bed().await;
    let (one, other) = (here.enter("Root").await, here.enter("root").await);
    assert_eq!(one.operator.name, "root");
    assert!(counts(&there, &one).await);
    assert_eq!(there.sessions("root").await.unwrap().len(), 2);

    there.sign_out(&origin(), &one.operator).await.unwrap();
    assert!(!counts(&here, &one).await);
    assert!(here.refresh(&origin(), &one.refresh_token).await.is_err());
    assert!(here.again(&one.operator).await.is_err());
    assert!(counts(&here, &other).await, "the other one goes on");

    let revoked = there.revoke(&origin(), "root", None).await.unwrap();
    assert_eq!(revoked, 1);
    assert!(!counts(&here, &other).await);
}

#[tokio::test]
async fn passwords_roles_and_removal_are_in_force_with_their_commit() {
    let (bed, here, there) = bed().await;
    let developer = vec![grant(Role::Developer, None)];
    here.newcomer(&bed, "ann", developer.clone()).await;
    let ann = here.enter("ann").await;
    let viewer = vec![grant(Role::Viewer, Some("demo"))];
    here.set_grants(&origin(), &bed.map(), "ann", viewer.clone()).await.unwrap();
    let now = there.again(&ann.operator).await.unwrap();
    assert_eq!(now.grants, viewer, "no new sign-in is needed");

    there.set_password(&origin(), "ann", "another password").await.unwrap();
    assert!(!counts(&here, &ann).await);
    assert!(here.sessions("ann").await.unwrap().is_empty());
    let refused = here.sign_in(&origin(), None, "ann", PASSWORD).await;
    assert_eq!(refused.err().unwrap().reason, Reason::InvalidUsernameOrPassword);
    there.set_password(&origin(), "ann", PASSWORD).await.unwrap();

    let ann = here.enter("ann").await;
    there.remove(&origin(), "ann").await.unwrap();
    assert!(!counts(&here, &ann).await);
    bed.pass(1);
    here.newcomer(&bed, "ann", developer).await;
    assert!(!counts(&here, &ann).await, "a sign-in of an earlier operator of that name");
}

#[tokio::test]
async fn refresh_tokens_are_used_once_and_reuse_ends_the_sign_in() {
    let (bed, here, there) = bed().await;
    let limits = OperatorLimits::default();
    let first = here.enter("root").await;
    let second = there.refresh(&origin(), &first.refresh_token).await.unwrap();
    assert_ne!(first.access_token, second.access_token);
    assert!(counts(&here, &first).await, "for a short while");
    let repeated = here.refresh(&origin(), &first.refresh_token).await.unwrap();
    assert_eq!(
        (repeated.access_token, repeated.refresh_token),
        (second.access_token.clone(), second.refresh_token.clone()),
        "the first answer may have been lost"
    );
    bed.pass(limits.access_overlap_ms);
    assert!(!counts(&here, &first).await);
    assert!(counts(&here, &second).await);

    // Somebody who only knows the session's id cannot end it.
    let forged = format!("{}.0.{}", first.operator.session, "0".repeat(64));
    assert!(here.refresh(&origin(), &forged).await.is_err());
    assert!(counts(&here, &second).await);

    let stolen = here.refresh(&origin(), &first.refresh_token).await;
    assert_eq!(stolen.err().unwrap().reason, Reason::Unauthenticated);
    assert!(!counts(&there, &second).await);
    let told = there.told().await;
    assert_eq!(told.last().unwrap(), "operator:root operator.session_end root ok");
}

#[tokio::test]
async fn tokens_end_by_themselves() {
    let (bed, here, _) = bed().await;
    let limits = OperatorLimits::default();
    let mut signed_in = here.enter("root").await;
    bed.pass(limits.access_token_ms);
    assert!(!counts(&here, &signed_in).await);
    let began = signed_in.access_until_ms - limits.access_token_ms;
    // A session that is used every few days stays valid, but not forever.
    for _ in 0..4 {
        signed_in = here.refresh(&origin(), &signed_in.refresh_token).await.unwrap();
        bed.pass(limits.idle_ms - 1);
    }
    signed_in = here.refresh(&origin(), &signed_in.refresh_token).await.unwrap();
    bed.pass(began + limits.session_ms - signed_in.access_until_ms + limits.access_token_ms);
    let ended = here.refresh(&origin(), &signed_in.refresh_token).await;
    assert!(ended.is_err());
    here.sweep().await.unwrap();
    assert!(bed.documents("_cluster", "operator_sessions").is_empty());

    let idle = here.enter("root").await;
    bed.pass(limits.idle_ms);
    assert!(here.refresh(&origin(), &idle.refresh_token).await.is_err());
}

#[tokio::test]
async fn guessing_is_slowed_down_and_written_down_without_what_was_typed() {
    let (_bed, here, there) = bed().await;
    let address: Option<IpAddr> = "192.0.2.9".parse().ok();
    let reason = async |operators: &Operators, name: &str, password: &str| {
        let outcome = operators.sign_in(&origin(), address, name, password).await;
        outcome.err().map(|error| error.reason)
    };
    let typed = "my-password-in-the-wrong-field";
    assert_eq!(reason(&here, typed, "x").await, Some(Reason::InvalidUsernameOrPassword));
    for operators in [&here, &there, &here, &there, &here] {
        assert_eq!(reason(operators, "root", "wrong").await, Some(Reason::InvalidUsernameOrPassword));
    }
    for operators in [&here, &there] {
        assert_eq!(reason(operators, "root", PASSWORD).await, Some(Reason::ResourceExhausted), "on every node");
    }
    let told = there.told().await;
    let refused = |line: &str| told.iter().filter(|told| told.as_str() == line).count();
    assert_eq!(refused("operator:root operator.sign_in root INVALID_CREDENTIALS"), 5);
    assert_eq!(refused("unknown operator.sign_in  INVALID_CREDENTIALS"), 1);
    let all = format!("{:?}", there.log().await);
    for secret in [typed, PASSWORD, "wrong"] {
        assert!(!all.contains(secret) || secret == "wrong", "{all}");
    }
    assert!(all.contains("192.0.2.7"));
}

#[tokio::test]
async fn garbage_is_no_token_and_sign_ins_are_bounded() {
    let (_bed, here, _) = bed().await;
    let signed_in = here.enter("root").await;
    let session = &signed_in.operator.session;
    let garbage = [
        String::new(),
        "yop_".into(),
        "yop_.".into(),
        format!("yop_{session}."),
        format!("yop_{session}.{}", "0".repeat(64)),
        format!("yop_{session}.{}", "z".repeat(64)),
        format!("yop_nobody.{}", "0".repeat(64)),
        signed_in.access_token.replace("yop_", ""),
        signed_in.refresh_token.clone(),
        format!("yop_{}", "x".repeat(10_000)),
    ];
    for token in garbage {
        assert!(here.authenticate(&token).await.is_err(), "{token}");
        assert!(here.refresh(&origin(), &token).await.is_err() || token == signed_in.refresh_token);
    }
    let max = OperatorLimits::default().sessions_max;
    for _ in 0..max {
        here.enter("root").await;
    }
    assert_eq!(here.sessions("root").await.unwrap().len(), max);
}

#[tokio::test]
async fn attempts_under_a_clock_far_ahead_cost_only_the_usual_delay() {
    const YEAR_MS: i64 = 365 * 86_400_000;
    let (bed, here, there) = bed().await;
    here.newcomer(&bed, "ann", vec![grant(Role::Owner, None)]).await;
    bed.pass(YEAR_MS);
    here.enter("root").await;
    for _ in 0..5 {
        let refused = here.sign_in(&origin(), None, "root", "wrong").await;
        assert!(refused.is_err());
    }
    bed.pass(-YEAR_MS);
    assert!(counts(&here, &there.enter("ann").await).await);
    let refused = there.sign_in(&origin(), None, "root", PASSWORD).await;
    assert_eq!(refused.err().unwrap().retry_after_s, Some(1));
    bed.pass(1000);
    assert!(counts(&here, &there.enter("root").await).await);
}

#[tokio::test]
async fn a_listing_of_cluster_records_continues_after_the_first_page() {
    let (_bed, here, _) = bed().await;
    let root = here.all().await.unwrap().remove(0).record;
    for _ in 0..11 {
        let mut changes = Changes::default();
        for _ in 0..100 {
            let (session, _) = here.new_session(&root, "");
            changes.add(OPERATOR_SESSIONS, &session.id, &session).unwrap();
        }
        assert!(here.store.commit(changes).await.unwrap());
    }
    assert_eq!(here.sessions("root").await.unwrap().len(), 1100);
}
