//! Has the cluster remember an import until it has finished, so that repeating it after an interruption stores no row twice.
//!
//! The record has the seed from which rows without an `_id` get theirs. An import whose rows all have one needs no record.

use std::fs::File;
use std::path::PathBuf;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use yunbase_server_proto::{BeginImportRequest, FinishImportRequest};
use yunbase_transfer::read::{Findings, IdSeed, ImportKey};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// An import that has no record yet.
pub(super) struct Unrecorded {
    pub(super) target: Environment,
    pub(super) collection: String,
    pub(super) path: PathBuf,
    pub(super) findings: Findings,
}

/// The cluster's record of an import.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Unfinished {
    collection: String,
    key: String,
    id_seed: String,
    is_stream: bool,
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

impl Unrecorded {
    /// Records the import, or continues one of the same input. A stream cannot be read ahead, so it is known by `first`, its first
    /// document without an `_id`.
    pub(super) async fn begin(&self, first: Bytes) -> Result<Unfinished, CliError> {
        let path = self.path.clone();
        let is_stream = path.as_os_str() == "-" || !path.is_file();
        let reading = tokio::task::spawn_blocking(move || match is_stream {
            true => ImportKey::of(&first[..]),
            false => File::open(path).and_then(ImportKey::of),
        });
        let read = reading.await.unwrap_or_else(|error| Err(std::io::Error::other(error)));
        let key = read.map_err(|error| CliError::failed(format!("cannot read {}: {error}", self.path.display())))?;
        let (collection, key) = (self.collection.clone(), key.finish(&self.findings));
        let request =
            BeginImportRequest { env: self.target.env.clone(), collection: collection.clone(), key: key.clone() };
        // A repeated request finds the record of the first, and returns the same seed.
        let send = |mut node: Connection, request| async move { node.begin_import(request).await };
        let response = Connection::with_failover(&self.target, request, send).await??;
        Ok(Unfinished { collection, key, id_seed: response.id_seed, is_stream })
    }
}

impl Unfinished {
    pub(super) fn ids(&self) -> Result<SeededIds, CliError> {
        let seed = self.id_seed.parse::<IdSeed>().map_err(CliError::failed)?;
        Ok(SeededIds { seed, is_stream: self.is_stream })
    }

    /// Forgets the import, so that the same file can be added again on purpose.
    pub(super) async fn finish(self, target: &Environment) -> Result<(), CliError> {
        let Self { collection, key, id_seed, .. } = self;
        let request = FinishImportRequest { env: target.env.clone(), collection, key, id_seed };
        let send = |mut node: Connection, request| async move { node.finish_import(request).await };
        Connection::with_failover(target, request, send).await??;
        Ok(())
    }
}
