//! The runtime on which a node serves requests.

use std::io;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use yunbase_base::threads;

/// Threads for blocking work take tasks in turn, so with Tokio's 10 s, a few tasks a second keep every thread of a past burst alive.
/// The allocator holds about 3 MiB for each of them: blocks that other threads free stay with the thread that allocated them.
const BLOCKING_THREAD_IDLE_MAX: Duration = Duration::from_millis(100);

pub(super) fn build() -> io::Result<Runtime> {
    Builder::new_multi_thread()
        .thread_name("yunbase")
        .worker_threads(threads::doors())
        .thread_keep_alive(BLOCKING_THREAD_IDLE_MAX)
        .enable_all()
        .build()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::{Arc, Barrier};

    use super::*;

    thread_local!(static HELD: Cell<Option<Arc<Barrier>>> = const { Cell::new(None) });

    #[test]
    fn the_threads_of_a_burst_end_under_light_load() {
        let (runtime, burst) = (build().unwrap(), Arc::new(Barrier::new(64)));
        for _ in 0..64 {
            let burst = burst.clone();
            runtime.spawn_blocking(move || {
                burst.wait();
                HELD.set(Some(burst));
            });
        }
        let have_ended = (0..1200).any(|_| {
            runtime.spawn_blocking(|| ());
            std::thread::sleep(Duration::from_millis(50));
            Arc::strong_count(&burst) <= 8
        });
        assert!(have_ended, "{} remain", Arc::strong_count(&burst) - 1);
    }
}
