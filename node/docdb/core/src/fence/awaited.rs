//! Finds the records of calls that a timer or a trigger will make again, which must therefore not expire.
//!
//! Both store their progress only after a call, and repeat the call when they resume. Only its record then keeps the function from
//! running twice, however long the outage or the pause has lasted. `yunbase-functions` makes the ids that are parsed here.

use bson::{RawDocument, RawDocumentBuf};

use super::TIMERS;
use crate::backlog::TRIGGERS;
use crate::error::Result;
use crate::keys::{self, Position};
use crate::kv::{Direction, Family};
use crate::read::Snapshot;
use crate::write::{encode_id, stored_document};

/// How far a trigger or a timer must have come.
enum Progress {
    Change(Position),
    Due(i64),
}

/// The function, the name of its trigger or timer, and the subject of the call with this record.
fn parse(id: &str) -> Option<(&str, &str, Progress)> {
    let (function, request) = id.strip_prefix("system/")?.split_once('/')?;
    let (kind, rest) = request.split_once(':')?;
    let (rest, last) = rest.strip_prefix(function)?.strip_prefix(':')?.rsplit_once(':')?;
    match kind {
        "timer" => Some((function, rest, Progress::Due(last.parse().ok()?))),
        "change" => {
            let (name, position) = rest.rsplit_once(':')?;
            Some((function, name, Progress::Change(Position::from_text(position)?)))
        }
        _ => None,
    }
}

fn stored(snapshot: &Snapshot<'_>, env: &str, collection: &str, id: &str) -> Result<Option<RawDocumentBuf>> {
    let Some(collection) = snapshot.catalog.get(env, collection) else {
        return Ok(None);
    };
    let key = keys::document(collection.id, &encode_id(id.into())?);
    Ok(snapshot.view.get(Family::Docs, &key)?.map(stored_document).transpose()?)
}

/// The trigger `name` that a deploy has moved away from `function`, which still gets the changes from before the move.
fn moved(snapshot: &Snapshot<'_>, env: &str, function: &str, name: &str) -> Result<Option<RawDocumentBuf>> {
    let Some(triggers) = snapshot.catalog.get(env, TRIGGERS) else {
        return Ok(None);
    };
    let mut cursor = snapshot.view.scan(Family::Docs, &keys::documents(triggers.id), Direction::Forward);
    while cursor.advance()? {
        let trigger = stored_document(cursor.value().to_vec())?;
        let has = |object: &str, field: &str, value: &str| {
            trigger.get_document(object).is_ok_and(|object| object.get_str(field).is_ok_and(|own| own == value))
        };
        if has("handover", "function", function) && has("trigger", "name", name) {
            return Ok(Some(trigger));
        }
    }
    Ok(None)
}

/// Whether `record` is that of a call which its timer or trigger has not passed yet.
pub(crate) fn is_awaited(snapshot: &Snapshot<'_>, env: &str, record: &[u8]) -> Result<bool> {
    let id = RawDocument::from_bytes(record).ok().and_then(|record| record.get_str("_id").ok());
    let Some((function, name, progress)) = id.and_then(parse) else {
        return Ok(false);
    };
    let id = format!("{function}/{name}");
    Ok(match progress {
        Progress::Change(position) => {
            let trigger = match stored(snapshot, env, TRIGGERS, &id)? {
                None => moved(snapshot, env, function, name)?,
                own => own,
            };
            let passed = trigger.and_then(|trigger| Position::from_text(trigger.get_str("position").ok()?));
            passed.is_some_and(|passed| passed < position)
        }
        Progress::Due(due_ms) => {
            let due = stored(snapshot, env, TIMERS, &id)?.and_then(|timer| timer.get_datetime("due").ok());
            due.is_some_and(|due| due.timestamp_millis() == due_ms)
        }
    })
}
