//! A process group, with a shell in it that kills the group when a pipe from this process closes.
//!
//! A worker exits by itself when its channel closes, but not while it is in an endless loop, and its children would stay.

use std::io;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::{Child, Command};

#[derive(Debug)]
pub(crate) struct Family {
    group: Pid,
    /// Holds the pipe.
    _shell: Option<Child>,
}

impl Family {
    pub(crate) fn spawn(command: &mut Command) -> io::Result<(Child, Self)> {
        let child = command.process_group(0).spawn()?;
        let group = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let group = group.ok_or_else(|| io::Error::other("the process has no id"))?;
        let shell = Command::new("/bin/sh")
            .args(["-c", "read -r line; kill -s KILL 0"])
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(group.as_raw_nonzero().get())
            .spawn();
        // A container may have no shell.
        let shell = shell.inspect_err(|error| tracing::debug!(%error, "cannot watch a worker's process group"));
        Ok((child, Self { group, _shell: shell.ok() }))
    }
}

impl Drop for Family {
    fn drop(&mut self) {
        // The group may have ended already.
        let _ = kill_process_group(self.group, Signal::KILL);
    }
}
