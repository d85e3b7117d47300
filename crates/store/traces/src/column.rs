//! The encodings of single columns. Each knows its own length, so that a column can consist of several.
//!
//! A reader is told how many values to expect, and returns exactly that many or an error.

pub mod codes;
pub mod dictionary;
pub mod doubles;
mod hex_ids;
pub mod numbers;
pub mod shapes;
pub mod tree;

use crate::error::TraceStoreError;
use block::EncodingForm;
use block::codecs::frame::{self, FrameCompressor};
use encoding::cursor::ByteCursor;
use encoding::varint;

/// The buffer that a column is written to.
pub struct ColumnOutput {
    pub bytes: Vec<u8>,
    pub form: EncodingForm,
    compressor: FrameCompressor,
    packed: Vec<u8>,
}

impl ColumnOutput {
    pub fn new(form: EncodingForm) -> Result<ColumnOutput, TraceStoreError> {
        Ok(ColumnOutput { bytes: Vec::new(), form, compressor: FrameCompressor::new()?, packed: Vec::new() })
    }

    pub fn put_count(&mut self, count: usize) {
        varint::put_varint(&mut self.bytes, count as u64);
    }

    /// Appends bytes, compressed if that makes them shorter.
    pub fn put_packed(&mut self, data: &[u8]) -> Result<(), TraceStoreError> {
        self.packed.clear();
        self.compressor.pack(&mut self.packed, data)?;
        varint::put_bytes(&mut self.bytes, &self.packed);
        Ok(())
    }
}

/// Reads what [`ColumnOutput::put_packed`] wrote.
pub fn read_packed(cursor: &mut ByteCursor<'_>) -> Result<Vec<u8>, TraceStoreError> {
    Ok(frame::unpack(cursor.read_bytes()?)?)
}

/// Returns the sum of lengths, if none is negative and the sum is at most `limit`.
pub fn sum_lengths(lengths: &[i64], limit: usize) -> Option<usize> {
    let add = |sum: usize, length: &i64| sum.checked_add(usize::try_from(*length).ok()?);
    lengths.iter().try_fold(0, add).filter(|sum| *sum <= limit)
}
