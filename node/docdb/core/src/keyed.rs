//! Writes that are named by an idempotency key instead of a session, for clients too many to have a session each.
//!
//! Such a write is a session of one request that need not be opened: its outcome is stored and found like any other. This
//! module only decides when an outcome is forgotten, by stamped time and count, which are the same on every replica.

use std::collections::BTreeSet;

use crate::codec::{self, Magic};
use crate::command::SessionSequence;
use crate::draft::Draft;
use crate::keys;
use crate::kv::{Family, StorageResult};
use crate::limits::{KEYED_LIFE_MS, KEYED_MAX, KEYED_MIN};
use crate::session::slot_key;

/// Set in the session id of a keyed write. The ids of opened sessions are lower.
const KEYED_BIT: u64 = 1 << 63;

/// Outcomes forgotten for each new one: more than one, so that a backlog shrinks.
const EVICTIONS_PER_WRITE: usize = 2;

impl SessionSequence {
    /// Names a write by the hash of its idempotency key. The hash must cover the caller, and must not be guessable.
    pub fn of_key(hash: u64) -> Self {
        Self { session: hash | KEYED_BIT, sequence: u64::MAX }
    }

    pub(crate) fn is_keyed(self) -> bool {
        self == Self::of_key(self.session)
    }
}

/// The keyed writes whose outcomes are stored, oldest first.
#[derive(Debug, Default)]
pub(crate) struct KeyedWrites(BTreeSet<(i64, u64)>);

impl KeyedWrites {
    /// Takes a stored session record if it belongs to a keyed write.
    pub(crate) fn load(&mut self, session: u64, written_ms: i64) -> bool {
        session & KEYED_BIT != 0 && self.0.insert((written_ms, session))
    }

    /// Records a step of a keyed write, before its outcome is stored.
    pub(crate) fn used(&mut self, draft: &mut Draft<'_>, request: SessionSequence, now_ms: i64) -> StorageResult<()> {
        if draft.get(Family::Meta, &slot_key(request))?.is_some() {
            return Ok(());
        }
        for _ in 0..EVICTIONS_PER_WRITE {
            let Some(session) = self.pop_expired(now_ms) else {
                break;
            };
            draft.delete(Family::Meta, keys::session(session));
            draft.delete(Family::Meta, slot_key(SessionSequence::of_key(session)));
        }
        self.0.insert((now_ms, request.session));
        let record = codec::encode_record(Magic::Session, &now_ms)?;
        draft.put(Family::Meta, keys::session(request.session), record);
        Ok(())
    }

    fn pop_expired(&mut self, now_ms: i64) -> Option<u64> {
        let (written_ms, _) = self.0.first()?;
        let is_old = now_ms.saturating_sub(*written_ms) > KEYED_LIFE_MS;
        if self.0.len() < if is_old { KEYED_MIN } else { KEYED_MAX } {
            return None;
        }
        self.0.pop_first().map(|(_, session)| session)
    }
}
