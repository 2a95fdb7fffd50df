//! Lines of source text, and edits that keep all other bytes.

use std::ops::Range;

pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';
/// The characters that enclose a string in JavaScript.
pub(crate) const QUOTES: [char; 3] = ['\'', '"', '`'];

/// Replaces ranges of `text` that do not overlap.
pub(crate) fn splice(text: &str, mut edits: Vec<(Range<usize>, String)>) -> String {
    edits.sort_by_key(|(range, _)| range.start);
    let mut result = String::with_capacity(text.len());
    let mut from = 0;
    for (range, replacement) in edits {
        result.push_str(&text[from..range.start]);
        result.push_str(&replacement);
        from = range.end;
    }
    result + &text[from..]
}

/// `text` with spaces in these ranges, so that every offset and line number stays valid.
pub(crate) fn blank(text: &str, ranges: impl IntoIterator<Item = Range<usize>>) -> String {
    let spaces = |range: Range<usize>| {
        let bytes = text[range.clone()].bytes();
        let spaces = bytes.map(|byte| if byte == b'\n' { '\n' } else { ' ' });
        (range, spaces.collect())
    };
    splice(text, ranges.into_iter().map(spaces).collect())
}

/// The line ending of the first line.
pub(crate) fn line_ending(text: &str) -> &'static str {
    match text.split_once('\n') {
        Some((line, _)) if line.ends_with('\r') => "\r\n",
        _ => "\n",
    }
}

/// The line, from 1, that contains byte `offset`.
pub(crate) fn line_of(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|b| *b == b'\n').count()
}

/// The offsets of the line breaks of a text, for many lookups.
#[derive(Debug)]
pub(crate) struct Lines(Vec<usize>);

impl Lines {
    pub(crate) fn of(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(at, _)| at).collect())
    }

    /// The line, from 1, that contains byte `offset`.
    pub(crate) fn at(&self, offset: usize) -> usize {
        1 + self.0.partition_point(|at| *at < offset)
    }
}
