//! The positional projection `a.$`: the first array on the path is reduced to the element that the filter matched.

use bson::{RawArrayBuf, RawBsonRef, RawDocument, RawDocumentBuf};

use crate::error::{Error, ErrorCode, Result};
use crate::filter::{Filter, WorkScope};
use crate::value::path::Part;
use crate::value::{Path, malformed};

#[derive(Debug, Clone)]
pub(super) struct Positional {
    /// Without the final `.$`.
    pub(super) path: Path,
    pub(super) filter: Filter,
}

impl Positional {
    /// Reduces the array in `projected`, which is the projection of `stored`.
    pub(super) fn apply(&self, stored: &RawDocument, projected: &RawDocument) -> Result<RawDocumentBuf> {
        let _shared = WorkScope::open();
        self.reduce(projected, self.path.parts(), self.filter.position(stored)?)
    }

    fn reduce(&self, document: &RawDocument, parts: &[Part], position: Option<usize>) -> Result<RawDocumentBuf> {
        let Some((first, rest)) = parts.split_first() else {
            return Ok(document.to_owned());
        };
        let mut out = RawDocumentBuf::new();
        for element in document.iter() {
            let (key, value) = element.map_err(malformed)?;
            match value {
                _ if key.as_str() != &*first.name => out.append(key, value),
                RawBsonRef::Document(inner) => out.append(key, self.reduce(inner, rest, position)?),
                RawBsonRef::Array(array) => {
                    let element = position.and_then(|index| array.into_iter().nth(index));
                    let element = element.ok_or_else(|| self.unmatched())?.map_err(malformed)?;
                    out.append(key, RawArrayBuf::from_iter([element]));
                }
                _ => out.append(key, value),
            }
        }
        Ok(out)
    }

    fn unmatched(&self) -> Error {
        Error::new(
            ErrorCode::RequestFailed,
            format!(
                "projection field '{}.$' is positional, but the filter matched no element of that array; add a condition on the array, or use '$elemMatch'",
                self.path
            ),
        )
    }
}
