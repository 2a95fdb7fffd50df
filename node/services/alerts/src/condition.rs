//! What a probe reports, and the thresholds for disks and backups.

use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::bounded;

/// Keeps the text of one alert well below the size limit of a message.
const TEXT_BYTES_MAX: usize = 200;
/// How much older than its schedule allows a backup may be.
const BACKUP_SLACK_MS: i64 = 600_000;

/// The kinds of alerts, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The value is the observing node, and the detail lists the nodes that it cannot reach.
    QuorumLost,
    /// A member does not respond.
    NodeLost,
    /// The subject is the name of the fault, and the detail is what was observed.
    NodeUnfit,
    /// The subject is the folder with the copy of a replica that had another history than the majority.
    ReplicaDiscarded,
    /// The value is the free space in MiB.
    DiskLow,
    /// The value is the number of chunk disks that accept no writes.
    DiskFailed,
    /// No certificate has been issued.
    CertificateMissing,
    /// The value is the time of expiry.
    CertificateExpiring,
    /// The certificate lacks a configured name.
    CertificateIncomplete,
    /// The value is the number of failures.
    JobFailing,
    /// No reachable node has the folder of the backup schedule, which is the subject.
    BackupFolderLost,
    /// The value is the last restorable moment.
    BackupOld,
    /// The value is the time in the future that a backup has.
    BackupAhead,
    /// The value is the time of the drill.
    DrillFailed,
    /// The policy has `triggers` on and `outside_calls` still paused by a recovery.
    OutsideCallsPaused,
    /// The value is the number of notices.
    NoticesUndelivered,
    /// The value is the number of notices.
    NoticesRefused,
    /// The value is the number of orders.
    LookupsFailing,
    /// The value is the number of functions whose lists of callers the upgrade has made, and the detail names them.
    CallersUnconfirmed,
    /// The value is the percentage of failed calls, and the detail is the last error code.
    FunctionFailing,
    /// The value is the number of calls of the function that were recently cut off after an effect.
    CallsCutOff,
    /// The value is the number of dead letters.
    DeadLetters,
    /// The subject is the function, the detail is its trigger, and the value is the time of the oldest change that waits.
    TriggerBehind,
    /// The subject is the collection, and the detail lists its failed indexes.
    IndexFailed,
    /// An environment in use has timers, and the policy has `timers` off.
    TimersOff,
    /// The node refuses requests for lack of capacity.
    NodeOverloaded,
    /// A kind of a later release. It is ignored.
    #[serde(other)]
    Other,
}

impl Kind {
    /// Whether each node probes it for itself. The sender probes the other kinds for the whole cluster.
    pub(crate) fn is_local(self) -> bool {
        matches!(
            self,
            Self::ReplicaDiscarded
                | Self::DiskLow
                | Self::DiskFailed
                | Self::CertificateMissing
                | Self::CertificateExpiring
                | Self::CertificateIncomplete
                | Self::JobFailing
                | Self::NodeOverloaded
        )
    }

    pub(crate) fn name(self) -> String {
        let name = serde_json::json!(self);
        name.as_str().unwrap_or_default().to_owned()
    }
}

/// Something that is wrong. Its kind, node, environment and subject identify the alert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    pub(crate) kind: Kind,
    pub(crate) node: u64,
    pub(crate) env: String,
    pub(crate) subject: String,
    pub(crate) value: i64,
    pub(crate) detail: String,
}

impl Condition {
    /// A condition of a node. [`Kind`] says what `value` is; times are milliseconds since 1970.
    pub fn of_node(kind: Kind, node: u64, value: i64) -> Self {
        Self { kind, node, env: String::new(), subject: String::new(), value, detail: String::new() }
    }

    /// A condition of an environment.
    pub fn of_env(kind: Kind, env: &str, value: i64) -> Self {
        Self { env: bounded(env, TEXT_BYTES_MAX), ..Self::of_node(kind, 0, value) }
    }

    /// Names what the condition is about, such as a function.
    pub fn about(self, subject: &str) -> Self {
        Self { subject: bounded(subject, TEXT_BYTES_MAX), ..self }
    }

    /// Adds the detail that its [`Kind`] describes.
    pub fn with_detail(self, detail: &str) -> Self {
        Self { detail: bounded(detail, TEXT_BYTES_MAX), ..self }
    }

    pub(crate) fn id(&self) -> String {
        format!("{}/{}/{}/{}", self.kind.name(), self.node, self.env, self.subject)
    }
}

/// The result of a probe. The default says that all is well.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// The conditions that hold.
    pub present: Vec<Condition>,
    /// Conditions whose alerts neither begin nor end, such as those of an environment that could not be read.
    pub undecided: Vec<Condition>,
    /// Whether conditions may be missing from both lists. Then no alert of the probe ends.
    pub is_partial: bool,
}

impl Observation {
    /// The probe could not find out anything.
    pub fn unknown() -> Self {
        Self { is_partial: true, ..Self::default() }
    }

    /// Adds a disk that has less than a tenth of its size, or twice its reserve, free. Its alert ends only with a fifth
    /// more, so that temporary files do not repeat it.
    pub fn check_disk(&mut self, node: u64, name: &str, free: u64, size: u64, reserve: u64) {
        let limit = (size / 10).max(reserve.saturating_mul(2));
        let low = Condition::of_node(Kind::DiskLow, node, (free >> 20).cast_signed()).about(name);
        if free < limit {
            self.present.push(low);
        } else if free - limit < limit / 5 {
            self.undecided.push(low);
        }
    }

    /// Adds an environment whose last restorable moment is overdue. A full backup may take a tenth of its interval.
    pub fn check_backup(&mut self, env: &str, moment_ms: i64, interval_s: u32, now_ms: i64) {
        if now_ms - moment_ms > i64::from(interval_s) * 1100 + BACKUP_SLACK_MS {
            self.present.push(Condition::of_env(Kind::BackupOld, env, moment_ms));
        }
    }
}

impl FromIterator<Condition> for Observation {
    fn from_iter<T: IntoIterator<Item = Condition>>(present: T) -> Self {
        Self { present: present.into_iter().collect(), ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_needs_more_space_to_recover_than_to_stay_well() {
        let check = |(free, reserve)| {
            let mut found = Observation::default();
            found.check_disk(1, "data_dir", free, 1000, reserve);
            (found.present.len(), found.undecided.len())
        };
        let disks = [(99, 0), (100, 0), (119, 0), (120, 0), (399, 200)];
        assert_eq!(disks.map(check), [(1, 0), (0, 1), (0, 1), (0, 0), (1, 0)]);
    }

    #[test]
    fn a_backup_is_old_ten_minutes_after_it_should_have_completed() {
        let check = |(interval_s, age_s): (u32, i64)| {
            let mut found = Observation::default();
            found.check_backup("shop", 0, interval_s, age_s * 1000);
            found.present.len()
        };
        assert_eq!([(0, 600), (0, 601), (3600, 4560), (3600, 4561)].map(check), [0, 1, 0, 1]);
    }
}
