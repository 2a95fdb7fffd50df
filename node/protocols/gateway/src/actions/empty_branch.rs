//! Refuses, or warns of, a write that reaches further than intended because a branch of its filter is empty.
//!
//! The official SDKs drop undefined values, so they send `_.or([{no: undefined}, {no: 9}])` as `{$or: [{}, {no: 9}]}`.

use std::time::Duration;

use bson::{RawBsonRef, RawDocument};
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::Compatibility;
use yunbase_docdb_core::op::Op;
use yunbase_insight::traces::{self, Span};

use super::CallContext;
use crate::functions;

const EMPTY_BRANCH: &str = "an alternative of `or` is empty or has only undefined values, so the write's `or` matches all documents; omit that alternative";
const EMPTY_CONDITIONS: &str = "every condition of `and` is empty or has only undefined values, so the removal matches all documents; to remove them all, use `where({_id: _.exists(true)})`";
/// The sources of chains that a secret key, a timer or a change trigger has started. That of a key's access token is empty.
const OWNERS_SOURCES: [&str; 4] = ["", "server", "wx_trigger", "database"];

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

/// Checks the operation of an action, and returns its warning.
pub(super) fn check(op: &Op, context: &CallContext<'_>) -> Result<Option<String>, Failure> {
    match fault(op) {
        None => Ok(None),
        Some((Scope::AllByEmptyBranch, problem)) => Err(refusal(problem)),
        Some((Scope::AllByEmptyConditions, problem)) if !is_owner(context) => Err(refusal(problem)),
        Some((_, problem)) => warn_or_refuse(op, problem, context).map(Some),
    }
}

/// Checks a raw command, which is never refused below compatibility 0.6.
pub(crate) fn check_command(op: &Op, context: &CallContext<'_>) -> Result<(), Failure> {
    if let Some((_, problem)) = fault(op) {
        warn_or_refuse(op, problem, context)?;
    }
    Ok(())
}

fn fault(op: &Op) -> Option<(Scope, &'static str)> {
    let scope = match op {
        Op::Update { update, .. } => scope(&update.filter),
        Op::Remove { filter, .. } => scope(filter),
        _ => return None,
    };
    match (scope, op) {
        (Scope::AllByEmptyBranch | Scope::Widened, _) => Some((scope, EMPTY_BRANCH)),
        // An update with optional filters may well be meant for all documents.
        (Scope::AllByEmptyConditions, Op::Remove { .. }) => Some((scope, EMPTY_CONDITIONS)),
        _ => None,
    }
}

fn refusal(problem: &str) -> Failure {
    Failure::new(ErrorCode::InvalidParam, problem, Retry::Never)
}

/// Whether no user, stranger or notice has caused the request.
fn is_owner(context: &CallContext<'_>) -> bool {
    let Caller::Administrator { key_id } = &context.caller else {
        return false;
    };
    let functions = context.state.functions.as_ref();
    let grant = functions.and_then(|functions| functions.keys.grant_of(key_id));
    grant.is_none_or(|grant| grant.right.user.is_none() && OWNERS_SOURCES.contains(&&*grant.source))
}

/// Refuses from compatibility 0.6 on. Below it, the warning is listed with the failed requests, because no SDK shows one.
fn warn_or_refuse(op: &Op, problem: &str, context: &CallContext<'_>) -> Result<String, Failure> {
    let CallContext { state, env, caller, .. } = context;
    let auth = state.auth.as_ref();
    if auth.is_some_and(|auth| auth.compatibility(env) >= Compatibility::V0_6) {
        return Err(refusal(problem));
    }
    let warning = format!("{problem}; this is allowed only below compatibility 0.6");
    let recorded = &state.recorder.traces;
    if recorded.is_on(env) {
        let span = Span {
            request_id: context.request_id.to_owned(),
            parent_id: functions::parent_id(state, caller).unwrap_or_default(),
            action: "database.write".to_owned(),
            target: op.collection().unwrap_or_default().to_owned(),
            code: "WARNING".to_owned(),
            message: warning.clone(),
            ..traces::span_of(caller)
        };
        recorded.add(env, span, Duration::ZERO, state.clock.now_unix_ms());
    }
    Ok(warning)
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

    use super::*;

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
