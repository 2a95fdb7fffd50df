//! `ReadFile`: a file as JSON lines. The first line has what was detected, and each further line has one row.

use std::fs::File;
use std::io::{Seek, Write};
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use bson::{Document, RawDocument};
use serde::Deserialize;
use serde_json::json;
use tokio::runtime::Handle;
use yunbase_base::ejson::{Dialect, write_document};
use yunbase_base::roles::{self, Action};
use yunbase_net::status::status_of;
use yunbase_transfer::read::{
    Change, Destination, Existing, IdSeed, ImportKey, Input, Message, Options, Place, inspect_for,
};

use super::error::Error;
use super::stored::Stored;
use super::{Transfers, convert, parse_options};

#[derive(Deserialize)]
struct Parameters {
    env: String,
    /// The file name.
    #[serde(default)]
    name: String,
    options: Option<String>,
    /// The most rows to return.
    limit: Option<usize>,
    /// With it, each row without an `_id` is offered one.
    id_seed: Option<String>,
}

/// The options that say where the rows will be written.
#[derive(Deserialize)]
struct Target {
    collection: Option<String>,
    conflict: Option<Existing>,
}

pub(super) async fn respond(State(transfers): State<Arc<Transfers>>, request: Request) -> Result<Response, Error> {
    let (parameters, admitted, upload) = transfers.accept::<Parameters>(request, Action::DataWrite).await?;
    let Target { collection, conflict } = parse_options(parameters.options.as_deref())?;
    let caller = Arc::new(admitted.caller);
    let mut destination = None;
    if let Some((collection, existing)) = collection.zip(conflict) {
        let allowed = admitted.access.check(Action::DataRead, roles::Place::Environment(&parameters.env));
        allowed.map_err(|failure| status_of(failure, ""))?;
        let collection = Arc::new(Stored {
            execute: transfers.execute.clone(),
            files: transfers.files.clone(),
            runtime: Handle::current(),
            caller: Arc::downgrade(&caller),
            env: parameters.env.clone(),
            collection,
            deadline: upload.deadline,
        });
        destination = Some(Destination { collection, existing });
    }
    let spool = transfers.spool.clone();
    let folder = spool.folder.clone();
    convert::respond(spool, upload, move |file, out| read(file, &parameters, destination, folder, out)).await
}

fn read(
    mut file: File,
    parameters: &Parameters,
    destination: Option<Destination>,
    folder: PathBuf,
    out: &mut impl Write,
) -> Result<(), Error> {
    let options = Options { temporary_directory: Some(folder), ..parse_options(parameters.options.as_deref())? };
    let merges = destination.as_ref().is_some_and(|to| to.existing == Existing::Merge);
    let seed = parameters.id_seed.as_deref().map(str::parse::<IdSeed>).transpose().map_err(Error::invalid)?;
    file.rewind()?;
    let key = ImportKey::of(&file)?;
    file.rewind()?;
    let input = Input::opened(file)?.named(&parameters.name);
    let plan = inspect_for(input, &options, destination)?;
    writeln!(out, "{}", json!({"findings": plan.findings(), "import_key": key.finish(plan.findings())}))?;
    let mut text = String::new();
    for row in plan.rows(Place::default())?.take(parameters.limit.unwrap_or(usize::MAX)) {
        let row = row?;
        let (number, line) = (row.number, json!(row.line));
        text.clear();
        let written = row.document.and_then(|bytes| {
            canonical(&bytes, &mut text)?;
            if let Some(seed) = seed.filter(|_| row.id_bytes.is_none()) {
                text.push_str(&format!(r#","new_id":"{}""#, seed.id(number, &[])));
            }
            if let Some(change) = &row.change {
                write_change(change, &mut text)?;
            }
            if merges
                && row.line.is_some()
                && let Some(set) = set_operand(row.change.as_ref(), &bytes)
            {
                write_member(r#","null_parents":[],"set":"#, &set, &mut text)?;
            }
            Ok(())
        });
        match written {
            Ok(()) => writeln!(out, r#"{{"row":{number},"line":{line},"document":{text}}}"#)?,
            Err(error) => {
                let rejected = json!({"row": number, "line": line, "error": error, "text": row.text});
                writeln!(out, "{rejected}")?;
            }
        }
    }
    Ok(())
}

fn write_change(change: &Change, text: &mut String) -> Result<(), Message> {
    match change {
        Change::Unchanged => text.push_str(r#","change":"unchanged""#),
        Change::Deleted => text.push_str(r#","change":"deleted""#),
        Change::Edit(edit) => {
            write_member(r#","change":{"filter":"#, &edit.filter, text)?;
            write_member(r#","update":"#, &edit.update, text)?;
            text.push_str(&format!(r#","replace":{}}}"#, edit.is_replacement));
        }
    }
    Ok(())
}

/// What a merge sets for a table's row, for clients that do not know `change`.
fn set_operand(change: Option<&Change>, row: &[u8]) -> Option<Document> {
    match change {
        Some(Change::Edit(edit)) if edit.is_replacement => None,
        Some(Change::Edit(edit)) => edit.update.get_document("$set").ok().cloned(),
        Some(Change::Unchanged | Change::Deleted) => Some(Document::new()),
        None => {
            let mut fields = Document::from_reader(row).ok()?;
            fields.remove("_id")?;
            let is_path = |name: &String| !name.contains('.') && !name.starts_with('$');
            fields.keys().all(is_path).then_some(fields)
        }
    }
}

fn invalid(reason: String) -> Message {
    Message::new("invalid_document", &reason).with("reason", reason)
}

/// Appends `before`, and then `document`.
fn write_member(before: &str, document: &Document, text: &mut String) -> Result<(), Message> {
    text.push_str(before);
    canonical(&document.to_vec().map_err(|error| invalid(error.to_string()))?, text)
}

fn canonical(document: &[u8], text: &mut String) -> Result<(), Message> {
    let document = RawDocument::from_bytes(document).map_err(|error| invalid(error.to_string()))?;
    write_document(text, document, Dialect::Canonical).map_err(|error| invalid(error.0))
}
