//! Splits a phone number into its calling code and its national number.
//!
//! Outside China, any plausible length is accepted, because a table that is out of date must not lock a user out.

/// The calling code of a number that has none, as in the SDKs.
const CHINA: &str = "86";
/// Digits of an international number, including its calling code.
const DIGITS: std::ops::RangeInclusive<usize> = 7..=15;
const CALLING_CODE_DIGITS: std::ops::RangeInclusive<usize> = 1..=3;
const SEPARATORS: [char; 5] = [' ', '-', '.', '(', ')'];

pub(super) fn split(text: &str) -> Option<(String, String)> {
    let compact = text.replace(SEPARATORS, "");
    // js-sdk puts +86 before whatever it does not recognize, up to twice.
    let rest = compact.trim_start_matches("+86");
    let international = rest.strip_prefix('+');
    if !international.unwrap_or(rest).bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    if let Some(number) = chinese_mobile(rest) {
        return Some((CHINA.to_owned(), number.to_owned()));
    }
    let digits = international.or(rest.strip_prefix("00"))?;
    if digits.starts_with('0') || digits.starts_with(CHINA) {
        return None;
    }
    // The position of the space comes second, because js-sdk inserts one after two digits.
    let country = assigned_code(digits).or_else(|| typed_code(text))?;
    let number = national_number(country, digits.strip_prefix(country)?);
    DIGITS.contains(&(country.len() + number.len())).then(|| (country.to_owned(), number))
}

fn chinese_mobile(digits: &str) -> Option<&str> {
    let digits = digits.trim_start_matches('0');
    let number = digits.strip_prefix(CHINA).unwrap_or(digits).trim_start_matches('0');
    (number.len() == 11 && number.starts_with('1')).then_some(number)
}

fn assigned_code(digits: &str) -> Option<&str> {
    let is_assigned = |code| !phonelib::countries_by_calling_code(code).is_empty();
    let mut prefixes = CALLING_CODE_DIGITS.filter_map(|length| digits.get(..length));
    prefixes.find(|prefix| prefix.parse().is_ok_and(is_assigned))
}

fn typed_code(text: &str) -> Option<&str> {
    let (code, _) = text.rsplit_once('+')?.1.split_once(SEPARATORS)?;
    CALLING_CODE_DIGITS.contains(&code.len()).then_some(code)
}

/// Removes leading zeros, except one that is part of the number, as in Italy.
fn national_number(country: &str, typed: &str) -> String {
    let number = typed.trim_start_matches('0');
    match number != typed && is_canonical(&format!("+{country}0{number}")) {
        true => format!("0{number}"),
        false => number.to_owned(),
    }
}

/// Whether `text` is a valid number exactly as it is written.
fn is_canonical(text: &str) -> bool {
    phonelib::normalize_phone_number(text).is_some_and(|canonical| canonical == text)
}

/// Release 0.3 removed the zeros after the space, wherever that was. So it could keep a trunk zero, or drop a significant one.
pub(super) fn legacy_spelling(country: &str, number: &str) -> Option<String> {
    let other = match number.strip_prefix('0') {
        Some(rest) => format!("+{country}{rest}"),
        None => format!("+{country}0{number}"),
    };
    (country != CHINA && !is_canonical(&other)).then_some(other)
}
