//! Runs work on large buffers without blocking other requests.
//!
//! The request runtime has few threads, and writing a large response occupies one for many times the duration of a
//! whole small request. Meanwhile, the runtime moves that thread's other tasks to another thread.

use tokio::runtime::{Handle, RuntimeFlavor};

/// From here on bytes are work for aside; writing them as JSON takes about a millisecond.
const BYTES_MIN: usize = 64 << 10;

/// Does `work` on so many bytes.
pub fn aside<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    let has_other_threads = || Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread;
    if bytes >= BYTES_MIN && has_other_threads() { tokio::task::block_in_place(work) } else { work() }
}
