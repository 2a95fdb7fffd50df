//! JSON as the WeChat developer tools accept it in project files: with comments, trailing commas and a byte order mark.

use jsonc_parser::ParseOptions;
pub use jsonc_parser::errors::ParseError;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::text::MARK;

/// The library's other extensions would hide typing errors, and other tools refuse them.
const OPTIONS: ParseOptions = ParseOptions {
    allow_comments: true,
    allow_trailing_commas: true,
    allow_loose_object_property_names: false,
    allow_missing_commas: false,
    allow_single_quoted_strings: false,
    allow_hexadecimal_numbers: false,
    allow_unary_plus_numbers: false,
    allow_bare_decimal_point_numbers: false,
    allow_non_finite_numbers: false,
    allow_extended_string_escapes: false,
};

/// Parses `text`. An empty text or `null` is an empty object, because editors leave empty files behind.
pub fn parse(text: &str) -> Result<Value, ParseError> {
    Ok(parse_as::<Option<Value>>(text)?.unwrap_or_else(|| Map::new().into()))
}

/// Parses `text` as a `T`. An empty text is `null`.
pub fn parse_as<T: DeserializeOwned>(text: &str) -> Result<T, ParseError> {
    jsonc_parser::parse_to_serde_value(text.trim_start_matches(MARK), &OPTIONS)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn files_are_read_as_people_write_them() {
        let text = "\u{feff}{\n  // the folder\n  \"root\": \"a//b/*c*/\", /* old:\n  \"x\": 1, */\n  \"list\": [1, 2, ],\n  \"quote\": \"\\\"}, \\\\\",\n}\n// end";
        let expected = json!({"root": "a//b/*c*/", "list": [1, 2], "quote": "\"}, \\"});
        assert_eq!(parse(text).unwrap(), expected);
        assert_eq!(parse(" \n// nothing\n").unwrap(), json!({}));
        assert_eq!(parse("[1 /**/ , /* , */]").unwrap(), json!([1]));
    }

    #[test]
    fn what_is_no_json_is_refused_where_it_is_wrong() {
        let error = parse("{\n  /* a\n */ \"a\": oops\n}").unwrap_err();
        assert_eq!(error.line_display(), 3);
        for wrong in ["[1,,]", "{\"a\": \"open", "/", "{\"a\" 1}", "{} {}", "{a: 1}", "['a']", "{\"a\": 1 \"b\": 2}"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        for json5 in ["[.5]", "[5.]", "[NaN]", "[-Infinity]", r#"["\x41"]"#] {
            assert!(parse(json5).is_err(), "{json5}");
        }
        assert!(parse(&"[{\"a\":".repeat(100_000)).is_err());
    }
}
