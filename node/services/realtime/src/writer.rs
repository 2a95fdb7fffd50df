//! Writes the queued messages of one socket, at the pace of its line.
//!
//! A client sees only whole messages, so it cannot tell a long one from a dead connection. It may therefore ask for long messages
//! in parts. The reader closes a dead connection, because its pings stop.

use std::pin::pin;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message};
use futures::{Sink, SinkExt as _};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::limits::Limits;
use crate::outbox::{Next, Outbox};

/// Arrives within the 15 s that the Mini Program client waits, on a line of 1 kB/s.
const PART_BYTES: usize = 8 << 10;
/// Begins every part except the last.
const MORE_PARTS: char = '+';
const LAST_PART: char = '.';
/// Enough for the largest result at 10 kB/s.
const SLOW_WRITE_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// A node's budget for messages that take longer than `write_timeout`, in bytes. They no longer count as queued.
pub(crate) fn slow_budget(limits: &Limits) -> Semaphore {
    Semaphore::new((limits.queued_bytes_max / 4).min(Semaphore::MAX_PERMITS))
}

pub(crate) struct Writer<'a, S> {
    pub(crate) sink: S,
    pub(crate) outbox: &'a Outbox,
    pub(crate) limits: &'a Limits,
    pub(crate) slow_budget: &'a Semaphore,
    pub(crate) in_parts: bool,
}

impl<S: Sink<Message> + Unpin> Writer<'_, S> {
    /// Returns when the outbox is closed or a write has failed.
    pub(crate) async fn run(mut self) {
        loop {
            match self.outbox.next().await {
                Next::Send(text) => {
                    if !self.send_in_time(text).await {
                        break;
                    }
                }
                Next::Close(code, reason) => {
                    let reason = reason.into();
                    let frame = Message::Close(Some(CloseFrame { code, reason }));
                    // This fails if the client closed first. Closing the sink then flushes the reply.
                    let _ = timeout(self.limits.write_timeout, self.sink.send(frame)).await;
                    break;
                }
            }
        }
        let _ = timeout(self.limits.close_timeout, self.sink.close()).await;
    }

    async fn send_in_time(&mut self, text: String) -> bool {
        let (limits, slow_budget) = (self.limits, self.slow_budget);
        let bytes = u32::try_from(text.len()).unwrap_or(u32::MAX);
        let mut sending = pin!(self.send(text));
        if let Ok(is_sent) = timeout(limits.write_timeout, &mut sending).await {
            return is_sent;
        }
        let Ok(_reserved) = slow_budget.try_acquire_many(bytes) else {
            return false;
        };
        timeout(SLOW_WRITE_TIMEOUT, sending).await.unwrap_or(false)
    }

    /// Returns `false` if the connection has failed.
    async fn send(&mut self, text: String) -> bool {
        if !self.in_parts || text.len() <= PART_BYTES {
            return self.sink.send(Message::text(text)).await.is_ok();
        }
        let mut rest = text.as_str();
        while !rest.is_empty() && !self.outbox.is_closed() {
            let (part, after) = rest.split_at(rest.floor_char_boundary(PART_BYTES));
            let mark = match after {
                "" => LAST_PART,
                _ => MORE_PARTS,
            };
            let message = Message::text(format!("{mark}{part}"));
            if self.sink.feed(message).await.is_err() {
                return false;
            }
            rest = after;
        }
        self.sink.flush().await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::Arc;

    use super::*;

    /// Whether a message of 20,000 bytes is sent on a line that takes longer than `write_timeout` for each frame.
    async fn is_sent_slowly(in_parts: bool, budget_bytes: usize) -> bool {
        let limits = Arc::new(Limits { write_timeout: Duration::from_secs(1), ..Limits::default() });
        let line = futures::sink::unfold((), |(), _: Message| async {
            tokio::time::sleep(Duration::from_secs(20)).await;
            Ok::<(), Infallible>(())
        });
        let outbox = Outbox::new(limits.clone(), Arc::default(), Arc::default());
        let slow_budget = Semaphore::new(budget_bytes);
        let mut writer =
            Writer { sink: Box::pin(line), outbox: &outbox, limits: &limits, slow_budget: &slow_budget, in_parts };
        let is_sent = writer.send_in_time("x".repeat(20_000)).await;
        assert_eq!(slow_budget.available_permits(), budget_bytes);
        is_sent
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_write_completes_if_the_budget_has_room() {
        for in_parts in [false, true] {
            assert!(is_sent_slowly(in_parts, 20_000).await);
            assert!(!is_sent_slowly(in_parts, 19_999).await);
        }
    }
}
