//! `{$meta: "textScore"}` in projections, sorts and pipelines.
//!
//! The scan appends the score to each match as a hidden field, and `$meta` is rewritten into a reference to that field
//! before anything is parsed. The rest of the query language therefore knows nothing about scores.

use std::borrow::Cow;

use bson::raw::CStr;
use bson::{Bson, Document, RawBsonRef, RawDocument, RawDocumentBuf, cstr, doc};

use super::Search;
use crate::error::{Error, Result};
use crate::projection::Projection;
use crate::read::raw;
use crate::value::{check_document, malformed};

const SCORE: &CStr = cstr!("\u{1}textScore");

pub(crate) fn no_score() -> Error {
    Error::operator(
        "the text score is not available; use '$meta' with a '$text' filter, before any stage that groups or replaces documents",
    )
}

fn is_score(value: &Bson) -> bool {
    matches!(value, Bson::Document(meta) if meta.len() == 1 && meta.get_str("$meta").is_ok_and(|name| name == "textScore"))
}

/// Decodes a document if it can contain `{$meta: "textScore"}`.
fn decode_if_scored(document: &RawDocument) -> Result<Option<Document>> {
    let mut windows = document.as_bytes().windows(6);
    if !windows.any(|window| window == b"$meta\0") {
        return Ok(None);
    }
    check_document(document)?;
    Ok(Some(document.try_into().map_err(malformed)?))
}

/// A match with its hidden score field.
pub(crate) fn with_score(search: &Search, document: &RawDocument) -> Result<RawDocumentBuf> {
    let mut scored = without(document, &[SCORE.as_str()])?;
    scored.append(SCORE, search.score(document)?);
    Ok(scored)
}

fn without(document: &RawDocument, names: &[&str]) -> Result<RawDocumentBuf> {
    let mut rest = RawDocumentBuf::new();
    for element in document {
        let (name, value) = element.map_err(malformed)?;
        if !names.contains(&name.as_str()) {
            rest.append(name, value);
        }
    }
    Ok(rest)
}

/// Projects a match that has a hidden score, and writes the score to `fields`.
pub(crate) fn project(scored: &RawDocument, projection: &Projection, fields: &[String]) -> Result<RawDocumentBuf> {
    let score = scored.get(SCORE.as_str()).map_err(malformed)?;
    let fields: Vec<_> = fields.iter().map(String::as_str).collect();
    let projected = projection.apply(&without(scored, &[SCORE.as_str()])?)?;
    let mut projected = without(&projected, &fields)?;
    for field in fields {
        let name = <&CStr>::try_from(field).map_err(malformed)?;
        projected.append(name, score.unwrap_or(RawBsonRef::Null));
    }
    Ok(projected)
}

/// Splits a find's projection into the fields that receive the score and the rest.
pub(crate) fn split_projection(projection: &RawDocument) -> Result<(Cow<'_, RawDocument>, Vec<String>)> {
    let Some(fields) = decode_if_scored(projection)? else {
        return Ok((Cow::Borrowed(projection), Vec::new()));
    };
    let receives = |(name, value): &(String, Bson)| is_score(value) && !name.contains(['.', '$']);
    let (scored, rest): (Document, Document) = fields.into_iter().partition(receives);
    Ok((Cow::Owned(raw(&rest)?), scored.keys().cloned().collect()))
}

/// A sort that uses the hidden field, if `sort` uses the score.
pub(crate) fn sort_by_score(sort: &RawDocument) -> Result<Option<RawDocumentBuf>> {
    let Some(mut sort) = decode_if_scored(sort)? else {
        return Ok(None);
    };
    rewrite_sort(&mut sort).then(|| raw(&sort)).transpose()
}

fn rewrite_sort(sort: &mut Document) -> bool {
    let uses_score = sort.values().any(is_score);
    let rewrite = |(name, value): (String, Bson)| match is_score(&value) {
        true => (SCORE.as_str().to_owned(), Bson::Int32(-1)),
        false => (name, value),
    };
    *sort = std::mem::take(sort).into_iter().map(rewrite).collect();
    uses_score
}

fn rewrite_expression(value: &mut Bson) -> bool {
    if is_score(value) {
        *value = Bson::String(format!("${}", SCORE.as_str()));
        return true;
    }
    let rewritten = match value {
        Bson::Array(values) => values.iter_mut().map(rewrite_expression).filter(|is| *is).count(),
        Bson::Document(fields) => (fields.iter_mut())
            // A nested pipeline has other documents.
            .filter(|(name, _)| !matches!(name.as_str(), "$literal" | "pipeline"))
            .map(|(_, value)| rewrite_expression(value))
            .filter(|is| *is)
            .count(),
        _ => 0,
    };
    rewritten > 0
}

/// A pipeline that uses the hidden field and removes it after its last use, if `pipeline` uses the score.
pub(crate) fn with_score_field(pipeline: &[RawDocumentBuf]) -> Result<Option<Vec<RawDocumentBuf>>> {
    let mut rewritten = Vec::new();
    for (at, stage) in pipeline.iter().enumerate() {
        let Some(mut stage) = decode_if_scored(stage)? else {
            continue;
        };
        let uses_score = match stage.iter_mut().next() {
            Some((name, Bson::Document(sort))) if name == "$sort" => rewrite_sort(sort),
            Some((name, operand)) => name != "$facet" && rewrite_expression(operand),
            None => false,
        };
        if uses_score {
            rewritten.push((at, raw(&stage)?));
        }
    }
    let Some(&(last, _)) = rewritten.last() else {
        return Ok(None);
    };
    let mut pipeline = pipeline.to_vec();
    for (at, stage) in rewritten {
        pipeline[at] = stage;
    }
    for stage in &mut pipeline[..last] {
        *stage = keeping_score(stage)?;
    }
    pipeline.insert(last + 1, raw(&doc! { "$unset": SCORE.as_str() })?);
    Ok(Some(pipeline))
}

/// A stage that passes the hidden field on.
fn keeping_score(stage: &RawDocument) -> Result<RawDocumentBuf> {
    check_document(stage)?;
    let mut stage: Document = stage.try_into().map_err(malformed)?;
    match stage.iter_mut().next().map(|(name, operand)| (name.as_str(), operand)) {
        Some(("$project", Bson::Document(fields))) => {
            if fields.values().any(includes) {
                fields.insert(SCORE.as_str(), 1);
            }
        }
        Some((
            "$match" | "$sort" | "$limit" | "$skip" | "$sample" | "$addFields" | "$set" | "$unset" | "$unwind"
            | "$lookup" | "$graphLookup" | "$redact" | "$setWindowFields",
            _,
        )) => {}
        _ => return Err(no_score()),
    }
    raw(&stage)
}

/// Whether a value of `$project` does anything but exclude fields.
fn includes(value: &Bson) -> bool {
    match value {
        Bson::Boolean(false) | Bson::Int32(0) | Bson::Int64(0) => false,
        Bson::Double(number) => *number != 0.0,
        Bson::Document(fields) => fields.iter().any(|(name, value)| name.starts_with('$') || includes(value)),
        _ => true,
    }
}
