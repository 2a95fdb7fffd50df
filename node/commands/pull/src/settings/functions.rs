//! Reads the limits, variables, timers, HTTP paths and invoke rules of the vendor's functions.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_PREFIX, Policy};
use yunbase_cli::failure::CliError;

use super::{Reader, is_true, items, text};
use crate::outcome::Progress;
use crate::vendor::Service;

const PAGE_ITEMS: usize = 100;
/// Far more than the vendor allows; ends a listing that does not end by itself.
const PAGES_MAX: usize = 100;
/// The vendor's name of each limit, ours, and the most that yunbase allows.
const LIMITS: [(&str, &str, u64); 2] = [
    ("Timeout", "timeout", 900),
    ("MemorySize", "memorySize", 3072),
];

/// The HTTP paths that anybody may request, by function.
type Paths = BTreeMap<String, BTreeSet<String>>;

impl Reader<'_> {
    pub(super) async fn read_functions(
        &mut self,
        in_project: &BTreeSet<String>,
        progress: &mut Progress,
    ) -> Result<(), CliError> {
        let (what, service) = ("function settings", Service::FUNCTIONS);
        let body = json!({"Namespace": self.vendor.env});
        let listed = self.list((what, "Functions"), service, "ListFunctions", body);
        let listed = listed.await?.unwrap_or_default();
        let (present, missing): (Vec<&str>, Vec<&str>) = listed
            .iter()
            .map(|function| text(&function["FunctionName"]))
            .partition(|name| in_project.contains(*name));
        if !missing.is_empty() {
            self.findings.add("functions", format!(
                "the project lacks {}; download those that are in use with DevTools, and run the command again",
                missing.join(", ")
            ));
        }
        let paths = self.paths().await?;
        for name in &present {
            let body =
                json!({"Namespace": self.vendor.env, "FunctionName": name, "ShowCode": "FALSE"});
            let answer = self.ask_service(what, name, service, "GetFunction", &body);
            if let Some(function) = answer.await? {
                self.read_function(name, &function, paths.as_ref());
            }
            progress.advance(1);
        }
        self.read_invoke_rules(&present, paths.as_ref()).await
    }

    /// The items in `member` of all pages of a listing; `None` if the vendor refuses one.
    async fn list(
        &mut self,
        (what, member): (&'static str, &str),
        service: Service,
        action: &str,
        mut body: Value,
    ) -> Result<Option<Vec<Value>>, CliError> {
        let mut all = Vec::new();
        for _ in 0..PAGES_MAX {
            body["Offset"] = all.len().into();
            body["Limit"] = PAGE_ITEMS.into();
            let Some(answer) = self.ask_service(what, "", service, action, &body).await? else {
                return Ok(None);
            };
            let (page, total) = (items(&answer[member]), answer["TotalCount"].as_u64());
            all.extend_from_slice(page);
            if page.is_empty() || total.is_none_or(|total| all.len() as u64 >= total) {
                break;
            }
        }
        Ok(Some(all))
    }

    /// `None` if the vendor refuses.
    async fn paths(&mut self) -> Result<Option<Paths>, CliError> {
        let (action, body) = (
            "DescribeHTTPServiceRoute",
            json!({"EnvId": self.vendor.env}),
        );
        let domains = self.list(("HTTP paths", "Domains"), Service::CLOUDBASE, action, body);
        let Some(domains) = domains.await? else {
            return Ok(None);
        };
        let mut paths = Paths::new();
        for route in domains.iter().flat_map(|domain| items(&domain["Routes"])) {
            let (path, target) = (text(&route["Path"]), text(&route["UpstreamResourceName"]));
            let subject = format!("HTTP path {path}");
            let problem = match text(&route["UpstreamResourceType"]) {
                _ if route["Enable"] == false => continue,
                "SCF" | "WEB_SCF" if is_true(&route["EnableAuth"]) => format!(
                    "not served, because the vendor required a sign-in; add the path to `{target}` in yunbase.json with `\"auth\": true`"
                ),
                "SCF" | "WEB_SCF" => {
                    let of_target = paths.entry(target.to_owned()).or_default();
                    of_target.insert(path.to_owned());
                    if !is_true(&route["EnablePathTransmission"]) {
                        continue;
                    }
                    format!(
                        "`{target}` expects the whole path in `event.path`; set `httpPaths` to `full` in yunbase.json"
                    )
                }
                "STATIC_STORE" => "the site is not copied; use `yunbase site deploy`".to_owned(),
                "CBR" => format!(
                    "run `{target}` yourself, and add it with `yunbase service set`; it has no public path here"
                ),
                kind => format!("`{target}` has the unsupported type {kind}; host it yourself"),
            };
            self.findings.add(&subject, problem);
        }
        Ok(Some(paths))
    }

    fn read_function(&mut self, name: &str, function: &Value, paths: Option<&Paths>) {
        let subject = format!("function {name}");
        let (runtime, kind) = (text(&function["Runtime"]), text(&function["Type"]));
        if kind == "HTTP" {
            self.declare(&["functions", name, "type"], Some(kind.into()));
        } else if !runtime.starts_with("Nodejs") {
            let message =
                format!("{kind} functions on {runtime} are not supported; host it yourself");
            return self.findings.add(&subject, message);
        }
        for (theirs, ours, most) in LIMITS {
            let Some(value) = function[theirs].as_u64() else {
                continue;
            };
            if value > most {
                let message = format!("`{ours}` is {value} and was lowered to the limit of {most}");
                self.findings.add(&subject, message);
            }
            self.declare(&["functions", name, ours], Some(value.min(most).into()));
        }
        let handler = function["Handler"].as_str();
        let handler = handler.filter(|handler| *handler != "index.main" && kind != "HTTP");
        self.declare(&["functions", name, "handler"], handler.map(Value::from));

        let variables = items(&function["Environment"]["Variables"]).iter();
        let variables = variables.map(|one| (text(&one["Key"]).into(), text(&one["Value"]).into()));
        let variables: Vec<(String, String)> = variables.collect();
        if !variables.is_empty() {
            self.settings.variables.insert(name.to_owned(), variables);
        }

        let mut triggers = Vec::new();
        for trigger in items(&function["Triggers"]) {
            match timer_of(trigger) {
                _ if !is_true(&trigger["Enable"]) => {}
                Some(timer) => triggers.push(timer),
                None => self.findings.add(
                    &subject,
                    format!(
                        "the trigger {} has the unsupported type {}",
                        trigger["TriggerName"], trigger["Type"]
                    ),
                ),
            }
        }
        let path = ["functions", name, "triggers"];
        if let Some(paths) = paths {
            let paths = paths.get(name).into_iter().flatten();
            triggers.extend(paths.map(|path| json!({"type": "http", "path": path})));
        } else {
            // The paths of an earlier pull stay.
            self.settings.partial.insert(path.map(str::to_owned).into());
        }
        self.declare(&path, (!triggers.is_empty()).then(|| triggers.into()));
    }

    async fn read_invoke_rules(
        &mut self,
        names: &[&str],
        paths: Option<&Paths>,
    ) -> Result<(), CliError> {
        let body = json!({"ResourceType": "FUNCTION"});
        let answer = self.ask("invoke rules", "", "DescribeSecurityRule", body);
        let rules = answer.await?.map(|answer| {
            yunbase_base::lenient_json::parse(text(&answer["Rule"])).unwrap_or_default()
        });
        for &name in ["*"].iter().chain(names) {
            let setting = match name {
                "*" => INVOKE_DEFAULT.to_owned(),
                name => format!("{INVOKE_PREFIX}{name}"),
            };
            let mut rule = rules
                .as_ref()
                .and_then(|rules| match &rules[name]["invoke"] {
                    Value::Null => None,
                    Value::String(rule) => Some(rule.clone()),
                    other => Some(other.to_string()),
                });
            rule = rule.and_then(|rule| translate(name, rule));
            if paths.is_some_and(|paths| paths.contains_key(name)) {
                if let Some(rule) = rule
                    .replace("true".to_owned())
                    .filter(|rule| rule != "true")
                {
                    self.findings.add(&format!("function {name}"), format!(
                        "its HTTP path needs the invoke rule `true` instead of `{rule}`; check the caller in its code"
                    ));
                }
            } else if rules.is_none() {
                continue;
            }
            if let Some(rule) = &mut rule
                && let Err(reason) = Policy::default().set(&setting, rule)
            {
                self.findings.add("invoke rules", format!(
                    "`{rule}` is not supported ({reason}), so `{setting}` is false in yunbase.json; rewrite it there"
                ));
                "false".clone_into(rule);
            }
            if paths.is_none() && name != "*" {
                let path = vec!["policy".to_owned(), setting.clone()];
                self.settings.partial.insert(path);
            }
            self.declare(&["policy", &setting], rule.map(Value::from));
        }
        Ok(())
    }
}

/// The rule of the function `name`, or of `*`, for yunbase; `None` if the production preset should decide. Visitors who are
/// not signed in have `auth == null` at the vendor, and are anonymous users here.
fn translate(name: &str, rule: String) -> Option<String> {
    let compact: String = rule.split_whitespace().collect();
    match (name, compact.as_str()) {
        ("*", "true" | "auth!=null") => None,
        (_, "auth!=null") => Some("auth.loginType != 'ANONYMOUS'".to_owned()),
        _ => Some(rule),
    }
}

/// A timer as the project file declares it.
fn timer_of(trigger: &Value) -> Option<Value> {
    if trigger["Type"] != "timer" {
        return None;
    }
    let description = text(&trigger["TriggerDesc"]);
    let parsed: Value = serde_json::from_str(description).unwrap_or_default();
    let cron = parsed["cron"].as_str().unwrap_or(description);
    let mut timer = json!({"name": trigger["TriggerName"], "type": "timer", "config": cron});
    if !text(&trigger["CustomArgument"]).is_empty() {
        timer["message"] = trigger["CustomArgument"].clone();
    }
    Some(timer)
}
