//! Recognizes the uses of the vendor's cloud that need the developer's attention.

use jsonc_parser::ast::Value as Json;
use jsonc_parser::common::Ranged;
use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, StaticMemberExpression};
use yunbase_cli::language::Text;
use yunbase_cli::text;

use super::FILE_ID_SCHEME;
use super::callers::VENDOR_FUNCTIONS;
use super::orders::{MERCHANT, VENDOR_MERCHANT};
use super::sources::Reporter;
use crate::flow::MANAGER_SDK;
use crate::layout::Kind;
use crate::report::Task;
use crate::script::{self, Script, range};

/// The `cloud.openapi` methods that a node knows without configuration, each as the first word of a line.
const OPENAPI_METHODS: &str = include_str!("../../../../services/wechat/src/openapi/methods.txt");

const FILE_HOST: &str = ".tcb.qcloud.la";
const VENDOR_HOSTS: [&str; 5] =
    [".tcloudbasegateway.com", FILE_HOST, ".tcloudbaseapp.com", ".tcloudbase.com", "api.weixin.qq.com/tcb/"];

/// The vendor's templates contain these addresses, which belong to no environment of the project.
const BADGE_PATH: &str = "/mcp/powered-by-cloudbase-badge.svg";
const EXAMPLE_HOST: &str = "//envId-appid";

const PLUGIN: Text = Text::fixed(
    "plugins keep the native wx.cloud and cannot load your cloud:// ids; pass them URLs from fileUrl(id)",
    "插件仍使用原生的 wx.cloud，无法加载你的 cloud:// 文件 ID；请把 fileUrl(id) 返回的 URL 传给插件",
);
const INDEPENDENT: Text = Text::fixed(
    "an independent subpackage does not run the app's entry file; run `yunbase migrate` on the build output",
    "独立分包不会运行小程序的入口文件；请对构建产物运行 `yunbase migrate`",
);

/// Whether the call only looks for a domain of the vendor in a string.
pub(super) fn is_host_test(call: &CallExpression<'_>) -> bool {
    let first = call.arguments.first().and_then(|it| it.as_expression());
    matches!(script::last_name(&call.callee), Some("endsWith" | "includes" | "indexOf"))
        && first.and_then(script::string).is_some_and(|it| VENDOR_HOSTS.contains(&it))
}

/// Reports addresses that stop working when the old environment is closed. `text` starts at `offset` in its file.
pub(super) fn vendor_urls(text: &str, offset: usize, report: &mut Reporter<'_>) {
    for (at, host) in VENDOR_HOSTS
        .iter()
        .flat_map(|host| text.match_indices(host))
        .filter(|&(at, host)| !text[at + host.len()..].starts_with(BADGE_PATH) && !text[..at].ends_with(EXAMPLE_HOST))
    {
        let message = match host {
            FILE_HOST => text!(
                "this URL is served by the old environment; replace it with a cloud:// id or a yunbase URL",
                "该 URL 由旧环境提供；请改为 cloud:// 文件 ID 或 yunbase 的 URL"
            ),
            _ => text!(
                "this URL is served by the old environment; replace it with a yunbase URL, or remove it if the app does not use it",
                "该 URL 由旧环境提供；请改为 yunbase 的 URL，应用用不到时可以删除"
            ),
        };
        report.add(offset + at, "vendor-url", message);
    }
}

/// Reports the first use, in a built npm library, of each call that needs a setting.
pub(super) fn in_library(text: &str, report: &mut Reporter<'_>) {
    for (call, command) in [("cloud.extend.AI", "ai"), ("cloud.callContainer", "service")] {
        if let Some(offset) = text.find(call) {
            let message = text!(
                "this library can call wx.{call}, which needs `yunbase {command} set`",
                "该库可能调用 wx.{call}，需要先运行 `yunbase {command} set`"
            );
            report.add(offset, "library", message);
        }
    }
}

pub(super) fn in_code(node: AstKind<'_>, kind: Kind, report: &mut Reporter<'_>) {
    match node {
        AstKind::StaticMemberExpression(member) => in_member(member, report),
        _ if kind != Kind::Web && script::is_member(node, "resourceAppid") => {
            let message = text!(
                "this uses the environment of another app; migrate that environment too, and configure both AppIDs in it",
                "此处使用了其他小程序的环境；请一并迁移该环境，并在其中配置两个 AppID"
            );
            report.add(range(&node).start, "shared-environment", message);
        }
        AstKind::NumericLiteral(it) if it.raw.is_some_and(|raw| raw.as_str() == VENDOR_MERCHANT) => {
            report.add(range(it).start, "merchant", MERCHANT);
        }
        AstKind::AssignmentExpression(assignment)
            if kind == Kind::MiniGame
                && assignment.left.get_identifier_name() == Some("src")
                && script::string(&assignment.right).is_some_and(|id| id.starts_with(FILE_ID_SCHEME)) =>
        {
            let message = text!(
                "cloud:// ids do not load in canvas images; use the URL from fileUrl(id)",
                "画布中的图片无法加载 cloud:// 文件 ID；请改用 fileUrl(id) 返回的 URL"
            );
            report.add(range(&assignment.right).start, "image", message);
        }
        _ => {}
    }
}

pub(super) fn in_app(node: AstKind<'_>, report: &mut Reporter<'_>) {
    let is_true = |value: &Expression<'_>| matches!(value, Expression::BooleanLiteral(it) if it.value);
    if script::is_member(node, "throwOnNotFound") && !matches!(node, AstKind::ObjectProperty(it) if is_true(&it.value))
    {
        let message = text!(
            "with `throwOnNotFound: false`, `doc(id).get()` returns null for a missing document, while WeChat's own client may ignore the option and fail; remove it if pages handle a missing document in `catch` or `fail`",
            "设置 `throwOnNotFound: false` 后，文档不存在时 `doc(id).get()` 会返回 null，而微信原生的客户端可能忽略该选项并报错；如果页面是在 `catch` 或 `fail` 中处理文档不存在的情况，请删除该选项"
        );
        report.add(range(&node).start, "option", message);
    }
}

pub(super) fn in_function(node: AstKind<'_>, report: &mut Reporter<'_>) {
    if let AstKind::StaticMemberExpression(member) = node
        && member.property.name.as_str() == "AI"
        && script::last_name(&member.object) == Some("extend")
    {
        let message = text!(
            "functions have no `cloud.extend.AI`; use `cloud.ai()` of wx-server-sdk 4, whose calls take their options without `data`",
            "云函数中没有 `cloud.extend.AI`；请改用 wx-server-sdk 4 的 `cloud.ai()`，其调用参数不需要包在 `data` 中"
        );
        report.add(range(&member.property).start, "module", message);
    }
}

pub(super) fn early_error(script: &Script, report: &mut Reporter<'_>) {
    if let Some(error) = script.early_error() {
        let message = text!(
            "a function cannot load this file because of a syntax error; correct it, or deploy with --skip-broken",
            "该文件有语法错误，云函数无法加载它；请更正，或在部署时加上 --skip-broken"
        );
        let finding = report.finding(error.offset, "syntax", message);
        report.findings.push(finding.about(&error.reason).to(Task::EditCode));
    }
}

/// Whether `text` names the SDK for data models, or a copy of it.
pub(super) fn is_models_sdk(text: &str) -> bool {
    text == "@cloudbase/wx-cloud-client-sdk" || text.contains("/wxCloudClientSDK.umd")
}

fn in_member(member: &StaticMemberExpression<'_>, report: &mut Reporter<'_>) {
    let (kind, message) = match member.property.name.as_str() {
        "callContainer" | "connectContainer" => (
            "container",
            text!(
                "run this service yourself, and give its address to `yunbase service set NAME --url URL`",
                "请自行运行该服务，并用 `yunbase service set NAME --url URL` 设置它的地址"
            ),
        ),
        name @ ("$runSQL" | "$runSQLRaw" | "rdb" | "mysql")
            if name.starts_with('$') || matches!(script::last_name(&member.object), Some("app" | "cloudbase")) =>
        {
            (
                "module",
                text!(
                    "the vendor's SQL databases are not supported; connect to your own from a function",
                    "不支持云开发的 SQL 数据库；请在云函数中连接你自己的数据库"
                ),
            )
        }
        "bot" if matches!(script::last_name(&member.object), Some("AI" | "ai")) => (
            "module",
            text!(
                "the vendor's hosted agents are not supported; call a model with createModel",
                "不支持云开发托管的智能体；请用 createModel 调用模型"
            ),
        ),
        "createImageModel" => (
            "module",
            text!(
                "image models are not supported; call the provider's API from a function",
                "不支持图像模型；请在云函数中调用提供方的 API"
            ),
        ),
        "getVoIPSign" | "callOpenAPI" => (
            "openapi",
            text!(
                "this method is not supported; call WeChat's HTTP API from the function",
                "不支持该方法；请在云函数中调用微信的 HTTP API"
            ),
        ),
        _ => return,
    };
    report.add(range(&member.property).start, kind, message);
}

pub(super) fn in_string(text: &str, offset: usize, report: &mut Reporter<'_>) {
    if text.contains(FILE_ID_SCHEME) && (text.contains("<img") || text.contains("url(")) {
        let message = text!(
            "cloud:// ids do not load in rich text or styles; use the URL from fileUrl(id)",
            "富文本和样式无法加载 cloud:// 文件 ID；请改用 fileUrl(id) 返回的 URL"
        );
        report.add(offset, "rich-text", message);
    } else if text == VENDOR_MERCHANT {
        report.add(offset, "merchant", MERCHANT);
    } else if text == MANAGER_SDK {
        let message = text!(
            "@cloudbase/manager-node reaches only the vendor; remove it when its calls are replaced",
            "@cloudbase/manager-node 只能访问云开发；请在替换其调用后将它移除"
        );
        report.add(offset, "manager", message);
    } else if VENDOR_FUNCTIONS.contains(&text) || is_models_sdk(text) {
        let message = text!(
            "the vendor's data models and cloud modules are not supported; use the database API and your own functions",
            "不支持云开发的数据模型和云模块；请改用数据库 API 和自己的云函数"
        );
        report.add(offset, "module", message);
    }
}

/// Reports a call of `openapi.a.b` or `openapi(options).a.b` that does not work as it is.
/// Returns the method, unless the call must be removed.
pub(super) fn openapi(callee: &Expression<'_>, report: &mut Reporter<'_>) -> Option<String> {
    let mut parts = Vec::new();
    let mut rest = callee;
    loop {
        if let Expression::CallExpression(call) = rest.get_inner_expression() {
            rest = &call.callee;
            if script::last_name(rest) != Some("openapi") {
                return None;
            }
        }
        match (script::last_name(rest), rest.get_member_expr()) {
            (Some("openapi"), _) => break,
            (Some(name), Some(member)) => {
                parts.push(name);
                rest = member.object();
            }
            _ => return None,
        }
    }
    parts.reverse();
    let method = parts.join(".");
    let (problem, task) = match parts[..] {
        [] | [_] => return None,
        ["templateMessage" | "uniformMessage", ..] => (
            text!(
                "WeChat has discontinued this method; use subscribeMessage.send",
                "微信已停用该方法；请改用 subscribeMessage.send"
            ),
            Task::EditCode,
        ),
        ["customerServiceMessage", ..] | ["security", "mediaCheckAsync"] => (
            text!(
                "this method depends on messages that WeChat pushes; send them to a function with `yunbase wechat push set`",
                "该方法依赖微信的消息推送；请用 `yunbase wechat push set` 把消息转发给云函数"
            ),
            Task::Configure,
        ),
        ["cloudbase", name, ..] if name != "addDelayedFunctionTask" => (
            text!(
                "this method belongs to the vendor's cloud and has no equivalent in yunbase; remove the call",
                "该方法为云开发专有，yunbase 没有对应功能；请删除该调用"
            ),
            Task::EditCode,
        ),
        _ if OPENAPI_METHODS.contains(&format!("\n{method} ")) => return Some(method),
        _ => (
            text!(
                "this method is not built in; add it with `yunbase wechat api set`",
                "该方法未内置；请用 `yunbase wechat api set` 添加"
            ),
            Task::Configure,
        ),
    };
    let finding = report.finding(range(rest).end, "openapi", problem);
    report.findings.push(finding.about(&format!("openapi.{method}")).to(task));
    (task != Task::EditCode).then_some(method)
}

/// For a member of `app.json` or its like.
pub(super) fn in_manifest(name: &str, value: &Json<'_>, kind: Kind, report: &mut Reporter<'_>) {
    match (name, value) {
        ("plugins", Json::Object(plugins)) if !plugins.properties.is_empty() => {
            report.add(value.start(), "plugin", PLUGIN);
        }
        ("independent", Json::BooleanLit(flag)) if flag.value && kind.is_bundled() => {
            report.add(value.start(), "build", INDEPENDENT);
        }
        _ => {}
    }
}

/// For Taro's `app.config.js`.
pub(super) fn in_script_manifest(node: AstKind<'_>, kind: Kind, report: &mut Reporter<'_>) {
    let AstKind::ObjectProperty(property) = node else {
        return;
    };
    match (script::key_name(&property.key).as_deref(), &property.value) {
        (Some("plugins"), Expression::ObjectExpression(plugins)) if !plugins.properties.is_empty() => {
            report.add(range(property).start, "plugin", PLUGIN);
        }
        (Some("independent"), Expression::BooleanLiteral(flag)) if flag.value && kind.is_bundled() => {
            report.add(range(property).start, "build", INDEPENDENT);
        }
        _ => {}
    }
}
