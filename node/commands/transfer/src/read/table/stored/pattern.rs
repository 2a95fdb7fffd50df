//! The way in which the texts of a field write a date or a time, such as `2026-03-05`, and how a cell is written that way.

use super::moment::{self, MINUTE_MS, Moment};
use crate::read::numbers::split_digits;
use crate::read::{DateOrder, dates};

/// How many digits a number has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Width {
    /// As in `03`.
    Padded,
    /// As in `3`.
    Bare,
    /// As in `12`, which can be either.
    Two,
    /// As in a year, or in milliseconds.
    Fixed(usize),
}

/// The numbers of a date or a time, and what surrounds them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pattern {
    prefix: String,
    /// Each number with the text that follows it.
    numbers: Vec<(Width, String)>,
}

/// How a cell relates to the pattern of its field.
pub(super) enum Fit {
    /// It has the pattern, or is neither a date, a time nor a number.
    AsTyped,
    /// This is the same date or time in the pattern.
    Respelled(String),
    /// The pattern cannot hold it, or it has several meanings.
    Misfit,
}

impl Pattern {
    /// `None` unless `text` is a date or a time.
    pub(super) fn of(text: &str) -> Option<Self> {
        if moment::readings(text, None).is_empty() && dates::parse(text).is_none() {
            return None;
        }
        let until_digit = |text: &str| {
            let found = text.find(|next: char| next.is_ascii_digit());
            text[..found.unwrap_or(text.len())].to_owned()
        };
        let prefix = until_digit(text);
        let (mut rest, mut numbers) = (&text[prefix.len()..], Vec::new());
        while !rest.is_empty() {
            let (digits, after) = split_digits(rest);
            let width = match digits.as_bytes() {
                [_] => Width::Bare,
                [b'0', _] => Width::Padded,
                [_, _] => Width::Two,
                longer => Width::Fixed(longer.len()),
            };
            let literal = until_digit(after);
            rest = &after[literal.len()..];
            numbers.push((width, literal));
        }
        Some(Self { prefix, numbers })
    }

    /// The pattern that the texts of both have, if there is one.
    pub(super) fn joined(&self, other: &Self) -> Option<Self> {
        (self.prefix == other.prefix && self.numbers.len() == other.numbers.len()).then_some(())?;
        let pairs = self.numbers.iter().zip(&other.numbers);
        let numbers = pairs.map(|((one, literal), (two, other))| {
            let width = match (*one, *two) {
                (Width::Two, known @ (Width::Padded | Width::Bare))
                | (known @ (Width::Padded | Width::Bare), Width::Two) => known,
                (one, two) => (one == two).then_some(one)?,
            };
            (literal == other).then(|| (width, literal.clone()))
        });
        Some(Self { prefix: self.prefix.clone(), numbers: numbers.collect::<Option<_>>()? })
    }

    pub(super) fn fit(&self, text: &str, order: Option<DateOrder>) -> Fit {
        let Some(own) = Self::of(text) else {
            // A date cell that has lost its format shows a number.
            let is_number = text.parse().is_ok_and(f64::is_finite);
            return if is_number { Fit::Misfit } else { Fit::AsTyped };
        };
        let readings = moment::readings(text, order);
        let is_clear = readings.windows(2).all(|pair| pair[0] == pair[1]) && !own.is_ratio();
        let only = readings.first().filter(|_| is_clear);
        match only.and_then(|moment| self.write(moment)) {
            Some(written) if written != text => Fit::Respelled(written),
            None if self.joined(&own).is_none() => Fit::Misfit,
            _ => Fit::AsTyped,
        }
    }

    /// Whether it is like `16:9`.
    fn is_ratio(&self) -> bool {
        self.numbers.windows(2).any(|pair| pair[0].1 == ":" && pair[1].0 == Width::Bare)
    }

    /// `moment` in this pattern, if the pattern starts with a year or an hour, and holds all of it.
    pub(super) fn write(&self, moment: &Moment) -> Option<String> {
        let is_word = |next: char| next == '午' || (next.is_ascii_alphabetic() && next != 'T');
        let has_word = self.numbers.iter().any(|(_, literal)| literal.contains(is_word));
        (self.prefix.is_empty() && !has_word && !self.is_ratio()).then_some(())?;
        let mut values = match (self.numbers.first()?, moment.day) {
            ((Width::Fixed(4), _), Some(day)) => {
                let year = day.year.filter(|year| *year >= 1000);
                [year, Some(day.month), day.day].map(|part| part.map(i64::from)).to_vec()
            }
            ((_, literal), None) if literal == ":" => Vec::new(),
            _ => return None,
        };
        let (date_parts, ms) = (values.len(), moment.time_ms);
        let minutes = ms / MINUTE_MS;
        values.extend([minutes / 60, minutes % 60, ms / 1000 % 60, ms % 1000].map(Some));
        // A month of `12` does not show whether it is padded, but a day of `5` does.
        let mut date = self.numbers.iter().take(date_parts);
        let is_date_bare = date.any(|(width, _)| *width == Width::Bare);
        let mut text = String::new();
        for (index, (width, literal)) in self.numbers.iter().enumerate() {
            let digits = match width {
                Width::Fixed(digits) => *digits,
                Width::Bare => 1,
                Width::Two if index < date_parts && is_date_bare => 1,
                Width::Two | Width::Padded => 2,
            };
            let value = (*values.get(index)?)?;
            text.push_str(&format!("{value:0digits$}{literal}"));
        }
        let is_same = |read: &Moment| read.time_ms == ms && read.shows(moment);
        moment::readings(&text, None).iter().any(is_same).then_some(text)
    }
}
