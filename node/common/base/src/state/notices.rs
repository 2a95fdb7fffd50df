//! What the plan of a restore and the node share about stored payment notices. `yunbase-wechat` has the rule for them.

use serde::{Deserialize, Serialize};

/// The collection.
pub const NOTICES: &str = yunbase_docdb_core::fence::NOTICES;
/// The `due_ms` of an abandoned or held notice, in the year 9999. Every release lists, retries and keeps such a notice.
pub const ABANDONED_MS: i64 = 253_370_764_800_000;
/// The id that selects all undone notices in a request to retry or discard.
pub const ALL_UNDONE: &str = "undone";
/// With a number from 0, the id of a document in a restore's marker: [`RestoredNotices`].
pub const MARKER_PREFIX: &str = "undone-notices/";
/// The `last_error` of a held payment whose order was placed after the restored moment.
pub const LATER_ORDER: &str = "the order was placed after the restored moment; if the app no longer has it, enter it again and deliver the notice, or refund it";

/// Some of the notices whose state at the restored moment matters.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RestoredNotices {
    /// They have been accepted since.
    pub ids: Vec<String>,
    /// Those of `ids` whose orders were placed after the moment.
    pub later: Vec<String>,
    /// They were accepted then, and are undone now, so their writes return.
    pub returned: Vec<String>,
    /// They were interrupted then, or were delivered both before and after it.
    pub doubtful: Vec<String>,
    /// They were being delivered then.
    pub unfinished: Vec<UnfinishedNotice>,
}

/// A notice whose next attempt may have begun.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnfinishedNotice {
    /// Its id.
    pub id: String,
    /// The function that receives it.
    pub function: String,
    /// The attempts that had ended.
    pub attempts: u32,
}

/// Whether a notice reports a payment, a refund or a virtual payment, and not another pushed message.
pub fn is_financial(id: &str, out_trade_no: &str) -> bool {
    !id.starts_with("push/") || out_trade_no.starts_with("xpay_")
}
