//! QR code login: signs in a browser from a phone that is already signed in.
//!
//! The browser starts a scan and displays its code. A signed-in operator scans the code, reviews the requester and confirms.
//! The browser, which alone knows the scan's secret, then obtains a session for that operator. A scan is a document, so any
//! node can execute any step. The commit that removes the scan creates the session, so a scan yields at most one session,
//! and only while the confirming session is valid. The new session expires no later than the confirming one.
//!
//! The code and the secret both identify the scan's slot; they are random and stored as hashes.

use std::net::IpAddr;

use tokio::time::{Instant, sleep, timeout_at};
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::system_store::{Changes, Kept};

use super::access::{Operator, by_operator};
use super::records::{OPERATOR_SCANS, OPERATOR_SESSIONS, OPERATORS, ScanAnswer, ScanRecord};
use super::sessions::signed_in;
use super::{Operators, SignedIn};
use crate::{AuthError, AuthResult, Reason, equal, hash, random_bytes};

/// What the browser gets that begins a scan.
pub struct Begun {
    /// To be shown and scanned.
    pub code: String,
    /// Takes the sign-in; for the browser alone.
    pub secret: String,
    /// When the scan ends, in milliseconds since 1970.
    pub until_ms: i64,
}

/// What a browser gets that asks for its sign-in.
pub enum Taken {
    /// Nobody has answered yet.
    Waiting,
    /// It is not let in.
    Refused,
    /// It is.
    SignedIn(Box<SignedIn>),
}

/// Random bytes of a code and of a secret: too many to be guessed while a scan lives.
type Secret = [u8; 16];

fn text(place: &str, secret: &Secret) -> String {
    format!("{place}.{}", hex::encode(secret))
}

fn parse(text: &str) -> Option<(&str, Secret)> {
    let (place, secret) = text.split_once('.')?;
    let mut bytes = Secret::default();
    hex::decode_to_slice(secret, &mut bytes).ok()?;
    Some((place, bytes))
}

fn ended() -> AuthError {
    AuthError::new(Reason::NotFound, "the QR code is unknown or has expired; display a new code in the browser")
}

fn answered() -> AuthError {
    AuthError::new(Reason::FailedPrecondition, "the QR code has already been used; display a new code in the browser")
}

impl Operators {
    /// Begins a scan for a browser that calls itself `browser`.
    pub async fn begin_scan(&self, origin: &Origin, address: Option<IpAddr>, browser: &str) -> AuthResult<Begun> {
        self.check_browser(browser)?;
        let random = self.auth.random();
        let (code, secret): (Secret, Secret) = (random_bytes(random), random_bytes(random));
        let begun_at_ms = self.clock.now_unix_ms();
        let until_ms = begun_at_ms + self.limits.scan_ms;
        let scan = |id| ScanRecord {
            id,
            code_hash: hash(&code),
            secret_hash: hash(&secret),
            browser: browser.to_owned(),
            from: origin.from.clone(),
            begun_at_ms,
            until_ms,
            answer: None,
        };
        let slot = self.fill_slot(origin, address, OPERATOR_SCANS, scan).await?;
        Ok(Begun { code: text(&slot, &code), secret: text(&slot, &secret), until_ms })
    }

    /// Whom a confirmation would let in.
    pub async fn describe_scan(&self, code: &str) -> AuthResult<ScanRecord> {
        let scan = self.scan_to_answer(code).await?;
        Ok(scan.record)
    }

    /// Lets the browser in as `operator`, or refuses it; either once.
    pub async fn answer_scan(&self, origin: &Origin, operator: &Operator, code: &str, refuse: bool) -> AuthResult<()> {
        let scan = self.scan_to_answer(code).await?;
        let (action, answer) = if refuse {
            ("operator.scan_refuse", ScanAnswer::Refused)
        } else {
            let session = operator.session.clone();
            ("operator.scan_confirm", ScanAnswer::Confirmed(session))
        };
        let ScanRecord { browser, from, .. } = &scan.record;
        let act = Act::new(action, &operator.name).with(format!("from {from}: {browser}"));
        let answer = ScanRecord { answer: Some(answer), ..scan.record.clone() };
        let mut changes = Changes::default();
        changes.expect(OPERATOR_SCANS, &scan)?;
        changes.put(OPERATOR_SCANS, &answer.id, &answer)?;
        changes.tell(self.audit.entry(origin, &act)?);
        if self.store.commit(changes).await? {
            return Ok(());
        }
        Err(answered())
    }

    /// The sign-in for the browser that knows `secret`, once; waits a while for somebody to answer.
    pub async fn take_scan(&self, origin: &Origin, secret: &str) -> AuthResult<Taken> {
        // Without a place a browser asks again sooner: nobody keeps others out by waiting many times.
        let place = self.scans_waiting.try_acquire().ok();
        let wait = if place.is_some() { self.limits.scan_wait } else { self.limits.scan_look_interval };
        let given_up = Instant::now() + wait;
        loop {
            let scan = self.scan(secret, |scan| &scan.secret_hash).await?;
            match &scan.record.answer {
                Some(ScanAnswer::Refused) => return Ok(Taken::Refused),
                Some(ScanAnswer::Confirmed(session)) => {
                    if let Some(taken) = self.let_in(origin, &scan, session).await? {
                        return Ok(taken);
                    }
                }
                // That it is over in time is what makes the browser ask again, and no error.
                None => {
                    let _ = timeout_at(given_up, self.scan_changed(&scan.record)).await;
                }
            }
            // Nobody has answered in time: no error for a browser that has asked in time.
            let is_over = scan.record.until_ms <= self.clock.now_unix_ms();
            if is_over || Instant::now() >= given_up {
                return Ok(Taken::Waiting);
            }
        }
    }

    /// Begins the sign-in that `session` has confirmed. `None`: something has changed meanwhile, so the scan must be
    /// read again.
    async fn let_in(&self, origin: &Origin, scan: &Kept<ScanRecord>, session: &str) -> AuthResult<Option<Taken>> {
        let in_force = async {
            let confirming = self.live_session(session).await?;
            let operator = self.in_force(&confirming.record).await?;
            Ok((confirming, operator))
        };
        let (confirming, operator) = match in_force.await {
            Ok(found) => found,
            // The confirming operator can no longer sign in.
            Err(AuthError { reason: Reason::Unauthenticated, .. }) => return Ok(Some(Taken::Refused)),
            Err(error) => return Err(error),
        };
        let name = operator.record.name.clone();
        let origin = Origin { by: by_operator(&name), ..origin.clone() };
        let (mut session, refresh) = self.new_session(&operator.record, &origin.from);
        // Otherwise a stolen session could be extended forever without a password.
        session.ends_at_ms = session.ends_at_ms.min(confirming.record.ends_at_ms);
        session.expires_at_ms = session.expires_at_ms.min(session.ends_at_ms);
        let act = Act::new("operator.sign_in", &name).with("by QR code");
        let mut changes = Changes::default();
        changes.expect(OPERATOR_SCANS, scan)?;
        changes.remove(OPERATOR_SCANS, &scan.record.id);
        changes.expect(OPERATOR_SESSIONS, &confirming)?;
        changes.expect(OPERATORS, &operator)?;
        changes.add(OPERATOR_SESSIONS, &session.id, &session)?;
        changes.tell(self.audit.entry(&origin, &act)?);
        if !self.store.commit(changes).await? {
            return Ok(None);
        }
        self.end_surplus(&name).await?;
        let signed_in = signed_in(operator.record, &session, &refresh);
        Ok(Some(Taken::SignedIn(Box::new(signed_in))))
    }

    /// Returns when this node's own replica has something else in the place of `scan`, or its time is over.
    async fn scan_changed(&self, scan: &ScanRecord) {
        while self.clock.now_unix_ms() < scan.until_ms {
            sleep(self.limits.scan_look_interval).await;
            let seen = self.store.glance(OPERATOR_SCANS, &scan.id).await;
            if seen.is_ok_and(|seen: Option<ScanRecord>| seen.as_ref() != Some(scan)) {
                return;
            }
        }
    }

    async fn scan_to_answer(&self, code: &str) -> AuthResult<Kept<ScanRecord>> {
        let scan = self.scan(code, |scan| &scan.code_hash).await?;
        match scan.record.answer {
            None => Ok(scan),
            Some(_) => Err(answered()),
        }
    }

    /// The scan that `presented` names, if it proves the secret whose hash `hash_of` picks.
    async fn scan(&self, presented: &str, hash_of: fn(&ScanRecord) -> &Vec<u8>) -> AuthResult<Kept<ScanRecord>> {
        let (place, secret) = parse(presented).ok_or_else(ended)?;
        let known: Option<Kept<ScanRecord>> = self.store.kept_one(OPERATOR_SCANS, place).await?;
        let scan = known.ok_or_else(ended)?;
        let is_proven = equal(&hash(&secret), hash_of(&scan.record));
        if !is_proven || scan.record.until_ms <= self.clock.now_unix_ms() {
            return Err(ended());
        }
        Ok(scan)
    }
}
