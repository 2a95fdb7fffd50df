//! Reads bodies as back ends write them: often by joining strings, and without regard to the types of JSON.

use serde_json::Value;

/// Escapes the raw line ends and tabs inside the strings of a JSON text. WeChat's own examples have them in `query`.
pub(super) fn escape_white_space(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    let (mut is_in_string, mut follows_backslash) = (false, false);
    for c in json.chars() {
        match c {
            _ if follows_backslash || !is_in_string => escaped.push(c),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            _ => escaped.push(c),
        }
        is_in_string ^= c == '"' && !follows_backslash;
        follows_backslash = c == '\\' && !follows_backslash;
    }
    escaped
}

/// Accepts `1`, `1.0` and `"1"`.
pub(super) fn whole_number(value: &Value) -> Option<u64> {
    let whole = value.as_f64().filter(|n| n.fract() == 0.0 && (0.0..u64::MAX as f64).contains(n));
    value.as_u64().or(whole.map(|n| n as u64)).or_else(|| value.as_str()?.parse().ok())
}

/// Accepts `false`, `"false"` and zero.
pub(super) fn is_false(value: &Value) -> bool {
    value.as_bool() == Some(false) || value == "false" || whole_number(value) == Some(0)
}
