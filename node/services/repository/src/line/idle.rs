//! Decides whether a node's uplink is idle, from the bytes that the node sends for anything but backups.

use std::time::Duration;

use tokio::time::Instant;
use yunbase_base::traffic::Kind;

/// Heartbeats, health checks and an occasional call stay below this many bytes in a window. A picture does not.
const IDLE_BYTES_MAX: u64 = 16 << 10;
const WINDOW: Duration = Duration::from_secs(1);
/// A user who has loaded one page is likely to load another within this time.
const IDLE_AFTER: Duration = Duration::from_secs(60);

pub(super) struct IdleDetector {
    window_began: Instant,
    bytes_before_window: u64,
    busy_until: Instant,
}

impl IdleDetector {
    pub(super) fn new() -> Self {
        Self { window_began: Instant::now(), bytes_before_window: 0, busy_until: Instant::now() + IDLE_AFTER }
    }

    /// Takes a sample. It is cheap enough for every slice, so an upload gives way at once.
    pub(super) fn is_idle(&mut self) -> bool {
        let others = Kind::ALL.into_iter().filter(|kind| *kind != Kind::Backup);
        let (bytes, now): (u64, _) = (others.map(Kind::sent).sum(), Instant::now());
        if bytes - self.bytes_before_window > IDLE_BYTES_MAX {
            self.busy_until = now + IDLE_AFTER;
        }
        if now >= self.window_began + WINDOW {
            (self.window_began, self.bytes_before_window) = (now, bytes);
        }
        now >= self.busy_until
    }
}
