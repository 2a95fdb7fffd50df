//! Reads and edits the contents of packages for users.
//!
//! Packages are read from the cluster, with each chunk checked against its hash, and never from the local unpacked copy.
//! A version that reuses files therefore has them exactly as they were deployed.

use std::io::{BufWriter, Cursor};

use bytes::Bytes;
use tokio::sync::SemaphorePermit;
use yunbase_base::call::Failure;
use yunbase_files::blobs::{WriteOptions, Written};
use yunbase_workers::package::{self, Edits, SourceFiles, Summary};

use super::{Packages, bytes_of, failed, on_thread, refused};
use crate::record::VersionRecord;

/// Maximum concurrent source reads and builds. Each uses the package's size in disk space; others wait.
pub(super) const TURNS_MAX: usize = 4;

/// Source code for a version, without a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NewCode {
    /// All of it, as a zip file.
    Zip(Bytes),
    /// Edits to a version.
    Edits(Edits),
}

/// A locally built package, unpacked and stored. Its chunks stay pinned until this is dropped.
pub(crate) struct Made {
    pub(crate) summary: Summary,
    /// Dependencies listed in `package.json` but not included.
    pub(crate) missing: Vec<String>,
    pub(crate) stored: Written,
}

impl Packages {
    /// The files of a version.
    pub(crate) async fn source(&self, version: &VersionRecord) -> Result<SourceFiles, Failure> {
        let _turn = self.source_turn().await?;
        let package = self.receive(&version.content, bytes_of(version)).await?;
        on_thread(move || package::read_source(&mut package.open()?).map_err(refused)).await
    }

    /// Builds a package from `code`, applying edits on top of `base`. Fails if the handler module is missing.
    pub(crate) async fn make(
        &self,
        code: NewCode,
        base: Option<&VersionRecord>,
        module: &str,
    ) -> Result<Made, Failure> {
        let _turn = self.source_turn().await?;
        let base = match (&code, base) {
            (NewCode::Edits(_), Some(base)) => Some(self.receive(&base.content, bytes_of(base)).await?),
            _ => None,
        };
        let package = self.new_file()?;
        let (into, limits) = (package.clone(), self.0.limits);
        on_thread(move || {
            let mut out = BufWriter::new(&into.file);
            let packed = match code {
                NewCode::Zip(zip) => package::pack_zip(Cursor::new(zip), &limits, &mut out),
                NewCode::Edits(edits) => {
                    let base = base.as_ref().map(|base| base.open()).transpose()?;
                    package::pack_edited(base, edits, &limits, &mut out)
                }
            };
            packed.map_err(refused)
        })
        .await?;
        let summary = self.unpack(package.clone(), &[]).await?;
        self.check(&summary, module).await?;
        let place = self.place(&summary);
        let missing = on_thread(move || package::missing_dependencies(&place).map_err(refused));
        let missing = missing.await?;
        let content = tokio::fs::File::open(&package.path).await;
        let content = content.map_err(|error| failed(&error))?;
        let options = WriteOptions { bytes_max: u64::MAX, md5: false };
        Ok(Made { summary, missing, stored: self.0.files.blobs().write(content, options).await? })
    }

    async fn source_turn(&self) -> Result<SemaphorePermit<'_>, Failure> {
        let turn = self.0.source_turns.acquire().await;
        turn.map_err(|error| failed(&error))
    }
}
