//! `$rand`. Every replica evaluates a write, so the numbers are derived from the request and the document.

use bson::RawDocument;

/// The random numbers of one evaluation.
pub(super) struct Random {
    seed: blake3::Hash,
    drawn: u64,
}

impl Random {
    /// `ordinal` distinguishes the expressions of one request. `part` is `root` or a document inside it.
    pub(super) fn new(now_ms: i64, ordinal: u64, root: &RawDocument, part: &RawDocument) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&now_ms.to_le_bytes());
        hasher.update(&ordinal.to_le_bytes());
        hasher.update(root.as_bytes());
        if part.as_bytes().len() != root.as_bytes().len() {
            hasher.update(part.as_bytes());
        }
        Self { seed: hasher.finalize(), drawn: 0 }
    }

    /// A number in `[0, 1)` for the operator at `position` in the expression.
    pub(super) fn draw(&mut self, position: usize) -> f64 {
        let mut hasher = blake3::Hasher::new_keyed(self.seed.as_bytes());
        hasher.update(&(position as u64).to_le_bytes());
        hasher.update(&self.drawn.to_le_bytes());
        self.drawn += 1;
        let mut bytes = [0; 8];
        hasher.finalize_xof().fill(&mut bytes);
        let bits = u64::from_le_bytes(bytes) >> (u64::BITS - f64::MANTISSA_DIGITS);
        bits as f64 / (1_u64 << f64::MANTISSA_DIGITS) as f64
    }
}
