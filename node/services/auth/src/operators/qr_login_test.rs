//! Tests of QR code login: successful sign-ins, and attempts that must be rejected.

use std::sync::Arc;

use yunbase_base::audit::record::Origin;
use yunbase_base::roles::Role;
use yunbase_base::testing::Fixture;

use super::limits::OperatorLimits;
use super::qr_login::{Begun, Taken};
use super::testing::{grant, node, origin};
use super::{Operators, SignedIn};
use crate::{AuthResult, Reason};

/// Two nodes, and `root` who holds a phone that is signed in.
async fn bed() -> (Arc<Fixture>, Arc<Operators>, Arc<Operators>, SignedIn) {
    let bed = Fixture::new();
    let (here, there) = (node(&bed), node(&bed));
    here.newcomer(&bed, "root", vec![grant(Role::Owner, None)]).await;
    let phone = here.enter("root").await;
    (bed, here, there, phone)
}

fn by(phone: &SignedIn) -> Origin {
    Origin { by: format!("operator:{}", phone.operator.name), ..origin() }
}

impl Operators {
    async fn begun(&self) -> Begun {
        let address = "192.0.2.7".parse().ok();
        let begun = self.begin_scan(&origin(), address, "Firefox").await;
        begun.unwrap_or_else(|error| panic!("{error}"))
    }

    async fn answered(&self, phone: &SignedIn, code: &str, refuse: bool) -> AuthResult<()> {
        self.answer_scan(&by(phone), &phone.operator, code, refuse).await
    }

    async fn taken(&self, secret: &str) -> Result<Taken, Reason> {
        let taken = self.take_scan(&origin(), secret).await;
        taken.map_err(|error| error.reason)
    }
}

fn name(taken: &Result<Taken, Reason>) -> &'static str {
    match taken {
        Ok(Taken::Waiting) => "waiting",
        Ok(Taken::Refused) => "refused",
        Ok(Taken::SignedIn(_)) => "signed in",
        Err(Reason::NotFound) => "ended",
        Err(_) => "failed",
    }
}

#[tokio::test(start_paused = true)]
async fn a_browser_is_let_in_once_as_whoever_confirms() {
    let (bed, here, there, phone) = bed().await;
    let begun = here.begun().await;
    assert_eq!(name(&there.taken(&begun.secret).await), "waiting");
    let described = there.describe_scan(&begun.code).await;
    let described = described.unwrap_or_else(|error| panic!("{error}"));
    assert_eq!((described.browser.as_str(), described.from.as_str()), ("Firefox", "192.0.2.7"));

    // The browser waits while the phone confirms, on another node.
    let waiting = {
        let (here, secret) = (here.clone(), begun.secret.clone());
        tokio::spawn(async move { here.taken(&secret).await })
    };
    tokio::task::yield_now().await;
    bed.pass(1);
    there.answered(&phone, &begun.code, false).await.unwrap();
    let Ok(Taken::SignedIn(browser)) = waiting.await.unwrap() else {
        panic!("let in");
    };
    assert_eq!(browser.operator.grants, phone.operator.grants);
    assert_ne!(browser.operator.session, phone.operator.session);
    here.authenticate(&browser.access_token).await.unwrap();
    assert_eq!(here.sessions("root").await.unwrap().len(), 2);

    // Neither the secret nor the code is worth anything a second time.
    assert_eq!(name(&there.taken(&begun.secret).await), "ended");
    assert!(there.answered(&phone, &begun.code, false).await.is_err());
    let told = here.told().await;
    assert_eq!(
        told[told.len() - 2..],
        ["operator:root operator.scan_confirm root ok", "operator:root operator.sign_in root ok"]
    );
    // It is a sign-in like any other.
    let session = browser.operator.session.as_str();
    there.revoke(&origin(), "root", Some(session)).await.unwrap();
    assert!(here.authenticate(&browser.access_token).await.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_who_take_at_once_one_is_let_in() {
    let (_bed, here, there, phone) = bed().await;
    for _ in 0..10 {
        let begun = here.begun().await;
        here.answered(&phone, &begun.code, false).await.unwrap();
        let tasks = [here.clone(), there.clone()].map(|node| {
            let secret = begun.secret.clone();
            tokio::spawn(async move { node.taken(&secret).await })
        });
        let mut outcomes = Vec::new();
        for task in tasks {
            outcomes.push(name(&task.await.unwrap()));
        }
        outcomes.sort_unstable();
        assert_eq!(outcomes, ["ended", "signed in"]);
    }
}

#[tokio::test(start_paused = true)]
async fn codes_secrets_and_scans_do_not_stand_for_each_other() {
    let (bed, here, there, phone) = bed().await;
    let (mine, other) = (here.begun().await, here.begun().await);
    here.answered(&phone, &mine.code, false).await.unwrap();
    let place = |text: &str| text.split_once('.').unwrap().0.to_owned();
    let secret = |text: &str| text.split_once('.').unwrap().1.to_owned();
    let forged = format!("{}.{}", place(&mine.secret), secret(&other.secret));
    for wrong in [forged.as_str(), &mine.code, "", ".", "0-0.", "nowhere.00000000000000000000000000000000"] {
        assert_eq!(name(&there.taken(wrong).await), "ended", "{wrong}");
    }
    assert!(there.answered(&phone, &other.secret, false).await.is_err());
    assert_eq!(name(&there.taken(&other.secret).await), "waiting");

    here.answered(&phone, &other.code, true).await.unwrap();
    assert_eq!(name(&there.taken(&other.secret).await), "refused");
    let changed = there.answered(&phone, &other.code, false).await;
    assert_eq!(changed.unwrap_err().reason, Reason::FailedPrecondition);

    bed.pass(OperatorLimits::default().scan_ms);
    assert_eq!(name(&there.taken(&mine.secret).await), "ended", "too late");
    here.sweep().await.unwrap();
    assert!(bed.documents("_cluster", "operator_scans").is_empty());
}

#[tokio::test(start_paused = true)]
async fn nobody_gets_in_as_somebody_who_could_not_sign_in() {
    let (bed, here, there, phone) = bed().await;
    let developer = vec![grant(Role::Developer, None)];
    here.newcomer(&bed, "ann", developer).await;
    let anns = here.enter("ann").await;
    let (of_ann, of_root) = (here.begun().await, here.begun().await);
    here.answered(&anns, &of_ann.code, false).await.unwrap();
    here.answered(&phone, &of_root.code, false).await.unwrap();
    there.remove(&origin(), "ann").await.unwrap();
    assert_eq!(name(&here.taken(&of_ann.secret).await), "refused");
    // An operator who notices an unauthorized confirmation revokes all sessions, which also cancels it.
    there.revoke(&origin(), "root", None).await.unwrap();
    assert_eq!(name(&here.taken(&of_root.secret).await), "refused");
    assert!(here.sessions("root").await.unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn strangers_have_so_many_scans() {
    let (bed, here, there, phone) = bed().await;
    let limits = OperatorLimits::default();
    let first = here.begun().await;
    for _ in 1..limits.scans_per_bucket {
        there.begun().await;
    }
    let begin = async || {
        let address = "192.0.2.7".parse().ok();
        here.begin_scan(&origin(), address, "").await.err()
    };
    assert_eq!(begin().await.unwrap().reason, Reason::ResourceExhausted);
    here.answered(&phone, &first.code, false).await.unwrap();
    assert_eq!(name(&here.taken(&first.secret).await), "signed in");
    assert!(begin().await.is_none(), "its place is free again");
    bed.pass(limits.scan_ms);
    assert!(begin().await.is_none());
    let long = "x".repeat(limits.browser_chars_max + 1);
    let refused = here.begin_scan(&origin(), None, &long).await.err();
    assert_eq!(refused.unwrap().reason, Reason::InvalidArgument);
}

#[tokio::test(start_paused = true)]
async fn a_scan_does_not_prolong_the_sign_in_that_confirms_it() {
    let (bed, here, _, phone) = bed().await;
    bed.pass(OperatorLimits::default().idle_ms / 2);
    let begun = here.begun().await;
    here.answered(&phone, &begun.code, false).await.unwrap();
    assert_eq!(name(&here.taken(&begun.secret).await), "signed in");
    let sessions = here.sessions("root").await.unwrap();
    assert_eq!(sessions.len(), 2);
    assert_eq!(sessions[0].ends_at_ms, sessions[1].ends_at_ms);
}

#[tokio::test(start_paused = true)]
async fn who_waits_many_times_keeps_nobody_out() {
    let (_bed, here, _, phone) = bed().await;
    let places = u32::try_from(OperatorLimits::default().scans_waiting_max).unwrap();
    let _all = here.scans_waiting.try_acquire_many(places).unwrap();
    let begun = here.begun().await;
    assert_eq!(name(&here.taken(&begun.secret).await), "waiting");
    here.answered(&phone, &begun.code, false).await.unwrap();
    assert_eq!(name(&here.taken(&begun.secret).await), "signed in");
}

#[tokio::test(start_paused = true)]
async fn a_scan_that_ends_while_its_browser_waits_is_no_error() {
    let (bed, here, _, _) = bed().await;
    let limits = OperatorLimits::default();
    let begun = here.begun().await;
    let waiting = {
        let here = here.clone();
        tokio::spawn(async move { here.taken(&begun.secret).await })
    };
    tokio::time::sleep(limits.scan_look_interval).await;
    bed.pass(limits.scan_ms);
    assert_eq!(name(&waiting.await.unwrap()), "waiting");
}
