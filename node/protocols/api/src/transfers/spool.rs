//! Stores request bodies in temporary files, within the limits on size, time, disk space and concurrent requests.
//!
//! The files have no names, so the operating system removes them when they are closed, also after a crash.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::{Body, HttpBody as _};
use http_body_util::BodyExt as _;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use yunbase_insight::Recorder;

use super::error::{Error, Limit};
use super::{FILE_BYTES_MAX, IDLE_TIMEOUT, REQUEST_TIMEOUT};

/// How long the rest of a refused body is read.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(10);

/// The place for temporary files.
#[derive(Clone)]
pub(super) struct Spool {
    pub(super) folder: PathBuf,
    pub(super) recorder: Arc<Recorder>,
    pub(super) reserve_bytes: u64,
    pub(super) slots: Arc<Semaphore>,
}

/// A complete request body.
pub(super) struct Upload {
    /// Positioned at its start.
    pub(super) file: File,
    pub(super) deadline: Instant,
    /// Held until the request has no more work to do and no more files open.
    pub(super) slot: OwnedSemaphorePermit,
}

impl Spool {
    /// Reads `body` to its end.
    pub(super) async fn receive(&self, body: &mut Body) -> Result<Upload, Error> {
        let declared = body.size_hint().lower();
        if declared > FILE_BYTES_MAX {
            return Err(Limit::Size.into());
        }
        self.check_room(declared)?;
        let slot = self.slots.clone().try_acquire_owned();
        let slot = slot.map_err(|_| Limit::Requests)?;
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        let file = timeout(REQUEST_TIMEOUT, self.store(body)).await;
        Ok(Upload { file: file.map_err(|_| Limit::Time)??, deadline, slot })
    }

    async fn store(&self, body: &mut Body) -> Result<File, Error> {
        let folder = self.folder.clone();
        let file = tokio::task::spawn_blocking(move || tempfile::tempfile_in(folder)).await;
        let mut file = tokio::fs::File::from_std(file.map_err(io::Error::other)??);
        let mut size = 0;
        while let Some(frame) = timeout(IDLE_TIMEOUT, body.frame()).await.or(Err(Limit::Idle))? {
            let frame = frame.map_err(|_| Error::invalid("the request body is incomplete"))?;
            let Ok(data) = frame.into_data() else {
                continue;
            };
            size += data.len() as u64;
            if size > FILE_BYTES_MAX {
                return Err(Limit::Size.into());
            }
            self.check_room(0)?;
            file.write_all(&data).await?;
        }
        file.flush().await?;
        file.rewind().await?;
        Ok(file.into_std().await)
    }

    /// Fails if `bytes` more would use the reserve of the data folder.
    pub(super) fn check_room(&self, bytes: u64) -> Result<(), Limit> {
        if self.recorder.disk_free_bytes() < self.reserve_bytes.saturating_add(bytes) {
            return Err(Limit::Disk);
        }
        Ok(())
    }
}

/// Reads the rest of a refused body: a browser that cannot finish its upload reports a network error instead of the response.
pub(super) async fn discard(mut body: Body) {
    if body.size_hint().lower() > FILE_BYTES_MAX {
        return;
    }
    let read = async { while let Some(Ok(_)) = body.frame().await {} };
    // The response is sent either way.
    let _ = timeout(DISCARD_TIMEOUT, read).await;
}
