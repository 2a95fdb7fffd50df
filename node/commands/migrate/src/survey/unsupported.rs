//! Recognizes the uses of the vendor's cloud that need the developer's attention.

use jsonc_parser::ast::Value as Json;
use jsonc_parser::common::Ranged;
use oxc_ast::AstKind;
use oxc_ast::ast::{Expression, StaticMemberExpression};

use super::FILE_ID_SCHEME;
use super::sources::Reporter;
use crate::layout::Kind;
use crate::report::Task;
use crate::script::{self, range};

/// The `cloud.openapi` methods that a node knows without configuration, each as the first word of a line.
const OPENAPI_METHODS: &str = include_str!("../../../../services/wechat/src/openapi/methods.txt");

const VENDOR_HOSTS: [&str; 4] = [
    ".tcb.qcloud.la",
    ".tcloudbaseapp.com",
    ".tcloudbase.com",
    "api.weixin.qq.com/tcb/",
];

const AI: &str = "add each provider that `createModel` names with `yunbase ai set PROVIDER --base-url URL --key-file FILE`";
const PLUGIN: &str = "plugins keep the native wx.cloud and cannot load your cloud:// ids; pass them URLs from fileUrl(id)";
const INDEPENDENT: &str = "an independent subpackage does not run the app's entry file; run `yunbase migrate` on the build output";

/// Reports addresses that stop working when the old environment is closed. `text` starts at `offset` in its file.
pub(super) fn vendor_urls(text: &str, offset: usize, report: &mut Reporter<'_>) {
    for (at, _) in VENDOR_HOSTS
        .iter()
        .flat_map(|host| text.match_indices(host))
    {
        let message = "this URL is served by the old environment; replace it with a cloud:// id or a yunbase URL";
        report.add(offset + at, "vendor-url", message);
    }
}

/// Reports the first use, in a built npm library, of each call that needs a setting.
pub(super) fn in_library(text: &str, report: &mut Reporter<'_>) {
    for (call, command) in [
        ("cloud.extend.AI", "ai"),
        ("cloud.callContainer", "service"),
    ] {
        if let Some(offset) = text.find(call) {
            let message =
                format!("this library can call wx.{call}, which needs `yunbase {command} set`");
            report.add(offset, "library", &message);
        }
    }
}

pub(super) fn in_code(node: AstKind<'_>, kind: Kind, report: &mut Reporter<'_>) {
    match node {
        AstKind::StaticMemberExpression(member) => in_member(member, report),
        AstKind::ObjectProperty(property)
            if property.key.is_specific_static_name("resourceAppid") =>
        {
            let message = "this uses the environment of another app; migrate that environment too, and configure both AppIDs in it";
            report.add(range(property).start, "shared-environment", message);
        }
        AstKind::CallExpression(call) => openapi(&call.callee, report),
        AstKind::AssignmentExpression(assignment)
            if kind == Kind::MiniGame
                && assignment.left.get_identifier_name() == Some("src")
                && script::string(&assignment.right)
                    .is_some_and(|id| id.starts_with(FILE_ID_SCHEME)) =>
        {
            let message = "cloud:// ids do not load in canvas images; use the URL from fileUrl(id)";
            report.add(range(&assignment.right).start, "image", message);
        }
        _ => {}
    }
}

fn in_member(member: &StaticMemberExpression<'_>, report: &mut Reporter<'_>) {
    let (kind, message) = match member.property.name.as_str() {
        "callContainer" | "connectContainer" => (
            "container",
            "run this service yourself, and give its address to `yunbase service set NAME --url URL`",
        ),
        "AI" if script::last_name(&member.object) == Some("extend") => ("ai", AI),
        "ai" if matches!(script::last_name(&member.object), Some("cloud" | "app")) => ("ai", AI),
        "bot" if matches!(script::last_name(&member.object), Some("AI" | "ai")) => (
            "module",
            "the vendor's hosted agents are not supported; call a model with createModel",
        ),
        "createImageModel" => (
            "module",
            "image models are not supported; call the provider's API from a function",
        ),
        "getVoIPSign" | "callOpenAPI" => (
            "openapi",
            "this method is not supported; call WeChat's HTTP API from the function",
        ),
        _ => return,
    };
    report.add(range(&member.property).start, kind, message);
}

pub(super) fn in_string(text: &str, offset: usize, report: &mut Reporter<'_>) {
    if text.contains(FILE_ID_SCHEME) && (text.contains("<img") || text.contains("url(")) {
        let message =
            "cloud:// ids do not load in rich text or styles; use the URL from fileUrl(id)";
        report.add(offset, "rich-text", message);
    } else if matches!(text, "cloudbase_module" | "@cloudbase/wx-cloud-client-sdk") {
        let message = "the vendor's data models and cloud modules are not supported; use the database API and your own functions";
        report.add(offset, "module", message);
    }
}

/// Reports a call of `openapi.a.b` or `openapi(options).a.b` that does not work as it is.
fn openapi(callee: &Expression<'_>, report: &mut Reporter<'_>) {
    let mut parts = Vec::new();
    let mut rest = callee;
    loop {
        if let Expression::CallExpression(call) = rest.get_inner_expression() {
            rest = &call.callee;
            if script::last_name(rest) != Some("openapi") {
                return;
            }
        }
        match (script::last_name(rest), rest.get_member_expr()) {
            (Some("openapi"), _) => break,
            (Some(name), Some(member)) => {
                parts.push(name);
                rest = member.object();
            }
            _ => return,
        }
    }
    parts.reverse();
    let method = parts.join(".");
    let (problem, task) = match parts[..] {
        [] | [_] => return,
        ["templateMessage" | "uniformMessage", ..] => (
            "WeChat has discontinued this method; use subscribeMessage.send",
            Task::EditCode,
        ),
        ["customerServiceMessage", ..] | ["security", "mediaCheckAsync"] => (
            "this method depends on messages that WeChat pushes; send them to a function with `yunbase auth wechat push set`",
            Task::Configure,
        ),
        ["cloudbase", ..] => (
            "this method belongs to the vendor's cloud and has no equivalent in yunbase; remove the call",
            Task::EditCode,
        ),
        _ if OPENAPI_METHODS.contains(&format!("\n{method} ")) => return,
        _ => (
            "this method is not built in; add it with `yunbase auth wechat api set`",
            Task::Configure,
        ),
    };
    let finding = report.finding(range(rest).end, "openapi", problem);
    report
        .findings
        .push(finding.about(&format!("openapi.{method}")).to(task));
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
    match (property.key.static_name().as_deref(), &property.value) {
        (Some("plugins"), Expression::ObjectExpression(plugins))
            if !plugins.properties.is_empty() =>
        {
            report.add(range(property).start, "plugin", PLUGIN);
        }
        (Some("independent"), Expression::BooleanLiteral(flag))
            if flag.value && kind.is_bundled() =>
        {
            report.add(range(property).start, "build", INDEPENDENT);
        }
        _ => {}
    }
}
