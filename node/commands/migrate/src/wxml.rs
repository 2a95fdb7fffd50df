//! Finds the start tags and the bindings of a WXML file, with their positions, following the lexical rules of WeChat's
//! compiler: comments and inline scripts contain no tags, and a binding in text may contain `<`.

use std::ops::Range;

/// A part of text or of an attribute value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Piece<'a> {
    Text(&'a str),
    /// The expression between `{{` and `}}`.
    Binding(&'a str),
}

#[derive(Debug)]
pub(crate) struct Attribute<'a> {
    pub(crate) name: &'a str,
    pub(crate) value: &'a str,
    /// Where the value is, without its quotes.
    pub(crate) range: Range<usize>,
    pub(crate) quote: char,
    pub(crate) pieces: Vec<Piece<'a>>,
}

#[derive(Debug)]
pub(crate) struct Tag<'a> {
    pub(crate) name: &'a str,
    pub(crate) start: usize,
    /// Only those that have a value.
    pub(crate) attributes: Vec<Attribute<'a>>,
    /// The name of the `<template name>` that contains the tag.
    pub(crate) template: Option<&'a str>,
}

impl<'a> Tag<'a> {
    pub(crate) fn attribute(&self, name: &str) -> Option<&Attribute<'a>> {
        self.attributes.iter().find(|found| found.name == name)
    }

    pub(crate) fn value(&self, name: &str) -> Option<&'a str> {
        self.attribute(name).map(|attribute| attribute.value)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Document<'a> {
    pub(crate) tags: Vec<Tag<'a>>,
    /// Every expression, in attributes and in text.
    pub(crate) bindings: Vec<&'a str>,
}

/// Parses a file. The error is the offset of the construct that is not closed or not well-formed.
pub(crate) fn parse(text: &str) -> Result<Document<'_>, usize> {
    let mut document = Document::default();
    let mut templates: Vec<Option<&str>> = Vec::new();
    let mut at = 0;
    while let Some(found) = text[at..].find(['<', '{']) {
        at += found;
        let rest = &text[at..];
        if let Some(binding) = rest.strip_prefix("{{") {
            let length = binding_length(binding, None).ok_or(at)?;
            document.bindings.push(&binding[..length]);
            at += length + 4;
        } else if let Some(comment) = rest.strip_prefix("<!--") {
            at += comment.find("-->").ok_or(at)? + 7;
        } else if let Some(end_tag) = rest.strip_prefix("</") {
            let length = end_tag.find('>').ok_or(at)?;
            if end_tag[..length].trim() == "template" {
                templates.pop();
            }
            at += length + 3;
        } else if rest.starts_with('<') && rest[1..].trim_start().starts_with(char::is_alphabetic) {
            let (mut tag, end) = start_tag(text, at).ok_or(at)?;
            let is_empty = text[..end - 1].trim_end().ends_with('/');
            tag.template = templates.iter().rev().find_map(|name| *name);
            at = end;
            match tag.name {
                "template" if !is_empty => templates.push(tag.value("name")),
                "wxs" if !is_empty => at += text[at..].find("</wxs").ok_or(tag.start)?,
                _ => {}
            }
            for piece in tag.attributes.iter().flat_map(|found| &found.pieces) {
                if let Piece::Binding(expression) = piece {
                    document.bindings.push(expression);
                }
            }
            document.tags.push(tag);
        } else {
            at += 1;
        }
    }
    Ok(document)
}

/// The tag at `start`, and the offset after its `>`.
fn start_tag(text: &str, start: usize) -> Option<(Tag<'_>, usize)> {
    let (name, mut rest) = name(text[start + 1..].trim_start())?;
    let mut tag = Tag { name, start, attributes: Vec::new(), template: None };
    loop {
        rest = rest.trim_start_matches(|c: char| c.is_whitespace() || c == '/');
        if let Some(after) = rest.strip_prefix('>') {
            return Some((tag, text.len() - after.len()));
        }
        let (name, after) = self::name(rest)?;
        rest = after.trim_start();
        let Some(quoted) = rest.strip_prefix('=').map(str::trim_start) else {
            continue;
        };
        let Some(quote) = quoted.chars().next().filter(|c| "'\"".contains(*c)) else {
            // The compiler accepts `class=word"`, and `class=` before the next attribute.
            let (_, after) = self::name(quoted)?;
            rest = after.strip_prefix(['"', '\'']).unwrap_or(quoted);
            continue;
        };
        let value = &quoted[1..][..string_length(&quoted[1..], quote)?];
        let from = text.len() - quoted.len() + 1;
        tag.attributes.push(Attribute {
            name,
            value,
            range: from..from + value.len(),
            quote,
            pieces: pieces(value, quote)?,
        });
        rest = &quoted[value.len() + 2..];
    }
}

fn name(text: &str) -> Option<(&str, &str)> {
    let length = text.find(|c: char| c.is_whitespace() || "=/<>'\"".contains(c))?;
    (length > 0).then(|| text.split_at(length))
}

/// The offset of the first `quote` that is not escaped.
fn string_length(text: &str, quote: char) -> Option<usize> {
    let mut escaped = false;
    text.find(|c| {
        let closes = c == quote && !escaped;
        escaped = c == '\\' && !escaped;
        closes
    })
}

pub(crate) fn pieces(mut value: &str, quote: char) -> Option<Vec<Piece<'_>>> {
    let mut pieces = Vec::new();
    while let Some((text, rest)) = value.split_once("{{") {
        let length = binding_length(rest, Some(quote))?;
        pieces.extend([Piece::Text(text), Piece::Binding(&rest[..length])]);
        value = &rest[length + 2..];
    }
    pieces.push(Piece::Text(value));
    pieces.retain(|piece| *piece != Piece::Text(""));
    Some(pieces)
}

/// The offset of the first `}}` outside a string. In an attribute, its own quote character appears escaped.
fn binding_length(text: &str, attribute_quote: Option<char>) -> Option<usize> {
    let unescaped = attribute_quote.map(|quote| text.replace(&format!("\\{quote}"), &format!(" {quote}")));
    let text = unescaped.as_deref().unwrap_or(text);
    let mut at = 0;
    loop {
        at += text[at..].find(['}', '\'', '"'])?;
        match &text.as_bytes()[at..] {
            [b'}', b'}', ..] => return Some(at),
            [quote @ (b'\'' | b'"'), ..] => {
                at += string_length(&text[at + 1..], char::from(*quote))? + 2;
            }
            _ => at += 1,
        }
    }
}
