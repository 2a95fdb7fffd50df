//! `yunbase trace`: shows one request with everything that it caused, or lists the failed ones.

pub(crate) mod fix;

use std::collections::HashMap;

use clap::Args;
use console::{Alignment, pad_str};
use serde_json::{Value, json};
use yunbase_base::call::LoginType;
use yunbase_base::error_code::ErrorCode;
use yunbase_client::proto::FunctionLogEntry;
use yunbase_server_proto::traces_client::TracesClient;
use yunbase_server_proto::{GetTraceRequest, ListFailedRequestsRequest, Span, Trace};

use crate::connection::Connection;
use crate::environment::{Environment, EnvironmentArgs};
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::language::{Language, translated};
use crate::moment::{local, shown};
use crate::output::{Format, OutputArgs, Printed, line, plain, print_note};
use crate::say;

/// Above the spans of several nodes and the output of their calls.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// Show why a request failed.
#[derive(Debug, Args)]
pub struct TraceCommand {
    /// Request id from a client's error or a log [default: list the latest failed requests]
    request_id: Option<String>,
    /// List at most this many failed requests
    #[arg(long, default_value_t = 50, conflicts_with = "request_id", value_parser = clap::value_parser!(u32).range(1..=500))]
    limit: u32,
    #[command(flatten)]
    target: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl TraceCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        Language::select(self.output.output);
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let target = self.target.resolve()?;
        let Some(id) = &self.request_id else {
            return self.list(&target).await;
        };
        let trace = fetch(&target, id).await?;
        if trace.spans.is_empty() && trace.calls.is_empty() {
            if !trace.silent_nodes.is_empty() {
                let message = say!(
                    "the nodes that responded have no trace of request `{id}`; retry when all nodes are reachable",
                    "已响应的节点上没有请求 `{id}` 的调用链；请在所有节点都能访问时重试"
                );
                return Err(CliError::new(Exit::Unavailable, message));
            }
            let message = say!(
                "environment `{}` has no trace of request `{id}`; only function calls and failed requests have one, for up to a day",
                "环境 `{}` 没有请求 `{id}` 的调用链；只有云函数调用和失败的请求才有调用链，最多保留一天",
                target.env
            );
            return Err(CliError::new(Exit::NotFound, message));
        }
        match self.output.format() {
            Format::Table => line(text(&trace, &target.env)),
            Format::Json | Format::Jsonl => self.output.value(&trace_json(&trace, &target.env))?,
        }
        Ok(())
    }

    async fn list(&self, target: &Environment) -> Result<(), CliError> {
        let request = ListFailedRequestsRequest { env: target.env.clone(), limit: self.limit };
        let listed = Connection::of(&target.cluster).await?.list_failed_requests(request).await?;
        note_silent(&listed.silent_nodes);
        let row = |span: &Span| match self.output.format() {
            Format::Table => json!({
                "started": shown(span.started_at_ms), "request_id": span.request_id, "action": span.action,
                "target": span.target, "caller": caller(span), "code": span.code,
            }),
            Format::Json | Format::Jsonl => span_json(span, &target.env),
        };
        self.output.printed(Printed::Rows(listed.spans.iter().map(row).collect()))
    }
}

pub(crate) async fn fetch(target: &Environment, id: &str) -> Result<Trace, CliError> {
    let connection = Connection::of(&target.cluster).await?;
    let message = GetTraceRequest { env: target.env.clone(), request_id: id.to_owned() };
    let request = connection.signed("Traces/GetTrace", message)?;
    let mut client = TracesClient::new(connection.channel()).max_decoding_message_size(RESPONSE_BYTES_MAX);
    let trace = client.get_trace(request).await?.into_inner();
    note_silent(&trace.silent_nodes);
    Ok(trace)
}

fn note_silent(nodes: &[u64]) {
    for node in nodes {
        print_note(say!(
            "node {node} did not respond, so its requests are missing",
            "节点 {node} 没有响应，其上的请求未能显示"
        ));
    }
}

fn caller(span: &Span) -> String {
    let mut text = format!("{} {}", span.caller_kind, span.caller).trim().to_owned();
    if !span.login_type.is_empty() {
        // Rules see this value for every user, but functions get it as `OPENID` only after a WeChat sign-in.
        let is_wechat = span.login_type == LoginType::Wechat.as_str();
        let label = if is_wechat { "openid" } else { "auth.openid" };
        text.push_str(&format!(" ({}, {label} {})", span.login_type, span.openid));
    }
    text
}

/// Each span with its details, indented below the function call that made it.
pub(crate) fn text(trace: &Trace, env: &str) -> String {
    let language = Language::of_messages();
    let (mut lines, mut depths) = (Vec::new(), HashMap::<&str, usize>::new());
    let mut calls: Vec<&FunctionLogEntry> = trace.calls.iter().collect();
    for span in &trace.spans {
        let depth = depths.get(span.parent_id.as_str()).map_or(0, |depth| depth + 1);
        if !span.call_id.is_empty() {
            depths.insert(&span.call_id, depth);
        }
        let indent = "    ".repeat(depth);
        let outcome = if span.code.is_empty() { "ok" } else { &span.code };
        let head = format!("{} {} {outcome} {:.1} ms", span.action, span.target, span.took_us as f64 / 1000.0);
        lines.push(format!("{indent}{}", plain(&head)));
        let mut detail = |name: &str, text: &str| {
            if !text.is_empty() {
                let name = pad_str(name, 7, Alignment::Left, None);
                lines.push(format!("{indent}  {name} {}", plain(text)));
            }
        };
        if depth == 0 {
            detail(
                language.pick("request", "请求"),
                &say!("{} at {} on node {}", "{}，{}，节点 {}", span.request_id, local(span.started_at_ms), span.node),
            );
            detail(language.pick("caller", "调用方"), &caller(span));
        }
        detail(language.pick("event", "入参"), &span.event);
        for call in calls.extract_if(.., |call| call.request_id == span.call_id && call.function == span.target) {
            call.lines.iter().for_each(|line| detail(&line.level, &line.text));
        }
        detail(language.pick("result", "返回值"), &span.result);
        // The message of this code is whatever the function threw.
        let message = match span.code.as_str() == ErrorCode::FunctionInvocationFailed {
            true => span.message.clone(),
            false => translated(&span.message),
        };
        detail(language.pick("message", "原因"), &message);
        detail(language.pick("rules", "规则"), &span.rules);
        if let Some(fix) = fix::of(span, env) {
            detail(language.pick("fix", "处理"), fix.get(language));
        }
    }
    // Their spans have expired.
    for call in calls {
        let head = format!("function {} {} at {}", call.function, call.outcome, local(call.started_at_ms));
        lines.push(plain(&format!("{head} {}", call.message)));
        lines.extend(call.lines.iter().map(|line| format!("  {:<7} {}", line.level, plain(&line.text))));
    }
    if trace.omitted > 0 {
        lines.push(say!("… and {} more requests", "…另有 {} 个请求", trace.omitted));
    }
    lines.join("\n")
}

fn span_json(span: &Span, env: &str) -> Value {
    let mut value = json!({
        "started": shown(span.started_at_ms), "request_id": span.request_id, "call_id": span.call_id, "parent_id": span.parent_id,
        "node": span.node, "took_us": span.took_us, "action": span.action, "target": span.target, "source": span.source,
        "caller_kind": span.caller_kind, "caller": span.caller, "openid": span.openid, "login_type": span.login_type,
        "code": span.code, "message": span.message, "event": span.event, "result": span.result, "rules": span.rules,
        "fix": fix::of(span, env).as_deref().unwrap_or_default(),
    });
    if let Value::Object(members) = &mut value {
        members.retain(|_, value| value != "");
    }
    value
}

fn trace_json(trace: &Trace, env: &str) -> Value {
    let call = |call: &FunctionLogEntry| {
        let lines = call.lines.iter().map(|line| json!({ "level": line.level, "text": line.text }));
        json!({
            "call_id": call.request_id, "function": call.function, "version": call.number, "outcome": call.outcome,
            "message": call.message, "lines": lines.collect::<Vec<_>>(),
        })
    };
    json!({
        "spans": trace.spans.iter().map(|span| span_json(span, env)).collect::<Vec<_>>(),
        "calls": trace.calls.iter().map(call).collect::<Vec<_>>(),
        "omitted": trace.omitted, "keeps_payloads": trace.keeps_payloads, "silent_nodes": trace.silent_nodes,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wechat_sign_in_is_shown_with_an_openid() {
        let shown = |login_type: &str| {
            caller(&Span { caller: "u1".into(), openid: "o1".into(), login_type: login_type.into(), ..Span::default() })
        };
        assert_eq!(shown("WECHAT"), "u1 (WECHAT, openid o1)");
        assert_eq!(shown("USERNAME"), "u1 (USERNAME, auth.openid o1)");
    }

    #[test]
    fn a_name_from_an_app_reaches_neither_a_command_nor_the_terminal() {
        let span = Span {
            action: "database.getDocument".into(),
            target: "a; rm\u{1b}[2J".into(),
            subject: "a; rm\u{1b}[2J".into(),
            fix: "create_collection".into(),
            ..Span::default()
        };
        let text = text(&Trace { spans: vec![span], ..Trace::default() }, "shop");
        assert!(text.ends_with("yunbase db collection create NAME --env shop"), "{text}");
        assert!(!text.contains('\u{1b}'), "{text}");
    }
}
