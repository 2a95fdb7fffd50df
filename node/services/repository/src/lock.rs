//! Keeps a prune from deleting an object that a running backup has just found and is about to reference, or
//! that a restore is reading.
//!
//! Each side writes its lock and then looks for the other's, so at least one of them sees the conflict. A lock that is not
//! renewed expires, and its holder stops before that.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use object_store::path::Path;
use object_store::{ObjectStoreExt as _, PutPayload};
use tokio::task::JoinHandle;

use crate::error::{Error, Result};
use crate::format::folder;
use crate::repository::Repository;

const RENEWAL_INTERVAL: Duration = Duration::from_secs(60);
/// A holder that has not renewed its lock for this long must stop.
const HELD_S_MAX: u64 = 300;
const EXPIRY_S: i64 = 600;
/// How long a prune waits for backups. A continuous backup holds its lock only while it stores one segment.
const PRUNE_WAIT: Duration = Duration::from_secs(5);
const PRUNE_POLL: Duration = Duration::from_millis(500);
/// Lets the requests of a cancelled holder end before its lock is removed.
const DROP_DELAY: Duration = Duration::from_secs(2);
const BACKUP: &str = "backup-";
/// A prune treats it as the lock of a backup.
const RESTORE: &str = "backup-restore-";
const PRUNE: &str = "prune-";

/// The right to use the objects of one environment, or to prune them. Every lock has a name of its own.
pub(crate) struct Lock {
    repository: Repository,
    env: String,
    path: Path,
    renewed_s: Arc<AtomicU64>,
    renewal: JoinHandle<()>,
    is_released: bool,
}

/// The wall clock, because it keeps running while the machine is suspended.
fn now_s() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs())
}

impl Lock {
    pub(crate) async fn for_backup(repository: &Repository, env: &str) -> Result<Self> {
        Self::write(repository, env, BACKUP).await?.exclude(PRUNE, Duration::ZERO).await
    }

    pub(crate) async fn for_prune(repository: &Repository, env: &str) -> Result<Self> {
        Self::write(repository, env, PRUNE).await?.exclude(BACKUP, PRUNE_WAIT).await
    }

    /// Keeps prunes from starting. Neither a read-only repository nor the lock of a dead prune may prevent a restore.
    pub(crate) async fn for_restore(repository: &Repository, env: &str) -> Option<Self> {
        Self::write(repository, env, RESTORE).await.ok()
    }

    async fn write(repository: &Repository, env: &str, kind: &str) -> Result<Self> {
        let name = format!("locks/{kind}{:016x}", rand::random::<u64>());
        let (path, renewed_s) = (Path::from(folder(env, &name)), Arc::new(AtomicU64::new(now_s())));
        // Created first, so that it removes the file if this call is cancelled.
        let lock = Self {
            renewal: tokio::spawn(renew(repository.clone(), path.clone(), renewed_s.clone())),
            repository: repository.clone(),
            env: env.to_owned(),
            path,
            renewed_s,
            is_released: false,
        };
        repository.store.put(&lock.path, PutPayload::new()).await?;
        Ok(lock)
    }

    async fn exclude(self, kind: &str, wait: Duration) -> Result<Self> {
        let given_up = Instant::now() + wait;
        loop {
            match self.check_alone(kind).await {
                Ok(()) => return Ok(self),
                Err(Error::Busy(_)) if Instant::now() < given_up => {
                    tokio::time::sleep(PRUNE_POLL).await;
                }
                Err(error) => {
                    self.release().await;
                    return Err(error);
                }
            }
        }
    }

    /// Fails if there is a lock of `kind`, and deletes the locks that have expired.
    async fn check_alone(&self, kind: &str) -> Result<()> {
        let env = &self.env;
        let all = self.repository.files(&folder(env, "locks")).await?;
        let own = all.iter().find(|one| one.location == self.path).ok_or_else(|| {
            Error::Unsafe(format!(
                "the repository's listing lacks `{}`, which was just written; retry, or use a service with consistent listings",
                self.path
            ))
        })?;
        for other in &all {
            let name = other.location.filename().unwrap_or_default();
            // Ages are measured by the store's clock.
            if own.last_modified.timestamp() - other.last_modified.timestamp() > EXPIRY_S {
                self.repository.delete(&other.location).await?;
            } else if name.starts_with(kind) {
                return Err(Error::Busy(format!(
                    "environment `{env}` is locked in the repository by `{name}`; a prune cannot run together with a backup or a restore, and the lock of a process that has died expires after {EXPIRY_S} s"
                )));
            }
        }
        Ok(())
    }

    /// Fails if the lock may have expired.
    pub(crate) fn check(&self) -> Result<()> {
        match is_current(&self.renewed_s) {
            true => Ok(()),
            false => {
                Err(Error::Busy(format!("the lock on the repository could not be renewed for {HELD_S_MAX} s; retry")))
            }
        }
    }

    /// Removes the lock. If that fails, it expires.
    pub(crate) async fn release(mut self) {
        self.renewal.abort();
        self.is_released = self.repository.delete(&self.path).await.is_ok();
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.renewal.abort();
        if !self.is_released
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let (repository, path) = (self.repository.clone(), self.path.clone());
            runtime.spawn(async move {
                tokio::time::sleep(DROP_DELAY).await;
                drop(repository.delete(&path).await);
            });
        }
    }
}

fn is_current(renewed_s: &AtomicU64) -> bool {
    now_s().saturating_sub(renewed_s.load(Ordering::Acquire)) < HELD_S_MAX
}

async fn renew(repository: Repository, path: Path, renewed_s: Arc<AtomicU64>) {
    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        let began_s = now_s();
        let put = repository.store.put(&path, PutPayload::new()).await;
        if !is_current(&renewed_s) {
            return;
        }
        if put.is_ok() {
            renewed_s.store(began_s, Ordering::Release);
        }
    }
}
