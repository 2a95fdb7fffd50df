//! `yunbase cluster upgrade` and `yunbase cluster can-stop`.

use clap::Subcommand;
use serde_json::{Value, json};
use yunbase_client::proto::upgrades_client::UpgradesClient;
use yunbase_client::proto::{FinalizeUpgradeRequest, GetUpgradeStatusRequest, UpgradeStatus};

use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::output::{ChangeArgs, Printed, would};

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Show the cluster's feature level, and the release of each node
    Status,
    /// Enable the features of the new release once all nodes run it; no node can go back afterwards
    Finalize(ChangeArgs),
}

async fn status(management: &Management) -> Result<UpgradeStatus, CliError> {
    let request = management.signed("Upgrades/GetUpgradeStatus", GetUpgradeStatusRequest {})?;
    let mut client = UpgradesClient::new(management.channel());
    Ok(client.get_upgrade_status(request).await?.into_inner())
}

fn printed(status: &UpgradeStatus) -> Printed {
    let nodes = status.nodes.iter().map(|node| {
        let version = Some(&node.version).filter(|version| !version.is_empty());
        json!({ "node": node.id, "version": version, "level": node.level })
    });
    Printed::Value(json!({
        "level": status.level,
        "available_level": status.available_level,
        "nodes": nodes.collect::<Vec<Value>>(),
    }))
}

impl Verb {
    pub(super) async fn run(self, management: &Management) -> Result<Printed, CliError> {
        match self {
            Self::Status => Ok(printed(&status(management).await?)),
            Self::Finalize(change) if change.dry_run => {
                let UpgradeStatus { level, available_level, .. } = status(management).await?;
                Ok(would(match available_level > level {
                    true => format!("raise the feature level from {level} to {available_level}"),
                    false => format!("change nothing: not all nodes support a level above {level}"),
                }))
            }
            Self::Finalize(_) => {
                let request = management.signed("Upgrades/FinalizeUpgrade", FinalizeUpgradeRequest {})?;
                let mut client = UpgradesClient::new(management.channel());
                Ok(printed(client.finalize_upgrade(request).await?.get_ref()))
            }
        }
    }
}

pub(super) async fn can_stop(management: &Management, id: u64) -> Result<Printed, CliError> {
    let nodes = status(management).await?.nodes;
    match nodes.into_iter().find(|node| node.id == id).map(|node| node.stop_blocked_by) {
        None => Err(CliError::new(Exit::NotFound, format!("node {id} does not exist"))),
        Some(reason) if reason.is_empty() => Ok(Printed::Value(json!({ "node": id, "can_stop": true }))),
        Some(reason) => Err(CliError::new(Exit::Unsafe, format!("node {id} cannot be stopped now: {reason}"))),
    }
}
