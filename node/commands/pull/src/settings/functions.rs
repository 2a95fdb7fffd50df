//! Reads the limits, variables, timers and HTTP paths of the vendor's functions.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;

use super::{Reader, dropped, is_true, items, text};
use crate::outcome::{Progress, function_named};
use crate::vendor::Service;

const SETTINGS: Text = Text::fixed("function settings", "云函数配置");
const PATHS: Text = Text::fixed("HTTP paths", "HTTP 路径");

const PAGE_ITEMS: usize = 100;
/// Far more than the vendor allows; ends a listing that does not end by itself.
const PAGES_MAX: usize = 100;
/// The vendor's name of each limit, ours, and the most that yunbase allows.
const LIMITS: [(&str, &str, u64); 2] = [("Timeout", "timeout", 900), ("MemorySize", "memorySize", 3072)];

/// The HTTP paths that anybody may request, by function.
pub(super) type Paths = BTreeMap<String, BTreeSet<String>>;

impl Reader<'_> {
    pub(super) async fn read_functions(
        &mut self,
        in_project: &BTreeSet<String>,
        progress: &mut Progress,
    ) -> Result<(), CliError> {
        let service = Service::FUNCTIONS;
        let body = json!({"Namespace": self.vendor.env});
        let listed = self.list((SETTINGS, "Functions"), service, "ListFunctions", body);
        let listed = listed.await?.unwrap_or_default();
        let (present, missing): (Vec<&str>, Vec<&str>) =
            listed.iter().map(|function| text(&function["FunctionName"])).partition(|name| in_project.contains(*name));
        if !missing.is_empty() {
            let missing = missing.join(", ");
            let message = yunbase_cli::text!(
                "the project lacks {missing}; download those that are in use with DevTools, and run the command again",
                "项目中缺少 {missing}；请用微信开发者工具下载仍在使用的云函数，然后重新运行本命令"
            );
            self.findings.add(&Text::fixed("functions", "云函数"), message);
        }
        let paths = self.paths().await?;
        for name in &present {
            let body = json!({"Namespace": self.vendor.env, "FunctionName": name, "ShowCode": "FALSE"});
            let answer = self.ask_service(SETTINGS, name, service, "GetFunction", &body);
            if let Some(Value::Object(details)) = answer.await? {
                // Only the listing has the reserved and provisioned concurrency.
                let summary = listed.iter().find(|one| one["FunctionName"] == *name);
                let mut function = summary.and_then(Value::as_object).cloned().unwrap_or_default();
                function.extend(details);
                self.read_function(name, &function.into(), paths.as_ref());
            }
            progress.advance(1);
        }
        self.read_invoke_rules(&present, paths.as_ref()).await
    }

    /// The items in `member` of all pages of a listing; `None` if the vendor refuses one.
    async fn list(
        &mut self,
        (what, member): (Text, &str),
        service: Service,
        action: &str,
        mut body: Value,
    ) -> Result<Option<Vec<Value>>, CliError> {
        let mut all = Vec::new();
        for _ in 0..PAGES_MAX {
            body["Offset"] = all.len().into();
            body["Limit"] = PAGE_ITEMS.into();
            let Some(answer) = self.ask_service(what.clone(), "", service, action, &body).await? else {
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
        let (action, body) = ("DescribeHTTPServiceRoute", json!({"EnvId": self.vendor.env}));
        let domains = self.list((PATHS, "Domains"), Service::CLOUDBASE, action, body);
        let Some(domains) = domains.await? else {
            return Ok(None);
        };
        let mut paths = Paths::new();
        for domain in &domains {
            self.report_domain(domain);
        }
        let routes =
            domains.iter().flat_map(|domain| items(&domain["Routes"]).iter().map(move |route| (domain, route)));
        for (domain, route) in routes {
            let (path, target) = (text(&route["Path"]), text(&route["UpstreamResourceName"]));
            let subject = yunbase_cli::text!("HTTP path {path}", "HTTP 路径 {path}");
            self.report_dropped(&subject, &dropped::ROUTE, route);
            let problem = match text(&route["UpstreamResourceType"]) {
                _ if route["Enable"] == false || domain["Enable"] == false => {
                    let domain = text(&domain["Domain"]);
                    yunbase_cli::text!(
                        "the route of {domain} is disabled, and is not copied",
                        "{domain} 下的该路由已停用，不会复制"
                    )
                }
                "SCF" | "WEB_SCF" if is_true(&route["EnableAuth"]) => yunbase_cli::text!(
                    "not served, because the vendor required a sign-in; add the path to `{target}` in yunbase.json with `\"auth\": true`",
                    "未启用，因为它在云开发中要求登录；请在 yunbase.json 中为 `{target}` 添加该路径，并设置 `\"auth\": true`"
                ),
                "SCF" | "WEB_SCF" => {
                    let of_target = paths.entry(target.to_owned()).or_default();
                    of_target.insert(path.to_owned());
                    if !is_true(&route["EnablePathTransmission"]) {
                        continue;
                    }
                    yunbase_cli::text!(
                        "`{target}` expects the whole path in `event.path`; set `httpPaths` to `full` in yunbase.json",
                        "`{target}` 要求 `event.path` 为完整路径；请在 yunbase.json 中将 `httpPaths` 设为 `full`"
                    )
                }
                "STATIC_STORE" => yunbase_cli::text!(
                    "the site is not copied; use `yunbase site deploy`",
                    "静态网站不会复制；请使用 `yunbase site deploy`"
                ),
                "CBR" => yunbase_cli::text!(
                    "run `{target}` yourself, and add it with `yunbase service set`; it has no public path here",
                    "请自行运行 `{target}`，并用 `yunbase service set` 添加；它在本集群中没有公开路径"
                ),
                kind => yunbase_cli::text!(
                    "`{target}` has the unsupported type {kind}; host it yourself",
                    "不支持 `{target}` 的类型 {kind}；请自行托管"
                ),
            };
            self.findings.add(&subject, problem);
        }
        Ok(Some(paths))
    }

    fn read_function(&mut self, name: &str, function: &Value, paths: Option<&Paths>) {
        let subject = function_named(name);
        let (runtime, kind) = (text(&function["Runtime"]), text(&function["Type"]));
        if kind == "HTTP" {
            self.declare(&["functions", name, "type"], Some(kind.into()));
        } else if !runtime.starts_with("Nodejs") {
            let message = yunbase_cli::text!(
                "{kind} functions on {runtime} are not supported; host it yourself",
                "不支持运行在 {runtime} 上的 {kind} 函数；请自行托管"
            );
            return self.findings.add(&subject, message);
        }
        self.report_dropped(&subject, &dropped::FUNCTION, function);
        for (theirs, ours, most) in LIMITS {
            let Some(value) = function[theirs].as_u64() else {
                continue;
            };
            if value > most {
                let message = yunbase_cli::text!(
                    "`{ours}` is {value} and was lowered to the limit of {most}",
                    "`{ours}` 为 {value}，已降至上限 {most}"
                );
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
                _ if !is_true(&trigger["Enable"]) => {
                    let name = &trigger["TriggerName"];
                    let message = yunbase_cli::text!(
                        "the trigger {name} is disabled, and is not copied; it runs here only if the project declares it",
                        "触发器 {name} 已停用，不会复制；只有项目中声明了它，它才会在本集群运行"
                    );
                    self.findings.add(&subject, message);
                }
                Some(timer) => {
                    self.report_dropped(&subject, &dropped::TIMER, trigger);
                    triggers.push(timer);
                }
                None => {
                    let (name, kind) = (&trigger["TriggerName"], &trigger["Type"]);
                    let message = yunbase_cli::text!(
                        "the trigger {name} has the unsupported type {kind}",
                        "不支持触发器 {name} 的类型 {kind}"
                    );
                    self.findings.add(&subject, message);
                }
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
