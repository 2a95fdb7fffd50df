//! Words the requests that the cluster has refused. Anybody can cause them, so they are a note and never a finding.

use yunbase_base::clock::now_ms;
use yunbase_proto::{ListRefusalsRequest, ListRefusalsResponse, Refusal};

use crate::connection::Connection;
use crate::environment::Environment;
use crate::language::{Language, Text};
use crate::text;
use crate::trace::fix::words;

/// `None` if nothing was refused, the caller may not read traces, or the node is of an earlier release.
pub(super) async fn note(target: &Environment) -> Option<Text> {
    let request = ListRefusalsRequest {
        env: target.env.clone(),
    };
    let listed = Connection::of(&target.cluster)
        .await
        .ok()?
        .list_refusals(request)
        .await
        .ok()?;
    let text = |language| describe(&listed, &target.env, now_ms(), language);
    (!listed.refusals.is_empty())
        .then(|| Text::new(text(Language::English), text(Language::Chinese)))
}

fn describe(listed: &ListRefusalsResponse, env: &str, now_ms: i64, language: Language) -> String {
    let say =
        |pointer: &str, subject: &str| Some(words(pointer, subject, env)?.get(language).to_owned());
    let mut lines = Vec::from_iter(say("/intro", ""));
    for group in listed.refusals.chunk_by(|a, b| a.fix == b.fix) {
        let fix = &group[0].fix;
        let title = say(&format!("/group/{fix}"), "").unwrap_or_else(|| printable(fix));
        lines.push(format!("\n  {title}"));
        for refusal in group {
            let Refusal {
                subject,
                caution,
                count,
                request_id,
                ..
            } = refusal;
            let name = match subject.as_str() {
                "" => say("/unusual", "").unwrap_or_default(),
                name => printable(name),
            };
            let minutes = (now_ms - refusal.last_at_ms).max(0) / 60_000;
            let head = text!(
                "    {name} ({count}×, last {minutes} min ago)",
                "    {name}（{count} 次，最近一次在 {minutes} 分钟前）"
            );
            lines.push(head.get(language).to_owned());
            let trace = format!("yunbase trace {request_id} --env {env}");
            let is_named = !subject.is_empty();
            for (english, chinese, detail) in [
                ("reason: ", "详情：", Some(printable(&refusal.reason))),
                (
                    "caution: ",
                    "注意：",
                    say(&format!("/caution/{caution}"), subject),
                ),
                (
                    "fix: ",
                    "处理：",
                    say(&format!("/fix/{fix}"), subject).filter(|_| is_named),
                ),
                (
                    "trace: ",
                    "调用链：",
                    (!is_named && !request_id.is_empty()).then_some(trace),
                ),
            ] {
                if let Some(detail) = detail.filter(|detail| !detail.is_empty()) {
                    lines.push(format!("      {}{detail}", language.pick(english, chinese)));
                }
            }
        }
    }
    if listed.omitted > 0 {
        lines.push(format!("\n  {}", say("/more", "").unwrap_or_default()));
    }
    for node in &listed.silent_nodes {
        let silent = text!(
            "  node {node} did not respond, so its requests are missing",
            "  节点 {node} 没有响应，其上的请求未能列出"
        );
        lines.push(silent.get(language).to_owned());
    }
    lines.join("\n") + "\n"
}

/// Replaces what could move the cursor, break the line or reverse the text.
fn printable(text: &str) -> String {
    let is_hidden = |c: char| {
        c.is_control()
            || matches!(c, '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
    };
    text.replace(is_hidden, "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_stays_text_in_both_languages() {
        let refusal = Refusal {
            fix: "change_rules".into(),
            subject: "a;\n\u{1b}\u{202e}".into(),
            caution: "write".into(),
            count: 3,
            ..Refusal::default()
        };
        let listed = ListRefusalsResponse {
            refusals: vec![refusal],
            ..ListRefusalsResponse::default()
        };
        for (language, head) in [
            (Language::English, " (3×, last 2 min ago)\n      caution: "),
            (
                Language::Chinese,
                "（3 次，最近一次在 2 分钟前）\n      注意：",
            ),
        ] {
            let text = describe(&listed, "shop", 120_000, language);
            assert!(
                text.contains(&format!("a;\u{fffd}\u{fffd}\u{fffd}{head}")),
                "{text}"
            );
            assert!(
                text.ends_with("yunbase rules set NAME MODE --env shop\n"),
                "{text}"
            );
        }
    }
}
