//! A worker's channel, with the services that the worker may use at any time: requests to the cluster, and storing compiled code.
//!
//! A request carries its own key and is served by the same handler as one over HTTP, so a function that writes such frames itself gains
//! nothing.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use tokio::task::JoinSet;
use yunbase_workers_types::{Action, Gateway, Reply};

use super::channel::{Channel, Closed, Message, Request};
use crate::activity::Activity;
use crate::limits::{DIRECT_REQUESTS_MAX, KILL_MAX, UNREAD_BYTES_MAX};
use crate::runner::Compiled;

/// A request that takes longer is taken to be waiting for something other than this node's processor.
const RECENT: Duration = Duration::from_millis(100);
/// How the body of a nested call begins when `js/sdk.js` sends it.
const NESTED_CALL: &[u8] = br#"{"action":"functions.invokeFunction""#;

pub(super) struct Link {
    channel: Channel,
    gateway: Arc<dyn Gateway>,
    pub(super) activity: Arc<Activity>,
    /// Requests in progress, by number. All but nested calls are cancelled with the worker.
    requests: JoinSet<(u32, Option<Reply>)>,
    pub(super) requests_max: usize,
    /// The numbers of recent requests in progress and when they came, oldest first.
    recent: VecDeque<(u32, Instant)>,
    /// Whether the last frame sent was a reply, which the worker may have left unread while it ran a call.
    has_replied_last: bool,
    /// Where the code goes that the worker has yet to send.
    compiled: Option<Compiled>,
}

impl std::fmt::Debug for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Link").finish_non_exhaustive()
    }
}

impl Link {
    pub(super) fn new(channel: Channel, gateway: Arc<dyn Gateway>, activity: Arc<Activity>) -> Self {
        Self {
            channel,
            gateway,
            activity,
            requests: JoinSet::new(),
            requests_max: DIRECT_REQUESTS_MAX,
            recent: VecDeque::new(),
            has_replied_last: false,
            compiled: None,
        }
    }

    pub(super) fn send(&mut self, request: Request, call: u32, head: &[u8], tail: &[u8]) {
        self.has_replied_last =
            matches!(request, Request::Reply | Request::ReplyAfterEffect | Request::Declined | Request::Lost);
        self.channel.send(request, call, head, tail);
    }

    /// Sends the code of the modules that are loaded next. If there is none, the worker may send it later.
    pub(super) fn share_code(&mut self, compiled: Compiled) {
        let code = compiled.get();
        self.send(Request::Compiled, 0, b"", &code);
        self.compiled = code.is_empty().then_some(compiled);
    }

    /// The next message that is not served here, and its call. Loses nothing when it is dropped.
    pub(super) async fn receive(&mut self) -> Result<(u32, Message), Closed> {
        loop {
            let has_room = self.channel.unsent() < UNREAD_BYTES_MAX;
            let received = tokio::select! {
                received = self.channel.advance() => received,
                Some(done) = self.requests.join_next(), if has_room => {
                    let (number, reply) = done.map_err(|_| Closed::Gone { is_unread: false })?;
                    self.reply(number, reply);
                    continue;
                }
            };
            match received {
                Ok(None) => {}
                Ok(Some((number, Message::Action(frame)))) => self.start(number, &frame)?,
                Ok(Some((_, Message::Waiting))) => self.activity.paused(),
                Ok(Some((_, Message::Compiled(code)))) => {
                    if let Some(compiled) = self.compiled.take() {
                        compiled.set(&code);
                    }
                }
                Ok(Some(message)) => return Ok(message),
                Err(Closed::Gone { .. }) if self.has_replied_last => {
                    return Err(Closed::Gone { is_unread: false });
                }
                Err(closed) => return Err(closed),
            }
        }
    }

    /// The next message that a process has sent before it ended. Its requests are no longer served.
    pub(super) async fn receive_last(&mut self) -> Option<(u32, Message)> {
        let remaining = tokio::time::timeout(KILL_MAX, self.channel.remaining());
        remaining.await.ok()?
    }

    /// How many of the requests in progress are recent.
    pub(super) fn recent_requests(&mut self) -> usize {
        while self.recent.front().is_some_and(|(_, since)| since.elapsed() >= RECENT) {
            self.recent.pop_front();
        }
        self.recent.len()
    }

    fn start(&mut self, number: u32, frame: &[u8]) -> Result<(), Closed> {
        let mut parts = frame.splitn(3, |byte| *byte == b'\n').map(<[u8]>::to_vec);
        let (Some(request_id), Some(authorization), Some(body)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(Closed::Garbled);
        };
        if self.requests.len() >= self.requests_max {
            return Err(Closed::Garbled);
        }
        self.recent.push_back((number, Instant::now()));
        let is_nested_call = body.starts_with(NESTED_CALL);
        let mut served =
            self.gateway.execute(Action { request_id, authorization, body, since: self.activity.requested() });
        if is_nested_call && let Some(call) = served.take() {
            // A task of its own outlives the worker, which may end right after a call that it does not await.
            let nested = self.activity.nested_call();
            let call = tokio::spawn(call.inspect(move |_| drop(nested)));
            served = Some(Box::pin(call.map(|ended| ended.unwrap_or_else(|_| lost()))));
        }
        self.requests.spawn(async move {
            match served {
                Some(served) => (number, Some(served.await)),
                None => (number, None),
            }
        });
        Ok(())
    }

    fn reply(&mut self, number: u32, reply: Option<Reply>) {
        self.recent.retain(|(other, _)| *other != number);
        let Some(reply) = reply else {
            self.activity.replied(true, Instant::now());
            return self.send(Request::Declined, number, b"", b"");
        };
        self.activity.replied(reply.is_read_only, reply.informed);
        match (reply.body)() {
            Some(body) if reply.is_read_only => self.send(Request::Reply, number, b"", &body),
            Some(body) => self.send(Request::ReplyAfterEffect, number, b"", &body),
            None => self.send(Request::Lost, number, b"", b""),
        }
    }
}

/// The reply to a request whose outcome is unknown.
fn lost() -> Reply {
    Reply { body: Box::new(|| None), is_read_only: false, informed: Instant::now() }
}

#[cfg(test)]
mod tests {
    use futures::future::BoxFuture;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpStream, UnixStream};

    use super::*;

    /// Replies with as many bytes as the body says.
    #[derive(Debug)]
    struct Zeros;

    impl Gateway for Zeros {
        fn serve(&self, _: TcpStream) -> BoxFuture<'static, ()> {
            Box::pin(async {})
        }

        fn execute(&self, action: Action) -> Option<BoxFuture<'static, Reply>> {
            let bytes = String::from_utf8(action.body).unwrap().parse().unwrap();
            Some(Box::pin(std::future::ready(Reply {
                body: Box::new(move || Some(vec![0; bytes])),
                is_read_only: true,
                informed: action.since,
            })))
        }
    }

    fn link() -> (Link, UnixStream) {
        let (ours, theirs) = UnixStream::pair().unwrap();
        (Link::new(Channel::new(ours, 1000), Arc::new(Zeros), Activity::new(true)), theirs)
    }

    fn action(payload: &str) -> Vec<u8> {
        [&[payload.len() as u8, 0, 0, 0, 26, 1, 0, 0, 0], payload.as_bytes()].concat()
    }

    #[tokio::test]
    async fn a_worker_that_reads_no_replies_is_cut_off_within_bounded_memory() {
        let (mut link, mut theirs) = link();
        let flood = async {
            loop {
                theirs.write_all(&action("id\nkey\n100000")).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            () = flood => {}
            received = link.receive() => assert_eq!(received, Err(Closed::Garbled)),
        }
        assert!(link.channel.unsent() < 2 * UNREAD_BYTES_MAX);
    }

    #[tokio::test]
    async fn an_unread_reply_does_not_make_a_call_count_as_unread() {
        let (mut link, mut theirs) = link();
        theirs.write_all(&action("id\nkey\n1")).await.unwrap();
        let dies = async move { theirs.readable().await.unwrap() };
        let (received, ()) = tokio::join!(link.receive(), dies);
        assert_eq!(received, Err(Closed::Gone { is_unread: false }));
    }
}
