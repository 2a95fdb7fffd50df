//! Rewrites a cron expression into a form that croner reads with the meaning that it has in yunbase.
//!
//! Expressions are stored as their owners wrote them, and a timer whose expression cannot be read stops. So yunbase
//! fixes their meaning here, where it differs from croner's:
//!
//! * A step from a single value runs to the field's maximum, which is 7 for the day of the week: `1/2` includes Sunday.
//! * `*/N` counts years from year 1.
//! * A name stands for its number in any field, and `SUN` at the end of a range is 7.
//! * Empty list entries, a bare `L` as the day of the week, text after the `W` of `15W`, and text between a day of the
//!   week and its final `L` are ignored.

const DAY: usize = 3;
const WEEKDAY: usize = 5;
const YEAR: usize = 6;
const MAXIMA: [i32; 7] = [59, 59, 23, 31, 12, 7, croner::YEAR_UPPER_LIMIT];

const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];

/// The expression for croner. What is invalid stays so, for croner to report.
pub(super) fn for_croner(fields: [&str; 7]) -> String {
    let mut rewritten: [String; 7] = std::array::from_fn(|field| rewrite_field(field, fields[field]));
    // A match of either day field is sufficient, so one without entries leaves the choice to the other.
    for (empty, other) in [(DAY, WEEKDAY), (WEEKDAY, DAY)] {
        let other_chooses = !matches!(rewritten[other].as_str(), "" | "*" | "?") && !fields[WEEKDAY].starts_with('+');
        if rewritten[empty].is_empty() && other_chooses {
            rewritten[empty].push('*');
        }
    }
    for (rewritten, original) in rewritten.iter_mut().zip(fields) {
        if rewritten.is_empty() {
            rewritten.push_str(original);
        }
    }
    rewritten.join(" ")
}

fn rewrite_field(field: usize, text: &str) -> String {
    let mut text = text.to_ascii_uppercase().replace("-SUN", "-7");
    for (number, name) in (0_u8..).zip(WEEKDAYS).chain((1_u8..).zip(MONTHS)) {
        text = text.replace(name, &number.to_string());
    }
    // A leading `+` requires both day fields to match.
    let (prefix, list) = text.strip_prefix('+').map_or(("", text.as_str()), |list| ("+", list));
    let is_ignored = |entry: &str| entry.is_empty() || (field == WEEKDAY && entry == "L");
    let entries = list.split(',').filter(|entry| !is_ignored(entry));
    let entries: Vec<String> = entries.map(|entry| rewrite_entry(field, entry)).collect();
    format!("{prefix}{}", entries.join(","))
}

fn rewrite_entry(field: usize, entry: &str) -> String {
    let is_number = |text: &str| text.parse::<u16>().is_ok();
    let entry = if field == DAY
        && let Some((day, _)) = entry.split_once('W')
        && is_number(day)
        && !entry.contains(['/', '-'])
    {
        format!("{day}W")
    } else if entry.ends_with('L')
        && let Some((days, _)) = entry.split_once(['#', 'L'])
        && field == WEEKDAY
    {
        format!("{days}#L")
    } else {
        entry.to_owned()
    };
    match entry.split_once('/') {
        Some(("*", step)) if field == YEAR => format!("1-{}/{step}", MAXIMA[YEAR]),
        Some((start, step)) if is_number(start) => format!("{start}-{}/{step}", MAXIMA[field]),
        _ => entry,
    }
}
