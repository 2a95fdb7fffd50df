//! `yunbase cluster export-discarded`: writes the documents in the copy of a discarded replica as JSON Lines.
//!
//! It never changes the copy, and needs no node.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bson::{Bson, Document};
use clap::{ArgMatches, Args, Command, FromArgMatches as _};
use serde_json::{Value, json};
use yunbase_base::ejson::to_relaxed;
use yunbase_base::identity::make_private;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::output::OutputArgs;
use yunbase_consensus::DiscardedReplica;
use yunbase_docdb::kv::Store as _;
use yunbase_docdb::op::{FindOp, Op, OpReply};
use yunbase_docdb::rocks::RocksStore;
use yunbase_docdb::rocks_options::RocksShared;
use yunbase_docdb::{Budget, Database, Entry, ErrorCode, Options};

use super::serve::end_as_it_is;

pub(super) const NAME: &str = "export-discarded";
const CACHE_BYTES: usize = 64 << 20;
/// Holds a working copy of the state during the export. No environment has this name.
const SCRATCH_DIR: &str = ".state";

#[derive(Args)]
struct ExportArgs {
    /// The copy: a folder in `discarded` in a node's data folder
    #[arg(value_name = "COPY")]
    copy: PathBuf,
    /// New folder for the files, which are named ENV/COLLECTION.jsonl
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
}

pub(super) fn command() -> Command {
    let about = "Export the documents of a replica that was discarded after a return to disk snapshots";
    ExportArgs::augment_args(Command::new(NAME)).about(about)
}

/// Runs the command, and ends the process: RocksDB's threads must not meet an ordinary exit.
pub(super) fn run(matches: &ArgMatches) -> Exit {
    let parsed = (ExportArgs::from_arg_matches(matches), OutputArgs::from_arg_matches(matches));
    let (Ok(args), Ok(output)) = parsed else {
        return Exit::Usage;
    };
    let exported = export(&args).map_err(|error| CliError::failed(format!("{error:#}")));
    end_as_it_is(conclude(exported.and_then(|files| output.value(&json!({ "files": files })))))
}

fn export(ExportArgs { copy, to }: &ExportArgs) -> anyhow::Result<Vec<Value>> {
    let replica = DiscardedReplica::read(copy).with_context(|| {
        format!("failed to read {}; name a folder in `discarded` in a node's data folder", copy.display())
    })?;
    fs::create_dir(to).with_context(|| format!("failed to create {}; name a new folder with --to", to.display()))?;
    make_private(to)?;
    let scratch = to.join(SCRATCH_DIR);
    let exported = open(&replica, &scratch).and_then(|database| write_collections(&database, to));
    let removed = fs::remove_dir_all(&scratch);
    let files = exported?;
    removed.with_context(|| format!("failed to remove {}", scratch.display()))?;
    Ok(files)
}

/// Opens a working copy in `scratch`, with the end of the replica's log applied.
fn open(replica: &DiscardedReplica, scratch: &Path) -> anyhow::Result<Database> {
    let files = scratch.join("checkpoint");
    fs::create_dir_all(&files)?;
    for item in fs::read_dir(&replica.checkpoint)? {
        let item = item?;
        let (from, to) = (item.path(), files.join(item.file_name()));
        // Tables never change, so a link will do.
        if from.extension().is_none_or(|extension| extension != "sst") || fs::hard_link(&from, &to).is_err() {
            fs::copy(&from, &to).with_context(|| format!("failed to copy {}", from.display()))?;
        }
    }
    let store = RocksStore::open(&scratch.join("store"), RocksShared::new(CACHE_BYTES, CACHE_BYTES))?;
    store.restore(&files)?;
    let database = Database::open(Box::new(store), Options::default())?;
    let entries: Vec<Entry<'_>> = replica
        .commands
        .iter()
        .map(|command| Entry { log_index: command.log_index, position: command.position, payload: &command.payload })
        .collect();
    database.apply(&entries, &[])?;
    Ok(database)
}

fn write_collections(database: &Database, to: &Path) -> anyhow::Result<Vec<Value>> {
    let sizes = database.collection_sizes().into_iter().filter(|size| !size.is_dropped && size.bytes > 0);
    let collections: BTreeSet<(String, String)> = sizes.map(|size| (size.env, size.name)).collect();
    let mut files = Vec::new();
    for (env, collection) in collections {
        let path = to.join(&env).join(format!("{collection}.jsonl"));
        fs::create_dir_all(to.join(&env))?;
        let documents = write_documents(database, &env, &collection, &path)
            .with_context(|| format!("failed to export collection {collection} of {env} to {}", path.display()))?;
        files.push(json!({ "env": env, "collection": collection, "documents": documents }));
    }
    Ok(files)
}

/// Returns the number of documents.
fn write_documents(database: &Database, env: &str, collection: &str, path: &Path) -> anyhow::Result<usize> {
    let mut file = BufWriter::new(File::create(path)?);
    let (mut after, mut count) = (Vec::new(), 0);
    loop {
        let op = Op::Find { collection: collection.to_owned(), find: FindOp { after, ..FindOp::default() } };
        let (documents, next) = match database.read(env, &op, &Budget::new(&|| false), 0) {
            Ok(OpReply::Found { documents, next }) => (documents, next),
            Ok(_) => anyhow::bail!("unexpected reply from the database"),
            // Only an unfinished restore has it.
            Err(error) if error.code == ErrorCode::CollectionNotExist => break,
            Err(error) => anyhow::bail!("{error}"),
        };
        count += documents.len();
        for document in &documents {
            let document = Document::from_reader(document.as_bytes())?;
            writeln!(file, "{}", to_relaxed(Bson::Document(document)))?;
        }
        if next.is_empty() {
            break;
        }
        after = next;
    }
    file.flush()?;
    Ok(count)
}
