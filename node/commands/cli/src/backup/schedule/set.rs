//! `yunbase backup schedule set`. An omitted value stays as it is, and each difference is printed.

use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use yunbase_client::proto::backups_client::BackupsClient;
use yunbase_client::proto::{BackupSchedule, SetBackupScheduleRequest};
use yunbase_repository::{RateLimit, TimeOfDay};
use yunbase_server_proto::restores_client::RestoresClient;
use yunbase_server_proto::{SetDrillIntervalRequest, SetTransferSettingsRequest, TransferSettings};

use super::{DAY_S, default_schedule, drills, show, stored, transfer};
use crate::backup::{RepositoryArgs, Shared};
use crate::failure::CliError;
use crate::management::Management;
use crate::moment::parse_length;
use crate::output::{ChangeArgs, Printed, print_warning, would};

const NO_DRILLS: &str = "off";
const ANY_TIME: &str = "any";

#[derive(Debug, Args)]
pub(in crate::backup) struct SetArgs {
    #[command(flatten)]
    repository: RepositoryArgs,
    /// Time between full backups [default: the present one, or 1d]
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    every: Option<Duration>,
    /// Keep every moment of this period; backups that `create` took are never pruned by the schedule [default: the present one, or 7d]
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    keep: Option<Duration>,
    /// Take only the full backups; without it, the changes between them are stored too
    #[arg(long)]
    full_only: bool,
    /// Time between drills of each environment, which need room for a second copy of it, or off [default: the present one, or off]
    #[arg(long, value_name = "DURATION", value_parser = parse_drill_interval)]
    drill_every: Option<u32>,
    /// Upload rate, such as 1.5mbit, or off; auto takes less than a third of a slow line to an S3 service [default: the present one, or auto]
    #[arg(long, value_name = "RATE", value_parser = checked::<RateLimit>)]
    rate_limit: Option<String>,
    /// Time of day of the full backups and drills after the first, with its zone, such as 03:00+08:00, or any [default: the present one, or any]
    #[arg(long, value_name = "TIME", value_parser = parse_time_of_day)]
    full_at: Option<String>,
    #[command(flatten)]
    change: ChangeArgs,
}

fn seconds(flag: &str, length: Option<Duration>) -> Result<Option<u32>, CliError> {
    let seconds = length.map(|length| u32::try_from(length.as_secs()));
    seconds.transpose().map_err(|_| CliError::usage(format!("{flag} exceeds the limit of {} s", u32::MAX)))
}

/// Checked here too, so that a wrong value does not leave a schedule without drills.
fn parse_drill_interval(text: &str) -> Result<u32, String> {
    if text == NO_DRILLS {
        return Ok(0);
    }
    let seconds = u32::try_from(parse_length(text)?.as_secs()).ok();
    seconds.filter(|seconds| *seconds >= 60).ok_or_else(|| format!("expected 60s to {}s, or {NO_DRILLS}", u32::MAX))
}

fn parse_time_of_day(text: &str) -> Result<String, String> {
    match text {
        ANY_TIME => Ok(String::new()),
        _ => checked::<TimeOfDay>(text),
    }
}

fn checked<T: FromStr<Err = String>>(text: &str) -> Result<String, String> {
    text.parse::<T>().map(|_| text.to_owned())
}

/// A duration in the largest unit that divides it.
fn length(seconds: u32) -> String {
    let units = [(DAY_S, "d"), (3600, "h"), (60, "m")];
    let unit = units.into_iter().find(|(size, _)| seconds.is_multiple_of(*size));
    let (size, unit) = unit.unwrap_or((1, "s"));
    format!("{}{unit}", seconds / size)
}

/// All settings of a schedule, except its secrets.
struct Settings {
    schedule: BackupSchedule,
    drill_every_s: u32,
    transfer: TransferSettings,
}

impl Settings {
    /// Each option with its value. The patterns are exhaustive, so that a new setting cannot be left out.
    fn options(&self) -> [(&'static str, String); 8] {
        let BackupSchedule { repository, environments, every_s, keep_s, continuous } = &self.schedule;
        let TransferSettings { rate_limit, full_at } = &self.transfer;
        let or = |text: &str, default: &str| if text.is_empty() { default } else { text }.to_owned();
        let drills = Some(self.drill_every_s).filter(|seconds| *seconds > 0);
        [
            ("--repo", repository.clone()),
            ("--env", or(&environments.join(", "), "all")),
            ("--every", length(*every_s)),
            ("--keep", length(*keep_s)),
            ("--full-only", (!continuous).to_string()),
            ("--drill-every", drills.map_or_else(|| NO_DRILLS.to_owned(), length)),
            ("--rate-limit", or(rate_limit, "auto")),
            ("--full-at", or(full_at, ANY_TIME)),
        ]
    }

    fn print_differences(&self, wanted: &Self) {
        for ((option, now), (_, then)) in self.options().into_iter().zip(wanted.options()) {
            if now != then {
                eprintln!("change {option}: {now} → {then}");
            }
        }
        if wanted.schedule.keep_s < self.schedule.keep_s {
            print_warning(format_args!(
                "the next prune deletes the schedule's backups that are older than {}",
                length(wanted.schedule.keep_s)
            ));
        }
    }
}

impl SetArgs {
    fn applied_to(&self, present: &Settings, env: Option<&String>) -> Result<Settings, CliError> {
        let schedule = BackupSchedule {
            repository: self.repository.repo.clone(),
            environments: env.into_iter().cloned().collect(),
            every_s: seconds("--every", self.every)?.unwrap_or(present.schedule.every_s),
            keep_s: seconds("--keep", self.keep)?.unwrap_or(present.schedule.keep_s),
            continuous: !self.full_only,
        };
        if self.full_at.as_ref().is_some_and(|at| !at.is_empty()) && schedule.every_s < DAY_S {
            return Err(CliError::usage("--full-at needs an --every of at least 1d"));
        }
        let TransferSettings { rate_limit, full_at } = present.transfer.clone();
        Ok(Settings {
            schedule,
            drill_every_s: self.drill_every.unwrap_or(present.drill_every_s),
            transfer: TransferSettings {
                rate_limit: self.rate_limit.clone().unwrap_or(rate_limit),
                full_at: self.full_at.clone().unwrap_or(full_at),
            },
        })
    }

    pub(super) async fn run(self, shared: &Shared, management: &Management) -> Result<Printed, CliError> {
        let key = self.repository.location().s3_key;
        if key.as_ref().is_some_and(|key| key.token.is_some()) {
            return Err(CliError::usage(
                "a schedule cannot use a temporary S3 key, because it would expire; unset AWS_SESSION_TOKEN and use a permanent key",
            ));
        }
        let (password, env) = (self.repository.password()?, shared.one()?);
        let schedule = stored(management).await?.schedule;
        let exists = schedule.is_some();
        let present = Settings {
            schedule: schedule.unwrap_or_else(default_schedule),
            drill_every_s: drills(management).await?.every_s,
            transfer: transfer(management).await?.settings.unwrap_or_default(),
        };
        let wanted = self.applied_to(&present, env.as_ref())?;
        if self.change.dry_run {
            if exists {
                present.print_differences(&wanted);
            }
            let what = env.as_deref().unwrap_or("all environments");
            return Ok(would(format!("schedule backups of {what} to {}", self.repository.repo)));
        }
        let (s3_access_key_id, s3_secret_access_key) = key.map(|key| (key.id, key.secret)).unwrap_or_default();
        let request = SetBackupScheduleRequest {
            schedule: Some(wanted.schedule.clone()),
            password,
            s3_access_key_id,
            s3_secret_access_key,
        };
        let request = management.signed("Backups/SetBackupSchedule", request)?;
        BackupsClient::new(management.channel()).set_backup_schedule(request).await?;
        if exists {
            present.print_differences(&wanted);
        }
        let mut restores = RestoresClient::new(management.channel());
        if wanted.drill_every_s != present.drill_every_s {
            let every_s = wanted.drill_every_s;
            let request = management.signed("Restores/SetDrillInterval", SetDrillIntervalRequest { every_s })?;
            restores.set_drill_interval(request).await?;
        }
        if wanted.transfer != present.transfer {
            let settings = Some(wanted.transfer);
            let request = management.signed("Restores/SetTransferSettings", SetTransferSettingsRequest { settings })?;
            restores.set_transfer_settings(request).await?;
        }
        show(management).await
    }
}
