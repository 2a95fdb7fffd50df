//! Shares the uplink between the uploads to a repository and everything else that the machine sends.
//!
//! Uploads are sent in small slices at a fixed rate. Without a set rate, the line is measured with a test object once there
//! is much to send: a slow line is then used to less than a third unless it is idle, and a fast one is not limited. New
//! segments and heads are sent ahead of everything else.

mod idle;

use std::collections::HashMap;
use std::str::FromStr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutOptions};
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::Instant;

use self::idle::IdleDetector;
use crate::error::Result;

/// The part of a slow line that uploads take. Other transfers then last at most 1.4 times as long.
const SHARE: f64 = 0.28;
/// The part of an idle line. The rest is for the machine's other programs, whose traffic is unknown.
const IDLE_SHARE: f64 = 0.8;
/// Bytes a second from which a line is not limited: 40 Mbit/s.
const FAST: f64 = 5e6;
/// The lowest rate that a measurement leads to, in bytes a second.
const MEASURED_RATE_MIN: u64 = 32_000;
/// The lowest rate that can be set, in bytes a second. S3 services close connections that are silent for 20 seconds.
const SET_RATE_MIN: u64 = 12_500;
/// The line is first measured when more than this is to be sent.
const UNMEASURED_BYTES_MAX: u64 = 1 << 20;
/// It is measured again after this many bytes, unless the last measurement is recent.
const MEASUREMENT_BYTES: u64 = 32 << 20;
const MEASUREMENT_INTERVAL: Duration = Duration::from_secs(600);
const MEASUREMENT_TIME_MAX: Duration = Duration::from_secs(20);
const PROBE: &str = "probe-line";
const PROBE_BYTES: [usize; 3] = [128 << 10, 512 << 10, 2 << 20];
/// A test object that takes this long gives a usable figure.
const PROBE_TIME: Duration = Duration::from_millis(250);
/// What changes may wait for: this many seconds of a limited line, or this many bytes of an unlimited one.
const QUICK_S: u64 = 2;
const QUICK_BYTES_UNLIMITED: u64 = 64 << 20;
/// The spare bytes of a remote line without a limit, whose speed may be unknown.
const SPARE_BYTES_UNLIMITED: usize = 256 << 10;
/// Slices that are late may catch up by this much, which makes up for the granularity of timers.
const CATCH_UP: Duration = Duration::from_millis(20);

/// How fast a repository is written to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RateLimit {
    /// A part of a slow line to an S3 service. A fast line and a folder have no limit.
    #[default]
    Auto,
    /// No limit.
    Off,
    /// Bytes a second.
    Fixed(u64),
}

impl FromStr for RateLimit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let lower = text.to_ascii_lowercase();
        let rate = |(unit, bytes): (&str, f64)| {
            let count: f64 = lower.strip_suffix(unit)?.parse().ok()?;
            count.is_finite().then_some((count * bytes) as u64)
        };
        let units = [("kbit", 125.0), ("mbit", 125e3), ("gbit", 125e6)];
        match (lower.as_str(), units.into_iter().find_map(rate)) {
            ("auto", _) => Ok(Self::Auto),
            ("off", _) => Ok(Self::Off),
            (_, Some(rate)) if rate >= SET_RATE_MIN => Ok(Self::Fixed(rate)),
            _ => Err(format!(
                "the rate limit `{text}` is not valid; use auto, off, or a rate of at least 100kbit, such as 800kbit or 1.5mbit"
            )),
        }
    }
}

#[derive(Default)]
struct State {
    limit: RateLimit,
    /// Only a node has one, because a command cannot see the traffic of users.
    idle: Option<IdleDetector>,
    /// When the line was measured, and the rate that follows from it.
    measured: Option<(Instant, Option<u64>)>,
    /// Bytes since then.
    sent: u64,
    /// The objects that are being uploaded under the hash of their content.
    uploads: HashMap<String, Weak<OnceCell<()>>>,
}

/// The times at which the slices that have been admitted end.
struct Slots {
    all: Instant,
    urgent: Instant,
}

/// How an upload shares the line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Priority {
    /// New segments and heads.
    Urgent,
    /// Pages, blocks and settings.
    Bulk,
    /// Merged segments and the output of calls.
    Background,
}

impl Priority {
    /// Paths begin with `environments/ENV`.
    fn of(path: &str) -> Self {
        match path.split('/').skip(2).collect::<Vec<_>>()[..] {
            ["objects", ..] => Self::Bulk,
            ["backups", _, "output", _] => Self::Background,
            ["backups", _, "log", name] if name.contains("merged_") => Self::Background,
            _ => Self::Urgent,
        }
    }
}

/// The way to one repository.
pub(crate) struct Line {
    is_remote: bool,
    state: Mutex<State>,
    /// A measurement holds it, which pauses all uploads.
    slots: tokio::sync::Mutex<Slots>,
    /// Slow uploads take turns, so that each ends early and an interruption loses little.
    turn: Semaphore,
}

/// Paces the body of the request that carries it as an extension.
#[derive(Clone)]
pub(crate) struct Pace {
    line: Arc<Line>,
    is_urgent: bool,
    /// Bytes that were sent ahead of their turn.
    early_bytes: Arc<AtomicUsize>,
}

impl Pace {
    pub(crate) fn new(line: Arc<Line>, is_urgent: bool) -> Self {
        Self { line, is_urgent, early_bytes: Arc::default() }
    }

    /// The size of the next slice: about 50 ms of a limited line.
    pub(crate) fn slice_bytes(&self) -> usize {
        let bytes = self.line.rate().map_or(u64::MAX, |rate| rate / 20);
        bytes.clamp(1 << 10, 64 << 10) as usize
    }

    /// Waits until `bytes` may be sent, but not beyond `latest`. Urgent bytes wait only for each other, and delay the rest.
    pub(crate) async fn admit(self, bytes: usize, latest: Option<Instant>) {
        let mut slots = self.line.slots.lock().await;
        let Some(rate) = self.line.current_rate() else {
            return;
        };
        let (now, length) = (Instant::now(), Duration::from_secs_f64(bytes as f64 / rate as f64));
        let earliest = now.checked_sub(CATCH_UP).unwrap_or(now);
        let mut start = earliest.max(if self.is_urgent { slots.urgent } else { slots.all });
        if let Some(latest) = latest.filter(|latest| now.max(*latest) < start) {
            self.early_bytes.fetch_add(bytes, Ordering::Relaxed);
            start = latest;
        } else {
            slots.all = slots.all.max(earliest) + length;
            if self.is_urgent {
                slots.urgent = start + length;
            }
        }
        drop(slots);
        if start > now {
            tokio::time::sleep_until(start).await;
        }
    }

    /// Takes the time of `bytes` in slices, because a segment may be waiting for a small file.
    async fn admit_in_slices(&self, mut bytes: usize) {
        while bytes > 0 {
            let slice = self.slice_bytes().min(bytes);
            self.clone().admit(slice, None).await;
            bytes -= slice;
        }
    }

    /// Pauses for the bytes that were sent early, so that the limit holds on average.
    pub(crate) async fn compensate(&self) {
        self.admit_in_slices(self.early_bytes.swap(0, Ordering::Relaxed)).await;
    }
}

impl Line {
    pub(crate) fn new(is_remote: bool) -> Arc<Self> {
        let now = Instant::now();
        Arc::new(Self {
            is_remote,
            state: Mutex::default(),
            slots: tokio::sync::Mutex::new(Slots { all: now, urgent: now }),
            turn: Semaphore::new(1),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_limit(&self, limit: RateLimit) {
        self.state().limit = limit;
    }

    /// Bytes a second; `None` if there is no limit.
    fn rate(&self) -> Option<u64> {
        let state = self.state();
        match state.limit {
            RateLimit::Auto => state.measured.and_then(|(_, rate)| rate),
            RateLimit::Off => None,
            RateLimit::Fixed(rate) => Some(rate),
        }
    }

    pub(crate) fn use_when_idle(&self) {
        self.state().idle.get_or_insert_with(IdleDetector::new);
    }

    /// The rate of the next slice, which exceeds [`Self::rate`] on an idle line of known capacity.
    fn current_rate(&self) -> Option<u64> {
        let rate = self.rate()?;
        let mut state = self.state();
        let is_share = state.limit == RateLimit::Auto && rate > MEASURED_RATE_MIN;
        match is_share && state.idle.as_mut().is_some_and(IdleDetector::is_idle) {
            true => Some((rate as f64 / SHARE * IDLE_SHARE) as u64),
            false => Some(rate),
        }
    }

    /// The bytes, before compression, that a segment can carry without a noticeable delay: half a second of the line.
    pub(crate) fn spare_bytes(&self) -> usize {
        match self.rate() {
            Some(rate) => (rate / 2) as usize,
            None if self.is_remote => SPARE_BYTES_UNLIMITED,
            None => usize::MAX,
        }
    }

    /// Whether changes can wait until `bytes` have been uploaded.
    pub(crate) async fn is_quick(&self, store: &dyn ObjectStore, bytes: u64) -> bool {
        self.measure_before(store, bytes).await;
        match self.rate() {
            Some(rate) => bytes <= rate.saturating_mul(QUICK_S),
            None => !self.is_remote || bytes <= QUICK_BYTES_UNLIMITED,
        }
    }

    /// Stores an object. If two backups store the same page or block at once, it is sent once.
    pub(crate) async fn put(self: &Arc<Self>, store: &dyn ObjectStore, path: &str, content: Bytes) -> Result<()> {
        let priority = Priority::of(path);
        if priority != Priority::Bulk {
            return self.send(store, path, content, priority).await;
        }
        let upload = self.upload_of(path);
        let sent = upload.get_or_try_init(|| self.send(store, path, content, priority));
        sent.await.map(|_| ())
    }

    fn upload_of(&self, path: &str) -> Arc<OnceCell<()>> {
        let mut state = self.state();
        state.uploads.retain(|_, upload| upload.strong_count() > 0);
        let running = state.uploads.get(path).and_then(Weak::upgrade);
        let upload = running.unwrap_or_default();
        state.uploads.insert(path.to_owned(), Arc::downgrade(&upload));
        upload
    }

    async fn send(
        self: &Arc<Self>,
        store: &dyn ObjectStore,
        path: &str,
        content: Bytes,
        priority: Priority,
    ) -> Result<()> {
        let bytes = content.len() as u64;
        self.measure_before(store, bytes).await;
        self.state().sent += bytes;
        let is_slow = self.rate().is_some_and(|rate| bytes > rate.saturating_mul(2 * QUICK_S));
        let _turn = match is_slow && priority == Priority::Bulk {
            true => self.turn.acquire().await.ok(),
            false => None,
        };
        let pace = Pace::new(self.clone(), priority == Priority::Urgent);
        let mut options = PutOptions::default();
        if self.is_remote {
            options.extensions.insert(pace.clone());
        } else if priority == Priority::Background {
            pace.admit_in_slices(content.len()).await;
        } else {
            pace.clone().admit(content.len(), None).await;
        }
        let stored = store.put_opts(&Path::from(path), content.into(), options).await;
        pace.compensate().await;
        stored?;
        Ok(())
    }

    fn is_measurement_due(&self, bytes: u64) -> bool {
        let state = self.state();
        let is_due = match state.measured {
            None => state.sent + bytes > UNMEASURED_BYTES_MAX,
            Some((at, _)) => state.sent > MEASUREMENT_BYTES && at.elapsed() > MEASUREMENT_INTERVAL,
        };
        is_due && self.is_remote && state.limit == RateLimit::Auto
    }

    async fn measure_before(&self, store: &dyn ObjectStore, bytes: u64) {
        if !self.is_measurement_due(bytes) {
            return;
        }
        let _paused = self.slots.lock().await;
        if !self.is_measurement_due(bytes) {
            return;
        }
        let measurement = Box::pin(measure(store));
        let rate = match tokio::time::timeout(MEASUREMENT_TIME_MAX, measurement).await {
            Ok(Ok(capacity)) => rate_for(capacity),
            // The service is down, or refuses the test object. Uploads report their own errors.
            Ok(Err(_)) => self.rate(),
            Err(_) => Some(MEASURED_RATE_MIN),
        };
        let mut state = self.state();
        (state.measured, state.sent) = (Some((Instant::now(), rate)), 0);
    }
}

/// The limit for a line that carries `capacity` bytes a second.
fn rate_for(capacity: f64) -> Option<u64> {
    (capacity < FAST).then(|| ((capacity * SHARE) as u64).max(MEASURED_RATE_MIN))
}

/// The bytes a second that the line carries, from the time that a test object takes beyond that of an empty one.
async fn measure(store: &dyn ObjectStore) -> Result<f64> {
    // Other work only ever adds time, so the shorter of two times counts.
    let latency = probe(store, 0).await?.min(probe(store, 0).await?);
    let mut capacity = 0.0;
    for bytes in PROBE_BYTES {
        let mut time = probe(store, bytes).await?.saturating_sub(latency);
        if time >= PROBE_TIME {
            time = time.min(probe(store, bytes).await?.saturating_sub(latency));
        }
        capacity = bytes as f64 / time.as_secs_f64().max(1e-6);
        // The smallest object fits into the burst that a limited line allows.
        if time >= PROBE_TIME || (capacity >= FAST && bytes > PROBE_BYTES[0]) {
            break;
        }
    }
    // A key that may not delete leaves the object behind, and the next measurement replaces it.
    drop(store.delete(&Path::from(PROBE)).await);
    Ok(capacity)
}

async fn probe(store: &dyn ObjectStore, bytes: usize) -> Result<Duration> {
    // Random, so that nothing on the way can compress it.
    let mut content = vec![0_u8; bytes];
    let mut random = blake3::Hasher::new_keyed(&rand::random()).finalize_xof();
    random.fill(&mut content);
    let began = Instant::now();
    store.put(&Path::from(PROBE), content.into()).await?;
    Ok(began.elapsed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_limit_is_given_in_bits() {
        assert_eq!("auto".parse(), Ok(RateLimit::Auto));
        assert_eq!("off".parse(), Ok(RateLimit::Off));
        assert_eq!("100kbit".parse(), Ok(RateLimit::Fixed(12_500)));
        assert_eq!("1.5Mbit".parse(), Ok(RateLimit::Fixed(187_500)));
        for wrong in ["", "5", "99kbit", "-1mbit", "infmbit", "nanmbit", "1MB"] {
            assert!(wrong.parse::<RateLimit>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_a_slow_line_is_limited() {
        assert!(rate_for(375e3).is_some_and(|rate| (104_999..=105_000).contains(&rate)));
        assert_eq!(rate_for(1e3), Some(MEASURED_RATE_MIN));
        assert_eq!(rate_for(12.5e6), None);
    }

    #[tokio::test(start_paused = true)]
    async fn merges_and_the_output_of_calls_delay_neither_a_segment_nor_its_files() {
        let (line, store) = (Line::new(false), object_store::memory::InMemory::new());
        line.set_limit(RateLimit::Fixed(17_500));
        let put = async |name: &str, bytes: usize| {
            let path = format!("environments/shop/{name}");
            line.put(&store, &path, vec![0_u8; bytes].into()).await.unwrap();
        };
        for name in ["backups/1/output/a", "backups/1/log/0-9-merged_data-1"] {
            let order = async {
                tokio::time::sleep(Duration::from_secs(1)).await;
                let began = Instant::now();
                put("objects/00/00", 100).await;
                put("backups/1/log/9-10-files-1", 100).await;
                assert_eq!(began.elapsed().as_secs(), 0, "{name}");
            };
            tokio::join!(put(name, 500_000), order);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn urgent_bytes_go_first_and_count_towards_the_limit() {
        let (line, began) = (Line::new(true), Instant::now());
        line.set_limit(RateLimit::Fixed(100_000));
        let admit = |is_urgent, bytes| Pace::new(line.clone(), is_urgent).admit(bytes, None);
        admit(false, 1_000_000).await;
        admit(true, 100_000).await;
        assert_eq!(began.elapsed().as_secs(), 0);
        admit(true, 100_000).await;
        assert_eq!(began.elapsed().as_secs(), 1);
        admit(false, 1).await;
        assert_eq!(began.elapsed().as_secs(), 12);
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_uses_an_idle_line_until_a_user_needs_it() {
        use yunbase_base::traffic::Kind;
        let line = Line::new(true);
        line.state().measured = Some((Instant::now(), rate_for(1e6)));
        let percent = || (line.current_rate().unwrap() + 100) / 10_000;
        let quiet_minute = async || {
            for _ in 0..62 {
                Kind::Backup.count(280_000);
                Kind::Nodes.count(4_000);
                tokio::time::sleep(Duration::from_secs(1)).await;
                percent();
            }
            percent()
        };
        assert_eq!(quiet_minute().await, 28, "a command");
        line.use_when_idle();
        assert_eq!((percent(), quiet_minute().await), (28, 80));
        Kind::Files.count(50_000);
        assert_eq!((percent(), quiet_minute().await), (28, 80));
        line.set_limit(RateLimit::Fixed(100_000));
        assert_eq!(percent(), 10);
    }
}
