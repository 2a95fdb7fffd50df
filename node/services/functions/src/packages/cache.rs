//! The folder of unpacked packages, and how far each can be trusted.
//!
//! Unpacking does not sync, so a crash of the machine can leave any file incomplete. A package that an earlier process has left is
//! therefore verified before its first call, unless that process listed it after a sync of the file system. A listed package is
//! verified later, so that a restart does not wait for it. Only Linux can sync a file system, so other systems list no package.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use yunbase_base::durable_file;
use yunbase_workers::package::{PackageLimits, Rechecks, rename_folder};

const SYNCED_KIND: &str = "synced-packages";
const SYNCED_FORMAT: u32 = 1;

/// The change time of each package's folder, by digest. It differs if the package was unpacked again or copied.
type Listing = BTreeMap<String, (i64, i64)>;

/// The local package cache.
pub(super) struct PackageCache {
    /// Has one subfolder per package, named by digest.
    pub(super) folder: PathBuf,
    /// By digest. Packages are added and removed under this lock, so the map matches the disk.
    kept: Mutex<HashMap<String, Kept>>,
    /// For the packages of an earlier process.
    pub(super) rechecks: Rechecks,
    /// What the file of synced packages lists.
    synced: Mutex<Listing>,
}

/// A cached package.
struct Kept {
    /// When it was last called.
    used: Instant,
    trust: Trust,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trust {
    /// It may be incomplete.
    None,
    /// An earlier process has listed it as synced.
    Synced,
    /// This process has unpacked or checked it.
    Verified,
}

impl PackageCache {
    /// Adopts an earlier process's packages in `folder`.
    pub(super) fn open(folder: PathBuf) -> std::io::Result<Self> {
        std::fs::create_dir_all(&folder)?;
        // Without the list, every package is verified.
        let listed = durable_file::read(&synced_file(&folder), SYNCED_KIND, SYNCED_FORMAT);
        let synced: Listing = listed.ok().flatten().unwrap_or_default();
        let mut kept = HashMap::new();
        for entry in std::fs::read_dir(&folder)? {
            let entry = entry?;
            match entry.file_name().into_string() {
                Ok(name) if is_digest(&name) => {
                    let trust = match synced.get(&name) {
                        Some(listed) if changed_at(&entry.path()) == Some(*listed) => Trust::Synced,
                        _ => Trust::None,
                    };
                    let used = Instant::now();
                    kept.insert(name, Kept { used, trust });
                }
                // A leftover temporary file.
                _ => remove(&entry.path()),
            }
        }
        Ok(Self { folder, kept: Mutex::new(kept), rechecks: Rechecks::default(), synced: Mutex::new(synced) })
    }

    /// Syncs the file system and lists the usable packages for the next process, if it has not listed them all yet.
    pub(super) fn sync(&self) -> std::io::Result<()> {
        let mut synced = self.synced.lock();
        // Under the lock, so that a time does not belong to a folder that has replaced the trusted one.
        let listing: Listing = self
            .kept
            .lock()
            .iter()
            .filter(|(_, kept)| kept.trust >= Trust::Synced)
            .filter_map(|(digest, _)| Some((digest.clone(), changed_at(&self.folder.join(digest))?)))
            .collect();
        if listing != *synced {
            #[cfg(target_os = "linux")]
            rustix::fs::syncfs(std::fs::File::open(&self.folder)?)?;
            durable_file::write(&synced_file(&self.folder), SYNCED_KIND, SYNCED_FORMAT, &listing)?;
            *synced = listing;
        }
        Ok(())
    }

    /// Verifies the packages that are in use only because they were listed, and removes damaged ones.
    pub(super) fn check_synced(&self, limits: &PackageLimits) {
        let digests: Vec<String> = self
            .kept
            .lock()
            .iter()
            .filter(|(_, kept)| kept.trust == Trust::Synced)
            .map(|(digest, _)| digest.clone())
            .collect();
        for digest in digests {
            self.check(&digest, limits);
        }
    }

    /// A unique temporary path. Leftovers from a crash are removed at the next start.
    pub(super) fn unused_name(&self, ending: &str) -> PathBuf {
        let name = format!("{:032x}.{ending}", rand::random::<u128>());
        self.folder.join(name)
    }

    /// Whether a package is cached and usable; marks it as used.
    pub(super) fn touch(&self, digest: &str) -> bool {
        match self.kept.lock().get_mut(digest) {
            Some(kept) if kept.trust >= Trust::Synced => {
                kept.used = Instant::now();
                true
            }
            _ => false,
        }
    }

    /// Verifies a package left by an earlier process, and removes it if it is damaged.
    pub(super) fn check(&self, digest: &str, limits: &PackageLimits) -> bool {
        if !self.kept.lock().contains_key(digest) {
            return false;
        }
        let found = self.rechecks.digest_of(&self.folder.join(digest), limits);
        let is_verified = found.as_ref().is_ok_and(|found| found == digest);
        if is_verified {
            let mut kept = self.kept.lock();
            let kept = kept.get_mut(digest);
            return kept.map(|kept| kept.trust = Trust::Verified).is_some();
        }
        let aside = {
            let mut kept = self.kept.lock();
            // The package was fetched again while the old copy was being checked.
            if kept.get(digest).is_some_and(|kept| kept.trust == Trust::Verified) {
                return true;
            }
            kept.remove(digest).and_then(|_| self.put_aside(digest))
        };
        let error = found.err().map(tracing::field::display);
        // Windows keeps neither links nor the permission to run a file, so an intact package can have another digest there.
        if cfg!(unix) {
            tracing::warn!(digest, error, "function package is corrupt on this node's disk; fetching it again");
        }
        aside.iter().for_each(|path| remove(path));
        false
    }

    /// Moves an unpacked package into the cache, unless it is already there.
    pub(super) fn put(&self, unpacked: &Path, digest: &str) -> std::io::Result<()> {
        let place = self.folder.join(digest);
        let mut old = None;
        let put = {
            let mut kept = self.kept.lock();
            if kept.get(digest).is_some_and(|kept| kept.trust >= Trust::Synced) {
                Ok(())
            } else {
                // What an earlier process has left there may be damaged.
                if place.exists() {
                    old = self.put_aside(digest);
                }
                rename_folder(unpacked, &place)
            }
            .map(|()| {
                let whole = Kept { used: Instant::now(), trust: Trust::Verified };
                kept.insert(digest.to_owned(), whole);
            })
        };
        remove(unpacked);
        old.iter().for_each(|path| remove(path));
        put
    }

    /// Evicts packages idle for `unused_max`.
    pub(super) fn sweep(&self, unused_max: Duration) {
        let mut unused = Vec::new();
        self.kept.lock().retain(|digest, kept| {
            if kept.used.elapsed() < unused_max {
                return true;
            }
            unused.extend(self.put_aside(digest));
            // Windows does not move a folder that a process is using.
            self.folder.join(digest).exists()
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

fn synced_file(folder: &Path) -> PathBuf {
    folder.with_extension("synced")
}

#[cfg(not(target_os = "linux"))]
fn changed_at(_folder: &Path) -> Option<(i64, i64)> {
    None
}

#[cfg(target_os = "linux")]
fn changed_at(folder: &Path) -> Option<(i64, i64)> {
    use std::os::unix::fs::MetadataExt as _;
    let metadata = std::fs::metadata(folder).ok()?;
    Some((metadata.ctime(), metadata.ctime_nsec()))
}

pub(super) fn remove(path: &Path) {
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
    fn only_the_folder_that_was_synced_is_used_before_it_is_verified() {
        let (root, digest) = (tempfile::tempdir().unwrap(), "a".repeat(64));
        let restart = || PackageCache::open(root.path().join("packages")).unwrap();
        let unpack = |cache: &PackageCache| {
            let unpacked = cache.unused_name("folder");
            std::fs::create_dir(&unpacked).unwrap();
            cache.put(&unpacked, &digest).unwrap();
        };
        unpack(&restart());
        let cache = restart();
        cache.sync().unwrap();
        assert!(!cache.touch(&digest) && !restart().touch(&digest));

        unpack(&cache);
        cache.sync().unwrap();
        let cache = restart();
        assert!(cache.touch(&digest));
        // An empty folder does not have this digest.
        cache.check_synced(&PackageLimits::default());
        assert!(!cache.touch(&digest));

        // Longer than a tick of the kernel's clock for file times.
        std::thread::sleep(Duration::from_millis(50));
        unpack(&cache);
        assert!(!restart().touch(&digest));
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
