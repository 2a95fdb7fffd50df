//! `yunbase backup schedule`.

mod set;

use clap::Subcommand;
use serde_json::{Value, json};
use yunbase_client::proto::backups_client::BackupsClient;
use yunbase_client::proto::{
    BackupSchedule, GetBackupScheduleRequest, GetBackupScheduleResponse, RemoveBackupScheduleRequest,
    SetBackupScheduleRequest,
};
use yunbase_repository::{Access, shown};
use yunbase_server_proto::restores_client::RestoresClient;
use yunbase_server_proto::{
    GetTransferSettingsRequest, GetTransferSettingsResponse, ListDrillsRequest, ListDrillsResponse,
};

use super::Shared;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::output::{ChangeArgs, Printed, would};

const DAY_S: u32 = 86_400;

#[derive(Debug, Subcommand)]
pub(super) enum Verb {
    /// Set or change the schedule; omitted values stay, and a folder must be an absolute path on the nodes
    Set(set::SetArgs),
    /// Show the schedule, and the last restorable moment of each environment
    Show,
    /// Start a schedule that was restored from another cluster, which must have stopped
    Resume(ChangeArgs),
    /// Stop taking backups; the repository is left as it is
    Remove(ChangeArgs),
}

fn default_schedule() -> BackupSchedule {
    BackupSchedule { every_s: DAY_S, keep_s: 7 * DAY_S, continuous: true, ..BackupSchedule::default() }
}

impl Verb {
    pub(super) async fn run(self, shared: &Shared) -> Result<Printed, CliError> {
        let management = Management::of(&shared.target.resolve()?).await?;
        let mut client = BackupsClient::new(management.channel());
        match self {
            Self::Set(args) => args.run(shared, &management).await,
            Self::Show => show(&management).await,
            Self::Resume(change) if change.dry_run => {
                show(&management).await.map(|_| would("resume the backup schedule"))
            }
            Self::Resume(_) => {
                resume(&management, None).await?;
                show(&management).await
            }
            Self::Remove(change) if change.dry_run => {
                show(&management).await.map(|_| would("remove the backup schedule"))
            }
            Self::Remove(_) => {
                let request = management.signed("Backups/RemoveBackupSchedule", RemoveBackupScheduleRequest {})?;
                let removed = client.remove_backup_schedule(request).await?.into_inner().removed;
                Ok(Printed::Value(json!({ "removed": removed })))
            }
        }
    }
}

async fn stored(management: &Management) -> Result<GetBackupScheduleResponse, CliError> {
    let request = management.signed("Backups/GetBackupSchedule", GetBackupScheduleRequest {})?;
    let mut client = BackupsClient::new(management.channel());
    Ok(client.get_backup_schedule(request).await?.into_inner())
}

fn none() -> CliError {
    CliError::new(Exit::NotFound, "there is no backup schedule; run `yunbase backup schedule set`")
}

/// Sets the stored schedule again, which ends its pause. `access` replaces its repository and secrets, and makes up for a
/// missing schedule with the defaults.
pub(crate) async fn resume(management: &Management, access: Option<&Access>) -> Result<(), CliError> {
    let GetBackupScheduleResponse { schedule, states, .. } = stored(management).await?;
    let default = access.map(|_| default_schedule());
    let mut schedule = schedule.or(default).ok_or_else(none)?;
    // It may name deleted environments, which the cluster would refuse.
    if !states.is_empty() {
        schedule.environments.retain(|env| states.iter().any(|state| state.env == *env));
    }
    let mut request = SetBackupScheduleRequest::default();
    if let Some(Access { location, password }) = access.cloned() {
        (schedule.repository, request.password) = (location.address, password);
        if let Some(key) = location.s3_key {
            if key.token.is_some() {
                return Err(CliError::usage("a schedule cannot use a temporary S3 key"));
            }
            (request.s3_access_key_id, request.s3_secret_access_key) = (key.id, key.secret);
        }
    }
    request.schedule = Some(schedule);
    let request = management.signed("Backups/SetBackupSchedule", request)?;
    let mut client = BackupsClient::new(management.channel());
    client.set_backup_schedule(request).await?;
    Ok(())
}

async fn drills(management: &Management) -> Result<ListDrillsResponse, CliError> {
    let request = management.signed("Restores/ListDrills", ListDrillsRequest {})?;
    let mut client = RestoresClient::new(management.channel());
    Ok(client.list_drills(request).await?.into_inner())
}

async fn transfer(management: &Management) -> Result<GetTransferSettingsResponse, CliError> {
    let request = management.signed("Restores/GetTransferSettings", GetTransferSettingsRequest {})?;
    let mut client = RestoresClient::new(management.channel());
    Ok(client.get_transfer_settings(request).await?.into_inner())
}

async fn show(management: &Management) -> Result<Printed, CliError> {
    let response = stored(management).await?;
    let schedule = response.schedule.ok_or_else(none)?;
    let drills = drills(management).await?;
    let transfer = transfer(management).await?;
    let settings = transfer.settings.clone().unwrap_or_default();
    if !transfer.folder_nodes.is_empty() {
        let nodes: Vec<String> = transfer.folder_nodes.iter().map(u64::to_string).collect();
        eprintln!(
            "warning: the backup folder is only on node {}, so backups stop without that server; schedule backups to a bucket, or mount the folder on all nodes",
            nodes.join(", ")
        );
    }
    let states = response.states.iter().map(|state| {
        let pending = transfer.pending.iter().find(|one| one.env == state.env);
        let drill = drills.drills.iter().find(|drill| drill.env == state.env);
        let next = drills.next.iter().find(|next| next.env == state.env);
        json!({
            "environment": state.env,
            "until": (state.until_ms > 0).then(|| shown(state.until_ms)),
            "pending_bytes": pending.map_or(0, |pending| pending.bytes),
            "error": (!state.error.is_empty()).then_some(&state.error),
            "drilled": drill.map(|drill| shown(drill.ended_at_ms)),
            "drill_error": drill.and_then(|drill| drill.problems.first()),
            "next_drill": next.map(|next| shown(next.at_ms)),
        })
    });
    Ok(Printed::Value(json!({
        "repository": schedule.repository,
        "folder_nodes": (!transfer.folder_nodes.is_empty()).then_some(&transfer.folder_nodes),
        "all": schedule.environments.is_empty(),
        "paused": response.paused.unwrap_or_default(),
        "continuous": schedule.continuous,
        "every_s": schedule.every_s,
        "keep_s": schedule.keep_s,
        "drill_every_s": (drills.every_s > 0).then_some(drills.every_s),
        "rate_limit": (!settings.rate_limit.is_empty()).then_some(&settings.rate_limit),
        "full_at": (!settings.full_at.is_empty()).then_some(&settings.full_at),
        "environments": states.collect::<Vec<Value>>(),
    })))
}
