//! `$bitsAllSet`, `$bitsAllClear`, `$bitsAnySet` and `$bitsAnyClear`.

use bson::RawBsonRef;

use super::parse::show;
use crate::error::{Error, Result};
use crate::value::compare::Number;
use crate::value::malformed;

/// Most bit positions in one test.
const POSITIONS_MAX: usize = 4096;

#[derive(Debug, Clone)]
pub(crate) struct BitTest {
    /// Counted from the least significant bit.
    positions: Vec<usize>,
    requires_all: bool,
    requires_set: bool,
}

impl BitTest {
    pub(super) fn parse(field: &str, operator: &str, operand: RawBsonRef<'_>) -> Result<Self> {
        let invalid = |value: RawBsonRef<'_>| {
            Error::invalid(format!(
                "field '{field}': '{operator}' got {}; specify a non-negative integer mask, binary data, or at most {POSITIONS_MAX} bit positions",
                show(value)
            ))
        };
        let natural = |value: RawBsonRef<'_>| {
            let integer = Number::of(value).and_then(Number::as_exact_i64);
            let natural = integer.and_then(|integer| usize::try_from(integer).ok());
            natural.ok_or_else(|| invalid(value))
        };
        let set_in = |mask: &[u8]| -> Vec<usize> {
            let set = (0..mask.len() * 8).filter(|position| bit(mask, *position, false));
            set.take(POSITIONS_MAX + 1).collect()
        };
        let positions = match operand {
            RawBsonRef::Array(positions) => {
                positions.into_iter().map(|position| natural(position.map_err(malformed)?)).collect::<Result<_>>()?
            }
            RawBsonRef::Binary(mask) => set_in(mask.bytes),
            mask => set_in(&natural(mask)?.to_le_bytes()),
        };
        if positions.len() > POSITIONS_MAX {
            return Err(invalid(operand));
        }
        Ok(Self { positions, requires_all: operator.starts_with("$bitsAll"), requires_set: operator.ends_with("Set") })
    }

    /// Only integers and binary data match. A negative integer has all higher bits set.
    pub(super) fn matches(&self, value: RawBsonRef<'_>) -> bool {
        match (value, Number::of(value).and_then(Number::as_exact_i64)) {
            (RawBsonRef::Binary(binary), _) => self.matches_bytes(binary.bytes, false),
            (_, Some(integer)) => self.matches_bytes(&integer.to_le_bytes(), integer < 0),
            _ => false,
        }
    }

    fn matches_bytes(&self, bytes: &[u8], beyond: bool) -> bool {
        let holds = |position: &usize| bit(bytes, *position, beyond) == self.requires_set;
        match self.requires_all {
            true => self.positions.iter().all(holds),
            false => self.positions.iter().any(holds),
        }
    }
}

fn bit(bytes: &[u8], position: usize, beyond: bool) -> bool {
    bytes.get(position / 8).map_or(beyond, |byte| byte >> (position % 8) & 1 == 1)
}
