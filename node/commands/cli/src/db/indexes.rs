//! `yunbase db index`.

use std::time::Duration;

use bson::{Bson, Document};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_base::error_code::ErrorCode;
use yunbase_client::{Collection, Index};

use super::Session;
use crate::duplicates::UniqueKey;
use crate::ejson::{parse_document, to_json};
use crate::failure::CliError;
use crate::index_advice::{create_command, field_arguments, items};
use crate::index_wait;
use crate::output::{Format, Printed, line, print_note, print_warning};

#[derive(Debug, Subcommand)]
pub(super) enum IndexVerb {
    /// Start building an index
    Create {
        /// Collection name
        collection: String,
        /// Field paths in key order, with `path:-1` for descending; or one object such as `{"owner": 1, "at": -1}`
        #[arg(required = true)]
        fields: Vec<String>,
        #[command(flatten)]
        options: IndexArgs,
        /// Wait until the build completes or fails
        #[arg(long)]
        wait: bool,
    },
    /// List indexes, including automatic ones and the queries that caused them
    List {
        /// Collection name
        collection: String,
    },
    /// Drop an index; an automatic one is not built again
    Drop {
        /// Collection name
        collection: String,
        /// Index name
        name: String,
    },
}

/// What an index may have beyond its paths.
#[derive(Debug, Default, Args)]
pub(super) struct IndexArgs {
    /// Reject documents with a duplicate key
    #[arg(long)]
    unique: bool,
    /// Omit documents that have none of the indexed fields
    #[arg(long)]
    sparse: bool,
    /// Index only documents that match this filter, as Extended JSON
    #[arg(long, value_name = "JSON")]
    partial: Option<String>,
    /// Delete documents this long after the date in the indexed field
    #[arg(long, value_name = "SECONDS")]
    ttl: Option<u32>,
    /// Create a geospatial index; the first path holds GeoJSON
    #[arg(long)]
    geo: bool,
    /// Create a text index on the paths, for `$text` searches
    #[arg(long, conflicts_with_all = ["geo", "unique", "partial", "ttl"])]
    text: bool,
    /// Index name [default: derived from the paths]
    #[arg(long)]
    name: Option<String>,
}

impl Session {
    pub(super) async fn index(&self, verb: IndexVerb) -> Result<(), CliError> {
        match verb {
            IndexVerb::Create { collection, fields, options, wait } => {
                let key = unique_key(&fields, &options)?;
                let index = parse_index(&fields, options)?;
                if self.only_say(&format!("build index {} of {collection}", index.name()))? {
                    return Ok(());
                }
                let (collection, name) = (self.collection(&collection), index.name());
                create(&collection, &index, key.as_ref()).await?;
                let mut result = json!({ "index": name });
                if wait {
                    index_wait::built(&collection, &name).await?;
                    result["state"] = "ready".into();
                } else if key.is_some() && !is_ready(&collection, &name).await {
                    print_warning(
                        "the index is not built yet, and fails if the collection has duplicates; add --wait to learn the outcome, or see `yunbase db index list`",
                    );
                }
                self.shared.output.value(&result)
            }
            IndexVerb::List { collection } => self.list_indexes(&collection).await,
            IndexVerb::Drop { collection, name } => {
                if self.only_say(&format!("remove index {name} of {collection}"))? {
                    return Ok(());
                }
                // Only the note needs the description.
                let described = self.describe(&collection).await.unwrap_or_default();
                self.collection(&collection).drop_index(&name).await?;
                let mut automatic = items(&described["automaticIndexes"]).iter();
                if let Some(index) = automatic.find(|index| index["name"] == name) {
                    let command = create_command(&self.target.env, &collection, index);
                    print_note(format_args!(
                        "this automatic index stays dropped; to bring it back, declare it:\n  {command}"
                    ));
                }
                self.shared.output.value(&json!({ "dropped": name }))
            }
        }
    }

    /// The description of a collection, or null if there is none.
    async fn describe(&self, collection: &str) -> Result<Value, CliError> {
        let mut all = self.client.list_collections().await?.into_iter();
        let found = all.find(|one| one.get_str("name").is_ok_and(|name| name == collection));
        Ok(found.map(to_json).unwrap_or_default())
    }

    async fn list_indexes(&self, collection: &str) -> Result<(), CliError> {
        let output = self.shared.output;
        let declared = self.collection(collection).list_indexes().await?;
        // Describing thousands of collections can fail where listing the indexes of one does not.
        let described = self.describe(collection).await.unwrap_or_else(|error| {
            print_warning(format_args!("cannot list the automatic indexes: {}", error.message));
            Value::Null
        });
        let automatic = items(&described["automaticIndexes"]);
        if output.format() != Format::Table {
            let marked = automatic.iter().cloned().map(|mut index| {
                index["automatic"] = true.into();
                index
            });
            let rows = declared.into_iter().map(to_json).chain(marked);
            return output.printed(Printed::Rows(rows.collect()));
        }
        output.documents(declared)?;
        // A column would cut off the query.
        for index in automatic {
            line("");
            output.value(&json!({
                "automatic_index": index["name"], "fields": field_arguments(index), "caused_by": index["cause"],
                "state": index["state"], "size": index["sizeEstimate"], "uses": index["usedCount"],
                "created": index["createdAt"],
            }))?;
        }
        for index in items(&described["declinedIndexes"]) {
            let mut declared = items(&described["indexes"]).iter();
            if declared.any(|other| other["fields"] == index["fields"]) {
                continue;
            }
            let command = create_command(&self.target.env, collection, index);
            let why = match index["until"].is_null() {
                true => "was dropped and stays dropped",
                false => "was removed because it did not help or grew too large",
            };
            print_note(format_args!("an automatic index {why}; to bring it back, declare it:\n  {command}"));
        }
        Ok(())
    }
}

/// A small collection is indexed at once, and a duplicate then fails the request.
async fn create(collection: &Collection<Document>, index: &Index, key: Option<&UniqueKey>) -> Result<(), CliError> {
    let Err(error) = collection.create_index(index).await else {
        return Ok(());
    };
    let key = key.filter(|_| error.code() == ErrorCode::DatabaseDuplicateWrite);
    let mut error = CliError::from(error);
    if let Some(key) = key
        && let Some(duplicate) = Box::pin(key.duplicate(collection)).await
    {
        error.message = format!("{}; {duplicate}", error.message);
    }
    Err(error)
}

async fn is_ready(collection: &Collection<Document>, name: &str) -> bool {
    let indexes = collection.list_indexes().await.unwrap_or_default();
    let mut indexes = indexes.into_iter().map(to_json);
    indexes.any(|index| index["name"] == name && index["state"] == "ready")
}

fn unique_key(fields: &[String], options: &IndexArgs) -> Result<Option<UniqueKey>, CliError> {
    let key = UniqueKey {
        paths: parse_keys(fields)?.into_iter().map(|(path, _)| path).collect(),
        sparse: options.sparse,
        partial: parse_document("--partial", options.partial.as_deref().unwrap_or("{}"))?,
    };
    Ok(options.unique.then_some(key))
}

/// How one path is indexed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Key {
    Ascending,
    Descending,
    Geo,
    Text,
}

/// The keys of a JSON specification, or of words such as `path` and `path:-1`.
fn parse_keys(fields: &[String]) -> Result<Vec<(String, Key)>, CliError> {
    if !fields.iter().any(|field| field.trim_start().starts_with(['{', '['])) {
        let key = |field: &String| match field.rsplit_once(':') {
            Some((path, "-1")) => (path.to_owned(), Key::Descending),
            Some((path, "1")) => (path.to_owned(), Key::Ascending),
            _ => (field.clone(), Key::Ascending),
        };
        return Ok(fields.iter().map(key).collect());
    }
    let [text] = fields else {
        return Err(CliError::usage("a JSON index specification must be the only field argument; put it in quotes"));
    };
    let key = |(path, value): (String, Bson)| match (value.as_i32(), value.as_str()) {
        (Some(1), _) => Ok((path, Key::Ascending)),
        (Some(-1), _) => Ok((path, Key::Descending)),
        (_, Some("2dsphere")) => Ok((path, Key::Geo)),
        (_, Some("text")) => Ok((path, Key::Text)),
        _ => Err(CliError::usage(format!(
            "the index specification has {value} for {path:?}; use 1, -1, \"2dsphere\" or \"text\""
        ))),
    };
    parse_document("the index specification", text)?.into_iter().map(key).collect()
}

fn index_of(keys: &[(String, Key)], options: &IndexArgs) -> Result<Index, CliError> {
    if keys.is_empty() || keys.iter().any(|(path, _)| path.is_empty()) {
        return Err(CliError::usage("an index needs at least one path, and no path may be empty"));
    }
    if options.text || keys.iter().all(|(_, key)| *key == Key::Text) {
        return Ok(Index::text(keys.iter().map(|(path, _)| path)));
    }
    let mixed = || CliError::usage("a text index cannot have other keys; create two indexes");
    let (path, key) = &keys[0];
    let first = match key {
        Key::Ascending if options.geo => Index::geo(path),
        Key::Ascending => Index::ascending(path),
        Key::Descending => Index::descending(path),
        Key::Geo => Index::geo(path),
        Key::Text => return Err(mixed()),
    };
    keys[1..].iter().try_fold(first, |index, (path, key)| match key {
        Key::Ascending => Ok(index.then_ascending(path)),
        Key::Descending => Ok(index.then_descending(path)),
        Key::Geo => Ok(index.then_geo(path)),
        Key::Text => Err(mixed()),
    })
}

fn parse_index(fields: &[String], options: IndexArgs) -> Result<Index, CliError> {
    let mut index = index_of(&parse_keys(fields)?, &options)?;
    if options.unique {
        index = index.unique();
    }
    if options.sparse {
        index = index.sparse();
    }
    if let Some(partial) = options.partial {
        index = index.partial(parse_document("--partial", &partial)?);
    }
    if let Some(seconds) = options.ttl {
        index = index.expire_after(Duration::from_secs(seconds.into()));
    }
    if let Some(name) = options.name {
        index = index.named(name);
    }
    Ok(index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_fields_in_every_spelling() {
        let parse = |fields: &[&str]| {
            parse_index(&fields.iter().map(ToString::to_string).collect::<Vec<_>>(), IndexArgs::default())
        };
        assert_eq!(parse(&["a", "b:-1", "c.d:1"]).unwrap().name(), "a_1_b_-1_c.d_1");
        let geo = IndexArgs { geo: true, ..IndexArgs::default() };
        let fields = ["loc".to_owned(), "k".to_owned()];
        assert_eq!(parse_index(&fields, geo).unwrap().name(), "loc_2dsphere_k_1");
        assert!(parse(&[":-1"]).is_err() && parse(&[]).is_err());
    }

    #[test]
    fn a_json_specification_gives_its_keys_or_is_refused() {
        let name = |text: &str| parse_index(&[text.to_owned()], IndexArgs::default()).map(|index| index.name());
        assert_eq!(name(r#"{"owner":1,"at":-1}"#).unwrap(), "owner_1_at_-1");
        assert_eq!(name(r#"{"k":1,"loc":"2dsphere"}"#).unwrap(), "k_1_loc_2dsphere");
        assert_eq!(name(r#"{"title":"text"}"#).unwrap(), Index::text(["title"]).name());
        for wrong in ["{}", "{a:1}", "[1]", r#"{"a":2}"#, r#"{"a":"text","b":1}"#] {
            assert!(name(wrong).is_err(), "{wrong}");
        }
    }
}
