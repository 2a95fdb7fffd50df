//! Conditional requests: the revision of the system records that a request reads, and the condition on the one that it writes.
//!
//! A request runs in a [`Guard`] that names its [`Subject`]. The store notes each record of the subject that the request reads, which
//! gives its [`Revision`]. With a [`Condition`], the request's first write to the subject becomes a commit that checks the record, so
//! the check and the write are atomic. Such commits exist at every feature level.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bson::{Document, RawDocumentBuf, doc, rawdoc};
use parking_lot::Mutex;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::transaction::{Fingerprint, ReadDocument, Transaction, WrittenDocument, fingerprint};

use super::{Scope, SystemStore, or_empty, raw, record, unexpected};
use crate::call::{Failure, ReadLevel, Retry};
use crate::error_code::ErrorCode;

/// The characters of a revision that stand for the name of one record.
const NAME_CHARS: usize = 4;
/// The characters of a revision that stand for the content of one record.
const CONTENT_CHARS: usize = 6;
/// The most records that a revision lists. With more, the response headers would exceed the 4 KiB that nginx accepts by default.
const RECORDS_MAX: usize = 300;
/// The most records that are read to check the digest of a longer list. No method lists more.
const DIGESTED_MAX: usize = 10_000;

tokio::task_local! {
    static GUARD: Arc<Guard>;
}

/// Where the things that a request is about are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// Each is a record of this collection.
    Records(&'static str),
    /// There is only the record of this collection with this `_id`.
    Record(&'static str, &'static str),
    /// They have no records of their own, so the handler calls [`note`] and [`check`].
    Custom,
}

impl Subject {
    fn is_in(self, collection: &str) -> bool {
        matches!(self, Self::Records(own) | Self::Record(own, _) if own == collection)
    }

    fn has(self, collection: &str, id: &str) -> bool {
        self.is_in(collection) && !matches!(self, Self::Record(_, own) if own != id)
    }
}

/// The records that one request has read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Revision {
    /// A short hash of each one's name and of its content.
    Entries(Vec<String>),
    /// A list that is too long for that. It must be unchanged as a whole.
    Digest {
        /// How many records it has, which are the first of their collection.
        count: usize,
        /// The hash of their entries.
        digest: String,
    },
}

impl Revision {
    /// Reads the text of [`Guard::revision`].
    pub fn parse(text: &str) -> Option<Self> {
        if let Some((count, digest)) = text.split_once('.') {
            let count = count.parse::<usize>().ok().filter(|count| (1..=DIGESTED_MAX).contains(count))?;
            return Some(Self::Digest { count, digest: digest.to_owned() });
        }
        let chars = NAME_CHARS + CONTENT_CHARS;
        let is_valid = text.len().is_multiple_of(chars)
            && text.len() <= chars * RECORDS_MAX
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'));
        let entries = (0..text.len()).step_by(chars).map(|at| text[at..at + chars].to_owned());
        is_valid.then(|| Self::Entries(entries.collect()))
    }

    /// Replaces a digest with the entries that it stands for, if `entries` are those.
    fn expand(&mut self, entries: &BTreeMap<String, String>) {
        if matches!(self, Self::Digest { digest, .. } if *digest == digest_of(entries)) {
            *self = Self::Entries(entries.values().cloned().collect());
        }
    }

    /// Whether the record is as it was read. One that does not exist must not have existed then.
    fn matches(&self, name: &str, present: Option<&Fingerprint>) -> bool {
        let Self::Entries(entries) = self else {
            return false;
        };
        match present {
            Some(content) => entries.contains(&entry(name, content)),
            None => {
                let name = name_hash(name);
                !entries.iter().any(|entry| entry.starts_with(&name))
            }
        }
    }
}

fn digest_of(entries: &BTreeMap<String, String>) -> String {
    let joined: String = entries.values().map(String::as_str).collect();
    URL_SAFE_NO_PAD.encode(&blake3::hash(joined.as_bytes()).as_bytes()[..12])
}

fn name_hash(name: &str) -> String {
    URL_SAFE_NO_PAD.encode(blake3::hash(name.as_bytes()).as_bytes())[..NAME_CHARS].to_owned()
}

fn entry(name: &str, content: &Fingerprint) -> String {
    name_hash(name) + &URL_SAFE_NO_PAD.encode(content)[..CONTENT_CHARS]
}

/// What must be true of the record that a request writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Condition {
    /// It does not exist.
    Absent,
    /// It is as it was in this revision.
    Unchanged(Revision),
    /// It does not exist, and its id follows from this idempotency key; see [`new_id`].
    Once(Vec<u8>),
}

/// The subject and the condition of one request, and what has come of them.
pub struct Guard {
    subject: Subject,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// It ends with the write that it guards.
    condition: Option<Condition>,
    /// The entries of the revision, by name.
    read: BTreeMap<String, String>,
    refusal: Option<Failure>,
}

impl Guard {
    /// A guard for one request.
    pub fn new(subject: Subject, condition: Option<Condition>) -> Arc<Self> {
        Arc::new(Self { subject, state: Mutex::new(State { condition, ..State::default() }) })
    }

    /// Runs the request. Tasks that it spawns are not guarded.
    pub async fn scope<F: Future>(self: &Arc<Self>, request: F) -> F::Output {
        GUARD.scope(Arc::clone(self), request).await
    }

    /// The revision of what the request has read.
    pub fn revision(&self) -> String {
        let state = self.state.lock();
        match state.read.len() {
            0..=RECORDS_MAX => state.read.values().map(String::as_str).collect(),
            count => format!("{count}.{}", digest_of(&state.read)),
        }
    }

    /// Why the write was refused, if the condition was false.
    pub fn refusal(&self) -> Option<Failure> {
        self.state.lock().refusal.clone()
    }

    fn note(&self, name: &str, content: &RawDocumentBuf) {
        // Of two reads the first counts: a revision that is older than the response can only cause a refusal.
        self.state.lock().read.entry(name.to_owned()).or_insert_with(|| entry(name, &fingerprint(content)));
    }

    fn check(&self, name: &str, present: Option<&Fingerprint>) -> Result<(), Failure> {
        let mut locked = self.state.lock();
        let state = &mut *locked;
        if let Some(Condition::Unchanged(revision)) = &mut state.condition {
            revision.expand(&state.read);
        }
        let (code, message) = match &state.condition {
            Some(Condition::Absent) if present.is_some() => {
                (ErrorCode::NameExists, format!("the name `{name}` is in use; choose another, or change what has it"))
            }
            Some(Condition::Once(_)) if present.is_some() => (
                ErrorCode::NameExists,
                "a request with this `Idempotency-Key` has already been applied; send a new one to create another key"
                    .to_owned(),
            ),
            Some(Condition::Unchanged(revision)) if !revision.matches(name, present) => (
                ErrorCode::RevisionChanged,
                format!("`{name}` has changed since it was read; read it again and repeat your change"),
            ),
            _ => return Ok(()),
        };
        Err(state.refusal.insert(Failure::new(code, message, Retry::Never)).clone())
    }
}

/// Adds a thing of a [`Subject::Custom`] to the revision of the current request.
pub fn note(name: &str, content: &RawDocumentBuf) {
    let _ = GUARD.try_with(|guard| guard.note(name, content));
}

/// Checks the current request's condition against a thing of a [`Subject::Custom`], which is `None` if it does not exist. The caller's
/// commit must depend on what it has passed. If there can be very many such things, it must first [`note`] all of them.
pub fn check(name: &str, content: Option<&RawDocumentBuf>) -> Result<(), Failure> {
    let present = content.map(|content| fingerprint(content));
    GUARD.try_with(|guard| guard.check(name, present.as_ref())).unwrap_or(Ok(()))
}

/// The 32 hex digits that identify what the current request creates, if it has an idempotency key. A repetition gets the same ones.
pub fn new_id() -> Option<String> {
    let id = GUARD.try_with(|guard| match &guard.state.lock().condition {
        Some(Condition::Once(key)) => Some(hex::encode(&blake3::hash(key).as_bytes()[..16])),
        _ => None,
    });
    id.ok().flatten()
}

/// Adds those of `documents` that belong to the subject to the revision of the current request.
pub(super) fn note_records(collection: &str, documents: &[RawDocumentBuf]) {
    let _ = GUARD.try_with(|guard| {
        for document in documents.iter().filter(|_| guard.subject.is_in(collection)) {
            if let Ok(id) = document.get_str("_id")
                && guard.subject.has(collection, id)
            {
                guard.note(id, document);
            }
        }
    });
}

/// A write that must meet the condition of its request.
pub(super) struct Guarded {
    guard: Arc<Guard>,
    collection: String,
    id: String,
}

impl Guarded {
    /// The record of the subject that `op` writes, if the current request has a condition.
    pub(super) fn of(op: &Op) -> Option<Self> {
        let guard = GUARD.try_with(Arc::clone).ok()?;
        guard.state.lock().condition.as_ref()?;
        let (collection, id) = match op {
            Op::Commit(transaction) => transaction.writes.iter().find_map(|write| {
                let id = write.id.get_str("").ok()?;
                guard.subject.has(&write.collection, id).then_some((&write.collection, id))
            })?,
            Op::Insert { collection, documents } => (collection, documents.first()?.get_str("_id").ok()?),
            Op::Update { collection, update } if update.replace && update.upsert => {
                (collection, update.upsert_id.as_str())
            }
            Op::Remove { collection, filter, multi: false } => (collection, filter.get_str("_id").ok()?),
            _ => return None,
        };
        guard.subject.has(collection, id).then(|| Self { guard, collection: collection.clone(), id: id.to_owned() })
    }

    /// Carries out `op` if the record meets the condition at that moment.
    pub(super) async fn write(self, store: &SystemStore, scope: &Scope, op: Op) -> Result<OpReply, Failure> {
        let (mut transaction, reply) = self.commit_of(op)?;
        let id = rawdoc! { "": self.id.as_str() };
        let own_read = transaction.reads.iter().find(|read| read.collection == self.collection && read.id == id);
        let present = match own_read.map(|read| read.fingerprint) {
            Some(present) => present,
            None => {
                let present = self.present(store, scope).await?;
                transaction.reads.push(ReadDocument { collection: self.collection.clone(), id, fingerprint: present });
                present
            }
        };
        self.read_list(store, scope).await?;
        self.guard.check(&self.id, present.as_ref())?;
        match store.send(scope, Op::Commit(Box::new(transaction)), ReadLevel::Linearizable).await {
            Ok(committed) => {
                self.guard.state.lock().condition = None;
                Ok(match reply {
                    Some(OpReply::Removed { .. }) => OpReply::Removed { removed: u64::from(present.is_some()) },
                    reply => reply.unwrap_or(committed),
                })
            }
            Err(failure) if failure.code == ErrorCode::DatabaseTransactionConflict => {
                // Another request has won a race. If that was for this record, the condition is now false.
                let present = self.present(store, scope).await?;
                self.guard.check(&self.id, present.as_ref())?;
                Err(failure)
            }
            Err(failure) => Err(failure),
        }
    }

    /// If the revision is the digest of a long list, reads that list again, so that the guard can compare it.
    async fn read_list(&self, store: &SystemStore, scope: &Scope) -> Result<(), Failure> {
        let condition = self.guard.state.lock().condition.clone();
        let Some(Condition::Unchanged(Revision::Digest { count, .. })) = condition else {
            return Ok(());
        };
        let (mut left, mut after) = (count, Vec::new());
        loop {
            let find = FindOp { limit: Some(left as u64), after, ..FindOp::default() };
            let (documents, next) = store.find(scope, &self.collection, find, ReadLevel::Linearizable).await?;
            left = left.saturating_sub(documents.len());
            if next.is_empty() || left == 0 {
                return Ok(());
            }
            after = next;
        }
    }

    /// `op` as a commit, and the reply that its caller expects where that differs from a commit's.
    fn commit_of(&self, op: Op) -> Result<(Transaction, Option<OpReply>), Failure> {
        let (document, reply) = match op {
            Op::Commit(transaction) => return Ok((*transaction, None)),
            // The store inserts one record at a time, and ignores the reply.
            Op::Insert { mut documents, .. } => (documents.pop(), None),
            Op::Update { update, .. } => {
                let mut document = doc! { "_id": self.id.as_str() };
                for (name, value) in record::<Document>(&update.update)? {
                    document.insert(name, value);
                }
                let reply = OpReply::Updated { matched: 1, modified: 1, upserted_id: None, document: None };
                (Some(raw(&document)?), Some(reply))
            }
            Op::Remove { .. } => (None, Some(OpReply::Removed { removed: 1 })),
            _ => return Err(unexpected()),
        };
        let (collection, id) = (self.collection.clone(), rawdoc! { "": self.id.as_str() });
        let writes = vec![WrittenDocument { collection, id, document, is_replacement: true }];
        Ok((Transaction { reads: Vec::new(), writes }, reply))
    }

    async fn present(&self, store: &SystemStore, scope: &Scope) -> Result<Option<Fingerprint>, Failure> {
        let find = FindOp { filter: rawdoc! { "_id": self.id.as_str() }, limit: Some(1), ..FindOp::default() };
        let op = Op::Find { collection: self.collection.clone(), find };
        or_empty(store.send(scope, op, ReadLevel::Linearizable).await.and_then(|reply| match reply {
            OpReply::Found { documents, .. } => Ok(documents.first().map(|document| fingerprint(document))),
            _ => Err(unexpected()),
        }))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn revision_of(records: &[(&str, &RawDocumentBuf)]) -> String {
        let guard = Guard::new(Subject::Custom, None);
        for (name, content) in records {
            guard.note(name, content);
        }
        guard.revision()
    }

    #[test]
    fn a_revision_matches_each_record_only_as_it_was_read() {
        let (old, new) = (rawdoc! { "n": 1 }, rawdoc! { "n": 2 });
        let revision = Revision::parse(&revision_of(&[("a", &old), ("b", &new), ("a", &new)])).unwrap();
        let (old, new) = (fingerprint(&old), fingerprint(&new));
        assert!(revision.matches("a", Some(&old)));
        assert!(!revision.matches("a", Some(&new)), "changed");
        assert!(!revision.matches("a", None), "removed");
        assert!(revision.matches("c", None));
        assert!(!revision.matches("c", Some(&old)), "added");
    }

    #[test]
    fn a_long_list_must_be_unchanged_as_a_whole() {
        let (old, new) = (rawdoc! { "n": 1 }, rawdoc! { "n": 2 });
        let names: Vec<_> = (0..=RECORDS_MAX).map(|n| n.to_string()).collect();
        let records: Vec<_> = names.iter().map(|name| (name.as_str(), &old)).collect();
        let revision = Revision::parse(&revision_of(&records)).unwrap();
        for (first, written, is_applied) in [(&old, &old, true), (&old, &new, false), (&new, &old, false)] {
            let guard = Guard::new(Subject::Custom, Some(Condition::Unchanged(revision.clone())));
            guard.note("0", first);
            for (name, content) in &records {
                guard.note(name, content);
            }
            assert_eq!(guard.check("7", Some(&fingerprint(written))).is_ok(), is_applied);
        }
    }

    #[test]
    fn revisions_are_bounded_and_well_formed() {
        let (content, names) = (rawdoc! {}, (0..=RECORDS_MAX).map(|n| n.to_string()).collect::<Vec<_>>());
        let records: Vec<_> = names.iter().map(|name| (name.as_str(), &content)).collect();
        assert_matches!(Revision::parse(&revision_of(&records)), Some(Revision::Digest { count: 301, .. }));
        assert_matches!(Revision::parse(&revision_of(&records[1..])), Some(Revision::Entries(_)));
        assert_eq!(Revision::parse(""), Some(Revision::Entries(Vec::new())));
        for text in ["short", "has a space", "名称名a", "0.a", "10001.a"] {
            assert_eq!(Revision::parse(text), None, "{text}");
        }
    }
}
