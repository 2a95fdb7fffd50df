//! What a restore does to stored payment notices. It keeps them, but undoes what their functions wrote.
//!
//! Such a notice is held: `finished_at`, by which it would expire, becomes `undone_finish`.

use bson::{Document, doc};

/// The collection.
pub const NOTICES: &str = "_sys.pay_notices";
/// The `due_ms` of an abandoned or held notice, in the year 9999. Every release lists, retries and keeps such a notice.
pub const ABANDONED_MS: i64 = 253_370_764_800_000;
/// The id that selects all undone notices in a request to retry or discard.
pub const ALL_UNDONE: &str = "undone";
/// With a number from 0, the id of a document in a restore's marker that lists the `ids` of undone notices.
pub const MARKER_PREFIX: &str = "undone-notices/";
/// Begins the `last_error` of a notice that the restore of one collection has held. Stored notices are recognized by it, so it is part
/// of the stored format.
pub const PARTLY_UNDONE_MARK: &str = "only one collection was restored";
/// The whole reason. Only the words after the mark may change.
pub const PARTLY_UNDONE: &str = "only one collection was restored, so a delivery repeats what the callback wrote to the others, such as a credit to a wallet; first restore those to the same moment too, or restore the whole environment";

const REASON: &str = "held because a restore may have undone what its function wrote; `yunbase wechat notices --retry undone` delivers all such notices";

/// A filter, and the update for all notices that match it.
pub type Change = (Document, Document);

/// Whether a notice reports a payment, a refund or a virtual payment, and not another pushed message.
pub fn is_financial(id: &str, out_trade_no: &str) -> bool {
    !id.starts_with("push/") || out_trade_no.starts_with("xpay_")
}

/// [`is_financial`] as a filter.
fn financial() -> Document {
    doc! { "$or": [
        { "_id": { "$not": { "$gte": "push/", "$lt": "push0" } } },
        { "out_trade_no": { "$gte": "xpay_", "$lt": "xpay`" } },
    ] }
}

/// Holds the accepted notices that match `selection`.
pub fn hold(selection: Document) -> Change {
    let mut filter = doc! { "finished_at": { "$exists": true }, "discarded": { "$ne": true } };
    filter.extend(financial());
    filter.extend(selection);
    // Under the number of the last attempt, the next call would only return its stored outcome.
    let update = doc! {
        "$set": { "due_ms": ABANDONED_MS, "last_error": REASON, "ignores_refunds": false },
        "$rename": { "finished_at": "undone_finish" },
        "$unset": { "postponed_at_ms": "" },
        "$inc": { "attempts": 1 },
    };
    (filter, update)
}

/// Voids the running attempts of the notices that are due by `due_ms`, because they may have written to the replaced data.
pub fn void_attempts(due_ms: i64) -> Change {
    let mut filter = financial();
    filter.insert("due_ms", doc! { "$gte": 0, "$lte": due_ms });
    (filter, doc! { "$inc": { "attempts": 1, "restores": 1 } })
}
