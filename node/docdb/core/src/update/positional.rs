//! Positional paths: `$`, `$[]` and `$[name]` are expanded to the indexes that they select in one document.
//!
//! All paths are expanded against the document before the update, so no array filter sees a change.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use bson::{RawBsonRef, RawDocument};

use super::array_filters::ArrayFilters;
use super::lookup::Lookup;
use super::operator::Operator;
use super::{Change, check_disjoint};
use crate::error::{Error, ErrorCode, Result};
use crate::filter::Filter;
use crate::value::path::Part;
use crate::value::{Path, malformed, type_name};
use crate::work_meter::charge;

/// Skipping this many fields or elements costs one step.
const MEMBERS_PER_STEP: usize = 16;

/// An operand is decoded as well as copied for each element, so its bytes are charged this many times.
const OPERAND_WEIGHT: usize = 4;

/// A path component that selects array elements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Selector<'a> {
    /// `$`
    Matched,
    /// `$[]`
    All,
    /// `$[name]`
    Filtered(&'a str),
}

impl<'a> Selector<'a> {
    pub(super) fn of(component: &'a str) -> Option<Self> {
        match component {
            "$" => Some(Self::Matched),
            "$[]" => Some(Self::All),
            _ => Some(Self::Filtered(component.strip_prefix("$[")?.strip_suffix(']')?)),
        }
    }

    pub(super) fn all_in(path: &'a Path) -> impl Iterator<Item = Self> {
        path.parts().iter().filter_map(|part| Self::of(&part.name))
    }
}

/// What the positional components of an update refer to.
#[derive(Debug, Clone)]
pub(super) struct Positional {
    /// The request's filter, if a path contains `$`.
    filter: Option<Filter>,
    array_filters: ArrayFilters,
}

/// An operator with a path that has no positional component.
pub(super) struct Expanded<'a> {
    pub(super) path: Path,
    pub(super) operator: &'a Operator,
    pub(super) current: Lookup<'a>,
}

impl Positional {
    /// Sorts `changes`, and checks them against each other and against the array filters.
    pub(super) fn new(changes: &mut [Change], filter: Filter, array_filters: ArrayFilters) -> Result<Self> {
        changes.sort_by(|a, b| compare_paths(&a.path, &b.path));
        for pair in changes.windows(2) {
            check_disjoint(&pair[0].path, &pair[1].path)?;
            check_same_kind(&pair[0].path, &pair[1].path)?;
        }
        let (mut used, mut needs_filter) = (BTreeSet::new(), false);
        for Change { path, .. } in changes.iter() {
            for selector in Selector::all_in(path) {
                match selector {
                    Selector::Matched => needs_filter = true,
                    Selector::All => {}
                    Selector::Filtered(name) if array_filters.contains_key(name) => {
                        used.insert(name);
                    }
                    Selector::Filtered(name) => {
                        return Err(Error::invalid(format!(
                            "the path '{path}' has no array filter for the identifier '{name}'; add one to '$arrayFilters'"
                        )));
                    }
                }
            }
        }
        if let Some(name) = array_filters.keys().find(|name| !used.contains(&***name)) {
            return Err(Error::invalid(format!(
                "the array filter for the identifier '{name}' is not used; add '$[{name}]' to a path or remove the filter"
            )));
        }
        Ok(Self { filter: needs_filter.then_some(filter), array_filters })
    }

    /// The changes to make in `document`, sorted by path.
    pub(super) fn expand<'a>(
        &self,
        changes: &'a [Change],
        document: &'a RawDocument,
        inserting: bool,
    ) -> Result<Vec<Expanded<'a>>> {
        let mut expansion = Expansion {
            array_filters: &self.array_filters,
            position: match &self.filter {
                Some(filter) if !inserting => filter.position(document)?,
                _ => None,
            },
            expanded: Vec::new(),
        };
        for change in changes {
            let root = Lookup::Found(RawBsonRef::Document(document));
            expansion.descend(change, change.path.parts(), root, &mut String::new(), 0)?;
        }
        let mut expanded = expansion.expanded;
        expanded.sort_by(|a, b| compare_paths(&a.path, &b.path));
        for pair in expanded.windows(2) {
            check_disjoint(&pair[0].path, &pair[1].path)?;
        }
        Ok(expanded)
    }
}

struct Expansion<'p, 'a> {
    array_filters: &'p ArrayFilters,
    position: Option<usize>,
    expanded: Vec<Expanded<'a>>,
}

impl<'a> Expansion<'_, 'a> {
    /// Expands `parts` below `current`, the value at `prefix`. Each change below it costs `steps` to reach `prefix`.
    fn descend(
        &mut self,
        change: &'a Change,
        parts: &[Part],
        current: Lookup<'a>,
        prefix: &mut String,
        steps: u64,
    ) -> Result<()> {
        let Some((part, rest)) = parts.split_first() else {
            let bytes = (prefix.len() + change.operand_bytes) * OPERAND_WEIGHT;
            charge(steps, bytes)?;
            self.expanded.push(Expanded { path: Path::parse(prefix)?, operator: &change.operator, current });
            return Ok(());
        };
        let length = prefix.len();
        let array_filter = match Selector::of(&part.name) {
            Some(Selector::All) => None,
            Some(Selector::Filtered(name)) => self.array_filters.get(name),
            selector => {
                let matched = selector.map(|_| self.matched(change)).transpose()?;
                let part = matched.as_ref().unwrap_or(part);
                let skipped = skipping_cost(current, part);
                charge(skipped, part.name.len())?;
                let searched = match current {
                    Lookup::Found(RawBsonRef::Document(_)) => skipped,
                    _ => 0,
                };
                push_component(prefix, &part.name);
                let child = current.child(part)?;
                self.descend(change, rest, child, prefix, steps + 1 + searched)?;
                prefix.truncate(length);
                return Ok(());
            }
        };
        let Some(RawBsonRef::Array(array)) = current.value() else {
            return Err(Error::new(
                ErrorCode::RequestFailed,
                format!(
                    "the path '{}' needs an array at '{prefix}', which is {}; exclude such documents in the filter",
                    change.path,
                    current
                        .value()
                        .map_or_else(|| "missing".to_owned(), |value| format!("of type {}", type_name(value)))
                ),
            ));
        };
        for (index, element) in array.into_iter().enumerate() {
            let element = element.map_err(malformed)?;
            charge(1, 0)?;
            if array_filter.map_or(Ok(true), |filter| filter.matches(element))? {
                push_component(prefix, &index.to_string());
                self.descend(change, rest, Lookup::Found(element), prefix, steps)?;
                prefix.truncate(length);
            }
        }
        Ok(())
    }

    /// The component that `$` stands for.
    fn matched(&self, change: &Change) -> Result<Part> {
        let index = self.position.ok_or_else(|| {
            Error::new(
                ErrorCode::RequestFailed,
                format!(
                    "the path '{}' contains '$', but the filter matched no array element; add a condition on the array, or use '$[]' for all elements",
                    change.path
                ),
            )
        })?;
        Ok(Part { name: index.to_string().into(), index: Some(index) })
    }
}

/// The steps that it takes at most to find `part` in `current`.
fn skipping_cost(current: Lookup<'_>, part: &Part) -> u64 {
    let members = match current.value() {
        Some(RawBsonRef::Document(document)) => document.iter_elements().count(),
        Some(RawBsonRef::Array(array)) => {
            let index = part.index.unwrap_or_default();
            array.iter_elements().take(index).count()
        }
        _ => 0,
    };
    (members / MEMBERS_PER_STEP) as u64
}

fn push_component(path: &mut String, component: &str) {
    if !path.is_empty() {
        path.push('.');
    }
    path.push_str(component);
}

/// Refuses two paths of which only one continues with `$[..]` where they diverge.
fn check_same_kind(a: &Path, b: &Path) -> Result<()> {
    let mut pairs = a.parts().iter().zip(b.parts());
    match pairs.find(|(a, b)| a != b) {
        Some((left, right)) if left.name.starts_with("$[") != right.name.starts_with("$[") => Err(Error::new(
            ErrorCode::RequestFailed,
            format!("the update changes '{a}' and '{b}', which address one array in different ways; split the update"),
        )),
        _ => Ok(()),
    }
}

/// A total order: names that sort before the digits, then indexes by value, then all other names.
pub(super) fn compare_paths(a: &Path, b: &Path) -> Ordering {
    fn key(part: &Part) -> (bool, usize, &str) {
        match part.index {
            Some(index) => (true, index, ""),
            None => (&*part.name >= "0", usize::MAX, &part.name),
        }
    }
    a.parts().iter().map(key).cmp(b.parts().iter().map(key))
}
