//! Prints the verification codes that the nodes of a development cluster write to their logs instead of sending them.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Seek as _, SeekFrom};
use std::time::Duration;

use yunbase_cli::dev_layout::Layout;
use yunbase_cli::language::Language;

use crate::functions::printable;

const POLL: Duration = Duration::from_millis(200);

/// Never returns.
pub(super) async fn follow(layout: &Layout, nodes: u16) {
    let open = |k| {
        let mut log = File::open(layout.node_log(k)).ok()?;
        log.seek(SeekFrom::End(0)).ok()?;
        Some((BufReader::new(log), Vec::new()))
    };
    let mut logs: Vec<_> = (1..=nodes).filter_map(open).collect();
    loop {
        tokio::time::sleep(POLL).await;
        for (log, line) in &mut logs {
            // The node empties a log that has grown too large.
            let length = log.get_ref().metadata().map_or(u64::MAX, |file| file.len());
            if log.stream_position().is_ok_and(|position| position > length) {
                let _ = log.rewind();
            }
            while log.read_until(b'\n', line).is_ok() && line.ends_with(b"\n") {
                if let Some(code) = code_in(&String::from_utf8_lossy(line)) {
                    let label = Language::of_markers().pick("verification code for ", "验证码：");
                    eprintln!("{label}{}", printable(&code));
                }
                line.clear();
            }
        }
    }
}

/// The recipient, the environment and the code, if the line has their fields.
fn code_in(line: &str) -> Option<String> {
    let code = field(line, "verification_code")?;
    Some(format!("{} in {}: {code}", field(line, "recipient")?, field(line, "env")?))
}

/// A text field of a log line in either format. Both quote its value.
fn field(line: &str, name: &str) -> Option<String> {
    let (_, rest) = line.rsplit_once(&format!(" {name}=")).or_else(|| line.rsplit_once(&format!("\"{name}\":")))?;
    serde_json::Deserializer::from_str(rest).into_iter::<String>().next()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_found_by_its_fields_in_both_formats() {
        for line in [
            r#"WARN codes: reworded recipient="+86 13800000000" env="demo" verification_code="012345""#,
            r#"{"message":"reworded","recipient":"+86 13800000000","env":"demo","verification_code":"012345"}"#,
        ] {
            assert_eq!(code_in(line).as_deref(), Some("+86 13800000000 in demo: 012345"));
        }
        assert_eq!(code_in(r#"WARN verification code for a@example.com env="demo""#), None);
    }
}
