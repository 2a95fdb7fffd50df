//! The text form of cases: Extended JSON in which names need no quotes and surplus commas are ignored.

use bson::{Bson, Document};

pub(super) fn parse(text: &str) -> Document {
    let fail = |error: &dyn std::fmt::Display| -> ! { panic!("cannot parse {text}: {error}") };
    let json: serde_json::Map<_, _> = serde_json::from_str(&to_json(text)).unwrap_or_else(|error| fail(&error));
    Document::try_from(json).unwrap_or_else(|error| fail(&error))
}

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_$.".contains(character)
}

fn to_json(text: &str) -> String {
    let mut json = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            '"' => {
                json.push('"');
                while let Some(inner) = characters.next() {
                    json.push(inner);
                    match inner {
                        '\\' => json.extend(characters.next()),
                        '"' => break,
                        _ => {}
                    }
                }
            }
            ':' if !json.ends_with('"') => {
                json.insert(json.trim_end_matches(is_name_character).len(), '"');
                json.push_str("\":");
            }
            ',' if json.ends_with(['{', '[', ',']) => {}
            '}' | ']' if json.ends_with(',') => {
                json.pop();
                json.push(character);
            }
            ' ' | '\n' => {}
            _ => json.push(character),
        }
    }
    json
}

/// Prints a value so that [`parse`] restores it with its type.
pub(super) fn show(value: &Bson) -> String {
    match value {
        Bson::Document(fields) => {
            let field = |(name, value): (&String, &Bson)| {
                if name.chars().all(is_name_character) {
                    format!("{name}: {}", show(value))
                } else {
                    format!("{}: {}", show(&name.into()), show(value))
                }
            };
            let fields: Vec<_> = fields.iter().map(field).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Bson::Array(values) => {
            let values: Vec<_> = values.iter().map(show).collect();
            format!("[{}]", values.join(", "))
        }
        Bson::Double(number) if number.is_finite() => format!("{number:?}"),
        Bson::Double(number) if number.is_nan() => r#"{$numberDouble: "NaN"}"#.into(),
        Bson::Int64(number) => format!(r#"{{$numberLong: "{number}"}}"#),
        other => other.clone().into_relaxed_extjson().to_string(),
    }
}
