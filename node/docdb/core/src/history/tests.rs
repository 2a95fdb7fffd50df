//! Tests of histories and undos on a database in memory, and the fixture that the model and the moves share.

use bson::{Bson, Document, RawDocumentBuf, doc};

use super::*;
use crate::change_log::ChangeKind;
use crate::fixture::{COLLECTION, ENV, Fixture, find, find_op, raw};
use crate::limits::HISTORY_LIFE_MS;
use crate::manage::Management;
use crate::op::{IndexOptions, UpdateOp};
use crate::trigger::{Trigger, TriggerKind};
use crate::value::decode_value;
use crate::{Budget, Position, WritePlan};

const DAY_MS: i64 = 24 * HOUR_MS;

/// A collection, and a clock for its writes.
pub(crate) struct Shop {
    pub(crate) fixture: Fixture,
    pub(crate) now_ms: std::cell::Cell<i64>,
}

/// What all pages of an undo did.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(crate) counts: Counts,
    pub(crate) conflicts: Vec<(Bson, Reason, String)>,
    pub(crate) kept: u64,
    pub(crate) trigger_runs: u64,
}

pub(crate) fn author(operation: u64) -> Author {
    Author { operation, origin: format!("function:f{}", operation % 2), on_behalf: String::new() }
}

pub(crate) fn update(filter: &Document, update: &Document) -> Op {
    let update = UpdateOp { filter: raw(filter), update: raw(update), multi: true, ..UpdateOp::default() };
    let collection = COLLECTION.into();
    Op::Update { collection, update }
}

pub(crate) fn remove(filter: &Document) -> Op {
    Op::Remove { collection: COLLECTION.into(), filter: raw(filter), multi: true }
}

pub(crate) fn insert(document: &Document) -> Op {
    Op::Insert { collection: COLLECTION.into(), documents: vec![raw(document)] }
}

pub(crate) fn undo_of(operation: u64) -> Undo {
    Undo {
        operation: 1000 + operation,
        selection: Selection::Operations(vec![operation]),
        fields: Vec::new(),
        filter: RawDocumentBuf::new(),
        removes_inserted: false,
        resolutions: Resolutions::default(),
        triggers: Vec::new(),
    }
}

pub(crate) fn counting(field: &str, undo: Undo) -> Undo {
    let resolutions = Resolutions { counters: vec![field.to_owned()], overwrites: false };
    Undo { resolutions, ..undo }
}

/// The fixture skips triggers if the undo names one.
pub(crate) fn skipping(undo: Undo) -> Undo {
    let trigger = Trigger { kinds: vec![TriggerKind::Update], filter: raw(&doc! { "price": 10, "_id": { "$gt": 0 } }) };
    Undo { triggers: vec![trigger], ..undo }
}

impl Shop {
    pub(crate) fn with(documents: &[Document]) -> Self {
        Self { fixture: Fixture::with(documents), now_ms: 1000.into() }
    }

    pub(crate) fn write(&self, operation: u64, op: Op) -> Result<OpReply> {
        self.write_as(author(operation), op)
    }

    pub(crate) fn write_as(&self, author: Author, op: Op) -> Result<OpReply> {
        let mut plan = WritePlan::new(ENV, op, None)?.with_author(Some(author));
        loop {
            match plan.next(&self.fixture.database, self.now_ms.get(), &|| false)? {
                crate::Step::Done(reply) => return Ok(reply),
                crate::Step::Propose(command) => plan.feed(&self.fixture.apply(&command))?,
            }
        }
    }

    pub(crate) fn set(&self, operation: u64, id: i32, change: &Document) {
        self.write(operation, update(&doc! { "_id": id }, change)).unwrap();
    }

    pub(crate) fn read<T: TryFrom<OpReply, Error = crate::Error>>(&self, name: &str, request: Request) -> Result<T> {
        let (op, budget) = (request.into_op(name), Budget::new(&|| false));
        self.fixture.database.read(ENV, &op, &budget, self.now_ms.get())?.try_into()
    }

    pub(crate) fn documents(&self) -> Vec<Document> {
        let all = find_op(find(&doc! {}, &doc! {}, 0, None));
        self.fixture.documents(&all).unwrap()
    }

    pub(crate) fn plan(&self, undo: &Undo, from: &ByteBuf) -> Result<Plan> {
        let (undo, from) = (undo.clone(), from.clone());
        self.read(COLLECTION, Request::Plan { undo, from })
    }

    pub(crate) fn carry_out(&self, undo: &Undo, plan: &Plan, report: &mut Report) {
        let author = Author { operation: undo.operation, origin: UNDO.to_owned(), on_behalf: String::new() };
        let step = plan.step(undo, author, undo.triggers.is_empty()).unwrap();
        let reply = self.write(0, step.into_op(COLLECTION)).unwrap();
        let Reverted { counts, conflicts } = reply.try_into().unwrap();
        let late = conflicts.into_iter().map(|(at, reason)| Conflict::new(&plan.candidates[at as usize].id, reason));
        for one in plan.conflicts.iter().cloned().chain(late) {
            let (id, _) = decode_value(&one.id, false).unwrap();
            report.conflicts.push((id, one.reason, one.field));
        }
        report.counts.reverted += counts.reverted;
        report.counts.restored += counts.restored;
        report.counts.removed += counts.removed;
        report.counts.unchanged += counts.unchanged + plan.undone_before;
        report.kept += plan.kept;
        report.trigger_runs += plan.trigger_runs.iter().sum::<u64>();
    }

    pub(crate) fn undo(&self, undo: &Undo) -> Result<Report> {
        let (mut from, mut report) = (ByteBuf::new(), Report::default());
        loop {
            let plan = self.plan(undo, &from)?;
            self.carry_out(undo, &plan, &mut report);
            if plan.next.is_empty() {
                return Ok(report);
            }
            from = plan.next;
        }
    }

    /// The second half of an erasure.
    pub(crate) fn forget(&self, id: &str) {
        let person = Person { ids: vec![id.to_owned()], owner_fields: vec!["_openid".to_owned()] };
        let mut from = ByteBuf::new();
        loop {
            let person = person.clone();
            let traces: Traces = self.read(COLLECTION, Request::Traces { person, from }).unwrap();
            let erase = Step::Erase(traces.documents).into_op(COLLECTION);
            self.write(0, erase).unwrap();
            if traces.next.is_empty() {
                return;
            }
            from = traces.next;
        }
    }

    fn operations(&self, name: &str, mut search: Search) -> Vec<Operation> {
        let mut found = Vec::new();
        loop {
            let page: Operations = self.read(name, Request::Operations(search.clone())).unwrap();
            found.extend(page.operations);
            search.keep_first(&mut found);
            match page.next {
                Some(next) => search.from = next,
                None => return found,
            }
        }
    }

    pub(crate) fn changes_of(&self, id: i32) -> Vec<DocumentChange> {
        let id = crate::write::encode_id(bson::RawBsonRef::Int32(id));
        let request = Request::Document { id: id.unwrap().into(), before: u64::MAX, limit: 5000 };
        let page: DocumentChanges = self.read(COLLECTION, request).unwrap();
        page.changes
    }

    /// Returns the collections that lost their whole history.
    pub(crate) fn trim(&self, is_disk_short: bool) -> Vec<String> {
        let database = &self.fixture.database;
        let pending = || database.pending_history_trims(self.now_ms.get(), is_disk_short);
        let mut cleared = Vec::new();
        while let Some((command, collection)) = pending().unwrap().pop() {
            self.fixture.apply(&command);
            cleared.extend(collection);
        }
        cleared
    }

    fn pass(&self, ms: i64) {
        self.now_ms.set(self.now_ms.get() + ms);
    }
}

fn goods(count: i32) -> Vec<Document> {
    let good = |id| doc! { "_id": id, "price": 10, "stock": 50, "size": { "w": 1, "h": 2 } };
    (0..count).map(good).collect()
}

fn first(limit: u32) -> Search {
    Search { limit, ..Search::default() }
}

#[test]
fn a_history_has_only_the_changed_fields_and_their_author() {
    let shop = Shop::with(&goods(1));
    let change = doc! { "$set": { "size.w": 3, "new": true }, "$unset": { "price": "" } };
    shop.set(7, 0, &change);
    let changes = shop.changes_of(0);
    let kinds: Vec<Kind> = changes.iter().map(|one| one.kind).collect();
    assert_eq!(kinds, [Kind::Update, Kind::Insert]);
    assert_eq!((&changes[0].author, changes[0].at_ms), (&author(7), 1000));
    assert_eq!(
        (&changes[0].before, &changes[0].after),
        (&raw(&doc! { "price": 10, "size": { "w": 1 } }), &raw(&doc! { "size": { "w": 3 }, "new": true }))
    );
}

#[test]
fn operations_are_listed_by_time_size_field_and_origin() {
    let shop = Shop::with(&goods(600));
    shop.write(1, update(&doc! {}, &doc! { "$set": { "price": 1 } })).unwrap();
    for sale in 0..100 {
        shop.set(100 + 2 * sale, 0, &doc! { "$inc": { "stock": -1 } });
    }
    let ids = |search| -> Vec<u64> {
        let found = shop.operations(COLLECTION, search);
        found.iter().map(|one| one.id).collect()
    };
    assert_eq!(ids(first(2)), [298, 296]);
    let largest = Search { order: Order::Largest, ..first(1) };
    let mistake = &shop.operations(COLLECTION, largest)[0];
    assert_eq!((mistake.id, mistake.counts), (1, [0, 600, 0]));
    assert_eq!(mistake.fields, ["price"]);
    let (field, origin) = ("price".to_owned(), "function:f0".to_owned());
    assert_eq!(ids(Search { field, ..first(9) }), [1]);
    assert_eq!(ids(Search { origin, ..first(2) }), [298, 296]);
}

#[test]
fn a_conflict_stays_until_it_is_counted_and_is_counted_once() {
    let shop = Shop::with(&goods(3));
    let mistake = doc! { "$set": { "price": 1, "stock": 999 } };
    shop.write(1, update(&doc! {}, &mistake)).unwrap();
    shop.set(2, 0, &doc! { "$inc": { "stock": -2 } });
    shop.set(3, 1, &doc! { "$set": { "size.h": 9 } });
    let report = shop.undo(&undo_of(1)).unwrap();
    assert_eq!(report.counts.reverted, 2);
    assert_eq!(report.conflicts, [(0.into(), Reason::Changed, "stock".to_owned())]);
    let mut expected = goods(3);
    expected[0].extend(doc! { "price": 1, "stock": 997 });
    expected[1].insert("size", doc! { "w": 1, "h": 9 });
    assert_eq!(shop.documents(), expected);

    let counted = counting("stock", undo_of(1));
    let plan = shop.plan(&counted, &ByteBuf::new()).unwrap();
    for _ in 0..2 {
        shop.carry_out(&counted, &plan, &mut Report::default());
    }
    expected[0].extend(doc! { "price": 10, "stock": 48 });
    assert_eq!(shop.documents(), expected);
    assert_eq!(shop.undo(&counted).unwrap().counts.unchanged, 3);
}

#[test]
fn a_counter_may_be_missing_but_becomes_negative_only_when_overwriting() {
    let shop = Shop::with(&[doc! { "_id": 0, "n": 50 }, doc! { "_id": 1 }, doc! { "_id": 2, "n": 50 }]);
    shop.write(1, update(&doc! {}, &doc! { "$set": { "n": 999 } })).unwrap();
    shop.set(2, 0, &doc! { "$set": { "n": 48 } });
    shop.set(3, 1, &doc! { "$inc": { "n": 3 } });
    shop.set(4, 2, &doc! { "$set": { "n": "sold out" } });
    let mut undo = counting("n", undo_of(1));
    let conflict = |id: i32, reason| (Bson::from(id), reason, "n".to_owned());
    assert_eq!(shop.undo(&undo).unwrap().conflicts, [conflict(2, Reason::Changed), conflict(0, Reason::Negative)]);
    undo.resolutions.overwrites = true;
    shop.undo(&undo).unwrap();
    let counted = |id: i32, n: i32| doc! { "_id": id, "n": n };
    assert_eq!(shop.documents(), [counted(0, -901), counted(1, 3), counted(2, 50)]);
}

#[test]
fn a_field_inside_an_added_object_is_reported() {
    let shop = Shop::with(&[doc! { "_id": 0 }]);
    shop.set(1, 0, &doc! { "$set": { "size.h": 1 } });
    let inner = Undo { fields: vec!["size.h".to_owned()], ..undo_of(1) };
    let conflicts = shop.undo(&inner).unwrap().conflicts;
    assert_eq!(conflicts, [(0.into(), Reason::Enclosed, "size".to_owned())]);
}

#[test]
fn fields_and_a_filter_narrow_an_undo_and_an_undo_can_be_undone() {
    let shop = Shop::with(&goods(2));
    let mistake = doc! { "$set": { "price": 1, "size.w": 7 } };
    shop.write(1, update(&doc! {}, &mistake)).unwrap();
    let wrong = shop.documents();
    let narrow = Undo { fields: vec!["size".to_owned()], filter: raw(&doc! { "_id": 1 }), ..undo_of(1) };
    shop.undo(&narrow).unwrap();
    let mut expected = wrong.clone();
    expected[1].insert("size", doc! { "w": 1, "h": 2 });
    assert_eq!(shop.documents(), expected);
    shop.undo(&undo_of(1)).unwrap();
    assert_eq!(shop.documents(), goods(2));
    shop.undo(&undo_of(1001)).unwrap();
    assert_eq!(shop.documents(), wrong);
}

#[test]
fn a_field_that_was_changed_and_changed_back_is_a_conflict_unless_that_was_an_undo() {
    let shop = Shop::with(&goods(2));
    shop.write(1, update(&doc! {}, &doc! { "$set": { "price": 1 } })).unwrap();
    shop.set(2, 0, &doc! { "$set": { "price": 2 } });
    shop.set(3, 0, &doc! { "$set": { "price": 1 } });
    shop.set(4, 1, &doc! { "$set": { "price": 2 } });
    shop.undo(&undo_of(4)).unwrap();
    let report = shop.undo(&undo_of(1)).unwrap();
    assert_eq!(report.conflicts, [(0.into(), Reason::Changed, "price".to_owned())]);
    let mut forced = undo_of(1);
    forced.resolutions.overwrites = true;
    shop.undo(&forced).unwrap();
    assert_eq!(shop.documents(), goods(2));
}

#[test]
fn inserted_documents_are_removed_only_when_asked_and_untouched() {
    let shop = Shop::with(&goods(1));
    shop.write(1, remove(&doc! {})).unwrap();
    for id in 0..4 {
        shop.write(1, insert(&doc! { "_id": id })).unwrap();
    }
    shop.set(2, 1, &doc! { "$set": { "paid": true } });
    // The insert of document 0 has replaced a removed one.
    let report = shop.undo(&undo_of(1)).unwrap();
    assert_eq!((report.counts.reverted, report.kept), (1, 3));
    let removing = Undo { removes_inserted: true, ..undo_of(1) };
    let plan = shop.plan(&removing, &ByteBuf::new()).unwrap();
    shop.set(3, 2, &doc! { "$set": { "paid": true } });
    let mut report = Report::default();
    shop.carry_out(&removing, &plan, &mut report);
    assert_eq!((report.counts.removed, report.conflicts.len()), (1, 2));
    let paid = |id| doc! { "_id": id, "paid": true };
    assert_eq!(shop.documents(), [goods(1).remove(0), paid(1), paid(2)]);
}

#[test]
fn a_unique_index_refuses_single_documents_and_a_shift_is_undone_in_reverse() {
    let numbered = |id| doc! { "_id": id, "no": id };
    let documents: Vec<Document> = (0..50).map(numbered).collect();
    let shop = Shop::with(&documents);
    let options = IndexOptions::default();
    shop.fixture.index("no", &doc! { "no": 1 }, true, options).unwrap();
    shop.write(1, update(&doc! {}, &doc! { "$inc": { "no": -1 } })).unwrap();
    assert_eq!(shop.undo(&undo_of(1)).unwrap().counts.reverted, 50);
    shop.write(2, remove(&doc! { "_id": { "$lt": 3 } })).unwrap();
    shop.write(3, insert(&doc! { "_id": 99, "no": 1 })).unwrap();
    let report = shop.undo(&undo_of(2)).unwrap();
    assert_eq!(report.counts.restored, 2);
    assert_eq!(report.conflicts, [(1.into(), Reason::Duplicate, String::new())]);
    let count = shop.fixture.read(&crate::fixture::count_op(&doc! {}));
    assert_eq!(count, Ok(OpReply::Counted { count: 50 }));
}

#[test]
fn a_removal_of_everything_is_undone_after_three_days_but_not_after_eight() {
    let shop = Shop::with(&goods(900));
    shop.write(1, remove(&doc! {})).unwrap();
    shop.pass(3 * DAY_MS);
    shop.trim(false);
    assert_eq!(shop.undo(&undo_of(1)).unwrap().counts.restored, 900);
    assert_eq!(shop.documents(), goods(900));

    shop.set(2, 0, &doc! { "$set": { "price": 1 } });
    shop.pass(DAY_MS);
    shop.set(2, 1, &doc! { "$set": { "price": 1 } });
    shop.pass(HISTORY_LIFE_MS - 1);
    shop.trim(false);
    assert_eq!(shop.changes_of(0), []);
    let listed = shop.operations(COLLECTION, first(9));
    assert_eq!((listed.len(), listed[0].is_partial), (1, true));
    let period = Selection::Period { origin: "function".to_owned(), since_ms: 3 * DAY_MS, until_ms: i64::MAX };
    let by_period = Undo { selection: period, ..undo_of(9) };
    for undo in [undo_of(1), undo_of(2), by_period] {
        let refusal = shop.undo(&undo).unwrap_err().message;
        assert!(refusal.contains("backup restore --as"), "{refusal}");
    }
}

#[test]
fn the_budget_spares_small_histories_and_the_source_of_an_undo() {
    let text = |letter: &str| doc! { "$set": { "text": letter.repeat(200_000) } };
    let shop = Shop::with(&goods(1));
    shop.set(1, 0, &text("a"));
    shop.set(2, 0, &text("b"));
    shop.set(3, 0, &text("c"));
    shop.undo(&undo_of(3)).unwrap();
    shop.trim(false);
    assert_eq!(shop.operations(COLLECTION, first(9)).len(), 5);

    shop.fixture.create("small");
    let (collection, documents) = ("small".into(), vec![raw(&doc! { "_id": 1 })]);
    let small = Op::Insert { collection, documents };
    shop.write(9, small).unwrap();
    shop.set(4, 0, &text("d"));
    assert!(shop.trim(false).is_empty());
    assert_eq!(shop.operations(COLLECTION, first(9)).len(), 3);
    assert_eq!(shop.trim(true), [format!("{ENV}/{COLLECTION}")]);
    assert_eq!(shop.changes_of(0), []);
    assert_eq!(shop.operations("small", first(9)).len(), 1);
    // An operation that goes on across the clearing is not whole.
    shop.set(4, 0, &text("e"));
    assert!(shop.undo(&undo_of(4)).is_err());
}

#[test]
fn an_erasure_leaves_nothing_to_show_or_revive() {
    let owned = |id, owner: &str| doc! { "_id": id, "_openid": owner, "street": "old" };
    let shop = Shop::with(&[owned(0, "ann"), owned(1, "ann"), owned(2, "bob")]);
    shop.write(1, update(&doc! {}, &doc! { "$set": { "street": "new" } })).unwrap();
    for _ in 0..2100 {
        shop.set(5, 1, &doc! { "$inc": { "visits": 1 } });
    }
    shop.write(2, remove(&doc! { "_id": { "$ne": 1 } })).unwrap();
    let early = shop.plan(&undo_of(2), &ByteBuf::new()).unwrap();
    shop.set(3, 1, &doc! { "$set": { "_openid": "erased" } });
    shop.forget("ann");
    assert_eq!((shop.changes_of(0), shop.changes_of(1)), (vec![], vec![]));
    shop.undo(&undo_of(2)).unwrap();
    let stale = Plan { candidates: vec![early.candidates[0].clone()], ..early };
    shop.carry_out(&undo_of(2), &stale, &mut Report::default());
    let conflicts = shop.undo(&undo_of(1)).unwrap().conflicts;
    assert_eq!(conflicts, [(1.into(), Reason::Erased, String::new())]);
    shop.undo(&undo_of(3)).unwrap();
    let owners = shop.documents();
    let owners: Vec<&str> = owners.iter().flat_map(|it| it.get_str("_openid")).collect();
    assert_eq!(owners, ["erased", "bob"]);
}

#[test]
fn an_erasure_empties_the_changes_of_a_document_that_no_longer_names_her() {
    let shop = Shop::with(&[0, 1].map(|id| doc! { "_id": id, "buyers": ["ann"], "street": "old" }));
    shop.write(1, update(&doc! {}, &doc! { "$set": { "street": "new" } })).unwrap();
    shop.set(2, 0, &doc! { "$set": { "buyers": ["bob"] } });
    shop.set(3, 1, &doc! { "$set": { "buyers": ["ann", "bob"] } });
    shop.set(4, 0, &doc! { "$set": { "street": "of bob" } });
    shop.forget("ann");
    assert_eq!((shop.changes_of(0).len(), shop.changes_of(1).len()), (1, 3));
}

#[test]
fn a_history_follows_its_collection_and_not_its_name() {
    let shop = Shop::with(&goods(1));
    shop.set(1, 0, &doc! { "$set": { "price": 1 } });
    let (collection, to) = (COLLECTION.into(), "other".into());
    shop.write(2, Op::RenameCollection { collection, to }).unwrap();
    assert_eq!(shop.operations("other", first(1))[0].id, 1);
    shop.fixture.create(COLLECTION);
    assert!(shop.undo(&undo_of(1)).is_err());
    let (from, to) = ("other".to_owned(), COLLECTION.to_owned());
    shop.write(3, Management::Replace { from, to }.into_op()).unwrap();
    shop.undo(&undo_of(1)).unwrap();
    assert_eq!(shop.documents(), goods(1));
}

#[test]
fn triggers_are_counted_and_can_be_skipped() {
    let shop = Shop::with(&goods(3));
    shop.write(1, update(&doc! {}, &doc! { "$set": { "price": 1 } })).unwrap();
    let database = &shop.fixture.database;
    let before = database.last_change().unwrap();
    assert_eq!(shop.undo(&skipping(undo_of(1))).unwrap().trigger_runs, 2);
    shop.write(2, remove(&doc! { "_id": 0 })).unwrap();
    let all = database.changes(before, 99, usize::MAX).unwrap();
    assert_eq!(all.changes.len(), 4);
    let kinds: Vec<_> = all.changes.iter().filter(|(_, it)| it.runs_triggers).map(|(_, it)| it.kind).collect();
    assert_eq!(kinds, [ChangeKind::Remove]);
}

#[test]
fn nothing_is_recorded_below_the_feature_level() {
    let shop = Shop { fixture: Fixture::at_level_zero(), now_ms: 0.into() };
    shop.fixture.raise_level_to(LEVEL - 1);
    shop.fixture.create(COLLECTION);
    let plain = Fixture::at_level_zero();
    plain.raise_level_to(LEVEL - 1);
    plain.create(COLLECTION);
    shop.write(1, insert(&doc! { "_id": 0 })).unwrap();
    plain.insert(&[doc! { "_id": 0 }]);
    assert_eq!(shop.changes_of(0), []);
    assert_eq!(shop.fixture.database.digest().unwrap(), plain.database.digest().unwrap());
    assert_ne!(plain.database.last_change().unwrap(), Position::default());
}

#[test]
fn an_undo_brings_back_no_id_that_its_user_has_given_up() {
    let shop = Shop::with(&[
        doc! { "_id": 1, "_openid": "o-1" },
        doc! { "_id": 2, "to": ["faces/o-1.png"] },
        doc! { "_id": 3, "_openid": "o-12" },
    ]);
    shop.set(1, 1, &doc! { "$set": { "_openid": "ann" } });
    shop.write(1, remove(&doc! { "_id": { "$gt": 1 } })).unwrap();
    shop.now_ms.set(3000);
    shop.write(2, insert(&doc! { "_id": 4, "_openid": "o-1" })).unwrap();
    shop.write(3, remove(&doc! { "_id": 4 })).unwrap();

    let mut report = Report::default();
    for undo in [undo_of(1), undo_of(3)] {
        let lost = vec![LostId { id: "o-1".to_owned(), until_ms: 2000 }];
        let read = Request::GuardedPlan { undo: undo.clone(), from: ByteBuf::new(), lost };
        let plan: Plan = shop.read(COLLECTION, read).unwrap();
        shop.carry_out(&undo, &plan, &mut report);
    }
    let mut conflicts: Vec<_> = report.conflicts.iter().map(|(_, reason, field)| (*reason, field.as_str())).collect();
    conflicts.sort_by_key(|(_, field)| field.len());
    assert_eq!(conflicts, [(Reason::Unlinked, "to"), (Reason::Unlinked, "_openid")]);
    let documents = shop.documents();
    let owners: Vec<&str> = documents.iter().map(|one| one.get_str("_openid").unwrap()).collect();
    assert_eq!(owners, ["ann", "o-12", "o-1"]);
}
