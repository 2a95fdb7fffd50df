//! Tests of moves between two databases in memory.

use std::assert_matches;

use bson::{Document, doc, rawdoc};

use super::*;
use crate::change_log::{Change, ChangesError, Retention};
use crate::command::{self, CommandReply, SessionSequence};
use crate::fixture::{COLLECTION, ENV, Fixture, find_op, raw};
use crate::kv::Direction;
use crate::manage::Management;
use crate::op::{FindOp, IndexOptions, Op, UpdateOp};
use crate::{Options, Result, Step, WritePlan};

fn empty() -> Fixture {
    let group = Fixture::at_level_zero();
    group.raise_level();
    group
}

fn documents(count: i32) -> Vec<Document> {
    (0..count).map(|n| doc! { "_id": n, "n": 0, "key": n, "tags": [n, -n] }).collect()
}

fn filled(count: i32) -> Fixture {
    Fixture::with(&documents(count))
}

fn send(group: &Fixture, epoch: u64, step: MoveStep) -> Result<OpReply> {
    group.write(Management::Move { epoch, step }.into_op())
}

/// Runs a move up to its commit point, and returns that step. `between` runs after each page before the fence.
fn prepare(from: &Fixture, to: &Fixture, epoch: u64, mut between: impl FnMut(i32)) -> MoveStep {
    let (mut export, begin) = Export::begin(from.database.clone(), ENV).unwrap();
    send(to, epoch, begin).unwrap();
    let mut is_fenced = false;
    for number in 0.. {
        let page = export.next_page().unwrap();
        for step in page.steps {
            if matches!(step, MoveStep::Activate(_)) {
                return step;
            }
            send(to, epoch, step).unwrap();
        }
        if !is_fenced {
            between(number);
        }
        if page.is_last {
            send(from, epoch, MoveStep::Fence).unwrap();
            is_fenced = true;
        }
    }
    unreachable!()
}

pub(crate) fn relocate(from: &Fixture, to: &Fixture, epoch: u64) {
    send(to, epoch, prepare(from, to, epoch, |_| {})).unwrap();
    send(from, epoch, MoveStep::Release).unwrap();
}

fn increment(filter: &Document) -> Op {
    let update =
        UpdateOp { filter: raw(filter), update: rawdoc! { "$inc": { "n": 1 } }, multi: true, ..UpdateOp::default() };
    Op::Update { collection: COLLECTION.into(), update }
}

fn count(group: &Fixture, filter: &Document) -> Result<OpReply> {
    group.read(&crate::fixture::count_op(filter))
}

/// All entries of a family without their ids, sorted.
fn entries(group: &Fixture, family: Family) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut all = Vec::new();
    group
        .database
        .store()
        .with_view(&mut |view| {
            let mut cursor = view.scan(family, &keys::id_block(0, u64::MAX), Direction::Forward);
            while cursor.advance().unwrap() {
                all.push((cursor.key()[8..].to_vec(), cursor.value().to_vec()));
            }
        })
        .unwrap();
    all.sort();
    all
}

fn history(group: &Fixture) -> Vec<(Position, Change)> {
    let (mut all, mut after) = (Vec::new(), Position::default());
    loop {
        let page = group.database.changes_of(ENV, after, 7, usize::MAX).unwrap();
        all.extend(page.changes);
        if !page.has_more {
            return all;
        }
        after = page.next;
    }
}

fn session(group: &Fixture, command: Result<Vec<u8>>) -> Option<SessionSequence> {
    match command::decode_reply(&group.apply(&command.unwrap())).unwrap() {
        CommandReply::SessionOpened { session, .. } => Some(SessionSequence { session, sequence: 1 }),
        _ => None,
    }
}

#[test]
fn the_copy_follows_writes_and_index_changes() {
    let (from, to, unmoved) = (filled(300), empty(), filled(300));
    let index = |group: &Fixture, path: &str, unique| {
        group.index(path, &doc! { path: 1 }, unique, IndexOptions::default()).unwrap();
    };
    for group in [&from, &unmoved] {
        index(group, "key", true);
        index(group, "tags", false);
    }
    let activate = prepare(&from, &to, 1, |page| {
        for group in [&from, &unmoved] {
            let collection = || COLLECTION.to_owned();
            group.write(increment(&doc! { "_id": page * 37 % 300 })).unwrap();
            let filter = rawdoc! { "_id": page };
            group.write(Op::Remove { collection: collection(), filter, multi: false }).unwrap();
            group.insert(&[doc! { "_id": 1000 + page, "key": page }]);
            match page {
                3 => index(group, "n", false),
                5 => {
                    group.insert(&[doc! { "_id": "large", "key": -1, "text": "x".repeat(100_000) }]);
                }
                9 => drop(group.write(Op::DropIndex { collection: collection(), name: "tags".into() }).unwrap()),
                _ => {}
            }
        }
    });
    send(&to, 1, activate).unwrap();
    send(&from, 1, MoveStep::Release).unwrap();

    let all = find_op(FindOp::default());
    assert_eq!(to.read(&all), unmoved.read(&all));
    assert_eq!(entries(&to, Family::Index), entries(&unmoved, Family::Index));
    assert_eq!(to.database.sizes(), unmoved.database.sizes());
    assert_eq!(history(&to), history(&unmoved));
    assert_eq!(count(&to, &doc! { "key": 299 }), Ok(OpReply::Counted { count: 1 }));
    assert_eq!((entries(&from, Family::Docs), entries(&from, Family::Index)), (vec![], vec![]));
    assert_eq!(from.read(&all).unwrap_err().code, ErrorCode::InvalidEnv);
}

#[test]
fn a_retry_takes_effect_once_in_any_later_group() {
    let (a, b) = (filled(1), empty());
    let names = [session(&a, command::open_portable_session(7, 0)), Some(SessionSequence::of_key(9))];
    let unused = session(&a, command::open_portable_session(7, 0));
    let write = |group: &Fixture, name| group.write_once(increment(&doc! { "_id": 0 }), name);
    let first = names.map(|name| write(&a, name));
    relocate(&a, &b, 1);
    assert_eq!(write(&a, unused).unwrap_err().code, ErrorCode::InvalidEnv);
    write(&b, unused).unwrap();
    assert_eq!(names.map(|name| write(&b, name)), first);
    relocate(&b, &a, 2);
    write(&a, unused).unwrap();
    assert_eq!(count(&a, &doc! { "n": 3 }), Ok(OpReply::Counted { count: 1 }));
}

#[test]
fn a_session_of_release_0_1_expires_with_the_move() {
    let (from, to) = (filled(1), empty());
    let numbered = session(&to, command::open_session(0));
    relocate(&from, &to, 1);
    let refused = to.write_once(increment(&doc! { "_id": 0 }), numbered);
    assert_eq!(refused.unwrap_err().code, ErrorCode::SessionExpired);
}

#[test]
fn a_write_in_several_steps_continues_in_the_target() {
    let total = crate::limits::STEP_DOCUMENTS_MAX as u64 + 5;
    let (from, to, name) = (filled(total as i32), empty(), Some(SessionSequence::of_key(1)));
    let mut plan = WritePlan::new(ENV, increment(&doc! {}), name).unwrap();
    let Ok(Step::Propose(first)) = plan.next(&from.database, 0, &|| false) else { panic!("no step") };
    from.apply(&first);
    relocate(&from, &to, 1);
    to.write_once(increment(&doc! {}), name).unwrap();
    assert_eq!(count(&to, &doc! { "n": 1 }), Ok(OpReply::Counted { count: total }));
}

#[test]
fn positions_and_rule_versions_keep_growing() {
    let groups = [filled(3), empty()];
    for epoch in 1..=4 {
        let (from, to) = (&groups[(epoch + 1) % 2], &groups[epoch % 2]);
        for _ in 0..20 {
            from.write(increment(&doc! { "_id": 1 })).unwrap();
        }
        let version = |group: &Fixture| group.database.access(ENV, COLLECTION).unwrap().version;
        let (before, old_version) = (history(from), version(from));
        relocate(from, to, epoch as u64);
        to.write(increment(&doc! { "_id": 2 })).unwrap();
        let (after, last) = (history(to), before.last().unwrap().0);
        assert_eq!(after[..after.len() - 1], before);
        assert!(after.last().unwrap().0 > last && version(to) > old_version);
        assert!(!to.database.has_log_of(ENV, last) && to.database.has_log_of(ENV, after.last().unwrap().0));
        assert_eq!(from.database.changes_of(ENV, last, 9, 999).unwrap().next, last);
    }
}

#[test]
fn an_undo_works_after_a_move_and_its_skipped_triggers_stay_skipped() {
    use crate::history::tests::{Shop, skipping, undo_of, update};

    let first = Shop::with(&documents(3));
    for operation in [1, 2] {
        let change = doc! { "$inc": { "n": 1 } };
        first.write(operation, update(&doc! {}, &change)).unwrap();
    }
    let before = first.fixture.database.last_change().unwrap();
    first.undo(&skipping(undo_of(2))).unwrap();
    let second = Shop { fixture: empty(), now_ms: first.now_ms.clone() };
    relocate(&first.fixture, &second.fixture, 1);
    let database = &second.fixture.database;
    let all = database.changes_of(ENV, before, 9, usize::MAX).unwrap();
    assert_eq!(all.changes.iter().map(|(_, it)| it.runs_triggers).collect::<Vec<_>>(), [false; 3]);
    second.undo(&undo_of(1)).unwrap();
    assert_eq!(second.documents(), documents(3));
    assert_eq!(entries(&first.fixture, Family::Index), []);
}

#[test]
fn a_history_that_is_cleared_during_the_copy_leaves_nothing_in_the_target() {
    let (from, to, unmoved) = (filled(300), empty(), filled(300));
    let mut has_cleared = false;
    let activate = prepare(&from, &to, 1, |_| {
        if !has_cleared && entries(&to, Family::Index).len() > 50 {
            has_cleared = true;
            for group in [&from, &unmoved] {
                group.write(crate::history::Step::Clear.into_op(COLLECTION)).unwrap();
                group.write(increment(&doc! { "_id": 299 })).unwrap();
            }
        }
    });
    send(&to, 1, activate).unwrap();
    assert!(has_cleared);
    assert_eq!(entries(&to, Family::Index), entries(&unmoved, Family::Index));
}

#[test]
fn a_trigger_gets_every_change_across_moves_and_floods() {
    use crate::backlog::LEVEL;
    use crate::backlog::tests::{flood, followed, group, pay, payments, store_trigger, stored_keys, with_trigger};

    let (first, mut position) = with_trigger(LEVEL);
    let groups = [first, group(LEVEL)];
    let (mut paid, mut handled) = (0, 0);
    for epoch in 1..=3 {
        let (from, to) = (&groups[(epoch + 1) % 2], &groups[epoch % 2]);
        pay(from, paid..paid + 30);
        paid += 30;
        let activate = prepare(&from.fixture, &to.fixture, epoch as u64, |page| {
            if page == 2 {
                (position, handled) = followed(from, position).0[9];
                store_trigger(from, "f/t", COLLECTION, position);
                flood(from);
                pay(from, paid..paid + 30);
                paid += 30;
            }
        });
        send(&to.fixture, epoch as u64, activate).unwrap();
        send(&from.fixture, epoch as u64, MoveStep::Release).unwrap();
        for _ in 0..2 {
            assert_eq!(payments(to, position), ((handled + 1..paid).collect(), 0), "move {epoch}");
            flood(to);
        }
    }
    store_trigger(&groups[1], "f/t", COLLECTION, groups[1].fixture.database.last_change().unwrap());
    assert_eq!((paid, stored_keys(&groups[1])), (180, 0));
}

#[test]
fn the_history_is_trimmed_with_the_log() {
    let retention = Retention { bytes_max: 2000, age_ms_max: 1000, segment_bytes: 500 };
    let (from, to) = (filled(1), Fixture::with_options(Options { retention }));
    relocate(&from, &to, 1);
    for _ in 0..50 {
        to.write(increment(&doc! { "_id": 0 })).unwrap();
    }
    assert_eq!(entries(&to, Family::Docs).len(), 1);
    relocate(&to, &from, 2);
    let read = from.database.changes_of(ENV, Position::default(), 9, 999);
    assert_matches!(read, Err(ChangesError::TooOld { .. }));
}

#[test]
fn a_cancelled_attempt_can_never_commit() {
    let (from, to) = (filled(50), empty());
    let activate = prepare(&from, &to, 1, |_| {});
    for group in [&from, &to] {
        assert_eq!(group.read(&Op::ListCollections).unwrap_err().code, ErrorCode::InvalidEnv);
    }
    assert_eq!(send(&to, 1, MoveStep::Cancel), Ok(OpReply::Done));
    send(&from, 1, MoveStep::Resume).unwrap();
    assert!(send(&to, 1, MoveStep::Begin { last_id: 0 }).is_err());
    assert!(send(&to, 1, activate).is_err() && send(&from, 1, MoveStep::Fence).is_err());
    assert_eq!(entries(&to, Family::Docs), []);
    assert_eq!(count(&from, &doc! {}), Ok(OpReply::Counted { count: 50 }));

    relocate(&from, &to, 2);
    assert_eq!(send(&to, 2, MoveStep::Cancel), Ok(COMMITTED));
    assert!(send(&to, 1, MoveStep::Cancel).is_err() && send(&from, 1, MoveStep::Resume).is_err());
}

#[test]
fn a_move_never_replaces_collections_in_the_target() {
    let target = filled(2);
    assert!(send(&target, 1, MoveStep::Begin { last_id: 0 }).is_err());
    for _ in 0..2 {
        assert_eq!(send(&target, 1, MoveStep::Cancel), Ok(OpReply::Done));
    }
    assert_eq!(count(&target, &doc! {}), Ok(OpReply::Counted { count: 2 }));
}

/// The steps are in Raft logs and their results on disk, so a change of either is a change of the format.
#[test]
fn the_encoding_of_a_move_is_stable() {
    // The hash includes the feature level.
    let [from, to] = std::array::from_fn(|_| {
        let group = Fixture::at_level_zero();
        group.apply(&Management::RaiseLevel(1).encode("", 0).unwrap());
        group
    });
    let mut hasher = blake3::Hasher::new();
    from.create(COLLECTION);
    from.insert(&documents(2));
    from.insert(&[doc! { "_id": 2, "_openid": "ann", "text": "x".repeat(40_000) }]);
    from.write_once(increment(&doc! { "_id": 0 }), Some(SessionSequence::of_key(1))).unwrap();
    let mut run = |group: &Fixture, step| {
        let command = Management::Move { epoch: 1, step }.encode(ENV, 0).unwrap();
        group.apply(&command);
        hasher.update(&command).update(&group.database.digest().unwrap());
    };
    let (mut export, begin) = Export::begin(from.database.clone(), ENV).unwrap();
    run(&to, begin);
    run(&from, MoveStep::Fence);
    while to.read(&Op::ListCollections).is_err() {
        export.next_page().unwrap().steps.into_iter().for_each(|step| run(&to, step));
    }
    run(&from, MoveStep::Release);
    assert_eq!(&hasher.finalize().to_hex()[..16], "e422ee30cc6a4a15");
}
