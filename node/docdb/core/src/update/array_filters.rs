//! `$arrayFilters`: the conditions that select the elements for `$[name]`.

use std::collections::BTreeMap;

use bson::raw::CString;
use bson::{RawBsonRef, RawDocument, RawDocumentBuf};

use crate::error::{Error, Result};
use crate::expr::Bindings;
use crate::filter::{Filter, WorkScope};
use crate::limits::UPDATE_CHANGES_MAX;
use crate::value::malformed;
use crate::work_meter::charge;

/// The array filters of an update, by identifier.
pub(super) type ArrayFilters = BTreeMap<String, ArrayFilter>;

/// A filter on the document `{identifier: element}`.
#[derive(Debug, Clone)]
pub(super) struct ArrayFilter {
    identifier: CString,
    filter: Filter,
    conditions: usize,
}

pub(super) fn parse(filters: &[&RawDocument], bindings: &Bindings<'_>) -> Result<ArrayFilters> {
    if filters.len() > UPDATE_CHANGES_MAX {
        return Err(Error::invalid(format!(
            "the update has {} array filters, more than {UPDATE_CHANGES_MAX}; split it",
            filters.len()
        )));
    }
    // Bounds the compilation of the patterns of all filters together.
    let _shared = WorkScope::open();
    let mut parsed = ArrayFilters::new();
    for (index, filter) in filters.iter().enumerate() {
        let filter = ArrayFilter::parse(filter, bindings)
            .map_err(|error| Error::new(error.code, format!("array filter {index}: {}", error.message)))?;
        if let Some(twice) = parsed.insert(filter.identifier.as_str().to_owned(), filter) {
            return Err(Error::invalid(format!(
                "two array filters have the identifier '{}'; combine them with '$and'",
                twice.identifier.as_str()
            )));
        }
    }
    Ok(parsed)
}

impl ArrayFilter {
    fn parse(filter: &RawDocument, bindings: &Bindings<'_>) -> Result<Self> {
        let filter = Filter::parse_with(filter, bindings)?;
        if filter.near().is_some() {
            return Err(Error::operator(
                "'$near' and '$nearSphere' sort query results and are not allowed here; use '$geoWithin' with '$centerSphere'",
            ));
        }
        let paths = filter.paths().unwrap_or_default();
        let mut names = paths.iter().filter_map(|path| path.split('.').next());
        let Some(identifier) = names.next() else {
            return Err(Error::invalid(
                "every condition must be on a field that names the element, as in {\"item.price\": 5}",
            ));
        };
        if let Some(other) = names.find(|name| *name != identifier) {
            return Err(Error::invalid(format!(
                "it uses the identifiers '{identifier}' and '{other}'; write one filter for each"
            )));
        }
        if !identifier.starts_with(|first: char| first.is_ascii_lowercase())
            || !identifier.bytes().all(|byte| byte.is_ascii_alphanumeric())
        {
            return Err(Error::invalid(format!(
                "'{identifier}' is not a valid identifier; use letters and digits, starting with a lowercase letter"
            )));
        }
        Ok(Self { identifier: CString::try_from(identifier).map_err(malformed)?, conditions: paths.len(), filter })
    }

    pub(super) fn matches(&self, element: RawBsonRef<'_>) -> Result<bool> {
        let mut holder = RawDocumentBuf::new();
        holder.append(&self.identifier, element);
        let bytes = holder.as_bytes().len().saturating_mul(self.conditions);
        charge(self.conditions as u64, bytes)?;
        self.filter.matches(&holder)
    }
}
