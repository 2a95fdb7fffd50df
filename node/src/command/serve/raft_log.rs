//! Drops the errors that openraft logs for each request that reaches a group after its orderly stop.
//!
//! Such requests are normal while a node stops or gives up a replica, and their callers receive the error. A group that
//! failed reports a storage error or a panic instead, which is logged.

use std::fmt::Debug;

use tracing::field::Field;
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

const TARGET: &str = "openraft::raft::raft_inner";
const HEARTBEAT_TARGET: &str = "openraft::core::heartbeat::worker";

pub(super) struct OrderlyStopFilter;

impl<S: Subscriber> Layer<S> for OrderlyStopFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        if ![TARGET, HEARTBEAT_TARGET].contains(&event.metadata().target()) {
            return true;
        }
        let mut message = String::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            if field.name() == "message" {
                message = format!("{value:?}");
            }
        });
        // These name no cause. If the group failed, another message does.
        let is_repetition =
            message.starts_with("failed to receive from RaftCore") || message.contains(" to RaftCore; when:");
        !is_repetition && !message.ends_with(" error: raft stopped")
    }
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::prelude::*;

    use super::{OrderlyStopFilter, TARGET};

    #[test]
    fn only_the_errors_of_an_orderly_stop_are_dropped() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let logger = tracing_subscriber::fmt().with_writer(log.reopen().unwrap());
        let _guard = logger.finish().with(OrderlyStopFilter).set_default();
        for (message, is_kept) in [
            ("failed to send RaftMsg: Vote, error: raft stopped", false),
            ("recv_msg: error: raft stopped", false),
            ("failed to receive from RaftCore: None", false),
            ("failed to send Progress to RaftCore; when:(send)", false),
            ("failed to send RaftMsg: Vote, error: panicked", true),
            ("recv_msg: response dropped without a reply", true),
        ] {
            tracing::error!(target: TARGET, "{message}");
            let logged = std::fs::read_to_string(log.path()).unwrap();
            assert_eq!(logged.contains(message), is_kept, "{message}");
        }
    }
}
