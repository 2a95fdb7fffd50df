//! Storage usage, replica placement and integrity checks.

use std::collections::BTreeMap;

use super::file::{StoredFile, required};
use super::{SERVICE, Storage};
use crate::call::Call;
use crate::decision::{Class, Next, decide};
use crate::error::{Error, Result};
use crate::limits::FILE_TRANSFER_DEADLINE_MIN;
use crate::proto;

/// Replica placement and deduplication statistics of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileDetail {
    /// The file.
    pub file: StoredFile,
    /// Chunks that it is made of.
    pub chunks: u64,
    /// Unique chunks.
    pub unique_chunks: u64,
    /// Size of the unique chunks.
    pub unique_bytes: u64,
    /// Their compressed size on one node.
    pub stored_bytes: u64,
    /// The lowest replica count of any chunk.
    pub replicas_min: u32,
    /// The target replica count.
    pub replicas_wanted: u32,
    /// Chunks by node.
    pub holders: BTreeMap<u64, u64>,
    /// Files in the environment with the same content, including this one; `None` if counting would be too slow.
    pub files_with_same_content: Option<u64>,
}

/// A consistent snapshot of an environment's file counts and sizes. Sizes are logical: before deduplication and compression.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FileUsage {
    /// Files.
    pub files: u64,
    /// Their total size.
    pub bytes: u64,
    /// Restorable deleted files.
    pub deleted_files: u64,
    /// Their total size.
    pub deleted_bytes: u64,
    /// Parts of uploads that have not been completed.
    pub unfinished_parts: u64,
    /// Their total size.
    pub unfinished_bytes: u64,
}

/// The result of verifying all files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// Files checked.
    pub files: u64,
    /// Their total size.
    pub bytes: u64,
    /// Their chunks.
    pub chunks: u64,
    /// Replicas missing from their nodes.
    pub missing_copies: u64,
    /// Replicas that do not match their hash.
    pub damaged_copies: u64,
    /// Chunks without any intact copy.
    pub lost_chunks: u64,
    /// The first files with lost chunks.
    pub lost_files: Vec<String>,
    /// Unreferenced chunks kept past the grace period.
    pub unnamed_chunks: u64,
    /// Replicas repaired during the check.
    pub repaired_copies: u64,
    /// Unreachable nodes.
    pub unreachable: Vec<u64>,
}

impl VerifyReport {
    /// Whether no problem was found.
    pub fn is_clean(&self) -> bool {
        self.missing_copies == 0
            && self.damaged_copies == 0
            && self.lost_chunks == 0
            && self.lost_files.is_empty()
            && self.unnamed_chunks == 0
            && self.unreachable.is_empty()
    }
}

impl From<proto::VerifyFilesReport> for VerifyReport {
    fn from(reply: proto::VerifyFilesReport) -> Self {
        Self {
            files: reply.files,
            bytes: reply.bytes,
            chunks: reply.chunks,
            missing_copies: reply.missing_copies,
            damaged_copies: reply.damaged_copies,
            lost_chunks: reply.lost_chunks,
            lost_files: reply.lost_files,
            unnamed_chunks: reply.unnamed_chunks,
            repaired_copies: reply.repaired_copies,
            unreachable: reply.unreachable,
        }
    }
}

impl Storage {
    /// File counts and total sizes. Cheap regardless of the number of files.
    pub async fn usage(&self) -> Result<FileUsage> {
        let message = proto::FileUsageRequest { env: self.env_name() };
        let reply = self
            .call(self.repeatable("Usage"), message, |mut client, request| async move { client.usage(request).await })
            .await?;
        Ok(FileUsage {
            files: reply.files,
            bytes: reply.bytes,
            deleted_files: reply.deleted_files,
            deleted_bytes: reply.deleted_bytes,
            unfinished_parts: reply.unfinished_parts,
            unfinished_bytes: reply.unfinished_bytes,
        })
    }

    /// A file's replica placement.
    pub async fn describe(&self, path: &str) -> Result<FileDetail> {
        let message = proto::DescribeFileRequest { env: self.env_name(), path: path.to_owned() };
        // A large file has many chunks to ask about.
        let call = self.repeatable("Describe").within(FILE_TRANSFER_DEADLINE_MIN);
        let reply =
            self.call(call, message, |mut client, request| async move { client.describe(request).await }).await?;
        Ok(FileDetail {
            file: required(reply.file)?,
            chunks: reply.chunks,
            unique_chunks: reply.unique_chunks,
            unique_bytes: reply.unique_bytes,
            stored_bytes: reply.stored_bytes,
            replicas_min: reply.replicas_min,
            replicas_wanted: reply.replicas_wanted,
            holders: reply.holders.into_iter().collect(),
            files_with_same_content: Some(reply.files_with_same_content).filter(|files| *files > 0),
        })
    }

    /// Verifies every file in the environment; `deep` reads and hashes every replica. Calls `progress` periodically. An
    /// interrupted check is not resumed.
    pub async fn verify(&self, deep: bool, mut progress: impl FnMut(&VerifyReport) + Send) -> Result<VerifyReport> {
        let message = proto::VerifyFilesRequest { env: self.env_name(), deep };
        // Reports come at most once per file, and one file may have many chunks.
        let pause_max = self.client.deadline().max(FILE_TRANSFER_DEADLINE_MIN);
        let call = Call::repeatable(SERVICE, "Verify", pause_max);
        let mut reports =
            self.call(call, message, |mut client, request| async move { client.verify(request).await }).await?;
        loop {
            let reply = tokio::time::timeout(pause_max, reports.message()).await;
            let reply = reply
                .map_err(|_| Error::unavailable(format!("no progress report received for {pause_max:?}")))?
                .map_err(|status| match decide(Class::Repeatable, &status) {
                    Next::Fail(error) | Next::Again(error) => error,
                })?
                .ok_or_else(|| Error::unavailable("verification ended before the final report"))?;
            let is_final = reply.is_final;
            let report = VerifyReport::from(reply);
            progress(&report);
            if is_final {
                return Ok(report);
            }
        }
    }
}
