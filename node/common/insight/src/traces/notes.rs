//! The notes of a development node: which requests the app has made, and whose documents they matched.
//!
//! Unlike spans, they include requests that succeeded, and they hold no value of a query. A production node takes none.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use bson::RawDocument;
use parking_lot::Mutex;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::retention;

use super::{FUNCTION, LIFE_MS, MESSAGE_BYTES_MAX, NAME_BYTES_MAX, Note, Notes, Span, Traces, shorten};
use crate::form;

/// The operation of a function's call.
pub const CALL: &str = "call";
/// The operation of any request that a function makes to a collection.
pub const SERVER: &str = "server";

/// The notes of a node, of at most 3 KiB each.
const NOTES_MAX: usize = 1000;
/// Two users tell a shared collection from one that a single user has tried.
const USERS_MAX: usize = 2;
/// A database request costs two more reads. This many in a row cover a person who clicks through an app.
const BURST: i64 = 2000;
/// After the burst, one request in this time is noted, so a load test pays almost nothing.
const INTERVAL_MS: i64 = 100;
/// Calls that did not reach the function's code.
const NOT_RUN: [ErrorCode; 2] = [ErrorCode::PermissionDenied, ErrorCode::FunctionNotFound];

#[derive(Default)]
pub(super) struct Book {
    /// Each note with its environment, by the hash of both.
    notes: Mutex<HashMap<u64, (String, Note)>>,
    /// When the whole burst is available again.
    rested_at_ms: AtomicI64,
    /// When a request was last left out.
    skipped_at_ms: AtomicI64,
}

impl Book {
    fn admit(&self, now_ms: i64) -> bool {
        let taken = self.rested_at_ms.try_update(Relaxed, Relaxed, |at_ms| {
            (at_ms < now_ms + BURST * INTERVAL_MS).then(|| at_ms.max(now_ms) + INTERVAL_MS)
        });
        if taken.is_err() {
            self.skipped_at_ms.store(now_ms, Relaxed);
        }
        taken.is_ok()
    }

    /// Counts a request under `key`, and calls `new` if it is the first.
    fn count(&self, env: &str, key: u64, user: &str, now_ms: i64, new: impl FnOnce() -> Note) {
        let mut notes = self.notes.lock();
        if notes.len() >= NOTES_MAX && !notes.contains_key(&key) {
            return self.skipped_at_ms.store(now_ms, Relaxed);
        }
        let (_, note) = notes.entry(key).or_insert_with(|| (env.to_owned(), new()));
        note.count = note.count.saturating_add(1);
        note.last_at_ms = now_ms;
        if !user.is_empty() && note.users.len() < USERS_MAX && note.users.iter().all(|one| one != user) {
            note.users.push(user.to_owned());
        }
    }

    /// Notes that a function has run, or has used a collection.
    pub(super) fn follow(&self, env: &str, span: &Span, now_ms: i64) {
        let operation = match span.action.as_str() {
            FUNCTION if NOT_RUN.iter().all(|code| code.as_str() != span.code) => CALL,
            action if action.starts_with("database.") && !span.parent_id.is_empty() => SERVER,
            _ => return,
        };
        let mut key = DefaultHasher::new();
        (env, operation, &span.target).hash(&mut key);
        let is_user = operation == CALL && span.caller_kind == "user";
        let user = if is_user { span.caller.as_str() } else { "" };
        self.count(env, key.finish(), user, now_ms, || Note {
            target: span.target.clone(),
            operation: operation.to_owned(),
            ..Note::default()
        });
    }

    /// Drops the notes of each environment that are older than the time that `limit_ms` gives for it.
    pub(super) fn drop_before(&self, limit_ms: impl Fn(&str) -> i64) {
        self.notes.lock().retain(|_, (env, note)| note.last_at_ms >= limit_ms(env));
    }

    pub(super) fn forget(&self, env: &str, uids: &[String]) {
        for (_, note) in self.notes.lock().values_mut().filter(|(own, _)| own == env) {
            note.users.retain(|user| !uids.contains(user));
        }
    }
}

impl Traces {
    /// Whether this node belongs to `yunbase dev`.
    pub fn is_development(&self) -> bool {
        self.settings.get().is_some_and(|(_, is_development)| *is_development)
    }

    /// Whether the next database request of an end user is to be noted. Each `true` uses up some of the node's budget.
    pub fn admits_note(&self, env: &str) -> bool {
        self.is_development() && self.is_on(env) && self.book.admit(yunbase_base::clock::now_ms())
    }

    /// Counts a request of the user `uid`. Its query, if it has one, is kept without values.
    pub fn add_note(&self, env: &str, uid: &str, mut note: Note, query: Option<&RawDocument>, now_ms: i64) {
        if !self.is_development() || !self.is_on(env) {
            return;
        }
        note.form = query.map(form::of_filter).unwrap_or_default();
        shorten(&mut note.target, NAME_BYTES_MAX);
        shorten(&mut note.reason, MESSAGE_BYTES_MAX);
        let mut key = DefaultHasher::new();
        (env, prost::Message::encode_to_vec(&note)).hash(&mut key);
        self.book.count(env, key.finish(), uid, now_ms, || note);
    }

    /// The notes of the last day.
    pub fn notes(&self, env: &str, now_ms: i64) -> Notes {
        let since_ms = now_ms - retention::limited_ms(LIFE_MS);
        let notes = self.book.notes.lock();
        let notes = notes.values().filter(|(own, note)| own == env && note.last_at_ms >= since_ms);
        Notes {
            notes: notes.map(|(_, note)| note.clone()).collect(),
            is_incomplete: self.book.skipped_at_ms.load(Relaxed) > since_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;
    use yunbase_base::cluster::map::SharedMap;

    use super::*;

    const NOW_MS: i64 = 1_767_225_600_000;

    fn node(is_development: bool) -> Traces {
        let traces = Traces::new(1);
        traces.configure(SharedMap::default(), is_development);
        traces
    }

    fn add(traces: &Traces, uid: &str, target: &str) {
        let note = Note { target: target.to_owned(), ..Note::default() };
        traces.add_note("shop", uid, note, Some(&rawdoc! { "phone": uid }), NOW_MS);
    }

    #[test]
    fn a_production_node_notes_nothing() {
        let traces = node(false);
        add(&traces, "ann", "posts");
        let call = Span { action: FUNCTION.to_owned(), ..Span::default() };
        traces.add("shop", call, std::time::Duration::ZERO, NOW_MS);
        assert!(!traces.admits_note("shop"));
        assert_eq!(traces.notes("shop", NOW_MS), Notes::default());
    }

    #[test]
    fn a_note_has_no_values_and_at_most_two_users() {
        let traces = node(true);
        for uid in ["ann", "ann", "bob", "eve"] {
            add(&traces, uid, "posts");
        }
        traces.forget("shop", &["ann".to_owned()]);
        let notes = traces.notes("shop", NOW_MS).notes;
        let seen = Vec::from_iter(notes.iter().map(|one| (&*one.form, one.count, one.users.join(","))));
        assert_eq!(seen, [(r#"{"phone":"?"}"#, 4, "bob".to_owned())]);
        assert!(traces.notes("other", NOW_MS).notes.is_empty());
        assert!(traces.notes("shop", NOW_MS + LIFE_MS + 1).notes.is_empty());
    }

    #[test]
    fn notes_are_bounded_in_number_and_in_rate() {
        let traces = node(true);
        for number in 0..=NOTES_MAX {
            add(&traces, "ann", &number.to_string());
        }
        let notes = traces.notes("shop", NOW_MS);
        assert_eq!((notes.notes.len(), notes.is_incomplete), (NOTES_MAX, true));
        let admitted = |at_ms| (0..2 * BURST).filter(|_| traces.book.admit(at_ms)).count();
        assert_eq!([NOW_MS, NOW_MS + 1000].map(admitted), [2000, 10]);
    }
}
