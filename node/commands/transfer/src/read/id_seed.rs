//! Derives the ids of rows that have none, so that an import that is repeated with the same seed finds the rows it has stored.

use std::fmt;
use std::str::FromStr;

use ring::digest::{Context, SHA256};
use yunbase_base::ids::document_id;

/// The bits of an id below its time, and those of them that cannot be guessed, as in the ids that a node generates.
const BELOW_TIME_BITS: u32 = 80;
const SECRET_BITS: u32 = 60;

/// Written like a generated `_id`: 12 hexadecimal digits of the time in milliseconds, and 20 random ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdSeed(u128);

impl IdSeed {
    /// The seed of an import that begins now.
    pub fn new(now_unix_ms: i64) -> Self {
        Self(u128::from_str_radix(&document_id(now_unix_ms), 16).unwrap_or_default())
    }

    /// The `_id` of a row. Ids ascend with the rows. `content` tells the rows of different streams apart; for a file it is empty.
    pub fn id(self, row: u64, content: &[u8]) -> String {
        let mut context = Context::new(&SHA256);
        for part in [&self.0.to_be_bytes()[..], &row.to_be_bytes(), content] {
            context.update(part);
        }
        let hash = context.finish().as_ref().iter().fold(0, |hash: u128, byte| (hash << 8) | u128::from(*byte));
        let time = (self.0 >> BELOW_TIME_BITS) << BELOW_TIME_BITS;
        let id = time.wrapping_add(u128::from(row) << SECRET_BITS) | (hash >> (u128::BITS - SECRET_BITS));
        format!("{id:032x}")
    }
}

impl FromStr for IdSeed {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let seed = u128::from_str_radix(text, 16).ok().filter(|_| text.len() == 32);
        seed.map(Self).ok_or_else(|| "an id seed must have 32 hexadecimal digits".to_owned())
    }
}

impl fmt::Display for IdSeed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_ascend_and_depend_on_the_seed_and_the_content() {
        let seed = IdSeed::new(5000);
        let ids = [1, 2, 3, 1 << 21].map(|row| seed.id(row, b""));
        assert!(ids.is_sorted() && document_id(4999) < ids[0] && ids[3] < document_id(5003), "{ids:?}");
        assert_eq!(seed.to_string().parse::<IdSeed>().unwrap().id(1, b""), ids[0]);
        assert_ne!(seed.id(1, b"row"), ids[0]);
        assert_ne!(IdSeed::new(5000).id(1, b""), ids[0]);
    }
}
