//! Asks the owner for the rules that only the vendor's console has. No answer is a default.

use std::io::{self, BufRead, IsTerminal as _, Read as _, Write};

use yunbase_cli::language::Language;
use yunbase_cli::text;

use crate::presets::{MODES, Subject};
use crate::report::{Edit, Report, Task};

const ANSWER_BYTES_MAX: u64 = 1024;

/// The edits that the owner chooses; none if a standard stream is redirected, as in a script.
pub(crate) fn ask_at_terminal(report: &Report) -> io::Result<Vec<Edit>> {
    if !(io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal()) {
        return Ok(Vec::new());
    }
    let (input, output) = (&mut io::stdin().lock(), &mut io::stderr());
    ask(report, Language::current(), input, output)
}

/// Each subject without rules, and the place of its first use.
fn questions(report: &Report) -> impl Iterator<Item = (Subject<'_>, &str, usize)> {
    // With rules, a deploy would create a collection that a function must create itself.
    let collections = report.without_rules.iter().filter(|it| !it.is_seeded);
    let mut findings = report.findings.iter();
    let files = findings.find(|it| it.kind == "files" && it.task != Task::Unused);
    collections
        .map(|it| (Subject::Collection(&it.collection), &*it.file, it.line))
        .chain(files.map(|it| (Subject::Files, &*it.file, it.line.unwrap_or(1))))
}

fn ask(
    report: &Report,
    language: Language,
    input: &mut impl BufRead,
    output: &mut impl Write,
) -> io::Result<Vec<Edit>> {
    let (mut edits, count) = (Vec::new(), questions(report).count());
    for (number, (subject, file, line)) in (1..).zip(questions(report)) {
        let file = file.replace(char::is_control, " ");
        let question = match subject {
            Subject::Collection(name) => text!(
                "Which permission (数据权限) does the collection `{name}` have in the vendor's console? It is used in {file}:{line}.",
                "集合 `{name}` 在云开发控制台中的数据权限是哪一项？它用于 {file}:{line}。"
            ),
            Subject::Files => text!(
                "Which permission (存储权限) do files have in the vendor's console? They are used in {file}:{line}.",
                "文件在云开发控制台中的存储权限是哪一项？文件用于 {file}:{line}。"
            ),
        };
        writeln!(output, "[{number}/{count}] {}", question.get(language))?;
        for (choice, [labels, effect]) in (1..).zip(subject.legend(language)) {
            writeln!(output, "  {choice}  {labels}\n     {effect}")?;
        }
        let prompt = language.pick(
            "Type 1 to 4, or only Enter if it has a custom rule or you do not know: ",
            "请输入 1 到 4；如果是自定义安全规则或不确定，直接按回车：",
        );
        loop {
            write!(output, "{prompt}")?;
            let mut answer = Vec::new();
            let mut limited = input.by_ref().take(ANSWER_BYTES_MAX);
            if limited.read_until(b'\n', &mut answer)? == 0 {
                return writeln!(output).map(|()| edits);
            }
            let answer = String::from_utf8_lossy(&answer).trim().to_uppercase();
            let is_chosen = |at: &usize| answer == MODES[*at] || answer.parse() == Ok(at + 1);
            let chosen = (0..MODES.len()).find(is_chosen);
            edits.extend(chosen.map(|at| subject.edits()[at].clone()));
            if chosen.is_some() || answer.is_empty() {
                break;
            }
        }
        writeln!(output)?;
    }
    Ok(edits)
}

#[cfg(test)]
mod tests;
