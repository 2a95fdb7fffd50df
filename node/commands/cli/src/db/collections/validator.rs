//! `yunbase db collection validator`. What the command omits stays as it is, and only `--remove` deletes a schema.

use bson::Document;
use clap::{Args, ValueEnum};
use serde_json::json;
use yunbase_client::proto::ValidationLevel;

use crate::db::Session;
use crate::ejson::{self, parse_document};
use crate::exit::Exit;
use crate::failure::CliError;

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Level {
    /// Reject invalid documents
    Strict,
    /// Store invalid documents and count them
    Warn,
}

#[derive(Debug, Args)]
pub(in crate::db) struct ValidatorArgs {
    /// Collection name
    collection: String,
    /// A JSON schema (draft 4 with bsonType) [default: the present one]
    schema: Option<String>,
    /// How to handle documents that fail validation [default: the present level, or strict]
    #[arg(long)]
    level: Option<Level>,
    /// Delete the schema, so that all documents are accepted
    #[arg(long, conflicts_with_all = ["schema", "level"])]
    remove: bool,
}

impl Session {
    pub(super) async fn validator(&self, args: ValidatorArgs) -> Result<(), CliError> {
        let ValidatorArgs { collection, schema, level, remove } = args;
        let given = schema.map(|schema| parse_document("SCHEMA", &schema)).transpose()?;
        if given.as_ref().is_some_and(Document::is_empty) {
            return Err(CliError::usage("SCHEMA is empty; to delete the present one, use --remove"));
        }
        let present = self.described(&collection).await?.get_document("validator").cloned().unwrap_or_default();
        let (present_schema, present_level) = (present.get_document("schema").ok(), present.get_str("level"));
        let (schema, level) = match (given, level) {
            _ if remove => (Document::new(), ValidationLevel::Off),
            (None, None) => {
                let (level, schema) = (present_level.unwrap_or("off"), present_schema.cloned().map(ejson::to_json));
                return self
                    .shared
                    .output
                    .value(&json!({ "collection": collection, "level": level, "schema": schema }));
            }
            (given, level) => {
                let schema = given.or_else(|| present_schema.cloned()).ok_or_else(|| {
                    CliError::new(Exit::NotFound, format!("collection {collection} has no schema; specify SCHEMA"))
                })?;
                match (level, present_level) {
                    (Some(Level::Warn), _) | (None, Ok("warn")) => (schema, ValidationLevel::Warn),
                    _ => (schema, ValidationLevel::Strict),
                }
            }
        };
        if self.shared.dry_run {
            crate::validators::check(&self.target, &collection, &schema, level).await?;
        }
        if self.only_say(&format!("{} the schema of {collection}", if remove { "remove" } else { "set" }))? {
            return Ok(());
        }
        self.client.set_validator(&collection, &schema, level).await?;
        self.shared.output.value(&json!({ "collection": collection, "level": level.as_str_name().to_lowercase() }))
    }
}
