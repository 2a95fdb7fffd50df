//! Notices a recovery file that is missing or outdated.
//!
//! The cluster never has the file. Saving one leaves a receipt in a node's data directory; that node compares it with its
//! configuration and publishes the result, so that `doctor` has it on every node.

use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use yunbase_base::call::Failure;
use yunbase_base::system_store::Changes;
use yunbase_cluster::node_report::Issue;
use yunbase_repository::Receipt;

use super::LocalCluster;
use super::schedule::{STATES, Schedule};

/// The node that compares its receipt.
pub struct OwnNode {
    /// Its id.
    pub id: u64,
    /// Its data directory.
    pub data_dir: PathBuf,
    /// Reads the configuration again, and returns its digest; `None` if it cannot be read. Blocking.
    pub configuration: Box<dyn Fn() -> Option<String> + Send + Sync>,
}

/// The last recovery file of a node. It is stored beside the states of the environments, whose names have no slash.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct Saved {
    #[serde(rename = "_id")]
    id: String,
    repository: String,
    has_configuration: bool,
}

fn id_of(node: u64) -> String {
    format!("recovery_file/{node}")
}

impl OwnNode {
    /// Blocking.
    fn saved(&self) -> Option<Saved> {
        let receipt = Receipt::read(&self.data_dir).ok()??;
        Some(Saved {
            id: id_of(self.id),
            repository: receipt.repository,
            has_configuration: (self.configuration)() == Some(receipt.configuration),
        })
    }
}

impl LocalCluster {
    pub(super) async fn report_recovery_file(&self, node: Arc<OwnNode>) -> Result<(), Failure> {
        let Ok(Some(saved)) = tokio::task::spawn_blocking(move || node.saved()).await else {
            return Ok(());
        };
        let store = self.store();
        if store.glance::<Saved>(STATES, &saved.id).await?.as_ref() != Some(&saved) {
            let mut changes = Changes::default();
            changes.put(STATES, &saved.id, &saved)?;
            store.commit(changes).await?;
        }
        Ok(())
    }

    /// The current file of any one member is enough.
    pub(super) async fn diagnose_recovery_file(&self, schedule: Option<&Schedule>) -> Result<Option<Issue>, Failure> {
        let scheduled = schedule.and_then(|schedule| {
            let location = schedule.secrets(&self.map).ok()?.location(&schedule.repository);
            Some(location.digest(&schedule.fingerprint))
        });
        let nodes: Vec<u64> = self.map.get().nodes.keys().copied().collect();
        let mut issue = Issue::new(
            "recovery_file_missing",
            "no recovery file has been saved, so a lost server cannot be recovered from the backups alone",
            "run `yunbase recovery save FILE --repo REPOSITORY` on a node, with its --config if it has a custom one, and keep the file outside the server",
        );
        for node in nodes {
            let Some(saved) = self.store().glance::<Saved>(STATES, &id_of(node)).await? else {
                continue;
            };
            let (subject, changed) = if !saved.has_configuration {
                ("configuration", format!("the present configuration of node {node}, or a file that it names"))
            } else if scheduled.as_ref().is_some_and(|digest| *digest != saved.repository) {
                ("repository", "the repository of the backup schedule, or its S3 key".to_owned())
            } else {
                return Ok(None);
            };
            let fix = format!(
                "run `yunbase recovery save FILE` on node {node}, with the node's configuration and the schedule's --repo and S3 key, and replace your copies"
            );
            issue =
                Issue::new("recovery_file_outdated", format!("the recovery file lacks {changed}"), fix).about(subject);
        }
        Ok(Some(issue))
    }
}
