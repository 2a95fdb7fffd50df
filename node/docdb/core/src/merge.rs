//! The three-way merge of documents, which an undo and the import of an edited export share.
//!
//! The fields in which `wanted` differs from `base` are the edit. A merge writes those into the current document, and
//! leaves all its other fields alone. Objects are merged field by field; an array is a single value. `base` and `wanted`
//! need only contain the fields of the edit.

use std::collections::HashMap;

use bson::raw::CStr;
use bson::{RawBson, RawBsonRef, RawDocument, RawDocumentBuf};

use crate::error::Result;
use crate::value::{arithmetic, equal, malformed};

#[cfg(test)]
mod tests;

/// What a merge does with an edited field whose current value is not that of the base.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resolution {
    /// The field keeps its value, and is a conflict unless that is the wanted one.
    Report,
    /// The field gets the wanted value.
    Overwrite,
    /// The edit's difference is added to the field. It is a conflict unless all three values are numbers. As for `$inc`,
    /// a field that `base` or `wanted` lacks is 0.
    Count,
}

/// A field that both sides have changed. `None` stands for a missing field.
#[derive(Debug, Clone, PartialEq)]
pub struct Conflict {
    /// Its path, with dots.
    pub field: String,
    /// The value that the edit started from.
    pub base: Option<RawBson>,
    /// The value that the edit gave it.
    pub wanted: Option<RawBson>,
    /// The value that it has now.
    pub current: Option<RawBson>,
}

/// The result of [`merge`].
#[derive(Debug, Clone, PartialEq)]
pub struct Merged {
    /// The current document, with every edited field that has no conflict.
    pub document: RawDocumentBuf,
    /// The other edited fields.
    pub conflicts: Vec<Conflict>,
}

/// Applies the edit from `base` to `wanted` to `current`. `resolve` gets the path of each field that both sides have changed.
pub fn merge(
    base: &RawDocument,
    wanted: &RawDocument,
    current: &RawDocument,
    resolve: &dyn Fn(&str) -> Resolution,
) -> Result<Merged> {
    let mut merger = Merger { resolve, conflicts: Vec::new() };
    let document = merger.object("", base, wanted, current)?;
    Ok(Merged { document, conflicts: merger.conflicts })
}

/// The paths of the fields in which two documents differ.
pub fn changed_fields(base: &RawDocument, wanted: &RawDocument) -> Result<Vec<String>> {
    let mut paths = Vec::new();
    collect_changed("", base, wanted, &mut paths)?;
    Ok(paths)
}

fn collect_changed(prefix: &str, base: &RawDocument, wanted: &RawDocument, paths: &mut Vec<String>) -> Result<()> {
    let (base, wanted) = (Fields::of(base)?, Fields::of(wanted)?);
    for name in wanted.names_with(&base) {
        match (base.get(name), wanted.get(name)) {
            (from, to) if is_identical(from, to) => {}
            (Some(RawBsonRef::Document(from)), Some(RawBsonRef::Document(to))) => {
                collect_changed(&format!("{prefix}{}.", name.as_str()), from, to, paths)?;
            }
            _ => paths.push(format!("{prefix}{}", name.as_str())),
        }
    }
    Ok(())
}

/// The fields of an object, in order and by name.
struct Fields<'a> {
    names: Vec<&'a CStr>,
    values: HashMap<&'a str, RawBsonRef<'a>>,
}

impl<'a> Fields<'a> {
    fn of(object: &'a RawDocument) -> Result<Self> {
        let (mut names, mut values) = (Vec::new(), HashMap::new());
        for element in object.iter() {
            let (name, value) = element.map_err(malformed)?;
            if !values.contains_key(name.as_str()) {
                values.insert(name.as_str(), value);
                names.push(name);
            }
        }
        Ok(Self { names, values })
    }

    fn get(&self, name: &CStr) -> Option<RawBsonRef<'a>> {
        self.values.get(name.as_str()).copied()
    }

    /// These names, and then those that only `other` has.
    fn names_with(&self, other: &Self) -> Vec<&'a CStr> {
        let added = other.names.iter().filter(|name| self.get(name).is_none());
        self.names.iter().chain(added).copied().collect()
    }
}

struct Merger<'a> {
    resolve: &'a dyn Fn(&str) -> Resolution,
    conflicts: Vec<Conflict>,
}

type Value<'a> = Option<RawBsonRef<'a>>;

impl Merger<'_> {
    fn object(
        &mut self,
        prefix: &str,
        base: &RawDocument,
        wanted: &RawDocument,
        current: &RawDocument,
    ) -> Result<RawDocumentBuf> {
        let (base, wanted) = (Fields::of(base)?, Fields::of(wanted)?);
        let current = Fields::of(current)?;
        let mut merged = RawDocumentBuf::new();
        for name in current.names_with(&wanted) {
            match (base.get(name), wanted.get(name), current.get(name)) {
                (from, to, now) if is_identical(from, to) => {
                    if let Some(now) = now {
                        merged.append(name, now);
                    }
                }
                (Some(RawBsonRef::Document(from)), Some(RawBsonRef::Document(to)), Some(RawBsonRef::Document(now))) => {
                    let prefix = format!("{prefix}{}.", name.as_str());
                    merged.append(name, self.object(&prefix, from, to, now)?);
                }
                (from, to, now) => {
                    let field = format!("{prefix}{}", name.as_str());
                    if let Some(value) = self.value(field, from, to, now) {
                        merged.append(name, value.as_raw_bson_ref());
                    }
                }
            }
        }
        Ok(merged)
    }

    /// The merged value of one edited field.
    fn value(&mut self, field: String, base: Value<'_>, wanted: Value<'_>, current: Value<'_>) -> Option<RawBson> {
        let owned = |value: Value<'_>| value.map(RawBson::from);
        if is_equal(current, base) {
            return owned(wanted);
        }
        match (self.resolve)(&field) {
            Resolution::Overwrite => return owned(wanted),
            Resolution::Count => {
                if let Some(sum) = counted(base, wanted, current) {
                    return Some(sum);
                }
            }
            Resolution::Report => {}
        }
        if !is_equal(current, wanted) {
            self.conflicts.push(Conflict { field, base: owned(base), wanted: owned(wanted), current: owned(current) });
        }
        owned(current)
    }
}

/// `wanted + (current - base)`. That order keeps a fraction exact where the others have changed the field by whole numbers.
fn counted(base: Value<'_>, wanted: Value<'_>, current: Value<'_>) -> Option<RawBson> {
    let [base, wanted] = [base, wanted].map(|value| value.unwrap_or(RawBsonRef::Int32(0)));
    let others = arithmetic::combine(current?, base, i64::checked_sub, |a, b| a - b)?;
    arithmetic::add(wanted, others.as_raw_bson_ref())
}

/// Whether both are missing, or compare as equal in a query. Clients rewrite a number in another type without changing it.
fn is_equal(a: Value<'_>, b: Value<'_>) -> bool {
    match (a, b) {
        (Some(a), Some(b)) => equal(a, b),
        (a, b) => a.is_none() && b.is_none(),
    }
}

/// Whether both are missing, or have the same type and bytes.
fn is_identical(a: Value<'_>, b: Value<'_>) -> bool {
    match (a, b) {
        (Some(RawBsonRef::Double(a)), Some(RawBsonRef::Double(b))) => a.to_bits() == b.to_bits(),
        _ => a == b,
    }
}
