//! A launcher of workers for the tests of this crate. The node's own binary does the same in a hidden command.

use std::process::ExitCode;

#[cfg(target_os = "linux")]
fn main() -> ExitCode {
    yunbase_workers::sandbox::inside()
}

#[cfg(not(target_os = "linux"))]
fn main() -> ExitCode {
    ExitCode::FAILURE
}
