//! Applies the rules of a project to the collections and files that receive data before the first deploy.

use bson::{Document, doc};
use serde_json::Value;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::names::WITHOUT_RULES;
use yunbase_cli::environment::Environment;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, exit_of};
use yunbase_cli::rules;
use yunbase_client::Client;

use super::project_file::Access;

/// Gives each of the collections `names` that has no rules the access that it will have after a deploy of `project_file`.
/// Under the default rules, any user could add documents meanwhile, such as a row in a list of administrators.
pub async fn set_early_rules(target: &Environment, project_file: &Value, names: &[&str]) -> Result<(), CliError> {
    let client = target.connect().await?;
    for &name in names {
        let declared = if name == FILES { &project_file["files"] } else { &project_file["collections"][name] };
        let declared = &declared["rules"];
        let keeps_default = declared.is_null() && project_file["policy"][WITHOUT_RULES] != false;
        if keeps_default || rules::has_rules(&client, name).await? {
            continue;
        }
        let is_new = name != FILES && create(&client, name).await?;
        // Missing rules close the data, and so do invalid ones, which the report of `migrate` names.
        let access = Access::try_from(declared.clone()).map_or_else(|_| doc! { "mode": "ADMINONLY" }, |it| it.0);
        let collection = client.collection::<Document>(name);
        collection.set_access(&access).await?;
        // The collection had the default rules between the two requests.
        if is_new && collection.count(doc! {}).await? > 0 {
            return Err(CliError::new(
                Exit::Conflict,
                format!(
                    "a document was added to the new collection {name} before its rules were set; \
                     remove it unless it is yours, and run the command again"
                ),
            ));
        }
    }
    Ok(())
}

/// Returns `false` if the collection exists.
async fn create(client: &Client, name: &str) -> Result<bool, CliError> {
    match client.create_collection(name).await {
        Ok(()) => Ok(true),
        Err(error) if error.code() == ErrorCode::DatabaseCollectionAlreadyExist => Ok(false),
        Err(error) => Err(CliError::new(exit_of(&error), format!("cannot create collection {name}: {error}"))),
    }
}
