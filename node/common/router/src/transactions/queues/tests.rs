//! Tests of the queues, with a clock that the test advances.

use super::*;

const A: Key = 1001;
const B: Key = 1002;
const LOSER: Key = 0;

/// A state in which documents `A` and `B` are contended.
fn contended() -> (State, Instant) {
    let (mut state, now) = (State::default(), Instant::now());
    state.leave(LOSER, &[A, B], true, now);
    (state, now)
}

fn holder(state: &State, document: Key) -> Option<Key> {
    state.queues.get(state.documents.get(&document)?)?.holder
}

#[test]
fn only_a_conflict_starts_a_queue_and_only_awaited_writes_keep_it() {
    let (mut state, now) = (State::default(), Instant::now());
    state.leave(1, &[A], false, now);
    assert!(state.join(2, A, now).is_none());

    let (mut state, now) = contended();
    for (transaction, document) in [(1, A), (2, A), (3, B), (4, B)] {
        assert!(state.join(transaction, document, now).is_some());
    }
    assert!(state.join(1, A, now).is_none(), "it has the turn");
    let soon = now + TURN_MAX / 2;
    state.leave(1, &[A], false, soon);
    state.leave(3, &[], false, soon);
    assert_eq!((holder(&state, A), holder(&state, B)), (Some(2), Some(4)));
    assert!(state.join(5, A, now + CONTENDED_FOR).is_some());
    assert!(state.join(6, B, now + CONTENDED_FOR).is_none());

    state.sweep(now + CONTENDED_FOR * 2);
    assert!(state.documents.is_empty() && state.queues.is_empty() && state.holders.is_empty());
}

#[test]
fn abandoned_turns_get_shorter_and_then_the_queue_is_dissolved() {
    let (mut state, began) = contended();
    for transaction in 1..=200 {
        state.join(transaction, A, began);
    }
    let (mut now, mut holders) = (began, Vec::new());
    while let Some(next) = state.check(200, began + TURN_MAX * 60, now) {
        holders.extend(holder(&state, A));
        now = next;
    }
    assert_eq!(holders, [1, 2, 3]);
    assert!(now - began < TURN_MAX * 3 / 2);
    assert!(state.waiting.is_empty());
}

#[test]
fn a_holder_that_ends_late_lengthens_the_turns() {
    let (mut state, began) = contended();
    for transaction in 1..=3 {
        state.join(transaction, A, began);
    }
    let (until, expired) = (began + TURN_MAX * 60, began + TURN_MAX);
    let shortened = expired + TURN_MAX / SHORTEN_BY;
    assert_eq!(state.check(3, until, expired), Some(shortened));
    state.leave(1, &[A], false, expired);
    assert_eq!(state.check(3, until, expired), Some(expired + TURN_MAX * 2));
}

#[test]
fn a_deadlock_merges_its_queues() {
    let (mut state, now) = contended();
    for (transaction, document) in [(1, A), (2, B), (3, A), (4, B), (1, B), (2, A)] {
        state.join(transaction, document, now);
    }
    for expected in 1..=4 {
        let holders = (holder(&state, A), holder(&state, B));
        assert_eq!(holders, (Some(expected), Some(expected)));
        assert_eq!(state.waiting.len() as u64, 4 - expected);
        state.leave(expected, &[A, B], false, now);
    }
}

#[test]
fn a_holder_goes_first_and_keeps_its_turn_while_it_waits() {
    let (mut state, now) = contended();
    for (transaction, document) in [(1, A), (2, A), (3, B), (4, B), (1, B)] {
        state.join(transaction, document, now);
    }
    let later = now + TURN_MAX * 2;
    assert!(state.check(2, later + TURN_MAX, later).is_some());
    state.leave(3, &[B], false, later);
    assert_eq!((holder(&state, A), holder(&state, B)), (Some(1), Some(1)));
}

#[test]
fn waits_waiters_and_documents_are_bounded() {
    let (mut state, now) = contended();
    let joined = (1..=1000).filter(|transaction| state.join(*transaction, A, now).is_some());
    assert_eq!(joined.count(), WAITING_MAX + 1);
    assert_eq!(state.check(2, now, now), None);
    state.leave(3, &[], false, now);
    state.leave(1, &[], false, now);
    assert_eq!(holder(&state, A), Some(4));
    let many: Vec<Key> = (0..2 * DOCUMENTS_MAX as Key).collect();
    state.leave(LOSER, &many, true, now);
    assert_eq!(state.queues.len(), DOCUMENTS_MAX);
}
