//! Identifies the input of an import, so that every client recognizes an unfinished import of the same rows.

use std::io::{self, Read};

use super::Findings;

/// A digest of the content of an input.
pub struct ImportKey(blake3::Hasher);

impl ImportKey {
    /// Reads `content` to its end.
    pub fn of(content: impl Read) -> io::Result<Self> {
        let mut hasher = blake3::Hasher::new();
        hasher.update_reader(content)?;
        Ok(Self(hasher))
    }

    /// The key in hexadecimal. It includes the choices that decide which row has which number: two sheets of one workbook are two inputs.
    pub fn finish(mut self, findings: &Findings) -> String {
        let choices = serde_json::json!([findings.sheet, findings.source, findings.header_row]);
        self.0.update(choices.to_string().as_bytes());
        self.0.finalize().to_hex().to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::FileFormat;

    #[test]
    fn the_key_depends_on_the_content_and_the_sheet() {
        let key = |content: &str, sheet: &str| {
            let findings = Findings { sheet: Some(sheet.to_owned()), ..Findings::new(FileFormat::Xlsx) };
            ImportKey::of(content.as_bytes()).unwrap().finish(&findings)
        };
        assert_eq!(key("a", "May"), key("a", "May"));
        assert_ne!(key("a", "May"), key("b", "May"));
        assert_ne!(key("a", "May"), key("a", "June"));
    }
}
