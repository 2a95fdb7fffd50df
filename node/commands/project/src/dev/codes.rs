//! Prints the verification codes that the nodes of a development cluster write to their logs instead of sending them.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Seek as _, SeekFrom};
use std::time::Duration;

use yunbase_base::log_marks::VERIFICATION_CODE;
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
                if let Some((_, rest)) = String::from_utf8_lossy(line).split_once(VERIFICATION_CODE) {
                    // A log in JSON goes on after the message.
                    let code = rest.split('"').next().unwrap_or_default().trim_end();
                    let label = Language::of_markers().pick(VERIFICATION_CODE, "验证码：");
                    eprintln!("{label}{}", printable(code));
                }
                line.clear();
            }
        }
    }
}
