//! The settings of HTTP functions, whose code is a server instead of a handler of events.

/// The script that starts the server. As the handler of a function, it makes that an HTTP function.
pub const BOOTSTRAP: &str = "scf_bootstrap";
/// Seconds that a request may pass no byte, if the function sets no timeout. Common proxies have the same default.
pub const TIMEOUT_S: u32 = 60;
/// Open requests of one process, by default and at most. Each takes one of its 1,024 files, and may need another.
pub const CONCURRENCY: u32 = 500;
