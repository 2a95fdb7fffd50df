//! JSON as the WeChat developer tools accept it in project files: with comments, trailing commas and a byte order mark.

use serde_json::Value;

/// Parses `text`. An empty text is an empty object, because editors leave such files behind.
pub fn parse(text: &str) -> serde_json::Result<Value> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let strict = strict(text);
    if strict.iter().all(u8::is_ascii_whitespace) {
        return Ok(Value::Object(serde_json::Map::new()));
    }
    serde_json::from_slice(&strict)
}

/// What JSON does not have becomes spaces, so that errors name the right line and column.
pub fn strict(text: &str) -> Vec<u8> {
    let mut out = Vec::with_capacity(text.len());
    // Where the last comma stands, while only blanks have followed it.
    let mut comma = None;
    let mut rest = text.as_bytes();
    while let Some(&byte) = rest.first() {
        let length = match rest {
            [b'"', ..] => string_length(rest),
            [b'/', b'/', ..] => rest.iter().position(|byte| *byte == b'\n').unwrap_or(rest.len()),
            [b'/', b'*', ..] => {
                let end = rest.windows(2).skip(2).position(|pair| pair == b"*/");
                end.map_or(rest.len(), |end| end + 4)
            }
            _ => 1,
        };
        let (piece, after) = rest.split_at(length);
        rest = after;
        if byte == b'/' && length > 1 {
            let blank = |byte: &u8| if *byte == b'\n' { b'\n' } else { b' ' };
            out.extend(piece.iter().map(blank));
            continue;
        }
        if matches!(byte, b'}' | b']')
            && let Some(comma) = comma
            && let Some(comma) = out.get_mut(comma)
        {
            *comma = b' ';
        }
        if !byte.is_ascii_whitespace() {
            comma = (byte == b',').then_some(out.len());
        }
        out.extend_from_slice(piece);
    }
    out
}

/// Bytes of the string that `text` begins with, quotes included.
fn string_length(text: &[u8]) -> usize {
    let mut escaped = false;
    for (at, byte) in text.iter().enumerate().skip(1) {
        match byte {
            b'"' if !escaped => return at + 1,
            b'\\' => escaped = !escaped,
            _ => escaped = false,
        }
    }
    text.len()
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
        assert_eq!(error.line(), 3);
        for wrong in ["[1,,]", "{\"a\": \"open", "/", "{\"a\" 1}", "{} {}"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
