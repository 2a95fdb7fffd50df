//! Checks of one environment's work that fails without a caller: index builds and database triggers.

use yunbase_base::call::{Failure, is_system};
use yunbase_base::system_store::Scope;
use yunbase_cluster::node_report::Issue;
use yunbase_functions::Triggers;

use super::DoctorService;
use crate::failed_indexes::collections;

pub(super) async fn check(doctor: &DoctorService, env: &str) -> Result<Vec<Issue>, Failure> {
    let scope = Scope { env: env.to_owned(), request_id: "doctor".to_owned() };
    let collections = collections(&doctor.environments, &scope).await?;
    let mut issues = Vec::new();
    for collection in &collections {
        let name = &collection.name;
        issues.extend(collection.failed_indexes().map(|(index, reason)| {
            let problem = format!(
                "index `{index}` of collection `{name}` could not be built, so it serves no query and rejects no duplicate: {reason}"
            );
            let fix = "correct the documents, drop the index, and create it again with --wait";
            Issue::new("index_failed", problem, fix).about(name)
        }));
    }
    let triggers = Triggers::of(&doctor.functions);
    for record in triggers.of_changes(&scope).await? {
        let (function, trigger) = (&record.function, &record.trigger);
        let (name, collection) = (&trigger.name, &trigger.collection);
        if !is_system(collection) && collections.iter().all(|one| one.name != *collection) {
            let problem = format!(
                "trigger `{name}` of function `{function}` follows the collection `{collection}`, which does not exist"
            );
            let fix = "if the collection was renamed, give the trigger the new name and deploy it; otherwise create the collection, or remove the trigger";
            issues.push(Issue::new("trigger_without_collection", problem, fix).about(function));
        }
    }
    let count = triggers.dead_letters(&scope).await?;
    if count > 0 {
        let problem = format!("database triggers have left changes unhandled ({count})");
        let fix = format!(
            "`yunbase fn dead-letters --env {env}` shows the reasons; repair the function, and then retry or discard them"
        );
        issues.push(Issue::new("dead_letters", problem, fix).about(count.to_string()));
    }
    Ok(issues)
}
