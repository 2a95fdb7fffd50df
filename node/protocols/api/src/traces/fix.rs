//! Names the fix for a failed request, and what it applies to. The CLI and the console take its words from
//! `node/console/src/i18n/*/fixes.json`.

use yunbase_base::call::is_system;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_insight::traces::{CONDITION, CONNECT, FUNCTION, PATH, SITE_PATH, THROWN};
use yunbase_server_proto::Span;

pub(super) const CREATE_COLLECTION: &str = "create_collection";
pub(super) const DEPLOY_FUNCTION: &str = "deploy_function";
pub(super) const RULES: &str = "change_rules";
pub(super) const FILE_RULES: &str = "change_file_rules";
pub(super) const CHANGE_REQUEST: &str = "change_request";
pub(super) const INVOKE_RULE: &str = "change_invoke_rule";
pub(super) const DECLARE_CALLER: &str = "declare_caller";
pub(super) const OPENID_OPTIONAL: &str = "declare_openid_optional";
pub(super) const KEEP_CLOSED: &str = "keep_closed";
pub(super) const ALLOW_HOST: &str = "allow_host";
pub(super) const ALLOW_NETWORK: &str = "allow_network";
pub(super) const MAIL_PORT: &str = "change_mail_port";
pub(super) const KEEP_BLOCKED: &str = "keep_blocked";
pub(super) const REPAIR_FUNCTION: &str = "repair_function";
pub(super) const FUNCTION_PATH: &str = "add_function_path";
pub(super) const SITE_FILE: &str = "add_site_path";

/// Parts of the messages with which the database asks for an index. These errors have no code of their own.
const INDEX_HINTS: [&str; 3] = ["add an index", "2dsphere index", "text index"];
/// Parts of the messages of denials that no rule can lift.
const UNCONDITIONAL: [&str; 3] = ["is set by the server", "restricted to administrators", "a pipeline joins more than"];
/// How the part of a message begins that says how to allow the request.
const WAYS_TO_OPEN: [&str; 2] = ["; an administrator can set", ". An operator can allow"];
/// The refusals of calls that could pass for one of WeChat's.
const FORGERIES: [&str; 3] = ["an event from a client", "from other events", "is a callback of WeChat"];

/// Sets `fix` and `subject`.
pub(super) fn name(span: &mut Span) {
    let (fix, subject) = of(span).unwrap_or_default();
    (span.fix, span.subject) = (fix.to_owned(), subject.to_owned());
    if fix == KEEP_BLOCKED {
        cut_way_to_open(&mut span.message);
    }
}

/// The same for the failures that only a development cluster lists. A trace has no fix for them.
pub(super) fn name_failure(span: &mut Span) {
    let is_missing = span.code == ErrorCode::PathNotFound.as_str() && span.target.starts_with('/');
    let fix = match span.action.as_str() {
        FUNCTION if THROWN.contains(&span.code.as_str()) => REPAIR_FUNCTION,
        PATH if is_missing => FUNCTION_PATH,
        SITE_PATH if is_missing => SITE_FILE,
        _ => return,
    };
    (span.fix, span.subject) = (fix.to_owned(), span.target.clone());
}

pub(super) fn cut_way_to_open(message: &mut String) {
    if let Some(end) = WAYS_TO_OPEN.iter().find_map(|way| message.find(way)) {
        message.truncate(end);
    }
}

/// The function whose list of callers would admit a refused call, and the entry that it lacks.
pub(super) fn missing_caller(message: &str) -> Option<(&str, &str)> {
    between(message, "among the `callers` of `", '`').zip(between(message, ", list \"", '"'))
}

fn between<'a>(text: &'a str, before: &str, after: char) -> Option<&'a str> {
    Some(text.split_once(before)?.1.split_once(after)?.0)
}

fn of(span: &Span) -> Option<(&'static str, &str)> {
    let (target, message) = (span.target.as_str(), span.message.as_str());
    if span.action == CONNECT && span.caller_kind == FUNCTION {
        return Some((of_connection(message)?, target));
    }
    let says = |parts: &[&str]| parts.iter().any(|part| message.contains(part));
    let is_app = matches!(span.caller_kind.as_str(), "user" | "visitor");
    // For a join, the message names another collection than the target.
    let collection = match message.contains(&format!("collection '{target}'")) {
        true => target,
        false => between(message, "collection '", '\'')
            .or_else(|| between(message, "scans collection `", '`'))
            .unwrap_or(target),
    };
    let is_collection = span.action.starts_with("database.") && !collection.is_empty() && !is_system(collection);
    Some(match ErrorCode::parse(&span.code)? {
        ErrorCode::DatabaseCollectionNotExist if is_collection => (CREATE_COLLECTION, collection),
        ErrorCode::DatabasePermissionDenied if is_app && is_collection => match says(&UNCONDITIONAL) {
            true => (CHANGE_REQUEST, collection),
            false => (RULES, collection),
        },
        // Private files and expired links have the same code.
        ErrorCode::StorageExceedAuthority if is_app && message.contains("rule") => (FILE_RULES, FILES),
        ErrorCode::PermissionDenied if message.starts_with("the rule `") => {
            (INVOKE_RULE, between(message, "to call `", '`')?)
        }
        ErrorCode::PermissionDenied if span.action == FUNCTION && says(&FORGERIES) => (KEEP_CLOSED, target),
        ErrorCode::PermissionDenied if span.action == CONDITION => (OPENID_OPTIONAL, target),
        ErrorCode::PermissionDenied => (DECLARE_CALLER, missing_caller(message)?.0),
        // No deploy adds a built-in function of the vendor. The message has the remedy.
        ErrorCode::FunctionNotFound if !message.contains(" not supported") => (DEPLOY_FUNCTION, target),
        ErrorCode::InvalidEnv => ("name_environment", ""),
        ErrorCode::ExceedRequestLimit | ErrorCode::ExceedRatelimit if says(&["`user.", "`env."]) => ("raise_quota", ""),
        _ if is_collection && says(&INDEX_HINTS) => ("add_index", collection),
        _ => return None,
    })
}

/// A user may have chosen the host, so nothing advises opening this machine, the cluster or a metadata service.
fn of_connection(message: &str) -> Option<&'static str> {
    let fixes = [
        ("this host is not in", ALLOW_HOST),
        ("port 25 is blocked", MAIL_PORT),
        ("which is private", ALLOW_NETWORK),
        ("its address is", KEEP_BLOCKED),
    ];
    let found = fixes.into_iter().find(|(part, _)| message.contains(part));
    found.map(|(_, fix)| fix)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(action: &str, caller_kind: &str, code: &str, message: &str) -> Span {
        let mut span = Span {
            action: action.into(),
            target: "it's".into(),
            caller_kind: caller_kind.into(),
            code: code.into(),
            message: message.into(),
            ..Span::default()
        };
        name(&mut span);
        span
    }

    #[test]
    fn the_fix_applies_to_the_collection_that_failed() {
        let denied = ErrorCode::DatabasePermissionDenied;
        for (code, message, expected) in [
            (denied, "collection 'it's' does not allow", (RULES, "it's")),
            (denied, "collection 'users' does not allow", (RULES, "users")),
            (denied, "collection '_sys.users' is reserved", ("", "")),
            (denied, "`_openid` is set by the server", (CHANGE_REQUEST, "it's")),
            (
                ErrorCode::ServerTimeout,
                "it scans collection `users` (9 documents); add an index",
                ("add_index", "users"),
            ),
        ] {
            let span = named("database.aggregate", "user", code.as_str(), message);
            assert_eq!((&*span.fix, &*span.subject), expected, "{message}");
        }
    }

    #[test]
    fn only_a_private_network_is_offered_to_be_opened() {
        for (address, expected) in [
            ("private (RFC 1918)", ALLOW_NETWORK),
            ("a cloud metadata service", KEEP_BLOCKED),
            ("an address of the cluster itself", KEEP_BLOCKED),
        ] {
            let message = format!("its address is A, which is {address}. An operator can allow it");
            let span = named(CONNECT, FUNCTION, "EACCES", &message);
            assert_eq!(span.fix, expected);
            assert_eq!(span.message == message, expected == ALLOW_NETWORK);
        }
    }
}
