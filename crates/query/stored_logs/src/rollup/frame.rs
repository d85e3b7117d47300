//! A frame of a rollup: separately compressed columns with one checksum.

use block::codecs::frame::{self, FrameCompressor};
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_signed, put_varint};
use logs::LogStoreError;
use model::{ByteSize, Labels, TimeRange};

/// A source has no frame whose contents would take more memory.
pub const MAX_SOURCE_BYTES: usize = 32 << 20;
/// The frames of a run of sources are merged into totals once they take this many times the memory of the largest frame.
pub const RUN_BYTES_FACTOR: usize = 3;
/// Readers refuse larger frames, stored or inflated.
pub const MAX_FRAME_BYTES: usize = 2 * (RUN_BYTES_FACTOR + 1) * MAX_SOURCE_BYTES;
const MIN_SOURCE_BYTES: usize = 4 << 20;

/// The memory that the contents of a source's frame may take. Computing or writing a rollup takes a few times as much.
/// Queries read the rows of a source whose frame is left out.
#[derive(Clone, Copy)]
pub struct FrameLimit(pub(super) usize);

impl FrameLimit {
    /// The limit is between 4 and 32 MiB.
    pub fn new(size: ByteSize) -> FrameLimit {
        FrameLimit(size.as_usize().clamp(MIN_SOURCE_BYTES, MAX_SOURCE_BYTES))
    }
}

impl Default for FrameLimit {
    fn default() -> FrameLimit {
        FrameLimit(MAX_SOURCE_BYTES)
    }
}

pub struct EncodedFrame {
    pub bytes: Vec<u8>,
    /// About the size of its decoded contents.
    pub memory_bytes: usize,
}

pub fn pack_columns(columns: &[Vec<u8>], memory_bytes: usize) -> Result<EncodedFrame, LogStoreError> {
    let mut compressor = FrameCompressor::new()?;
    let mut bytes = Vec::new();
    for column in columns {
        let mut packed = Vec::new();
        compressor.pack(&mut packed, column)?;
        put_bytes(&mut bytes, &packed);
    }
    frame::seal(&mut bytes, 0);
    Ok(EncodedFrame { bytes, memory_bytes })
}

pub fn unpack_columns(bytes: &[u8]) -> Result<Vec<Vec<u8>>, LogStoreError> {
    let mut cursor = ByteCursor::new(frame::open(bytes)?);
    let mut columns = Vec::new();
    let mut room = MAX_FRAME_BYTES;
    while !cursor.is_empty() {
        let packed = cursor.read_bytes()?;
        room = room.checked_sub(frame::unpacked_len(packed)).ok_or_else(malformed)?;
        columns.push(frame::unpack(packed)?);
    }
    Ok(columns)
}

pub fn malformed() -> LogStoreError {
    LogStoreError::Corrupt { why: "a rollup is malformed" }
}

pub fn encode_labels<'l>(sets: impl Iterator<Item = &'l Labels>) -> Vec<u8> {
    let mut column = Vec::new();
    sets.for_each(|labels| put_bytes(&mut column, labels.packed()));
    column
}

pub fn decode_labels(column: &[u8]) -> Result<Vec<Labels>, LogStoreError> {
    let mut cursor = ByteCursor::new(column);
    let mut sets = Vec::new();
    while !cursor.is_empty() {
        sets.push(Labels::from_packed(cursor.read_bytes()?).ok_or_else(malformed)?);
    }
    Ok(sets)
}

pub fn put_times(out: &mut Vec<u8>, times: TimeRange) {
    put_signed(out, times.min);
    put_varint(out, times.max.wrapping_sub(times.min) as u64);
}

pub fn read_times(cursor: &mut ByteCursor<'_>) -> Result<TimeRange, LogStoreError> {
    let min = cursor.read_signed()?;
    Ok(TimeRange::new(min, min.wrapping_add_unsigned(cursor.read_varint()?)))
}
