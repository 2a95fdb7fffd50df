//! What a function prints, within bounds: lines from frames, and from the two pipes that child processes and native code write to.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::{ChildStderr, ChildStdout};
use tokio::task::JoinSet;

use crate::call::{Level, LogLine};
use crate::limits::{LOG_LINES_MAX, RunnerLimits};

/// What one read of a pipe takes.
const READ_BYTES: usize = 16 << 10;
/// Between two reads of a pipe whose text is left out anyway: so a flood takes little of this process.
const FLOOD_PAUSE: Duration = Duration::from_millis(5);
/// How long the pipes of an ended process are read for what it wrote last. A child that escaped may keep them open.
const LAST_WORDS: Duration = Duration::from_millis(100);

/// Lines of one call.
#[derive(Debug, Default)]
pub(super) struct Output {
    pub(super) lines: Vec<LogLine>,
    pub(super) cut_bytes: u64,
    pub(super) has_undefined_condition: bool,
    bytes: usize,
    /// Lines that [`Output::take`] has removed.
    taken: usize,
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// `text` without the control sequences (ECMA-48) that set colours and move the cursor. Some loggers write them even to a pipe.
fn plain(text: &str) -> String {
    let mut pieces = text.split("\x1b[");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    plain.extend(pieces.map(|piece| {
        let end = piece.trim_start_matches(|c| matches!(c, '0'..='?'));
        end.strip_prefix(|c| matches!(c, '@'..='~')).unwrap_or(piece)
    }));
    plain
}

impl Output {
    /// Adds a line, as far as the bounds allow.
    pub(super) fn push(&mut self, level: Level, line: &[u8], limits: &RunnerLimits) {
        let left = match self.lines.len() + self.taken {
            LOG_LINES_MAX.. => 0,
            _ => limits.log_bytes_max.saturating_sub(self.bytes),
        };
        let kept = line.get(..left.min(limits.line_bytes_max)).unwrap_or(line);
        self.cut(line.len() - kept.len());
        if kept.is_empty() && left == 0 {
            return;
        }
        // Each line counts one more, so that empty ones have an end too.
        self.bytes += kept.len() + 1;
        self.lines.push(LogLine { at_ms: now_ms(), level, text: plain(&String::from_utf8_lossy(kept)) });
    }

    /// Removes what it has. That still counts against the bounds.
    pub(super) fn take(&mut self) -> Self {
        self.taken += self.lines.len();
        Self {
            lines: std::mem::take(&mut self.lines),
            cut_bytes: std::mem::take(&mut self.cut_bytes),
            has_undefined_condition: std::mem::take(&mut self.has_undefined_condition),
            ..Self::default()
        }
    }

    /// Adds what another has, in the order of time.
    pub(super) fn merge(&mut self, other: Self) {
        // A function can say that it has left out any number.
        self.cut_bytes = self.cut_bytes.saturating_add(other.cut_bytes);
        self.has_undefined_condition |= other.has_undefined_condition;
        if !other.lines.is_empty() {
            self.bytes += other.bytes;
            self.lines.extend(other.lines);
            self.lines.sort_by_key(|line| line.at_ms);
            let rest = self.lines.len().min(LOG_LINES_MAX);
            let cut = self.lines.drain(rest..).map(|line| line.text.len()).sum();
            self.cut(cut);
        }
    }

    fn cut(&mut self, bytes: usize) {
        self.cut_bytes = self.cut_bytes.saturating_add(bytes as u64);
    }
}

/// Reads standard output and standard error of a worker for as long as it lives.
#[derive(Debug)]
pub(super) struct Pipes {
    output: Arc<Mutex<Output>>,
    readers: JoinSet<()>,
}

impl Pipes {
    pub(super) fn new(stdout: Option<ChildStdout>, stderr: Option<ChildStderr>, limits: &Arc<RunnerLimits>) -> Self {
        let output = Arc::new(Mutex::new(Output::default()));
        let mut readers = JoinSet::new();
        if let Some(pipe) = stdout {
            readers.spawn(read(pipe, Level::Info, output.clone(), limits.clone()));
        }
        if let Some(pipe) = stderr {
            readers.spawn(read(pipe, Level::Error, output.clone(), limits.clone()));
        }
        Self { output, readers }
    }

    /// What has been written since the last time.
    pub(super) fn take(&self) -> Output {
        std::mem::take(&mut *self.output.lock())
    }

    /// What an ended process has written to the last.
    pub(super) async fn last(&mut self) -> Output {
        let all = async { while self.readers.join_next().await.is_some() {} };
        // What is there by then is what there is.
        let _ = tokio::time::timeout(LAST_WORDS, all).await;
        self.take()
    }
}

async fn read(mut pipe: impl AsyncRead + Unpin, level: Level, output: Arc<Mutex<Output>>, limits: Arc<RunnerLimits>) {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(READ_BYTES);
        let is_over = !matches!(pipe.read_buf(&mut buffer).await, Ok(1..));
        let is_flood = {
            let mut output = output.lock();
            while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
                let line = buffer.split_to(end + 1);
                output.push(level, line.strip_suffix(b"\n").unwrap_or(&line), &limits);
            }
            if buffer.len() > limits.line_bytes_max || (is_over && !buffer.is_empty()) {
                output.push(level, &buffer.split(), &limits);
            }
            output.bytes >= limits.log_bytes_max
        };
        if is_over {
            return;
        }
        if is_flood {
            tokio::time::sleep(FLOOD_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_beyond_its_bounds_is_counted_and_left_out() {
        let limits = RunnerLimits { line_bytes_max: 4, log_bytes_max: 10, ..RunnerLimits::default() };
        let mut output = Output::default();
        for line in ["123456", "abcdef", "", "more", ""] {
            output.push(Level::Info, line.as_bytes(), &limits);
        }
        let texts: Vec<_> = output.lines.iter().map(|line| line.text.as_str()).collect();
        assert_eq!(texts, ["1234", "abcd"]);
        assert_eq!(output.cut_bytes, 2 + 2 + 4);
    }

    #[test]
    fn neither_many_lines_nor_a_huge_count_of_what_is_left_out_gets_through() {
        let limits = RunnerLimits::default();
        let flood = || {
            let mut output = Output::default();
            for _ in 0..LOG_LINES_MAX + 7 {
                output.push(Level::Info, b"x", &limits);
            }
            output
        };
        let (mut output, other) = (flood(), flood());
        assert_eq!((output.lines.len(), output.cut_bytes), (LOG_LINES_MAX, 7));
        output.merge(other);
        assert_eq!(output.lines.len(), LOG_LINES_MAX);
        assert_eq!(output.cut_bytes, 14 + LOG_LINES_MAX as u64);
        output.cut_bytes = u64::MAX;
        output.push(Level::Info, b"x", &limits);
        output.merge(flood());
        assert_eq!(output.cut_bytes, u64::MAX);
    }
}
