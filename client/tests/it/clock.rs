//! A virtual clock for tests that use sockets.

use std::time::Duration;

const TICK: Duration = Duration::from_millis(1);
/// Enough for several round trips between tasks of one thread.
const TURNS_PER_TICK: usize = 100;

/// Advances the paused clock by turns of the runtime, so that a slow machine passes no deadline. Left alone, Tokio would jump to
/// the next timer while a response is still in a socket.
pub(crate) fn start() {
    tokio::spawn(async {
        loop {
            for _ in 0..TURNS_PER_TICK {
                tokio::task::yield_now().await;
            }
            // The pause before a reconnection is in real time, which must not fall behind.
            std::thread::sleep(TICK);
            tokio::time::advance(TICK).await;
        }
    });
}
