//! Reduces two versions of a document to the fields in which they differ, in the form that `merge` takes.
//!
//! This runs for every update, so it copies bytes and decodes no value.

use std::collections::HashMap;

use bson::{RawBsonRef, RawDocument, RawDocumentBuf};

use super::splice::{self, Difference, Splice};
use crate::error::Result;
use crate::value::element::{ARRAY, DOCUMENT, Element, elements};
use crate::value::writer::Writer;

/// The differing fields of two documents.
pub(super) struct Parts {
    pub(super) before: RawDocumentBuf,
    pub(super) after: RawDocumentBuf,
    /// Their paths, with dots.
    pub(super) fields: Vec<String>,
}

/// The fields that differ and that `is_wanted` accepts.
pub(super) fn changed(before: &RawDocument, after: &RawDocument, is_wanted: &dyn Fn(&str) -> bool) -> Result<Parts> {
    Ok(compare(before, after, is_wanted, false)?.0)
}

/// All fields that differ, as a revision records them. If it `may_splice`, large arrays have only their differing elements.
pub(super) fn recorded(before: &RawDocument, after: &RawDocument, may_splice: bool) -> Result<(Parts, Vec<Splice>)> {
    compare(before, after, &|_| true, may_splice)
}

/// The value at a path of objects.
pub(super) fn at<'a>(document: &'a RawDocument, path: &str) -> Option<RawBsonRef<'a>> {
    let start = RawBsonRef::Document(document);
    path.split('.').try_fold(start, |value, name| value.as_document()?.get(name).ok()?)
}

fn compare(
    before: &RawDocument,
    after: &RawDocument,
    is_wanted: &dyn Fn(&str) -> bool,
    may_splice: bool,
) -> Result<(Parts, Vec<Splice>)> {
    let mut comparison = Comparison {
        is_wanted,
        may_splice,
        before: Writer::default(),
        after: Writer::default(),
        fields: Vec::new(),
        splices: Vec::new(),
    };
    comparison.before.begin();
    comparison.after.begin();
    comparison.objects("", before, after)?;
    let parts = Parts {
        before: comparison.before.into_document()?,
        after: comparison.after.into_document()?,
        fields: comparison.fields,
    };
    Ok((parts, comparison.splices))
}

/// The difference of two arrays, if it is worth recording in their place.
fn difference<'a>(old: Option<Element<'a>>, new: Option<Element<'a>>) -> Result<Option<Difference<'a>>> {
    if let (Some(old), Some(new)) = (old, new)
        && (old.kind, new.kind) == (ARRAY, ARRAY)
        && let (Some(old), Some(new)) = (old.nested()?, new.nested()?)
    {
        return splice::between(old, new);
    }
    Ok(None)
}

struct Comparison<'a> {
    is_wanted: &'a dyn Fn(&str) -> bool,
    may_splice: bool,
    before: Writer,
    after: Writer,
    fields: Vec<String>,
    splices: Vec<Splice>,
}

impl Comparison<'_> {
    fn objects(&mut self, prefix: &str, before: &RawDocument, after: &RawDocument) -> Result<()> {
        let (mut olds, mut news) = (elements(before), elements(after));
        // Most updates leave the names in their order.
        let (old, new) = loop {
            match (olds.next().transpose()?, news.next().transpose()?) {
                (None, None) => return Ok(()),
                (Some(old), Some(new)) if old.name == new.name => {
                    self.field(prefix, old.name, Some(old), Some(new))?;
                }
                rest => break rest,
            }
        };
        let news: Vec<Element<'_>> = new.map(Ok).into_iter().chain(news).collect::<Result<_>>()?;
        let mut unmatched: HashMap<_, _> = news.iter().map(|new| (new.name, *new)).collect();
        for old in old.map(Ok).into_iter().chain(olds) {
            let old = old?;
            self.field(prefix, old.name, Some(old), unmatched.remove(old.name))?;
        }
        for new in news.iter().filter(|new| unmatched.contains_key(new.name)) {
            self.field(prefix, new.name, None, Some(*new))?;
        }
        Ok(())
    }

    fn field(&mut self, prefix: &str, name: &[u8], old: Option<Element<'_>>, new: Option<Element<'_>>) -> Result<()> {
        if old.map(|old| old.whole) == new.map(|new| new.whole) {
            return Ok(());
        }
        let path = format!("{prefix}{}", String::from_utf8_lossy(name));
        // An undo finds a spliced array by its path, which a dot in a name would mislead.
        let may_splice = self.may_splice && !name.contains(&b'.');
        if let (Some(old), Some(new)) = (old, new)
            && (old.kind, new.kind) == (DOCUMENT, DOCUMENT)
            && let (Some(old), Some(new)) = (old.nested()?, new.nested()?)
        {
            let (lengths, found) = ((self.before.len(), self.after.len()), self.fields.len());
            let starts = (self.before.open_document(name), self.after.open_document(name));
            let outside = std::mem::replace(&mut self.may_splice, may_splice);
            self.objects(&format!("{path}."), old, new)?;
            self.may_splice = outside;
            self.before.close(starts.0)?;
            self.after.close(starts.1)?;
            if self.fields.len() == found {
                self.before.truncate(lengths.0);
                self.after.truncate(lengths.1);
            }
        } else if may_splice && let Some(difference) = difference(old, new)? {
            splice::write_array(&mut self.before, name, &difference.removed)?;
            splice::write_array(&mut self.after, name, &difference.added)?;
            self.splices.push(Splice { field: path.clone(), hunks: difference.hunks });
            self.fields.push(path);
        } else if (self.is_wanted)(&path) {
            self.before.raw(old.map_or(&[][..], |old| old.whole));
            self.after.raw(new.map_or(&[][..], |new| new.whole));
            self.fields.push(path);
        }
        Ok(())
    }
}
