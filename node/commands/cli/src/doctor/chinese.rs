//! The Chinese form of a finding, from the texts of the console.
//!
//! Nodes report in English. A check gets its Chinese text from `i18n/zh/doctor.json`, and `detailed.json` lists the checks
//! whose problem has a reason that only the node knows. Whatever command, name or figure the translation lacks is added
//! from the node's words, so that nothing is lost with a node of another version either.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use yunbase_client::proto::Finding;

use crate::output::plain;

const TEXTS: &str = include_str!("../../../../console/src/i18n/zh/doctor.json");
const DETAILED_CHECKS: &str = include_str!("../../../../console/src/pages/doctor/detailed.json");

/// Code that begins with one of these is a command, which can stand on a line of its own.
const PROGRAMS: [&str; 3] = ["yunbase ", "echo ", "journalctl "];

static CATALOG: LazyLock<Catalog> = LazyLock::new(|| serde_json::from_str(TEXTS).unwrap_or_default());
static DETAILED: LazyLock<Vec<String>> = LazyLock::new(|| serde_json::from_str(DETAILED_CHECKS).unwrap_or_default());

#[derive(Default, Deserialize)]
struct Catalog {
    checks: BTreeMap<String, Check>,
}

#[derive(Deserialize)]
struct Check {
    problem: String,
    fix: String,
}

/// The lines of `finding`; `None` if this version does not know its check.
pub(super) fn describe(finding: &Finding) -> Option<String> {
    let check = CATALOG.checks.get(&finding.check)?;
    let (problem, fix) = (fill(&check.problem, finding), fill(&check.fix, finding));
    let place = match (finding.node, finding.env.as_str()) {
        (0, "") => "集群".to_owned(),
        (0, env) => format!("环境 {env}"),
        (node, _) => format!("节点 {node}"),
    };
    let mut said = format!("{problem}\n{fix}");
    let mut lines = vec![format!("{place}：{problem}")];
    let has_reason =
        DETAILED.contains(&finding.check) || finding.problem.contains(": ") || finding.problem.contains("because");
    let lacks_subject = has(&finding.problem, &finding.subject) && !has(&said, &finding.subject);
    if has_reason || lacks_subject || specifics(&finding.problem).any(|it| !has(&said, it)) {
        lines.push(format!("  详情：{}", finding.problem));
        said = format!("{said}\n{}", finding.problem);
    }
    lines.push(format!("  处理：{fix}"));
    let lacking: Vec<&str> = specifics(&finding.fix).filter(|it| !has(&said, it)).collect();
    let is_command = |code: &&str| PROGRAMS.iter().any(|program| code.starts_with(program));
    let has_only_commands = lacking.iter().all(is_command);
    if has_only_commands {
        lines.extend(lacking.iter().map(|command| format!("  命令：{command}")));
    }
    // The names of collections may contain control characters.
    let printable = |line: &String| line.replace(char::is_control, "\u{fffd}") + "\n";
    let mut text: String = lines.iter().map(printable).collect();
    if !has_only_commands {
        text.push_str(&format!("  原文：{}\n", plain(&finding.fix)));
    }
    Some(text)
}

/// The subject comes last, because it may look like a placeholder.
fn fill(template: &str, finding: &Finding) -> String {
    template
        .replace("{{node}}", &finding.node.to_string())
        .replace("{{env}}", &finding.env)
        .replace("{{subject}}", &finding.subject)
}

/// What is quoted as code, and the words that are figures, settings, flags, paths or hosts.
fn specifics(english: &str) -> impl Iterator<Item = &str> {
    let code = english.split('`').skip(1).step_by(2);
    let words = english
        .split('`')
        .step_by(2)
        .flat_map(str::split_whitespace)
        .map(|word| word.trim_matches([',', ';', ':', '.', '(', ')']))
        .filter(|word| word.starts_with('-') || word.contains(|c: char| c.is_ascii_digit() || "_/\\=.".contains(c)));
    code.filter(|code| !code.is_empty()).chain(words)
}

/// Whether `text` has `part`, other than inside a longer word or number.
fn has(text: &str, part: &str) -> bool {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    !part.is_empty()
        && text
            .match_indices(part)
            .any(|(at, _)| !text[..at].ends_with(is_word) && !text[at + part.len()..].starts_with(is_word))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finding(check: &str, subject: &str, problem: &str, fix: &str) -> Finding {
        Finding {
            check: check.to_owned(),
            node: 0,
            env: "shop".to_owned(),
            subject: subject.to_owned(),
            problem: problem.to_owned(),
            fix: fix.to_owned(),
        }
    }

    #[test]
    fn every_text_is_chinese_and_has_only_known_placeholders() {
        assert!(CATALOG.checks.len() > 50 && DETAILED.len() > 20);
        assert!(DETAILED.iter().all(|it| CATALOG.checks.contains_key(it)));
        for (name, check) in &CATALOG.checks {
            for template in [&check.problem, &check.fix] {
                let text = fill(template, &Finding::default());
                assert!(!text.is_ascii() && !text.contains("{{"), "{name}: {text}");
            }
        }
    }

    #[test]
    fn an_unknown_check_has_no_translation() {
        assert_eq!(describe(&finding("newer", "", "a", "b")), None);
    }

    #[test]
    fn only_what_the_translation_lacks_is_added() {
        let labels = |check: &str, subject: &str, problem: &str, fix: &str| {
            let text = describe(&finding(check, subject, problem, fix)).unwrap();
            assert!(text.starts_with("环境 shop："), "{text}");
            for specific in specifics(problem).chain(specifics(fix)) {
                assert!(text.contains(specific), "{specific} in {text}");
            }
            let lines = text.lines().skip(1);
            let labels = lines.map(|line| line.trim().split('：').next().unwrap());
            labels.collect::<Vec<_>>().join(" ")
        };
        for (check, subject, problem, fix, expected) in [
            ("no_public_url", "", "internal", "set public_url", "处理"),
            ("no_public_url", "", "failed: why", "retry", "详情 处理"),
            ("no_public_url", "", "wrong", "set public", "处理"),
            ("no_public_url", "a", "key a", "retry", "详情 处理"),
            ("backup_repository", "r", "denied", "retry", "详情 处理"),
            ("weak_key", "k16", "k16 has fewer than 16", "", "详情 处理"),
            ("weak_key", "k", "", "run `yunbase key delete k`", "处理 命令"),
            ("open_files_low", "", "", "raise it to 4096.", "处理 原文"),
            ("writable_collection", "a\nb", "open", "", "处理"),
        ] {
            assert_eq!(labels(check, subject, problem, fix), expected, "{problem}");
        }
    }
}
