//! Checks of the disks: which are full or will soon be, and what takes their space.

use yunbase_cluster::node_report::Issue;
use yunbase_insight::space::{FULL, NEARLY_FULL};
use yunbase_server_proto::DiskUse;

/// How many of the largest parts a finding names.
const PARTS_NAMED: usize = 3;
const FIX: &str = "run `yunbase status` for the details, then delete and purge what is not needed, delete the files of other programs, or enlarge the disk";

pub(super) fn check(disk: &DiskUse) -> Option<Issue> {
    let (check, state) = match (disk.state.as_str(), disk.days_left) {
        (FULL, _) => ("disk_full", "is full, so new data is refused".to_owned()),
        (NEARLY_FULL, Some(days)) => {
            ("disk_nearly_full", format!("is nearly full (days left at the present growth: {days})"))
        }
        (NEARLY_FULL, None) => ("disk_nearly_full", "is nearly full".to_owned()),
        _ => return None,
    };
    let (free, reserve) = (disk.free_bytes >> 20, disk.reserve_bytes >> 20);
    let mut problem =
        format!("the disk of {} {state}: {free} MiB are free, and the reserve is {reserve} MiB", disk.name);
    for part in disk.parts.iter().take(PARTS_NAMED) {
        let kind = part.kind.replace('_', " ");
        problem.push_str(&format!("; {kind}: {} MiB", part.bytes >> 20));
    }
    Some(Issue::new(check, problem, FIX).about(&disk.name))
}
