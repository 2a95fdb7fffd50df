//! Writes that are named by an idempotency key instead of a session, for clients too many to have a session each.
//!
//! Such a write is a session of one request that need not be opened: its outcome is stored and found like any other. This
//! module only decides when an outcome is forgotten, by stamped time and count, which are the same on every replica. A
//! repetition states its age, so that it is refused rather than applied again if its outcome may be among the forgotten ones.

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

/// Added to the age of a repetition, for its way from the client to the log. A request has 14 seconds from its arrival.
const TRANSIT_MS_MAX: i64 = 20_000;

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

    /// Whether the outcome of a write that was first sent `age_ms` ago may have been forgotten.
    pub(crate) fn may_have_forgotten(&self, age_ms: u64, now_ms: i64) -> bool {
        let age_ms = i64::try_from(age_ms).unwrap_or(i64::MAX).saturating_add(TRANSIT_MS_MAX);
        // Outcomes go oldest first, and an eviction leaves at least as many as it needs.
        let has_older = self.0.first().is_some_and(|(written_ms, _)| *written_ms < now_ms.saturating_sub(age_ms));
        !has_older && self.0.len() >= if age_ms > KEYED_LIFE_MS { KEYED_MIN } else { KEYED_MAX }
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

#[cfg(test)]
mod tests {
    use bson::{doc, rawdoc};

    use super::*;
    use crate::fence::Conditions;
    use crate::fixture::{COLLECTION, ENV, Fixture, count_op};
    use crate::op::{Op, OpReply, UpdateOp};
    use crate::{ErrorCode, Step, WritePlan};

    #[test]
    fn the_repetition_of_a_forgotten_write_is_refused() {
        let db = Fixture::with(&[doc! { "_id": 0 }, doc! { "_id": 1 }]);
        let credit = |key: usize, now_ms, age_ms| {
            let (filter, update) = (rawdoc! { "_id": key.min(1) as i32 }, rawdoc! { "$inc": { "n": 100 } });
            let op = Op::Update {
                collection: COLLECTION.into(),
                update: UpdateOp { filter, update, ..UpdateOp::default() },
            };
            let plan = WritePlan::new(ENV, op, Some(SessionSequence::of_key(key as u64))).unwrap();
            let mut plan = plan.with_conditions(Conditions { fence: None, age_ms });
            let Ok(Step::Propose(command)) = plan.next(&db.database, now_ms, &|| false) else { panic!("no command") };
            plan.feed(&db.apply(&command)).map_err(|error| error.code)
        };
        let later_ms = KEYED_LIFE_MS + 1;
        credit(0, 0, None).unwrap();
        assert_eq!(credit(0, later_ms, Some(later_ms as u64)), Ok(()));
        (1..=KEYED_MIN).for_each(|key| credit(key, later_ms, None).unwrap());
        assert_eq!(credit(0, later_ms, Some(later_ms as u64)), Err(ErrorCode::OutcomeUnknown));
        assert_eq!(credit(KEYED_MIN + 1, later_ms, Some(1000)), Ok(()), "the first attempt has not arrived");
        assert_eq!(db.read(&count_op(&doc! { "_id": 0, "n": 100 })), Ok(OpReply::Counted { count: 1 }));
    }

    #[test]
    fn a_repetition_is_in_doubt_only_if_its_outcome_could_have_been_evicted() {
        const NOW_MS: i64 = 1_000_000;
        for (count, oldest_s, age_s, expected) in [
            // 20,000 writes a second have pushed out those of a minute ago.
            (KEYED_MAX, 50, 60, true),
            (KEYED_MAX, 50, 10, false),
            // A burst has pushed out only expired outcomes.
            (KEYED_MIN, 5, 60, false),
            (KEYED_MIN, 5, 600, true),
            (KEYED_MIN, 700, 600, false),
            (KEYED_MIN - 1, 5, 600, false),
        ] {
            let writes = KeyedWrites((0..count as u64).map(|session| (NOW_MS - oldest_s * 1000, session)).collect());
            assert_eq!(writes.may_have_forgotten(age_s * 1000, NOW_MS), expected, "{count} {oldest_s} {age_s}");
        }
    }
}
