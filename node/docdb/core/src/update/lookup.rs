//! The value at an update path. Unlike a filter path, it enters an array only by index.

use bson::{RawBsonRef, RawDocument};

use crate::error::{Error, ErrorCode, Result};
use crate::value::path::Part;
use crate::value::{Path, malformed, type_name};

/// What a path leads to.
#[derive(Debug, Clone, Copy)]
pub(super) enum Lookup<'a> {
    Found(RawBsonRef<'a>),
    /// A field or an array element on the path does not exist.
    Missing,
    /// The path continues below a scalar, or names a field of an array. Holds the type of that value.
    Blocked(&'static str),
}

impl<'a> Lookup<'a> {
    pub(super) fn at(document: &'a RawDocument, path: &Path) -> Result<Self> {
        let root = Self::Found(RawBsonRef::Document(document));
        path.parts().iter().try_fold(root, Self::child)
    }

    pub(super) fn child(self, part: &Part) -> Result<Self> {
        let child = match (self, part.index) {
            (Self::Found(RawBsonRef::Document(document)), _) => document.get(&part.name),
            (Self::Found(RawBsonRef::Array(array)), Some(index)) => array.get(index),
            (Self::Found(other), _) => return Ok(Self::Blocked(type_name(other))),
            _ => return Ok(self),
        };
        Ok(child.map_err(malformed)?.map_or(Self::Missing, Self::Found))
    }

    pub(super) fn value(self) -> Option<RawBsonRef<'a>> {
        match self {
            Self::Found(value) => Some(value),
            Self::Missing | Self::Blocked(_) => None,
        }
    }

    /// Like [`value`](Self::value), but a blocked path is an error of `operator`.
    pub(super) fn unblocked(self, operator: &str, path: &Path) -> Result<Option<RawBsonRef<'a>>> {
        match self {
            Self::Blocked(kind) => Err(Error::new(
                ErrorCode::RequestFailed,
                format!(
                    "'{operator}' cannot follow the path '{path}' through a value of type {kind}; correct the path, or exclude such documents in the filter"
                ),
            )),
            _ => Ok(self.value()),
        }
    }
}
