//! What keeps two attempts of a call apart below feature level 6, where writes have no fence and records no mark. Delete this module, the
//! peer service `FirstAttempts` and the optional stamp of an attempt when rolling upgrades from 0.6.0 end.
//!
//! A later attempt waits on every node until the first has ended (`first_attempts`). A node takes over a call by writing its record, so a
//! linearizable read of that record confirms an attempt. A confirmation lasts for [`CONFIRMED_FOR`], and the node that takes over waits
//! longer than that before it runs the function. A write that the old node had already sent cannot be recalled.

mod first_attempts;
mod peers;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use yunbase_base::call::Failure;
use yunbase_base::functions::call::FunctionCall;
use yunbase_base::functions::limits::BACKGROUND_CALL_TIME;
use yunbase_docdb_core::fence::LEVEL;

pub(crate) use self::first_attempts::FirstAttempt;
use self::first_attempts::FirstAttempts;
use crate::fences::CallFence;
use crate::peer_client::PeerClient;
use crate::runs::id_of;

/// Most calls end sooner, and so need only the read at their start.
pub(crate) const CONFIRMED_FOR: Duration = Duration::from_millis(500);
/// Leaves the old attempt's last write time to commit.
pub(crate) const TAKEOVER_WAIT: Duration = CONFIRMED_FOR.saturating_mul(2);

/// This node's part in the calls of a cluster below level 6.
#[derive(Default)]
pub(crate) struct Level5 {
    first_attempts: FirstAttempts,
    has_applied: AtomicBool,
    /// When a call first found that the level had been raised.
    raised: OnceLock<Instant>,
}

impl Level5 {
    /// Whether an attempt without a fence can be running, which is so for a while after the level has been raised.
    pub(crate) fn applies(&self, level: u32) -> bool {
        if level < LEVEL {
            self.has_applied.store(true, Ordering::Relaxed);
            return true;
        }
        self.has_applied.load(Ordering::Relaxed)
            && self.raised.get_or_init(Instant::now).elapsed() < BACKGROUND_CALL_TIME
    }

    /// Notes a first attempt; `None` if this node has seen another attempt of the call.
    pub(crate) fn begin(&self, call: &FunctionCall) -> Option<FirstAttempt<'_>> {
        self.first_attempts.begin(key_of(call))
    }

    /// Waits until no reachable node runs the first attempt of `call`. Returns whether all nodes were reached.
    pub(crate) async fn await_first_attempt(&self, call: &FunctionCall, others: &PeerClient) -> bool {
        let key = key_of(call);
        futures::future::join(self.first_attempts.close(&key), peers::await_first_attempt(others, &key)).await.1
    }
}

fn key_of(call: &FunctionCall) -> String {
    format!("{}/{}", call.env, id_of(call))
}

/// When a read last found that an attempt still owns its call.
#[derive(Default)]
pub(crate) struct Confirmation(Mutex<Option<Instant>>);

impl Confirmation {
    pub(crate) fn note(&self, since: Instant) {
        let mut confirmed = self.0.lock();
        *confirmed = (*confirmed).max(Some(since));
    }

    /// Reads the record of `fence` unless that is recent, and fails if it names another attempt.
    pub(crate) async fn renew(&self, fence: &CallFence) -> Result<(), Failure> {
        // A slow read may have spanned a pause. If the next is slow too, the node is only busy.
        for _ in 0..2 {
            let is_recent = self.0.lock().is_some_and(|at| at.elapsed() < CONFIRMED_FOR);
            if is_recent {
                break;
            }
            let (since, own) = (Instant::now(), &fence.attempt);
            let record = Box::pin(fence.record(since)).await?;
            if record.is_some_and(|run| (run.node as u64, run.attempt) != (own.node, own.number)) {
                return Err(fence.supersede());
            }
            self.note(since);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_applies_until_the_calls_from_before_the_upgrade_have_ended() {
        let level5 = Level5::default();
        assert!(!level5.applies(6));
        assert!(level5.applies(5) && level5.applies(6));
        tokio::time::sleep(BACKGROUND_CALL_TIME).await;
        assert!(!level5.applies(6));
    }
}
