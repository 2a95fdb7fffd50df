//! Frames between this process and a worker, over a socket: bytes of the payload (u32), type (u8), call (u32; 0 = none), payload.
//! Numbers are little-endian. `js/frames.js` is the other end.
//!
//! Nothing that arrives is trusted: the function can write frames too.

use std::io::{ErrorKind, IoSlice};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use serde::Deserialize;
use tokio::io::AsyncReadExt;
use yunbase_base::failure_kind::LoadFault;

use crate::call::Level;
use crate::runner::{Holder, Timers};
use crate::sandbox::{Reader, Stream, Writer};

const HEADER: usize = 9;
/// What one read takes, and what is kept for it.
const READ_BYTES: usize = 64 << 10;
/// Payloads from this size on are taken out of the buffer instead of copied.
const LARGE: usize = 16 << 10;
/// Characters of a reason that the node keeps.
const CLAUSE_MAX: usize = 300;

/// What the host asks of a worker.
#[derive(Debug, Clone, Copy)]
#[repr(u8)]
pub(super) enum Request {
    Start = 1,
    Assign = 2,
    Invoke = 3,
    End = 4,
    /// Asks for [`Message::Drained`].
    Drain = 5,
    /// Answers [`Message::Action`], with the response body.
    Reply = 6,
    /// Answers it: nothing has happened, and the action is to be sent over HTTP.
    Declined = 7,
    /// Answers it: the response is lost.
    Lost = 8,
    /// Compiled code for the next `Start` or `Assign`.
    Compiled = 9,
    /// Like `Reply`, for an action that may have changed something.
    ReplyAfterEffect = 10,
    /// The call has this many more milliseconds (u32), and so have its requests.
    Extend = 11,
    /// Makes it a shared worker. The following requests are for those.
    Share = 48,
    /// Describes the version with the frame's number.
    Define = 49,
    /// Like `Invoke`, after the number of a version (u32). With nothing else, the version is only loaded.
    Call = 50,
    /// The call has timed out: its instance ends.
    Discard = 51,
    /// The version with the frame's number is retired.
    Forget = 52,
    Ping = 53,
}

/// What a worker says.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Message {
    Ready,
    Loaded,
    NotLoaded(String, Option<LoadFault>),
    /// `is_settled`: the call has left no work behind.
    Result {
        json: Bytes,
        is_settled: bool,
    },
    BadResult(String),
    Threw(Thrown),
    /// The worker is not to be used again, as after an uncaught exception. A shared worker adds what a function has done to it.
    Spoiled(String),
    /// The process has nothing left to do.
    Drained,
    /// A request to the cluster: a line with its id, a line with its authorization, and its body. The frame has the request's number.
    Action(Bytes),
    /// Its calls wait for something other than a reply.
    Waiting,
    /// The compiled code of the modules that it has loaded.
    Compiled(Bytes),
    /// Bytes of output that the worker has left out.
    Cut(u64),
    Line(Level, Bytes),
    /// See `Ended::has_undefined_condition`.
    UndefinedCondition,
    Hold(HoldMessage),
    Shared(SharedMessage),
}

/// What a worker says about work that a call did not await.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HoldMessage {
    /// The call keeps its instance after its result. With a time, it only waits for a timer that is due after that time.
    Held(Holder, Option<Duration>),
    Released,
    /// A finding about the version; in a shared worker, that with the frame's number.
    Timers(Timers),
}

/// What only a shared worker says.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SharedMessage {
    /// The call begins, once this frame is in the socket.
    Begun,
    /// It evaluates the modules of the version with the frame's number.
    Loading,
    Pong,
    /// The call has not begun and never will.
    Refused,
    /// The version with the frame's number needs processes of its own, for this reason.
    Alone(String),
    /// Instances of the version with the frame's number are expensive.
    Limited,
    /// The call's instance has called `process.exit`.
    Exited(String),
    /// The call's instance was ended to free memory.
    OutOfMemory,
    /// Code of the version with the frame's number runs next. Any other number means that this is unknown.
    Running,
    /// Code of the version with the frame's number has run for long without a pause.
    LongTurn {
        cpu: Duration,
        elapsed: Duration,
    },
    /// Like `Alone`, for something that has affected other functions.
    Harmful(String),
}

#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Thrown {
    pub(super) message: String,
    pub(super) stack: String,
}

/// Why nothing more comes.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Closed {
    /// The other end is closed. `is_unread`: it had not read all that was sent to it.
    Gone { is_unread: bool },
    /// It sent what is not a frame.
    Garbled,
}

#[derive(Debug)]
pub(super) struct Channel {
    reader: Box<dyn Reader>,
    writer: Writer,
    incoming: BytesMut,
    /// What the socket had no room for.
    outgoing: BytesMut,
    payload_max: usize,
}

impl Channel {
    pub(super) fn new(socket: impl Into<Stream>, payload_max: usize) -> Self {
        let Stream { reader, writer } = socket.into();
        Self { reader, writer, incoming: BytesMut::with_capacity(READ_BYTES), outgoing: BytesMut::new(), payload_max }
    }

    /// Sends a frame whose payload is `head` and `tail`. What does not fit now is sent by [`Channel::advance`].
    pub(super) fn send(&mut self, request: Request, call: u32, head: &[u8], tail: &[u8]) {
        let bytes = u32::try_from(head.len() + tail.len()).unwrap_or(u32::MAX);
        self.outgoing.extend_from_slice(&bytes.to_le_bytes());
        self.outgoing.extend_from_slice(&[request as u8]);
        self.outgoing.extend_from_slice(&call.to_le_bytes());
        self.outgoing.extend_from_slice(head);
        let slices = [IoSlice::new(&self.outgoing), IoSlice::new(tail)];
        // An error shows when reading: that is where the end is noticed.
        let written = self.writer.try_write(&slices).unwrap_or(0);
        let of_tail = written.saturating_sub(self.outgoing.len());
        self.outgoing.advance(written - of_tail);
        self.outgoing.extend_from_slice(tail.get(of_tail..).unwrap_or_default());
    }

    /// Bytes that the socket has had no room for.
    pub(super) fn unsent(&self) -> usize {
        self.outgoing.len()
    }

    /// The next message and its call, or `None` after reading or writing a part of one. Loses nothing when it is dropped.
    pub(super) async fn advance(&mut self) -> Result<Option<(u32, Message)>, Closed> {
        if let Some(message) = self.parse()? {
            return Ok(Some(message));
        }
        tokio::select! {
            read = self.reader.read_buf(&mut self.incoming) => match read {
                Ok(0) => Err(Closed::Gone { is_unread: !self.outgoing.is_empty() }),
                Ok(_) => self.parse(),
                Err(error) => {
                    // Windows resets the connections of every process that ends, whatever it has read.
                    let is_unread = cfg!(unix) && error.kind() == ErrorKind::ConnectionReset;
                    Err(Closed::Gone { is_unread: is_unread || !self.outgoing.is_empty() })
                }
            },
            _ = self.writer.writable(), if !self.outgoing.is_empty() => {
                let written = self.writer.try_write(&[IoSlice::new(&self.outgoing)]);
                match written {
                    Ok(written) => self.outgoing.advance(written),
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                    Err(_) => return Err(Closed::Gone { is_unread: true }),
                }
                if self.outgoing.is_empty() {
                    // Releases the memory of a large frame.
                    self.outgoing = BytesMut::new();
                }
                Ok(None)
            }
        }
    }

    /// The next message that a process has sent before it ended.
    pub(super) async fn remaining(&mut self) -> Option<(u32, Message)> {
        loop {
            if let Some(message) = self.parse().ok()? {
                return Some(message);
            }
            if self.reader.read_buf(&mut self.incoming).await.ok()? == 0 {
                return None;
            }
        }
    }

    fn parse(&mut self) -> Result<Option<(u32, Message)>, Closed> {
        let Some((&[a, b, c, d, kind, e, f, g, h], rest)) = self.incoming.split_first_chunk() else {
            self.incoming.reserve(READ_BYTES);
            return Ok(None);
        };
        let length = u32::from_le_bytes([a, b, c, d]) as usize;
        if length > self.payload_max {
            return Err(Closed::Garbled);
        }
        let Some(payload) = rest.get(..length) else {
            self.incoming.reserve((HEADER + length - self.incoming.len()).max(READ_BYTES));
            return Ok(None);
        };
        let payload = if length < LARGE {
            let payload = Bytes::copy_from_slice(payload);
            self.incoming.advance(HEADER + length);
            payload
        } else {
            self.incoming.advance(HEADER);
            self.incoming.split_to(length).freeze()
        };
        let call = u32::from_le_bytes([e, f, g, h]);
        Ok(Some((call, message(kind, payload)?)))
    }
}

fn message(kind: u8, payload: Bytes) -> Result<Message, Closed> {
    let text = |payload: &[u8]| String::from_utf8_lossy(payload).into_owned();
    let clause = |payload: &[u8]| text(payload).chars().take(CLAUSE_MAX).collect::<String>();
    let millis = |text: &str| match text.parse::<u32>() {
        Ok(millis) => Ok(Duration::from_millis(millis.into())),
        Err(_) => Err(Closed::Garbled),
    };
    Ok(match kind {
        16 => Message::Ready,
        17 => Message::Loaded,
        18 => {
            let lines = text(&payload);
            let (fault, why) = lines.split_once('\n').ok_or(Closed::Garbled)?;
            Message::NotLoaded(why.to_owned(), serde_json::from_str(fault).ok())
        }
        19 | 25 => Message::Result { json: payload, is_settled: kind == 25 },
        20 => Message::BadResult(text(&payload)),
        21 => Message::Threw(serde_json::from_slice(&payload).map_err(|_| Closed::Garbled)?),
        22 => Message::Spoiled(clause(&payload)),
        23 => Message::Cut(text(&payload).parse().map_err(|_| Closed::Garbled)?),
        24 => Message::Drained,
        26 => Message::Action(payload),
        27 => Message::Waiting,
        28 => Message::Compiled(payload),
        29 if payload.is_empty() => Message::Hold(HoldMessage::Held(Holder::Work, None)),
        29 if payload == "connection" => Message::Hold(HoldMessage::Held(Holder::Connection, None)),
        29 => Message::Hold(HoldMessage::Held(Holder::Work, Some(millis(&text(&payload))?))),
        30 => Message::Hold(HoldMessage::Released),
        31 => Message::Hold(HoldMessage::Timers(serde_json::from_slice(&payload).map_err(|_| Closed::Garbled)?)),
        32 => Message::Line(Level::Debug, payload),
        33 => Message::Line(Level::Info, payload),
        34 => Message::Line(Level::Warn, payload),
        35 => Message::Line(Level::Error, payload),
        36 => Message::UndefinedCondition,
        64 => Message::Shared(SharedMessage::Begun),
        65 => Message::Shared(SharedMessage::Loading),
        66 => Message::Shared(SharedMessage::Pong),
        67 => Message::Shared(SharedMessage::Refused),
        68 => Message::Shared(SharedMessage::Alone(clause(&payload))),
        69 => Message::Shared(SharedMessage::Limited),
        70 => Message::Shared(SharedMessage::Exited(clause(&payload))),
        71 => Message::Shared(SharedMessage::OutOfMemory),
        72 => Message::Shared(SharedMessage::Running),
        73 => {
            let times = text(&payload);
            let (cpu, elapsed) = times.split_once(' ').ok_or(Closed::Garbled)?;
            let (cpu, elapsed) = (millis(cpu)?, millis(elapsed)?);
            Message::Shared(SharedMessage::LongTurn { cpu, elapsed })
        }
        74 => Message::Shared(SharedMessage::Harmful(clause(&payload))),
        _ => return Err(Closed::Garbled),
    })
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::UnixStream;

    use super::*;

    impl Channel {
        async fn receive(&mut self) -> Result<(u32, Message), Closed> {
            loop {
                if let Some(message) = self.advance().await? {
                    return Ok(message);
                }
            }
        }
    }

    fn frame(kind: u8, call: u32, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).unwrap();
        let header = [&length.to_le_bytes()[..], &[kind], &call.to_le_bytes()].concat();
        [header, payload.to_vec()].concat()
    }

    #[tokio::test]
    async fn frames_arrive_whole_however_they_are_cut() {
        let (ours, mut theirs) = UnixStream::pair().unwrap();
        let mut channel = Channel::new(ours, 1 << 20);
        let large = vec![b'7'; 300_000];
        let bytes = [frame(33, 7, b"hello"), frame(19, 8, &large), frame(22, 0, b"")].concat();
        tokio::spawn(async move {
            for part in bytes.chunks(7_001) {
                theirs.write_all(part).await.unwrap();
            }
        });
        let line = Message::Line(Level::Info, Bytes::from_static(b"hello"));
        assert_eq!(channel.receive().await, Ok((7, line)));
        assert_eq!(channel.receive().await, Ok((8, Message::Result { json: large.into(), is_settled: false })));
        assert_eq!(channel.receive().await, Ok((0, Message::Spoiled(String::new()))));
        assert_eq!(channel.receive().await, Err(Closed::Gone { is_unread: false }));
    }

    #[tokio::test]
    async fn a_frame_that_announces_too_much_is_refused_before_it_takes_memory() {
        let (ours, mut theirs) = UnixStream::pair().unwrap();
        let mut channel = Channel::new(ours, 1000);
        let huge = [0xff, 0xff, 0xff, 0x7f, 19, 1, 0, 0, 0];
        theirs.write_all(&huge).await.unwrap();
        assert_eq!(channel.receive().await, Err(Closed::Garbled));
        assert!(channel.incoming.capacity() <= 2 * READ_BYTES);
    }

    #[tokio::test]
    async fn what_nobody_has_read_is_told_from_what_somebody_has() {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let mut channel = Channel::new(ours, 1000);
        channel.send(Request::Invoke, 1, b"{}", b"{}");
        drop(theirs);
        assert_eq!(channel.receive().await, Err(Closed::Gone { is_unread: true }));
    }
}
