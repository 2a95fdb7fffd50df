//! `WriteFile`: JSON lines as a file of another format. The response is the file, a line feed, and one line with the summary.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write};
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use serde::Deserialize;
use serde_json::json;
use yunbase_base::ejson::{self, Root};
use yunbase_base::identity::random_id;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_net::limits::Limits;
use yunbase_transfer::WorkbookKey;
use yunbase_transfer::read::ROW_BYTES_MAX;
use yunbase_transfer::write::{Options, Writer};

use super::error::Error;
use super::{Transfers, convert, parse_options};
use crate::workbooks;

#[derive(Deserialize)]
struct Parameters {
    env: String,
    options: Option<String>,
}

pub(super) async fn respond(State(transfers): State<Arc<Transfers>>, request: Request) -> Result<Response, Error> {
    let (Parameters { env, options }, _, upload) = transfers.accept(request, Action::DataRead).await?;
    let spool = transfers.spool.clone();
    let mut options = Options { temporary_directory: Some(spool.folder.clone()), ..parse_options(options.as_deref())? };
    if options.source.is_some() {
        let scope = Scope { env, request_id: random_id() };
        options.key = Some(workbooks::key(&transfers.files, &scope, WorkbookKey::new_salt()).await?);
    }
    convert::respond(spool, upload, move |file, out| write(file, &options, out)).await
}

fn write(file: File, options: &Options, out: &mut (impl Write + Send)) -> Result<(), Error> {
    let limits = Limits::default();
    let context = ejson::Context {
        now_unix_ms: yunbase_base::clock::now_ms(),
        depth_max: limits.json_depth_max,
        bytes_max: limits.bson_bytes_max,
    };
    let mut writer = Writer::new(options)?;
    let mut lines = BufReader::new(file);
    let mut line = Vec::new();
    // A line that is cut at the limit is not valid JSON.
    while (&mut lines).take(ROW_BYTES_MAX as u64).read_until(b'\n', &mut line)? > 0 {
        let number = writer.count() + 1;
        let invalid = |reason: &str| Error::invalid(format!("line {number} is not a document: {reason}"));
        let text = std::str::from_utf8(&line).map_err(|_| invalid("it is not UTF-8"))?;
        match ejson::decode(text, &context).map_err(|error| invalid(&error.0))? {
            Root::Document(document) => writer.write(out, document.as_bytes())?,
            Root::Array(_) => return Err(invalid("it is an array")),
        }
        line.clear();
    }
    let summary = writer.finish(out)?;
    Ok(write!(out, "\n{}", json!(summary))?)
}
