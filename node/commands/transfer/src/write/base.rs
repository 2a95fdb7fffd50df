//! Writes the hidden sheet that holds the base of a workbook. [`crate::base`] describes it.

use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bson::Document;
use flate2::Compression;
use flate2::write::GzEncoder;
use rust_xlsxwriter::{Workbook, Worksheet};

use crate::base::{Header, SHEET_NAME};

/// The bytes in one cell. As base64 they take a quarter of what a cell holds.
const CELL_BYTES: usize = 6000;
const EXPLANATION: &str = "This sheet has a copy of the exported values, so that an import writes only your edits. \
    Do not change it. Delete it before you share the workbook. \
    此工作表保存导出时的数据副本，导入时据此只写入你修改的内容。请勿改动；分享工作簿之前请删除此工作表。";

pub(super) fn write(
    workbook: &mut Workbook,
    header: &Header,
    documents: impl Iterator<Item = io::Result<Document>>,
) -> io::Result<()> {
    let sheet = workbook.add_worksheet_with_constant_memory().map_err(io::Error::other)?;
    sheet.set_name(SHEET_NAME).map_err(io::Error::other)?;
    sheet.set_hidden(true);
    sheet.write_string(0, 0, EXPLANATION).map_err(io::Error::other)?;
    let cells = Cells { sheet, row: 0, pending: Vec::with_capacity(CELL_BYTES) };
    let mut stream = GzEncoder::new(cells, Compression::fast());
    stream.write_all(&bson::serialize_to_vec(header).map_err(io::Error::other)?)?;
    for document in documents {
        let exported = header.overlay(document?, Document::new());
        stream.write_all(&exported.to_vec().map_err(io::Error::other)?)?;
    }
    stream.finish()?.flush()
}

/// Writes bytes into the first cells of successive rows.
struct Cells<'a> {
    sheet: &'a mut Worksheet,
    /// The last row that has been written.
    row: u32,
    pending: Vec<u8>,
}

impl Write for Cells<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(CELL_BYTES - self.pending.len());
        self.pending.extend_from_slice(&bytes[..taken]);
        if self.pending.len() == CELL_BYTES {
            self.flush()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.pending.is_empty() {
            self.row += 1;
            let text = STANDARD.encode(&self.pending);
            self.pending.clear();
            self.sheet.write_string(self.row, 0, text).map_err(io::Error::other)?;
        }
        Ok(())
    }
}
