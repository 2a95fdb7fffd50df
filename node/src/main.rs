//! The `yunbase` binary. All code is in the library, so that tests can use it.

#[cfg(target_os = "linux")]
mod allocator;

use std::process::ExitCode;

#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

fn main() -> ExitCode {
    // Before anything else: what locks a function in has to be alone in its process.
    #[cfg(target_os = "linux")]
    if std::env::args_os()
        .nth(1)
        .is_some_and(|argument| argument == yunbase::functions::SANDBOX_COMMAND)
    {
        return yunbase_functions::sandbox::inside();
    }
    yunbase::cli::run().into()
}
