//! Limits how often one message is logged, so that neither a stranger's requests nor an outage can fill the disk.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tracing::callsite::Identifier;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

const PERIOD: Duration = Duration::from_secs(60);
/// At 250 bytes a line, one message then takes at most 220 MB a day.
const LINES_MAX: u64 = 600;

/// The module and the lines in this period of each logging statement, of which the program has a fixed number.
type Counts = HashMap<Identifier, (&'static str, u64)>;

#[derive(Clone, Default)]
pub(super) struct RepeatedLines(Arc<Mutex<Counts>>);

impl RepeatedLines {
    /// Begins a new period every minute.
    pub(super) async fn run(self) {
        loop {
            tokio::time::sleep(PERIOD).await;
            self.end_period();
        }
    }

    /// Logs how many lines were omitted.
    pub(super) fn end_period(&self) {
        let counts = std::mem::take(&mut *self.counts());
        for (module, count) in counts.into_values() {
            if count > LINES_MAX {
                let omitted = count - LINES_MAX;
                tracing::warn!(module, omitted, "omitted repeated log lines");
            }
        }
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: Subscriber> Layer<S> for RepeatedLines {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let statement = event.metadata();
        if matches!(*statement.level(), Level::DEBUG | Level::TRACE) {
            return true;
        }
        let mut counts = self.counts();
        let entry = counts.entry(statement.callsite());
        let (_, count) = entry.or_insert((statement.target(), 0));
        *count += 1;
        *count <= LINES_MAX
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::prelude::*;

    use super::*;

    #[test]
    fn a_flood_of_one_message_is_counted_and_hides_no_other() {
        let (log, lines) = (tempfile::NamedTempFile::new().unwrap(), RepeatedLines::default());
        let logger = tracing_subscriber::fmt().with_writer(log.reopen().unwrap());
        let logger = logger.with_ansi(false).with_max_level(Level::DEBUG);
        let _guard = logger.finish().with(lines.clone()).set_default();
        for _ in 0..2 {
            for _ in 0..1000 {
                tracing::info!("frequent");
                tracing::debug!("detail");
            }
            tracing::info!("rare");
            lines.end_period();
        }
        let logged = std::fs::read_to_string(log.path()).unwrap();
        let counts = ["frequent", "detail", "rare", "omitted=400"].map(|text| logged.matches(text).count());
        assert_eq!(counts, [1200, 2000, 2, 2]);
    }
}
