//! Packs a function's folder into one file and uploads it as a file of the environment. Only the chunks that the cluster
//! does not have are sent.

use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::sync::Arc;

use tempfile::NamedTempFile;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use yunbase_base::functions::server::BOOTSTRAP;
use yunbase_client::storage::{Condition, Storage};
use yunbase_functions::package::{PackageLimits, Part, Summary, check_function};

use super::dependencies::Source;
use super::project::LocalFunction;
use yunbase_cli::failure::CliError;

/// Where packages wait for their deploy. The cluster removes them when that has succeeded.
const WAITING: &str = ".yunbase/packages";

/// A packed function.
#[derive(Debug)]
pub(super) struct Package {
    pub(super) summary: Summary,
    own: Archive,
    /// The installation, if that is packed separately.
    shared: Option<Arc<Archive>>,
}

/// A packed folder.
#[derive(Debug)]
pub(super) struct Archive {
    part: Part,
    file: NamedTempFile,
    bytes: u64,
}

/// A package in the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Sent {
    pub(super) path: String,
    pub(super) version: String,
}

impl Package {
    /// Packs what `source` holds.
    pub(super) async fn of(source: Source) -> Result<Self, CliError> {
        let failed = |error: String| CliError::failed(format!("cannot package it: {error}"));
        let packing = tokio::task::spawn_blocking(move || packed(&source));
        packing
            .await
            .map_err(|error| failed(error.to_string()))?
            .map_err(failed)
    }

    /// Puts it into the cluster. A deploy consumes the file, so functions with the same content each need their own.
    pub(super) async fn send(&self, function: &str, storage: &Storage) -> Result<Sent, CliError> {
        let Summary {
            digest,
            files,
            bytes,
        } = &self.summary;
        let path = format!("{WAITING}/{function}/{digest}.tar");
        let (content, archive_bytes) = self
            .open()
            .await
            .map_err(|error| CliError::failed(format!("cannot reread the package: {error}")))?;
        let stored = storage.put_file(path.as_str(), content).await?;
        eprintln!(
            "{function}: {files} files with {bytes} bytes; uploaded {} of the archive's {archive_bytes} bytes",
            stored.sent_bytes
        );
        Ok(Sent {
            path,
            version: stored.file.version,
        })
    }

    /// Its content as one tar file, and the size of that.
    async fn open(&self) -> std::io::Result<(Box<dyn AsyncRead + Send + Unpin>, u64)> {
        let own = tokio::fs::File::open(self.own.file.path()).await?;
        let Some(shared) = &self.shared else {
            return Ok((Box::new(own), self.own.bytes));
        };
        let own_bytes = self.own.bytes.saturating_sub(Part::END_BYTES);
        let rest = tokio::fs::File::open(shared.file.path()).await?;
        Ok((
            Box::new(own.take(own_bytes).chain(rest)),
            own_bytes + shared.bytes,
        ))
    }
}

impl Sent {
    /// Removes it again where its deploy has not.
    pub(super) async fn discard(self, storage: &Storage) {
        let version = Condition::Version(self.version);
        if let Err(error) = storage.delete(&self.path, version).await {
            tracing::debug!(%error, path = self.path, "cannot delete uploaded package");
        }
    }
}

/// Refuses a function without the module that its handler names, before npm runs or anything is sent. Whether that can be loaded
/// only the nodes can say, which have the Node.js that it is for.
pub(super) fn check_main(function: &LocalFunction) -> Result<(), CliError> {
    let module = match function.settings.config.handler.as_str() {
        "" => "index",
        BOOTSTRAP => BOOTSTRAP,
        // The cluster refuses what is no handler.
        handler => match handler.rsplit_once('.') {
            Some((module, _)) => module,
            None => return Ok(()),
        },
    };
    check_function(&function.folder, module).map_err(|error| CliError::usage(error.to_string()))
}

fn packed(source: &Source) -> Result<Package, String> {
    let mut own = archive(source.path(), &source.ignored())?;
    let shared = source.installation().map(|installation| {
        let pack = || archive(installation.folder(), &[]).map(Arc::new);
        installation.archive.get_or_init(pack).clone()
    });
    let shared = shared.transpose()?;
    if let Some(shared) = &shared {
        let appended = own.part.append(&shared.part);
        appended.map_err(|error| error.to_string())?;
    }
    Ok(Package {
        summary: own.part.summary(),
        own,
        shared,
    })
}

fn archive(folder: &Path, ignored: &[String]) -> Result<Archive, String> {
    let mut file = NamedTempFile::new().map_err(|error| error.to_string())?;
    let mut out = BufWriter::new(file.as_file_mut());
    let part = Part::pack(folder, ignored, &PackageLimits::default(), &mut out);
    let part = part.map_err(|error| error.to_string())?;
    out.flush().map_err(|error| error.to_string())?;
    drop(out);
    let facts = file
        .as_file()
        .metadata()
        .map_err(|error| error.to_string())?;
    Ok(Archive {
        part,
        file,
        bytes: facts.len(),
    })
}
