//! Projections: which fields of a found document are returned.
//!
//! Either the named fields and `_id`, or all but the named ones. Paths enter arrays of documents.
//! Works on raw bytes: fields that are kept whole are copied, not decoded.
//! In an inclusion, computed fields and `$elemMatch` results follow the stored fields, in the order of the projection.

mod parse;
mod positional;

#[cfg(test)]
mod projection_test;

use bson::raw::{CStr, CString};
use bson::{RawArrayBuf, RawBsonRef, RawDocument, RawDocumentBuf};

use crate::error::Result;
use crate::expr::Expression;
use crate::filter::{Filter, FilterContext, Test, WorkScope};
use crate::value::check::{array_document, check_length};
use crate::value::{check_document, malformed};
use crate::work_meter::{Meter, charge};
use positional::Positional;

/// A parsed projection.
#[derive(Debug, Clone)]
pub struct Projection {
    root: Branch,
    inclusive: bool,
    /// Whether anything is projected at all.
    empty: bool,
    /// The path that ends with `.$`.
    positional: Option<Positional>,
}

/// What happens to the fields of one document level that are named.
#[derive(Debug, Clone, Default)]
struct Branch {
    /// By name.
    fields: Vec<(Box<str>, Action)>,
    /// The names in the order of the projection.
    order: Vec<CString>,
    /// Whether a field at this level or below is computed or has `$elemMatch`.
    appends: bool,
}

#[derive(Debug, Clone)]
enum Action {
    /// Returned as it is.
    Include,
    /// Left out.
    Exclude,
    /// Some of its fields are named.
    Inside(Branch),
    /// An array cut to some elements, anything else as it is.
    Slice(Slice),
    /// An array cut to its first element that matches; without one the field is left out.
    FirstMatch(Box<Test>),
    /// The value of an expression on the whole document.
    Computed(Box<Expression>),
}

/// The operand of `$slice`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Slice {
    First(u64),
    Last(u64),
    /// From an index on; a negative one counts from the end.
    From(i64, u64),
}

impl Projection {
    /// Whether whole documents are returned.
    pub fn is_empty(&self) -> bool {
        self.empty
    }

    /// The projected document.
    pub fn apply(&self, document: &RawDocument) -> Result<RawDocumentBuf> {
        if self.empty {
            return Ok(document.to_owned());
        }
        let _meter = self.root.appends.then(|| Meter::start(WorkScope::open()));
        let mut run = Run { root: document, inclusive: self.inclusive, appended_bytes: 0 };
        let projected = run.document(document, &self.root)?;
        if self.root.appends {
            check_document(&projected)?;
        }
        match &self.positional {
            Some(positional) => positional.apply(document, &projected),
            None => Ok(projected),
        }
    }

    /// Makes `$` refer to `filter`, the request's own, when the query's filter also has the conditions of a guard.
    pub(crate) fn use_own_filter(&mut self, filter: &RawDocument, now_ms: i64) -> Result<()> {
        if let Some(positional) = &mut self.positional {
            positional.filter = Filter::parse(filter, &FilterContext { now_ms })?;
        }
        Ok(())
    }

    /// The dotted paths that a plain inclusion reads, with `_id` if it is included; `None` for any other projection.
    pub(crate) fn included_paths(&self) -> Option<Vec<String>> {
        let mut paths = Vec::new();
        let is_plain = self.inclusive && self.positional.is_none();
        (is_plain && self.root.collect_included("", &mut paths)).then_some(paths)
    }
}

/// The projection of one document.
struct Run<'a> {
    root: &'a RawDocument,
    inclusive: bool,
    /// Bytes of the fields that were not copied from the document.
    appended_bytes: usize,
}

impl Run<'_> {
    fn document(&mut self, document: &RawDocument, branch: &Branch) -> Result<RawDocumentBuf> {
        let mut out = RawDocumentBuf::new();
        for element in document.iter() {
            let (key, value) = element.map_err(malformed)?;
            match branch.action(key) {
                None | Some(Action::FirstMatch(_)) if self.inclusive => {}
                None | Some(Action::Include) => out.append(key, value),
                Some(Action::Exclude | Action::Computed(_)) => {}
                Some(Action::Inside(branch)) => match value {
                    RawBsonRef::Document(inner) => out.append(key, self.document(inner, branch)?),
                    RawBsonRef::Array(array) => out.append(key, self.array(array, branch)?),
                    _ if branch.appends => out.append(key, self.computed_only(branch)?),
                    _ if self.inclusive => {}
                    value => out.append(key, value),
                },
                Some(Action::Slice(slice)) => match value {
                    RawBsonRef::Array(array) => out.append(key, slice.apply(array)?),
                    value => out.append(key, value),
                },
                Some(Action::FirstMatch(test)) => append_first_match(test, key, value, &mut out)?,
            }
        }
        if self.inclusive && branch.appends {
            self.append_fields(document, branch, &mut out)?;
        }
        Ok(out)
    }

    /// Appends the fields that follow the stored ones.
    fn append_fields(&mut self, document: &RawDocument, branch: &Branch, out: &mut RawDocumentBuf) -> Result<()> {
        charge(branch.order.len() as u64, 0)?;
        for key in &branch.order {
            let stored = || document.get(key.as_str()).map_err(malformed);
            match branch.action(key) {
                Some(Action::Computed(expression)) => {
                    if let Some(value) = expression.value(self.root)?.get() {
                        let length = out.as_bytes().len();
                        out.append(key, value);
                        self.count(out.as_bytes().len() - length)?;
                    }
                }
                Some(Action::FirstMatch(test)) => {
                    if let Some(value) = stored()? {
                        append_first_match(test, key, value, out)?;
                    }
                }
                Some(Action::Inside(inner)) if inner.appends && stored()?.is_none() => {
                    self.count(key.as_str().len())?;
                    out.append(key, self.computed_only(inner)?);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The document that takes the place of a scalar or a missing field with computed fields below it.
    fn computed_only(&mut self, branch: &Branch) -> Result<RawDocumentBuf> {
        let empty = RawDocumentBuf::new();
        self.count(empty.as_bytes().len())?;
        self.document(&empty, branch)
    }

    /// Limits the result while it is built: a field is computed once for each element of the arrays on its path.
    fn count(&mut self, bytes: usize) -> Result<()> {
        self.appended_bytes += bytes;
        check_length(self.appended_bytes)?;
        charge(0, bytes)
    }

    fn array(&mut self, array: &bson::RawArray, branch: &Branch) -> Result<RawArrayBuf> {
        let mut out = RawArrayBuf::new();
        for element in array {
            match element.map_err(malformed)? {
                RawBsonRef::Document(inner) => out.push(self.document(inner, branch)?),
                RawBsonRef::Array(inner) => out.push(self.array(inner, branch)?),
                _ if branch.appends => out.push(self.computed_only(branch)?),
                _ if self.inclusive => {}
                value => out.push(value),
            }
        }
        Ok(out)
    }
}

impl Branch {
    fn action(&self, key: &CStr) -> Option<&Action> {
        let at = self.position(key.as_str()).ok()?;
        Some(&self.fields[at].1)
    }

    /// Adds the included paths; false if a field is anything but included or excluded.
    fn collect_included(&self, prefix: &str, paths: &mut Vec<String>) -> bool {
        self.fields.iter().all(|(name, action)| match action {
            Action::Include => {
                paths.push(format!("{prefix}{name}"));
                true
            }
            Action::Exclude => true,
            Action::Inside(inner) => inner.collect_included(&format!("{prefix}{name}."), paths),
            _ => false,
        })
    }

    /// Where the field called `name` is, or where it would go.
    fn position(&self, name: &str) -> Result<usize, usize> {
        self.fields.binary_search_by(|(field, _)| (**field).cmp(name))
    }
}

impl Slice {
    fn apply(self, array: &bson::RawArray) -> Result<RawArrayBuf> {
        let elements = array_document(array)?.iter_elements();
        let length = elements.count() as u64;
        let (start, count) = match self {
            Self::First(count) => (0, count),
            Self::Last(count) => (length.saturating_sub(count), count),
            Self::From(start, count) if start < 0 => (length.saturating_sub(start.unsigned_abs()), count),
            Self::From(start, count) => (start.unsigned_abs(), count),
        };
        let mut out = RawArrayBuf::new();
        let skipped = usize::try_from(start).unwrap_or(usize::MAX);
        let taken = usize::try_from(count).unwrap_or(usize::MAX);
        for element in array.into_iter().skip(skipped).take(taken) {
            out.push(element.map_err(malformed)?);
        }
        Ok(out)
    }
}

/// Appends an array of the first element that passes an `$elemMatch` test, if there is one.
fn append_first_match(test: &Test, key: &CStr, value: RawBsonRef<'_>, out: &mut RawDocumentBuf) -> Result<()> {
    if let RawBsonRef::Array(array) = value {
        for element in array {
            let element = element.map_err(malformed)?;
            if test.matches_element(element)? {
                out.append(key, RawArrayBuf::from_iter([element]));
                break;
            }
        }
    }
    Ok(())
}
