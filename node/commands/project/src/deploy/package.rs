//! Packs a function's folder into one file and uploads it as a file of the environment. Only the chunks that the cluster
//! does not have are sent.

use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::sync::Arc;

use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use yunbase_base::functions::server::BOOTSTRAP;
use yunbase_client::storage::{Condition, Storage};
use yunbase_workers::package::settings::{OVERRIDES_FILE, SHARED_WORKER, shared_worker};
use yunbase_workers::package::{PackageLimits, Part, Summary, check_function};

use super::dependencies::Source;
use super::project::LocalFunction;
use super::{entry_module, lenient_json};
use yunbase_cli::failure::CliError;
use yunbase_cli::{say, sayln};

/// Where packages wait for their deploy. The cluster removes them when that has succeeded.
const WAITING: &str = ".yunbase/packages";

/// A packed function.
#[derive(Debug)]
pub(super) struct Package {
    pub(super) summary: Summary,
    /// Its own files; the file with its overrides, if it needs one; and the installation, if that is packed separately.
    archives: Vec<Arc<Archive>>,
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
    /// Packs what `source` holds, and the settings `overrides` as the file that nodes read them from.
    pub(super) async fn of(source: Source, overrides: Option<Value>) -> Result<Self, CliError> {
        let failed = |error: String| CliError::failed(say!("cannot package it: {error}", "无法打包：{error}"));
        let packing = tokio::task::spawn_blocking(move || packed(&source, overrides.as_ref()));
        packing.await.map_err(|error| failed(error.to_string()))?.map_err(failed)
    }

    /// Puts it into the cluster. A deploy consumes the file, so functions with the same content each need their own.
    pub(super) async fn send(&self, function: &str, storage: &Storage) -> Result<Sent, CliError> {
        let Summary { digest, files, bytes } = &self.summary;
        let path = format!("{WAITING}/{function}/{digest}.tar");
        let (content, archive_bytes) = self.open().await.map_err(|error| {
            CliError::failed(say!("cannot reread the package: {error}", "无法重新读取代码包：{error}"))
        })?;
        let stored = storage.put_file(path.as_str(), content).await?;
        sayln!(
            "{function}: {files} files with {bytes} bytes; uploaded {} of the archive's {archive_bytes} bytes",
            "{function}：{files} 个文件，共 {bytes} 字节；代码包 {archive_bytes} 字节，实际上传 {} 字节",
            stored.sent_bytes
        );
        Ok(Sent { path, version: stored.file.version })
    }

    /// Its content as one tar file, and the size of that.
    async fn open(&self) -> std::io::Result<(Box<dyn AsyncRead + Send + Unpin>, u64)> {
        let mut content: Box<dyn AsyncRead + Send + Unpin> = Box::new(tokio::io::empty());
        let mut total = 0;
        for (index, archive) in self.archives.iter().enumerate() {
            let bytes = match index + 1 == self.archives.len() {
                true => archive.bytes,
                false => archive.bytes.saturating_sub(Part::END_BYTES),
            };
            let file = tokio::fs::File::open(archive.file.path()).await?;
            content = Box::new(content.chain(file.take(bytes)));
            total += bytes;
        }
        Ok((content, total))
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
    entry_module::check_encoding(&function.folder, module)?;
    check_function(&function.folder, module).map_err(|error| CliError::usage(error.to_string()))
}

/// The settings that nodes read from the package, where the project's files give other values than the function's own.
pub(super) fn overrides(function: &LocalFunction) -> Result<Option<Value>, CliError> {
    let Some(shares) = function.settings.shares else {
        return Ok(None);
    };
    let own = lenient_json::read(&function.folder.join("config.json"))?.unwrap_or_default();
    let own = shared_worker(&own).map_err(CliError::usage)?.unwrap_or(true);
    Ok((shares != own).then(|| json!({ SHARED_WORKER: shares })))
}

fn packed(source: &Source, overrides: Option<&Value>) -> Result<Package, String> {
    // Only the project decides what that file holds, even if the function's folder has a copy from a deployed version.
    let ignored = [source.ignored(), vec![format!("/{OVERRIDES_FILE}")]].concat();
    let mut first = archive(source.path(), &ignored)?;
    let mut rest = Vec::new();
    if let Some(overrides) = overrides {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let written = std::fs::write(folder.path().join(OVERRIDES_FILE), overrides.to_string());
        written.map_err(|error| error.to_string())?;
        rest.push(Arc::new(archive(folder.path(), &[])?));
    }
    let shared = source.installation().map(|installation| {
        let pack = || archive(installation.folder(), &[]).map(Arc::new);
        installation.archive.get_or_init(pack).clone()
    });
    rest.extend(shared.transpose()?);
    for next in &rest {
        let appended = first.part.append(&next.part);
        appended.map_err(|error| error.to_string())?;
    }
    Ok(Package { summary: first.part.summary(), archives: [vec![Arc::new(first)], rest].concat() })
}

fn archive(folder: &Path, ignored: &[String]) -> Result<Archive, String> {
    let mut file = NamedTempFile::new().map_err(|error| error.to_string())?;
    let mut out = BufWriter::new(file.as_file_mut());
    let part = Part::pack(folder, ignored, &PackageLimits::default(), &mut out);
    let part = part.map_err(|error| error.to_string())?;
    out.flush().map_err(|error| error.to_string())?;
    drop(out);
    let facts = file.as_file().metadata().map_err(|error| error.to_string())?;
    Ok(Archive { part, file, bytes: facts.len() })
}
