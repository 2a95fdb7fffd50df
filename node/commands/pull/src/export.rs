//! Exports the vendor's collections into one sorted temporary file, and notes the files that the documents mention.

use std::fs::File;
use std::path::Path;

use bson::RawDocument;
use yunbase_base::ids::with_id_first;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::text;
use yunbase_transfer::read::{self, FileFormat, Input, JsonOptions, Options, Place, Product};

use crate::documents::key_of;
use crate::files::Inventory;
use crate::links::{decode_if_mentioning, each_string};
use crate::outcome::{Progress, Tally};
use crate::sort::Sorter;
use crate::sparse::UniqueIndex;
use crate::vendor::{Vendor, VendorError};
use crate::{local, mentions};

/// What an export contained.
pub(crate) struct Exported {
    pub(crate) rows: u64,
    /// Why documents may be missing.
    pub(crate) fault: Option<Text>,
}

/// Where the exports go.
pub(crate) struct Exporter<'a> {
    pub(crate) vendor: &'a Vendor,
    pub(crate) folder: &'a Path,
    pub(crate) documents: &'a mut Sorter,
    pub(crate) inventory: &'a mut Inventory,
}

impl Exporter<'_> {
    /// Adds the documents of `collection` under keys that begin with `prefix`.
    pub(crate) async fn export(
        &mut self,
        collection: &str,
        prefix: &[u8],
        indexes: &mut [UniqueIndex],
        tally: &mut Tally,
    ) -> Result<Exported, CliError> {
        let mut progress = Progress::new(&format!("exporting {collection}"), Some(tally.vendor));
        let downloaded = async {
            let job = self.vendor.export(collection, &mut progress).await?;
            let file = match job.exported {
                0 => None,
                _ => Some(self.vendor.download(&job.url, self.folder).await?.file),
            };
            Ok::<_, VendorError>((job, file))
        };
        let mut exported = Exported { rows: 0, fault: None };
        let (job, file) = match downloaded.await {
            Ok(downloaded) => downloaded,
            Err(error) => {
                let reason = error.refusal()?;
                exported.fault = Some(text!("the export failed: {reason}", "导出失败：{reason}"));
                return Ok(exported);
            }
        };
        if let Some(file) = file {
            self.read(file, prefix, indexes, &mut exported, tally, &mut progress)?;
        }
        let (rows, expected) = (exported.rows, job.exported + job.failed);
        if rows < expected {
            let fault = text!(
                "the export has {rows} of {expected} documents",
                "导出结果只有 {rows} 个文档，应有 {expected} 个"
            );
            exported.fault.get_or_insert(fault);
        }
        Ok(exported)
    }

    fn read(
        &mut self,
        file: File,
        prefix: &[u8],
        indexes: &mut [UniqueIndex],
        exported: &mut Exported,
        tally: &mut Tally,
        progress: &mut Progress,
    ) -> Result<(), CliError> {
        let options = Options {
            format: Some(FileFormat::Jsonl),
            encoding: "utf-8".parse().ok(),
            json: JsonOptions { product: Some(Product::WxCloud), ..JsonOptions::default() },
            ..Options::default()
        };
        let plan = read::inspect(Input::opened(file).map_err(local)?, &options);
        let mut unreadable = |refusal| {
            exported.fault = Some(text!("the export cannot be read: {refusal}", "无法读取导出结果：{refusal}"));
        };
        let rows = plan.and_then(|plan| plan.rows(Place::default()));
        for row in rows.map_err(&mut unreadable).into_iter().flatten() {
            let Ok(row) = row.map_err(&mut unreadable) else {
                break;
            };
            exported.rows += 1;
            progress.advance(1);
            let keyed = row.document.map_err(|reason| reason.to_string());
            match keyed.and_then(|bytes| Ok((key_of(&bytes).ok_or("it has no _id")?, bytes))) {
                Ok((key, bytes)) => {
                    for index in &mut *indexes {
                        index.observe(&bytes);
                    }
                    self.add([prefix, &key].concat(), &bytes).map_err(local)?;
                }
                Err(reason) => tally.fail(&format!("line {}", row.number), &reason),
            }
        }
        Ok(())
    }

    fn add(&mut self, key: Vec<u8>, bytes: &[u8]) -> std::io::Result<()> {
        if let Some(mut document) = decode_if_mentioning(bytes) {
            let owner = document.get_str("_openid").unwrap_or_default().to_owned();
            let mut noted = Ok(());
            each_string(&mut document, &mut |text| {
                for mention in mentions::find(text, &self.vendor.env) {
                    for (path, _) in &mention.readings {
                        if noted.is_ok() {
                            noted = self.inventory.mention(path, mention.bucket, &owner);
                        }
                    }
                }
            });
            noted?;
        }
        // The cluster stores `_id` first, and versions are hashes of the stored bytes.
        let moved = RawDocument::from_bytes(bytes).ok().and_then(with_id_first);
        let stored = moved.map_or_else(|| bytes.to_vec(), |moved| moved.into_bytes());
        self.documents.push(key, stored)
    }
}
