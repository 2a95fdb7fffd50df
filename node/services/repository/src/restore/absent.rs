//! Explains why a backup lacks the one collection that is to be restored, and finds the moment at which it last existed.

use super::catalog::Catalog;
use super::losses::Losses;
use super::scan;
use crate::chain::Chain;
use crate::error::{Error, Result, shown};
use crate::format::{Event, Kind};

/// The last that the backups know of a collection.
enum Last {
    DroppedAt(i64),
    /// It exists at the end of a backup, and no backup has the change that removed it.
    SeenAt(i64),
}

/// Whether `event` takes the name `collection` away.
pub(super) fn ends(event: &Event, collection: &str) -> bool {
    event.collection == collection && matches!(event.kind, Kind::Drop | Kind::Rename(_))
}

/// The error for a collection that does not exist at `at_ms`. `dropped_at_ms` is what the chosen backup itself knows.
pub(super) async fn refusal(
    (env, collection): (&str, &str),
    at_ms: i64,
    dropped_at_ms: Option<i64>,
    earlier: &[Chain],
) -> Error {
    let last = match dropped_at_ms {
        Some(dropped_at_ms) => Some(Last::DroppedAt(dropped_at_ms)),
        // An older backup that cannot be read costs only the hint.
        None => search(earlier, collection).await.ok().flatten(),
    };
    let at = shown(at_ms);
    Error::NotFound(match last {
        Some(Last::DroppedAt(dropped_at_ms)) => {
            let dropped = shown(dropped_at_ms);
            format!(
                "environment `{env}` had no collection `{collection}` at {at}; it was dropped or renamed at {dropped}, so choose an earlier moment"
            )
        }
        Some(Last::SeenAt(seen_at_ms)) => {
            let seen = shown(seen_at_ms);
            format!(
                "environment `{env}` had no collection `{collection}` at {at}; the last backup that has it ends at {seen}, so choose that moment"
            )
        }
        None => format!("environment `{env}` had no collection `{collection}` at {at}; choose another moment"),
    })
}

/// Searches `earlier`, newest first. So that a mistyped name does not read the whole repository, the changes of all but the
/// newest are read only if their full backup has the collection.
async fn search(earlier: &[Chain], collection: &str) -> Result<Option<Last>> {
    for (age, chain) in earlier.iter().enumerate() {
        let mut catalog = Catalog::new(&chain.base().await?);
        if age > 0 && !catalog.by_name.contains_key(collection) {
            continue;
        }
        let mut dropped_at_ms = None;
        let mut follow = |event: &Event| {
            if ends(event, collection) {
                dropped_at_ms = Some(event.at_ms);
            }
            catalog.apply(event);
        };
        let losses = Losses::new(false);
        scan(chain, &mut follow, None, &losses).await?;
        if catalog.by_name.contains_key(collection) {
            return Ok(Some(Last::SeenAt(chain.head.until_ms)));
        }
        if let Some(dropped_at_ms) = dropped_at_ms {
            return Ok(Some(Last::DroppedAt(dropped_at_ms)));
        }
    }
    Ok(None)
}
