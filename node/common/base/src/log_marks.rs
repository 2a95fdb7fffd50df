//! The beginnings of the log lines that `yunbase dev` looks for in the logs of its nodes. Writer and reader both take them from here.

/// A verification code that no sender delivers.
pub const VERIFICATION_CODE: &str = "verification code for ";
/// A port that the node cannot open.
pub const LISTEN_FAILED: &str = "failed to listen";
