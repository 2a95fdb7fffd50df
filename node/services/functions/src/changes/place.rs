//! Positions in the change log as text: `{entry of the replicated log}.{number in the entry}`.

use yunbase_docdb_core::Position;

/// The text of a position.
pub(super) fn text(position: Position) -> String {
    position.to_text()
}

/// Parses a position; `None` if it is invalid.
pub(super) fn parse(text: &str) -> Option<Position> {
    Position::from_text(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_survive_as_text() {
        for position in [Position::default(), Position::MAX] {
            assert_eq!(parse(&text(position)), Some(position));
        }
        for wrong in ["", "1", "1.", "a.1", "-1.0"] {
            assert_eq!(parse(wrong), None);
        }
    }
}
