//! The state that the operations of the S3 port share.

use std::sync::Arc;

use s3s::{S3Result, s3_error};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use yunbase_base::call::KeyDirectory;
use yunbase_base::clock::Clock;
use yunbase_base::cluster::map::SharedMap;
use yunbase_files::files::Files;
use yunbase_files::record::FileRecord;
use yunbase_files::{Reader, StorageError};

use crate::auth::{Keyring, RequestContext};
use crate::error;

/// The reported region, since S3 requires one. Requests may be signed for any region.
pub(super) const REGION: &str = "us-east-1";

/// Files as buckets of S3: environments are buckets, paths are keys.
#[derive(Clone)]
pub struct S3Service {
    pub(super) files: Files,
    pub(super) keyring: Keyring,
    pub(super) map: SharedMap,
    uploads: Arc<Semaphore>,
    downloads: Arc<Semaphore>,
}

impl S3Service {
    /// A service over `files` that accepts the keys in `keys`; `map` lists the environments.
    pub fn new(files: Files, keys: Arc<dyn KeyDirectory>, map: SharedMap, clock: Arc<dyn Clock>) -> Self {
        let (uploads, downloads) = (files.limits().uploads_max, files.limits().downloads_max);
        Self {
            files,
            keyring: Keyring::new(keys, clock),
            map,
            uploads: Arc::new(Semaphore::new(uploads)),
            downloads: Arc::new(Semaphore::new(downloads)),
        }
    }

    /// Acquires an upload permit.
    pub(super) fn upload_permit(&self) -> S3Result<OwnedSemaphorePermit> {
        self.uploads
            .clone()
            .try_acquire_owned()
            .map_err(|_| s3_error!(SlowDown, "too many concurrent uploads on this node; retry later"))
    }

    /// Acquires a download permit.
    pub(super) fn download_permit(&self) -> S3Result<OwnedSemaphorePermit> {
        self.downloads
            .clone()
            .try_acquire_owned()
            .map_err(|_| s3_error!(SlowDown, "too many concurrent downloads on this node; retry later"))
    }

    /// The object of a key.
    pub(super) async fn object(
        &self,
        context: &RequestContext,
        bucket: &str,
        key: &str,
        version: Option<&str>,
    ) -> S3Result<FileRecord> {
        error::check_version(version)?;
        let path = error::existing_path(key)?;
        let scope = context.scope(bucket);
        match Reader::of_key(context.is_read_only).open(&self.files, &scope, &path).await {
            Err(StorageError::NotFound(_)) => Err(error::no_such_key()),
            found => found.map_err(error::to_s3_error),
        }
    }
}

#[cfg(test)]
mod tests;
