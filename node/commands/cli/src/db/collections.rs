//! `yunbase db collection`.

mod validator;

use bson::Document;
use clap::Subcommand;
use serde_json::json;

use super::{Session, dropped, held_notices};
use crate::ejson;
use crate::exit::Exit;
use crate::export::SYSTEM_PREFIX;
use crate::failure::CliError;
use crate::output::{Format, print_warning};

#[derive(Debug, Subcommand)]
pub(super) enum CollectionVerb {
    /// List collections
    List {
        /// Include the system collections in a table; JSON always includes them
        #[arg(long)]
        all: bool,
    },
    /// Create an empty collection
    Create {
        /// Collection name
        collection: String,
    },
    /// Rename a collection
    Rename {
        /// Current name
        collection: String,
        /// New name
        to: String,
    },
    /// Show the document count, size and indexes of a collection
    Stats {
        /// Collection name
        collection: String,
    },
    /// Show, set or remove the schema that future writes are validated against
    Validator(validator::ValidatorArgs),
    /// Drop a collection and all its documents; it can be restored for a week
    Drop {
        /// Collection name
        collection: String,
        /// Confirm dropping the collection
        #[arg(long)]
        yes: bool,
    },
    #[command(flatten)]
    Dropped(dropped::Verb),
}

impl Session {
    pub(super) async fn collections(&self, verb: CollectionVerb) -> Result<(), CliError> {
        match verb {
            CollectionVerb::List { all } => {
                let mut collections = self.client.list_collections().await?;
                if self.shared.output.format() == Format::Table {
                    collections.retain(|one| all || !is_system(one));
                    collections = collections.iter().map(summary).collect();
                }
                self.shared.output.documents(collections)
            }
            CollectionVerb::Create { collection } => {
                if self.only_say(&format!("create collection {collection}"))? {
                    return Ok(());
                }
                self.client.create_collection(&collection).await?;
                self.shared.output.value(&json!({ "created": collection }))
            }
            CollectionVerb::Rename { collection, to } => {
                if self.only_say(&format!("rename {collection} to {to}"))? {
                    return Ok(());
                }
                self.client.rename_collection(&collection, &to).await?;
                let renamed = json!({ "renamed": collection, "to": to });
                self.shared.output.value(&held_notices::added_to(renamed, &self.target).await)
            }
            CollectionVerb::Stats { collection } => {
                self.shared.output.value(&ejson::to_json(self.described(&collection).await?))
            }
            CollectionVerb::Validator(args) => self.validator(args).await,
            CollectionVerb::Dropped(verb) => {
                let printed = verb.run(&self.target, self.shared.dry_run).await?;
                self.shared.output.printed(printed)
            }
            CollectionVerb::Drop { collection, yes } => {
                self.warn_of_triggers(&collection).await;
                if self.only_say(&format!("remove collection {collection}"))? {
                    return Ok(());
                }
                if !yes {
                    let message = format!("this would remove {collection} and all its documents; add --yes to confirm");
                    return Err(CliError::new(Exit::Unsafe, message));
                }
                self.client.drop_collection(&collection).await?;
                self.shared.output.value(&json!({ "dropped": collection }))
            }
        }
    }

    /// The description of one collection.
    async fn described(&self, collection: &str) -> Result<Document, CliError> {
        let mut collections = self.client.list_collections().await?.into_iter();
        let found = collections.find(|one| one.get_str("name").is_ok_and(|name| name == collection));
        found.ok_or_else(|| CliError::new(Exit::NotFound, format!("collection {collection} does not exist")))
    }

    /// A trigger follows a name, so it gets no more changes once its collection is dropped.
    async fn warn_of_triggers(&self, collection: &str) {
        let functions = match self.client.functions().list().await {
            Ok(functions) => functions,
            Err(error) => return print_warning(format_args!("cannot check the triggers: {error}")),
        };
        for function in functions {
            let config = function.version.and_then(|version| version.config);
            let triggers = config.unwrap_or_default().changes;
            for trigger in triggers.iter().filter(|one| one.collection == collection) {
                print_warning(format_args!(
                    "trigger `{}` of function `{}` follows the name {collection}, and stops without it; change its `collection`, and deploy it",
                    trigger.name, function.name
                ));
            }
        }
    }
}

fn is_system(collection: &Document) -> bool {
    collection.get_str("name").is_ok_and(|name| name.starts_with(SYSTEM_PREFIX))
}

/// The columns of `db collection list`. `db collection stats` shows everything.
fn summary(collection: &Document) -> Document {
    let columns = ["name", "count", "size", "indexes", "createdAt"].into_iter();
    let mut row: Document = columns.filter_map(|name| Some((name.to_owned(), collection.get(name)?.clone()))).collect();
    if let Ok(mode) = collection.get_document("access").and_then(|access| access.get_str("mode")) {
        row.insert("access", mode);
    }
    row
}
