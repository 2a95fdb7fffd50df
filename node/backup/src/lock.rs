//! Keeps a prune from deleting an object that a running backup has just found and is about to reference.
//!
//! Each side writes its lock and then looks for the other's, so at least one of them sees the conflict. A lock that is not
//! renewed expires, and its holder stops before that.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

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
const BACKUP: &str = "backup-";
const PRUNE: &str = "prune-";

/// The right to add to the backups of one environment, or to prune them.
pub struct Lock {
    pub(crate) repository: Repository,
    pub(crate) env: String,
    path: Path,
    renewed_s: Arc<AtomicU64>,
    renewal: JoinHandle<()>,
}

/// The wall clock, because it keeps running while the machine is suspended.
fn now_s() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs())
}

impl Lock {
    /// Locks `env` for taking backups. Locks with the same `holder` do not conflict.
    pub async fn for_backup(repository: &Repository, env: &str, holder: &str) -> Result<Self> {
        Self::take(repository, env, holder, (BACKUP, PRUNE)).await
    }

    pub(crate) async fn for_prune(
        repository: &Repository,
        env: &str,
        holder: &str,
    ) -> Result<Self> {
        Self::take(repository, env, holder, (PRUNE, BACKUP)).await
    }

    async fn take(
        repository: &Repository,
        env: &str,
        holder: &str,
        (own, conflicting): (&str, &str),
    ) -> Result<Self> {
        let locks = folder(env, "locks");
        let path = Path::from(format!("{locks}/{own}{holder}"));
        let renewed_s = Arc::new(AtomicU64::new(now_s()));
        repository.store.put(&path, PutPayload::new()).await?;
        let lock = Self {
            renewal: tokio::spawn(renew(repository.clone(), path.clone(), renewed_s.clone())),
            repository: repository.clone(),
            env: env.to_owned(),
            path,
            renewed_s,
        };
        // Ages are measured by the store's clock, which has just stamped the newest lock.
        let all = repository.files(&locks).await?;
        let newest = all.iter().map(|one| one.last_modified.timestamp()).max();
        for other in all {
            let name = other.location.filename().unwrap_or_default();
            if newest.unwrap_or(0) - other.last_modified.timestamp() > EXPIRY_S {
                repository.delete(&other.location).await?;
            } else if name
                .strip_prefix(conflicting)
                .is_some_and(|by| by != holder)
            {
                lock.release().await;
                return Err(Error::Busy(format!(
                    "environment `{env}` is locked in the repository by `{name}`; a backup and a prune cannot run together, and the lock of a process that has died expires after {EXPIRY_S} s"
                )));
            }
        }
        Ok(lock)
    }

    /// Fails if the lock may have expired.
    pub(crate) fn check(&self) -> Result<()> {
        match is_current(&self.renewed_s) {
            true => Ok(()),
            false => Err(Error::Busy(format!(
                "the lock on the repository could not be renewed for {HELD_S_MAX} s; retry"
            ))),
        }
    }

    /// Removes the lock. If that fails, or the lock is only dropped, it expires.
    pub async fn release(self) {
        self.renewal.abort();
        drop(self.repository.delete(&self.path).await);
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.renewal.abort();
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
