//! The two system calls that have no safe form: a process in new namespaces, and the closing of what was left open.

#![allow(unsafe_code)]

use std::io;

use nix::sched::CloneFlags;
use nix::unistd::Pid;

/// Bytes of the child's stack. Only what it touches takes memory.
const STACK: usize = 1 << 20;

/// Forks into new namespaces; the child ends with what `child` returns.
pub(super) fn fork_into(namespaces: CloneFlags, child: impl FnMut() -> isize) -> io::Result<Pid> {
    // Locks that another thread holds would stay locked in the child for ever.
    if std::fs::read_dir("/proc/self/task")?.count() != 1 {
        return Err(io::Error::other("the launcher has multiple threads; call `inside` first in `main`"));
    }
    let mut stack = vec![0; STACK];
    // SAFETY: as after a fork, the child has its own copy of memory (there is no CLONE_VM), of `stack` too, which is far larger than
    // what it needs. This process has one thread, so that the copy is consistent.
    let pid = unsafe { nix::sched::clone(Box::new(child), &mut stack, namespaces, Some(libc::SIGCHLD)) };
    Ok(pid?)
}

/// Marks every open file but the standard ones, so that no program which is started later has it.
pub(super) fn close_on_exec() -> io::Result<()> {
    // SAFETY: it closes nothing, and takes numbers only. glibc has no wrapper for it before 2.34.
    let outcome = unsafe { libc::syscall(libc::SYS_close_range, 3, libc::c_uint::MAX, libc::CLOSE_RANGE_CLOEXEC) };
    if outcome == 0 {
        return Ok(());
    }
    // Before Linux 5.11.
    for entry in std::fs::read_dir("/proc/self/fd")? {
        let number = entry?.file_name().to_str().and_then(|fd| fd.parse().ok());
        if let Some(number) = number.filter(|number| *number > 2) {
            // SAFETY: as above. That the folder's own file is closed by then is an error that nobody needs to know.
            unsafe { libc::fcntl(number, libc::F_SETFD, libc::FD_CLOEXEC) };
        }
    }
    Ok(())
}
