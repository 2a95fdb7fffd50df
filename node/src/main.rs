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
    if std::env::args_os().nth(1).is_some_and(|argument| argument == yunbase_functions::SANDBOX_COMMAND) {
        return yunbase_workers::sandbox::inside();
    }
    #[cfg(target_os = "linux")]
    yunbase_workers::host::declare_launcher();
    run()
}

#[cfg(not(windows))]
fn run() -> ExitCode {
    yunbase::run().into()
}

/// The main thread has a stack of only 1 MiB on Windows, so the command gets a thread with the 8 MiB of other systems.
#[cfg(windows)]
fn run() -> ExitCode {
    let thread = std::thread::Builder::new().name("main".to_owned());
    let run = || ExitCode::from(yunbase::run());
    match thread.stack_size(8 << 20).spawn(run) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(error) => {
            eprintln!("error: failed to start a thread: {error}");
            ExitCode::FAILURE
        }
    }
}
