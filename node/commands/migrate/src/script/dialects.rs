//! Extracts the code from Vue files, web pages and uni-app's conditional compilation. Every offset stays the same.

use std::ops::Range;

use crate::text::{blank, splice};

/// The conditions that hold in a build for WeChat.
const WECHAT: [&str; 2] = ["MP", "MP-WEIXIN"];
/// The prefixes of the conditions that name another platform. The rest, such as `VUE3`, may hold or not.
const OTHER_PLATFORMS: [&str; 5] = ["APP", "H5", "MP-", "QUICKAPP", "WEB"];

/// `text` without the `#ifdef` and `#ifndef` blocks that a build for WeChat leaves out.
pub(super) fn for_wechat(text: &str) -> String {
    let mut removed = Vec::new();
    // For each open block, where its content starts if it is the outermost one that is left out.
    let mut open: Vec<Option<usize>> = Vec::new();
    let mut is_removing = false;
    let mut offset = 0;
    for line in text.split_inclusive('\n') {
        let end = offset + line.len();
        match directive(line) {
            Some(("endif", _)) => {
                if let Some(start) = open.pop().flatten() {
                    removed.push(start..offset);
                    is_removing = false;
                }
            }
            Some((word @ ("ifdef" | "ifndef"), condition)) => {
                let starts = !is_removing && holds(condition) == Some(word == "ifndef");
                is_removing |= starts;
                open.push(starts.then_some(end));
            }
            _ => {}
        }
        offset = end;
    }
    blank(text, removed)
}

/// The word after `#` in a line that is a comment, and what follows it.
fn directive(line: &str) -> Option<(&str, &str)> {
    let mut openers = ["//", "/*", "<!--"].iter();
    let comment = openers.find_map(|opener| line.trim().strip_prefix(opener))?;
    let comment = comment.trim_end_matches("*/").trim_end_matches("-->");
    let directive = comment.trim().strip_prefix('#')?;
    Some(directive.split_once(' ').unwrap_or((directive, "")))
}

/// `None` if that depends on more than the platform.
fn holds(condition: &str) -> Option<bool> {
    let mut names = condition.split("||").map(str::trim);
    let is_other = |name: &str| OTHER_PLATFORMS.iter().any(|other| name.starts_with(other));
    if condition.contains("&&") {
        None
    } else if names.clone().any(|name| WECHAT.contains(&name)) {
        Some(true)
    } else {
        names.all(is_other).then_some(false)
    }
}

pub(super) struct Parts {
    /// All `<script>` blocks, which share their top-level names.
    pub(super) code: String,
    pub(super) language: String,
    pub(super) markup: String,
    pub(super) blocks: Vec<Range<usize>>,
}

pub(super) fn split_markup(text: &str) -> Parts {
    let (mut scripts, mut others) = (Vec::new(), Vec::new());
    let mut language = "js";
    let (mut at, mut from) = (0, 0);
    while let Some(found) = text[at..].find('<') {
        at += found + 1;
        let rest = &text[at..];
        if rest.starts_with("!--") {
            at += rest.find("-->").unwrap_or(rest.len());
        } else if let Some(attributes) = script_attributes(rest) {
            at += "script".len() + attributes.len() + 1;
            if attributes.ends_with('/') {
                continue;
            }
            let declared = attributes.replace(['"', '\''], "");
            let is_declared = |name: &&str| declared.contains(&format!("lang={name}"));
            language = ["tsx", "ts"].into_iter().find(is_declared).unwrap_or(language);
            let end = text[at..].find("</script").map_or(text.len(), |end| at + end);
            if is_code(&declared) {
                others.push(from..at);
                scripts.push(at..end);
                from = end;
            }
            at = end;
        }
    }
    others.push(from..text.len());
    // The end of an element also ends its last statement.
    let closed = scripts.iter().filter(|script| script.end < text.len());
    let ends = closed.map(|script| (script.end..script.end + 1, ";".to_owned()));
    Parts {
        code: splice(&blank(text, others), ends.collect()),
        language: language.to_owned(),
        markup: blank(text, scripts.clone()),
        blocks: scripts,
    }
}

/// Whether an element with these unquoted attributes holds a script, and not data or a template.
fn is_code(attributes: &str) -> bool {
    let mut attributes = attributes.split_whitespace();
    let kind = attributes.find_map(|attribute| attribute.strip_prefix("type="));
    kind.is_none_or(|kind| kind.contains("script") || matches!(kind, "" | "module" | "text/babel"))
}

/// What stands between `script` and `>`, if `tag` starts with them.
fn script_attributes(tag: &str) -> Option<&str> {
    let rest = tag.strip_prefix("script")?;
    let mut is_quoted = false;
    let length = rest.find(|c| {
        is_quoted ^= c == '"';
        c == '>' && !is_quoted
    })?;
    (length == 0 || rest.starts_with(char::is_whitespace)).then(|| &rest[..length])
}
