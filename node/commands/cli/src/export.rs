//! `yunbase db export`: writes the documents of a collection to a file, or all collections in mongodump format.
//!
//! Documents are read in `_id` order from one snapshot, so the export shows one moment.

mod checkpoint;
mod dump;
mod output;
mod pages;

use std::io;
use std::path::{Path, PathBuf};

use bson::Document;
use clap::Args;
use serde_json::{Value, json};
use yunbase_client::{Client, Find, Snapshot};
use yunbase_transfer::write::{self, Format, Options, Precision, Writer};
use yunbase_transfer::{Source, WorkbookKey};

use crate::ejson::parse_document;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::import::{is_gzip_name, moved, plain_name};
use crate::progress::{Progress, Unit};
use crate::workbook_key;
use checkpoint::{Checkpoint, Current};
use output::Output;
use pages::Pages;

/// A checkpoint is written when this much has been exported since the last one.
const CHECKPOINT_BYTES: u64 = 16 << 20;

/// Collections that belong to the system (users, keys) are listed, but nobody may read them.
pub(crate) const SYSTEM_PREFIX: &str = "_sys.";

/// Export the documents of a collection to a file.
#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Collection name
    #[arg(required_unless_present = "dump", conflicts_with = "dump")]
    collection: Option<String>,
    /// Output file; compressed if its name ends in `.gz` [default: standard output]
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "dump")]
    file: Option<PathBuf>,
    /// Instead, write all collections and their indexes to this directory in mongodump format
    #[arg(long, value_name = "FOLDER")]
    dump: Option<PathBuf>,
    /// Collections to include in the dump [default: all]
    #[arg(long, requires = "dump", value_delimiter = ',')]
    collections: Vec<String>,
    /// Compress with gzip
    #[arg(long)]
    gzip: bool,
    /// Output format [default: inferred from the file name, otherwise jsonl]
    #[arg(long, value_enum, conflicts_with = "dump")]
    format: Option<Format>,
    /// Query filter, as Extended JSON
    #[arg(long, default_value = "{}", conflicts_with = "dump")]
    filter: String,
    /// Write at most this many documents per collection
    #[arg(long)]
    limit: Option<u64>,
    /// Fields to export; `a.b` is a nested field [default: the fields of all documents]
    #[arg(long, value_delimiter = ',', conflicts_with = "dump")]
    fields: Vec<String>,
    /// Extended JSON mode
    #[arg(long, value_enum, default_value = "relaxed", conflicts_with = "dump")]
    precision: Precision,
    /// Write CSV for programs: without the byte order mark, and without an apostrophe before =, +, - and @
    #[arg(long, conflicts_with = "dump")]
    unguarded: bool,
    /// Time zone of the date cells of a workbook, such as Asia/Shanghai or +08:00 [default: this machine's]
    #[arg(long, value_name = "ZONE", allow_hyphen_values = true, conflicts_with = "dump")]
    timezone: Option<String>,
    /// Save progress to this file and resume from it
    #[arg(long, value_name = "CHECKPOINT")]
    resume: Option<PathBuf>,
}

/// Where an export stands.
struct Export<'a> {
    client: &'a Client,
    target: &'a Environment,
    args: &'a ExportArgs,
    /// The descriptions of the environment's collections.
    known: &'a [Document],
    checkpoint: Checkpoint,
    progress: Progress,
    /// `None` once it has been lost.
    snapshot: Option<Snapshot>,
    /// Documents of the collections before, and of this one.
    documents: u64,
}

/// What an export has come to.
#[derive(Debug)]
pub struct Exported {
    /// Documents written.
    pub documents: u64,
    /// What to say of it; `None` when the documents themselves are the output.
    pub report: Option<Value>,
}

impl ExportArgs {
    /// The collections that move, in a few words.
    pub(super) fn moved(&self) -> String {
        moved(self.collection.as_deref(), &self.collections)
    }

    /// Carries out the export. A file is complete or not there.
    pub async fn run(self, client: &Client, target: &Environment, dry_run: bool) -> Result<Exported, CliError> {
        if self.resume.is_some() && self.file.is_none() && self.dump.is_none() {
            return Err(CliError::usage(
                "--resume requires an output file; an export to standard output cannot be resumed",
            ));
        }
        self.check_options()?;
        let known = client.list_collections().await?;
        let collections = self.collections(&known)?;
        if let Some(folder) = &self.dump {
            dump::check_names(folder, &collections)?;
        }
        let total = self.total(&known, &collections);
        if self.filter.trim() == "{}" {
            let fits = self.format().check_count(total.unwrap_or(0));
            fits.map_err(|error| CliError::new(Exit::Limit, error.to_string()))?;
        }
        if dry_run {
            let report = self.foresee(client, &collections, total).await?;
            return Ok(Exported { documents: 0, report: Some(report) });
        }
        let checkpoint = match &self.resume {
            Some(path) => Checkpoint::load(path, &self.described(client))?,
            None => Checkpoint::default(),
        };
        let before = checkpoint.finished.values().sum::<u64>();
        let current = checkpoint.current.as_ref();
        let first = before + current.map_or(0, |current| current.documents);
        let mut export = Export {
            client,
            target,
            args: &self,
            known: &known,
            checkpoint,
            progress: Progress::new(Unit::Documents, total, first, first),
            snapshot: Some(Snapshot::new()),
            documents: before,
        };
        if first > 0 {
            export.progress.say("the export was resumed, so it does not show one moment");
        }
        let mut outcome = Ok(());
        for collection in &collections {
            if let Some(snapshot) = &mut export.snapshot
                && Some(collection) == collections.last()
            {
                snapshot.last();
            }
            outcome = export.collection(collection).await;
            if outcome.is_err() {
                break;
            }
        }
        export.progress.finish(export.documents);
        outcome?;
        let documents = export.documents;
        let report = match (&self.dump, &self.file) {
            (Some(folder), _) => Some(
                json!({"documents": documents, "collections": collections.len(), "folder": folder.display().to_string()}),
            ),
            (None, Some(file)) => Some(json!({"documents": documents, "file": file.display().to_string()})),
            (None, None) => None,
        };
        Ok(Exported { documents, report })
    }

    /// Which collections, in order.
    fn collections(&self, known: &[Document]) -> Result<Vec<String>, CliError> {
        let wanted = match &self.collection {
            Some(collection) => vec![collection.clone()],
            None if !self.collections.is_empty() => self.collections.clone(),
            None => {
                let names = known.iter().filter_map(|one| one.get_str("name").ok());
                let own = names.filter(|name| !name.starts_with(SYSTEM_PREFIX));
                return Ok(own.map(str::to_owned).collect());
            }
        };
        for name in &wanted {
            if find(known, name).is_none() {
                let message = format!("collection {name} does not exist");
                return Err(CliError::new(Exit::NotFound, message));
            }
        }
        Ok(wanted)
    }

    /// How many documents there will be, where that is known without counting.
    fn total(&self, known: &[Document], collections: &[String]) -> Option<u64> {
        if self.filter.trim() != "{}" {
            return self.limit;
        }
        let counts = collections.iter().map(|name| {
            let count = match find(known, name)?.get("count") {
                Some(bson::Bson::Int64(count)) => u64::try_from(*count).ok(),
                Some(bson::Bson::Int32(count)) => u64::try_from(*count).ok(),
                _ => None,
            };
            Some(count?.min(self.limit.unwrap_or(u64::MAX)))
        });
        counts.sum()
    }

    async fn foresee(&self, client: &Client, collections: &[String], total: Option<u64>) -> Result<Value, CliError> {
        let documents = match total {
            Some(total) if self.filter.trim() == "{}" => total,
            _ => {
                let filter = parse_document("--filter", &self.filter)?;
                let matching = client.collection::<Document>(&collections[0]).count(filter).await?;
                matching.min(self.limit.unwrap_or(u64::MAX))
            }
        };
        let target = self.dump.as_ref().or(self.file.as_ref());
        let target = target.map_or_else(|| "standard output".to_owned(), |path| path.display().to_string());
        let what = format!("write {documents} documents of {} to {target}", collections.join(", "));
        Ok(json!({"dry_run": true, "would": what}))
    }

    /// What a checkpoint belongs to: the same words, the same export.
    fn described(&self, client: &Client) -> String {
        format!(
            "{} {:?} {:?} {:?} {:?} {:?} {} {} {:?} {:?} {:?}",
            client.env(),
            self.collection,
            self.collections,
            self.file,
            self.dump,
            self.format(),
            self.gzip,
            self.filter,
            self.limit,
            self.fields,
            self.precision,
        )
    }

    fn format(&self) -> Format {
        if self.dump.is_some() {
            return Format::Bson;
        }
        // `check_options` refuses a name that selects no format.
        self.chosen_format().unwrap_or_default()
    }

    /// The format of `--format`, or else of the file name.
    fn chosen_format(&self) -> Result<Format, CliError> {
        if let Some(format) = self.format {
            return Ok(format);
        }
        let name = self.file.as_deref().and_then(plain_name);
        Format::of_file_name(&name.unwrap_or_default()).map_err(|refusal| CliError::usage(refusal.message))
    }

    /// Refuses options that would have no effect, or that would give a file that nothing reads.
    fn check_options(&self) -> Result<(), CliError> {
        let is_workbook = self.chosen_format()? == Format::Xlsx;
        let gzip = self.gzip || self.file.as_deref().is_some_and(is_gzip_name);
        let problem = if is_workbook && gzip {
            "a workbook is already compressed; omit --gzip and the extension .gz"
        } else if self.timezone.is_some() && !is_workbook {
            "--timezone applies only to xlsx; the other formats have dates in UTC"
        } else if self.unguarded && self.format() != Format::Csv {
            "--unguarded applies only to CSV"
        } else {
            return Ok(());
        };
        Err(CliError::usage(problem))
    }

    fn options(&self) -> Options {
        // The system's temporary directory may be in memory, and a table needs as much space as its documents.
        let file = self.file.as_deref().and_then(|file| std::path::absolute(file).ok());
        Options {
            format: self.format(),
            precision: self.precision,
            fields: self.fields.clone(),
            unguarded: self.unguarded,
            timezone: self.timezone.clone(),
            source: None,
            key: None,
            temporary_directory: file.and_then(|file| Some(file.parent()?.to_owned())),
        }
    }

    fn query(&self, client: &Client, collection: &str) -> Result<Find<Document>, CliError> {
        let find = client.collection::<Document>(collection).find(parse_document("--filter", &self.filter)?);
        Ok(find.project(self.options().projection()))
    }
}

impl Export<'_> {
    async fn collection(&mut self, collection: &str) -> Result<(), CliError> {
        if self.checkpoint.finished.contains_key(collection) {
            return Ok(());
        }
        let args = self.args;
        let mut options = Options { source: Source::find(self.known, collection), ..args.options() };
        if options.format == Format::Xlsx {
            options.key = Some(Box::pin(workbook_key::get(self.target, WorkbookKey::new_salt())).await?);
        }
        let current = self.checkpoint.current.take();
        let current = current.filter(|current| current.collection == collection);
        let current = current.unwrap_or_default();
        let path = match &args.dump {
            Some(folder) => Some(self.dump_file(folder, collection).await?),
            None => args.file.clone(),
        };
        let gzip = args.gzip || path.as_deref().is_some_and(is_gzip_name);
        let shown = path.as_deref().map_or("standard output".into(), Path::to_string_lossy);
        let failed = |error: io::Error| CliError::failed(format!("cannot write {shown}: {error}"));
        let mut out = match &path {
            Some(path) => Output::file(path, gzip, current.bytes).map_err(failed)?,
            None => Output::stdout(gzip),
        };
        let refused = |error: write::Error| match error {
            write::Error::Io(error) => failed(error),
            write::Error::Limit(refusal) => CliError::new(Exit::Limit, refusal.message),
            write::Error::Invalid(refusal) => CliError::usage(refusal.message),
        };
        let spool = args.resume.as_ref().map(|path| path.with_added_extension("spool"));
        let writer = match &spool {
            Some(spool) => Writer::resume(&options, current.documents, spool),
            None => Writer::new(&options),
        };
        let mut writer = writer.map_err(refused)?;
        let after = hex::decode(&current.after)
            .map_err(|_| CliError::failed("the checkpoint contains an invalid collection position"))?;
        let left = args.limit.map(|limit| limit.saturating_sub(current.documents));
        let find = args.query(self.client, collection)?;
        let mut pages = Pages::new(find, (after.into(), left), self.snapshot.as_mut())?;
        let mut since_checkpoint = 0;
        while let Some(documents) = pages.next().await? {
            if let Some(reason) = pages.snapshot_failure.take() {
                self.snapshot = None;
                self.progress.say(&format!(
                    "the export continues without its snapshot, so it may not show one moment: {reason}"
                ));
            }
            for document in &documents {
                writer.write(&mut out, document).map_err(refused)?;
                since_checkpoint += document.len() as u64;
            }
            let documents = self.documents + writer.count();
            self.progress.show(documents, documents, 0);
            if let Some(checkpoint) = &args.resume
                && since_checkpoint >= CHECKPOINT_BYTES
            {
                since_checkpoint = 0;
                writer.sync().map_err(failed)?;
                self.checkpoint.current = Some(Current {
                    collection: collection.to_owned(),
                    after: hex::encode(&pages.after),
                    bytes: out.cut().map_err(failed)?,
                    documents: writer.count(),
                });
                self.checkpoint.save(checkpoint)?;
            }
        }
        let summary = writer.finish(&mut out).map_err(refused)?;
        out.finish().map_err(failed)?;
        for note in &summary.notes {
            self.progress.say(&format!("note: {note}"));
        }
        if !summary.import_arguments.is_empty() {
            let words: Vec<String> = summary.import_arguments.iter().map(crate::output::shell::word).collect();
            let words = words.join(" ");
            self.progress
                .say(&format!("note: to keep the types in an empty collection, import this file with {words}"));
        }
        self.documents += summary.documents;
        self.checkpoint.finished.insert(collection.to_owned(), summary.documents);
        self.checkpoint.current = None;
        if let Some(path) = &args.resume {
            self.checkpoint.save(path)?;
        }
        match spool.filter(|_| args.format().is_table()) {
            Some(spool) => std::fs::remove_file(spool).map_err(failed),
            None => Ok(()),
        }
    }

    /// Where the documents of a collection go, with its metadata written beside.
    async fn dump_file(&self, folder: &Path, collection: &str) -> Result<PathBuf, CliError> {
        let path = dump::documents_path(folder, self.client.env(), collection, self.args.gzip);
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent)
                .map_err(|error| CliError::failed(format!("cannot create {}: {error}", parent.display())))?;
        }
        let indexes = self.client.collection::<Document>(collection);
        let indexes = indexes.list_indexes().await?;
        dump::write_metadata(&path, collection, &indexes)?;
        Ok(path)
    }
}

/// The description of a collection.
fn find<'a>(known: &'a [Document], name: &str) -> Option<&'a Document> {
    let is_it = |one: &&Document| one.get_str("name").is_ok_and(|known| known == name);
    known.iter().find(is_it)
}

#[cfg(test)]
mod tests;
