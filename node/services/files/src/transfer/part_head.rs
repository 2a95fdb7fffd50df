//! Parses the headers of `multipart/form-data` bodies, for uploads and for the gateway.

use crate::error::StorageResult;

/// What the head of a part says.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartHead {
    /// The name of the field.
    pub name: String,
    /// The name of the uploaded file.
    pub file_name: Option<String>,
    /// The media type of the content.
    pub content_type: Option<String>,
}

impl PartHead {
    /// Parses the headers of a part, skipping lines that are not headers. It does not fail.
    pub fn parse(head: &[u8]) -> StorageResult<Self> {
        // Browsers write names of files in UTF-8; others' bytes do no harm.
        let head = String::from_utf8_lossy(head);
        let mut read = Self::default();
        let mut lines = head.split("\r\n").peekable();
        let is_folded = |line: &&str| line.starts_with([' ', '\t']) && !line.contains(':');
        while let Some(line) = lines.next() {
            let mut line = line.to_owned();
            line.extend(std::iter::from_fn(|| lines.next_if(is_folded)));
            let (name, value) = line.split_once(':').unwrap_or_default();
            match name.trim().to_ascii_lowercase().as_str() {
                "content-disposition" => {
                    read.name = parameter(value, "name").unwrap_or(read.name);
                    read.file_name = parameter(value, "filename");
                }
                "content-type" => read.content_type = Some(value.trim().to_owned()),
                _ => {}
            }
        }
        Ok(read)
    }
}

/// The delimiter of a form by its `Content-Type`; `None` when that is of no form.
pub fn boundary_of(content_type: &str) -> Option<String> {
    /// Longest boundary that is looked at; the standard allows 70 characters.
    const BOUNDARY_BYTES_MAX: usize = 200;
    boundary_of_any_length(content_type).filter(|boundary| (1..=BOUNDARY_BYTES_MAX).contains(&boundary.len()))
}

/// Like [`boundary_of`], for a body that is searched once in memory and not as a stream.
pub fn boundary_of_any_length(content_type: &str) -> Option<String> {
    const FORM: &str = "multipart/form-data";
    let (kind, rest) = content_type.trim_start().split_at_checked(FORM.len())?;
    kind.eq_ignore_ascii_case(FORM).then(|| parameter(rest, "boundary"))?
}

/// A parameter of a header, as in `form-data; name="a b"; filename=c`.
fn parameter(header: &str, wanted: &str) -> Option<String> {
    let mut rest = header.split_once(';')?.1;
    loop {
        let (names, text) = rest.split_once('=')?;
        // Skips parameters without a value.
        let name = names.rsplit(';').next()?;
        let (value, behind) = value_of(text.trim_start());
        if name.trim().eq_ignore_ascii_case(wanted) {
            return Some(value);
        }
        rest = match behind.trim_start().strip_prefix(';') {
            Some(next) => next,
            None if behind.trim().is_empty() && text.trim_end().ends_with('"') => return None,
            // The quotes are unbalanced, so they do not protect a semicolon.
            None => text.split_once(';')?.1,
        };
    }
}

/// The value that a text begins with, in quotes or not, and what comes behind it.
fn value_of(text: &str) -> (String, &str) {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find(';').unwrap_or(text.len());
        return (text[..end].trim().to_owned(), &text[end..]);
    };
    let mut value = String::new();
    let mut characters = quoted.char_indices();
    while let Some((at, c)) = characters.next() {
        match c {
            '"' => return (value, &quoted[at + 1..]),
            // Some put backslashes of file names as they are, so only what needs one loses it.
            '\\' if quoted[at + 1..].starts_with(['"', '\\']) => {
                value.extend(characters.next().map(|(_, c)| c));
            }
            c => value.push(c),
        }
    }
    (value, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_name_their_part() {
        let head = "Content-Disposition: form-data; filename=\"a;name=\\\"x\\\".png\"; name=\"file\"\r\ncontent-type: image/png\r\nX: y";
        assert_eq!(
            PartHead::parse(head.as_bytes()).unwrap(),
            PartHead {
                file_name: Some("a;name=\"x\".png".to_owned()),
                name: "file".to_owned(),
                content_type: Some("image/png".to_owned()),
            }
        );
        let plain = PartHead::parse(b"Content-Disposition: form-data; name=key").unwrap();
        assert_eq!((plain.name.as_str(), plain.content_type), ("key", None));
        assert_eq!(PartHead::parse(b"").unwrap(), PartHead::default());
        assert_eq!(PartHead::parse(b"\xff: \xff\r\n").unwrap(), PartHead::default());
    }

    #[test]
    fn irregular_headers_keep_their_name() {
        for (rest, name) in [
            ("name=a\r\nno header", "a"),
            ("name=a\r\nContent-Disposition: form-data", "a"),
            ("\r\n name=a", "a"),
            ("flag;; NAME = a", "a"),
            (r#"filename="C:\"; name="a""#, "a"),
            (r#"filename="b; name=a"#, "a"),
            (r#"filename="b; name=a""#, ""),
        ] {
            let head = format!("Content-Disposition: form-data; {rest}");
            assert_eq!(PartHead::parse(head.as_bytes()).unwrap().name, name, "{rest}");
        }
    }

    #[test]
    fn boundaries_are_found() {
        for (content_type, boundary) in [
            ("multipart/form-data; boundary=abc", Some("abc")),
            ("Multipart/Form-Data; charset=utf-8; Boundary=\"a b\"", Some("a b")),
            ("multipart/form-data; boundary=", None),
            ("multipart/form-data", None),
            ("multipart/mixed; boundary=abc", None),
            ("application/json", None),
        ] {
            assert_eq!(boundary_of(content_type).as_deref(), boundary, "{content_type}");
        }
    }
}
