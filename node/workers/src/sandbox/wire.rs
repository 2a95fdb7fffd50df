//! What the host and the inside of a sandbox say to each other: lines of JSON over a Unix socket, some with open files.

use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
    recvmsg, sendmsg,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::bounds::MESSAGE_BYTES;

/// The first message to the inside, with the worker's standard input.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Setup {
    /// Whether the worker gets namespaces of its own.
    pub(super) namespaces: bool,
    pub(super) node: PathBuf,
    pub(super) scripts: PathBuf,
    pub(super) packages: PathBuf,
    pub(super) shared: Option<PathBuf>,
    /// Further folders that it may read, at their own paths.
    pub(super) interpreters: Vec<PathBuf>,
    /// The folder for its temporary files, where it has no namespaces.
    pub(super) tmp: Option<PathBuf>,
    /// The `cgroup.procs` of the control groups that it belongs to.
    pub(super) groups: Vec<PathBuf>,
    /// Most processes; `None` = this kernel would count those of others too.
    pub(super) processes: Option<u64>,
    /// Its nice value, where no control group weighs it.
    pub(super) nice: Option<i32>,
}

/// What the host asks of a running sandbox.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Order {
    /// Show the worker this package.
    Assign(PathBuf),
    /// In place of `Assign`: hide all packages, to be added one by one.
    Share,
    /// Show the worker this package at the place with this number. A failure does not end the sandbox.
    Add(PathBuf, usize),
    /// Send a new TCP socket of the worker's network.
    Socket,
}

/// What the inside says.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Said {
    /// There are namespaces; with a handle on their first process.
    Born,
    /// Node.js runs; with the two listeners and its `/tmp`, where there are namespaces.
    Ready(Found),
    /// The packages that were ordered are there, and no other.
    Assigned,
    /// With the socket that was ordered.
    Socket,
    /// It ends, for this reason.
    Failed(String),
    /// Like `Failed`; see `SandboxError::Filtered`.
    Filtered(String),
}

/// What the machine could not do for a worker that runs all the same.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Found {
    /// What is missing of Landlock.
    pub(super) landlock: Option<String>,
    /// Whether Landlock restricts access to files. It does so also where its later features are missing.
    pub(super) confines_files: bool,
    /// Why system calls are not filtered.
    pub(super) seccomp: Option<String>,
    /// Why there is no `/proc`.
    pub(super) proc: Option<String>,
}

/// Sends a message, and up to three open files with it.
pub(super) fn send(socket: impl AsFd, message: &impl Serialize, files: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(3))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !files.is_empty() && !control.push(SendAncillaryMessage::ScmRights(files)) {
        return Err(io::Error::other("too many files in one message"));
    }
    let sent = sendmsg(socket, &[IoSlice::new(&line)], &mut control, SendFlags::NOSIGNAL)?;
    if sent == line.len() { Ok(()) } else { Err(io::Error::other("the message was truncated")) }
}

/// Messages and files that have arrived.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    bytes: Vec<u8>,
    files: VecDeque<OwnedFd>,
}

impl Inbox {
    /// Reads once from the socket. An error of the kind `UnexpectedEof` = the other side is gone.
    pub(super) fn fill(&mut self, socket: impl AsFd) -> io::Result<()> {
        let mut bytes = [0; 4096];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(3))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let received = recvmsg(socket, &mut [IoSliceMut::new(&mut bytes)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
        for message in control.drain() {
            if let RecvAncillaryMessage::ScmRights(files) = message {
                self.files.extend(files);
            }
        }
        if received.bytes == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.bytes.extend(bytes.iter().take(received.bytes).copied());
        if self.bytes.len() > MESSAGE_BYTES {
            return Err(io::Error::other("a message is too long"));
        }
        Ok(())
    }

    /// The next message, if it is complete.
    pub(super) fn take<T: DeserializeOwned>(&mut self) -> io::Result<Option<T>> {
        let Some(end) = self.bytes.iter().position(|byte| *byte == b'\n') else {
            return Ok(None);
        };
        let line: Vec<u8> = self.bytes.drain(..=end).collect();
        Ok(Some(serde_json::from_slice(&line)?))
    }

    /// The next file that came with a message.
    pub(super) fn take_file(&mut self) -> io::Result<OwnedFd> {
        self.files.pop_front().ok_or_else(|| io::Error::other("an expected file descriptor is missing"))
    }

    /// Waits for the next message on a blocking socket.
    pub(super) fn receive<T: DeserializeOwned>(&mut self, socket: impl AsFd) -> io::Result<T> {
        loop {
            if let Some(message) = self.take()? {
                return Ok(message);
            }
            self.fill(socket.as_fd())?;
        }
    }
}
