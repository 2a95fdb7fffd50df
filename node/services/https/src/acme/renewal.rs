//! The leader's loop: does what the schedule says is due, and records the outcome.

use std::time::Duration;

use anyhow::Context as _;
use bson::DateTime;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::leadership::Lead;
use yunbase_base::system_store::Changes;
use yunbase_consensus_types::GroupId;

use super::client::retry_after_of;
use super::records::{CERTIFICATE_ID, COLLECTION, ORDER_ID, REQUEST_ID, SCHEDULE_ID, StoredCertificate, put_in};
use super::schedule::{PAUSE_MS_MIN, Schedule};
use super::validation::FailedNames;
use super::{Acme, AcmeOptions, KEY_PLACE, POLL_INTERVAL, State};
use crate::Details;

/// Enough for a validation that times out, and then an order for the other names.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(600);
/// The text of an error comes from the authority, and is stored.
const ERROR_CHARS_MAX: usize = 2000;

impl Acme {
    pub(super) async fn renew(&self, lead: &dyn Lead) {
        let settings = self.settings_hash();
        let has_work = |state: State| {
            let now_ms = now_ms();
            state.schedule.is_void(&settings, now_ms) || state.is_check_due(now_ms) || state.next_attempt_ms() <= now_ms
        };
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if !lead.leads_group(GroupId(0))
                || self.secrets.encrypt(CLUSTER_ENV, KEY_PLACE, "").is_err()
                || !self.records.local_state().await.is_ok_and(has_work)
            {
                continue;
            }
            // A new leader may not have applied the last renewal yet.
            let Ok(state) = self.records.state().await else {
                continue;
            };
            if let Err(error) = Box::pin(self.step(state, &settings)).await {
                let error = describe(&error);
                tracing::warn!(error, "failed to store the state of the TLS certificate");
                tokio::time::sleep(Duration::from_millis(PAUSE_MS_MIN.unsigned_abs())).await;
            }
        }
    }

    /// Changes with each setting whose correction may let a failed order succeed.
    fn settings_hash(&self) -> String {
        let AcmeOptions { domains, directory, email, ca_file } = &self.options;
        let mut domains = domains.clone();
        domains.sort();
        let external = self.external_account.as_ref().map(|one| (&one.key_id, &one.hmac_key));
        let settings = serde_json::json!([domains, directory, email, ca_file.is_some(), external]);
        blake3::hash(settings.to_string().as_bytes()).to_string()
    }

    async fn step(&self, mut state: State, settings: &str) -> anyhow::Result<()> {
        if state.schedule.is_void(settings, now_ms()) {
            state.schedule =
                Schedule { serial: state.schedule.serial, settings: settings.to_owned(), ..Schedule::default() };
        }
        if state.next_attempt_ms() <= now_ms() {
            return self.attempt(state).await;
        }
        if state.is_check_due(now_ms()) {
            let fetched = self.renewal_info(&state).await;
            let schedule = &mut state.schedule;
            match fetched {
                Ok((window, next_ms)) => {
                    schedule.record_check(window, next_ms, rand::random(), now_ms());
                }
                Err(error) => {
                    schedule.record_failed_check(retry_after_of(&error), now_ms());
                    let error = describe(&error);
                    tracing::warn!(error, "failed to fetch ACME renewal information");
                }
            }
        }
        self.records.put(SCHEDULE_ID, &state.schedule).await
    }

    /// Fails only if the attempt cannot be recorded.
    async fn attempt(&self, mut state: State) -> anyhow::Result<()> {
        state.schedule.begin_attempt(now_ms());
        self.records.put(SCHEDULE_ID, &state.schedule).await?;
        let outcome = tokio::time::timeout(ATTEMPT_TIMEOUT, Box::pin(self.obtain(&mut state))).await;
        let late = || format!("the order took more than {} s", ATTEMPT_TIMEOUT.as_secs());
        let mut changes = Changes::default();
        match outcome.with_context(late).flatten() {
            Ok(stored) => {
                state.record_certificate(Details::of_chain(stored.chain.as_bytes())?, now_ms());
                put_in(&mut changes, CERTIFICATE_ID, &stored)?;
                changes.remove(COLLECTION, ORDER_ID);
            }
            Err(error) => {
                state.schedule.error = describe(&error);
                state.schedule.retry_after_ms = retry_after_of(&error);
            }
        }
        state.is_requested = false;
        if !state.last_error().is_empty() {
            tracing::warn!(
                domains = state.domains.join(","),
                left_out = state.left_out().join(","),
                error = state.last_error(),
                next_attempt = %DateTime::from_millis(state.next_attempt_ms()),
                "failed to obtain a TLS certificate"
            );
        }
        changes.remove(COLLECTION, REQUEST_ID);
        put_in(&mut changes, SCHEDULE_ID, &state.schedule)?;
        self.records.commit(changes).await
    }

    /// Finishes the stored order, or orders all names and then fewer. Records the names that fail in `state`.
    async fn obtain(&self, state: &mut State) -> anyhow::Result<StoredCertificate> {
        let account = self.account().await.context("failed to use the account")?;
        if let Some(stored) = self.resume_order(&account, state).await? {
            return Ok(stored);
        }
        let (mut names, mut failed) = (state.domains.clone(), FailedNames::default());
        loop {
            let mut error = match Box::pin(self.order(&account, state, &names)).await {
                Ok(stored) => return Ok(stored),
                Err(error) => error,
            };
            if let Some(more) = FailedNames::of(&error, &names) {
                failed.0.extend(more.0);
                state.schedule.failed_names = failed.0.keys().cloned().collect();
                error = failed.clone().into();
            }
            state.schedule.error = describe(&error);
            let must_wait = retry_after_of(&error).is_some() || self.stored_order(state).await?.is_some();
            // The failed names of an earlier attempt count too: an authority may refuse every order that has one.
            match state.fallback_names(now_ms()) {
                Some(fewer) if fewer.len() < names.len() && !must_wait => names = fewer,
                _ => return Err(error),
            }
        }
    }
}

fn describe(error: &anyhow::Error) -> String {
    let text = format!("{error:#}").replace(char::is_control, " ");
    match text.char_indices().nth(ERROR_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}
