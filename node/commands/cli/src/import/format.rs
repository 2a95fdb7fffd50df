//! The formats that a file name can stand for.

use std::path::Path;

use clap::ValueEnum;

/// How a file is written; each may be compressed by gzip.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// JSON objects one after another: one per line, or indented.
    Jsonl,
    /// One JSON array of objects.
    Json,
    /// Comma-separated values; the first line names the fields.
    Csv,
    /// Concatenated BSON documents, as written by mongodump.
    Bson,
}

impl Format {
    /// What the name of a file says, with or without `.gz`. `.json` may be an array or lines.
    pub fn of_name(path: &Path) -> Option<Self> {
        match plain_name(path)?.rsplit_once('.')?.1 {
            "jsonl" | "ndjson" => Some(Self::Jsonl),
            "csv" => Some(Self::Csv),
            "bson" => Some(Self::Bson),
            _ => None,
        }
    }
}

/// The name of a file in lower case, without `.gz`.
pub(crate) fn plain_name(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_str()?.to_ascii_lowercase();
    Some(name.strip_suffix(".gz").map_or(name.clone(), str::to_owned))
}

/// Whether the name says that the file is compressed.
pub(crate) fn is_gzip_name(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("gz"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_tell_the_format_also_of_compressed_files() {
        for (name, format) in [
            ("a.jsonl", Some(Format::Jsonl)),
            ("a.NDJSON.gz", Some(Format::Jsonl)),
            ("dir.csv/a.bson.gz", Some(Format::Bson)),
            ("a.csv", Some(Format::Csv)),
            ("a.json", None),
            ("bson", None),
        ] {
            assert_eq!(Format::of_name(Path::new(name)), format, "{name}");
        }
        assert!(is_gzip_name(Path::new("a.bson.GZ")) && !is_gzip_name(Path::new("a.bson")));
    }
}
