//! Dead letters for the changes that a trigger had not finished at the moment of a backup.
//!
//! A restored environment has another change log, so its triggers cannot continue there. A backup does not tell an insert from an
//! update, and has no document from before a change, so a letter names only the document.

use bson::{Bson, RawDocumentBuf};
use serde_json::{Value, json};
use yunbase_base::ejson::to_relaxed;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::{Change, ChangeKind};

use super::matching::Matcher;
use super::place;
use crate::background::time_text;
use crate::record::{ChangeRecord, DeadLetter};

/// A trigger as a backup has it.
pub struct RestoredTrigger {
    record: ChangeRecord,
    position: Position,
    matcher: Matcher,
}

impl RestoredTrigger {
    /// `None` for a trigger that cannot run.
    pub fn new(record: ChangeRecord) -> Option<Self> {
        Some(Self {
            position: place::parse(&record.position)?,
            matcher: Matcher::new("", &record.trigger).ok()?,
            record,
        })
    }

    /// Whether it had yet to handle a change of `collection` at `position`.
    pub fn is_before(&self, collection: &str, position: Position) -> bool {
        self.record.trigger.collection == collection && self.position < position
    }

    /// The letter for the write of `document`, or for the deletion of a document that has only its `_id`. `None` if the trigger
    /// does not select it.
    pub fn letter(
        &self,
        (position, at_ms): (Position, i64),
        document: &RawDocumentBuf,
        is_removed: bool,
    ) -> Option<DeadLetter> {
        let selects = |kind, before| {
            self.matcher.wants(&Change {
                kind,
                env: String::new(),
                collection: self.record.trigger.collection.clone(),
                now_ms: at_ms,
                before,
                after: Some(document.clone()),
                runs_triggers: true,
            })
        };
        let is_selected = match is_removed {
            true => self.record.trigger.kinds.iter().any(|kind| kind == "delete"),
            false => {
                // What the document was before is not known, so the change may have been of either kind.
                selects(ChangeKind::Insert, None) || selects(ChangeKind::Update, Some(document.clone()))
            }
        };
        let id = Bson::try_from(document.get("_id").ok()??).ok()?;
        let event = json!({
            "Operation": if is_removed { "delete" } else { "write" },
            "DocumentId": to_relaxed(id),
            "Time": time_text(at_ms),
        });
        let message = "the trigger may not have handled this change before the restored moment; check the document";
        is_selected.then(|| self.dead_letter(position, event, message))
    }

    /// The letter for the changes up to `position`, which the backup lacks or has too many of.
    pub fn gap(&self, position: Position) -> DeadLetter {
        let event = json!({ "Lost": { "After": self.record.position, "UpTo": place::text(position) } });
        let message = "the trigger was far behind at the restored moment; check the collection for missed changes";
        self.dead_letter(position, event, message)
    }

    /// The ids of the stored outcomes of all attempts to deliver the change at `position` begin with this.
    pub fn outcome_prefix(&self, position: Position) -> String {
        let (function, trigger) = (self.record.function_at(position), &self.record.trigger.name);
        format!("system/{function}/change:{function}:{trigger}:{}:", place::text(position))
    }

    fn dead_letter(&self, position: Position, mut event: Value, message: &str) -> DeadLetter {
        let trigger = &self.record.trigger;
        event["Type"] = "Database".into();
        event["TriggerName"] = trigger.name.as_str().into();
        event["Collection"] = trigger.collection.as_str().into();
        DeadLetter {
            // The new change log may use the same position.
            id: format!("{}/restored/{}", self.record.id, place::text(position)),
            function: self.record.function.clone(),
            trigger: trigger.name.clone(),
            event: event.to_string(),
            message: message.to_owned(),
            attempts: 0,
            at: bson::DateTime::now(),
        }
    }
}
