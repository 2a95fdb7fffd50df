//! Parses dates and times as spreadsheets and people write them.

use std::str::FromStr;

use clap::ValueEnum;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use serde::Deserialize;

use super::Options;
use super::numbers::split_digits;

pub(super) const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
pub(super) const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// The order of day and month in a date that ends with the year.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DateOrder {
    /// Day first: 31/01/2024
    Dmy,
    /// Month first: 01/31/2024
    Mdy,
}

/// A time zone, written as an IANA name or as an offset.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "String")]
pub struct Zone(TimeZone);

impl FromStr for Zone {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut scanner = Scanner(text);
        let fixed = scanner.offset().filter(|_| scanner.0.is_empty());
        let zone = fixed.map(TimeZone::fixed);
        let zone = zone.or_else(|| TimeZone::get(text).ok());
        zone.map(Self).ok_or_else(|| {
            format!("{text:?} is not a time zone; use a name such as Asia/Shanghai or an offset such as +08:00")
        })
    }
}

impl Zone {
    /// The zone of `--timezone`, or that of the machine.
    pub(super) fn of(options: &Options) -> Self {
        let system = || Self(TimeZone::try_system().unwrap_or(TimeZone::UTC));
        let zone = options.timezone.as_ref().or(options.local_timezone.as_ref());
        zone.cloned().unwrap_or_else(system)
    }

    pub(super) fn name(&self) -> String {
        match self.0.iana_name() {
            Some(name) => name.to_owned(),
            None => self.0.to_offset(jiff::Timestamp::now()).to_string(),
        }
    }

    /// The instant of a local time; `None` if a change of the clocks skips or repeats it. Midnight stands for the start of
    /// the day, which always exists.
    pub(super) fn instant(&self, local: DateTime) -> Option<bson::DateTime> {
        match self.0.to_ambiguous_timestamp(local).offset() {
            AmbiguousOffset::Unambiguous { offset } => Some(instant(local, offset)),
            AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => {
                (local.time() == Time::midnight()).then(|| instant(local, before))
            }
        }
    }
}

pub(super) fn instant(local: DateTime, offset: Offset) -> bson::DateTime {
    let nanoseconds = local.duration_since(EPOCH).as_nanos();
    let milliseconds = nanoseconds.div_euclid(1_000_000) as i64;
    bson::DateTime::from_millis(milliseconds - i64::from(offset.seconds()) * 1000)
}

/// The possible meanings of a date. At least one of the two days is valid.
#[derive(Debug, Clone, Copy)]
pub(super) struct Written {
    pub(super) day_first: Option<Date>,
    pub(super) month_first: Option<Date>,
    pub(super) time: Time,
    pub(super) offset: Option<Offset>,
}

/// Parses all of `text` as a date with a four-digit year, an optional time and an optional offset.
pub(super) fn parse(text: &str) -> Option<Written> {
    let mut scanner = Scanner(text);
    let (day_first, month_first) = scanner.date()?;
    day_first.or(month_first)?;
    let (mut time, mut offset) = (Time::midnight(), None);
    if !scanner.0.is_empty() {
        scanner.skip(&["T", ","]);
        time = scanner.time()?;
    }
    if !scanner.0.is_empty() {
        offset = Some(scanner.offset()?);
    }
    scanner.0.is_empty().then_some(Written { day_first, month_first, time, offset })
}

/// Parses all of `text` as a time of day.
pub(super) fn time(text: &str) -> Option<Time> {
    let mut scanner = Scanner(text);
    scanner.time().filter(|_| scanner.0.is_empty())
}

/// The text that remains to be parsed.
struct Scanner<'a>(&'a str);

impl<'a> Scanner<'a> {
    /// Consumes the first of `words` that comes next, in any letter case.
    fn eat(&mut self, words: &[&str]) -> bool {
        let rest = words.iter().find_map(|word| {
            let (start, rest) = self.0.split_at_checked(word.len())?;
            start.eq_ignore_ascii_case(word).then_some(rest)
        });
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    /// Like `eat`, and also consumes the surrounding spaces.
    fn skip(&mut self, words: &[&str]) -> bool {
        self.0 = self.0.trim_start();
        let found = self.eat(words);
        self.0 = self.0.trim_start();
        found
    }

    fn digits(&mut self) -> &'a str {
        let digits;
        (digits, self.0) = split_digits(self.0);
        digits
    }

    /// A number of one or two digits.
    fn small(&mut self) -> Option<i8> {
        small(self.digits())
    }

    fn year(&mut self) -> Option<i16> {
        let digits = self.digits();
        digits.parse().ok().filter(|_| digits.len() == 4)
    }

    fn month_name(&mut self) -> Option<i8> {
        let mut months = MONTHS.iter().zip(1..);
        let (_, number) = months.find(|(name, _)| self.eat(&[name, &name[..3]]))?;
        Some(number)
    }

    /// The date read with the day first and with the month first.
    fn date(&mut self) -> Option<(Option<Date>, Option<Date>)> {
        const SEPARATORS: &[&str] = &["-", "/", "."];
        let first = self.digits();
        let (year, month, day) = match first.len() {
            8 => (first[..4].parse().ok()?, small(&first[4..6])?, small(&first[6..])?),
            4 => {
                self.skip(&["-", "/", ".", "年"]).then_some(())?;
                let month = self.small()?;
                self.skip(&["-", "/", ".", "月"]).then_some(())?;
                let day = self.small()?;
                self.skip(&["日", "号", "號"]);
                (first.parse().ok()?, month, day)
            }
            0 => {
                let month = self.month_name()?;
                self.skip(SEPARATORS);
                let day = self.small()?;
                self.skip(&[",", "-"]);
                (self.year()?, month, day)
            }
            _ => {
                let first = small(first)?;
                let is_separated = self.skip(SEPARATORS);
                if let Some(month) = self.month_name() {
                    self.skip(&[",", "-", "/", "."]);
                    (self.year()?, month, first)
                } else {
                    let second = self.small()?;
                    (is_separated && self.eat(SEPARATORS)).then_some(())?;
                    let year = self.year()?;
                    let date = |month, day| Date::new(year, month, day).ok();
                    return Some((date(second, first), date(first, second)));
                }
            }
        };
        let date = Date::new(year, month, day).ok();
        Some((date, date))
    }

    /// Consumes a word for a half of the day, and returns whether it is the second half.
    fn half_of_day(&mut self) -> Option<bool> {
        let is_second = self.skip(&["pm", "下午"]);
        (is_second || self.skip(&["am", "上午"])).then_some(is_second)
    }

    fn time(&mut self) -> Option<Time> {
        let half = self.half_of_day();
        let mut hour = self.small()?;
        let (mut minute, mut second, mut nanosecond) = (0, 0, 0);
        if self.eat(&["时", "時", "点", "點"]) {
            for (part, unit) in [(&mut minute, "分"), (&mut second, "秒")] {
                if self.0.starts_with(|next: char| next.is_ascii_digit()) {
                    *part = self.small()?;
                    self.eat(&[unit]);
                }
            }
        } else {
            self.eat(&[":", "："]).then_some(())?;
            minute = self.small()?;
            if self.eat(&[":", "："]) {
                second = self.small()?;
                if self.eat(&[".", ","]) {
                    let digits = self.digits();
                    let digits = &digits[..digits.len().min(9)];
                    nanosecond = digits.parse::<i32>().ok()? * 10_i32.pow(9 - digits.len() as u32);
                }
            }
        }
        match (half.or_else(|| self.half_of_day()), hour) {
            (Some(true), 1..=11) => hour += 12,
            (Some(false), 12) => hour = 0,
            (Some(true), 0) | (Some(false), 13..) => return None,
            _ => {}
        }
        if second == 60 {
            // A leap second.
            (second, nanosecond) = (59, 999_999_999);
        }
        Time::new(hour, minute, second, nanosecond).ok()
    }

    fn offset(&mut self) -> Option<Offset> {
        if self.skip(&["Z", "UTC", "GMT"]) && self.0.is_empty() {
            return Some(Offset::UTC);
        }
        let sign = if self.0.starts_with('-') { -1 } else { 1 };
        self.eat(&["+", "-"]).then_some(())?;
        let digits = self.digits();
        let (hours, minutes) = match digits.len() {
            4 => (small(&digits[..2])?, small(&digits[2..])?),
            _ if self.eat(&[":"]) => (small(digits)?, self.small()?),
            _ => (small(digits)?, 0),
        };
        let seconds = i32::from(hours) * 3600 + i32::from(minutes) * 60;
        Offset::from_seconds(sign * seconds).ok().filter(|_| minutes < 60)
    }
}

fn small(digits: &str) -> Option<i8> {
    digits.parse().ok().filter(|_| digits.len() <= 2)
}
