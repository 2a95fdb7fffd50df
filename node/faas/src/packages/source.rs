//! Reads and edits the contents of packages for users.
//!
//! Packages are read from the cluster, with each chunk checked against its hash, and never from the local unpacked copy.
//! A version that reuses files therefore has them exactly as they were deployed.

use std::io::{BufWriter, Cursor};

use bytes::Bytes;
use tokio::sync::SemaphorePermit;
use yunbase_base::call::Failure;
use yunbase_files::blobs::{WriteOptions, Written};
use yunbase_functions::package::{self, Edits, SourceFiles, Summary};

use super::{Packages, bytes_of, failed, on_thread, refused};
use crate::record::VersionRecord;

/// Packages that are read or made for people at once. Each takes its size on the disk; the others wait for a turn.
pub(super) const TURNS_MAX: usize = 4;

/// Code for a version, from somebody who has no package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NewCode {
    /// All of it, as a zip file.
    Zip(Bytes),
    /// What changes of a version.
    Edits(Edits),
}

/// A package that was made here. It is unpacked and stored, and kept in the cluster for as long as this lives.
pub(crate) struct Made {
    pub(crate) summary: Summary,
    /// Dependencies that its `package.json` names, and that it does not bring.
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

    /// Makes a package of `code`, which changes that of `base` where it only changes something; refuses one without the module that
    /// has the handler.
    pub(crate) async fn make(
        &self,
        code: NewCode,
        base: Option<&VersionRecord>,
        module: &str,
    ) -> Result<Made, Failure> {
        let _turn = self.source_turn().await?;
        let base = match (&code, base) {
            (NewCode::Edits(_), Some(base)) => {
                Some(self.receive(&base.content, bytes_of(base)).await?)
            }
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
        let summary = self.unpack(package.clone()).await?;
        self.check(&summary, module).await?;
        let place = self.place(&summary);
        let missing = on_thread(move || package::missing_dependencies(&place).map_err(refused));
        let missing = missing.await?;
        let content = tokio::fs::File::open(&package.path).await;
        let content = content.map_err(|error| failed(&error))?;
        let options = WriteOptions {
            bytes_max: u64::MAX,
            md5: false,
        };
        Ok(Made {
            summary,
            missing,
            stored: self.0.files.blobs().write(content, options).await?,
        })
    }

    async fn source_turn(&self) -> Result<SemaphorePermit<'_>, Failure> {
        let turn = self.0.source_turns.acquire().await;
        turn.map_err(|error| failed(&error))
    }
}
