//! Entry points for commands that import exported collections as one of their steps.

use std::io;
use std::path::Path;

use bson::Document;

use super::checkpoint::Checkpoint;
use super::dump::Part;
use super::rows::RowsOptions;
use super::{Conflict, ImportArgs, REJECTED_ROWS_MAX};
use crate::failure::CliError;

impl ImportArgs {
    /// An import of `file` that can be repeated: a row without an `_id` gets one from the file name and its position.
    pub fn repeatable(collection: &str, file: &Path, conflict: Conflict) -> Self {
        Self {
            collection: Some(collection.to_owned()),
            file: Some(file.to_owned()),
            dump: None,
            db: None,
            collections: Vec::new(),
            no_indexes: false,
            format: None,
            conflict,
            id_field: None,
            limit: None,
            rejects: None,
            max_rejected: REJECTED_ROWS_MAX,
            resume: None,
            fields: Vec::new(),
            infer_types: false,
            types: Vec::new(),
            convert: Vec::new(),
            id_seed: file
                .file_name()
                .map(|name| name.to_string_lossy().into_owned()),
        }
    }
}

/// Calls `visit` with each document that an import of `file` would store. Invalid rows are skipped.
pub fn read_documents(file: &Path, visit: &mut dyn FnMut(&Document)) -> Result<(), CliError> {
    let mut read = || -> io::Result<()> {
        let part = Part::file(file, "", None)?;
        for row in part
            .open(RowsOptions::default(), &Checkpoint::default())?
            .rows
        {
            if let Ok(bytes) = row?.document
                && let Ok(document) = Document::from_reader(&*bytes)
            {
                visit(&document);
            }
        }
        Ok(())
    };
    read().map_err(|error| CliError::failed(format!("cannot read {}: {error}", file.display())))
}
