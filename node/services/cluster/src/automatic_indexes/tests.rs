//! Tests of the rules for recording use, for retiring, and for the shares of the disk.

use std::slice::from_ref;

use yunbase_docdb_core::automatic::UNUSED_MS;

use super::usage::{IDLE_MIN, RECORD_INTERVAL};
use super::*;

const DAY_MS: i64 = 86_400_000;

fn index(name: &str, requester: Option<u64>, bytes: u64) -> Status {
    Status {
        env: "shop".into(),
        collection: "orders".into(),
        name: name.to_owned(),
        fields: Vec::new(),
        is_ready: true,
        requester,
        created_ms: 0,
        used_ms: None,
        uses: 0,
        bytes,
    }
}

#[test]
fn the_first_use_is_recorded_at_once_and_later_ones_daily() {
    let (mut usage, mut index, now) = (Usage::default(), index("a", None, 0), Instant::now());
    for uses in [0, 1] {
        index.uses = uses;
        usage.observe(from_ref(&index), now);
        assert_eq!(usage.must_record(&index, 0, now), uses == 1);
    }
    usage.recorded(&index, now);
    index.used_ms = Some(0);
    let tomorrow = now + RECORD_INTERVAL;
    assert!(!usage.must_record(&index, DAY_MS, tomorrow));
    index.uses = 2;
    usage.observe(from_ref(&index), now);
    assert!(!usage.must_record(&index, DAY_MS - 1, tomorrow));
    assert!(usage.must_record(&index, DAY_MS, tomorrow));
    assert!(!usage.must_record(&index, 9 * DAY_MS, now), "a wrong clock");
}

#[test]
fn only_an_index_that_this_node_has_seen_idle_is_retired() {
    let (mut usage, mut index, now) = (Usage::default(), index("a", None, 0), Instant::now());
    let later = now + IDLE_MIN;
    let verdicts =
        |usage: &Usage, index: &Status, at| (usage.has_expired(index, UNUSED_MS, at), usage.never_helped(index, at));
    for is_ready in [false, true] {
        index.is_ready = is_ready;
        usage.observe(from_ref(&index), now);
        assert_eq!(verdicts(&usage, &index, now), (false, false));
        assert_eq!(verdicts(&usage, &index, later), (is_ready, is_ready));
    }
    // Another node has used it.
    index.used_ms = Some(1);
    assert_eq!(verdicts(&usage, &index, later), (false, false));
    // This node has used it, and its replica does not show that yet.
    (index.used_ms, index.uses) = (None, 1);
    usage.observe(from_ref(&index), now);
    assert_eq!(verdicts(&usage, &index, later), (false, false));
    usage.recorded(&index, later);
    assert_eq!(verdicts(&usage, &index, later), (false, false));
}

#[test]
fn the_app_and_users_have_separate_shares_that_include_running_builds() {
    let mut indexes = [index("a", None, 100), index("b", Some(1), 30), index("c", Some(2), 20)];
    indexes[0].is_ready = false;
    assert_eq!(disk::unwritten_bytes(&indexes), 100);
    let fits = |is_of_user, bytes| disk::check_share(&indexes, is_of_user, bytes, 1_000).is_ok();
    assert!(fits(false, 50) && !fits(false, 51) && !fits(true, 1));
    let outgrown = |bytes| indexes.each_ref().map(|one| disk::has_outgrown(&indexes, one, bytes));
    assert_eq!(outgrown(1_000), [false; 3]);
    assert_eq!(outgrown(900), [false, true, false]);
}
