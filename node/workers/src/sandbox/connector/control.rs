//! Orders sockets from the first process in a worker's own network.

use std::io;

use tokio::net::{TcpSocket, UnixStream};

use crate::sandbox::locked::{hear, into_tokio};
use crate::sandbox::wire::{Inbox, Order, Said, send};
use crate::sandbox::{Inner, Sandbox};

#[derive(Debug)]
pub(super) struct Control {
    stream: UnixStream,
    inbox: Inbox,
    /// A socket is on its way for a caller that has stopped waiting.
    is_ordered: bool,
}

impl Control {
    /// `None` if the worker shares the machine's network.
    pub(super) fn of(sandbox: &Sandbox) -> io::Result<Option<Self>> {
        let control = match &sandbox.inner {
            Inner::Locked(locked) => locked.control(),
            Inner::Open(_) => None,
        };
        let Some(control) = control else {
            return Ok(None);
        };
        Ok(Some(Self {
            stream: into_tokio(control.try_clone_to_owned()?.into())?,
            inbox: Inbox::default(),
            is_ordered: false,
        }))
    }

    pub(super) async fn socket(&mut self) -> io::Result<TcpSocket> {
        if !std::mem::replace(&mut self.is_ordered, true) {
            send(&self.stream, &Order::Socket, &[])?;
        }
        let said = hear(&self.stream, &mut self.inbox).await;
        self.is_ordered = false;
        match said.map_err(io::Error::other)? {
            Said::Socket => Ok(TcpSocket::from_std_stream(self.inbox.take_file()?.into())),
            said => Err(io::Error::other(format!("the sandbox replied {said:?}"))),
        }
    }
}
