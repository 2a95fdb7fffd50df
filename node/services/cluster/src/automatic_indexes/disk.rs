//! The shares of a node's disk that automatic indexes may take. Single users have their own, so they cannot use up the app's.

use yunbase_docdb_core::automatic::Status;

use super::key;

const APP_PERCENT: u64 = 15;
const USERS_PERCENT: u64 = 5;
const MIB: u64 = 1 << 20;

/// The most that running builds have yet to write.
pub(super) fn unwritten_bytes(indexes: &[Status]) -> u64 {
    indexes.iter().filter(|index| !index.is_ready).map(|index| index.bytes).sum()
}

/// Fails unless another index of `bytes` fits into its share.
pub(super) fn check_share(indexes: &[Status], is_of_user: bool, bytes: u64, disk_bytes: u64) -> Result<(), String> {
    let (percent, owner) = match is_of_user {
        true => (USERS_PERCENT, "single users"),
        false => (APP_PERCENT, "apps"),
    };
    let share = indexes.iter().filter(|index| index.requester.is_some() == is_of_user);
    let total = bytes.saturating_add(share.map(|index| index.bytes).sum());
    let limit = disk_bytes / 100 * percent;
    if total <= limit {
        return Ok(());
    }
    Err(format!(
        "the automatic indexes for {owner} would take {} MiB, but the limit is {} MiB, {percent}% of the disk; create the index that `yunbase doctor` names, or enlarge the disk",
        total.div_ceil(MIB),
        limit / MIB
    ))
}

/// Whether the indexes of single users have grown beyond their share, and `index` is the largest. The app's stay, because calls
/// would fail without them.
pub(super) fn has_outgrown(indexes: &[Status], index: &Status, disk_bytes: u64) -> bool {
    let of_users = || indexes.iter().filter(|one| one.requester.is_some());
    index.requester.is_some()
        && of_users().map(|one| one.bytes).sum::<u64>() > disk_bytes / 100 * USERS_PERCENT
        && of_users().max_by_key(|one| one.bytes).map(key) == Some(key(index))
}
