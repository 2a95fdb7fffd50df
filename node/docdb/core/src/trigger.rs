//! Which changes a change trigger runs for. Delivery and the previews of bulk writes and undos all decide it here.

use bson::{RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};

use crate::raw_bson;

/// A class of changes. Variants are only ever appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerKind {
    /// A matching document is added.
    Insert,
    /// A document is changed, and matches afterwards.
    Update,
    /// A matching document is removed.
    Remove,
    /// A document comes to match, by an insert or an update.
    Enter,
}

impl TriggerKind {
    /// The kind that a declaration calls `name`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "insert" => Some(Self::Insert),
            "update" => Some(Self::Update),
            "delete" => Some(Self::Remove),
            "enter" => Some(Self::Enter),
            _ => None,
        }
    }
}

/// A change trigger of a collection.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Trigger {
    /// The changes that it runs for.
    pub kinds: Vec<TriggerKind>,
    /// What the document must match after the change, or before its removal.
    #[serde(with = "raw_bson")]
    pub filter: RawDocumentBuf,
}

/// Whether a trigger of these kinds runs for the change of `before` into `after`. `matches` applies its filter, and returns `None`
/// if that fails. The trigger then runs, because an extra call is better than a missed change.
pub fn runs_for(
    kinds: &[TriggerKind],
    (before, after): (Option<&RawDocument>, Option<&RawDocument>),
    matches: impl Fn(&RawDocument) -> Option<bool>,
) -> bool {
    let (kind, document) = match (before, after) {
        (None, Some(after)) => (TriggerKind::Insert, after),
        (Some(_), Some(after)) => (TriggerKind::Update, after),
        (Some(before), None) => (TriggerKind::Remove, before),
        (None, None) => return false,
    };
    let may_enter =
        || kinds.contains(&TriggerKind::Enter) && after.is_some() && before.and_then(&matches) != Some(true);
    (kinds.contains(&kind) || may_enter()) && matches(document) != Some(false)
}
