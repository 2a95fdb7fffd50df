//! The cache of thumbnails on disk: one file for each, within a limit in bytes.
//!
//! Files are not synced. Each starts with a hash of its name and content, so a torn or damaged one is never served. The
//! modification time records the last use. Nobody can request the thumbnail of a deleted file, so it leaves after
//! [`UNUSED_LIFE`]. Every failure is only a cache miss.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use parking_lot::Mutex;
use yunbase_base::retention;

use super::thumbnails::Thumbnail;

/// A file names its media type by the position in this list.
const MEDIA_TYPES: [&str; 3] = ["image/jpeg", "image/png", "image/webp"];
/// A file takes a whole number of these.
const BLOCK_BYTES: u64 = 4096;
/// A larger result is no thumbnail, and would displace hundreds.
const THUMBNAIL_BYTES_MAX: usize = 4 << 20;
const UNUSED_LIFE: Duration = Duration::from_secs(24 * 3600);
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const SWEEP_INTERVAL: Duration = Duration::from_secs(3600);

type HasRoom = Box<dyn Fn() -> bool + Send + Sync>;

pub(super) struct Folder {
    path: PathBuf,
    bytes_max: u64,
    has_room: HasRoom,
    /// At least what the files take; `None` until they have been counted. Held while files are added or swept.
    bytes: Mutex<Option<u64>>,
}

fn checksum(key: &blake3::Hash, kind: u8, content: &[u8]) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new_keyed(key.as_bytes());
    hasher.update(&[kind]).update(content).finalize()
}

fn on_disk(length: u64) -> u64 {
    length.max(1).next_multiple_of(BLOCK_BYTES)
}

impl Folder {
    pub(super) fn new(path: PathBuf, bytes_max: u64, has_room: HasRoom) -> Arc<Self> {
        Arc::new(Self { path, bytes_max, has_room, bytes: Mutex::new(None) })
    }

    /// Sweeps now, every hour, and when the disk is below its reserve, until the folder is dropped.
    pub(super) fn sweep_regularly(self: &Arc<Self>) {
        let weak = Arc::downgrade(self);
        tokio::spawn(async move {
            let per_sweep = retention::limited(SWEEP_INTERVAL).as_secs() / CHECK_INTERVAL.as_secs();
            let mut checks: u64 = 0;
            while let Some(folder) = weak.upgrade() {
                if checks.is_multiple_of(per_sweep) || !(folder.has_room)() {
                    // It fails only when the runtime stops.
                    let _ = tokio::task::spawn_blocking(move || folder.sweep()).await;
                }
                checks += 1;
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        });
    }

    fn file(&self, key: &blake3::Hash) -> PathBuf {
        self.path.join(key.to_hex().as_str())
    }

    /// Blocks.
    pub(super) fn read(&self, key: &blake3::Hash) -> Option<Thumbnail> {
        let mut file = File::open(self.file(key)).ok()?;
        let mut stored = Vec::new();
        file.read_to_end(&mut stored).ok()?;
        let (hash, rest) = stored.split_first_chunk::<32>()?;
        let (kind, content) = rest.split_first()?;
        if checksum(key, *kind, content).as_bytes() != hash {
            return None;
        }
        // If this fails, the file is only removed early.
        let _ = file.set_modified(SystemTime::now());
        let media_type = *MEDIA_TYPES.get(usize::from(*kind))?;
        Some((media_type, Bytes::copy_from_slice(content)))
    }

    /// Blocks.
    pub(super) fn write(&self, key: &blake3::Hash, thumbnail: &Thumbnail) {
        if let Err(error) = self.try_write(key, thumbnail) {
            tracing::debug!(%error, "failed to store a thumbnail");
            let _ = fs::remove_file(self.file(key));
        }
    }

    fn try_write(&self, key: &blake3::Hash, (media_type, content): &Thumbnail) -> io::Result<()> {
        let Some(kind) = MEDIA_TYPES.iter().position(|known| known == media_type) else {
            return Ok(());
        };
        if content.len() > THUMBNAIL_BYTES_MAX || !(self.has_room)() {
            return Ok(());
        }
        let mut stored = checksum(key, kind as u8, content).as_bytes().to_vec();
        stored.push(kind as u8);
        stored.extend_from_slice(content);
        let needed = on_disk(stored.len() as u64);
        let mut bytes = self.bytes.lock();
        let used = match *bytes {
            Some(used) if used + needed <= self.bytes_max => used,
            // A tenth is freed, so that the folder is not listed for every file.
            _ => self.trim((self.bytes_max - self.bytes_max / 10).saturating_sub(needed))?,
        };
        *bytes = Some(used + needed);
        fs::create_dir_all(&self.path)?;
        fs::write(self.file(key), stored)
    }

    /// Removes the files that are not in use, or all if the disk is below its reserve.
    fn sweep(&self) {
        let limit = if (self.has_room)() { self.bytes_max } else { 0 };
        let mut bytes = self.bytes.lock();
        match self.trim(limit) {
            Ok(used) => *bytes = Some(used),
            Err(error) => tracing::warn!(%error, "failed to remove old thumbnails"),
        }
    }

    /// Keeps the most recently used files that fit into `limit`, and returns what they take.
    fn trim(&self, limit: u64) -> io::Result<u64> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            entries => entries?,
        };
        let now = SystemTime::now();
        let mut files = Vec::new();
        for entry in entries {
            let entry = entry?;
            let Ok(metadata) = entry.metadata() else {
                continue;
            };
            // A time in the future comes from a wrong clock, and must not keep the file.
            let age = now.duration_since(metadata.modified()?);
            let age = age.unwrap_or_else(|ahead| ahead.duration());
            if metadata.is_file() {
                files.push((age, on_disk(metadata.len()), entry.file_name()));
            }
        }
        files.sort_unstable();
        let mut used = 0;
        for (age, size, name) in files {
            if age < retention::limited(UNUSED_LIFE) && used + size <= limit {
                used += size;
            } else if let Err(error) = fs::remove_file(self.path.join(name))
                && error.kind() != io::ErrorKind::NotFound
            {
                return Err(error);
            }
        }
        Ok(used)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    fn key(number: u8) -> blake3::Hash {
        blake3::hash(&[number])
    }

    fn thumbnail() -> Thumbnail {
        ("image/webp", Bytes::from_static(b"pixels"))
    }

    fn open(dir: &tempfile::TempDir) -> Arc<Folder> {
        Folder::new(dir.path().join("t"), 10 * BLOCK_BYTES, Box::new(|| true))
    }

    fn make_old(folder: &Folder, number: u8, age: Duration) {
        let file = File::open(folder.file(&key(number))).unwrap();
        file.set_modified(SystemTime::now() - age).unwrap();
    }

    #[test]
    fn only_whole_files_are_served_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        open(&dir).write(&key(1), &thumbnail());
        let folder = open(&dir);
        assert_eq!(folder.read(&key(1)), Some(thumbnail()));
        let stored = fs::read(folder.file(&key(1))).unwrap();
        for length in 0..stored.len() {
            fs::write(folder.file(&key(1)), &stored[..length]).unwrap();
            assert_eq!(folder.read(&key(1)), None);
        }
        fs::write(folder.file(&key(2)), &stored).unwrap();
        assert_eq!(folder.read(&key(2)), None);
    }

    #[test]
    fn the_least_recently_used_files_leave_at_the_limit() {
        let dir = tempfile::tempdir().unwrap();
        for number in 0..30 {
            // What earlier runs have left counts too.
            let folder = open(&dir);
            for number in [2 * number, 2 * number + 1] {
                folder.write(&key(number), &thumbnail());
                make_old(&folder, number, Duration::from_secs(1000 - u64::from(number)));
                assert!(folder.read(&key(0)).is_some());
                assert!(fs::read_dir(&folder.path).unwrap().count() <= 10);
            }
        }
        let folder = open(&dir);
        assert!(folder.read(&key(1)).is_none() && folder.read(&key(59)).is_some());
    }

    #[test]
    fn unused_files_leave_and_a_full_disk_gets_all_space_back() {
        static HAS_ROOM: AtomicBool = AtomicBool::new(true);
        let dir = tempfile::tempdir().unwrap();
        let has_room = Box::new(|| HAS_ROOM.load(Ordering::Relaxed));
        let folder = Folder::new(dir.path().to_owned(), 1 << 20, has_room);
        let present = || [1, 2, 3].map(|number| folder.file(&key(number)).exists());
        folder.write(&key(1), &thumbnail());
        folder.write(&key(2), &thumbnail());
        make_old(&folder, 1, 2 * UNUSED_LIFE);
        folder.sweep();
        HAS_ROOM.store(false, Ordering::Relaxed);
        folder.write(&key(3), &thumbnail());
        assert_eq!(present(), [false, true, false]);
        folder.sweep();
        assert_eq!(present(), [false; 3]);
    }
}
