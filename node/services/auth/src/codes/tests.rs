//! The life of a code and the limits on sending, with a clock that the test turns.

use parking_lot::Mutex;
use yunbase_base::testing::{ENV, Fixture};

use super::*;
use crate::records::{IDENTITIES, Profile};
use crate::testing::{PASSWORD, auth_node};

const DAILY_LIMIT: u32 = 60;

#[derive(Default)]
struct Inbox(Mutex<Vec<String>>);

impl CodeSender for Inbox {
    fn daily_limit<'a>(&'a self, _: &'a Scope, _: &'a Contact) -> BoxFuture<'a, AuthResult<Option<u32>>> {
        Box::pin(async { Ok(Some(DAILY_LIMIT)) })
    }

    fn send<'a>(&'a self, _: &'a Scope, _: &'a Contact, code: &'a str) -> BoxFuture<'a, AuthResult<()>> {
        self.0.lock().push(code.to_owned());
        Box::pin(async { Ok(()) })
    }
}

struct Bed {
    auth: Auth,
    inbox: Arc<Inbox>,
    /// The beginning of a day.
    start_ms: i64,
}

fn email(name: &str) -> Contact {
    Contact::Email(format!("{name}@example.com"))
}

impl Bed {
    fn new() -> Self {
        let (auth, inbox) = (auth_node(&Fixture::new()), Arc::<Inbox>::default());
        auth.send_codes_with(Arc::downgrade(&inbox) as Weak<dyn CodeSender>);
        let start_ms = auth.at(ENV).now_ms / 86_400_000 * 86_400_000;
        Self { auth, inbox, start_ms }
    }

    fn at(&self, seconds: i64) -> Scope {
        Scope { now_ms: self.start_ms + seconds * 1000, ..self.auth.at(ENV) }
    }

    /// The id and the code.
    async fn ask(&self, scope: &Scope, name: &str, by: Option<&str>) -> AuthResult<(String, String)> {
        let sent = self.auth.send_code(scope, &email(name), Target::Any, by).await?;
        Ok((sent.id, self.inbox.0.lock().last().unwrap().clone()))
    }

    async fn token(&self, scope: &Scope, name: &str, by: Option<&str>) -> String {
        let (id, code) = self.ask(scope, name, by).await.unwrap();
        self.auth.verify_code(scope, &id, &code).await.unwrap()
    }
}

#[tokio::test]
async fn a_code_lasts_ten_minutes_and_five_guesses_and_is_used_once() {
    let bed = Bed::new();
    for (name, wrong_guesses, seconds, is_accepted) in [("a", 4, 599, true), ("b", 5, 0, false), ("c", 0, 600, false)] {
        let (id, code) = bed.ask(&bed.at(0), name, None).await.unwrap();
        for _ in 0..wrong_guesses {
            assert!(bed.auth.verify_code(&bed.at(0), &id, "x").await.is_err());
        }
        assert_eq!(bed.auth.verify_code(&bed.at(seconds), &id, &code).await.is_ok(), is_accepted, "{name}");
        assert!(bed.auth.verify_code(&bed.at(seconds), &id, &code).await.is_err(), "{name}");
    }
}

#[tokio::test]
async fn a_token_proves_only_its_address_and_only_once() {
    let (bed, profile) = (Bed::new(), Profile::default());
    let scope = bed.auth.at(ENV);
    let token = bed.token(&scope, "ann", None).await;
    let sign_up = async |name, token: &str| {
        let signed_up = bed.auth.sign_up_with_code(&scope, (&email(name), token), (None, None, &profile), None).await;
        signed_up.map(drop).map_err(|error| error.reason)
    };
    let (unverified, _) = bed.ask(&scope, "bob", None).await.unwrap();
    for token in [&token, &unverified, &format!("{unverified}.")] {
        assert_eq!(sign_up("bob", token).await, Err(Reason::InvalidVerificationCode));
    }
    assert_eq!(sign_up("ann", &token).await, Ok(()));
    assert!(bed.auth.sign_in_with_code(&scope, &email("ann"), &token).await.is_err());
}

#[tokio::test]
async fn only_the_user_who_verified_an_address_can_claim_it() {
    let bed = Bed::new();
    let scope = bed.auth.at(ENV);
    let (ann, eve) = (bed.auth.newcomer(ENV, "ann_1").await.sub, bed.auth.newcomer(ENV, "eve_1").await.sub);
    let claim = async |uid, name| bed.auth.change_contact(&scope, uid, &email(name), None).await.is_ok();
    bed.ask(&scope, "asked", Some(&eve)).await.unwrap();
    bed.token(&scope, "ann", Some(&ann)).await;
    assert_eq!([claim(&eve, "asked").await, claim(&eve, "ann").await, claim(&ann, "ann").await], [false, false, true]);
    bed.token(&scope, "new", Some(&ann)).await;
    assert!(claim(&ann, "new").await);
    assert_eq!(bed.auth.user_by(&scope, &Identity::Contact(email("ann"))).await, Ok(None));
}

#[tokio::test]
async fn sending_is_limited_per_address_client_and_day() {
    let bed = Bed::new();
    let wait_s =
        async |scope: Scope, name: &str| bed.ask(&scope, name, None).await.err().and_then(|error| error.retry_after_s);
    assert_eq!([wait_s(bed.at(0), "a").await, wait_s(bed.at(59), "a").await], [None, Some(1)]);
    for minute in 1..10 {
        assert_eq!(wait_s(bed.at(60 * minute), "a").await, None);
    }
    assert_eq!(wait_s(bed.at(600), "a").await, Some(85_800));
    for number in 12..50 {
        assert_eq!(wait_s(bed.at(600), &format!("b{number}")).await, None);
    }
    assert_eq!(wait_s(bed.at(600), "c").await, Some(85_800));
    let elsewhere = || Scope { address: [192, 0, 2, 8].into(), ..bed.at(600) };
    for number in 48..DAILY_LIMIT {
        assert_eq!(wait_s(elsewhere(), &format!("d{number}")).await, None);
    }
    assert!(bed.ask(&elsewhere(), "e", None).await.unwrap_err().message.contains("60 codes of today"));
    assert_eq!(bed.inbox.0.lock().len(), DAILY_LIMIT as usize);
    assert_eq!(wait_s(bed.at(86_400), "a").await, None);
}

#[tokio::test]
async fn the_first_former_address_finds_its_user_for_thirty_days() {
    let bed = Bed::new();
    let uid = bed.auth.newcomer(ENV, "ann_1").await.sub;
    for n in 0..15 {
        let attached = bed.auth.attach(&bed.at(0), &uid, &email(&format!("a{n}"))).await;
        assert!(attached.unwrap().is_some());
    }
    for (days, name, count) in [(29, "a0", 1), (29, "a12", 0), (30, "a0", 0)] {
        let scope = bed.at(days * 86_400);
        bed.auth.sweep(&scope).await.unwrap();
        let address = format!("{name}@example.com");
        let found = bed.auth.users_formerly_at(&scope, &address).await.unwrap();
        assert_eq!(found.len(), count, "{name} after {days} days");
        assert!(bed.auth.resolve_user(&scope, &address).await.is_err());
    }
}

#[tokio::test]
async fn a_refused_password_costs_no_code_and_gains_no_time_or_guesses() {
    let bed = Bed::new();
    let (auth, profile) = (&bed.auth, Profile::default());
    for (name, wrong_guesses, seconds, is_accepted) in [("a", 4, 599, true), ("b", 5, 1, false), ("c", 0, 600, false)] {
        let (id, code) = bed.ask(&bed.at(0), name, None).await.unwrap();
        let sign_up = async |seconds, code: &str, password| {
            let scope = bed.at(seconds);
            let token = auth.verify_code(&scope, &id, code).await?;
            let account = (None, Some(password), &profile);
            auth.sign_up_with_code(&scope, (&email(name), &token), account, None).await.map(drop)
        };
        for second in 0..7 {
            let error = sign_up(second, &code, "weak").await.unwrap_err();
            assert!(error.message.contains("a password must have"), "{error}");
        }
        for _ in 0..wrong_guesses {
            assert!(sign_up(7, "x", PASSWORD).await.is_err());
        }
        assert_eq!(sign_up(seconds, &code, PASSWORD).await.is_ok(), is_accepted, "{name}");
        assert!(auth.verify_code(&bed.at(seconds), &id, &code).await.is_err());
    }
}

#[tokio::test]
async fn only_the_session_that_a_code_confirmed_reopens_it() {
    let bed = Bed::new();
    let (auth, scope) = (&bed.auth, bed.auth.at(ENV));
    let uid = auth.newcomer(ENV, "ann_1").await.sub;
    auth.attach(&scope, &uid, &email("ann")).await.unwrap();
    let (id, code) = bed.ask(&scope, "ann", Some(&uid)).await.unwrap();
    let token = auth.verify_code(&scope, &id, &code).await.unwrap();
    let confirm = async |token: &str| auth.prove_own_contact(&scope, (&uid, "own"), token).await.is_ok();
    let set = async |session, password| auth.set_own_password(&scope, (&uid, session), password).await.is_ok();
    assert!(confirm(&token).await && !set("other", "weak").await);
    assert!(auth.verify_code(&scope, &id, &code).await.is_err());
    assert!(!set("own", "weak").await && !confirm(&token).await);
    let token = auth.verify_code(&scope, &id, &code).await.unwrap();
    assert!(confirm(&token).await && set("own", PASSWORD).await && !set("own", "weak").await);
    assert!(auth.verify_code(&scope, &id, &code).await.is_err());
}

#[tokio::test]
async fn a_number_that_release_0_3_stored_keeps_its_user() {
    for (stored, typed) in [
        ("+85 261230000", "+852 61230000"),
        ("+88 60912345678", "+886 912345678"),
        ("+225 701234567", "+225 0701234567"),
    ] {
        let bed = Bed::new();
        let (auth, scope) = (&bed.auth, bed.auth.at(ENV));
        let (ann, eve) = (auth.newcomer(ENV, "ann_1").await.sub, auth.newcomer(ENV, "eve_1").await.sub);
        let id = format!("phone:{}", stored.replace(' ', ""));
        let record = doc! { "_id": id, "uid": &ann, "provider_user_id": stored, "created_at_ms": 0_i64 };
        auth.store.insert(&scope, IDENTITIES, &record).await.unwrap();
        for name in [stored, typed] {
            let signed_in = auth.sign_in_with_password(&scope, name, PASSWORD, true).await;
            assert_eq!(signed_in.expect(name).sub, ann);
        }
        let attach =
            async |uid, text| auth.attach(&scope, uid, &Contact::parse(text).unwrap()).await.unwrap().is_some();
        assert!(!attach(&eve, typed).await);
        assert!(attach(&ann, "13800000001").await && attach(&eve, typed).await);
    }
}

#[tokio::test]
async fn a_sign_up_that_is_repeated_after_a_weak_password_sends_no_second_message() {
    let (bed, profile) = (Bed::new(), Profile::default());
    let sign_up = async |name, seconds, password| {
        let scope = bed.at(seconds);
        let token = bed.token(&scope, name, None).await;
        let account = (None, Some(password), &profile);
        bed.auth.sign_up_with_code(&scope, (&email(name), &token), account, None).await.is_ok()
    };
    let sent = || bed.inbox.0.lock().len();
    assert!(!sign_up("ann", 0, "weak").await && !sign_up("ann", 10, "feeble").await);
    assert!(sign_up("ann", 20, PASSWORD).await);
    assert_eq!(sent(), 1);

    // Another client, a second request and a late request each get a new code.
    assert!(!sign_up("bob", 0, "weak").await);
    let other = Scope { address: [192, 0, 2, 77].into(), ..bed.at(60) };
    for (scope, total) in [(other, 3), (bed.at(120), 3), (bed.at(121), 4)] {
        bed.ask(&scope, "bob", None).await.unwrap();
        assert_eq!(sent(), total);
    }
    assert!(!sign_up("cat", 0, "weak").await && sign_up("cat", 300, PASSWORD).await);
    assert_eq!(sent(), 6);
}
