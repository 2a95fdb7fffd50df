//! This node's cache of function packages. A package is fetched from the cluster's chunks on first use, verified,
//! unpacked, and kept while it is being called. A package left by an earlier process is verified again before its first
//! call: unpacking does not sync, so a crash of the machine can leave any file incomplete. `source` reads packages for
//! users and creates new ones, and `recent` finds packages with the same dependencies.

mod mentions;
mod recent;
mod source;

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use yunbase_base::call::{Failure, Retry};
use yunbase_files::Files;
use yunbase_files::record::Content;
use yunbase_functions::package::{self, PackageError, PackageLimits, Rechecks, Summary};
use yunbase_functions::sandbox::Isolation;

use crate::engine::Engine;
use crate::record::VersionRecord;
use crate::sharing;
use recent::{Recent, Unpacked};
pub(crate) use source::NewCode;
use yunbase_base::error_code::ErrorCode;

/// A package that was not called for so long is removed; the next call fetches it again.
const UNUSED_MAX: Duration = Duration::from_secs(86_400);
/// Interval between sweeps for such packages.
const SWEEP_INTERVAL: Duration = Duration::from_secs(3600);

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
    /// By digest.
    mentions: moka::sync::Cache<String, mentions::Mentions>,
}

/// The local package cache.
struct PackageCache {
    /// Has one subfolder per package, named by digest.
    folder: PathBuf,
    /// By digest. Packages are added and removed under this lock, so the map matches the disk.
    kept: Mutex<HashMap<String, Kept>>,
    /// For the packages of an earlier process.
    rechecks: Rechecks,
}

/// A cached package.
struct Kept {
    /// When it was last called.
    used: Instant,
    /// Whether this process has unpacked or checked it.
    is_verified: bool,
}

impl Packages {
    /// The packages below `folder`, for workers that have at least the isolation `isolation_min`.
    pub(crate) fn open(
        files: Files,
        folder: PathBuf,
        isolation_min: Isolation,
    ) -> std::io::Result<Self> {
        Ok(Self(Arc::new(Inner {
            files,
            cache: PackageCache::open(folder)?,
            limits: PackageLimits::default(),
            recent: Recent::default(),
            shares_files: isolation_min >= Isolation::Namespaces,
            fetch_locks: Mutex::default(),
            source_turns: Semaphore::new(source::TURNS_MAX),
            mentions: moka::sync::Cache::new(mentions::PACKAGES_MAX),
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
        let checked =
            tokio::task::spawn_blocking(move || inner.cache.check(&digest, &inner.limits));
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
    async fn unpack(
        &self,
        package: Arc<PackageFile>,
        neighbors: &[String],
    ) -> Result<Summary, Failure> {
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
            setting
                .map(drop)
                .map_err(|why| refused(PackageError::Refused(why)))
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

    /// Evicts unused packages until the node stops.
    pub(crate) async fn run(self, engine: Engine, mut stopping: watch::Receiver<bool>) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(SWEEP_INTERVAL) => {}
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
            self.forget_rechecks();
            // A shared worker keeps loading the SDK from the package that first brought it, also after that function is replaced.
            let mounted = engine.started().map(|runner| runner.packages_in_use());
            for digest in mounted.into_iter().flatten() {
                self.0.cache.touch(&digest);
            }
            let packages = self.clone();
            let swept = tokio::task::spawn_blocking(move || packages.0.cache.sweep(UNUSED_MAX));
            if let Err(error) = swept.await {
                tracing::warn!(%error, "failed to remove unused function packages");
            }
        }
    }
}

impl PackageCache {
    /// Adopts an earlier process's packages in `folder`.
    fn open(folder: PathBuf) -> std::io::Result<Self> {
        std::fs::create_dir_all(&folder)?;
        let mut kept = HashMap::new();
        for entry in std::fs::read_dir(&folder)? {
            let entry = entry?;
            match entry.file_name().into_string() {
                Ok(name) if is_digest(&name) => {
                    let unchecked = Kept {
                        used: Instant::now(),
                        is_verified: false,
                    };
                    kept.insert(name, unchecked);
                }
                // A leftover temporary file.
                _ => remove(&entry.path()),
            }
        }
        Ok(Self {
            folder,
            kept: Mutex::new(kept),
            rechecks: Rechecks::default(),
        })
    }

    /// A unique temporary path. Leftovers from a crash are removed at the next start.
    fn unused_name(&self, ending: &str) -> PathBuf {
        let name = format!("{:032x}.{ending}", rand::random::<u128>());
        self.folder.join(name)
    }

    /// Whether a package is cached and verified; marks it as used.
    fn touch(&self, digest: &str) -> bool {
        match self.kept.lock().get_mut(digest) {
            Some(kept) if kept.is_verified => {
                kept.used = Instant::now();
                true
            }
            _ => false,
        }
    }

    /// Verifies a package left by an earlier process, and removes it if it is damaged.
    fn check(&self, digest: &str, limits: &PackageLimits) -> bool {
        if !self.kept.lock().contains_key(digest) {
            return false;
        }
        let found = self.rechecks.digest_of(&self.folder.join(digest), limits);
        let is_verified = found.as_ref().is_ok_and(|found| found == digest);
        if is_verified {
            if let Some(kept) = self.kept.lock().get_mut(digest) {
                kept.is_verified = true;
            }
            return self.touch(digest);
        }
        let aside = {
            let mut kept = self.kept.lock();
            // The package was fetched again while the old copy was being checked.
            if kept.get(digest).is_some_and(|kept| kept.is_verified) {
                return true;
            }
            kept.remove(digest).and_then(|_| self.put_aside(digest))
        };
        let error = found.err().map(tracing::field::display);
        tracing::warn!(
            digest,
            error,
            "function package is corrupt on this node's disk; fetching it again"
        );
        aside.iter().for_each(|path| remove(path));
        false
    }

    /// Moves an unpacked package into the cache, unless it is already there.
    fn put(&self, unpacked: &Path, digest: &str) -> std::io::Result<()> {
        let place = self.folder.join(digest);
        let mut old = None;
        let put = {
            let mut kept = self.kept.lock();
            if kept.get(digest).is_some_and(|kept| kept.is_verified) {
                Ok(())
            } else {
                // What an earlier process has left there may be damaged.
                if place.exists() {
                    old = self.put_aside(digest);
                }
                std::fs::rename(unpacked, &place)
            }
            .map(|()| {
                let whole = Kept {
                    used: Instant::now(),
                    is_verified: true,
                };
                kept.insert(digest.to_owned(), whole);
            })
        };
        remove(unpacked);
        old.iter().for_each(|path| remove(path));
        put
    }

    /// Evicts packages idle for `unused_max`.
    fn sweep(&self, unused_max: Duration) {
        let mut unused = Vec::new();
        self.kept.lock().retain(|digest, kept| {
            let keep = kept.used.elapsed() < unused_max;
            if !keep {
                unused.extend(self.put_aside(digest));
            }
            keep
        });
        unused.iter().for_each(|path| remove(path));
    }

    /// Moves a package out of its location immediately, because deletion is slow and a call that needs it meanwhile must
    /// fetch it again. Returns its new path.
    fn put_aside(&self, digest: &str) -> Option<PathBuf> {
        let aside = self.unused_name("unused");
        match std::fs::rename(self.folder.join(digest), &aside) {
            Ok(()) => Some(aside),
            Err(error) => {
                tracing::warn!(digest, %error, "failed to move a package for deletion");
                None
            }
        }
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

fn remove(path: &Path) {
    let removed = match path.is_dir() {
        true => std::fs::remove_dir_all(path),
        false => std::fs::remove_file(path),
    };
    if let Err(error) = removed
        && error.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "failed to remove leftover package files");
    }
}

fn is_digest(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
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

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    #[test]
    fn a_package_that_comes_while_it_is_swept_away_is_whole_or_not_there() {
        const FILES: usize = 40;
        let folder = tempfile::tempdir().unwrap();
        let cache = PackageCache::open(folder.path().to_owned()).unwrap();
        let is_over = AtomicBool::new(false);
        let mut fewest = FILES;
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    cache.sweep(Duration::ZERO);
                }
            });
            for _ in 0..300 {
                let unpacked = cache.unused_name("folder");
                std::fs::create_dir(&unpacked).unwrap();
                for file in 0..FILES {
                    std::fs::write(unpacked.join(file.to_string()), "").unwrap();
                }
                cache.put(&unpacked, "package").unwrap();
                let kept = cache.kept.lock();
                if kept.contains_key("package") {
                    let files = std::fs::read_dir(folder.path().join("package"));
                    fewest = fewest.min(files.map_or(0, Iterator::count));
                }
            }
            is_over.store(true, Ordering::Relaxed);
        });
        assert_eq!(fewest, FILES);
        cache.sweep(Duration::ZERO);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }
    #[test]
    fn a_fetched_package_takes_the_place_of_what_was_left_and_outlives_its_check() {
        let folder = tempfile::tempdir().unwrap();
        let cache = PackageCache::open(folder.path().to_owned()).unwrap();
        let place = folder.path().join("package");
        std::fs::create_dir(&place).unwrap();
        std::fs::write(place.join("damaged"), "").unwrap();
        let unpacked = cache.unused_name("folder");
        std::fs::create_dir(&unpacked).unwrap();
        std::fs::write(unpacked.join("whole"), "").unwrap();
        cache.put(&unpacked, "package").unwrap();
        // Simulates an earlier check that finishes now with a digest mismatch.
        assert!(cache.check("package", &PackageLimits::default()));
        assert!(place.join("whole").exists() && !place.join("damaged").exists());
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
