//! A function's settings, read from its entries in `config.json`, `cloudbaserc.json` and `yunbase.json`.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Map, Value};
use yunbase_base::functions::server::BOOTSTRAP;
use yunbase_base::policy::callers;
use yunbase_client::functions::FunctionConfig;
use yunbase_workers::package::settings::SHARED_WORKER;

use super::{entry_module, triggers};
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::say;

/// What functions run on, as the cluster has it.
const RUNTIME: &str = "Node.js 26";
/// How labels of runtimes begin that it can stand for.
const RUNTIME_LABEL: &str = "nodejs";
/// The members that [`Settings::add`] applies.
pub(super) const APPLIED: [&str; 16] = [
    "timeout",
    "memorySize",
    "concurrency",
    SHARED_WORKER,
    "handler",
    "allowedHosts",
    "repeatable",
    "callers",
    "triggers",
    "path",
    "envVariables",
    "ignore",
    "installDependency",
    "runtime",
    "type",
    "protocolType",
];
/// Unsupported members that need more than their name to be understood.
static EXPLANATIONS: [(&str, Text); 6] = [
    (
        "app",
        Text::fixed("publish the built site with `yunbase site deploy`", "请用 `yunbase site deploy` 发布构建好的网站"),
    ),
    (
        "hosting",
        Text::fixed(
            "publish the built site with `yunbase site deploy`; `yunbase migrate` copies its routes to yunbase.json",
            "请用 `yunbase site deploy` 发布构建好的网站；`yunbase migrate` 会把其路由复制到 yunbase.json",
        ),
    ),
    (
        "databases",
        Text::fixed(
            "`yunbase migrate` copies the rules of its collections to yunbase.json",
            "`yunbase migrate` 会把其中各集合的安全规则复制到 yunbase.json",
        ),
    ),
    ("permissions", Text::fixed("move it to the function's config.json", "请把它移到云函数的 config.json")),
    (
        "vpc",
        Text::fixed(
            "allow private networks with the `functions_allowed_networks` setting of the nodes",
            "要访问内网，请设置节点的 `functions_allowed_networks`",
        ),
    ),
    ("layers", Text::fixed("include their files with the function", "请把层中的文件放入云函数目录")),
];

/// What the files of a project say of one function.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Settings {
    pub(super) config: FunctionConfig,
    pub(super) variables: BTreeMap<String, String>,
    /// Patterns of what stays out of the package, as in `.gitignore`.
    pub(super) ignored: Vec<String>,
    /// Whether npm may get what `package.json` names.
    pub(super) installs: bool,
    /// Whether it may run in a shared worker, if the files say so.
    pub(super) shares: Option<bool>,
    /// Who may call it, as the policy stores that, if the files say so.
    pub(super) callers: Option<String>,
    /// The invoke rule in its `aclRule`, unless that admits everybody.
    pub(super) acl_rule: Option<String>,
    pub(super) has_invalid_trigger: bool,
    /// Whether it is an HTTP function, if the files say so.
    is_server: Option<bool>,
    /// The label of its runtime, and the place that names it.
    runtime: Option<(String, String)>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            config: FunctionConfig::default(),
            variables: BTreeMap::new(),
            ignored: Vec::new(),
            installs: true,
            shares: None,
            callers: None,
            acl_rule: None,
            has_invalid_trigger: false,
            is_server: None,
            runtime: None,
        }
    }
}

impl Settings {
    /// Takes over what `value` says; `place` names it in messages. Members in `others` are applied by someone else.
    pub(super) fn add(
        &mut self,
        value: &Value,
        place: &str,
        others: &[&str],
        notes: &mut Vec<String>,
    ) -> Result<(), CliError> {
        let members = Members::of(value, place)?;
        members.report_others(&[&APPLIED, others, &["aclRule"]].concat(), notes);
        let config = &mut self.config;
        // These come first, because `migrate` chooses invoke rules from them even if another member is invalid.
        let rule = &value["aclRule"]["invoke"];
        if !rule.is_null() {
            self.acl_rule = Some(plain(rule)).filter(|rule| rule != "true");
        }
        if members.get("callers").is_some() {
            let stored = callers::stored(members.texts("callers")?.iter().map(String::as_str));
            self.callers = Some(stored.map_err(|expected| {
                let what = say!(
                    "{expected}",
                    "是由 @wechat、@users、@users:any-event 和云函数名称组成的列表，且不超过 1024 字节"
                );
                members.wrong("callers", &what)
            })?);
        }
        if let Some(given) = members.list("triggers")? {
            config.timers.clear();
            config.changes.clear();
            config.http_paths.clear();
            triggers::add(config, given, place, notes).inspect_err(|_| self.has_invalid_trigger = true)?;
        }
        if let Some(path) = members.text("path")?.filter(|path| !path.is_empty())
            && !config.http_paths.contains(&path)
        {
            config.http_paths.push(path);
        }
        let replace = |number: &mut u32, given: Option<u32>| *number = given.unwrap_or(*number);
        replace(&mut config.timeout_s, members.number("timeout")?);
        replace(&mut config.memory_mib, members.number("memorySize")?);
        replace(&mut config.concurrency, members.number("concurrency")?);
        if let Some(handler) = members.text("handler")? {
            config.handler = handler;
        }
        config.repeatable = members.flag("repeatable")?.unwrap_or(config.repeatable);
        if members.get("allowedHosts").is_some() {
            config.allowed_hosts = members.texts("allowedHosts")?;
        }
        for (name, value) in members.object("envVariables")? {
            let value = plain(value);
            // Workers start before their function is known, and always have this option.
            let is_other = |option: &str| option != "--openssl-legacy-provider";
            if name == "NODE_OPTIONS" && value.split_whitespace().any(is_other) {
                notes.push(say!(
                    "{place}: `NODE_OPTIONS` applies only to the processes that the function starts",
                    "{place}：`NODE_OPTIONS` 只对云函数启动的子进程生效"
                ));
            }
            self.variables.insert(name.clone(), value);
        }
        match members.get("ignore") {
            Some(Value::String(pattern)) => self.ignored.push(pattern.clone()),
            _ => self.ignored.extend(members.texts("ignore")?),
        }
        self.installs = members.flag("installDependency")?.unwrap_or(self.installs);
        self.shares = members.flag(SHARED_WORKER)?.or(self.shares);
        if let Some(label) = members.text("runtime")? {
            self.runtime = Some((label, place.to_owned()));
        }
        // `protocolType` needs nothing: every HTTP function may accept WebSockets.
        match members.text("type")?.map(|kind| kind.to_ascii_lowercase()).as_deref() {
            None => {}
            Some("http") => self.is_server = Some(true),
            Some("event") => self.is_server = Some(false),
            Some(other) => notes.push(say!(
                "{place}: ignoring unknown type `{other}`; use HTTP or Event",
                "{place}：已忽略未知类型 `{other}`；请使用 HTTP 或 Event"
            )),
        }
        Ok(())
    }

    /// Settles what depends on all files together, for the function in `folder`.
    pub(super) fn complete(&mut self, folder: &Path, notes: &mut Vec<String>) -> Result<(), CliError> {
        let handler = self.config.handler.as_str();
        let is_server = self.is_server.unwrap_or_else(|| match handler {
            "" | "index.main" => folder.join(BOOTSTRAP).is_file() && !entry_module::exports_main(folder),
            handler => handler == BOOTSTRAP,
        });
        if is_server {
            BOOTSTRAP.clone_into(&mut self.config.handler);
        }
        match &self.runtime {
            // A server is whatever its script starts.
            Some((label, _)) if is_server && !label.to_ascii_lowercase().starts_with(RUNTIME_LABEL) => Ok(()),
            Some((label, place)) => check_runtime(label, place, notes),
            None => Ok(()),
        }
    }
}

fn explanation(member: &str) -> Option<&'static str> {
    let found = EXPLANATIONS.iter().find(|(name, _)| *name == member);
    found.map(|(_, explanation)| explanation.localized())
}

/// Notes what a function gets instead of the runtime that it names, or refuses what cannot run at all.
fn check_runtime(label: &str, place: &str, notes: &mut Vec<String>) -> Result<(), CliError> {
    let label_in_small = label.to_ascii_lowercase();
    match label_in_small.strip_prefix(RUNTIME_LABEL) {
        Some(version) if version.starts_with("26") => Ok(()),
        Some(_) => {
            notes.push(say!(
                "{place}: runs on {RUNTIME}, not on {label}",
                "{place}：将运行在 {RUNTIME} 上，而不是 {label}"
            ));
            Ok(())
        }
        None => Err(CliError::usage(say!(
            "{place}: unknown runtime `{label}`; functions run on {RUNTIME}, unless they are HTTP functions with an {BOOTSTRAP} script",
            "{place}：未知的运行时 `{label}`；除带有 {BOOTSTRAP} 脚本的 HTTP 函数外，云函数都运行在 {RUNTIME} 上"
        ))),
    }
}

/// The members of an object in a project's file. `null` is as good as nothing.
pub(super) struct Members<'a> {
    members: &'a Map<String, Value>,
    place: &'a str,
}

impl<'a> Members<'a> {
    pub(super) fn of(value: &'a Value, place: &'a str) -> Result<Self, CliError> {
        let members = value.as_object();
        let members =
            members.ok_or_else(|| CliError::usage(say!("{place} must be an object", "{place} 必须是对象")))?;
        Ok(Self { members, place })
    }

    pub(super) fn get(&self, name: &str) -> Option<&'a Value> {
        self.members.get(name).filter(|value| !value.is_null())
    }

    /// Notes each member that is not `known`, unless it is empty and so asks for nothing.
    pub(super) fn report_others(&self, known: &[&str], notes: &mut Vec<String>) {
        for (name, value) in self.members {
            let is_empty = matches!(plain(value).as_str(), "" | "null" | "[]" | "{}");
            if is_empty || known.contains(&name.as_str()) {
                continue;
            }
            let more = explanation(name).map_or_else(String::new, |more| say!("; {more}", "；{more}"));
            notes.push(say!(
                "{}: ignoring unsupported `{name}`{more}",
                "{}：已忽略不支持的 `{name}`{more}",
                self.place
            ));
        }
    }

    /// Fails for the first member that is not `known`.
    pub(super) fn refuse_others(&self, known: &[&str]) -> Result<(), CliError> {
        let Some(name) = self.members.keys().find(|name| !known.contains(&name.as_str())) else {
            return Ok(());
        };
        let expected = || say!("expected one of `{}`", "可用的字段有 `{}`", known.join("`, `"));
        let remedy = explanation(name).map_or_else(expected, str::to_owned);
        Err(CliError::usage(say!(
            "{}: unknown member `{name}`; {remedy}",
            "{}：未知字段 `{name}`；{remedy}",
            self.place
        )))
    }

    /// The members of an object; none where there is no such member.
    pub(super) fn object(
        &self,
        name: &str,
    ) -> Result<impl Iterator<Item = (&'a String, &'a Value)> + use<'a>, CliError> {
        let object = |value: &'a Value| value.as_object().ok_or_else(|| self.wrong(name, &say!("an object", "是对象")));
        Ok(self.get(name).map(object).transpose()?.into_iter().flatten())
    }

    /// A boolean, also one that a placeholder has made a text.
    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, CliError> {
        let flag = self.get(name).map(|value| plain(value).trim().parse());
        flag.transpose().map_err(|_| self.wrong(name, &say!("true or false", "是 true 或 false")))
    }

    fn wrong(&self, name: &str, what: &str) -> CliError {
        CliError::usage(say!("{}: `{name}` must be {what}", "{}：`{name}` 必须{what}", self.place))
    }

    pub(super) fn text(&self, name: &str) -> Result<Option<String>, CliError> {
        match self.get(name) {
            None => Ok(None),
            Some(Value::String(text)) => Ok(Some(text.clone())),
            Some(_) => Err(self.wrong(name, &say!("a string", "是字符串"))),
        }
    }

    pub(super) fn required(&self, name: &str) -> Result<String, CliError> {
        let text = self.text(name)?.filter(|text| !text.is_empty());
        text.ok_or_else(|| self.wrong(name, &say!("given", "填写")))
    }

    /// A number, also one that a placeholder has made a text.
    pub(super) fn number(&self, name: &str) -> Result<Option<u32>, CliError> {
        let Some(value) = self.get(name) else {
            return Ok(None);
        };
        let number = plain(value).trim().parse();
        number.map(Some).map_err(|_| self.wrong(name, &say!("an integer", "是整数")))
    }

    pub(super) fn list(&self, name: &str) -> Result<Option<&'a [Value]>, CliError> {
        match self.get(name) {
            None => Ok(None),
            Some(Value::Array(values)) => Ok(Some(values)),
            Some(_) => Err(self.wrong(name, &say!("a list", "是数组"))),
        }
    }

    /// Texts; none where there is no such member.
    pub(super) fn texts(&self, name: &str) -> Result<Vec<String>, CliError> {
        let values = self.list(name)?.unwrap_or_default().iter();
        let texts: Option<Vec<String>> = values.map(|value| value.as_str().map(str::to_owned)).collect();
        texts.ok_or_else(|| self.wrong(name, &say!("a list of strings", "是字符串数组")))
    }
}

/// A value as a text: what is one already stays as it is.
pub(super) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn later_files_win_and_what_they_leave_out_stays() {
        let (mut settings, mut notes) = (Settings::default(), Vec::new());
        let own = json!({"permissions": {"openapi": ["wxacode.get"]}, "timeout": 20,
            "triggers": [{"name": "a", "type": "timer", "config": "0 0 3 * * * *"}]});
        settings.add(&own, "config.json", &["permissions"], &mut notes).unwrap();
        let project = json!({"name": "pay", "timeout": "30", "memorySize": null, "runtime": "Nodejs10.15", "installDependency": false,
            "envVariables": {"A": "x", "B": 2}, "ignore": ["*.md"], "handler": "app.main", "vpc": {"vpcId": "v"}, "layers": []});
        settings.add(&project, "cloudbaserc.json", &["name"], &mut notes).unwrap();
        settings.complete(Path::new("absent"), &mut notes).unwrap();
        assert_eq!((settings.config.timeout_s, settings.config.memory_mib), (30, 0));
        assert_eq!(settings.config.timers.len(), 1);
        assert_eq!(settings.variables, BTreeMap::from([("A".into(), "x".into()), ("B".into(), "2".into())]));
        assert!(!settings.installs && settings.config.handler == "app.main" && settings.ignored == ["*.md"]);
        assert!(notes.len() == 2 && notes[0].contains("`vpc`") && notes[1].contains("Nodejs10.15"), "{notes:?}");
    }

    #[test]
    fn wrong_members_are_named_with_their_place() {
        for (value, said) in [
            (json!({"timeout": "soon"}), "`timeout` must be an integer"),
            (json!({"timeout": -1}), "`timeout` must be an integer"),
            (json!({"ignore": 1}), "`ignore` must be a list"),
            (json!({"installDependency": "no"}), "true or false"),
            (json!({"sharedWorker": 0}), "true or false"),
            (json!({"envVariables": []}), "must be an object"),
            (json!({"runtime": "Php7"}), "unknown runtime `Php7`"),
            (json!([]), "config.json must be an object"),
        ] {
            let mut settings = Settings::default();
            let added = settings.add(&value, "config.json", &[], &mut Vec::new());
            let error = added.and_then(|()| settings.complete(Path::new("absent"), &mut Vec::new())).unwrap_err();
            assert!(error.message.contains(said), "{error}");
        }
    }
}
