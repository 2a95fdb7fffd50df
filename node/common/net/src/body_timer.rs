//! Timeouts of a streamed request body: one for the wait between two pieces, and one for the whole body.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::{Instant, Sleep};

/// The timeout that has expired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expired {
    /// The next piece did not arrive in time.
    Idle,
    /// The whole body took too long.
    Total,
}

/// Times one body. The idle timeout runs only while the reader waits, so a slow reader is not blamed on the client.
pub struct BodyTimer {
    idle: Duration,
    deadline: Instant,
    /// Created on the first wait: most bodies are empty or already buffered.
    sleep: Option<Pin<Box<Sleep>>>,
    is_waiting: bool,
}

impl BodyTimer {
    /// Starts timing a body.
    pub fn start(idle: Duration, total: Duration) -> Self {
        Self { idle, deadline: Instant::now() + total, sleep: None, is_waiting: false }
    }

    /// Records that a piece has arrived. Fails if the time for the whole body is over.
    pub fn piece_arrived(&mut self) -> Result<(), Expired> {
        self.is_waiting = false;
        if Instant::now() >= self.deadline {
            return Err(Expired::Total);
        }
        Ok(())
    }

    /// Waits for either timeout. Call it whenever the body has no piece ready.
    pub fn poll_expired(&mut self, cx: &mut Context<'_>) -> Poll<Expired> {
        let end = self.deadline.min(Instant::now() + self.idle);
        let sleep = self.sleep.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(end)));
        if !std::mem::replace(&mut self.is_waiting, true) {
            sleep.as_mut().reset(end);
        }
        sleep.as_mut().poll(cx).map(|()| if Instant::now() >= self.deadline { Expired::Total } else { Expired::Idle })
    }
}
