//! The HTTP client for S3, on the TLS library that the rest of the program uses. A request may take any time while it moves.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body, Frame, SizeHint};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpService,
};
use tokio::time::Instant;
use yunbase_base::traffic::Kind;
use yunbase_outbound::{Client, ClientBuilder, public_client_config};

use crate::line::Pace;
use crate::repository::OBJECT_BYTES_MAX;

/// A request fails after this time without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Bytes that were sent may still be in the buffers of the kernel and of proxies, where their progress cannot be seen. Up to
/// this many are given the time that they take at this many bytes a second.
const BUFFERED_BYTES_MAX: u64 = 4 << 20;
const BUFFERED_RATE: u64 = 16 << 10;
/// The slices of a request that is not paced.
const SLICE_BYTES: usize = 64 << 10;
/// Pacing stretches a request to at most this time. COS refuses an upload after about 200 s with `UserNetworkTooSlow`.
const PACED_TIME_MAX: Duration = Duration::from_secs(100);
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The time at which a request counts as stalled.
#[derive(Clone)]
struct Progress(Arc<Mutex<Instant>>);

impl Progress {
    fn new() -> Self {
        Self(Arc::new(Mutex::new(Instant::now() + STALL_TIMEOUT)))
    }

    fn deadline(&self) -> MutexGuard<'_, Instant> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn advance(&self, buffered_bytes: u64) {
        let draining = Duration::from_secs(buffered_bytes.min(BUFFERED_BYTES_MAX) / BUFFERED_RATE);
        *self.deadline() = Instant::now() + STALL_TIMEOUT + draining;
    }

    async fn stalled(&self) {
        loop {
            let deadline = *self.deadline();
            if deadline <= Instant::now() {
                return;
            }
            // The deadline comes closer when the response begins, so it is read again in time.
            tokio::time::sleep_until(deadline.min(Instant::now() + STALL_TIMEOUT)).await;
        }
    }
}

/// The body of a request, in slices.
struct Upload {
    body: HttpRequestBody,
    /// What is left of the last frame of `body`.
    rest: Bytes,
    length: u64,
    sent: u64,
    began: Instant,
    pace: Option<Pace>,
    /// The next slice, and the wait for its turn.
    next: Option<(Bytes, BoxFuture<'static, ()>)>,
    progress: Progress,
}

impl Upload {
    fn new(body: HttpRequestBody, pace: Option<Pace>, progress: Progress) -> Self {
        Self {
            length: body.content_length() as u64,
            body,
            rest: Bytes::new(),
            sent: 0,
            began: Instant::now(),
            pace,
            next: None,
            progress,
        }
    }
}

impl Body for Upload {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        let this = self.get_mut();
        loop {
            if let Some((slice, turn)) = &mut this.next {
                ready!(turn.as_mut().poll(context));
                let slice = std::mem::take(slice);
                this.next = None;
                this.sent += slice.len() as u64;
                this.progress.advance(this.sent);
                Kind::Backup.count(slice.len());
                return Poll::Ready(Some(Ok(Frame::data(slice))));
            }
            if this.rest.is_empty() {
                match ready!(Pin::new(&mut this.body).poll_frame(context)) {
                    Some(Ok(frame)) => this.rest = frame.into_data().unwrap_or_default(),
                    end => return Poll::Ready(end),
                }
                continue;
            }
            let bytes = this.pace.as_ref().map_or(SLICE_BYTES, Pace::slice_bytes);
            let bytes = bytes.min(this.rest.len());
            let slice = this.rest.split_to(bytes);
            let part = (this.sent + bytes as u64) as f64 / this.length as f64;
            let latest = this.began + PACED_TIME_MAX.mul_f64(part);
            let turn: BoxFuture<'static, ()> = match this.pace.clone() {
                Some(pace) => Box::pin(pace.admit(bytes, Some(latest))),
                None => Box::pin(std::future::ready(())),
            };
            this.next = Some((slice, turn));
        }
    }

    fn is_end_stream(&self) -> bool {
        self.sent == self.length
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.length - self.sent)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Http(Client<Upload>);

impl Http {
    pub(crate) fn new() -> Result<Self, rustls::Error> {
        let mut client = ClientBuilder::new(public_client_config()?).idle_timeout(IDLE_TIMEOUT);
        client.tcp.set_nodelay(true);
        Ok(Self(client.build()))
    }

    async fn exchange(&self, request: HttpRequest, progress: &Progress) -> Result<HttpResponse, HttpError> {
        let pace = request.extensions().get::<Pace>().cloned();
        let request = request.map(|body| Upload::new(body, pace, progress.clone()));
        let response = self.0.request(request).await.map_err(|error| {
            let kind = match error.is_connect() {
                true => HttpErrorKind::Connect,
                false => HttpErrorKind::Request,
            };
            HttpError::new(kind, error)
        })?;
        let (head, body) = response.into_parts();
        let (mut body, mut content) = (Limited::new(body, OBJECT_BYTES_MAX), Vec::<u8>::new());
        progress.advance(0);
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| HttpError::new_boxed(HttpErrorKind::Interrupted, error))?;
            content.extend_from_slice(&frame.into_data().unwrap_or_default());
            progress.advance(0);
        }
        Ok(HttpResponse::from_parts(head, Bytes::from(content).into()))
    }
}

#[async_trait::async_trait]
impl HttpService for Http {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let progress = Progress::new();
        tokio::select! {
            exchanged = self.exchange(request, &progress) => exchanged,
            () = progress.stalled() => {
                let message = format!("no data has moved for {} s", STALL_TIMEOUT.as_secs());
                let stalled = io::Error::new(io::ErrorKind::TimedOut, message);
                Err(HttpError::new(HttpErrorKind::Timeout, stalled))
            }
        }
    }
}

impl HttpConnector for Http {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::{Line, RateLimit};

    #[tokio::test(start_paused = true)]
    async fn a_slow_upload_ends_in_time_and_is_followed_by_a_pause() {
        // The size, the segments that compete with it, and the seconds until the end of the request and of the pause.
        for (bytes, urgent_bytes, seconds) in
            [(1 << 20, 0, [56.0, 56.0]), (4 << 20, 0, [100.0, 224.0]), (1 << 20, 3 << 20, [100.0, 224.0])]
        {
            let (line, began) = (Line::new(true), Instant::now());
            line.set_limit(RateLimit::Fixed(18_750));
            Pace::new(line.clone(), true).admit(urgent_bytes, None).await;
            let (pace, content) = (Pace::new(line, false), Bytes::from(vec![7_u8; bytes]));
            let upload = Upload::new(content.into(), Some(pace.clone()), Progress::new());
            assert_eq!(upload.collect().await.unwrap().to_bytes().len(), bytes);
            let request = began.elapsed();
            pace.compensate().await;
            assert_eq!([request, began.elapsed()].map(|time| time.as_secs_f64().round()), seconds);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_times_out_only_when_it_stops_moving() {
        let (progress, began) = (Progress::new(), Instant::now());
        let content = Bytes::from(vec![7_u8; 20 * SLICE_BYTES]);
        let mut upload = Upload::new(content.into(), None, progress.clone());
        let send = async {
            while upload.frame().await.is_some() {
                tokio::time::sleep(Duration::from_secs(50)).await;
            }
        };
        tokio::join!(send, progress.stalled());
        assert!(upload.is_end_stream());
        // The last slice is sent after 950 s, and 80 s are allowed for the buffers.
        assert_eq!(began.elapsed().as_secs(), 950 + 60 + 80);
    }
}
