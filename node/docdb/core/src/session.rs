//! Exactly-once: a session remembers the outcomes of its last requests, so a retry after a lost reply
//! returns the first outcome instead of writing again.
//!
//! A request's slot is its sequence number modulo the window. A newer request overwrites the slot, so
//! outcomes need no deletion of their own. Sessions that were idle for long make room for new ones (sooner while
//! there is no place left), in the order of their last use by stamped time, which is the same on every replica.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::codec::{self, Magic};
use crate::command::{self, SessionSequence, StepCounts};
use crate::draft::Draft;
use crate::error::{Error, ErrorCode, Result};
use crate::keyed::KeyedWrites;
use crate::kv::{Direction, Family, StorageError, StorageResult, View};
use crate::limits::{
    OUTCOME_BYTES_MAX, SESSION_EVICTIONS_PER_OPEN_MAX, SESSION_IDLE_MS_MAX, SESSION_IDLE_WHEN_FULL_MS_MAX,
    SESSION_TOUCH_MS, SESSION_WINDOW, SESSIONS_MAX,
};
use crate::{keys, manage, mutant};

/// Sessions with lower ids are numbered by their group. The others have random ids, so they can move with an environment.
/// Those of opened sessions stay below 2^53, which JavaScript can represent.
const PORTABLE_MIN: u64 = 1 << 52;
/// Sessions that move with an environment although they have no outcome in it.
const RECENT_MAX: usize = 256;
/// The version of the slots of portable sessions, which begin with their environment.
const WITH_ENV: u8 = 2;

/// What a slot knows about the request that used it last.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Slot {
    sequence: u64,
    state: SlotState,
}

impl Slot {
    fn decode(record: &[u8]) -> StorageResult<Self> {
        if codec::record_version(record) != Some(WITH_ENV) {
            return codec::decode_record(Magic::Outcome, record);
        }
        let (_, slot): (String, Self) = codec::decode_record_as(Magic::Outcome, WITH_ENV, record)?;
        Ok(slot)
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum SlotState {
    /// Some steps of a long write are done.
    InProgress(StepProgress),
    /// The encoded reply.
    Finished(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Done, but the reply was too large to keep.
    Forgotten,
}

/// How far a long write has come.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StepProgress {
    /// Encoded `_id` up to which documents are done; empty before the first.
    #[serde(with = "serde_bytes")]
    pub(crate) done_to: Vec<u8>,
    pub(crate) counts: StepCounts,
}

/// What is known about a request that is about to be carried out.
#[derive(Debug, PartialEq)]
pub(crate) enum Seen {
    /// Nothing: carry it out.
    New,
    /// Part of it is done: go on from there.
    InProgress(StepProgress),
    /// It is done: this is its encoded reply.
    Finished(Vec<u8>),
}

/// All sessions and when each was used last.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_id: BTreeMap<u64, Known>,
    by_last_use: BTreeSet<(i64, u64)>,
    keyed: KeyedWrites,
}

/// What memory holds of one session.
#[derive(Debug, Clone, Copy)]
struct Known {
    last_used_ms: i64,
    /// The newest sequence of a session that was opened here: no slot holds it or a later one, so most requests need
    /// not look. `None` for sessions found in the store.
    newest: Option<u64>,
}

impl Sessions {
    /// Reads all sessions (not their outcomes).
    pub(crate) fn load(view: &dyn View) -> StorageResult<Self> {
        let mut sessions = Self::default();
        let mut cursor = view.scan(Family::Meta, &keys::sessions(), Direction::Forward);
        while cursor.advance()? {
            let session = keys::meta_number(cursor.key())
                .ok_or_else(|| StorageError::corrupt("a session key has an invalid length"))?;
            let last_used_ms = codec::decode_record(Magic::Session, cursor.value())?;
            if !sessions.keyed.load(session, last_used_ms) {
                sessions.note(session, last_used_ms, None);
            }
        }
        Ok(sessions)
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether one more session may be opened when the group's clock says `now_ms`, and the leader's `stamped_ms`.
    pub(crate) fn check_open(&self, now_ms: i64, stamped_ms: i64) -> Result<()> {
        // The group's clock never goes back. After a leader whose own was far ahead it stands still, and no session would
        // ever look idle: then the oldest makes room, rather than that all new clients are shut out.
        let stands_still = now_ms.saturating_sub(stamped_ms) > SESSION_IDLE_WHEN_FULL_MS_MAX;
        let has_room =
            self.len() < SESSIONS_MAX || stands_still || self.has_idle(now_ms, SESSION_IDLE_WHEN_FULL_MS_MAX);
        if !has_room {
            return Err(Error::new(
                ErrorCode::RequestFailed,
                format!("{SESSIONS_MAX} sessions are in use; try again later"),
            ));
        }
        Ok(())
    }

    /// Opens `session`, evicting some that have been idle. The caller has checked that it may.
    pub(crate) fn open(&mut self, draft: &mut Draft<'_>, session: u64, now_ms: i64) -> StorageResult<()> {
        for _ in 0..SESSION_EVICTIONS_PER_OPEN_MAX {
            if self.len() < SESSIONS_MAX && !self.has_idle(now_ms, SESSION_IDLE_MS_MAX) {
                break;
            }
            let Some((_, idle)) = self.by_last_use.pop_first() else {
                break;
            };
            self.by_id.remove(&idle);
            draft.delete(Family::Meta, keys::session(idle));
            draft.delete_range(Family::Meta, keys::outcomes(idle));
        }
        self.touch(draft, session, now_ms, Some(0))
    }

    /// An unused id for a portable session.
    pub(crate) fn portable_id(&self, random: u64) -> u64 {
        let mut id = PORTABLE_MIN + random % (PORTABLE_MIN / 2);
        while self.by_id.contains_key(&id) {
            id += 1;
        }
        id
    }

    /// The portable sessions that were used last: time and id.
    pub(crate) fn most_recent(&self) -> impl Iterator<Item = (i64, u64)> {
        let newest_first = self.by_last_use.iter().rev().copied();
        newest_first.filter(|(_, id)| is_portable(*id)).take(RECENT_MAX)
    }

    /// Takes over a session of another group, and one of its slots unless a later request has used that slot here.
    pub(crate) fn adopt(
        &mut self,
        draft: &mut Draft<'_>,
        session: u64,
        last_used_ms: i64,
        slot: Option<&[u8]>,
    ) -> StorageResult<()> {
        let sequence = slot.map(Slot::decode).transpose()?.map_or(0, |slot| slot.sequence);
        let request = SessionSequence { session, sequence };
        if request.is_keyed() {
            self.keyed.used(draft, request, last_used_ms)?;
        } else {
            let known = self.by_id.get(&session);
            let newest = known.map_or(Some(0), |known| known.newest).map(|newest| newest.max(sequence));
            let last_used_ms = known.map_or(last_used_ms, |known| known.last_used_ms.max(last_used_ms));
            self.touch(draft, session, last_used_ms, newest)?;
        }
        let Some(slot) = slot else { return Ok(()) };
        let present = draft.get(Family::Meta, &slot_key(request))?;
        let present = present.as_deref().map(Slot::decode).transpose()?;
        if present.is_none_or(|present| present.sequence <= sequence) {
            draft.put(Family::Meta, slot_key(request), slot.to_vec());
        }
        Ok(())
    }

    /// What is known about a request.
    pub(crate) fn look_up(&self, draft: &Draft<'_>, request: SessionSequence) -> StorageResult<Result<Seen>> {
        let newest = match self.by_id.get(&request.session) {
            Some(known) => known.newest,
            None if request.is_keyed() => None,
            None => return Ok(Err(unknown(request.session))),
        };
        if newest.is_some_and(|newest| request.sequence > newest) || mutant::has("forget-session") {
            return Ok(Ok(Seen::New));
        }
        let record = draft.get(Family::Meta, &slot_key(request))?;
        interpret(record.as_deref(), request)
    }

    /// Refuses the repetition of a keyed write that has no outcome here, if it may have had one.
    pub(crate) fn check_repetition(&self, age_ms: Option<u64>, now_ms: i64) -> Result<()> {
        if age_ms.is_some_and(|age_ms| self.keyed.may_have_forgotten(age_ms, now_ms)) {
            return Err(Error::new(
                ErrorCode::OutcomeUnknown,
                "the outcome is unknown: this write was first sent too long ago to be repeated; check whether it took effect",
            ));
        }
        Ok(())
    }

    /// Notes a request of the session, its time coarsely.
    pub(crate) fn used(&mut self, draft: &mut Draft<'_>, request: SessionSequence, now_ms: i64) -> StorageResult<()> {
        if request.is_keyed() {
            return self.keyed.used(draft, request, now_ms);
        }
        let mut newest = None;
        if let Some(known) = self.by_id.get_mut(&request.session) {
            known.newest = known.newest.map(|newest| newest.max(request.sequence));
            if now_ms.saturating_sub(known.last_used_ms) < SESSION_TOUCH_MS {
                return Ok(());
            }
            newest = known.newest;
        }
        self.touch(draft, request.session, now_ms, newest)
    }

    /// Whether a session has been idle for longer than `idle_ms`.
    fn has_idle(&self, now_ms: i64, idle_ms: i64) -> bool {
        let oldest = self.by_last_use.first();
        oldest.is_some_and(|(used, _)| now_ms.saturating_sub(*used) > idle_ms)
    }

    fn touch(&mut self, draft: &mut Draft<'_>, session: u64, now_ms: i64, newest: Option<u64>) -> StorageResult<()> {
        self.note(session, now_ms, newest);
        draft.put(Family::Meta, keys::session(session), codec::encode_record(Magic::Session, &now_ms)?);
        Ok(())
    }

    fn note(&mut self, session: u64, last_used_ms: i64, newest: Option<u64>) {
        let known = Known { last_used_ms, newest };
        if let Some(before) = self.by_id.insert(session, known) {
            self.by_last_use.remove(&(before.last_used_ms, session));
        }
        self.by_last_use.insert((last_used_ms, session));
    }
}

pub(crate) fn is_portable(session: u64) -> bool {
    session >= PORTABLE_MIN
}

/// Whether the record of a slot holds the outcome of a write to `env`.
pub(crate) fn is_outcome_of(record: &[u8], env: &str) -> bool {
    codec::record_version(record) == Some(WITH_ENV) && codec::leading_text(record) == Some(env)
}

pub(crate) fn unknown(session: u64) -> Error {
    Error::new(
        ErrorCode::SessionExpired,
        format!(
            "session {session} is unknown or expired, so the outcome of a retried request is unknown; open a new session"
        ),
    )
}

pub(crate) fn slot_key(request: SessionSequence) -> Vec<u8> {
    keys::outcome(request.session, (request.sequence % u64::from(SESSION_WINDOW)) as u16)
}

fn interpret(record: Option<&[u8]>, request: SessionSequence) -> StorageResult<Result<Seen>> {
    let Some(record) = record else {
        return Ok(Ok(Seen::New));
    };
    let slot = Slot::decode(record)?;
    Ok(match slot.sequence.cmp(&request.sequence) {
        std::cmp::Ordering::Less => Ok(Seen::New),
        std::cmp::Ordering::Greater => Err(Error::new(
            ErrorCode::SessionExpired,
            format!(
                "request {} of session {} is older than the last {SESSION_WINDOW} requests; its outcome is no longer known",
                request.sequence, request.session
            ),
        )),
        std::cmp::Ordering::Equal => match slot.state {
            SlotState::InProgress(progress) => Ok(Seen::InProgress(progress)),
            SlotState::Finished(reply) => Ok(Seen::Finished(reply)),
            SlotState::Forgotten => Err(Error::new(
                ErrorCode::RequestFailed,
                "the write was already applied, but its reply was too large to keep; read the documents instead",
            )),
        },
    })
}

/// What a view knows about a request, without checking that its session exists.
pub(crate) fn peek(view: &dyn View, request: SessionSequence) -> StorageResult<Result<Seen>> {
    interpret(view.get(Family::Meta, &slot_key(request))?.as_deref(), request)
}

/// The record of a slot with its error message emptied; `None` if the slot holds no error.
pub(crate) fn without_error_text(record: &[u8]) -> StorageResult<Option<Vec<u8>>> {
    let mut slot = Slot::decode(record)?;
    let SlotState::Finished(reply) = &mut slot.state else {
        return Ok(None);
    };
    let Err(error) = command::decode_reply(reply) else {
        return Ok(None);
    };
    *reply = command::encode_reply(&Err(Error::new(error.code, ""))).map_err(StorageError::Corrupt)?;
    codec::encode_record(Magic::Outcome, &slot).map(Some)
}

/// Keeps the outcome of a finished request.
pub(crate) fn finish(draft: &mut Draft<'_>, env: &str, request: SessionSequence, reply: &[u8]) -> StorageResult<()> {
    let state =
        if reply.len() <= OUTCOME_BYTES_MAX { SlotState::Finished(reply.to_vec()) } else { SlotState::Forgotten };
    put_slot(draft, env, request, state)
}

/// Keeps how far a long write has come.
pub(crate) fn advance(
    draft: &mut Draft<'_>,
    env: &str,
    request: SessionSequence,
    progress: StepProgress,
) -> StorageResult<()> {
    put_slot(draft, env, request, SlotState::InProgress(progress))
}

fn put_slot(draft: &mut Draft<'_>, env: &str, request: SessionSequence, state: SlotState) -> StorageResult<()> {
    let slot = Slot { sequence: request.sequence, state };
    let record = if is_portable(request.session) {
        let env = manage::owner_of(env).unwrap_or(env);
        codec::encode_record_as(Magic::Outcome, WITH_ENV, &(env, slot))?
    } else {
        codec::encode_record(Magic::Outcome, &slot)?
    };
    draft.put(Family::Meta, slot_key(request), record);
    Ok(())
}
