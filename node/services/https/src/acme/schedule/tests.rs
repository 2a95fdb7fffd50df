//! The schedule over the life of a certificate of 90 days.

use super::*;
use crate::Validity;

fn day(number: i64) -> i64 {
    (20_000 + number) * DAY_MS
}

fn names(list: &str) -> Vec<String> {
    list.split(' ').map(str::to_owned).collect()
}

fn certificate(names: Vec<String>, from_ms: i64, days: i64) -> Details {
    Details {
        names,
        serial: from_ms.to_string(),
        validity: Validity { from_s: from_ms / 1000, until_s: (from_ms + days * DAY_MS) / 1000 },
        renewal_id: None,
    }
}

fn unissued() -> State {
    State { domains: names("api www"), ..State::default() }
}

fn issued(list: &str, days: i64) -> State {
    let mut state = unissued();
    state.record_certificate(certificate(names(list), day(0), days), day(0));
    state
}

fn window(start: i64, end: i64) -> Option<Window> {
    Some(Window { start_ms: day(start), end_ms: day(end) })
}

/// Fails an attempt, and returns the pause in seconds.
fn fail(state: &mut State, now_ms: i64) -> i64 {
    state.schedule.begin_attempt(now_ms);
    (state.next_attempt_ms() - now_ms) / 1000
}

#[test]
fn an_order_is_due_after_two_thirds_or_when_something_else_is_wanted() {
    let state = || issued("api www", 90);
    assert_eq!(state().next_attempt_ms(), day(60));
    for due in [
        unissued(),
        issued("api", 90),
        State { is_requested: true, ..state() },
        State { is_same_authority: false, ..state() },
    ] {
        assert_eq!(due.next_attempt_ms(), 0, "{due:?}");
    }
}

#[test]
fn the_pause_grows_to_a_day_or_to_a_part_of_a_short_lifetime() {
    let mut state = unissued();
    let pauses = [(); 9].map(|()| fail(&mut state, day(0)));
    assert_eq!(pauses, [15, 60, 240, 960, 3840, 15_360, 61_440, 86_400, 86_400]);
    let mut short = issued("api www", 6);
    short.schedule.failures = u32::MAX;
    assert_eq!(fail(&mut short, day(4)), 6 * 3600);
}

#[test]
fn retry_after_lengthens_the_pause_even_past_the_deadline() {
    let mut state = issued("api www", 90);
    fail(&mut state, day(71));
    state.schedule.retry_after_ms = Some(day(74));
    assert_eq!(state.next_attempt_ms(), day(74));
    state.schedule.retry_after_ms = Some(day(71) + 1000);
    assert_eq!(state.next_attempt_ms(), day(71) + 15_000);
}

#[test]
fn a_dead_name_is_dropped_close_to_expiry_and_tried_daily() {
    let mut state = issued("api www", 90);
    let (mut renewals, mut attempts) = (Vec::new(), 0);
    while state.next_attempt_ms() < day(200) {
        let now_ms = state.next_attempt_ms();
        attempts += 1;
        fail(&mut state, now_ms);
        (state.schedule.failed_names, state.schedule.error) = (names("www"), "dead".into());
        if let Some(names) = state.fallback_names(now_ms) {
            state.record_certificate(certificate(names, now_ms, 90), now_ms);
            renewals.push(now_ms);
        }
        assert_eq!(state.schedule.keeps_failing(), attempts >= 4);
    }
    assert_eq!(renewals, [day(72), day(132), day(192)]);
    // Seven short pauses, and then one attempt a day.
    assert_eq!(attempts, 7 + 140);
    assert_eq!(state.left_out(), ["www"]);

    state.record_certificate(certificate(names("api www"), day(200), 90), day(200));
    assert_eq!((state.next_attempt_ms(), state.last_error()), (day(260), ""));
}

#[test]
fn fewer_names_are_ordered_early_only_if_no_working_name_is_lost() {
    let fallback = |mut state: State, failed| {
        state.schedule.failed_names = names(failed);
        state.fallback_names(day(10))
    };
    let requested = |state| State { is_requested: true, ..state };
    let api = Some(names("api"));
    assert_eq!(fallback(unissued(), "www"), api);
    assert_eq!(fallback(unissued(), "api www"), None);
    assert_eq!(fallback(issued("old", 90), "www"), api);
    assert_eq!(fallback(issued("api", 90), "www"), None);
    assert_eq!(fallback(issued("www", 90), "www"), None);
    assert_eq!(fallback(requested(issued("api", 90)), "www"), api);
    assert_eq!(fallback(requested(issued("api www", 90)), "www"), None);
    let mut revoked = issued("api www", 90);
    revoked.schedule.record_check(window(8, 9), None, 0.5, day(10));
    assert_eq!(fallback(revoked, "www"), api);
}

#[test]
fn the_window_of_the_authority_sets_the_time_of_renewal() {
    let mut state = issued("api www", 90);
    let mut suggest = |window, random| {
        state.schedule.record_check(window, None, random, day(10));
        state.next_attempt_ms()
    };
    assert_eq!(suggest(window(60, 64), 0.25), day(61));
    assert_eq!(suggest(window(60, 64), 0.75), day(61), "the choice is kept");
    assert_eq!(suggest(window(7, 9), 0.5), day(8));
    assert_eq!(suggest(window(95, 99), 0.5), day(67) + 12 * HOUR_MS);
    assert_eq!(suggest(None, 0.5), day(60));
}

#[test]
fn renewal_information_is_fetched_at_least_twice_a_day_until_expiry() {
    let mut state = issued("api www", 90);
    assert!(state.is_check_due(day(0)) && !state.is_check_due(day(90)));
    for (retry_after_ms, pause_ms) in [
        (None, 12 * HOUR_MS),
        (Some(day(0) + 6 * HOUR_MS), 6 * HOUR_MS),
        (Some(day(5)), 12 * HOUR_MS),
        (Some(day(0)), MINUTE_MS),
    ] {
        state.schedule.record_check(window(40, 42), retry_after_ms, 0.5, day(0));
        assert!(!state.is_check_due(day(0) + pause_ms - 1));
        assert!(state.is_check_due(day(0) + pause_ms));
    }
    state.schedule.record_failed_check(None, day(1));
    assert_eq!(state.schedule.check_at_ms, day(1) + HOUR_MS);
    assert_eq!(state.next_attempt_ms(), day(41));
}

#[test]
fn certificates_that_are_due_on_arrival_are_ordered_ever_more_slowly() {
    let (mut state, mut now_ms) = (unissued(), day(70));
    let pauses = [(); 10].map(|()| {
        state.record_certificate(certificate(names("api www"), day(0), 90), now_ms);
        let pause_ms = state.next_attempt_ms() - now_ms;
        now_ms += pause_ms;
        pause_ms / 1000
    });
    assert_eq!(pauses, [0, 15, 60, 240, 960, 3840, 15_360, 61_440, 86_400, 86_400]);
}

#[test]
fn other_settings_or_a_corrected_clock_void_the_schedule() {
    let schedule = issued("api www", 90).schedule;
    assert!(!schedule.is_void("", day(0)));
    assert!(schedule.is_void("other", day(0)));
    assert!(schedule.is_void("", day(-1)));
}
