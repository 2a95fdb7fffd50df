//! Reads the facts that release 0.6.0 stored only in the reason of a held notice.
//!
//! The texts are copies of that release's and never change. Later releases store these facts in fields.

const LATER_ORDER: &str = "the order was placed after the restored moment";
const ONE_COLLECTION: &str = "only one collection was restored";

/// Whether the reason of a held notice says that its order was placed after the restored moment.
pub(super) fn has_later_order(reason: &str) -> bool {
    reason.starts_with(LATER_ORDER) || (has_other_writes(reason) && reason.contains(LATER_ORDER))
}

/// Whether the reason of a held notice says that its writes to other collections remain.
pub(super) fn has_other_writes(reason: &str) -> bool {
    reason.starts_with(ONE_COLLECTION)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stored_reason_is_recognized() {
        let later = "the order was placed after the restored moment; if the app no longer has it, enter it again";
        let partly = "only one collection was restored, so a delivery repeats what the callback wrote to the others";
        for (reason, expected) in [
            ("held because a restore has undone what its function wrote", (false, false)),
            (later, (true, false)),
            (partly, (false, true)),
            (format!("{partly}; {later}").as_str(), (true, true)),
            (format!("the function has thrown: {later}").as_str(), (false, false)),
        ] {
            assert_eq!((has_later_order(reason), has_other_writes(reason)), expected, "{reason}");
        }
    }
}
