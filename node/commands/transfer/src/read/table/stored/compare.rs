//! Tells an edited cell from one that shows the stored value, also after a spreadsheet has saved it in its own way.

use std::borrow::Cow;

use bson::Bson;
use yunbase_base::ejson::to_relaxed;

use super::kinds::{as_double, is_abbreviated, is_padded, number, same_number};
use super::{Column, moment};
use crate::read::table::delimited::is_guarded;
use crate::read::table::record::Cell;
use crate::read::types::Type;
use crate::read::{Decimal, dates, numbers};

/// The significant digits that a spreadsheet keeps.
const KEPT_DIGITS: usize = 15;
/// The digits of a fraction in Excel's General format, which is what it saves as CSV.
const SHOWN_DIGITS: usize = 10;

/// How a cell relates to a stored value, from the closest to the most distant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Likeness {
    /// It is what an export writes.
    Exact,
    /// It is another spelling of the value.
    Same,
    /// It has lost something in a way that is typical of a spreadsheet but not of a person.
    Close,
    /// A spreadsheet makes such a change, but so might a person.
    Reformatted,
    Different,
}

/// The text that an export writes for `value`.
pub(super) fn exported(value: &Bson) -> Cow<'_, str> {
    crate::write::cell_text(value)
}

/// Whether `text` is `value` as only a canonical export writes it.
pub(super) fn is_canonical(text: &str, value: &Bson) -> bool {
    match value {
        Bson::Null => text == "null",
        Bson::String(_) | Bson::Int32(_) | Bson::Int64(_) | Bson::Double(_) | Bson::DateTime(_) | Bson::ObjectId(_) => {
            text != exported(value) && is_json_of(text, value)
        }
        _ => false,
    }
}

fn is_json_of(text: &str, value: &Bson) -> bool {
    text.starts_with(['{', '[', '"'])
        && [to_relaxed, Bson::into_canonical_extjson]
            .into_iter()
            .map(|json| json(value.clone()).to_string())
            .any(|json| json == text)
}

pub(super) fn likeness(cell: Cell<&str>, stored: &Bson, column: &Column) -> Likeness {
    let (text, shown) = (cell.to_text(), exported(stored));
    let is_native = matches!(cell, Cell::Number(_) | Cell::Bool(_) | Cell::Date(_));
    let is_string = matches!(stored, Bson::String(_));
    if *stored == Bson::Null {
        let is_null = text == "null" && (column.is_json || !column.kinds.has_text());
        return if is_null { Likeness::Exact } else { Likeness::Different };
    }
    if text == shown {
        let has_other_type = column.is_sheet && is_native == is_string;
        return if has_other_type { Likeness::Same } else { Likeness::Exact };
    }
    if (column.is_json || !is_string) && is_json_of(&text, stored) {
        return Likeness::Exact;
    }
    match stored {
        _ if has_lost_characters(&text, &shown) => Some(Likeness::Reformatted),
        Bson::String(stored) => of_text(cell, &text, stored).or_else(|| {
            // A text cell of a workbook is never converted, but a time cell is read as text too.
            let is_time = text.as_bytes().get(2) == Some(&b':') && text.matches(':').count() == 2;
            (is_native || is_time || !column.is_sheet)
                .then(|| of_converted_text(cell, text.trim(), stored.trim(), column))?
        }),
        Bson::Boolean(_) => text.eq_ignore_ascii_case(&shown).then_some(Likeness::Same),
        Bson::DateTime(stored) => of_date(cell, &text, *stored, column),
        _ => of_number(cell, &text, stored, column),
    }
    .unwrap_or(Likeness::Different)
}

fn of_text(cell: Cell<&str>, text: &str, stored: &str) -> Option<Likeness> {
    let unguarded = if is_guarded(text) { &text[1..] } else { text };
    if unguarded == stored {
        return Some(Likeness::Same);
    }
    let is_close = |text: &str| {
        let lines = |text: &str| text.replace("\r\n", "\n").replace('\r', "\n");
        lines(text) == lines(stored)
            || text == lines(&stored.replace("\n\r", "\n"))
            || text == stored.replace('\n', "\r\n")
    };
    let was_not_guarded = matches!(cell, Cell::Guarded(_)) && stored.strip_prefix('\'') == Some(text);
    if is_close(text) || is_close(unguarded) || was_not_guarded {
        return Some(Likeness::Close);
    }
    // LibreOffice drops some control characters, such as tabs in a cell of several lines.
    let visible = |text: &str| text.replace(|next: char| next.is_control() && next != '\n', "");
    (text.len() < stored.len() && visible(text) == visible(stored)).then_some(Likeness::Reformatted)
}

/// Compares text with what a spreadsheet saves after taking it for a number, a boolean or a date.
fn of_converted_text(cell: Cell<&str>, text: &str, stored: &str, column: &Column) -> Option<Likeness> {
    if matches!(text, "TRUE" | "FALSE") || matches!(cell, Cell::Bool(_)) {
        return text.eq_ignore_ascii_case(stored).then_some(Likeness::Reformatted);
    }
    let is_typed_by_hand = is_padded(text) || text.starts_with('+');
    for new in quantities(text).filter(|_| !is_typed_by_hand) {
        for old in quantities(stored) {
            let is_short = significant_digits(text) <= KEPT_DIGITS || matches!(cell, Cell::Number(_));
            match rounding(text, new, old).filter(|_| is_short) {
                Some(_) if is_abbreviated(text) => return Some(Likeness::Close),
                Some(_) => return Some(Likeness::Reformatted),
                None => {}
            }
        }
    }
    moment::can_denote(text, stored, column.style.order).then_some(Likeness::Reformatted)
}

/// The numbers that a spreadsheet may take `text` for.
pub(super) fn quantities(text: &str) -> impl Iterator<Item = f64> {
    let negative = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let (sign, text) = negative.map_or(("", text), |rest| ("-", rest));
    let (text, scale) = text.strip_suffix('%').map_or((text, ""), |rest| (rest, "e-2"));
    [Decimal::Point, Decimal::Comma].into_iter().filter_map(move |mark| {
        let text = numbers::cleaned(text);
        let number = numbers::normalized(&text, mark)?;
        // LibreOffice reads a code such as `12E345` as the largest number.
        Some(format!("{sign}{number}{scale}").parse::<f64>().ok()?.min(f64::MAX))
    })
}

fn of_number(cell: Cell<&str>, text: &str, stored: &Bson, column: &Column) -> Option<Likeness> {
    let old = as_double(stored)?;
    let new = match cell {
        Cell::Number(number) => Bson::Double(number),
        _ => number(text, &column.style).ok()?,
    };
    if same_number(&new, stored) {
        return Some(Likeness::Same);
    }
    match new {
        Bson::Double(new) => rounding(text, new, old),
        // A long integer that ends in zeros may well have been typed.
        Bson::Int64(new) if new.unsigned_abs() >= 10_u64.pow(KEPT_DIGITS as u32) => {
            let is_rounded = significant_digits(text) <= KEPT_DIGITS && rounding(text, new as f64, old).is_some();
            is_rounded.then_some(Likeness::Reformatted)
        }
        _ => rounding(text, as_double(&new)?, old),
    }
}

/// Whether a spreadsheet saves `old` as `new`, which is written `text`.
fn rounding(text: &str, new: f64, old: f64) -> Option<Likeness> {
    if !old.is_finite() {
        return None;
    }
    let scientific = format!("{old:e}");
    let exponent: i32 = scientific.split_once('e')?.1.parse().ok()?;
    // One unit of the last digit allows for both rounding and truncation.
    let agrees = |digits: usize| {
        let has_more = significant_digits(&scientific) > digits;
        let unit = 10_f64.powi(exponent + 1 - digits as i32);
        has_more && significant_digits(text) <= digits && (new - old).abs() <= unit * 1.2
    };
    // Excel abbreviates to six digits and omits trailing zeros; the Scientific format has three.
    let is_scientific = text.contains("E+") || text.contains("E-");
    let written = text.bytes().take_while(|byte| *byte != b'E').filter(u8::is_ascii_digit).count();
    if new == old || agrees(KEPT_DIGITS) || (is_scientific && agrees(written.max(3))) {
        return Some(Likeness::Close);
    }
    let shown = SHOWN_DIGITS.saturating_add_signed(exponent.min(0) as isize);
    (old.fract() != 0.0 && shown > 0 && agrees(shown)).then_some(Likeness::Reformatted)
}

fn significant_digits(number: &str) -> usize {
    let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    digits.trim_matches('0').len()
}

fn of_date(cell: Cell<&str>, text: &str, stored: bson::DateTime, column: &Column) -> Option<Likeness> {
    let new = column.style.parse(text, Type::Date).ok()?;
    let (new, old) = (new.as_datetime()?.timestamp_millis(), stored.timestamp_millis());
    let is_cut_to = |unit_ms: i64| new % unit_ms == 0 && (-500..unit_ms).contains(&old.saturating_sub(new));
    match cell {
        _ if new == old => Some(Likeness::Same),
        // An exported date that is still in its own form has not been converted.
        _ if text.ends_with('Z') => None,
        // The format of a date cell hides the milliseconds, and LibreOffice can show 08:00:00 as 07:59:59.
        Cell::Text(_) if old.saturating_sub(new) == 1000 => Some(Likeness::Reformatted),
        _ if is_cut_to(1000) => Some(Likeness::Close),
        Cell::Text(_) if is_cut_to(60_000) => Some(Likeness::Reformatted),
        _ => None,
    }
}

/// Whether `text` has no offset and may be `stored` in another time zone than that of the column.
pub(super) fn is_in_other_zone(text: &str, stored: bson::DateTime, column: &Column) -> bool {
    /// Offsets are multiples of 15 minutes.
    const STEP_MS: i64 = 900_000;
    const STEPS_PER_DAY: i64 = 96;
    let Ok(Bson::DateTime(new)) = column.style.parse(text, Type::Date) else {
        return false;
    };
    let new = new.timestamp_millis();
    // A spreadsheet may also have dropped the seconds, or rounded the milliseconds.
    let lost_ms = if new % 60_000 == 0 { 59_999 } else { 1000 };
    let shift = (new + lost_ms).saturating_sub(stored.timestamp_millis());
    (1..STEPS_PER_DAY).contains(&shift.div_euclid(STEP_MS).abs())
        && shift.rem_euclid(STEP_MS) <= lost_ms + 500
        && dates::parse(text.trim()).is_some_and(|written| written.offset.is_none())
}

/// Whether `text` is `stored` in an encoding that has `?` for some of its characters.
fn has_lost_characters(text: &str, stored: &str) -> bool {
    if text.matches('?').count() <= stored.matches('?').count() {
        return false;
    }
    let mut rest = text.chars().filter(|next| *next != '?').peekable();
    let mut has_lost = false;
    for next in stored.chars().filter(|next| *next != '?') {
        if rest.next_if_eq(&next).is_none() {
            if next.is_ascii() {
                return false;
            }
            has_lost = true;
        }
    }
    has_lost && rest.next().is_none()
}
