//! Downloads one file. Received data is kept in a partial file next to the destination until it is complete. An
//! interrupted download resumes where it stopped, provided that the content in the cluster has not changed.

use std::io::{self, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use yunbase_base::files;

use futures::StreamExt as _;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt as _;
use tokio::sync::watch;
use yunbase_client::storage::{Storage, StoredFile};

use super::landing::Landing;
use super::meter::Meter;
use crate::environment::Environment;
use crate::failure::CliError;
use crate::file_names::Folding;
use crate::json_file;

/// What may arrive before it is made durable and noted as arrived: an interruption costs no more than this.
const CHECKPOINT_BYTES: u64 = 64 << 20;

/// What is known about a part of a file that has arrived.
#[derive(Debug, Serialize, Deserialize)]
struct PartState {
    /// Of the file, so that nothing is put together of two contents.
    etag: String,
    /// Size of the file.
    bytes: u64,
    /// So much from its beginning is durable. What lies behind may be anything after a loss of power.
    arrived: u64,
}

/// A file that arrives.
struct Arriving<'a> {
    landing: &'a Landing,
    file: &'a StoredFile,
    part: tokio::fs::File,
    arrived: u64,
    durable: u64,
}

/// Fetches `file`; returns how much of it had to come.
pub(super) async fn fetch(
    storage: &Storage,
    file: &StoredFile,
    landing: &Landing,
    meter: &Meter,
    stop: &mut watch::Receiver<bool>,
) -> Result<u64, CliError> {
    let mut arriving = Arriving::begin(landing, file)?;
    let first = arriving.arrived;
    meter.count(first);
    match arriving.receive(storage, meter, stop).await {
        Ok(()) => {
            arriving.finish().await?;
            Ok(file.bytes - first)
        }
        Err(error) => {
            // Kept for the next attempt; that it could not be kept only makes that one longer.
            let _ = arriving.checkpoint().await;
            Err(error)
        }
    }
}

/// Downloads the files with these paths to the same paths below `root`. A file that fails does not stop the others.
pub(crate) async fn download_below(target: &Environment, paths: &[String], root: &Path) -> Result<(), CliError> {
    let storage = target.connect().await?.storage();
    let (meter, (_running, mut stop)) = (Meter::new(0), watch::channel(false));
    let mut failures = 0;
    // A path that ends with a slash marks a folder.
    let files = paths.iter().filter(|path| !path.ends_with('/'));
    let local: Vec<PathBuf> = files.clone().map(PathBuf::from).collect();
    let files: Vec<_> = files.zip(Folding::of(root).collisions(&local)).collect();
    for (path, collision) in files {
        let fetched = async {
            // A path can be both a file and a folder in the cluster, and can be no valid name here.
            let is_folder_too =
                paths.iter().any(|other| other.strip_prefix(path.as_str()).is_some_and(|rest| rest.starts_with('/')));
            let landing = match Landing::below(root, path) {
                Ok(landing) if !is_folder_too && collision.is_none() => landing,
                _ => {
                    let name = format!("renamed-{}", &blake3::hash(path.as_bytes()).to_hex()[..16]);
                    meter.say(&format!("`{}` is saved as {name}", path.escape_debug()));
                    Landing::below(root, &name)?
                }
            };
            let file = storage.stat(path).await?;
            let file =
                file.ok_or_else(|| CliError::failed(format!("`{}` was deleted meanwhile", path.escape_debug())))?;
            fetch(&storage, &file, &landing, &meter, &mut stop).await
        };
        if let Err(error) = Box::pin(fetched).await {
            meter.say(&format!("error: {error}"));
            failures += 1;
        }
    }
    match failures {
        0 => Ok(()),
        _ => Err(CliError::failed(format!("{failures} files could not be downloaded to {}", root.display()))),
    }
}

/// Writes a file to standard output.
pub(super) async fn print(storage: &Storage, file: &StoredFile, meter: &Meter) -> Result<(), CliError> {
    let mut content = storage.get_version(&file.path, &file.version, ..).await?;
    let mut out = tokio::io::stdout();
    while let Some(piece) = content.next().await {
        let piece = piece?;
        if let Err(error) = out.write_all(&piece).await {
            return settled(&error);
        }
        meter.count(piece.len() as u64);
    }
    out.flush().await.or_else(|error| settled(&error))
}

/// A reader that has seen enough is no failure.
fn settled(error: &io::Error) -> Result<(), CliError> {
    match error.kind() {
        io::ErrorKind::BrokenPipe => Ok(()),
        _ => Err(CliError::failed(format!("cannot write to standard output: {error}"))),
    }
}

fn failed(path: &Path, error: &io::Error) -> CliError {
    CliError::failed(format!("cannot write {}: {error}", path.display()))
}

impl<'a> Arriving<'a> {
    fn begin(landing: &'a Landing, file: &'a StoredFile) -> Result<Self, CliError> {
        landing.make_folders()?;
        let target = landing.path();
        if target.is_dir() {
            return Err(CliError::failed(format!("{} is a directory, expected a file", target.display())));
        }
        let path = landing.part();
        let mut part = files::without_link().read(true).open(&path).map_err(|error| failed(&path, &error))?;
        // What cannot be read says nothing, which is what a new download knows.
        let state: Option<PartState> = json_file::load(&landing.part_state(), "a download state file").ok().flatten();
        let there = part.metadata().map_err(|error| failed(&path, &error))?.len();
        let arrived = state
            .filter(|state| state.etag == file.etag && state.bytes == file.bytes)
            .map_or(0, |state| state.arrived.min(there).min(file.bytes));
        // What lies behind the part that is certain is forgotten.
        part.set_len(arrived)
            .and_then(|()| part.seek(SeekFrom::Start(arrived)))
            .map_err(|error| failed(&path, &error))?;
        Ok(Self { landing, file, part: tokio::fs::File::from_std(part), arrived, durable: arrived })
    }

    async fn receive(
        &mut self,
        storage: &Storage,
        meter: &Meter,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<(), CliError> {
        if self.arrived == self.file.bytes {
            return Ok(());
        }
        let (path, version) = (&self.file.path, &self.file.version);
        let mut content = storage.get_version(path, version, self.arrived..).await?;
        loop {
            let piece = tokio::select! {
                piece = content.next() => piece,
                _ = stop.wait_for(|stopping| *stopping) => {
                    return Err(CliError::failed("interrupted"));
                }
            };
            let Some(piece) = piece else { break };
            let piece = piece?;
            let written = self.part.write_all(&piece).await;
            written.map_err(|error| failed(&self.landing.part(), &error))?;
            self.arrived += piece.len() as u64;
            meter.count(piece.len() as u64);
            if self.arrived - self.durable >= CHECKPOINT_BYTES {
                self.checkpoint().await?;
            }
        }
        if self.arrived != self.file.bytes {
            return Err(CliError::failed(format!(
                "{} has {} bytes, but {} were received",
                self.file.path, self.file.bytes, self.arrived
            )));
        }
        Ok(())
    }

    /// Makes durable what has arrived, and notes it.
    async fn checkpoint(&mut self) -> Result<(), CliError> {
        if self.arrived == self.durable {
            return Ok(());
        }
        // Only a flush reports a write that failed in the background.
        let synced = match self.part.flush().await {
            Ok(()) => self.part.sync_data().await,
            failed => failed,
        };
        synced.map_err(|error| failed(&self.landing.part(), &error))?;
        let state = PartState { etag: self.file.etag.clone(), bytes: self.file.bytes, arrived: self.arrived };
        json_file::save(&self.landing.part_state(), &state)?;
        self.durable = self.arrived;
        Ok(())
    }

    /// Puts the file, which is whole, in its place.
    async fn finish(mut self) -> Result<(), CliError> {
        let (part, target) = (self.landing.part(), self.landing.path());
        let synced = match self.part.flush().await {
            Ok(()) => self.part.sync_all().await,
            failed => failed,
        };
        synced
            .and_then(|()| std::fs::rename(&part, &target))
            .and_then(|()| sync_folder(&target))
            .map_err(|error| failed(&target, &error))?;
        match std::fs::remove_file(self.landing.part_state()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed(&self.landing.part_state(), &error)),
            _ => Ok(()),
        }
    }
}

/// Makes durable that a file has its name.
fn sync_folder(path: &Path) -> io::Result<()> {
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    };
    files::sync_folder(folder)
}
