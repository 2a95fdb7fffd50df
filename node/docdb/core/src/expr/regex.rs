//! `$regexMatch`, `$regexFind` and `$regexFindAll`.

use bson::{RawArrayBuf, RawBson, RawBsonRef, rawdoc};

use super::function::{Function, named};
use super::text::text;
use super::{Budget, Computed, is_null, refused};
use crate::error::Result;
use crate::filter::pattern::{Finder, Pattern};
use crate::semantics;

const MEMBERS: &[(&str, bool)] = &[("input", false), ("regex", false), ("options", true)];

pub(super) static FUNCTIONS: [Function; 3] = [
    named("$regexMatch", MEMBERS, is_match),
    named("$regexFind", MEMBERS, find),
    named("$regexFindAll", MEMBERS, find),
];

/// The pattern and its flags; `None` if the input or the pattern is null.
fn pattern_of<'a>(name: &str, operands: &'a [Computed]) -> Result<Option<(&'a str, &'a str)>> {
    let optional = |operand| (!is_null(operand)).then(|| text(name, operand)).transpose();
    let flags = optional(&operands[2])?;
    if semantics::is_legacy() && operands[..2].iter().any(is_null) {
        return Ok(None);
    }
    let pattern = match &operands[1] {
        Some(RawBson::RegularExpression(regex)) => {
            let own = regex.options.as_str();
            if flags.is_some() && !own.is_empty() && !semantics::is_legacy() {
                return Err(refused(format!("'{name}' has flags both in 'regex' and in 'options'; remove one")));
            }
            let flags = flags.filter(|flags| !flags.is_empty()).unwrap_or(own);
            Some((regex.pattern.as_str(), flags))
        }
        pattern => optional(pattern)?.map(|pattern| (pattern, flags.unwrap_or_default())),
    };
    if pattern.is_none() {
        optional(&operands[0])?;
    }
    if is_null(&operands[0]) {
        // An invalid pattern is an error even if there is nothing to match.
        if let Some((pattern, flags)) = pattern {
            Pattern::compile(pattern, flags)?;
        }
        return Ok(None);
    }
    Ok(pattern)
}

fn is_match(name: &'static str, operands: &[Computed], _: &mut Budget) -> Result<Computed> {
    Ok(Some(RawBson::Boolean(match pattern_of(name, operands)? {
        Some((pattern, flags)) => Pattern::compile(pattern, flags)?.matches_text(text(name, &operands[0])?)?,
        None => false,
    })))
}

fn find(name: &'static str, operands: &[Computed], budget: &mut Budget) -> Result<Computed> {
    let first_only = name == "$regexFind";
    let mut matches = RawArrayBuf::new();
    if let Some((pattern, flags)) = pattern_of(name, operands)? {
        let input = text(name, &operands[0])?;
        let finder = Finder::compile(pattern, flags)?;
        let mut from = 0;
        // The start of the last match, in bytes and in code points.
        let (mut start, mut index) = (0, 0);
        while let Some(found) = finder.find(input, from)? {
            index += input[start..found.range.start].chars().count();
            (start, from) = (found.range.start, found.range.end);
            // Groups can overlap, so their total size is checked before they are copied.
            let captured = found.groups.iter().flatten().map(ExactSizeIterator::len);
            budget.take(1 + found.groups.len() as u64, captured.sum())?;
            let captures = found
                .groups
                .into_iter()
                .map(|group| group.map_or(RawBsonRef::Null, |range| RawBsonRef::String(&input[range])));
            let entry = rawdoc! {
                "match": &input[found.range],
                "idx": index as i32,
                "captures": RawArrayBuf::from_iter(captures),
            };
            if first_only {
                return Ok(Some(RawBson::Document(entry)));
            }
            matches.push(entry);
            budget.check(matches.as_bytes().len())?;
            if start == from {
                from += input[from..].chars().next().map_or(0, char::len_utf8);
            }
            if from == input.len() {
                break;
            }
        }
    }
    Ok(Some(if first_only { RawBson::Null } else { RawBson::Array(matches) }))
}
