//! Recognizes chains of triggered writes, in which a function sets itself off or several set each other off.
//!
//! The history names the author of a change, and the operation of a triggered call, and of its nested calls, begins with the change that
//! it handles. The leader remembers the depth of the changes that it has delivered, and so knows that of their writes. A new leader
//! knows nothing, and recognizes a loop after [`CHAIN_DEPTH`] more rounds.

use std::collections::{HashMap, HashSet};

use bson::rawdoc;
use yunbase_docdb_core::change_log::Change;
use yunbase_docdb_core::history::{Author, Cause, DocumentChange, DocumentChanges, Request};
use yunbase_docdb_core::transaction::id_key;
use yunbase_docdb_core::{Budget, Database};

/// A change that this many triggered calls in a row have led to is limited. A trigger that feeds another, or that sees its own
/// write once more, stays below it.
pub(super) const CHAIN_DEPTH: u8 = 3;
/// At least so many deliveries are remembered, and at most twice as many, which take about 1 MiB.
const DELIVERIES_KEPT: usize = 25_000;

/// The recent deliveries of the triggers of one environment.
pub(super) struct Chains {
    newer: Deliveries,
    older: Deliveries,
    /// The functions that triggers have called.
    called: HashSet<String>,
    /// The functions that have been seen to write at [`CHAIN_DEPTH`].
    looping: HashSet<String>,
}

struct Deliveries {
    since_ms: i64,
    depths: HashMap<Cause, u8>,
}

impl Deliveries {
    fn since(since_ms: i64) -> Self {
        Self { since_ms, depths: HashMap::new() }
    }
}

impl Chains {
    pub(super) fn new(now_ms: i64) -> Self {
        let (newer, older) = (Deliveries::since(now_ms), Deliveries::since(now_ms));
        Self { newer, older, called: HashSet::new(), looping: HashSet::new() }
    }

    /// Notes that `function` is about to get the change `cause`.
    pub(super) fn note(&mut self, function: &str, cause: Cause, depth: u8, now_ms: i64) {
        if self.newer.depths.len() >= DELIVERIES_KEPT {
            self.older = std::mem::replace(&mut self.newer, Deliveries::since(now_ms));
        }
        let known = self.newer.depths.entry(cause).or_default();
        *known = depth.max(*known);
        if !self.called.contains(function) {
            self.called.insert(function.to_owned());
        }
    }

    /// How many triggered calls in a row have led to a change that `author` made at `at_ms`, up to [`CHAIN_DEPTH`].
    pub(super) fn depth(&mut self, author: &Author, at_ms: i64) -> u8 {
        // A triggered call has no user.
        let Some(function) = author.origin.strip_prefix("function:").filter(|_| author.on_behalf.is_empty()) else {
            return 0;
        };
        let cause = Cause::of_operation(author.operation);
        let Some(parent) = self.newer.depths.get(&cause).or_else(|| self.older.depths.get(&cause)) else {
            let suspects = match at_ms < self.older.since_ms {
                // A loop that multiplies its changes outruns the memory.
                true => &self.looping,
                // The writes of an HTTP function or a delayed call have no cause.
                false => &self.called,
            };
            return if suspects.contains(function) { CHAIN_DEPTH } else { 0 };
        };
        let depth = CHAIN_DEPTH.min(parent + 1);
        if depth == CHAIN_DEPTH && !self.looping.contains(function) {
            self.looping.insert(function.to_owned());
        }
        depth
    }
}

/// Who made `change`; `None` if the history no longer has it. Blocks its thread.
pub(super) fn author_of(database: &Database, change: &Change) -> Option<Author> {
    let id = id_key(&rawdoc! { "": bson::RawBson::from(change.id()?) }).ok()?;
    let last_before = |before| {
        let op = Request::Document { id: id.clone().into(), before, limit: 1 }.into_op(&change.collection);
        let reply = database.read(&change.env, &op, &Budget::new(&|| false), change.now_ms).ok()?;
        DocumentChanges::try_from(reply).ok()?.changes.pop()
    };
    made_at(change.now_ms, last_before).map(|found| found.author)
}

/// The change of a document at `at_ms`, given its last change below any number. It bisects, because a trigger may be far behind the
/// newest change of a busy document.
fn made_at(at_ms: i64, mut last_before: impl FnMut(u64) -> Option<DocumentChange>) -> Option<DocumentChange> {
    let (mut low, mut high, mut bound) = (0, u64::MAX, u64::MAX);
    while low < high {
        match last_before(bound) {
            Some(found) if found.at_ms == at_ms => return Some(found),
            Some(found) if found.at_ms > at_ms => high = found.number,
            _ => low = bound,
        }
        bound = low + high.saturating_sub(low).div_ceil(2);
    }
    None
}

#[cfg(test)]
mod tests {
    use bson::RawDocumentBuf;
    use yunbase_docdb_core::history::Kind;
    use yunbase_docdb_core::manage::{LEVEL, Management};
    use yunbase_docdb_core::memory::MemoryStore;
    use yunbase_docdb_core::op::Op;
    use yunbase_docdb_core::{Entry, Options, Position, Step, WritePlan};

    use super::*;

    fn cause(number: usize) -> Cause {
        Cause::of_change(&number.to_be_bytes(), 0)
    }

    fn writer(origin: &str, cause: Cause) -> Author {
        Author { operation: cause.operation(7), origin: origin.to_owned(), on_behalf: String::new() }
    }

    #[test]
    fn only_the_writes_of_triggered_calls_deepen_a_chain() {
        let mut chains = Chains::new(0);
        // Two functions set each other off, and the second writes through a nested call.
        let rounds = [("ping", "function:ping"), ("pong", "function:nested")].into_iter().cycle();
        let mut depths = vec![0];
        for (round, (function, origin)) in rounds.take(5).enumerate() {
            chains.note(function, cause(round), depths[round], 1);
            depths.push(chains.depth(&writer(origin, cause(round)), 1));
        }
        assert_eq!(depths, [0, 1, 2, CHAIN_DEPTH, CHAIN_DEPTH, CHAIN_DEPTH]);

        for origin in ["user:ann", "key:k", "function:checkout", "function:nested"] {
            assert_eq!(chains.depth(&writer(origin, cause(99)), 1), 0, "{origin}");
        }
        let without_cause = writer("function:ping", cause(99));
        assert_eq!(chains.depth(&without_cause, 1), CHAIN_DEPTH);
        assert_eq!(chains.depth(&Author { on_behalf: "user:ann".to_owned(), ..without_cause }, 1), 0);
    }

    #[test]
    fn a_loop_stays_limited_when_its_deliveries_are_forgotten_and_a_backlog_does_not_become_one() {
        let mut chains = Chains::new(0);
        chains.note("loop", cause(0), CHAIN_DEPTH, 1);
        chains.note("feed", cause(1), 0, 1);
        assert_eq!(chains.depth(&writer("function:loop", cause(0)), 1), CHAIN_DEPTH);
        for number in 2..=2 * DELIVERIES_KEPT {
            chains.note("feed", cause(number), 0, 2);
        }
        assert!(chains.newer.depths.len() + chains.older.depths.len() < 2 * DELIVERIES_KEPT);
        assert_eq!(chains.depth(&writer("function:loop", cause(0)), 1), CHAIN_DEPTH);
        assert_eq!(chains.depth(&writer("function:feed", cause(1)), 1), 0);
    }

    #[test]
    fn the_history_names_the_author_of_a_change() {
        let database = Database::open(Box::new(MemoryStore::new()), Options::default()).unwrap();
        let insert = |id: &str| Op::Insert { collection: "c".into(), documents: vec![rawdoc! { "_id": id }] };
        let create = Op::CreateCollection { collection: "c".into() };
        for (number, op) in (1_usize..).zip([Management::RaiseLevel(LEVEL).into_op(), create, insert("a"), insert("b")])
        {
            let author = writer("function:f", cause(number));
            let mut plan = WritePlan::new("shop", op, None).unwrap().with_author(Some(author));
            let Ok(Step::Propose(payload)) = plan.next(&database, number as i64, &|| false) else { unreachable!() };
            database.apply(&[Entry { log_index: number as u64, position: 0, payload: &payload }], b"progress").unwrap();
        }
        let changes = database.changes(Position::default(), 100, 1 << 20).unwrap().changes;
        let inserts = changes.iter().filter(|(_, change)| !change.kind.is_of_collection());
        let authors: Vec<_> = inserts.map(|(_, change)| author_of(&database, change)).collect();
        assert_eq!(authors, [3, 4].map(|number| Some(writer("function:f", cause(number)))));
    }

    #[test]
    fn a_change_of_a_busy_document_is_found_in_few_reads() {
        // The document has every third change of its collection, one in 30 ms.
        let change = |number: u64| DocumentChange {
            number,
            author: writer("user:ann", cause(0)),
            at_ms: number.cast_signed() * 10,
            kind: Kind::Update,
            before: RawDocumentBuf::new(),
            after: RawDocumentBuf::new(),
            is_undone: false,
            partial_arrays: Vec::new(),
        };
        for (at_ms, expected, reads_max) in
            [(3_000_000, Some(300_000), 1), (0, Some(0), 20), (12_330, Some(1233), 20), (5, None, 21), (-1, None, 21)]
        {
            let mut reads = 0;
            let found = made_at(at_ms, |before| {
                reads += 1;
                Some(change(before.checked_sub(1)?.min(300_000) / 3 * 3))
            });
            assert_eq!(found.map(|found| found.number), expected, "{at_ms}");
            assert!(reads <= reads_max, "{at_ms}: {reads}");
        }
    }
}
