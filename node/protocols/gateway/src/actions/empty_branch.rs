//! Refuses a write that reaches further than intended because a branch of its filter is empty.
//!
//! The official SDKs drop undefined values, so they send `_.or([{no: undefined}, {no: 9}])` as `{$or: [{}, {no: 9}]}`.

use bson::{RawBsonRef, RawDocument};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::op::Op;

const EMPTY_BRANCH: &str = "an alternative of `or` is empty or has only undefined values, so the write's `or` matches all documents; omit that alternative";
const EMPTY_CONDITIONS: &str = "every condition of `and` is empty or has only undefined values, so the write matches all documents; to write to all of them, use `where({_id: _.exists(true)})`";

/// Which documents a filter matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    All,
    AllByEmptyConditions,
    AllByEmptyBranch,
    Restricted,
    /// Restricted only by the conditions beside an `or` with an empty branch.
    Widened,
}

impl Scope {
    fn and(self, other: Self) -> Self {
        match (self.min(other), self.max(other)) {
            (Self::AllByEmptyBranch, Self::Restricted) => Self::Widened,
            (_, narrower) => narrower,
        }
    }

    fn or(self, other: Self) -> Self {
        match self.min(other) < Self::Restricted {
            true => Self::AllByEmptyBranch,
            false => self.max(other),
        }
    }
}

/// Checks an operation of an action or of a raw command.
pub(crate) fn check(op: &Op) -> Result<(), Failure> {
    let scope = match op {
        Op::Update { update, .. } => scope(&update.filter),
        Op::Remove { filter, .. } => scope(filter),
        _ => return Ok(()),
    };
    let problem = match scope {
        Scope::AllByEmptyBranch | Scope::Widened => EMPTY_BRANCH,
        Scope::AllByEmptyConditions => EMPTY_CONDITIONS,
        Scope::All | Scope::Restricted => return Ok(()),
    };
    Err(Failure::new(ErrorCode::InvalidParam, problem, Retry::Never))
}

/// The parser of the request has limited the depth.
fn scope(filter: &RawDocument) -> Scope {
    let conditions = filter.iter().flatten().map(|(name, value)| match (name.as_str(), value) {
        ("$and", _) => branches(value).fold(Scope::AllByEmptyConditions, Scope::and),
        ("$or", _) => branches(value).fold(Scope::Restricted, Scope::or),
        ("$all", _) => branches(value).fold(Scope::Restricted, Scope::and),
        (name, RawBsonRef::Document(inner)) if name == "$elemMatch" || !name.starts_with('$') => {
            Scope::Restricted.and(scope(inner))
        }
        _ => Scope::Restricted,
    });
    conditions.fold(Scope::All, Scope::and)
}

fn branches(list: RawBsonRef<'_>) -> impl Iterator<Item = Scope> {
    let branches = list.as_array().into_iter().flatten().flatten();
    branches.map(|branch| branch.as_document().map_or(Scope::Restricted, scope))
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;
    use yunbase_docdb_core::op::UpdateOp;

    use super::*;

    #[test]
    fn an_and_of_empty_conditions_neither_updates_nor_removes() {
        for (filter, is_refused) in [
            (rawdoc! { "$and": [{}] }, true),
            (rawdoc! { "$and": [{}, { "$and": [{}] }] }, true),
            (rawdoc! { "$and": [{}, { "open": true }] }, false),
            (rawdoc! { "_id": { "$exists": true } }, false),
        ] {
            let update = UpdateOp { filter: filter.clone(), ..UpdateOp::default() };
            let collection = || "orders".to_owned();
            for op in [
                Op::Update { collection: collection(), update },
                Op::Remove { collection: collection(), filter: filter.clone(), multi: true },
            ] {
                let code = check(&op).err().and_then(|failure| failure.known_code());
                assert_eq!(code, is_refused.then_some(ErrorCode::InvalidParam), "{filter:?}");
            }
        }
    }

    #[test]
    fn an_empty_branch_is_found_wherever_it_widens_a_filter() {
        let or = || rawdoc! { "$or": [{ "no": 9 }, {}] };
        for filter in [
            rawdoc! { "$and": [{ "open": true }, or()] },
            rawdoc! { "$or": [{}], "open": true },
            rawdoc! { "$or": [{ "a": 1 }, { "$and": [or(), { "b": 1 }] }] },
            rawdoc! { "items": { "$elemMatch": or() } },
            rawdoc! { "items": { "$all": [{ "$elemMatch": or() }] } },
        ] {
            assert_eq!(scope(&filter), Scope::Widened, "{filter:?}");
        }
        for filter in [
            rawdoc! { "$and": [{ "open": true }, {}] },
            rawdoc! { "$or": [{ "a": {} }, { "b": 1 }] },
            rawdoc! { "$nor": [or()] },
            rawdoc! { "saved": { "$eq": or() } },
        ] {
            assert_eq!(scope(&filter), Scope::Restricted, "{filter:?}");
        }
    }
}
