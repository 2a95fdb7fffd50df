//! Writes the hidden sheet that holds the base of a workbook. [`crate::base`] describes it.

use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::Document;
use flate2::Compression;
use flate2::write::GzEncoder;
use rust_xlsxwriter::{Workbook, Worksheet};

use crate::base::{Header, SHEET_NAME, WorkbookKey};

/// The bytes in one cell. As base64 they take a quarter of what a cell holds.
const CELL_BYTES: usize = 6000;
const EXPLANATION: &str = "This sheet lets an import write only your edits. Do not change or delete it. \
    It is encrypted, so you may share the workbook. \
    导入时依据此工作表只写入你修改的内容，请勿改动或删除。其内容已加密，可以放心分享工作簿。";

pub(super) fn write(
    workbook: &mut Workbook,
    header: &Header,
    key: &WorkbookKey,
    documents: impl Iterator<Item = io::Result<Document>>,
) -> io::Result<()> {
    let sheet = workbook.add_worksheet_with_constant_memory().map_err(io::Error::other)?;
    sheet.set_name(SHEET_NAME).map_err(io::Error::other)?;
    sheet.set_hidden(true);
    sheet.write_string(0, 0, EXPLANATION).map_err(io::Error::other)?;
    sheet.write_string(1, 0, key.label()?).map_err(io::Error::other)?;
    let cells = Cells { sheet, key, count: 0, pending: Vec::with_capacity(CELL_BYTES) };
    let mut stream = GzEncoder::new(cells, Compression::fast());
    stream.write_all(&bson::serialize_to_vec(header).map_err(io::Error::other)?)?;
    for document in documents {
        let exported = header.overlay(document?, Document::new());
        stream.write_all(&exported.to_vec().map_err(io::Error::other)?)?;
    }
    stream.finish()?.write_piece()
}

/// Writes bytes into the first cells of successive rows.
struct Cells<'a> {
    sheet: &'a mut Worksheet,
    key: &'a WorkbookKey,
    /// The pieces that have been written.
    count: u32,
    pending: Vec<u8>,
}

impl Cells<'_> {
    fn write_piece(&mut self) -> io::Result<()> {
        // The padding of the last piece hides the length of a few deleted values. A reader stops at the end of the stream.
        self.pending.resize(CELL_BYTES, 0);
        self.count += 1;
        self.key.encrypt(self.count, &mut self.pending)?;
        let text = STANDARD.encode(&self.pending);
        self.pending.clear();
        self.sheet.write_string(self.count + 1, 0, text).map_err(io::Error::other)?;
        Ok(())
    }
}

impl Write for Cells<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(CELL_BYTES - self.pending.len());
        self.pending.extend_from_slice(&bytes[..taken]);
        if self.pending.len() == CELL_BYTES {
            self.write_piece()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
