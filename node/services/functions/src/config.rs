//! The configuration of a function version. It is validated at deployment, so later code can rely on it.

use std::collections::BTreeMap;

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::limits::{
    CONCURRENCY_MAX, MEMORY_MIB, MEMORY_MIB_MAX, MEMORY_MIB_MIN, PATHS_MAX, RETRIES, TIMEOUT_S, TIMEOUT_S_MAX,
    TRIGGERS_MAX, VARIABLES_BYTES_MAX,
};
use yunbase_base::functions::paths::{AUTH_PREFIX, bare, other_form};
use yunbase_base::functions::server;
use yunbase_protocol::proto;

use crate::record::{ChangeTrigger, Missed, Timer, VersionConfig};
use crate::{changes, timers};

/// Maximum length of an HTTP path or a host name.
const TEXT_BYTES_MAX: usize = 255;
/// Allowed hosts per function.
const HOSTS_MAX: usize = 100;

/// Prefixes of variables that nobody may set: the vendor's, and ours.
const RESERVED_PREFIXES: [&str; 4] = ["TENCENTCLOUD_", "SCF_", "_SCF_", "YUNBASE_"];

/// Variables that identify the caller. `WX_APPID` is not among them: projects set it to the value that it has anyway.
const RESERVED_NAMES: [&str; 15] = [
    "LOGINTYPE",
    "TCB_CONTEXT_CNFG",
    "TCB_CONTEXT_KEYS",
    "TCB_CUSTOM_USER_ID",
    "TCB_ENV",
    "TCB_ISANONYMOUS_USER",
    "TCB_SEQID",
    "TCB_SOURCE",
    "TCB_SOURCE_IP",
    "TCB_UUID",
    "WX_CLIENTIP",
    "WX_CLIENTIPV6",
    "WX_CONTEXT_KEYS",
    "WX_OPENID",
    "WX_UNIONID",
];

pub(crate) fn refused(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

/// Validates a function name.
pub(crate) fn check_name(name: &str) -> Result<(), Failure> {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_name = (2..=60).contains(&name.len())
        && name.bytes().all(plain)
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.ends_with(|c: char| c.is_ascii_alphanumeric());
    if is_name {
        return Ok(());
    }
    let shown: String = name.chars().filter(|c| !c.is_control()).take(64).collect();
    Err(refused(format!(
        "invalid function name `{shown}`: use 2 to 60 letters, digits, `-` and `_`, beginning with a letter and ending with a letter or digit"
    )))
}

/// Rejects oversized or reserved variables.
pub(crate) fn check_variables<'a>(
    function: &str,
    variables: impl Iterator<Item = (&'a String, usize)>,
) -> Result<(), Failure> {
    let mut bytes = 0;
    for (name, value_bytes) in variables {
        bytes += name.len() + value_bytes;
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        if name.is_empty() || !name.bytes().all(plain) || name.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(refused(format!(
                "invalid variable name `{name}` in function `{function}`: use letters, digits and `_`, not beginning with a digit"
            )));
        }
        let has_prefix = |prefix: &&str| name.starts_with(prefix);
        if RESERVED_PREFIXES.iter().any(has_prefix) || RESERVED_NAMES.contains(&name.as_str()) {
            return Err(refused(format!(
                "the variable `{name}` of `{function}` is set by the cluster; choose another name"
            )));
        }
    }
    if bytes > VARIABLES_BYTES_MAX {
        return Err(refused(format!(
            "the variables and secrets of `{function}` total {bytes} bytes; the limit is {VARIABLES_BYTES_MAX}"
        )));
    }
    Ok(())
}

/// The function of each path in one deploy.
#[derive(Debug, Default)]
pub(crate) struct PathOwners(BTreeMap<String, String>);

impl PathOwners {
    /// Rejects a path that another function has.
    pub(crate) fn add(&mut self, name: &str, paths: &[String]) -> Result<(), Failure> {
        for path in paths {
            let path = bare(path);
            let route = path.strip_suffix("/*").unwrap_or(path).trim_matches('/');
            let other = self.0.insert(route.to_owned(), name.to_owned());
            if let Some(other) = other.filter(|other| other != name) {
                return Err(refused(format!(
                    "functions `{other}` and `{name}` both have the path `/{route}`; remove it from one of them"
                )));
            }
        }
        Ok(())
    }
}

/// The settings of a version, with defaults applied.
pub(crate) fn config_of(function: &str, requested: proto::FunctionConfig) -> Result<VersionConfig, Failure> {
    let bad = |what: String| refused(format!("function `{function}`: {what}"));
    let handler = match requested.handler.as_str() {
        "" => "index.main",
        handler => handler,
    };
    let is_server = handler == server::BOOTSTRAP;
    let (timeout_s, concurrency, concurrency_max) = match is_server {
        true => (server::TIMEOUT_S, server::CONCURRENCY, server::CONCURRENCY),
        false => (TIMEOUT_S, 1, CONCURRENCY_MAX),
    };
    let (module, member) = handler
        .rsplit_once('.')
        .filter(|(module, member)| is_module(module) && is_member(member))
        .or(is_server.then_some((handler, "")))
        .ok_or_else(|| {
            bad(format!("invalid handler `{handler}`: use a module and its export, such as `index.main`"))
        })?;
    let number = |value: u32, default: u32, least: u32, most: u32, what: &str| match value {
        0 => Ok(i64::from(default)),
        value if (least..=most).contains(&value) => Ok(i64::from(value)),
        value => Err(bad(format!("{what} is {value}; it must be between {least} and {most}"))),
    };
    let config = VersionConfig {
        module: module.to_owned(),
        member: member.to_owned(),
        timeout_s: number(requested.timeout_s, timeout_s, 1, TIMEOUT_S_MAX, "the timeout in seconds")?,
        memory_mib: number(requested.memory_mib, MEMORY_MIB, MEMORY_MIB_MIN, MEMORY_MIB_MAX, "the memory in MiB")?,
        concurrency: number(requested.concurrency, concurrency, 1, concurrency_max, "the concurrency")?,
        timers: requested.timers.into_iter().map(timer_of).collect::<Result<_, _>>().map_err(bad)?,
        changes: requested.changes.into_iter().map(change_of).collect(),
        http_paths: requested.http_paths.iter().map(|path| path_of(path)).collect::<Result<_, _>>().map_err(bad)?,
        allowed_hosts: requested.allowed_hosts,
        repeatable: requested.repeatable,
    };
    check(&config).map_err(bad)?;
    Ok(config)
}

fn check(config: &VersionConfig) -> Result<(), String> {
    let timers = config.timers.iter().map(|timer| &timer.name);
    let changes = config.changes.iter().map(|change| &change.name);
    let mut names: BTreeMap<&String, ()> = BTreeMap::new();
    for name in timers.chain(changes) {
        if names.insert(name, ()).is_some() {
            return Err(format!("duplicate trigger name `{name}`"));
        }
    }
    for (count, most, what) in [
        (config.timers.len(), TRIGGERS_MAX, "timers"),
        (config.changes.len(), TRIGGERS_MAX, "change triggers"),
        (config.http_paths.len(), PATHS_MAX, "paths"),
        (config.allowed_hosts.len(), HOSTS_MAX, "allowed hosts"),
    ] {
        if count > most {
            return Err(format!("{count} {what} exceed the limit of {most}"));
        }
    }
    if let Some(host) = config.allowed_hosts.iter().find(|host| !is_host(host)) {
        return Err(format!("invalid host `{host}`: use `host`, `*.host` or `host:port`"));
    }
    for timer in &config.timers {
        timers::check(timer).map_err(|why| format!("timer `{}`: {why}", timer.name))?;
    }
    for change in &config.changes {
        changes::check(change).map_err(|why| format!("trigger `{}`: {why}", change.name))?;
    }
    Ok(())
}

fn is_module(module: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte);
    let mut parts = module.split('/');
    module.len() <= TEXT_BYTES_MAX
        && module.bytes().all(plain)
        && parts.all(|part| !part.is_empty() && !part.starts_with('.'))
}

fn is_member(member: &str) -> bool {
    let plain = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
    !member.is_empty() && member.len() <= TEXT_BYTES_MAX && member.chars().all(plain)
}

fn is_host(host: &str) -> bool {
    let plain = |c: char| c.is_alphanumeric() || "-._:*[]".contains(c);
    !host.is_empty() && host.len() <= TEXT_BYTES_MAX && host.chars().all(plain)
}

fn timer_of(requested: proto::TimerTrigger) -> Result<Timer, String> {
    Ok(Timer {
        missed: match requested.missed.as_str() {
            "" | "once" => Missed::Once,
            "skip" => Missed::Skip,
            other => {
                return Err(format!("invalid policy for missed runs `{other}`: use `once` or `skip`"));
            }
        },
        time_zone: match requested.time_zone.is_empty() {
            true => timers::DEFAULT_ZONE.to_owned(),
            false => requested.time_zone,
        },
        name: requested.name,
        cron: requested.cron,
        message: requested.message,
    })
}

fn change_of(requested: proto::ChangeTrigger) -> ChangeTrigger {
    ChangeTrigger {
        name: requested.name,
        collection: requested.collection,
        kinds: match requested.kinds.is_empty() {
            true => ["insert", "update", "delete"].map(str::to_owned).into(),
            false => requested.kinds,
        },
        filter: requested.filter,
        retries: requested.retries.unwrap_or(RETRIES).into(),
        states_default_retries: requested.retries == Some(RETRIES),
    }
}

/// Normalizes a path to a leading `/` and no trailing one. It may begin with [`AUTH_PREFIX`], and end in `/*`.
fn path_of(path: &str) -> Result<String, String> {
    match path.strip_prefix(AUTH_PREFIX) {
        Some(closed) => Ok(format!("{AUTH_PREFIX}{}", bare_path_of(closed)?)),
        None => bare_path_of(path),
    }
}

fn bare_path_of(path: &str) -> Result<String, String> {
    if let Some(prefix) = path.strip_suffix("/*").filter(|prefix| !prefix.contains('*')) {
        return bare_path_of(prefix).map(|prefix| other_form(&prefix));
    }
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~/".contains(&byte);
    let inside = path.trim_matches('/');
    if inside.len() > TEXT_BYTES_MAX
        || !path.bytes().all(plain)
        || (!inside.is_empty() && inside.split('/').any(|part| matches!(part, "" | "." | "..")))
    {
        return Err(format!(
            "invalid path `{path}`: use letters, digits, `-`, `_`, `.` and `~`, with `/` between segments, and optionally `/*` at the end"
        ));
    }
    Ok(format!("/{inside}"))
}

#[cfg(test)]
mod tests {
    use yunbase_base::functions::paths::paths_above;

    use super::*;

    fn requested() -> proto::FunctionConfig {
        proto::FunctionConfig::default()
    }

    #[test]
    fn what_is_left_out_is_as_in_the_original() {
        let config = config_of("f", requested()).expect("good");
        assert_eq!((config.module.as_str(), config.member.as_str()), ("index", "main"));
        assert_eq!((config.timeout_s, config.memory_mib, config.concurrency), (5, 256, 1));
    }

    #[test]
    fn what_is_wrong_is_refused_by_name() {
        for (config, named) in [
            (proto::FunctionConfig { handler: "main".into(), ..requested() }, "`main`"),
            (proto::FunctionConfig { handler: "../x.main".into(), ..requested() }, "`../x.main`"),
            (proto::FunctionConfig { timeout_s: 901, ..requested() }, "901"),
            (proto::FunctionConfig { memory_mib: 1, ..requested() }, "memory"),
            (proto::FunctionConfig { http_paths: vec!["/a/../b".into()], ..requested() }, "/a/../b"),
            (proto::FunctionConfig { allowed_hosts: vec!["a b".into()], ..requested() }, "`a b`"),
        ] {
            let refused = config_of("f", config).expect_err(named);
            assert!(refused.message.contains(named), "{refused}");
        }
        for name in ["a", "1a", "a-", "a/b", "a b", "", &"a".repeat(61)] {
            assert!(check_name(name).is_err(), "{name}");
        }
        assert_eq!(check_name("get-user_2"), Ok(()));
        for (name, good) in [("KEY", true), ("TCB_ENV", false), ("1A", false), ("A-B", false)] {
            let name = name.to_owned();
            let checked = check_variables("f", [(&name, 1)].into_iter());
            assert_eq!(checked.is_ok(), good, "{name}");
        }
    }

    #[test]
    fn the_longest_path_comes_first() {
        assert_eq!(paths_above("/a/b/"), ["/a/b", "/a", "/"]);
        assert_eq!(paths_above(""), ["/"]);
        assert_eq!(path_of("a/b/"), Ok("/a/b".to_owned()));
        assert_eq!(path_of("/"), Ok("/".to_owned()));
        assert_eq!(path_of("a/*"), Ok("/a/*".to_owned()));
        assert_eq!(path_of("//*"), Ok("/*".to_owned()));
        assert_eq!(path_of("auth:a/*"), Ok("auth:/a/*".to_owned()));
        assert!(path_of("auth:auth:/a").is_err());
        assert!(path_of("/*/*").is_err() && path_of("/a*").is_err());
    }

    #[test]
    fn only_variables_that_the_cluster_sets_are_reserved() {
        let check = |name: &str| check_variables("f", [(&name.to_owned(), 1)].into_iter());
        for name in ["WX_APP_SECRET", "WX_APPID", "TCB_REGION_NAME"] {
            assert_eq!(check(name), Ok(()), "{name}");
        }
        for name in ["WX_OPENID", "TCB_ENV", "SCF_ANY", "TENCENTCLOUD_SECRETID"] {
            assert!(check(name).is_err(), "{name}");
        }
    }
}
