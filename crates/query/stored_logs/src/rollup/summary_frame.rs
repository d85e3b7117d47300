//! The frame of a folded summary.

use super::frame::{EncodedFrame, decode_labels, encode_labels, malformed, pack_columns, unpack_columns};
use insights::LogSummary;
use logs::LogStoreError;

pub fn encode_summary(summary: &LogSummary) -> Result<EncodedFrame, LogStoreError> {
    let mut columns = vec![encode_labels(summary.stream_labels())];
    columns.extend(summary.encode());
    pack_columns(&columns, summary.memory_bytes())
}

pub fn decode_summary(frame: &[u8]) -> Result<LogSummary, LogStoreError> {
    let columns = unpack_columns(frame)?;
    let (labels, columns) = columns.split_first().ok_or_else(malformed)?;
    LogSummary::decode(columns, decode_labels(labels)?).ok_or_else(malformed)
}
