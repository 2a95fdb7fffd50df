//! Remembers an import until it has finished, so that repeating it after an interruption stores no row twice.
//!
//! The record is a file in the user's state directory. It has the seed from which rows without an `_id` get theirs.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use yunbase_base::clock::now_ms;
use yunbase_transfer::read::IdSeed;

/// Older records are deleted, because nobody is going to continue their imports.
const LIFE: Duration = Duration::from_secs(30 * 24 * 3600);

/// The record of a running import.
pub(super) struct Unfinished {
    path: PathBuf,
    /// Locked, because an import that is still running must not be continued.
    file: File,
    pub(super) ids: SeededIds,
}

/// Gives the rows of one input their ids.
#[derive(Clone, Copy)]
pub(super) struct SeededIds {
    seed: IdSeed,
    /// A stream is not known by its content, so each of its rows is.
    is_stream: bool,
}

impl SeededIds {
    pub(super) fn id(self, row: u64, document: &[u8]) -> String {
        self.seed.id(row, if self.is_stream { document } else { &[] })
    }
}

impl Unfinished {
    /// Records an import of `source`, or continues one of the same content. Blocks while it reads the file.
    pub(super) fn begin(env: &str, collection: &str, source: &Path) -> io::Result<Self> {
        let mut name = blake3::Hasher::new();
        name.update(format!("{env}\n{collection}\n").as_bytes());
        let is_stream = source.as_os_str() == "-" || !source.is_file();
        if !is_stream {
            name.update_reader(File::open(source)?)?;
        }
        let folder = folder().ok_or(io::ErrorKind::NotFound)?;
        fs::create_dir_all(&folder)?;
        delete_old(&folder)?;
        let path = folder.join(name.finalize().to_hex().as_str());
        let mut options = File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut file = options.read(true).write(true).create(true).truncate(false).open(&path)?;
        file.try_lock()?;
        let seed = match io::read_to_string(&file)?.parse() {
            Ok(seed) => seed,
            Err(_) => {
                let seed = IdSeed::new(now_ms());
                file.write_all(seed.to_string().as_bytes())?;
                file.sync_data()?;
                seed
            }
        };
        Ok(Self { path, file, ids: SeededIds { seed, is_stream } })
    }

    /// Forgets the import, so that the same file can be added again on purpose.
    pub(super) fn finish(self) -> io::Result<()> {
        // Another import may have opened the file already.
        self.file.set_len(0)?;
        fs::remove_file(&self.path)
    }
}

fn folder() -> Option<PathBuf> {
    let named = std::env::var_os("XDG_STATE_HOME").filter(|value| !value.is_empty()).map(PathBuf::from);
    let state = named.or_else(|| Some(std::env::home_dir()?.join(".local").join("state")))?;
    Some(state.join("yunbase").join("imports"))
}

fn delete_old(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)?.flatten() {
        let modified = entry.metadata().and_then(|metadata| metadata.modified());
        if modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > LIFE)) {
            // Another import may have deleted it first.
            let _ = fs::remove_file(entry.path());
        }
    }
    Ok(())
}
