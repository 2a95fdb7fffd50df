//! When to order a certificate, and when to settle for fewer names. Nothing here reads a clock or does I/O.

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use super::State;
use crate::Details;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Renewal begins with a third of the lifetime left, as Let's Encrypt recommends, unless the authority suggests a time.
const RENEWAL_DIVISOR: i64 = 3;
/// A later suggestion would leave too little time for failures.
const LATEST_RENEWAL_DIVISOR: i64 = 4;
/// With this part of the lifetime left, names that fail validation are dropped to save the others.
const DEADLINE_DIVISOR: i64 = 5;

/// The pause after a failure grows fourfold from here, so that an hour has at most the five failed validations that Let's
/// Encrypt allows.
pub(super) const PAUSE_MS_MIN: i64 = 15_000;
const PAUSE_MS_MAX: i64 = DAY_MS;
/// No pause exceeds this part of the lifetime, so that a short-lived certificate gets eight attempts too.
const PAUSE_DIVISOR: i64 = 24;
/// The longest rate limit of Let's Encrypt.
pub(super) const RETRY_AFTER_MS_MAX: i64 = 7 * DAY_MS;
/// This many attempts span five minutes, so that a brief outage raises no alert.
const FAILURES_TO_REPORT: u32 = 4;

/// The limits of the time between two requests for renewal information.
const CHECK_MS_MIN: i64 = MINUTE_MS;
const CHECK_MS_MAX: i64 = 12 * HOUR_MS;
const CHECK_AFTER_FAILURE_MS: i64 = HOUR_MS;

/// The period in which the authority wants a certificate renewed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Window {
    pub(super) start_ms: i64,
    pub(super) end_ms: i64,
}

/// What is recorded about the renewal of one certificate.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Schedule {
    /// The serial number of the certificate; empty before the first.
    pub(super) serial: String,
    /// A hash of the configuration under which the attempts were made.
    pub(super) settings: String,
    pub(super) obtained_at_ms: i64,
    /// Consecutive certificates that were replaced soon after they were obtained.
    pub(super) early_renewals: u32,
    pub(super) attempted_at_ms: i64,
    /// Consecutive attempts that have not obtained all names, including one in progress.
    pub(super) failures: u32,
    pub(super) error: String,
    /// The names that failed their last validation.
    pub(super) failed_names: Vec<String>,
    pub(super) retry_after_ms: Option<i64>,
    pub(super) window: Option<Window>,
    /// The time that was chosen within `window`.
    pub(super) suggested_at_ms: Option<i64>,
    /// When to ask for renewal information.
    pub(super) check_at_ms: i64,
}

impl Schedule {
    /// Whether other settings or a clock that was far ahead produced this schedule.
    pub(super) fn is_void(&self, settings: &str, now_ms: i64) -> bool {
        self.settings != settings
            || self.attempted_at_ms > now_ms + HOUR_MS
            || self.check_at_ms > now_ms + RETRY_AFTER_MS_MAX + HOUR_MS
    }

    pub(super) fn keeps_failing(&self) -> bool {
        self.failures >= FAILURES_TO_REPORT && !self.error.is_empty()
    }

    /// Counts an attempt as failed until it succeeds, so that a crash does not skip the pause.
    pub(super) fn begin_attempt(&mut self, now_ms: i64) {
        self.attempted_at_ms = now_ms;
        self.failures = self.failures.saturating_add(1);
        self.retry_after_ms = None;
    }

    /// Records renewal information. `random`, from 0 to 1, chooses the time within a new window.
    pub(super) fn record_check(
        &mut self,
        window: Option<Window>,
        retry_after_ms: Option<i64>,
        random: f64,
        now_ms: i64,
    ) {
        if window != self.window {
            let choose = |Window { start_ms, end_ms }| start_ms + ((end_ms - start_ms) as f64 * random) as i64;
            (self.window, self.suggested_at_ms) = (window, window.map(choose));
        }
        let wanted_ms = retry_after_ms.unwrap_or(i64::MAX);
        self.check_at_ms = wanted_ms.clamp(now_ms + CHECK_MS_MIN, now_ms + CHECK_MS_MAX);
    }

    /// Keeps the previous window.
    pub(super) fn record_failed_check(&mut self, retry_after_ms: Option<i64>, now_ms: i64) {
        self.check_at_ms = (now_ms + CHECK_AFTER_FAILURE_MS).max(retry_after_ms.unwrap_or(0));
    }
}

impl State {
    /// When the next attempt is due. A time in the past means at once.
    pub fn next_attempt_ms(&self) -> i64 {
        let schedule = &self.schedule;
        if self.is_requested {
            return 0;
        }
        if schedule.failures == 0 {
            let is_complete = self.left_out().is_empty();
            return if is_complete { self.renewal_ms() } else { 0 };
        }
        let after_pause_ms = schedule.attempted_at_ms + self.pause_ms(schedule.failures);
        [self.renewal_ms(), self.deadline_ms()]
            .into_iter()
            .filter(|time| *time > schedule.attempted_at_ms)
            .fold(after_pause_ms, i64::min)
            .max(schedule.retry_after_ms.unwrap_or(0))
    }

    /// Whether to ask the authority for renewal information.
    pub(super) fn is_check_due(&self, now_ms: i64) -> bool {
        // RFC 9773 forbids asking about an expired certificate.
        let is_valid = |one: &Details| now_ms < one.validity.until_s * 1000;
        self.schedule.check_at_ms <= now_ms && self.renewable().is_some_and(is_valid)
    }

    /// The certificate, if the configured authority issued it.
    pub(super) fn renewable(&self) -> Option<&Details> {
        self.certificate.as_ref().filter(|_| self.is_same_authority)
    }

    /// The names to order in place of all, if a certificate without the failed names is better than the current one.
    pub(super) fn fallback_names(&self, now_ms: i64) -> Option<Vec<String>> {
        let failed = &self.schedule.failed_names;
        let mut names = self.domains.clone();
        names.retain(|name| !failed.contains(name));
        let is_better = self.certificate.as_ref().is_none_or(|current| {
            if failed.iter().any(|name| current.names.contains(name)) {
                return now_ms >= self.deadline_ms();
            }
            self.is_requested || now_ms >= self.renewal_ms() || !current.missing(&names).is_empty()
        });
        (is_better && !names.is_empty() && !failed.is_empty()).then_some(names)
    }

    /// Starts the schedule of a new certificate. The pause keeps growing while it lacks a name that has failed.
    pub(super) fn record_certificate(&mut self, certificate: Details, now_ms: i64) {
        let previous = std::mem::take(&mut self.schedule);
        let is_early = !self.is_requested && now_ms - previous.obtained_at_ms < 2 * self.pause_ms_max();
        self.schedule = Schedule {
            serial: certificate.serial.clone(),
            settings: previous.settings,
            obtained_at_ms: now_ms,
            attempted_at_ms: now_ms,
            early_renewals: if is_early { previous.early_renewals.saturating_add(1) } else { 0 },
            failed_names: certificate.missing(&previous.failed_names),
            ..Schedule::default()
        };
        if !self.schedule.failed_names.is_empty() {
            (self.schedule.failures, self.schedule.error) = (previous.failures, previous.error);
        }
        (self.certificate, self.is_same_authority) = (Some(certificate), true);
    }

    fn renewal_ms(&self) -> i64 {
        let Some(Details { validity, .. }) = self.renewable() else {
            return 0;
        };
        let due_ms = match self.schedule.suggested_at_ms {
            Some(time) => time.min(validity.time_with_left_ms(LATEST_RENEWAL_DIVISOR)),
            None => validity.time_with_left_ms(RENEWAL_DIVISOR),
        };
        // A wrong clock or a faulty authority can make every new certificate look due.
        due_ms.max(self.schedule.obtained_at_ms + self.pause_ms(self.schedule.early_renewals))
    }

    /// From when a name of the certificate may be dropped.
    fn deadline_ms(&self) -> i64 {
        let Some(Details { validity, .. }) = self.certificate else {
            return 0;
        };
        match self.schedule.window {
            // An early window announces a revocation.
            Some(window) if window.end_ms < validity.time_with_left_ms(RENEWAL_DIVISOR) => window.end_ms,
            _ => validity.time_with_left_ms(DEADLINE_DIVISOR),
        }
    }

    fn pause_ms(&self, attempts: u32) -> i64 {
        let grown = |steps| PAUSE_MS_MIN.saturating_mul(4_i64.saturating_pow(steps));
        attempts.checked_sub(1).map_or(0, grown).min(self.pause_ms_max())
    }

    fn pause_ms_max(&self) -> i64 {
        self.certificate
            .as_ref()
            .map_or(PAUSE_MS_MAX, |one| (one.validity.lifetime_ms() / PAUSE_DIVISOR).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX))
    }
}
