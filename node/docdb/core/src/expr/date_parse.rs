//! Parses a date whose format is not given: a date, and optionally a weekday, a time and a zone, in any order.

use super::calendar::{Civil, DAY_MS, days, days_in_month, iso_days};
use super::date_text::{MONTHS, digits, eat};
use super::zone::Zone;

/// The accepted forms of a date. The first one that matches is used.
///
/// | symbol | matches |
/// |---|---|
/// | `Y`, `M`, `D`, `V`, `U` | year, month, day, ISO week and ISO weekday with exactly 4, 2, 2, 2 and 1 digits |
/// | `y` | a year of 2 or 4 digits |
/// | `m`, `d` | month and day of 1 or 2 digits; the day may have an ordinal suffix |
/// | `b` | the English name of a month |
/// | `_` | any number of separators |
const FORMS: [&str; 21] = [
    "Y-m-d", "Y/m/d", "Y:M:D", "YMD", "Y-b-d", "Y-m", "Y-WV-U", "Y-WV", "YWVU", "YWV", "m/d/y", "d.m.Y", "d-m-Y",
    "y-M-D", "d/b/Y:", "d_b_y", "b_d_y", "b_d", "d_b", "b_Y", "Y_b",
];

const WEEKDAYS: [&str; 7] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// Zone abbreviations with their offsets in hours. As in MongoDB, CST is US Central Standard Time.
const ABBREVIATIONS: [(&str, i64); 25] = [
    ("Z", 0),
    ("UTC", 0),
    ("GMT", 0),
    ("EST", -5),
    ("EDT", -4),
    ("CST", -6),
    ("CDT", -5),
    ("MST", -7),
    ("MDT", -6),
    ("PST", -8),
    ("PDT", -7),
    ("HST", -10),
    ("WET", 0),
    ("WEST", 1),
    ("BST", 1),
    ("CET", 1),
    ("CEST", 2),
    ("EET", 2),
    ("EEST", 3),
    ("MSK", 3),
    ("HKT", 8),
    ("JST", 9),
    ("AEST", 10),
    ("AEDT", 11),
    ("NZST", 12),
];

const HOUR_MS: i64 = 3_600_000;

#[derive(Clone, Copy)]
struct Date {
    year: Option<i64>,
    month: i64,
    day: i64,
    /// If set, `day` is the day of this ISO week.
    week: Option<i64>,
}

/// The local time in milliseconds since 1970, and the zone if the text names one.
pub(super) fn parse(text: &str) -> Option<(i64, Option<Zone>)> {
    let mut rest = text;
    let mut date: Option<Date> = None;
    let (mut weekday, mut time, mut zone) = (None, None, None);
    loop {
        rest = rest.trim_start_matches(|next: char| next.is_whitespace() || next == ',');
        if rest.is_empty() {
            break;
        }
        if date.is_none()
            && let Some(found) = FORMS.iter().find_map(|form| attempt(&mut rest, |rest| read_date(rest, form)))
        {
            date = Some(found);
        } else if let Some(Date { year: year @ None, .. }) = &mut date
            && let Some(found) = attempt(&mut rest, |rest| number(rest, 4, 4))
        {
            *year = Some(found);
        } else if !(fill(&mut weekday, &mut rest, |rest| read_name(rest, &WEEKDAYS))
            || fill(&mut time, &mut rest, read_time)
            || fill(&mut zone, &mut rest, read_zone))
        {
            return None;
        }
    }
    let mut day = date?.days()?;
    // As in MongoDB, a weekday that contradicts the date selects the next such day.
    if let Some(weekday) = weekday {
        day += (weekday - Civil::of(day * DAY_MS).day_of_week).rem_euclid(7);
    }
    Some((day * DAY_MS + time.unwrap_or(0), zone))
}

impl Date {
    /// Days since 1970, if the date is complete and exists.
    fn days(self) -> Option<i64> {
        let Self { year, month, day, week } = self;
        let year = year?;
        match week {
            Some(week) => ((1..=53).contains(&week) && (1..=7).contains(&day)).then(|| iso_days(year, week, day)),
            None => ((1..=12).contains(&month) && (1..=days_in_month(year, month)).contains(&day))
                .then(|| days(year, month, day)),
        }
    }
}

/// Runs `read`, and consumes text only if it succeeds.
fn attempt<T>(rest: &mut &str, read: impl FnOnce(&mut &str) -> Option<T>) -> Option<T> {
    let mut after = *rest;
    let found = read(&mut after)?;
    *rest = after;
    Some(found)
}

/// Reads a part that has not been read yet.
fn fill<T>(part: &mut Option<T>, rest: &mut &str, read: impl FnOnce(&mut &str) -> Option<T>) -> bool {
    if part.is_some() {
        return false;
    }
    *part = attempt(rest, read);
    part.is_some()
}

fn digit_count(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

/// A whole run of `least` to `most` digits.
fn number(rest: &mut &str, least: usize, most: usize) -> Option<i64> {
    digits(rest, least, most).filter(|_| digit_count(rest) == 0)
}

fn word<'a>(rest: &mut &'a str) -> &'a str {
    let (word, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_alphabetic).count());
    *rest = after;
    word
}

/// Consumes one of `prefixes` in any letter case.
fn eat_any(rest: &mut &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| match rest.split_at_checked(prefix.len()) {
        Some((start, after)) if start.eq_ignore_ascii_case(prefix) => {
            *rest = after;
            true
        }
        _ => false,
    })
}

/// The position, counted from 1, of a name that is written in full or abbreviated.
fn read_name(rest: &mut &str, names: &[&str]) -> Option<i64> {
    let word = word(rest);
    let is_abbreviation = word.len() == 3 || eat_any(&mut { word }, &["sept", "tues", "thur"]);
    let position = names.iter().position(|name| {
        let mut remainder = *name;
        eat_any(&mut remainder, &[word]) && (is_abbreviation || remainder.is_empty())
    })?;
    Some(position as i64 + 1)
}

fn read_date(rest: &mut &str, form: &str) -> Option<Date> {
    let mut date = Date { year: None, month: 1, day: 1, week: None };
    for symbol in form.chars() {
        match symbol {
            'Y' => date.year = Some(digits(rest, 4, 4)?),
            'M' => date.month = digits(rest, 2, 2)?,
            'D' => date.day = digits(rest, 2, 2)?,
            'V' => date.week = Some(digits(rest, 2, 2)?),
            'U' => date.day = digits(rest, 1, 1)?,
            'y' => {
                date.year = Some(match (digit_count(rest), number(rest, 2, 4)?) {
                    // A number before a colon is an hour.
                    _ if rest.starts_with(':') => return None,
                    (2, year @ ..70) => 2000 + year,
                    (2, year) => 1900 + year,
                    (4, year) => year,
                    _ => return None,
                });
            }
            'm' => date.month = number(rest, 1, 2)?,
            'd' => {
                date.day = number(rest, 1, 2)?;
                eat_any(rest, &["st", "nd", "rd", "th"]);
            }
            'b' => date.month = read_name(rest, &MONTHS)?,
            '_' => *rest = rest.trim_start_matches([' ', '\t', '.', ',', '-']),
            literal => *rest = rest.strip_prefix(literal)?,
        }
    }
    let time_follows = form.ends_with(':') || (form == "YMD" && digit_count(rest) == 6);
    (time_follows || digit_count(rest) == 0).then_some(date)
}

/// `6:07`, `06:07:08.9`, `T060708`, `T06` or `6:07 pm`, in milliseconds.
fn read_time(rest: &mut &str) -> Option<i64> {
    let is_marked = eat_any(rest, &["T"]);
    let is_compact = matches!(digit_count(rest), 4 | 6);
    let mut hour = digits(rest, 1, 2)?;
    let mut sixtieths = || {
        attempt(rest, |rest| {
            if is_compact {
                return digits(rest, 2, 2);
            }
            *rest = rest.strip_prefix([':', '.'])?;
            number(rest, 1, 2)
        })
    };
    let (minute, second) = (sixtieths(), sixtieths());
    let mut fraction = 0;
    if second.is_some() && eat(rest, ".") {
        let places = digit_count(rest).min(3);
        fraction = digits(rest, 1, 3)? * 10_i64.pow(3 - places as u32);
        *rest = &rest[digit_count(rest)..];
    }
    match attempt(rest, read_half_of_day) {
        Some(start) if (1..=12).contains(&hour) => hour = hour % 12 + start,
        None if is_marked || minute.is_some() => {}
        _ => return None,
    }
    let (minute, second) = (minute.unwrap_or(0), second.unwrap_or(0));
    (hour < 24 && minute < 60 && second < 60 && digit_count(rest) == 0)
        .then_some(hour * HOUR_MS + minute * 60_000 + second * 1_000 + fraction)
}

/// The first hour of `am` or `pm`.
fn read_half_of_day(rest: &mut &str) -> Option<i64> {
    *rest = rest.trim_start();
    let start = if eat_any(rest, &["am", "a.m."]) {
        0
    } else if eat_any(rest, &["pm", "p.m."]) {
        12
    } else {
        return None;
    };
    word(rest).is_empty().then_some(start)
}

/// `+8`, `-0830`, `GMT+08:00`, `EST`, `(UTC)` or `Asia/Shanghai`.
fn read_zone(rest: &mut &str) -> Option<Zone> {
    if let Some(offset) = attempt(rest, read_offset) {
        return Some(Zone::Fixed(offset));
    }
    let (name, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    *rest = after;
    if name.contains('/') {
        return Zone::parse(name);
    }
    let name = name.strip_prefix('(').and_then(|name| name.strip_suffix(')')).unwrap_or(name);
    let (_, hours) = ABBREVIATIONS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
    Some(Zone::Fixed(hours * HOUR_MS))
}

fn read_offset(rest: &mut &str) -> Option<i64> {
    eat(rest, "GMT");
    let sign = if rest.starts_with('-') { -1 } else { 1 };
    *rest = rest.strip_prefix(['+', '-'])?;
    let (hours, minutes) = match (digit_count(rest), number(rest, 1, 4)?) {
        (3.., both) => (both / 100, both % 100),
        (_, hours) if eat(rest, ":") => (hours, number(rest, 2, 2)?),
        (_, hours) => (hours, 0),
    };
    (hours <= 24 && minutes < 60).then_some(sign * (hours * HOUR_MS + minutes * 60_000))
}
