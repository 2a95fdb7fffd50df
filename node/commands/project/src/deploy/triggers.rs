//! A function's triggers, read from `triggers` in the project files. Timers follow CloudBase; the rest is specific to
//! yunbase:
//!
//! ```json
//! [{"name": "nightly", "type": "timer", "config": "0 0 3 * * * *", "timeZone": "Asia/Shanghai", "missed": "skip"},
//!  {"name": "paid", "type": "change", "collection": "orders", "kinds": ["enter"], "filter": {"paid": true}, "retries": 5},
//!  {"type": "http", "path": "/pay"}]
//! ```

use serde_json::Value;
use yunbase_base::functions::paths::AUTH_PREFIX;
use yunbase_client::functions::{ChangeTrigger, FunctionConfig, TimerTrigger};

use super::settings::{Members, plain};
use yunbase_cli::failure::CliError;
use yunbase_cli::say;

const TIMER_MEMBERS: &[&str] = &["name", "type", "config", "timeZone", "missed", "message"];

/// The members of a trigger of the type `kind`; `None` if there is no such type.
pub(super) fn members_of(kind: &str) -> Option<&'static [&'static str]> {
    match kind {
        "timer" | "" => Some(TIMER_MEMBERS),
        "change" => Some(&["name", "type", "collection", "kinds", "filter", "retries"]),
        "http" => Some(&["name", "type", "path", "auth"]),
        _ => None,
    }
}

/// `path` as the cluster takes it, closed to callers without credentials if `needs_auth` says so.
pub(super) fn closed_if(needs_auth: Option<bool>, path: String) -> String {
    match needs_auth {
        Some(true) => format!("{AUTH_PREFIX}{path}"),
        _ => path,
    }
}

/// Adds the triggers of a list to a function. What the cluster does not have is noted.
pub(super) fn add(
    config: &mut FunctionConfig,
    triggers: &[Value],
    place: &str,
    notes: &mut Vec<String>,
) -> Result<(), CliError> {
    for (index, trigger) in triggers.iter().enumerate() {
        let place = say!("{place}, trigger {}", "{place} 的第 {} 个触发器", index + 1);
        let members = Members::of(trigger, &place)?;
        let name = members.text("name")?;
        let kind = members.text("type")?.unwrap_or_default();
        // Projects have this form from other clouds, and the vendor serves no path for it.
        if kind == "http" && members.get("path").is_none() && trigger["config"].is_object() {
            notes.push(say!(
                "{place}: ignoring an HTTP trigger without a `path`",
                "{place}：已忽略没有 `path` 的 HTTP 触发器"
            ));
            continue;
        }
        members.report_others(members_of(&kind).unwrap_or(TIMER_MEMBERS), notes);
        match kind.as_str() {
            "timer" | "" => config.timers.push(TimerTrigger {
                name: name.unwrap_or_else(|| format!("timer{}", index + 1)),
                cron: members.required("config")?,
                time_zone: members.text("timeZone")?.unwrap_or_default(),
                missed: members.text("missed")?.unwrap_or_default(),
                message: members.text("message")?.unwrap_or_default(),
                next_ms: Vec::new(),
            }),
            "change" => config.changes.push(ChangeTrigger {
                name: name.unwrap_or_else(|| format!("change{}", index + 1)),
                collection: members.required("collection")?,
                kinds: members.texts("kinds")?,
                filter: members.get("filter").map(plain).unwrap_or_default(),
                retries: members.number("retries")?,
            }),
            "http" => config.http_paths.push(closed_if(members.flag("auth")?, members.required("path")?)),
            other => notes.push(say!(
                "{place}: ignoring unsupported type `{other}`; supported types are timer, change and http",
                "{place}：已忽略不支持的类型 `{other}`；支持的类型有 timer、change 和 http"
            )),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn triggers_of_all_kinds_are_read_and_unknown_ones_noted() {
        let (mut config, mut notes) = (FunctionConfig::default(), Vec::new());
        let triggers = json!([
            {"name": "nightly", "type": "timer", "config": "0 0 3 * * * *", "missed": "skip"},
            {"type": "change", "collection": "orders", "filter": {"paid": true}, "retries": "2"},
            {"type": "http", "path": "/pay"},
            {"name": "q", "type": "ckafka"},
            {"type": "http", "config": {"methods": ["POST"]}},
        ]);
        add(&mut config, triggers.as_array().unwrap(), "f", &mut notes).unwrap();
        let timer = &config.timers[0];
        assert_eq!(
            (timer.name.as_str(), timer.cron.as_str(), timer.missed.as_str()),
            ("nightly", "0 0 3 * * * *", "skip")
        );
        let change = &config.changes[0];
        assert_eq!(
            (change.name.as_str(), change.filter.as_str(), change.retries),
            ("change2", r#"{"paid":true}"#, Some(2))
        );
        assert_eq!(config.http_paths, ["/pay"]);
        assert!(notes.len() == 2 && notes[0].contains("`ckafka`") && notes[1].contains("`path`"), "{notes:?}");
        let wrong = json!([{"name": "t", "type": "timer"}]);
        let error = add(&mut config, wrong.as_array().unwrap(), "f", &mut notes).unwrap_err();
        assert!(error.message.contains("f, trigger 1") && error.message.contains("`config`"), "{error}");
    }

    #[test]
    fn zero_retries_differ_from_omitted_ones() {
        let read = |retries: Value| {
            let (mut config, mut notes) = (FunctionConfig::default(), Vec::new());
            let triggers = [json!({"type": "change", "collection": "orders", "retries": retries})];
            add(&mut config, &triggers, "f", &mut notes).unwrap();
            (config.changes[0].retries, notes.join("\n"))
        };
        assert_eq!(read(Value::Null), (None, String::new()));
        for zero in [json!(0), json!("0")] {
            assert_eq!(read(zero), (Some(0), String::new()));
        }
    }
}
