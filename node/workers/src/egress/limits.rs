//! Every bound of the proxy, with its reason.

use std::time::Duration;

#[derive(Debug, Clone)]
pub(super) struct Limits {
    /// Connections of one worker at once. Each costs this process two sockets and some 50 KiB.
    pub(super) connections_max: usize,
    /// Further ones that wait for one of these to end; those behind them wait in the kernel.
    pub(super) waiting_max: usize,
    /// Longest that one waits: a burst passes, and a function that keeps its connections hears why there is none left.
    pub(super) wait_max: Duration,
    /// Names that are looked up at once. Each holds one of the threads that this process has for files too, and whoever owns a name
    /// can make its answer slow.
    pub(super) lookups_max: usize,
    /// From the request to a connection, with the lookup: what a person would wait.
    pub(super) connect_max: Duration,
    /// Addresses of one name that are tried.
    pub(super) addresses_max: usize,
    /// Addresses that are remembered with the name that the function resolved them from: the hosts of any ordinary function.
    pub(super) resolved_max: usize,
    /// A connection on which nothing moves is closed after this to twice this. Language models think for minutes.
    pub(super) idle_max: Duration,
    /// From the end of a request to the last byte of the next one's head.
    pub(super) head_max: Duration,
    /// Bytes of the head of a request or response; Node.js takes 16 KiB.
    pub(super) head_bytes_max: usize,
    /// Bytes that one connection may carry, both ways together: more than a function can hold, less than fills a disk or a bill.
    pub(super) bytes_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections_max: 64,
            waiting_max: 64,
            wait_max: Duration::from_secs(10),
            lookups_max: 4,
            connect_max: Duration::from_secs(10),
            addresses_max: 4,
            resolved_max: 256,
            idle_max: Duration::from_secs(300),
            head_max: Duration::from_secs(60),
            head_bytes_max: 32 << 10,
            bytes_max: 4 << 30,
        }
    }
}
