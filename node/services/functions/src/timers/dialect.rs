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
//!
//! It also refuses the other forms that croner reads, so that every release accepts the same expressions.

const DAY: usize = 3;
const WEEKDAY: usize = 5;
const YEAR: usize = 6;
const MAXIMA: [i32; 7] = [59, 59, 23, 31, 12, 7, croner::YEAR_UPPER_LIMIT];

const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];

/// The expression for croner, or why it is refused. Other faults stay, for croner to report.
pub(super) fn for_croner(fields: [&str; 7]) -> Result<String, String> {
    let mut rewritten: [String; 7] = Default::default();
    for (field, text) in fields.into_iter().enumerate() {
        rewritten[field] = rewrite_field(field, text)?;
    }
    let chooses = |other: &str| !matches!(other, "" | "*" | "?") && !fields[WEEKDAY].starts_with('+');
    if !chooses(&rewritten[DAY]) && rewritten[WEEKDAY].split(',').all(is_last_day_7) {
        return Err("write the last Sunday of the month as `0L`".to_owned());
    }
    // A match of either day field is sufficient, so one without entries leaves the choice to the other.
    for (empty, other) in [(DAY, WEEKDAY), (WEEKDAY, DAY)] {
        if rewritten[empty].is_empty() && chooses(&rewritten[other]) {
            rewritten[empty].push('*');
        }
    }
    for (rewritten, original) in rewritten.iter_mut().zip(fields) {
        if rewritten.is_empty() {
            rewritten.push_str(original);
        }
    }
    Ok(rewritten.join(" "))
}

/// Whether a rewritten day of the week is only `7L`, which is refused.
fn is_last_day_7(entry: &str) -> bool {
    let first = entry.split(['#', '-']).next().unwrap_or_default();
    entry.ends_with('L') && first.parse() == Ok(7_u16)
}

fn rewrite_field(field: usize, text: &str) -> Result<String, String> {
    let mut text = text.to_ascii_uppercase().replace("-SUN", "-7");
    for (number, name) in (0_u8..).zip(WEEKDAYS).chain((1_u8..).zip(MONTHS)) {
        text = text.replace(name, &number.to_string());
    }
    // A leading `+` requires both day fields to match.
    let (prefix, list) = text.strip_prefix('+').map_or(("", text.as_str()), |list| ("+", list));
    if let Some(entry) = list.split(',').find(|entry| !is_supported(field, entry, list)) {
        return Err(format!(
            "`{entry}` is not supported in `{list}`; use `*` alone, or a list of numbers, ranges and steps"
        ));
    }
    let is_ignored = |entry: &str| entry.is_empty() || (field == WEEKDAY && entry == "L");
    let entries = list.split(',').filter(|entry| !is_ignored(entry));
    let entries: Vec<String> = entries.map(|entry| rewrite_entry(field, entry)).collect();
    Ok(format!("{prefix}{}", entries.join(",")))
}

fn is_supported(field: usize, entry: &str, list: &str) -> bool {
    let letters = match field {
        DAY => "?LW",
        WEEKDAY => "?L#",
        _ => "",
    };
    // In a step or a range, `L` must follow a `#`, and the `/` or `-` must precede that.
    let (days, mark) =
        (entry.split('#').next().unwrap_or_default(), ['/', '-'].into_iter().find(|mark| entry.contains(*mark)));
    let is_misplaced =
        (days.contains('L') && (mark.is_some() || days != entry)) || mark.is_some_and(|mark| !days.contains(mark));
    entry.chars().all(|one| one.is_ascii_digit() || "*/-".contains(one) || letters.contains(one))
        && (entry == list || !matches!(entry, "*" | "?" | "LW"))
        && !is_misplaced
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_other_forms_of_croner_are_refused() {
        let accepts = |days: &str| {
            let (day, weekday) = days.split_once(' ').unwrap();
            for_croner(["0", "0", "0", day, "*", weekday, "*"]).is_ok()
        };
        for days in ["LW ?", "L,15W *", "? 0L", "? SUNL", "? 5L,7L", "15 7L", "? 1-5#L", "? */2#L", "? 5LL", "1 +*"] {
            assert!(accepts(days), "{days}");
        }
        for days in
            ["? 7L", "* 7#L", "1 +7L", "LW,1 ?", "*,1 ?", "1 ?,", "? 1-5L", "? */2L", "? 5L#L", "? 5#-L", "1WX ?"]
        {
            assert!(!accepts(days), "{days}");
        }
        assert!(for_croner(["*,5", "0", "0", "*", "*", "*", "*"]).is_err());
    }
}
