//! `yunbase db`: documents and indexes from the shell.

mod bulk;
mod collections;
mod dropped;
mod held_notices;
pub(crate) mod history;
mod indexes;
mod undo;
mod watch;

use std::io::IsTerminal;
use std::path::PathBuf;

use bson::{Document, doc};
use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_base::error_code::ErrorCode;
use yunbase_client::filter::Filter;
use yunbase_client::proto::note_movement_request::Movement;
use yunbase_client::{Client, Collection, Cursor, Updated};
use yunbase_docdb_core::limits::READ_RESULT_DOCUMENTS_MAX;

use crate::ejson::{self, parse_document};
use crate::environment::{Environment, EnvironmentArgs};
use crate::exit::Exit;
use crate::export::ExportArgs;
use crate::failure::{CliError, conclude};
use crate::import::ImportArgs;
use crate::index_advice;
use crate::operators::note;
use crate::output::{Format, OutputArgs, would};
use crate::trials::RunArgs;
use crate::triggers::{self, Triggers};
use collections::CollectionVerb;
use history::HistoryArgs;
use indexes::IndexVerb;
use undo::UndoArgs;
use watch::WatchArgs;

/// Largest text that is read as documents of `db insert`; larger ones are imported.
const INSERT_BYTES_MAX: u64 = 32 << 20;
/// The number of documents that `db find` prints by default.
const FIND_DOCUMENTS_DEFAULT: u64 = 20;

/// Manage documents, collections and indexes; import and export data.
#[derive(Debug, Args)]
pub struct DbCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: Verb,
}

/// Flags of all verbs; they may stand before or after the verb.
#[derive(Debug, Args)]
struct Shared {
    #[command(flatten)]
    target: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// Show what would change without changing anything
    #[arg(long, global = true)]
    dry_run: bool,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Print matching documents
    Find(FindArgs),
    /// Insert a document or an array of documents
    Insert(InsertArgs),
    /// Update the first matching document, or all with --many
    Update(UpdateArgs),
    /// Delete the first matching document, or all with --many
    Delete(DeleteArgs),
    /// Count matching documents
    Count(FilterArgs),
    /// Run an aggregation pipeline and print the results
    Aggregate(AggregateArgs),
    /// Run a statement in the language of the SDKs, optionally as an end user
    Run(RunArgs),
    /// Show the execution plan of a query, and the indexes that it lacks
    Explain(FindArgs),
    /// Print each change of a collection as it is committed
    Watch(WatchArgs),
    /// Show who changed a collection or a document, and how
    History(HistoryArgs),
    /// Revert chosen changes, and keep all other writes
    Undo(Box<UndoArgs>),
    /// Manage the indexes of a collection
    #[command(subcommand)]
    Index(IndexVerb),
    /// Manage the collections of the environment
    #[command(subcommand, visible_alias = "collections")]
    Collection(CollectionVerb),
    /// Import documents from a file into a collection
    Import(Box<ImportArgs>),
    /// Export the documents of a collection to a file
    Export(ExportArgs),
}

#[derive(Debug, Args)]
struct FilterArgs {
    /// Collection name
    collection: String,
    /// Query filter, as Extended JSON
    #[arg(default_value = "{}")]
    filter: String,
}

#[derive(Debug, Args)]
struct FindArgs {
    #[command(flatten)]
    filter: FilterArgs,
    /// Sort order, as `{"path": 1, "other": -1}`
    #[arg(long, default_value = "{}")]
    sort: String,
    /// Number of matching documents to skip
    #[arg(long, default_value_t = 0)]
    skip: u64,
    /// Print at most this many documents; 0 = all
    #[arg(long, default_value_t = FIND_DOCUMENTS_DEFAULT)]
    limit: u64,
    /// Fields to return, as `{"path": 1}`
    #[arg(long, default_value = "{}")]
    project: String,
}

#[derive(Debug, Args)]
struct AggregateArgs {
    /// Collection name
    collection: String,
    /// Pipeline stages, as an Extended JSON array such as `[{"$match": {"a": 1}}]`; `-` reads standard input
    #[arg(default_value = "[]")]
    pipeline: String,
    /// Show the plan and per-stage statistics instead of the results
    #[arg(long)]
    explain: bool,
    /// Whether the change triggers of the target of `$merge` run; required if one could
    #[arg(long, value_enum)]
    triggers: Option<Triggers>,
}

#[derive(Debug, Args)]
struct InsertArgs {
    /// Collection name
    collection: String,
    /// A document or an array, as Extended JSON; `-` reads standard input
    #[arg(required_unless_present = "file")]
    documents: Option<String>,
    /// Read the documents from a file
    #[arg(long, conflicts_with = "documents")]
    file: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct UpdateArgs {
    /// Collection name
    collection: String,
    /// Query filter, as Extended JSON
    filter: String,
    /// Update operators such as `{"$set": {"a": 1}}`, an array of pipeline stages, or the new document with --replace
    update: String,
    /// Filters for `$[name]` paths, as an Extended JSON array such as `[{"name.price": 5}]`
    #[arg(long, value_name = "JSON", conflicts_with = "replace")]
    array_filters: Option<String>,
    /// Update all matching documents
    #[arg(long)]
    many: bool,
    /// Insert a document if none matches
    #[arg(long)]
    upsert: bool,
    /// Replace the first matching document with a new one
    #[arg(long, conflicts_with = "many")]
    replace: bool,
    /// Whether the collection's change triggers run; required with --many if one would
    #[arg(long, value_enum)]
    triggers: Option<Triggers>,
}

#[derive(Debug, Args)]
struct DeleteArgs {
    /// Collection name
    collection: String,
    /// Query filter, as Extended JSON
    filter: String,
    /// Delete all matching documents
    #[arg(long)]
    many: bool,
    /// Confirm deleting every document when the filter is empty
    #[arg(long)]
    yes: bool,
    /// Whether the collection's change triggers run [default: run]
    #[arg(long, value_enum)]
    triggers: Option<Triggers>,
}

impl DbCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        if matches!(self.verb, Verb::Run(_)) {
            crate::language::Language::select(self.shared.output.output);
        }
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let Self { shared, verb } = self;
        let target = shared.target.resolve()?;
        if let Verb::Import(args) = verb {
            let moved = args.moved();
            if !shared.dry_run {
                note(&target, Movement::Import, &moved, None).await;
            }
            let report = args.run(&target, shared.dry_run).await?;
            if !shared.dry_run {
                note(&target, Movement::Import, &moved, Some(report.written)).await;
            }
            shared.output.value(&report.to_json())?;
            return report.conclude();
        }
        let choice = match &verb {
            Verb::Update(UpdateArgs { collection, triggers, .. })
            | Verb::Delete(DeleteArgs { collection, triggers, .. })
            | Verb::Aggregate(AggregateArgs { collection, triggers, .. }) => {
                if *triggers == Some(Triggers::Skip) {
                    // It fails where the cluster cannot skip them.
                    triggers::check(&target, (collection, true), *triggers).await?;
                }
                *triggers
            }
            _ => None,
        };
        let session = Session { client: triggers::connect(&target, choice).await?, target, shared };
        match verb {
            Verb::Find(args) => session.find(&args).await,
            Verb::Insert(args) => session.insert(&args).await,
            Verb::Update(args) => session.update(&args).await,
            Verb::Delete(args) => session.delete(&args).await,
            Verb::Count(args) => {
                let filter = Filter::from(parse_document("FILTER", &args.filter)?);
                let count = session.collection(&args.collection).count(filter).await?;
                session.shared.output.value(&json!({ "count": count }))
            }
            Verb::Aggregate(args) => session.aggregate(&args).await,
            Verb::Explain(args) => {
                let plan = session.query(&args)?.explain().await?;
                session.print_plan(plan)
            }
            Verb::Run(args) => args.run(&session.target, session.shared.output, session.shared.dry_run).await,
            Verb::Watch(args) => args.run(&session.client, session.shared.output).await,
            Verb::History(args) => session.shared.output.printed(args.run(&session.target).await?),
            Verb::Undo(args) => {
                let Shared { output, dry_run, .. } = session.shared;
                args.run(&session.target, output, dry_run).await
            }
            Verb::Index(verb) => session.index(verb).await,
            Verb::Collection(verb) => session.collections(verb).await,
            Verb::Export(args) => {
                let moved = args.moved();
                let dry_run = session.shared.dry_run;
                let done = args.run(&session.client, &session.target, dry_run).await?;
                if !dry_run {
                    let documents = Some(done.documents);
                    note(&session.target, Movement::Export, &moved, documents).await;
                }
                let report = done.report;
                report.map_or(Ok(()), |report| session.shared.output.value(&report))
            }
            Verb::Import(_) => Ok(()),
        }
    }
}

struct Session {
    client: Client,
    target: Environment,
    shared: Shared,
}

impl Session {
    fn collection(&self, name: &str) -> Collection<Document> {
        self.client.collection(name)
    }

    /// Prints what would happen; true when that is all that shall happen.
    fn only_say(&self, what: &str) -> Result<bool, CliError> {
        if self.shared.dry_run {
            let what = format!("{what} in {}", self.target.describe());
            self.shared.output.printed(would(what))?;
        }
        Ok(self.shared.dry_run)
    }

    fn query(&self, args: &FindArgs) -> Result<yunbase_client::Find<Document>, CliError> {
        let filter = parse_document("FILTER", &args.filter.filter)?;
        let find = self
            .collection(&args.filter.collection)
            .find(filter)
            .sort(parse_document("--sort", &args.sort)?)
            .project(parse_document("--project", &args.project)?)
            .skip(args.skip);
        Ok(if args.limit == 0 { find } else { find.limit(args.limit) })
    }

    async fn find(&self, args: &FindArgs) -> Result<(), CliError> {
        let (find, limit) = match args.limit {
            0 => (self.query(args)?, u64::MAX),
            // One more document shows whether the limit cuts the result.
            limit => (self.query(args)?.limit(limit.saturating_add(1)), limit),
        };
        let is_sorted = !parse_document("--sort", &args.sort)?.is_empty();
        let mut documents = if is_sorted && limit > READ_RESULT_DOCUMENTS_MAX {
            // Separate pages would each repeat the sort, and shift under concurrent writes.
            read_all(find.cursor()?).await?
        } else {
            find.page_documents(limit.min(READ_RESULT_DOCUMENTS_MAX)).all().await?
        };
        if documents.len() as u64 > limit {
            documents.pop();
            eprintln!("output truncated; use --limit 0 to print all documents");
        }
        self.shared.output.data(documents)
    }

    async fn aggregate(&self, args: &AggregateArgs) -> Result<(), CliError> {
        let text = match args.pipeline.as_str() {
            "-" => read_stdin("the pipeline")?,
            given => given.to_owned(),
        };
        let stages = ejson::parse_documents("PIPELINE", &text)?;
        let writes = stages.last().is_some_and(|stage| stage.contains_key("$out") || stage.contains_key("$merge"));
        if writes && self.shared.dry_run && !args.explain {
            return self.preview_output(args, &stages).await;
        }
        let aggregate = self.collection(&args.collection).aggregate(stages);
        if args.explain {
            let plan = aggregate.explain().await?;
            return self.print_plan(plan);
        }
        let documents = match aggregate.all().await {
            // The result may be too large for one reply. A cursor runs into every other limit too, and reports it.
            Err(error) if error.code() == ErrorCode::ExceedRequestLimit && !writes => {
                read_all(aggregate.cursor()?).await?
            }
            outcome => outcome?,
        };
        self.shared.output.data(documents)
    }

    fn print_plan(&self, plan: Document) -> Result<(), CliError> {
        let plan = ejson::to_json(plan);
        self.shared.output.value(&plan)?;
        if self.shared.output.format() == Format::Table {
            index_advice::print_for_plan(&self.target.env, &plan);
        }
        Ok(())
    }

    async fn insert(&self, args: &InsertArgs) -> Result<(), CliError> {
        let documents = ejson::parse_documents("the input", &args.text()?)?;
        if self.only_say(&format!("insert {} documents into {}", documents.len(), args.collection))? {
            return Ok(());
        }
        let ids = self.collection(&args.collection).insert_many(&documents).await?;
        self.shared.output.data(ids.into_iter().map(|id| doc! {"_id": id}).collect())
    }

    async fn update(&self, args: &UpdateArgs) -> Result<(), CliError> {
        let filter = parse_document("FILTER", &args.filter)?;
        let update = args.document()?;
        let collection = self.collection(&args.collection);
        if args.upsert && args.many {
            return Err(CliError::usage("--upsert inserts a single document and cannot be used with --many"));
        }
        if self.shared.dry_run {
            return self.preview_update(args, filter, &update).await;
        }
        let updated = match (args.replace, args.upsert, args.many) {
            (true, true, _) => {
                let Some(id) = filter.get("_id").filter(|_| filter.len() == 1) else {
                    return Err(CliError::usage("--replace --upsert requires a filter of the form {\"_id\": ...}"));
                };
                collection.put(id.clone(), &update).await?
            }
            (true, false, _) => collection.replace_one(filter, &update).await?,
            (false, true, _) => collection.upsert(filter, update).await?,
            (false, false, true) => {
                collection.update_many(filter, update).await.map_err(|error| bulk::failure(&args.collection, error))?
            }
            (false, false, false) => collection.update_one(filter, update).await?,
        };
        let Updated { matched, modified, upserted_id } = updated;
        let mut result = doc! {"matched": matched as i64, "modified": modified as i64};
        if let Some(id) = upserted_id {
            result.insert("upserted_id", id);
        }
        self.shared.output.value(&ejson::to_json(result))
    }

    async fn delete(&self, args: &DeleteArgs) -> Result<(), CliError> {
        let filter = parse_document("FILTER", &args.filter)?;
        let collection = self.collection(&args.collection);
        if self.shared.dry_run {
            return self.preview_delete(args, filter).await;
        }
        if args.many && filter.is_empty() && !args.yes {
            let message = format!("this would remove every document of {}; add --yes to confirm", args.collection);
            return Err(CliError::new(Exit::Unsafe, message));
        }
        let removed = if args.many {
            // An emptied collection the cluster notes by itself.
            let to_note = !filter.is_empty();
            let removed =
                collection.delete_many(filter).await.map_err(|error| bulk::failure(&args.collection, error))?;
            if to_note {
                let documents = Some(removed);
                note(&self.target, Movement::Delete, &args.collection, documents).await;
            }
            removed
        } else {
            collection.delete_one(filter).await?
        };
        self.shared.output.value(&json!({ "removed": removed }))
    }
}

async fn read_all(mut cursor: Cursor<Document>) -> Result<Vec<Document>, CliError> {
    let mut documents = Vec::new();
    while let Some(page) = cursor.page().await? {
        documents.extend(page);
    }
    Ok(documents)
}

/// Standard input, up to a byte more than what is inserted at once.
fn read_stdin(what: &str) -> Result<String, CliError> {
    if std::io::stdin().is_terminal() {
        eprintln!("reading {what} from standard input");
    }
    yunbase_base::text::read(std::io::stdin().lock(), INSERT_BYTES_MAX + 1)
        .map_err(|error| CliError::failed(format!("cannot read {what}: {error}")))
}

impl UpdateArgs {
    /// The update document, with a pipeline or array filters under their keys.
    fn document(&self) -> Result<Document, CliError> {
        let mut update = if !self.replace && self.update.trim_start().starts_with('[') {
            let stages = ejson::parse_documents("UPDATE", &self.update)?;
            doc! {"$pipeline": stages}
        } else {
            parse_document("UPDATE", &self.update)?
        };
        if let Some(filters) = &self.array_filters {
            let filters = ejson::parse_documents("--array-filters", filters)?;
            update.insert("$arrayFilters", filters);
        }
        Ok(update)
    }
}

impl InsertArgs {
    fn text(&self) -> Result<String, CliError> {
        let failed = |error: std::io::Error| CliError::failed(format!("cannot read the documents: {error}"));
        let text = match (&self.file, self.documents.as_deref()) {
            (Some(path), _) => {
                let file = std::fs::File::open(path).map_err(failed)?;
                yunbase_base::text::read(file, INSERT_BYTES_MAX + 1).map_err(failed)?
            }
            (None, Some("-")) => read_stdin("documents")?,
            (None, given) => given.unwrap_or_default().to_owned(),
        };
        if text.len() as u64 > INSERT_BYTES_MAX {
            return Err(CliError::new(Exit::Limit, "the documents exceed 32 MiB; use `db import`"));
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests;
