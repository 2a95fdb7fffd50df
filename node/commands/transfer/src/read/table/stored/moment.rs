//! The dates and times that a spreadsheet may take a text for, including partial ones such as `3-8` and `9:30`.

use jiff::civil::{Date, Time};

use crate::read::DateOrder;
use crate::read::dates::{self, MONTHS};

/// No date with a time is longer.
const TEXT_BYTES_MAX: usize = 48;
pub(super) const MINUTE_MS: i64 = 60_000;

/// A day, a time, or both.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Moment {
    pub(super) day: Option<Day>,
    /// Since midnight, which it is if the text has no time. A duration can exceed a day.
    pub(super) time_ms: i64,
    /// The smallest unit of the time that the text has.
    unit_ms: i64,
}

/// A month with a year, a day, or both.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Day {
    /// Below 100 if the text omits the century.
    pub(super) year: Option<i16>,
    pub(super) month: i16,
    pub(super) day: Option<i16>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Role {
    Year,
    Month,
    Day,
}

/// The order in which a spreadsheet reads and writes the numbers of a date.
type Order = [Role; 3];
const DMY: Order = [Role::Day, Role::Month, Role::Year];
const MDY: Order = [Role::Month, Role::Day, Role::Year];
const YMD: Order = [Role::Year, Role::Month, Role::Day];

/// A number or a month's name, with its role if its spelling gives one.
type Part = (i16, Option<Role>);

fn orders(known: Option<DateOrder>) -> &'static [Order] {
    match known {
        Some(DateOrder::Dmy) => &[DMY],
        Some(DateOrder::Mdy) => &[MDY],
        None => &[DMY, MDY, YMD],
    }
}

/// Everything that `text` can denote.
pub(super) fn readings(text: &str, known: Option<DateOrder>) -> Vec<Moment> {
    let orders = orders(known).iter();
    orders.flat_map(|order| read(text, *order)).collect()
}

/// Whether `cell` can denote the date or time that `stored` does, apart from an omitted year or omitted seconds.
pub(super) fn can_denote(cell: &str, stored: &str, known: Option<DateOrder>) -> bool {
    orders(known).iter().any(|order| {
        let (cells, stored) = (read(cell, *order), read(stored, *order));
        cells.iter().any(|cell| stored.iter().any(|stored| cell.shows(stored)))
    })
}

impl Moment {
    /// Whether this is `other`, cut or rounded to the parts that this has.
    pub(super) fn shows(&self, other: &Self) -> bool {
        let rounded_ms = if self.unit_ms == 1000 { -500 } else { 0 };
        let is_same_day = match (self.day, other.day) {
            (Some(one), Some(other)) => one.agrees(other),
            (one, other) => one == other,
        };
        is_same_day && (rounded_ms..self.unit_ms).contains(&(other.time_ms - self.time_ms))
    }
}

impl Day {
    /// A spreadsheet adds the present year to a day, and the first day to a month of a year.
    fn agrees(self, other: Self) -> bool {
        let first = |day: Self| day.day.unwrap_or(1);
        self.month == other.month
            && match (self.year, other.year) {
                (Some(one), Some(two)) => {
                    let is_same = one == two || (one.min(two) < 100 && one % 100 == two % 100);
                    is_same && first(self) == first(other)
                }
                _ => self.day == other.day,
            }
    }
}

fn read(text: &str, order: Order) -> Vec<Moment> {
    if text.len() > TEXT_BYTES_MAX {
        return Vec::new();
    }
    let starts = text.char_indices().map(|(at, _)| at);
    let (date, (time_ms, unit_ms)) = starts
        .filter(|at| *at == 0 || text[..*at].ends_with([' ', 'T', '日']))
        .find_map(|at| Some((text[..at].trim_end_matches([' ', 'T']), time(&text[at..])?)))
        .unwrap_or((text, (0, 1)));
    let moment = |day| Moment { day, time_ms, unit_ms };
    if date.is_empty() && !text.is_empty() {
        return vec![moment(None)];
    }
    let days = days(&parts(date).unwrap_or_default(), order).into_iter();
    days.map(Some).map(moment).collect()
}

/// The milliseconds of a time or a duration, and its smallest unit.
fn time(text: &str) -> Option<(i64, i64)> {
    let since_midnight = |time: Time| time.duration_since(Time::midnight()).as_millis() as i64;
    let time_ms = dates::time(text).map(since_midnight).or_else(|| {
        let (hours, rest) = text.split_once(':')?;
        let hours = i64::from(hours.parse::<u16>().ok().filter(|hours| *hours >= 24)?);
        Some(hours * 60 * MINUTE_MS + since_midnight(dates::time(&format!("0:{rest}"))?))
    })?;
    let unit_ms = match text.matches([':', '：']).count() {
        _ if text.contains(['.', ',']) => 1,
        0 | 1 if !text.contains('秒') => MINUTE_MS,
        _ => 1000,
    };
    Some((time_ms, unit_ms))
}

fn parts(text: &str) -> Option<Vec<Part>> {
    let is_separator = |next: char| "-/., 年月日号".contains(next);
    let mut parts = Vec::new();
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator).to_ascii_lowercase();
        if word.is_empty() {
            continue;
        }
        if !word.bytes().all(|byte| byte.is_ascii_digit()) {
            let is_named = |month: &&str| word.len() >= 3 && month.starts_with(&word);
            let index = MONTHS.iter().position(is_named)?;
            parts.push((index as i16 + 1, Some(Role::Month)));
            continue;
        }
        let role = match (word.len(), piece.chars().next_back()) {
            (4, _) | (2, Some('年')) => Some(Role::Year),
            (3.., _) => return None,
            (_, Some('月')) => Some(Role::Month),
            (_, Some('日' | '号')) => Some(Role::Day),
            _ => None,
        };
        parts.push((word.parse().ok()?, role));
    }
    // `1.5` and `2024 3` are numbers.
    let has_month = parts.iter().any(|(_, role)| *role == Some(Role::Month));
    (has_month || text.contains(['-', '/']) || text.matches('.').count() == 2).then_some(parts)
}

fn days(parts: &[Part], order: Order) -> Vec<Day> {
    use Role::{Day as D, Month as M, Year as Y};
    let day_and_month: &[Role] = if order == DMY { &[D, M] } else { &[M, D] };
    let preferred: &[Role] = if parts.len() == 3 { &order } else { day_and_month };
    let others: [&[Role]; 7] = [&YMD, &DMY, &MDY, &[M, D], &[D, M], &[Y, M], &[M, Y]];
    // `Mar-24` has two meanings in any order.
    let is_named = parts.len() == 2 && parts.iter().any(|(_, role)| *role == Some(M));
    match day(parts, preferred) {
        Some(day) if !is_named => vec![day],
        _ => others.into_iter().filter_map(|roles| day(parts, roles)).collect(),
    }
}

/// The valid day whose parts have `roles`.
fn day(parts: &[Part], roles: &[Role]) -> Option<Day> {
    let mut found = Day::default();
    (parts.len() == roles.len()).then_some(())?;
    for (&(number, own), &role) in parts.iter().zip(roles) {
        match role {
            _ if own.is_some_and(|own| own != role) => return None,
            Role::Year => found.year = Some(number),
            Role::Month => found.month = number,
            Role::Day => found.day = Some(number),
        }
    }
    // The year 0 has a 29 February.
    let (year, day) = (found.year.unwrap_or(0), found.day.unwrap_or(1));
    let date = Date::new(year, found.month as i8, day as i8);
    date.is_ok().then_some(found)
}
