//! The meaning of the stages `$out` and `$merge`. A node executes them with a cursor and ordinary writes.

use bson::{Bson, Document, RawDocument, RawDocumentBuf, doc};
use serde::Deserialize;

use crate::catalog::check_name;
use crate::error::{Error, ErrorCode, Result};
use crate::op::{Op, OpReply, UpdateOp};
use crate::read::raw;
use crate::value::{Path, check_document, encode_value, index_values, malformed};

/// Where an aggregation writes its result.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Output {
    /// The target, in the same environment.
    pub collection: String,
    /// `None` for `$out`, which replaces the target.
    pub merge: Option<Merge>,
}

/// How `$merge` combines a result document with the target.
#[derive(Debug, Clone)]
pub struct Merge {
    on: Vec<Path>,
    matched: Matched,
    unmatched: Unmatched,
}

#[derive(Debug, Clone, PartialEq)]
enum Matched {
    Replace,
    Merge,
    KeepExisting,
    Fail,
    /// A pipeline update, in which `$$new` is the result document.
    Update(Vec<Bson>),
}

/// What happens to a result document that matches nothing in the target.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Unmatched {
    /// It is inserted.
    #[default]
    Insert,
    /// It is left out.
    Discard,
    /// The aggregation fails.
    Fail,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct MergeOptions {
    into: String,
    on: Option<Bson>,
    when_matched: Option<Bson>,
    #[serde(default)]
    when_not_matched: Unmatched,
}

impl Op {
    /// Whether it is an aggregation that ends with `$out` or `$merge`.
    pub fn has_output(&self) -> bool {
        let Self::Aggregate { pipeline, .. } = self else {
            return false;
        };
        let first = pipeline.last().and_then(|stage| stage.iter().next());
        matches!(first, Some(Ok((name, _))) if matches!(name.as_str(), "$out" | "$merge"))
    }

    /// The aggregation without its last stage, and that stage, if it is `$out` or `$merge`.
    pub fn split_output(&self) -> Result<Option<(Self, Output)>> {
        if !self.has_output() {
            return Ok(None);
        }
        let mut source = self.clone();
        let stage = match &mut source {
            Self::Aggregate { pipeline, .. } => pipeline.pop().unwrap_or_default(),
            _ => RawDocumentBuf::new(),
        };
        check_document(&stage)?;
        let output = parse(Document::try_from(&*stage).map_err(malformed)?)?;
        check_name("collection", &output.collection)?;
        Ok(Some((source, output)))
    }
}

fn parse(stage: Document) -> Result<Output> {
    let mut members = stage.into_iter();
    let options = match (members.next(), members.next()) {
        (Some((name, Bson::String(collection))), None) if name == "$out" => {
            let merge = None;
            return Ok(Output { collection, merge });
        }
        (Some((name, Bson::String(into))), None) if name == "$merge" => doc! { "into": into },
        (Some((name, Bson::Document(options))), None) if name == "$merge" => options,
        _ => {
            return Err(Error::invalid(
                "'$out' takes the name of a collection in the same environment, and '$merge' a name or an object of options",
            ));
        }
    };
    let invalid = |problem: String| {
        Error::invalid(format!(
            "invalid '$merge': {problem}; specify 'into', and optionally 'on', 'whenMatched' and 'whenNotMatched'"
        ))
    };
    let options: MergeOptions = bson::deserialize_from_document(options).map_err(|error| invalid(error.to_string()))?;
    let on = match options.on {
        None => vec![Bson::from("_id")],
        Some(Bson::Array(paths)) if !paths.is_empty() => paths,
        Some(path) => vec![path],
    };
    let on = on.iter().map(|path| match path {
        Bson::String(path) => Path::parse(path),
        other => Err(invalid(format!("'on' contains {other}, which is not a field name"))),
    });
    let matched = match options.when_matched.unwrap_or_else(|| "merge".into()) {
        Bson::String(mode) if mode == "replace" => Matched::Replace,
        Bson::String(mode) if mode == "keepExisting" => Matched::KeepExisting,
        Bson::String(mode) if mode == "fail" => Matched::Fail,
        Bson::String(mode) if mode == "merge" => Matched::Merge,
        Bson::Array(pipeline) => Matched::Update(pipeline),
        other => return Err(invalid(format!("{other} is not a mode of 'whenMatched'"))),
    };
    let merge = Merge { on: on.collect::<Result<_>>()?, matched, unmatched: options.when_not_matched };
    Ok(Output { collection: options.into, merge: Some(merge) })
}

impl Merge {
    /// Whether documents are matched by `_id` alone.
    pub fn is_on_id(&self) -> bool {
        matches!(&self.on[..], [only] if only.as_str() == "_id")
    }

    /// Requires a unique index on the `on` fields in the description of the target, so that a match is unambiguous.
    pub fn check_index(&self, target: Option<&RawDocument>) -> Result<()> {
        let ops = target.map(|target| crate::definition::operations("", target));
        let is_on = |op: &Op| match op {
            Op::CreateIndexWith { index, options, .. } => {
                let is_listed = |on: &Path| index.fields.iter().any(|it| it.path == on.as_str());
                let has_fields = index.fields.len() == self.on.len() && self.on.iter().all(is_listed);
                index.unique && options.partial.is_empty() && has_fields
            }
            _ => false,
        };
        if self.is_on_id() || ops.transpose()?.is_some_and(|ops| ops.iter().any(is_on)) {
            return Ok(());
        }
        Err(Error::invalid("'$merge' needs a unique index on exactly the 'on' fields of the target; create one"))
    }

    /// Bytes that are equal for documents that match the same document of the target.
    pub fn key(&self, document: &RawDocument) -> Result<Vec<u8>> {
        let mut key = Vec::new();
        for path in &self.on {
            encode_value(value_at(document, path)?, false, &mut key)?;
        }
        Ok(key)
    }

    /// The operation that applies a result document to its match, or only looks for one.
    pub fn operation(&self, collection: &str, document: &RawDocument) -> Result<Op> {
        let (collection, mut filter) = (collection.to_owned(), Document::new());
        for path in &self.on {
            let value = Bson::try_from(value_at(document, path)?).map_err(malformed)?;
            filter.insert(path.as_str(), doc! { "$eq": value });
        }
        let update = match &self.matched {
            Matched::KeepExisting | Matched::Fail => {
                let filter = raw(&filter)?;
                return Ok(Op::Count { collection, filter });
            }
            Matched::Replace => document.to_owned(),
            Matched::Merge => {
                let new = Document::try_from(document).map_err(malformed)?;
                let merged = doc! { "$mergeObjects": ["$$ROOT", { "$literal": new }] };
                raw(&doc! { "$pipeline": [{ "$replaceWith": merged }] })?
            }
            Matched::Update(pipeline) => {
                let new = Document::try_from(document).map_err(malformed)?;
                filter.insert("$let", doc! { "new": { "$literal": new } });
                raw(&doc! { "$pipeline": pipeline.clone() })?
            }
        };
        let update = UpdateOp {
            filter: raw(&filter)?,
            update,
            replace: self.matched == Matched::Replace,
            ..UpdateOp::default()
        };
        Ok(Op::Update { collection, update })
    }

    /// What remains to be done after the reply to [`Self::operation`]; `None` if the document had a match.
    pub fn outcome(&self, reply: &OpReply) -> Result<Option<Unmatched>> {
        let is_matched = matches!(reply, OpReply::Updated { matched: 1.., .. } | OpReply::Counted { count: 1.. });
        match is_matched {
            true if self.matched == Matched::Fail => Err(Error::new(
                ErrorCode::DuplicateWrite,
                "a result of the pipeline matches a document of the target, and 'whenMatched' is \"fail\"",
            )),
            false if self.unmatched == Unmatched::Fail => Err(Error::new(
                ErrorCode::RequestFailed,
                "a result of the pipeline matches no document of the target, and 'whenNotMatched' is \"fail\"",
            )),
            _ => Ok((!is_matched).then_some(self.unmatched)),
        }
    }
}

fn value_at<'a>(document: &'a RawDocument, path: &Path) -> Result<bson::RawBsonRef<'a>> {
    let found = index_values(document, path)?;
    match found.values[..] {
        [Some(value)] if !found.multikey && value != bson::RawBsonRef::Null => Ok(value),
        _ => Err(Error::new(
            ErrorCode::RequestFailed,
            format!(
                "the 'on' field '{path}' of '$merge' is missing, null or an array in a result; give it a single value"
            ),
        )),
    }
}
