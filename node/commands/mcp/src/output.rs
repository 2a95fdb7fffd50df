//! Fits the output of a command into an agent's context, in whole lines, and says what was left out.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _};

/// Some clients refuse a result above 25,000 tokens, and JSON takes two bytes or more for a token.
const RESULTS_BYTES_MAX: usize = 32 << 10;
const NOTES_BYTES_MAX: usize = 8 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    Documents,
    /// The latest call is last, so the end is kept.
    Calls,
    Results,
    /// Standard error. A failure is reported last, so the end is kept.
    Notes,
}

impl Content {
    /// What the lines on the standard output of a command are.
    pub(crate) fn of(words: &[String]) -> Self {
        match words {
            [group, name, ..] if group == "db" && name == "run" => Self::Documents,
            [group, name, ..] if group == "fn" && name == "logs" => Self::Calls,
            _ => Self::Results,
        }
    }
}

/// The part of a pipe's content that fits, and the size of the whole.
pub(crate) struct Excerpt {
    content: Content,
    kept: Vec<u8>,
    bytes: usize,
    lines: usize,
}

impl Excerpt {
    pub(crate) async fn read(pipe: Option<impl AsyncRead + Unpin>, content: Content) -> io::Result<Self> {
        let mut excerpt = Self { content, kept: Vec::new(), bytes: 0, lines: 0 };
        let mut buffer = vec![0; 8 << 10];
        if let Some(mut pipe) = pipe {
            while let length @ 1.. = pipe.read(&mut buffer).await? {
                excerpt.push(&buffer[..length]);
            }
        }
        Ok(excerpt)
    }

    fn push(&mut self, piece: &[u8]) {
        self.bytes += piece.len();
        self.lines += piece.iter().filter(|byte| **byte == b'\n').count();
        self.kept.extend_from_slice(piece);
        let length = self.kept.len();
        self.kept.drain(match self.content {
            Content::Documents | Content::Results => RESULTS_BYTES_MAX.min(length)..length,
            Content::Calls => 0..length.saturating_sub(RESULTS_BYTES_MAX),
            Content::Notes => 0..length.saturating_sub(NOTES_BYTES_MAX),
        });
    }

    /// The text for the agent.
    pub(crate) fn with_notes(&self, notes: &Self) -> String {
        let text = String::from_utf8_lossy(&self.kept);
        let notes = match (notes.bytes - notes.kept.len(), String::from_utf8_lossy(&notes.kept)) {
            (0, all) => all.into_owned(),
            (cut, end) => format!("[{cut} bytes of earlier messages were cut]\n{end}"),
        };
        if self.bytes == self.kept.len() {
            return format!("{text}{notes}");
        }
        let total = self.lines.max(1);
        let notes: String = notes.lines().flat_map(|note| [note, "\n"]).collect();
        let whole_lines = match self.content {
            Content::Calls => text.trim_end().split_once('\n').map(|(_, rest)| rest),
            _ => text.rsplit_once('\n').map(|(rest, _)| rest),
        };
        let (text, shown) = match whole_lines {
            Some(lines) => (lines, lines.lines().count().to_string()),
            None => (text.trim_end(), "only a part of 1".to_owned()),
        };
        let (noun, remedy) = match self.content {
            Content::Documents => ("documents", "select fields with field(), or continue with skip()"),
            Content::Calls => ("calls", "the earlier ones were left out"),
            _ => ("results", "ask for less"),
        };
        let kib = RESULTS_BYTES_MAX >> 10;
        format!(
            "{text}\n{notes}note: showing {shown} of {total} {noun}, because the output is limited to {kib} KiB; {remedy}"
        )
    }
}
