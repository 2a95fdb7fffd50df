//! The permission that each command needs for its change.
//!
//! A dry run may send no request that needs it, and a real run may first be refused a preparatory request. This module checks it
//! for the first, and names it for the second. It grants nothing: the node authorizes every request.

use std::sync::OnceLock;

use clap::{ArgMatches, FromArgMatches as _};
use yunbase_base::roles::{Action, Grant, Place, Role, permits};
use yunbase_client::proto::{WhoAmIRequest, WhoAmIResponse};

use crate::connection::Connection;
use crate::dispatch::in_runtime;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::print_warning;
use crate::target::TargetArgs;

/// The permission of the command that this process runs.
static NEEDED: OnceLock<Action> = OnceLock::new();

/// Notes the permission of the command line. For a dry run, also warns if the caller lacks it; a viewer may still preview.
pub fn prepare(program: &ArgMatches) {
    let (mut words, mut matches) = (Vec::new(), program);
    while let Some((word, inner)) = matches.subcommand() {
        words.push(word);
        matches = inner;
    }
    let Some(action) = needed(&words, matches) else {
        return;
    };
    let is_self_service = matches!(words[..], ["operator", "password"] | ["operator", "wechat", "unlink"]);
    if !is_self_service {
        NEEDED.get_or_init(|| action);
    }
    if !is_set(matches, "dry_run") {
        return;
    }
    let account = texts(matches, "name").pop().filter(|_| is_self_service);
    let matches = matches.clone();
    in_runtime(Box::pin(async move {
        // The command reports other failures itself, and some dry runs work without a cluster.
        if let Err(error) = check(action, account, &matches).await
            && error.exit == Exit::Auth
        {
            print_warning(format_args!("the real run would be refused: {error}"));
        }
        Exit::Ok
    }));
}

fn is_set(matches: &ArgMatches, flag: &str) -> bool {
    matches!(matches.try_get_one::<bool>(flag), Ok(Some(true)))
}

fn texts(matches: &ArgMatches, id: &str) -> Vec<String> {
    let values = matches.try_get_raw(id).ok().flatten().into_iter().flatten();
    values.map(|value| value.to_string_lossy().into_owned()).collect()
}

/// The paths of a `storage` command; a destination comes last.
fn places(matches: &ArgMatches) -> Vec<String> {
    ["place", "places", "source", "destination"].map(|id| texts(matches, id)).concat()
}

/// `None` for a command that changes nothing in a cluster, or whose dry run the node authorizes like the change.
fn needed(words: &[&str], matches: &ArgMatches) -> Option<Action> {
    let has_any = |ids: &[&str]| ids.iter().any(|id| !texts(matches, id).is_empty());
    let is_publishable =
        is_set(matches, "publishable") || texts(matches, "key").iter().any(|key| key.starts_with("pk_"));
    Some(match words {
        ["auth", "wechat", ..] => return needed(&words[1..], matches),
        ["storage", "cp" | "sync"] => match places(matches).last() {
            Some(to) if to.starts_with(':') || to.starts_with("cloud://") => Action::DataWrite,
            _ => Action::DataRead,
        },
        ["wechat", "notices" | "orders"] => {
            return has_any(&["retry", "discard", "acknowledge", "redeliver", "look_up"]).then_some(Action::DataWrite);
        }
        ["user", "address"] => return has_any(&["set", "remove"]).then_some(Action::UserChange),
        ["cluster", "balance"] => return has_any(&["mode"]).then_some(Action::ClusterChange),
        ["fn", "dead-letters"] => {
            return has_any(&["retry", "discard"]).then_some(Action::DataWrite);
        }
        ["fn", "delayed"] => return has_any(&["run", "release", "cancel"]).then_some(Action::DataWrite),
        ["fn", "config"] => {
            return has_any(&["set", "secret", "unset"]).then_some(Action::FunctionChange);
        }
        ["key", "create" | "delete"] => match is_publishable {
            true => Action::LoginChange,
            false => Action::KeyChange,
        },
        ["db", "collection", "validator"] => {
            return (has_any(&["schema", "level"]) || is_set(matches, "remove")).then_some(Action::SchemaChange);
        }
        ["db", "export"] => Action::DataRead,
        ["bench"] | ["db", "insert" | "update" | "delete" | "import"] | ["storage", "rm" | "restore"] => {
            Action::DataWrite
        }
        ["db", "collection" | "index", "create" | "drop" | "rename"]
        | ["db", "collection", "restore" | "purge"]
        | ["env", "alias", "add" | "remove"]
        | ["storage", "purge"] => Action::SchemaChange,
        ["rules" | "form" | "policy", "set" | "remove" | "unset" | "preset"] => Action::RulesChange,
        ["deploy"]
        | ["fn" | "site", "deploy" | "rollback" | "delete"]
        | ["service" | "ai", "remove"]
        | ["wechat", "api", "set" | "remove"] => Action::FunctionChange,
        ["user", "create" | "disable" | "enable" | "delete" | "erase" | "reset-password" | "revoke"] => {
            Action::UserChange
        }
        ["auth", "rotate-signing-key"]
        | ["auth", "ticket-key", "create" | "delete"]
        | ["auth", "sender", "remove"]
        | ["wechat", .., "set" | "remove"] => Action::LoginChange,
        ["env", "create" | "delete" | "restore" | "purge"] => Action::EnvironmentChange,
        ["operator", "add" | "role" | "password" | "remove"] | ["operator", "wechat", "set" | "off" | "unlink"] => {
            Action::OperatorChange
        }
        ["auth", "sender", "set" | "test"]
        | ["service" | "ai", "set"]
        | ["backup", "create" | "restore"]
        | ["backup", "schedule", "set" | "resume" | "remove"]
        | ["cluster", .., "transfer" | "remove" | "revoke" | "finalize"]
        | ["env", "move"] => Action::ClusterChange,
        _ => return None,
    })
}

/// The operator `account` needs no permission.
async fn check(action: Action, account: Option<String>, matches: &ArgMatches) -> Result<(), CliError> {
    let target = TargetArgs::from_arg_matches(matches).map_err(|error| CliError::usage(error.to_string()))?;
    let target = target.resolve()?;
    let caller = Connection::of(&target).await?.who_am_i(WhoAmIRequest {}).await?;
    if account.is_some_and(|name| name.to_lowercase() == caller.operator) {
        return Ok(());
    }
    // File ids and publishable keys select their own environment, which the command then reads.
    let selects_env = places(matches).iter().any(|place| place.starts_with("cloud://"))
        || is_set(matches, "publishable")
        || !texts(matches, "key").is_empty();
    let env = texts(matches, "env").pop().or(target.env);
    let place = match &env {
        _ if !action.is_for(Role::Developer) => Place::Cluster,
        Some(env) if !selects_env => Place::Environment(env),
        _ => Place::Anywhere,
    };
    refusal(&caller, action, place).map_or(Ok(()), |message| Err(CliError::new(Exit::Auth, message)))
}

fn refusal(caller: &WhoAmIResponse, action: Action, place: Place<'_>) -> Option<String> {
    if caller.read_only && !action.is_for_read_only_key() {
        let name = action.name();
        return Some(format!("this key is read-only and may not perform `{name}`; use a key with full rights"));
    }
    let grant = |role, env: &str| Grant { role, env: (!env.is_empty()).then(|| env.to_owned()) };
    let (grants, who, remedy) = if caller.operator.is_empty() {
        let who = format!("this key of environment `{}`", caller.env);
        (vec![grant(Role::Owner, &caller.env)], who, "use a key for all environments")
    } else {
        let roles = caller.roles.iter();
        let grants = roles.filter_map(|one| Some(grant(Role::of(&one.role)?, &one.env)));
        let who = format!("operator `{}`", caller.operator);
        (grants.collect(), who, "ask an owner for a role with this permission")
    };
    let location = match place {
        Place::Cluster => " in the cluster".to_owned(),
        Place::Environment(env) => format!(" in environment `{env}`"),
        Place::Anywhere => String::new(),
    };
    (!permits(&grants, action, place)).then(|| format!("{who} may not perform `{}`{location}; {remedy}", action.name()))
}

/// The permission of the command, for the report of a refusal: the refused request may be a preparatory one that needs another.
pub(crate) fn of_command() -> Option<Action> {
    NEEDED.get().copied()
}

#[cfg(test)]
mod tests {
    use yunbase_client::proto;

    use super::*;

    #[test]
    fn roles_and_keys_count_only_where_they_apply() {
        let operator = |role: &str, env: &str| WhoAmIResponse {
            operator: "eve".into(),
            roles: vec![proto::Role { role: role.into(), env: env.into() }],
            ..WhoAmIResponse::default()
        };
        let key = |env: &str| WhoAmIResponse { env: env.into(), ..WhoAmIResponse::default() };
        for (caller, expected) in [
            (operator("owner", ""), [true, true]),
            (operator("developer", "shop"), [true, false]),
            (operator("developer", "other"), [false, false]),
            (operator("viewer", ""), [false, false]),
            (operator("editor", ""), [false, false]),
            (key(""), [true, true]),
            (key("shop"), [true, false]),
            (key("other"), [false, false]),
            (WhoAmIResponse { read_only: true, ..key("") }, [false, false]),
        ] {
            let changes = [(Action::DataWrite, Place::Environment("shop")), (Action::KeyChange, Place::Cluster)];
            let allowed = changes.map(|(action, place)| refusal(&caller, action, place).is_none());
            assert_eq!(allowed, expected, "{caller:?}");
        }
    }
}
