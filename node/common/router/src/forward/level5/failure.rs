//! A failure as 0.6.0 sends it. It has no kind, so this is the only place that may derive one from a message.

use serde::{Deserialize, Serialize};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::failure_kind::{Blocked, FailureKind};
use yunbase_docdb_core::ErrorKind;

use crate::forward::codec::Version;

/// Parts of the messages of denials that no rule can lift.
const UNCONDITIONAL: [&str; 4] =
    ["is set by the server", "restricted to administrators", "a pipeline joins more than", "reserved for the system"];
/// Parts of the refusals of calls that could pass for one of WeChat's.
const FORGERIES: [&str; 3] = ["an event from a client", "from other events", "is a callback of WeChat"];

#[derive(Serialize, Deserialize)]
pub(super) struct WireFailure {
    code: String,
    message: String,
    retry: u8,
}

impl From<Failure> for WireFailure {
    fn from(failure: Failure) -> Self {
        let retry = match failure.retry {
            Retry::Never => 0,
            Retry::Safe => 1,
            Retry::SameSequence => 2,
        };
        Self { code: failure.code.into_owned(), message: failure.message, retry }
    }
}

impl From<WireFailure> for Failure {
    fn from(wire: WireFailure) -> Self {
        let retry = match wire.retry {
            0 => Retry::Never,
            1 => Retry::Safe,
            _ => Retry::SameSequence,
        };
        let kind = kind_of(&wire.code, &wire.message).map(Box::new);
        Self { kind, ..Self::new(wire.code, wire.message, retry) }
    }
}

/// The kind for a peer's span that has none, if the cluster is at a `level` at which that peer may run 0.6.0.
pub fn kind_of_peers_span(level: u32, code: &str, message: &str) -> Option<FailureKind> {
    match Version::at_level(level) {
        Version::Level5 => kind_of(code, message),
        Version::Level6 => None,
    }
}

/// The collection for which the hint in `text` has the command that creates an index.
pub(super) fn unindexed_in(text: &str) -> Option<String> {
    let (collection, rest) = text.split_once("scans collection `")?.1.split_once('`')?;
    rest.contains("; add an index with `").then(|| collection.to_owned())
}

/// The kind that this release gives the failure which 0.6.0 words as `message`. That release's texts can no longer change.
fn kind_of(code: &str, message: &str) -> Option<FailureKind> {
    let says = |parts: &[&str]| parts.iter().any(|part| message.contains(part));
    let between = |before: &str, after: &str| Some(message.split_once(before)?.1.split_once(after)?.0.to_owned());
    let before = |end: &str| Some(message.split_once(end)?.0.to_owned());
    let collection = || between("collection '", "'");
    Some(match code {
        "DATABASE_COLLECTION_NOT_EXIST" => ErrorKind::CollectionMissing { collection: collection()? }.into(),
        "DATABASE_PERMISSION_DENIED" if says(&UNCONDITIONAL) => ErrorKind::NoRuleAllows.into(),
        "DATABASE_PERMISSION_DENIED" => {
            ErrorKind::RulesRefuse { collection: collection()?, is_admin_only: message.ends_with("(ADMINONLY)") }.into()
        }
        "DATABASE_DUPLICATE_WRITE" => ErrorKind::DuplicateKey { index: between("unique index '", "'")? }.into(),
        "DATABASE_REQUEST_FAILED" if says(&[", according to the schema"]) => {
            let field = message.strip_prefix("field '").and_then(|rest| rest.split_once("' "));
            ErrorKind::SchemaViolation { field: field.unwrap_or_default().0.to_owned() }.into()
        }
        "DATABASE_REQUEST_FAILED" if says(&["has none; create one", "has no 2dsphere index"]) => {
            ErrorKind::IndexMissing { collection: collection()? }.into()
        }
        "EXCEED_REQUEST_LIMIT" | "SERVER_TIMEOUT" if says(&["; add an index with `"]) => {
            FailureKind::IndexAdvised { collection: unindexed_in(message)? }
        }
        "EXCEED_REQUEST_LIMIT" | "EXCEED_RATELIMIT" if says(&["the quota `"]) => {
            FailureKind::Policy { setting: between("the quota `", "`")? }
        }
        "EXCEED_REQUEST_LIMIT" => {
            ErrorKind::ScanLimit { problem: before("; add an index")?, is_time: says(&["time limit"]) }.into()
        }
        "STORAGE_EXCEED_AUTHORITY" if says(&["rule"]) => FailureKind::FileRules,
        "PERMISSION_DENIED" if message.starts_with("the rule `") => {
            FailureKind::InvokeRule { function: between("to call `", "`")?, problem: before("; an administrator")? }
        }
        "PERMISSION_DENIED" => FailureKind::CallerUnlisted {
            function: between("among the `callers` of `", "`")?,
            entry: between(", list \"", "\"")?,
            may_be_forged: says(&FORGERIES),
        },
        "FUNCTION_NOT_FOUND" if says(&[" not supported"]) => FailureKind::BuiltInFunction,
        "EACCES" if says(&["this host is not in"]) => FailureKind::Blocked(Blocked::HostUnlisted),
        "EACCES" if says(&["port 25 is blocked"]) => FailureKind::Blocked(Blocked::MailPort),
        "EACCES" if says(&["which is private"]) => FailureKind::Blocked(Blocked::PrivateNetwork),
        "EACCES" => FailureKind::Blocked(Blocked::SpecialAddress { problem: before(". An operator can allow")? }),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(code: &str, message: &str) -> Option<FailureKind> {
        Failure::from(WireFailure { code: code.into(), message: message.into(), retry: 0 }).kind().cloned()
    }

    #[test]
    fn the_failures_of_the_previous_release_get_their_kinds() {
        for (code, message, expected) in [
            (
                "DATABASE_COLLECTION_NOT_EXIST",
                "collection 'a' does not exist in environment 'e'; create it first",
                ErrorKind::CollectionMissing { collection: "a".into() },
            ),
            (
                "DATABASE_PERMISSION_DENIED",
                "collection 'a' does not allow `read` by end users (ADMINONLY)",
                ErrorKind::RulesRefuse { collection: "a".into(), is_admin_only: true },
            ),
            (
                "DATABASE_PERMISSION_DENIED",
                "field '_openid' of collection 'a' is set by the server; remove it from the request",
                ErrorKind::NoRuleAllows,
            ),
            (
                "DATABASE_DUPLICATE_WRITE",
                "another document of collection 'a' has the same value in unique index 'by_name'",
                ErrorKind::DuplicateKey { index: "by_name".into() },
            ),
            (
                "DATABASE_REQUEST_FAILED",
                "field 'price' is missing, according to the schema of collection 'a'; correct the document",
                ErrorKind::SchemaViolation { field: "price".into() },
            ),
            (
                "EXCEED_REQUEST_LIMIT",
                "the query exceeds the time limit; add an index, narrow the filter or request fewer documents",
                ErrorKind::ScanLimit { problem: "the query exceeds the time limit".into(), is_time: true },
            ),
        ] {
            assert_eq!(received(code, message), Some(expected.into()), "{message}");
        }
        let too_large = "the query exceeds the limit of 9 bytes in a result; lower the limit or project fewer fields";
        assert_eq!(received("EXCEED_REQUEST_LIMIT", too_large), None);
    }

    #[test]
    fn its_refusals_that_must_not_be_lifted_are_recognized() {
        let forged = "`paid` does not accept calls from users, because it is a callback of WeChat, through which users could forge \
                      payments; if pages need it, list \"@users\" among the `callers` of `paid` in yunbase.json";
        let unlisted =
            FailureKind::CallerUnlisted { function: "paid".into(), entry: "@users".into(), may_be_forged: true };
        assert_eq!(received("PERMISSION_DENIED", forged), Some(unlisted));
        let problem = "its address is ::1, which is loopback (this machine)".to_owned();
        let message = format!("{problem}. An operator can allow it");
        assert_eq!(received("EACCES", &message), Some(FailureKind::Blocked(Blocked::SpecialAddress { problem })));
    }
}
