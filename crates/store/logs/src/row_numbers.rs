//! One number for each row of a row group, stored apart from its lines: its class, or the length of its line.

use crate::error::LogStoreError;
use block::codecs::{frame, ints};
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use encoding::varint;

/// Appends a header and the pages of a column of numbers to an empty buffer.
pub fn write_row_numbers(header: &[u8], pages: &[Vec<u8>], out: &mut Vec<u8>) {
    varint::put_bytes(out, header);
    pages.iter().for_each(|page| varint::put_bytes(out, page));
    frame::seal(out, 0);
}

pub struct RowNumbers {
    decoder: ints::IntDecoder,
    pages: Vec<Bytes>,
}

impl RowNumbers {
    /// Opens numbers whose header is only their descriptor.
    pub fn open(stored: &Bytes) -> Result<RowNumbers, LogStoreError> {
        RowNumbers::open_with(stored, |descriptor| Ok(ints::IntDecoder::new(descriptor)?))
    }

    pub fn open_with(
        stored: &Bytes,
        read_header: impl FnOnce(&[u8]) -> Result<ints::IntDecoder, LogStoreError>,
    ) -> Result<RowNumbers, LogStoreError> {
        let mut cursor = ByteCursor::new(frame::open(stored)?);
        let decoder = read_header(cursor.read_bytes()?)?;
        let mut pages = Vec::new();
        while !cursor.is_empty() {
            pages.push(stored.slice_ref(cursor.read_bytes()?));
        }
        Ok(RowNumbers { decoder, pages })
    }

    pub fn decode_page(&self, page: usize, rows: usize) -> Result<Vec<u32>, LogStoreError> {
        let mut numbers = Vec::new();
        self.decoder.decode_page(self.pages.get(page).map_or(&[], |bytes| bytes), rows, &mut numbers)?;
        Ok(numbers.iter().map(|number| *number as u32).collect())
    }
}
