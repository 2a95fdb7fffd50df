//! Recognizes the scratch areas into which backup drills restore.

use yunbase_docdb_core::manage::{owner_of, restore_area};

/// Followed by 16 hexadecimal digits.
pub const SCRATCH_PREFIX: &str = "backup-drill-";

/// Whether a restore with this target belongs to a drill.
pub fn is_scratch(target: &str) -> bool {
    target.strip_prefix(SCRATCH_PREFIX).is_some_and(|hash| hash.len() == 16 && hex::decode(hash).is_ok())
}

/// Whether a drill restores into this area. Its files lack the content that the drill's sample left out.
pub fn is_scratch_area(area: &str) -> bool {
    owner_of(area).is_some_and(|target| is_scratch(target) && area == restore_area(target))
}

#[cfg(test)]
mod tests {
    use yunbase_docdb_core::manage::dropped_area;

    use super::*;

    #[test]
    fn only_the_restore_area_of_a_drill_is_scratch() {
        let target = "backup-drill-0123456789abcdef";
        assert!(is_scratch_area(&restore_area(target)));
        for other in [target, &dropped_area(target), &restore_area("shop")] {
            assert!(!is_scratch_area(other), "{other}");
        }
    }
}
