//! The dry runs of `db update`, `db delete` and `db aggregate`, and their report of a write that may be half done.

use bson::{Bson, Document};
use serde_json::{Value, json};
use yunbase_client::proto;
use yunbase_server_proto::CheckWriteRequest;
use yunbase_server_proto::check_write_request::Write;

use super::history::encoded;
use super::{AggregateArgs, DeleteArgs, Session, UpdateArgs};
use crate::connection::Connection;
use crate::failure::CliError;
use crate::triggers::{self, Triggers};

impl Session {
    pub(super) async fn preview_update(
        &self,
        args: &UpdateArgs,
        filter: Document,
        update: &Document,
    ) -> Result<(), CliError> {
        let write = Write::Update(proto::Update {
            collection: args.collection.clone(),
            filter: encoded(&filter)?.into(),
            update: encoded(update)?.into(),
            replace: args.replace,
            multi: args.many,
            ..proto::Update::default()
        });
        let is_choice_missing = args.many && args.triggers.is_none();
        self.preview(("update", &args.collection), (filter, args.many), write, is_choice_missing).await
    }

    pub(super) async fn preview_delete(&self, args: &DeleteArgs, filter: Document) -> Result<(), CliError> {
        let collection = args.collection.clone();
        let write = Write::Remove(proto::Remove { collection, filter: encoded(&filter)?.into(), multi: args.many });
        self.preview(("remove", &args.collection), (filter, args.many), write, false).await
    }

    /// The dry run of a pipeline that ends with `$out` or `$merge`.
    pub(super) async fn preview_output(&self, args: &AggregateArgs, stages: &[Document]) -> Result<(), CliError> {
        let merged_into = match stages.last().and_then(|stage| stage.get("$merge")) {
            Some(Bson::Document(options)) => options.get_str("into").ok(),
            other => other.and_then(Bson::as_str),
        };
        if let Some(collection) = merged_into {
            let found = triggers::check(&self.target, (collection, true), Some(Triggers::Run)).await?;
            triggers::explain(&found, args.triggers.is_none());
        }
        self.only_say(&format!("write the result of the pipeline on {}", args.collection)).map(drop)
    }

    async fn preview(
        &self,
        (verb, collection): (&str, &str),
        (filter, is_many): (Document, bool),
        write: Write,
        is_choice_missing: bool,
    ) -> Result<(), CliError> {
        let request = CheckWriteRequest { env: self.target.env.clone(), write: Some(write) };
        let checked = Connection::of_environment(&self.target).await?.check_write(request).await?;
        let matches = if is_many { checked.matched } else { self.collection(collection).count(filter).await? };
        triggers::explain(&checked.triggers, is_choice_missing);
        let (changed, place) = (checked.modified, self.target.describe());
        let would = format!("{verb} {changed} of {matches} matching documents of {collection} in {place}");
        let mut value = json!({ "dry_run": true, "would": would });
        if !checked.triggers.is_empty() {
            let runs = checked.triggers.iter().map(|one| (format!("{}/{}", one.function, one.name), one.runs));
            value["trigger_runs"] = runs.collect::<Value>();
        }
        self.shared.output.value(&value)
    }
}

/// The error of a write to many documents of `collection`.
pub(super) fn failure(collection: &str, error: yunbase_client::Error) -> CliError {
    let is_in_doubt = error.is_unknown() && !error.is_partial();
    let mut failure = CliError::from(error);
    if is_in_doubt {
        let advice = format!(
            "; before you repeat it, see what it wrote with `yunbase db history {collection}`, or with a query if a full disk has deleted that history"
        );
        failure.message.push_str(&advice);
    }
    failure
}
