//! All limits of the SDK. The configurable ones are in [`Options`].

use std::time::Duration;

/// Maximum requests per frame; more would only delay the first one.
pub(crate) const FRAME_REQUESTS_MAX: usize = 256;

/// A frame takes no further request once it holds this much. One request may be larger by itself.
pub(crate) const FRAME_BYTES_MAX: usize = 1 << 20;

/// Largest message accepted from a node: a page of results is far below.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// Maximum requests in flight per client. Further callers wait.
pub(crate) const IN_FLIGHT_MAX: u32 = 1024;

/// A request counts as its size in these units, rounded up, so [`IN_FLIGHT_MAX`] also bounds memory: 64 MiB per client.
pub(crate) const IN_FLIGHT_UNIT_BYTES: usize = 64 << 10;

/// Requests that wait to be put into a frame, for each connection.
pub(crate) const QUEUE_REQUESTS_MAX: usize = 1024;

/// HTTP/2 window of the stream and of the connection. The default of 64 KiB stalls a stream that
/// carries pages of documents for many callers.
pub(crate) const WINDOW_BYTES: u32 = 8 << 20;

/// Initial retry backoff, applied after every endpoint has been tried once.
pub(crate) const BACKOFF_MIN: Duration = Duration::from_millis(10);

/// Maximum retry backoff. Shorter than an election, so a new leader is found quickly.
pub(crate) const BACKOFF_MAX: Duration = Duration::from_millis(500);

/// Initial and maximum backoff after a failed connection attempt.
pub(crate) const RECONNECT_MIN: Duration = Duration::from_millis(50);

/// See [`RECONNECT_MIN`].
pub(crate) const RECONNECT_MAX: Duration = Duration::from_secs(2);

/// How long a silent endpoint is tried alone, as in RFC 8305.
pub(crate) const NEXT_ENDPOINT_DELAY: Duration = Duration::from_millis(250);

/// A session unused for this long is replaced instead of used: the cluster may have dropped it, and
/// a new one costs a round trip while an expired one costs the caller an error.
pub(crate) const SESSION_IDLE_MAX: Duration = Duration::from_secs(300);

/// Cap on the session window that a node reports.
pub(crate) const SESSION_WINDOW_MAX: u64 = 65_536;

/// Margin between the node's deadline and the caller's, so that the node's more specific error arrives before the
/// timeout. At most a tenth of the time left.
pub(crate) const DEADLINE_MARGIN_MAX: Duration = Duration::from_millis(100);

/// Maximum writes in one request of a bulk write: half a session's window, so that other writes can go on meanwhile.
pub(crate) const BULK_ITEMS_MAX: usize = 500;

/// Size of one request of a bulk write, unless a single write is larger.
pub(crate) const BULK_BYTES_MAX: usize = 4 << 20;

/// Page size of a streamed find, in documents.
pub(crate) const PAGE_DOCUMENTS: u64 = 1000;

/// Maximum upload data in flight per client, in units of [`IN_FLIGHT_UNIT_BYTES`]: 32 MiB.
pub(crate) const FILE_IN_FLIGHT_MAX: u32 = 512;

/// HTTP/2 windows for files. The connection window is much larger than the stream window, so that paused downloads do
/// not block other streams.
pub(crate) const FILE_STREAM_WINDOW_BYTES: u32 = 4 << 20;

/// See [`FILE_STREAM_WINDOW_BYTES`].
pub(crate) const FILE_CONNECTION_WINDOW_BYTES: u32 = 64 << 20;

/// Size of an upload batch, unless the maximum chunk size is larger.
pub(crate) const FILE_BATCH_BYTES: usize = 2 << 20;

/// Content of one message, unless one chunk alone is larger.
pub(crate) const FILE_MESSAGE_BYTES: usize = 4 << 20;

/// Maximum batches in flight per upload. With the batch being chunked, an upload holds at most five in memory.
pub(crate) const FILE_BATCHES_MAX: usize = 4;

/// Keep-alive interval and timeout of the connection for files. On a slow link, pings queue behind file data.
pub(crate) const FILE_KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// See [`FILE_KEEP_ALIVE_INTERVAL`].
pub(crate) const FILE_KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum chunks per batch, which bounds a lookup when chunks are tiny.
pub(crate) const FILE_BATCH_CHUNKS_MAX: usize = 1024;

/// Pieces per commit message, 52 bytes each including the ticket.
pub(crate) const FILE_COMMIT_PIECES: usize = 16_384;

/// Minimum deadline of a transfer, overriding a shorter client deadline: a batch takes long on a slow link.
pub(crate) const FILE_TRANSFER_DEADLINE_MIN: Duration = Duration::from_secs(120);

/// Maximum consecutive attempts to resume a download without receiving data.
pub(crate) const FILE_RESUMES_MAX: u32 = 8;

/// Largest chunk that a node may ask for.
pub(crate) const FILE_CHUNK_BYTES_MAX: usize = 16 << 20;

/// Minimum deadline of a deploy, which waits until all nodes have the packages.
pub(crate) const FUNCTION_DEPLOY_DEADLINE_MIN: Duration = Duration::from_secs(300);

/// Minimum deadline of a function call: the function's timeout (at most 900 s) plus the wait for a worker.
pub(crate) const FUNCTION_CALL_DEADLINE_MIN: Duration = Duration::from_secs(960);

/// Maximum consecutive attempts to resume a log stream without receiving an entry.
pub(crate) const FUNCTION_LOG_RESUMES_MAX: u32 = 8;

/// How far a resumed log stream rewinds: nodes log a call shortly after it ends, and their clocks differ.
pub(crate) const FUNCTION_LOG_OVERLAP: Duration = Duration::from_secs(10);

/// Maximum calls remembered to deduplicate that overlap.
pub(crate) const FUNCTION_LOG_SEEN_MAX: usize = 4096;

/// A feed or a live query is reopened after this long without a message. Nodes send one at least every 25 seconds.
pub(crate) const STREAM_SILENCE_MAX: Duration = Duration::from_secs(60);

/// Largest event of a live query, with all its parts: many times the largest first result.
pub(crate) const LIVE_EVENT_BYTES_MAX: usize = 256 << 20;

/// Endpoint limit per client.
pub(crate) const ENDPOINTS_MAX: usize = 64;

/// Configurable timeouts. Other limits are fixed.
#[derive(Debug, Clone)]
pub struct Options {
    /// Timeout of a request, including retries.
    pub deadline: Duration,
    /// How long one attempt to connect may take.
    pub connect_timeout: Duration,
    /// Interval between keep-alive probes, even on an idle connection.
    pub keep_alive_interval: Duration,
    /// How long a probe may stay unanswered before the connection counts as lost and its requests
    /// move to another endpoint.
    pub keep_alive_timeout: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            deadline: Duration::from_secs(10),
            connect_timeout: Duration::from_secs(2),
            keep_alive_interval: Duration::from_secs(2),
            keep_alive_timeout: Duration::from_secs(3),
        }
    }
}
