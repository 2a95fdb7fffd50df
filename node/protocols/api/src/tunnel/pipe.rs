//! The node's end of one tunnel: a byte stream that is written and read at offsets.
//!
//! A step may be repeated or cancelled at any point. Each byte is still written once, and kept until it is acknowledged.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, ReadHalf, WriteHalf};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, sleep_until, timeout};
use yunbase_protocol::tunnel::{BODY_BYTES_MAX, GATHER_WAIT, RECEIVE_WAIT};

/// A tunnel ends when it has had no step for this long.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// The same before its first step, and after the client has hung up, as a command does when it exits. It is longer
/// than [`RECEIVE_WAIT`], because the client may have repeated the step.
const ABANDONED_MAX: Duration = Duration::from_secs(20);
/// A tunnel needs no credentials, so it owns only three such blocks: one for each direction, and one that awaits its
/// acknowledgement. The further blocks of a large response are borrowed from a pool.
pub(super) const BLOCK_BYTES: usize = 16 << 10;

/// A stream, and the positions of the client in it. A step returns `None` if it has ended or the offset is impossible.
pub(super) struct Pipe {
    input: Mutex<Input>,
    output: Mutex<Output>,
    expires: watch::Sender<Instant>,
}

struct Input {
    writer: WriteHalf<DuplexStream>,
    offset: u64,
}

struct Output {
    reader: ReadHalf<DuplexStream>,
    /// Where `unacknowledged` begins.
    offset: u64,
    unacknowledged: Vec<u8>,
    pool: Arc<Semaphore>,
    borrowed: Vec<OwnedSemaphorePermit>,
}

/// Sets the time that the tunnel has left when a step ends or is cancelled.
struct Lease<'a>(&'a Pipe, Duration);

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        self.0.expire_in(self.1);
    }
}

impl Pipe {
    /// Returns the pipe, and the end that the server reads and writes. `pool` has a permit for each block.
    pub(super) fn new(pool: Arc<Semaphore>) -> (Self, DuplexStream) {
        let (near, far) = tokio::io::duplex(BLOCK_BYTES);
        let (reader, writer) = tokio::io::split(near);
        let pipe = Self {
            input: Mutex::new(Input { writer, offset: 0 }),
            output: Mutex::new(Output { reader, offset: 0, unacknowledged: Vec::new(), pool, borrowed: Vec::new() }),
            expires: watch::Sender::new(Instant::now() + ABANDONED_MAX),
        };
        (pipe, far)
    }

    pub(super) fn expire_in(&self, left: Duration) {
        self.expires.send_replace(Instant::now() + left);
    }

    /// Returns once the tunnel has expired.
    pub(super) async fn expired(&self) {
        let mut expires = self.expires.subscribe();
        loop {
            let deadline = *expires.borrow_and_update();
            tokio::select! {
                () = sleep_until(deadline) => return,
                _ = expires.changed() => {}
            }
        }
    }

    /// Writes the part of `bytes` that has not been written yet.
    pub(super) async fn send(&self, offset: u64, bytes: &[u8]) -> Option<()> {
        self.expire_in(IDLE_MAX);
        let mut input = self.input.lock().await;
        let known = usize::try_from(input.offset.checked_sub(offset)?).ok()?;
        let mut rest = bytes.get(known..).unwrap_or_default();
        while !rest.is_empty() {
            let written = input.writer.write(rest).await.ok()?;
            input.offset += written as u64;
            rest = &rest[written..];
        }
        Some(())
    }

    /// Returns the bytes from `offset` on, or none if there are none in time.
    pub(super) async fn receive(&self, offset: u64) -> Option<Bytes> {
        self.expire_in(IDLE_MAX);
        let mut lease = Lease(self, ABANDONED_MAX);
        let received = self.output.lock().await.read(offset).await;
        lease.1 = IDLE_MAX;
        drop(lease);
        received
    }
}

impl Output {
    async fn read(&mut self, offset: u64) -> Option<Bytes> {
        let acknowledged = usize::try_from(offset.checked_sub(self.offset)?).ok()?;
        self.unacknowledged = self.unacknowledged.get(acknowledged..)?.to_vec();
        self.offset = offset;
        if self.unacknowledged.is_empty() {
            self.borrowed.clear();
            if let Ok(first) = timeout(RECEIVE_WAIT, self.reader.read_u8()).await {
                self.unacknowledged.push(first.ok()?);
                self.gather().await;
            }
        }
        Some(Bytes::copy_from_slice(&self.unacknowledged))
    }

    /// Reads blocks until the server pauses, the body is full or the pool is empty.
    async fn gather(&mut self) {
        loop {
            let end = (self.borrowed.len() + 1) * BLOCK_BYTES;
            let mut block = (&mut self.reader).take((end - self.unacknowledged.len()) as u64);
            let fill = async { while let Ok(1..) = block.read_buf(&mut self.unacknowledged).await {} };
            let _ = timeout(GATHER_WAIT, fill).await;
            if self.unacknowledged.len() < end || end == BODY_BYTES_MAX {
                break;
            }
            match self.pool.clone().try_acquire_owned() {
                Ok(permit) => self.borrowed.push(permit),
                Err(_) => break,
            }
        }
        self.unacknowledged.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn repeated_steps_neither_duplicate_nor_lose_bytes() {
        let (pipe, mut server) = Pipe::new(Arc::new(Semaphore::new(0)));
        for (offset, text) in [(0, "abc"), (0, "abc"), (0, "a"), (2, "cde")] {
            assert_eq!(pipe.send(offset, text.as_bytes()).await, Some(()));
        }
        assert_eq!(pipe.send(6, b"gap").await, None);
        let mut read = [0; 16];
        let length = server.read(&mut read).await.unwrap();
        assert_eq!(&read[..length], b"abcde");

        server.write_all(b"xyz").await.unwrap();
        for (offset, expected) in [(0, "xyz"), (0, "xyz"), (1, "yz"), (3, "")] {
            assert_eq!(pipe.receive(offset).await.unwrap(), expected);
        }
        assert_eq!(pipe.receive(2).await, None);
        assert_eq!(pipe.receive(4).await, None);
        drop(server);
        assert_eq!(pipe.receive(3).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn large_responses_share_a_pool_and_continue_without_it() {
        let pool = Arc::new(Semaphore::new(BODY_BYTES_MAX / BLOCK_BYTES - 1));
        let content: Bytes = (0..2 * BODY_BYTES_MAX).map(|at| (at % 251) as u8).collect();
        let [first, second] = [content.clone(), content.clone()].map(|content| {
            let (pipe, mut server) = Pipe::new(pool.clone());
            tokio::spawn(async move { server.write_all(&content).await });
            pipe
        });
        assert_eq!(first.receive(0).await.unwrap(), content[..BODY_BYTES_MAX]);
        assert_eq!(second.receive(0).await.unwrap(), content[..BLOCK_BYTES]);
        drop(first);
        let next = second.receive(BLOCK_BYTES as u64).await.unwrap();
        assert_eq!(next, content[BLOCK_BYTES..][..BODY_BYTES_MAX]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_tunnel_expires_sooner_after_its_client_hangs_up() {
        let (pipe, _server) = Pipe::new(Arc::new(Semaphore::new(0)));
        let lasts = async |least: Duration| {
            let started = Instant::now();
            pipe.expired().await;
            assert_eq!(started.elapsed().as_secs(), least.as_secs());
        };
        pipe.receive(0).await.unwrap();
        lasts(IDLE_MAX).await;
        assert!(timeout(RECEIVE_WAIT / 2, pipe.receive(0)).await.is_err());
        lasts(ABANDONED_MAX).await;
    }
}
