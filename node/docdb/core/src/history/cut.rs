//! Cuts the long values of a change for a listing, which must fit in one response.

use bson::spec::BinarySubtype;
use bson::{RawBinaryRef, RawBsonRef, RawDocument, RawDocumentBuf};

use super::list::DocumentChange;
use crate::error::Result;
use crate::limits::HISTORY_PAGE_BYTES_MAX;
use crate::value::element::{Element, elements};
use crate::value::malformed;
use crate::value::writer::Writer;

/// What is left of a long value.
const VALUE_BYTES_MAX: usize = 1024;
/// Fields beyond this many bytes of `before` or of `after` are omitted.
const PART_BYTES_MAX: usize = HISTORY_PAGE_BYTES_MAX / 4;

impl DocumentChange {
    /// Cuts the long values of a change that is larger than a page, and returns their paths. The path of an object says that its
    /// last fields are omitted; it is empty for the document itself.
    pub fn cut(&mut self) -> Result<Vec<String>> {
        let mut paths = Vec::new();
        if self.before.as_bytes().len() + self.after.as_bytes().len() > HISTORY_PAGE_BYTES_MAX {
            self.before = Cutter::part(&self.before, &mut paths)?;
            self.after = Cutter::part(&self.after, &mut paths)?;
        }
        paths.sort_unstable();
        paths.dedup();
        Ok(paths)
    }
}

struct Cutter<'a> {
    writer: Writer,
    paths: &'a mut Vec<String>,
    path_bytes: usize,
}

impl Cutter<'_> {
    fn part(part: &RawDocument, paths: &mut Vec<String>) -> Result<RawDocumentBuf> {
        let mut cutter = Cutter { writer: Writer::default(), paths, path_bytes: 0 };
        cutter.writer.begin();
        cutter.object("", part)?;
        cutter.writer.into_document()
    }

    fn object(&mut self, path: &str, object: &RawDocument) -> Result<()> {
        for (element, typed) in elements(object).zip(object.iter()) {
            let (element, (name, value)) = (element?, typed.map_err(malformed)?);
            if self.writer.len() + self.path_bytes + path.len() + element.name.len() > PART_BYTES_MAX {
                self.note(path.to_owned());
                break;
            }
            if element.bytes().len() <= VALUE_BYTES_MAX {
                self.writer.raw(element.whole);
                continue;
            }
            let field = match path {
                "" => name.as_str().to_owned(),
                _ => format!("{path}.{}", name.as_str()),
            };
            if let RawBsonRef::Document(inner) = value {
                let start = self.writer.open_document(element.name);
                self.object(&field, inner)?;
                self.writer.close(start)?;
            } else {
                self.beginning(element, value)?;
                self.note(field);
            }
        }
        Ok(())
    }

    fn note(&mut self, path: String) {
        self.path_bytes += path.len();
        self.paths.push(path);
    }

    fn beginning(&mut self, element: Element<'_>, value: RawBsonRef<'_>) -> Result<()> {
        if let Some(array) = element.nested()? {
            let start = self.writer.open_array(element.name);
            for item in elements(array) {
                let item = item?;
                if self.writer.len() - start + item.whole.len() > VALUE_BYTES_MAX {
                    break;
                }
                self.writer.raw(item.whole);
            }
            return self.writer.close(start);
        }
        let beginning = match value {
            RawBsonRef::String(text) => RawBsonRef::String(&text[..text.floor_char_boundary(VALUE_BYTES_MAX)]),
            RawBsonRef::Binary(binary) => RawBsonRef::Binary(RawBinaryRef {
                subtype: BinarySubtype::Generic,
                bytes: &binary.bytes[..binary.bytes.len().min(VALUE_BYTES_MAX)],
            }),
            _ => RawBsonRef::Null,
        };
        self.writer.value(element.name, beginning)
    }
}
