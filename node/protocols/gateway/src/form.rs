//! The `multipart/form-data` bodies of `POST /admin`, in which `wx-server-sdk` sends its calls to WeChat.
//!
//! The body is already in memory, so parts are slices of it. Text parts are presented as the members of a JSON body,
//! which lets signatures and parameters treat both kinds of body alike.

use std::borrow::Cow;

use axum::http::{HeaderMap, header};
use memchr::memmem;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::ejson::write_json_string;
use yunbase_base::error_code::ErrorCode;
use yunbase_files::transfer::part_head::{PartHead, boundary_of_any_length};
use yunbase_net::body::Members;
use yunbase_net::head;
use yunbase_net::limits::Limits;

/// The protobuf message or the JSON text of a call.
pub(crate) const REQUEST_DATA: &str = "requestData";
/// The protobuf options of a payment call.
pub(crate) const API_OPTIONS: &str = "apiOptions";

/// Longest text part, and longest head of a part. The longest text is a signature with a function's key id.
const TEXT_BYTES_MAX: usize = 16 << 10;

/// A parsed form.
#[derive(Debug, Default)]
pub(crate) struct Form<'a> {
    /// Each text part as a JSON string.
    texts: Vec<(String, String)>,
    /// The parts [`REQUEST_DATA`] and [`API_OPTIONS`].
    pub(crate) binary: Vec<(&'a str, &'a [u8])>,
}

/// The boundary of a request's form; `None` if the body is not a form.
pub(crate) fn boundary(headers: &HeaderMap) -> Option<String> {
    boundary_of_any_length(head::text(headers, header::CONTENT_TYPE.as_str())?)
}

fn invalid(why: &str) -> Failure {
    let message = format!("the multipart body is malformed: {why}");
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

impl<'a> Form<'a> {
    pub(crate) fn parse(body: &'a [u8], boundary: &str, limits: &Limits) -> Result<Self, Failure> {
        let delimiter = format!("\r\n--{boundary}");
        let mut rest = body
            .strip_prefix(&delimiter.as_bytes()[2..])
            .ok_or_else(|| invalid("it does not begin with its boundary"))?;
        let mut form = Self::default();
        let mut names = Vec::new();
        while !rest.starts_with(b"--") {
            let end = memmem::find(rest, delimiter.as_bytes())
                .ok_or_else(|| invalid("it ends before its closing boundary"))?;
            let (name, content) = part(&rest[..end])?;
            rest = &rest[end + delimiter.len()..];
            // Two parts of one name could let the signature cover one and the action read the other.
            let lower = name.to_lowercase();
            if names.contains(&lower) {
                return Err(invalid("two parts have the same name"));
            }
            names.push(lower);
            if names.len() > limits.body_members_max {
                let most = limits.body_members_max;
                return Err(invalid(&format!("it has more than {most} parts")));
            }
            let binary = [REQUEST_DATA, API_OPTIONS];
            if let Some(name) = binary.into_iter().find(|known| *known == name) {
                form.binary.push((name, content));
            } else {
                let mut json = String::new();
                write_json_string(&mut json, text(content)?);
                form.texts.push((name, json));
            }
        }
        Ok(form)
    }

    /// The text parts.
    pub(crate) fn members(&self) -> Members<'_> {
        let entries = self.texts.iter().map(|(name, json)| (Cow::from(name), json.as_str()));
        Members::from_entries(entries.collect())
    }

    /// A binary part; an absent one is empty.
    pub(crate) fn bytes(&self, name: &str) -> &'a [u8] {
        let found = self.binary.iter().find(|(own, _)| *own == name);
        found.map_or(&[], |(_, content)| content)
    }
}

/// The name and the content of a part.
fn part(bytes: &[u8]) -> Result<(String, &[u8]), Failure> {
    let end = memmem::find(bytes, b"\r\n\r\n").ok_or_else(|| invalid("a part has no headers"))?;
    if end > TEXT_BYTES_MAX {
        return Err(invalid(&format!("the headers of a part exceed {TEXT_BYTES_MAX} bytes")));
    }
    let name = PartHead::parse(&bytes[..end])?.name;
    if name.is_empty() {
        return Err(invalid("a part has no name"));
    }
    Ok((name, &bytes[end + 4..]))
}

fn text(bytes: &[u8]) -> Result<&str, Failure> {
    let text = std::str::from_utf8(bytes).ok();
    text.filter(|text| text.len() <= TEXT_BYTES_MAX)
        .ok_or_else(|| invalid(&format!("a text part is not UTF-8 of at most {TEXT_BYTES_MAX} bytes")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn body(parts: &[(&str, &[u8])]) -> Vec<u8> {
        let mut body = Vec::new();
        for (name, content) in parts {
            let head = format!("--B\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n");
            body.extend([head.as_bytes(), content, b"\r\n"].concat());
        }
        [&body[..], b"--B--\r\n"].concat()
    }

    #[test]
    fn binary_parts_keep_every_byte() {
        let data = b"\r\n\xff --B\r\n\r\n";
        let body = body(&[("action", b"a\"b"), (REQUEST_DATA, data), (API_OPTIONS, b"")]);
        let form = Form::parse(&body, "B", &Limits::default()).unwrap();
        assert_eq!(form.members().text("action").as_deref(), Some("a\"b"));
        assert_eq!(form.binary, [(REQUEST_DATA, &data[..]), (API_OPTIONS, &[][..])]);
    }

    #[test]
    fn malformed_forms_are_refused() {
        let whole = body(&[("action", b"a"), (REQUEST_DATA, b"b")]);
        let truncated = (0..whole.len() - 2).map(|end| whole[..end].to_vec());
        let others = [
            body(&[(REQUEST_DATA, b"a"), ("requestdata", b"b")]),
            body(&[("action", b"\xff")]),
            body(&[("action", &[b'a'; TEXT_BYTES_MAX + 1])]),
        ];
        for body in truncated.chain(others) {
            let outcome = Form::parse(&body, "B", &Limits::default());
            assert!(outcome.is_err(), "{}", String::from_utf8_lossy(&body));
        }
    }
}
