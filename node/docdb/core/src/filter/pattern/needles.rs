//! Searches any bytes for several patterns at once. The search is not charged, so its size is limited.

use regex_syntax::hir::Hir;

use super::linear::{self, Linear};
use super::{Pattern, active_dialect, parse};

/// Keeps the worst search of a few KiB within some milliseconds.
const STATES_MAX: u64 = 512;

/// Patterns that are searched together.
#[derive(Debug, Clone)]
pub(crate) struct Needles(Linear);

impl Needles {
    /// `None` if they are too large.
    pub(crate) fn new(patterns: Vec<Hir>) -> Option<Self> {
        let mut distinct = Vec::new();
        let mut states = 0_u64;
        for pattern in patterns {
            if !distinct.contains(&pattern) {
                states = states.saturating_add(linear::size(&pattern));
                distinct.push(pattern);
            }
            if states > STATES_MAX {
                return None;
            }
        }
        Linear::new(&Hir::alternation(distinct)).ok().map(Self)
    }

    pub(crate) fn occur_in(&self, bytes: &[u8]) -> bool {
        self.0.is_match(bytes)
    }
}

impl Pattern {
    /// Patterns of which one occurs in the bytes of every value that matches: this one, and its text, which a stored
    /// regular expression has. `None` if a match depends on its surroundings or can be empty.
    pub(crate) fn needles(&self) -> Option<[Hir; 2]> {
        let expr = parse(&self.pattern, self.flags, self.dialect).ok().filter(|_| self.dialect == active_dialect())?;
        let hir = linear::hir_of(&expr)?;
        let properties = hir.properties();
        let is_plain = properties.look_set().is_empty() && properties.minimum_len() > Some(0);
        is_plain.then(|| [hir, Hir::literal(self.pattern.as_bytes())])
    }
}
