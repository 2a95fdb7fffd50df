//! Formats the log entry of a call as text or JSON.

use serde_json::{Value, json};
use yunbase_client::functions::{FunctionLogEntry, OK};

use yunbase_cli::moment::shown;
pub(crate) use yunbase_cli::output::plain;

/// For people: one line on the call, and what it has printed, each line with its level.
pub(crate) fn text(entry: &FunctionLogEntry) -> String {
    let mut out = format!(
        "{} {}#{} {} {:.1} ms{} {}",
        shown(entry.started_at_ms),
        entry.function,
        entry.number,
        entry.outcome,
        entry.took_us as f64 / 1000.0,
        if entry.cold { " cold" } else { "" },
        entry.request_id,
    );
    if entry.outcome != OK && !entry.message.is_empty() {
        out.push_str(&format!("\n  {}", plain(&entry.message)));
    }
    for line in &entry.lines {
        out.push_str(&format!("\n  {:<5} {}", line.level, plain(&line.text)));
    }
    if entry.cut_bytes > 0 {
        out.push_str(&format!("\n  … {} more bytes were truncated", entry.cut_bytes));
    }
    out
}

/// For programs.
pub(super) fn json(entry: &FunctionLogEntry) -> Value {
    let lines =
        entry.lines.iter().map(|line| json!({ "at": shown(line.at_ms), "level": line.level, "text": line.text }));
    json!({
        "request_id": entry.request_id, "function": entry.function, "version": entry.number,
        "started": shown(entry.started_at_ms), "took_us": entry.took_us, "outcome": entry.outcome, "message": entry.message,
        "source": entry.source, "cold": entry.cold, "memory_kib": entry.memory_kib, "node": entry.node,
        "cut_bytes": entry.cut_bytes, "lines": lines.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use yunbase_client::functions::FunctionLogLine;

    use super::*;

    #[test]
    fn calls_are_told_in_lines_that_cannot_steer_a_terminal() {
        let line = |text: &str| FunctionLogLine { at_ms: 0, level: "info".into(), text: text.into() };
        let entry = FunctionLogEntry {
            request_id: "r1".into(),
            function: "pay".into(),
            number: 3,
            took_us: 2500,
            outcome: "FUNCTION_INVOCATION_FAILED".into(),
            message: "Error: no\n    at main".into(),
            lines: vec![line("a\u{1b}[2Jb\n")],
            ..FunctionLogEntry::default()
        };
        let expected = "1970-01-01T00:00:00Z pay#3 FUNCTION_INVOCATION_FAILED 2.5 ms r1\n  Error: no\n            at main\n  info  a\u{fffd}[2Jb";
        assert_eq!(text(&entry), expected);
    }
}
