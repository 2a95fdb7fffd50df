//! How a cursor is opened and continued with the existing operations.
//!
//! `$cursor` as a key of a find's filter, or as the last stage of a pipeline, opens one. `Found.next` is then a token,
//! and a find with that token as `after` reads the next page.

use bson::{RawBsonRef, RawDocument, RawDocumentBuf, cstr, rawdoc};
use serde::Deserialize;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::identity::random_id;
use yunbase_docdb_core::op::Op;

/// No encoded `_id` begins like this.
const TOKEN_PREFIX: &[u8; 8] = b"\xffcursor1";

pub(super) type Id = [u8; 16];

/// The operand of `$cursor`; `true` stands for the defaults.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Options {
    /// A unique name, which makes it safe to repeat the request.
    id: Option<String>,
    /// The name of an earlier cursor whose snapshot is read.
    snapshot: Option<String>,
    /// The snapshot stays open after the last page.
    keep: bool,
}

/// A request for one page.
pub(crate) struct Request {
    pub(super) snapshot: Id,
    pub(super) query: Id,
    pub(super) page: u64,
    /// For the first page: the query, and whether its snapshot is kept afterwards.
    pub(super) opens: Option<(Op, bool)>,
}

impl Request {
    /// The cursor request that `op` is, if it is one.
    pub(crate) fn of(op: &Op) -> Result<Option<Self>, Failure> {
        if let Op::Find { find, .. } = op
            && let Some(token) = find.after.strip_prefix(TOKEN_PREFIX)
        {
            let request = Self::of_token(token);
            return request.map(Some).ok_or_else(|| invalid("the token is truncated"));
        }
        let Some((op, options)) = split(op)? else {
            return Ok(None);
        };
        let query = id_of(&options.id.unwrap_or_else(random_id));
        Ok(Some(Self {
            snapshot: options.snapshot.as_deref().map_or(query, id_of),
            query,
            page: 0,
            opens: Some((op, options.keep)),
        }))
    }

    fn of_token(token: &[u8]) -> Option<Self> {
        let (snapshot, rest) = token.split_first_chunk()?;
        let (query, rest) = rest.split_first_chunk()?;
        let (page, _position) = rest.split_first_chunk()?;
        Some(Self { snapshot: *snapshot, query: *query, page: u64::from_be_bytes(*page), opens: None })
    }

    /// The token of a page. It ends with the `after` that continues a find without the cursor.
    pub(super) fn token(snapshot: Id, query: Id, page: u64, position: &[u8]) -> Vec<u8> {
        [&TOKEN_PREFIX[..], &snapshot, &query, &page.to_be_bytes(), position].concat()
    }

    /// Whether the request begins a snapshot, which needs a read barrier.
    pub(crate) fn takes_snapshot(&self) -> bool {
        self.opens.is_some() && self.snapshot == self.query
    }
}

/// Gives an unnamed cursor a name, so that repeated attempts of one call reach the same cursor. Returns whether `op` is
/// a cursor request.
pub(crate) fn named(op: &mut Op) -> Result<bool, Failure> {
    match split(op)? {
        Some((query, options)) if options.id.is_none() => {
            *op = opening(query, options.snapshot, options.keep);
            Ok(true)
        }
        _ => Ok(Request::of(op)?.is_some()),
    }
}

/// The request that opens a new cursor for a find or an aggregation.
pub(crate) fn opening(mut op: Op, snapshot: Option<String>, keep: bool) -> Op {
    let mut options = rawdoc! { "id": random_id(), "keep": keep };
    if let Some(snapshot) = snapshot {
        options.append(cstr!("snapshot"), snapshot);
    }
    match &mut op {
        Op::Find { find, .. } => find.filter.append(cstr!("$cursor"), options),
        Op::Aggregate { pipeline, .. } => pipeline.push(rawdoc! { "$cursor": options }),
        _ => {}
    }
    op
}

/// The query without `$cursor`, and the options.
fn split(op: &Op) -> Result<Option<(Op, Options)>, Failure> {
    let holder: Option<&RawDocument> = match op {
        Op::Find { find, .. } => Some(&find.filter),
        Op::Aggregate { pipeline, .. } => pipeline.last().map(AsRef::as_ref),
        _ => None,
    };
    let Some((holder, Ok(Some(operand)))) = holder.map(|holder| (holder, holder.get("$cursor"))) else {
        return Ok(None);
    };
    let options = match operand {
        RawBsonRef::Boolean(true) => Options::default(),
        RawBsonRef::Document(options) => {
            bson::deserialize_from_slice(options.as_bytes()).map_err(|error| invalid(&error.to_string()))?
        }
        _ => return Err(invalid("'$cursor' is neither true nor an object")),
    };
    let mut rest = RawDocumentBuf::new();
    for element in holder {
        let (name, value) = element.map_err(|error| invalid(&error.to_string()))?;
        if name.as_str() != "$cursor" {
            rest.append(name, value);
        }
    }
    let mut op = op.clone();
    match &mut op {
        Op::Find { find, .. } => find.filter = rest,
        Op::Aggregate { pipeline, .. } if rest.is_empty() => drop(pipeline.pop()),
        _ => return Err(invalid("'$cursor' must be a stage of its own")),
    }
    Ok(Some((op, options)))
}

fn id_of(name: &str) -> Id {
    let mut id = Id::default();
    blake3::Hasher::new().update(name.as_bytes()).finalize_xof().fill(&mut id);
    id
}

fn invalid(problem: &str) -> Failure {
    Failure::new(
        ErrorCode::InvalidParam,
        format!("invalid cursor request: {problem}; see the section on cursors in the manual"),
        Retry::Never,
    )
}
