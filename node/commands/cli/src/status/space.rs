//! The disks and the outbound traffic in `yunbase status`.

use indicatif::HumanBytes;
use serde_json::{Map, Value, json};
use tonic::Status;
use yunbase_server_proto::space_client::SpaceClient;
use yunbase_server_proto::{BytesOfKind, DiskUse, GetSpaceRequest, NodeSpace};

use crate::management::Management;
use crate::output::line;

/// How many environments and collections the table names.
const LARGEST_PRINTED: usize = 3;

/// The reports of the nodes that have sent one.
pub(super) struct Space(Vec<NodeSpace>);

impl Space {
    pub(super) fn fetch(management: &Management) -> impl Future<Output = Result<Self, Status>> + use<> {
        let request = management.signed("Space/GetSpace", GetSpaceRequest {});
        let mut client = SpaceClient::new(management.channel());
        async move { Ok(Self(client.get_space(request?).await?.into_inner().nodes)) }
    }

    /// The rest of the status is useful without the disks.
    pub(super) fn or_none(fetched: Result<Self, Status>) -> Self {
        fetched.unwrap_or_else(|status| {
            eprintln!("warning: cannot read the disk use: {}", status.message());
            Self(Vec::new())
        })
    }

    pub(super) fn to_json(&self, node: u64) -> Option<Value> {
        let space = self.0.iter().find(|space| space.node == node)?;
        let disks = space.disks.iter().map(|disk| {
            json!({
                "name": disk.name, "state": disk.state, "total_bytes": disk.total_bytes, "free_bytes": disk.free_bytes,
                "reserve_bytes": disk.reserve_bytes, "growth_bytes_per_day": disk.growth_bytes_per_day,
                "days_left": disk.days_left, "parts": by_kind(&disk.parts),
            })
        });
        let environments = space.environments.iter().map(
            |size| json!({ "env": size.env, "document_bytes": size.document_bytes, "file_bytes": size.file_bytes }),
        );
        let collections = space
            .collections
            .iter()
            .map(|size| json!({ "env": size.env, "name": size.name, "bytes": size.bytes, "dropped": size.dropped }));
        Some(json!({
            "disks": disks.collect::<Vec<_>>(), "environments": environments.collect::<Vec<_>>(),
            "collections": collections.collect::<Vec<_>>(), "sent_bytes": by_kind(&space.sent),
        }))
    }

    pub(super) fn print(&self) {
        if self.0.is_empty() {
            return;
        }
        line(format_args!(
            "\n{:<5} {:<11} {:<12} {:>11} {:>11} {:>11}  DAYS LEFT",
            "NODE", "DISK", "STATE", "SIZE", "FREE", "RESERVE"
        ));
        for space in &self.0 {
            for disk in &space.disks {
                let [size, free, reserve] =
                    [disk.total_bytes, disk.free_bytes, disk.reserve_bytes].map(|bytes| HumanBytes(bytes).to_string());
                line(format_args!(
                    "{:<5} {:<11} {:<12} {size:>11} {free:>11} {reserve:>11}  {}",
                    space.node,
                    disk.name,
                    disk.state.replace('_', " "),
                    days_left(disk)
                ));
                for part in disk.parts.iter().filter(|part| part.bytes > 0) {
                    let (kind, size) = (part.kind.replace('_', " "), HumanBytes(part.bytes));
                    line(format_args!("      {kind:<24} {:>11}", size.to_string()));
                }
            }
            let environments = space.environments.iter();
            print_largest(
                "environments",
                environments.map(|size| (size.env.clone(), size.document_bytes + size.file_bytes)),
            );
            let collections = space.collections.iter().map(|size| {
                let dropped = if size.dropped { " (dropped)" } else { "" };
                (format!("{}/{}{dropped}", size.env, size.name), size.bytes)
            });
            print_largest("collections", collections);
        }
    }
}

fn by_kind(all: &[BytesOfKind]) -> Map<String, Value> {
    let entries = all.iter().map(|one| (one.kind.clone(), one.bytes.into()));
    entries.collect()
}

fn days_left(disk: &DiskUse) -> String {
    match (disk.days_left, disk.growth_bytes_per_day) {
        (Some(days), Some(growth)) => {
            format!("{days}, at {} a day", HumanBytes(growth.unsigned_abs()))
        }
        (None, Some(_)) => "not growing".to_owned(),
        (_, None) => "unknown".to_owned(),
    }
}

fn print_largest(what: &str, sizes: impl Iterator<Item = (String, u64)>) {
    let sizes = sizes.take(LARGEST_PRINTED);
    let named: Vec<String> = sizes.map(|(name, bytes)| format!("{name} {}", HumanBytes(bytes))).collect();
    if !named.is_empty() {
        // The names of collections may contain control characters.
        let named = named.join(", ").replace(char::is_control, "\u{fffd}");
        line(format_args!("      largest {what}: {named}"));
    }
}
