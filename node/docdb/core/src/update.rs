//! Updates: operators parsed once, then applied to raw documents.
//!
//! Only what the update's paths touch is taken apart; everything else is copied as bytes. Operators
//! apply in the order of their paths, whatever their order in the request, as in MongoDB; two on
//! overlapping paths are refused, so no operator sees another's result.
//!
//! Two keys of an update document are not operators. `$arrayFilters` holds the filters for `$[name]` paths, and
//! `$pipeline` holds aggregation stages that compute the new document instead of operators.

mod array;
mod array_filters;
mod lookup;
mod operator;
mod positional;
mod replacement;
mod tree;

#[cfg(test)]
mod pipeline_test;
#[cfg(test)]
mod positional_test;
#[cfg(test)]
mod update_test;
#[cfg(test)]
mod write_test;

use std::cmp::Ordering;

use bson::{RawBson, RawBsonRef, RawDocument, RawDocumentBuf};

pub use replacement::replace;

use crate::aggregate::UpdatePipeline;
use crate::error::{Error, ErrorCode, Result};
use crate::expr::Bindings;
use crate::filter::{Filter, FilterContext, WorkScope};
use crate::limits::UPDATE_CHANGES_MAX;
use crate::semantics;
use crate::value::check::{check_at, check_size};
use crate::value::path::overlaps;
use crate::value::{Path, check_document, malformed, type_name};
use crate::work_meter::Meter;
use lookup::Lookup;
use operator::Operator;
use positional::{Positional, Selector};
use tree::Tree;

/// The key of an update document that holds the stages of a pipeline update.
pub const PIPELINE: &str = "$pipeline";

/// The key of an update document that holds the filters for `$[name]` paths.
pub const ARRAY_FILTERS: &str = "$arrayFilters";

/// What an update may refer to besides the document.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UpdateContext {
    /// The time of the request in milliseconds since 1970, for `$currentDate`.
    pub now_ms: i64,
}

/// A parsed update.
#[derive(Debug, Clone)]
pub struct Update {
    /// By path.
    changes: Vec<Change>,
    /// Present if a path has a positional component.
    positional: Option<Positional>,
    /// Excludes `changes`.
    pipeline: Option<UpdatePipeline>,
}

/// The effect of an update on one document.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Effect {
    /// The document after the update; `None` if it is unchanged.
    pub after: Option<RawDocumentBuf>,
    /// Whether the document counts as modified. An unchanged one may, for example if `$slice` removes what `$push` added.
    pub modified: bool,
}

impl From<Option<RawDocumentBuf>> for Effect {
    fn from(after: Option<RawDocumentBuf>) -> Self {
        let modified = after.is_some();
        Self { after, modified }
    }
}

#[derive(Debug, Clone)]
struct Change {
    path: Path,
    operator: Operator,
    operand_bytes: usize,
}

/// What an operator makes of the value at its path.
enum Outcome {
    /// Leaves it.
    Keep,
    /// Puts a value there.
    Set(RawBson),
    /// Takes it away.
    Remove,
}

impl Update {
    /// Parses `{$operator: {path: operand, ...}, ...}` or `{$pipeline: [stage, ...]}`; an empty update changes nothing.
    /// There is no filter for `$` or for variables to refer to; see [`parse_for`](Self::parse_for).
    pub fn parse(update: &RawDocument, context: &UpdateContext) -> Result<Self> {
        Self::parse_for(update, &RawDocumentBuf::new(), context)
    }

    /// Parses the update of a request. `filter` is the request's own filter, without the conditions of a guard. It
    /// determines the element that `$` stands for and defines the variables.
    pub fn parse_for(update: &RawDocument, filter: &RawDocument, context: &UpdateContext) -> Result<Self> {
        check_document(update)?;
        let mut changes = Vec::new();
        let (mut stages, mut array_filters, mut has_operator) = (None, None, false);
        for element in update.iter() {
            let (name, operands) = element.map_err(malformed)?;
            match name.as_str() {
                PIPELINE => set_list(&mut stages, PIPELINE, operands)?,
                ARRAY_FILTERS => set_list(&mut array_filters, ARRAY_FILTERS, operands)?,
                name => {
                    has_operator = true;
                    add_operator(&mut changes, name, operands, context)?;
                }
            }
        }
        let array_filters = array_filters.unwrap_or_default();
        let is_positional = |change: &Change| Selector::all_in(&change.path).next().is_some();
        let (mut positional, mut pipeline) = (None, None);
        if stages.is_none() && array_filters.is_empty() && !changes.iter().any(is_positional) {
            let compare = if semantics::is_legacy() { legacy_compare_paths } else { positional::compare_paths };
            changes.sort_by(|a: &Change, b| compare(&a.path, &b.path));
            for pair in changes.windows(2) {
                check_disjoint(&pair[0].path, &pair[1].path)?;
            }
        } else {
            let now_ms = context.now_ms;
            let filter = Filter::parse(filter, &FilterContext { now_ms })?;
            crate::filter::check_references(filter.variables(), [update])?;
            let bindings = Bindings { now_ms, variables: filter.variables(), ..Bindings::default() };
            match stages {
                Some(_) if has_operator || !array_filters.is_empty() => {
                    return Err(Error::invalid(
                        "a pipeline update cannot have update operators or array filters; express them as stages",
                    ));
                }
                Some(stages) => pipeline = Some(UpdatePipeline::parse(&stages, bindings)?),
                None => {
                    let array_filters = array_filters::parse(&array_filters, &bindings)?;
                    positional = Some(Positional::new(&mut changes, filter, array_filters)?);
                }
            }
        }
        Ok(Self { changes, positional, pipeline })
    }

    /// The document after the update; `None` when it is the same. `inserting` says that `before` is
    /// the beginning of a document that an upsert creates, which enables `$setOnInsert`.
    pub fn apply(&self, before: &RawDocument, inserting: bool) -> Result<Option<RawDocumentBuf>> {
        Ok(self.effect(before, inserting)?.after)
    }

    /// Like [`apply`](Self::apply), and also reports whether the document counts as modified.
    pub fn effect(&self, before: &RawDocument, inserting: bool) -> Result<Effect> {
        let is_metered = self.is_positional() || self.is_pipeline();
        let _meter = is_metered.then(|| Meter::start(WorkScope::of_command(0)));
        let _shared = WorkScope::open();
        if let Some(pipeline) = &self.pipeline {
            let output = pipeline.apply(before)?;
            if output.as_bytes() == before.as_bytes() {
                return Ok(None.into());
            }
            let after = replace(Some(before), &output)?;
            return Ok(Effect { after: (after.as_bytes() != before.as_bytes()).then_some(after), modified: true });
        }
        let mut edit = Edit { before, tree: Tree::new(before)?, inserting, modified: false };
        if let Some(positional) = &self.positional {
            for change in positional.expand(&self.changes, before, inserting)? {
                edit.apply(&change.path, change.operator, Some(change.current))?;
            }
        } else {
            for change in &self.changes {
                edit.apply(&change.path, &change.operator, None)?;
            }
        }
        let after = edit.tree.into_document()?;
        if after.as_bytes() == before.as_bytes() {
            return Ok(Effect { after: None, modified: edit.modified });
        }
        // Its parts were checked when they came, or with `before`.
        check_size(&after)?;
        check_id(before, &after)?;
        Ok(Some(after).into())
    }

    /// Whether the update may change the value at `path` or inside it. A pipeline may change any value.
    pub fn touches(&self, path: &str) -> bool {
        let touches = |change: &Change| {
            let mut pairs = change.path.parts().iter().zip(path.split('.'));
            pairs.all(|(part, name)| *part.name == *name || Selector::of(&part.name).is_some())
        };
        self.is_pipeline() || self.changes.iter().any(touches)
    }

    /// Whether a path has a positional component.
    pub(crate) fn is_positional(&self) -> bool {
        self.positional.is_some()
    }

    /// Whether the update is a pipeline.
    pub fn is_pipeline(&self) -> bool {
        self.pipeline.is_some()
    }

    /// Whether the update changes nothing in any document.
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.pipeline.as_ref().is_none_or(UpdatePipeline::is_empty)
    }
}

/// The application of update operators to one document.
struct Edit<'a> {
    before: &'a RawDocument,
    tree: Tree<'a>,
    inserting: bool,
    /// An operator counts as a modification even if the document stays the same.
    modified: bool,
}

impl Edit<'_> {
    /// Applies one operator. `known` is the value at `path`, if it has been looked up.
    fn apply(&mut self, path: &Path, operator: &Operator, known: Option<Lookup<'_>>) -> Result<()> {
        let parts = path.parts();
        let current = known.map_or_else(|| self.tree.get(parts), Lookup::value);
        if !semantics::is_legacy() {
            if let (None, Some(name)) = (current, operator.removal_name()) {
                let lookup = known.map_or_else(|| Lookup::at(self.before, path), Ok)?;
                lookup.unblocked(name, path)?;
            }
            self.modified |= match operator {
                Operator::Push(push) => push.modifies(current),
                // Also an array element that is null already.
                Operator::Unset => current.is_some(),
                _ => false,
            };
        }
        let outcome = match operator {
            Operator::SetOnInsert(_) if !self.inserting => Outcome::Keep,
            Operator::Unset if current.is_none() => Outcome::Keep,
            Operator::RenameFrom(source) => self.rename(source, path)?,
            operator => operator.evaluate(path.as_str(), current)?,
        };
        match outcome {
            Outcome::Keep => Ok(()),
            Outcome::Set(value) => {
                check_at(path.as_str(), value.as_raw_bson_ref(), parts.len())?;
                self.tree.set(path, value)
            }
            Outcome::Remove => self.tree.remove(parts),
        }
    }

    /// The outcome of `$rename` at its target.
    fn rename(&self, source: &Path, target: &Path) -> Result<Outcome> {
        if !semantics::is_legacy() {
            let lookup = Lookup::at(self.before, source)?;
            if lookup.unblocked("$rename", source)?.is_none() {
                return Ok(Outcome::Keep);
            }
        }
        let Some(value) = tree::field(self.before, source)? else {
            return Ok(Outcome::Keep);
        };
        tree::field(self.before, target)?;
        Ok(Outcome::Set(value.into()))
    }
}

/// Reads the array of objects under the key `name`, which may occur once.
fn set_list<'a>(list: &mut Option<Vec<&'a RawDocument>>, name: &str, value: RawBsonRef<'a>) -> Result<()> {
    let refused = |found| {
        Error::invalid(format!("'{name}' takes an array of objects, but has a value of type {}", type_name(found)))
    };
    let mut documents = Vec::new();
    for element in value.as_array().ok_or_else(|| refused(value))? {
        let element = element.map_err(malformed)?;
        documents.push(element.as_document().ok_or_else(|| refused(element))?);
    }
    match list.replace(documents) {
        Some(_) => Err(Error::invalid(format!("the update has '{name}' twice; keep one"))),
        None => Ok(()),
    }
}

fn add_operator(
    changes: &mut Vec<Change>,
    name: &str,
    operands: RawBsonRef<'_>,
    context: &UpdateContext,
) -> Result<()> {
    if !name.starts_with('$') {
        return Err(Error::operator(format!(
            "'{name}' is not an update operator; put it into '$set' or replace the whole document"
        )));
    }
    operator::check_name(name)?;
    let RawBsonRef::Document(operands) = operands else {
        return Err(Error::invalid(format!(
            "update operator '{name}' takes an object of fields, not a {}",
            type_name(operands)
        )));
    };
    for element in operands.iter_elements() {
        let element = element.map_err(malformed)?;
        let operand = (element.value().map_err(malformed)?, element.size());
        add(changes, name, element.key().as_str(), operand, context)?;
    }
    Ok(())
}

fn add(
    changes: &mut Vec<Change>,
    name: &str,
    path: &str,
    (operand, operand_bytes): (RawBsonRef<'_>, usize),
    context: &UpdateContext,
) -> Result<()> {
    if changes.len() >= UPDATE_CHANGES_MAX {
        return Err(Error::invalid(format!("the update has more than {UPDATE_CHANGES_MAX} changes; split it")));
    }
    let path = parse_path(name, path)?;
    if name == "$rename" {
        let RawBsonRef::String(target) = operand else {
            return Err(Error::invalid(format!("field '{path}': '$rename' takes the new name as a string")));
        };
        let target = parse_path(name, target)?;
        changes.push(Change { path: target, operator: Operator::RenameFrom(path.clone()), operand_bytes });
        changes.push(Change { path, operator: Operator::Unset, operand_bytes });
    } else {
        let operator = Operator::parse(name, path.as_str(), operand, context.now_ms)?;
        changes.push(Change { path, operator, operand_bytes });
    }
    Ok(())
}

fn parse_path(name: &str, path: &str) -> Result<Path> {
    let mut has_matched = false;
    for (depth, part) in path.split('.').enumerate() {
        if part.is_empty() {
            return Err(Error::invalid(format!(
                "'{name}': the path '{path}' has an empty component; specify a field name"
            )));
        }
        let problem = match Selector::of(part) {
            None if !part.starts_with('$') => continue,
            None => "is not a field name; use '$', '$[]' or '$[name]' for array elements",
            Some(_) if name == "$rename" => "is positional; rename whole fields",
            Some(_) if depth == 0 => "is positional; begin the path with the name of an array",
            Some(Selector::Matched) if std::mem::replace(&mut has_matched, true) => {
                "may occur only once; use '$[name]' for nested arrays"
            }
            Some(_) => continue,
        };
        return Err(Error::operator(format!("'{name}': the component '{part}' of the path '{path}' {problem}")));
    }
    Path::parse(path)
}

fn check_disjoint(a: &Path, b: &Path) -> Result<()> {
    if overlaps(a.as_str(), b.as_str()) {
        return Err(Error::new(
            ErrorCode::RequestFailed,
            format!("the update changes '{a}' and '{b}', which overlap; keep one of them"),
        ));
    }
    Ok(())
}

/// The order of release 0.1.0. It is not transitive for names such as `2`, `10` and `1a`.
fn legacy_compare_paths(a: &Path, b: &Path) -> Ordering {
    let mut left = a.parts().iter();
    let mut right = b.parts().iter();
    loop {
        let ordering = match (left.next(), right.next()) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => return Ordering::Less,
            (Some(_), None) => return Ordering::Greater,
            (Some(left), Some(right)) => match (left.index, right.index) {
                (Some(left), Some(right)) => left.cmp(&right),
                _ => left.name.cmp(&right.name),
            },
        };
        if ordering.is_ne() {
            return ordering;
        }
    }
}

/// Refuses a change of `_id`; one that was missing may be added.
fn check_id(before: &RawDocument, after: &RawDocument) -> Result<()> {
    let before = before.get("_id").map_err(malformed)?;
    if before.is_some() && before != after.get("_id").map_err(malformed)? {
        return Err(id_change());
    }
    Ok(())
}

fn id_change() -> Error {
    Error::new(ErrorCode::RequestFailed, "the update changes '_id', which is immutable; insert a new document instead")
}
