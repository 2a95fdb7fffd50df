//! Tables for people: aligned by display width, with readable dates and sizes.

use comfy_table::Table;
use comfy_table::presets::NOTHING;
use console::{style, truncate_str};
use indicatif::HumanBytes;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Map, Value};

/// The widest cell in a table of rows, in terminal columns. Longer values are cut; JSON shows them whole.
const CELL_WIDTH_MAX: usize = 48;
const COLUMNS_MAX: usize = 12;

/// What the rows are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// Users' documents. Field names have no meaning, and only real dates are reformatted.
    Data,
    /// What a command says about functions, files, collections and the like.
    Descriptions,
}

/// One row for each value, below the names of their members.
pub(super) fn rows(values: &[Value], content: Content) -> String {
    let mut columns: Vec<&str> = Vec::new();
    let mut has_more = false;
    for name in values.iter().filter_map(Value::as_object).flat_map(Map::keys) {
        if columns.contains(&name.as_str()) {
            continue;
        }
        match columns.len() < COLUMNS_MAX {
            true => columns.push(name),
            false => has_more = true,
        }
    }
    if columns.is_empty() {
        return "(nothing)".to_owned();
    }
    let zone = TimeZone::system();
    let cut = |text: String| truncate_str(&text, CELL_WIDTH_MAX, "…").into_owned();
    let header = columns.iter().map(|name| cut(one_line(name))).collect();
    let body = values.iter().map(|row| {
        let text = |name: &&str| row.get(name).map(|value| cut(cell(name, value, content, &zone)));
        columns.iter().map(|name| text(name).unwrap_or_default()).collect()
    });
    let text = aligned(std::iter::once(header).chain(body));
    let (header, body) = text.split_once('\n').unwrap_or((&text, ""));
    let more = if has_more { "\n(more fields are not shown; use -o json)" } else { "" };
    format!("{}\n{body}{more}", style(header).bold())
}

/// One line for each member, with its whole value.
pub(super) fn members(members: &Map<String, Value>) -> String {
    let zone = TimeZone::system();
    let line = |(name, value): (&String, &Value)| {
        let label = format!("{:<16}", one_line(name).replace('_', " "));
        format!("{} {}", style(label).bold(), cell(name, value, Content::Descriptions, &zone))
    };
    members.iter().map(line).collect::<Vec<_>>().join("\n")
}

fn aligned(rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(NOTHING).add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table.trim_fmt()
}

fn cell(name: &str, value: &Value, content: Content, zone: &TimeZone) -> String {
    let local = |date: &Value| {
        let instant: Timestamp = date.as_str()?.parse().ok()?;
        Some(instant.to_zoned_datetime(zone.clone()).strftime("%F %T %Z").to_string())
    };
    let readable = match value {
        Value::Object(members) if members.len() == 1 && members.contains_key("$date") => local(&value["$date"]),
        _ if content == Content::Data => None,
        Value::Null => Some("-".to_owned()),
        Value::String(text) if text.ends_with('Z') && !matches!(name, "name" | "path") => local(value),
        Value::Number(number) if is_size(name) => number.as_u64().map(|bytes| HumanBytes(bytes).to_string()),
        Value::Array(items) if items.is_empty() => Some("-".to_owned()),
        Value::Array(items) => {
            let names = items.iter().map(|item| item.get("name").unwrap_or(item).as_str());
            let is_brief = name == "indexes" || items.iter().all(Value::is_string);
            names.collect::<Option<Vec<_>>>().filter(|_| is_brief).map(|names| names.join(", "))
        }
        _ => None,
    };
    match (readable, value) {
        (Some(text), _) => one_line(&text),
        (None, Value::String(text)) => one_line(text),
        (None, other) => one_line(&other.to_string()),
    }
}

fn is_size(name: &str) -> bool {
    name.ends_with("bytes") || matches!(name, "size" | "sizeEstimate" | "indexSizeEstimate")
}

/// Control characters would break the layout, or act on the terminal.
fn one_line(text: &str) -> String {
    super::escaped(&text.replace(char::is_control, " ")).into_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn chinese_text_takes_two_columns() {
        let values = [json!({"名称": "龙井茶", "n": 1}), json!({"名称": "tea\u{1b}", "n": 2})];
        let text = rows(&values, Content::Data);
        assert_eq!(console::strip_ansi_codes(&text), "名称    n\n龙井茶  1\ntea     2");
    }

    #[test]
    fn only_descriptions_are_interpreted() {
        let zone = TimeZone::get("Asia/Shanghai").unwrap();
        let date = "2024-03-05T06:30:00Z";
        for (name, value, data, description) in [
            ("at", json!({"$date": date}), "2024-03-05 14:30:00 CST", "2024-03-05 14:30:00 CST"),
            ("at", json!(date), date, "2024-03-05 14:30:00 CST"),
            ("bytes", json!(1536), "1536", "1.50 KiB"),
            ("next_run", json!(null), "null", "-"),
            ("paths", json!(["/a", "/b"]), r#"["/a","/b"]"#, "/a, /b"),
            ("indexes", json!([{"name": "a_1"}]), r#"[{"name":"a_1"}]"#, "a_1"),
        ] {
            assert_eq!(cell(name, &value, Content::Data, &zone), data);
            assert_eq!(cell(name, &value, Content::Descriptions, &zone), description);
        }
    }
}
