//! This node's cache of function packages. A package is fetched from the cluster's chunks on first use, verified,
//! unpacked, and kept while it is being called. `cache` holds the unpacked packages, `source` reads packages for
//! users and creates new ones, and `recent` finds packages with the same dependencies.
//!
//! Unpacking syncs nothing. A package that an earlier process unpacked is therefore checked against its digest before
//! the first call, and fetched again if it differs.

mod cache;
mod recent;
mod source;
pub(crate) mod text;

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufReader, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::retention;
use yunbase_files::Files;
use yunbase_files::record::Content;
use yunbase_workers::package::{self, PackageError, PackageLimits, Summary};
use yunbase_workers::sandbox::Isolation;

use crate::engine::Engine;
use crate::record::VersionRecord;
use crate::sharing;
use cache::{PackageCache, remove};
use recent::{Recent, Unpacked};
pub(crate) use source::NewCode;
use yunbase_base::error_code::ErrorCode;

/// A package that was not called for so long is removed; the next call fetches it again.
const UNUSED_MAX: Duration = Duration::from_secs(86_400);
/// Interval between sweeps for such packages.
const SWEEP_INTERVAL: Duration = Duration::from_secs(3600);
/// Interval between syncs of new packages. By then the kernel has written most of their files.
const SYNC_INTERVAL: Duration = Duration::from_secs(60);
/// Packages for which the result of a search is remembered.
const SEARCHED_MAX: u64 = 10_000;

/// The unpacked packages of this node.
#[derive(Clone)]
pub(crate) struct Packages(Arc<Inner>);

struct Inner {
    files: Files,
    cache: PackageCache,
    limits: PackageLimits,
    recent: Recent,
    /// Whether packages may share files. This requires that workers see them on a read-only mount.
    shares_files: bool,
    /// One fetch lock per digest.
    fetch_locks: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
    /// Limits concurrent source reads and edits.
    source_turns: Semaphore,
    /// Whether the code of a package reads the openid, by digest.
    openid_readers: moka::sync::Cache<String, bool>,
}

impl Packages {
    /// The packages below `folder`, for workers that have at least the isolation `isolation_min`.
    pub(crate) fn open(files: Files, folder: PathBuf, isolation_min: Isolation) -> std::io::Result<Self> {
        Ok(Self(Arc::new(Inner {
            files,
            cache: PackageCache::open(folder)?,
            limits: PackageLimits::default(),
            recent: Recent::default(),
            shares_files: isolation_min >= Isolation::Namespaces,
            fetch_locks: Mutex::default(),
            source_turns: Semaphore::new(source::TURNS_MAX),
            openid_readers: moka::sync::Cache::new(SEARCHED_MAX),
        })))
    }

    /// Makes sure that the package of a version is here.
    pub(crate) async fn ready(&self, env: &str, version: &VersionRecord) -> Result<(), Failure> {
        let digest = &version.digest;
        if self.0.cache.touch(digest) {
            return Ok(());
        }
        let turn = self.fetch_lock(digest);
        let _turn = turn.lock().await;
        let fetched = match self.is_kept(digest).await {
            true => Ok(()),
            false => {
                let bytes = bytes_of(version);
                self.fetch(env, &version.content, bytes).await.map(drop)
            }
        };
        self.0.fetch_locks.lock().remove(digest);
        fetched
    }

    /// Verifies a package that an earlier process has left, ahead of its first use.
    pub(crate) async fn verify(&self, digest: &str) {
        let turn = self.fetch_lock(digest);
        let _turn = turn.lock().await;
        self.is_kept(digest).await;
        self.0.fetch_locks.lock().remove(digest);
    }

    /// Frees the memory that speeds up the verification of further packages.
    pub(crate) fn forget_rechecks(&self) {
        self.0.cache.rechecks.forget();
    }

    fn fetch_lock(&self, digest: &str) -> Arc<tokio::sync::Mutex<()>> {
        let mut locks = self.0.fetch_locks.lock();
        locks.entry(digest.to_owned()).or_default().clone()
    }

    /// Whether a package is cached and intact.
    async fn is_kept(&self, digest: &str) -> bool {
        if self.0.cache.touch(digest) {
            return true;
        }
        let (inner, digest) = (self.0.clone(), digest.to_owned());
        let check = move || inner.cache.check(&digest, &inner.limits) && inner.cache.touch(&digest);
        let checked = tokio::task::spawn_blocking(check);
        checked.await.unwrap_or(false)
    }

    /// Fetches a new version's package and checks that it contains the handler module.
    pub(crate) async fn examine(
        &self,
        env: &str,
        content: &Content,
        bytes: u64,
        module: &str,
    ) -> Result<Summary, Failure> {
        let known = self.0.recent.summary(env, &recent::key_of(content, bytes));
        let summary = match known.filter(|known| self.0.cache.touch(&known.digest)) {
            Some(summary) => summary,
            None => self.fetch(env, content, bytes).await?,
        };
        self.check(&summary, module).await?;
        Ok(summary)
    }

    /// Fetches and unpacks a package, with no handler check.
    async fn fetch(&self, env: &str, content: &Content, bytes: u64) -> Result<Summary, Failure> {
        let package = self.receive(content, bytes).await?;
        let mut neighbors = self.0.recent.neighbors(env);
        neighbors.retain(|_| self.0.shares_files);
        let summary = self.unpack(package, &neighbors).await?;
        self.0.recent.add(Unpacked {
            env: env.to_owned(),
            key: recent::key_of(content, bytes),
            has_dependencies: self.place(&summary).join("node_modules").is_dir(),
            summary: summary.clone(),
        });
        Ok(summary)
    }

    /// Fetches a package as it is stored.
    async fn receive(&self, content: &Content, bytes: u64) -> Result<Arc<PackageFile>, Failure> {
        let package = self.new_file()?;
        let mut parts = Box::pin(self.0.files.blobs().read(content, 0..bytes));
        while let Some(part) = parts.next().await {
            let part = part?;
            // Blocking for a write of a few hundred kilobytes is cheaper than a separate thread.
            let written = (&package.file).write_all(&part);
            written.map_err(|error| failed(&error))?;
        }
        Ok(package)
    }

    /// Unpacks a package into the cache, with no handler check. It shares files with the packages whose digests are `neighbors`.
    async fn unpack(&self, package: Arc<PackageFile>, neighbors: &[String]) -> Result<Summary, Failure> {
        let inner = self.0.clone();
        let folder = &inner.cache.folder;
        let others: Vec<PathBuf> = neighbors.iter().map(|digest| folder.join(digest)).collect();
        on_thread(move || {
            let unpacking = package.path.with_extension("folder");
            let mut content = package.open()?;
            let unpacked = package::unpack_beside(&mut content, &unpacking, &others, &inner.limits);
            let summary = unpacked.map_err(refused)?;
            let put = inner.cache.put(&unpacking, &summary.digest);
            put.map_err(|error| failed(&error))?;
            Ok(summary)
        })
        .await
    }

    /// Refuses an unpacked package without the module that has the handler, or with an invalid setting.
    async fn check(&self, package: &Summary, module: &str) -> Result<(), Failure> {
        let (place, module) = (self.place(package), module.to_owned());
        on_thread(move || {
            package::check_function(&place, &module).map_err(refused)?;
            let setting = sharing::setting(&place).map_err(|error| failed(&error))?;
            setting.map(drop).map_err(|why| refused(PackageError::Refused(why)))
        })
        .await
    }

    /// Where an unpacked package is.
    fn place(&self, package: &Summary) -> PathBuf {
        self.folder_of(&package.digest)
    }

    /// Where the package with this digest is unpacked.
    pub(crate) fn folder_of(&self, digest: &str) -> PathBuf {
        self.0.cache.folder.join(digest)
    }

    /// An empty file for a package.
    fn new_file(&self) -> Result<Arc<PackageFile>, Failure> {
        let path = self.0.cache.unused_name("tar");
        let file = File::create_new(&path).map_err(|error| failed(&error))?;
        Ok(Arc::new(PackageFile { path, file }))
    }

    /// Syncs new packages and evicts unused ones until the node stops.
    pub(crate) async fn run(self, engine: Engine, mut stopping: watch::Receiver<bool>) {
        let mut swept = Instant::now();
        loop {
            let is_last = tokio::select! {
                () = tokio::time::sleep(SYNC_INTERVAL) => false,
                _ = stopping.wait_for(|stopping| *stopping) => true,
            };
            let inner = self.0.clone();
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || inner.cache.sync()).await {
                tracing::warn!(%error, "failed to sync function packages; the next start verifies them");
            }
            if is_last {
                return;
            }
            if swept.elapsed() >= retention::limited(SWEEP_INTERVAL) {
                swept = Instant::now();
                self.sweep(&engine).await;
            }
        }
    }

    async fn sweep(&self, engine: &Engine) {
        // A shared worker keeps loading the SDK from the package that first brought it, also after that function is replaced.
        let mounted = engine.started().map(|runner| runner.packages_in_use());
        for digest in mounted.into_iter().flatten() {
            self.0.cache.touch(&digest);
        }
        let inner = self.0.clone();
        let swept = tokio::task::spawn_blocking(move || {
            inner.cache.sweep(retention::limited(UNUSED_MAX));
            inner.cache.check_synced(&inner.limits);
        });
        if let Err(error) = swept.await {
            tracing::warn!(%error, "failed to remove unused function packages");
        }
        self.forget_rechecks();
    }
}

/// A temporary package file, deleted on drop.
struct PackageFile {
    path: PathBuf,
    file: File,
}

impl PackageFile {
    /// Reads it from its beginning.
    fn open(&self) -> Result<BufReader<File>, Failure> {
        let opened = File::open(&self.path);
        opened.map(BufReader::new).map_err(|error| failed(&error))
    }
}

impl Drop for PackageFile {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

/// Runs `work` on the blocking thread pool.
async fn on_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| failed(&error))?
}

/// Bytes of a version's package.
fn bytes_of(version: &VersionRecord) -> u64 {
    u64::try_from(version.package_bytes).unwrap_or(0)
}

/// A disk or thread failure; a retry here or elsewhere may succeed.
fn failed(error: &dyn std::fmt::Display) -> Failure {
    let message = format!("the function's package could not be unpacked: {error}");
    Failure::new(ErrorCode::ResourceUnavailable, message, Retry::Safe)
}

fn refused(error: PackageError) -> Failure {
    match error {
        PackageError::Refused(why) => {
            let message = format!("invalid package: {why}");
            Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
        }
        error @ PackageError::Io { .. } => failed(&error),
    }
}
