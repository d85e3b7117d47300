//! Encodes samples for remote write 1.0, and hands them to the `SampleWriter` in pieces.

use super::table::SeriesTable;
use crate::scraper::schedule::ParsingSlice;
use agent_core::context::{SERIES_FIELD, SampleRequest, SampleWriter};
use encoding::protobuf::{field_len, put_header, varint_len};
use wire::prometheus::write::put_sample;

/// The value of a sample with its tag, and the tag of its time.
const SAMPLE_FIXED_BYTES: usize = 10;
/// Of all tenants together.
const PIECE_BYTES: usize = 32 << 10;

pub struct SampleOutput<'a> {
    table: &'a SeriesTable,
    writer: &'a SampleWriter,
    /// For each tenant of the table.
    pieces: Vec<SampleRequest>,
    buffered_bytes: usize,
    time_slice: ParsingSlice,
}

impl<'a> SampleOutput<'a> {
    pub fn new(table: &'a SeriesTable, writer: &'a SampleWriter) -> SampleOutput<'a> {
        let pieces = vec![SampleRequest::default(); table.tenant_count()];
        SampleOutput { table, writer, pieces, buffered_bytes: 0, time_slice: ParsingSlice::begin() }
    }

    /// `float` is a time and a value. `further_fields` are fields of `TimeSeries`.
    #[inline]
    pub fn add_sample(&mut self, index: u32, float: Option<(i64, f64)>, further_fields: &[u8]) {
        let series = self.table.series(index);
        let piece = &mut self.pieces[usize::from(series.tenant)];
        let float_bytes = float.map_or(0, |(time, _)| field_len(SAMPLE_FIXED_BYTES + varint_len(time as u64)));
        let length = series.label_bytes as usize + float_bytes + further_fields.len();
        put_header(&mut piece.bytes, SERIES_FIELD, length);
        self.table.put_labels(index, &mut piece.bytes);
        if let Some((time, value)) = float {
            put_sample(&mut piece.bytes, time, value);
        }
        if !further_fields.is_empty() {
            piece.bytes.extend_from_slice(further_fields);
        }
        piece.samples += 1;
        self.buffered_bytes += field_len(length);
    }

    /// `field` is a field of `WriteRequest`.
    pub fn add_metadata(&mut self, tenant: u16, field: &[u8]) {
        self.pieces[usize::from(tenant)].bytes.extend_from_slice(field);
        self.buffered_bytes += field.len();
    }

    pub fn is_full(&self) -> bool {
        self.buffered_bytes >= PIECE_BYTES
    }

    pub async fn flush(&mut self) {
        let has_many_tenants = self.pieces.len() > 1;
        for (tenant, piece) in (0..).zip(&mut self.pieces).filter(|(_, piece)| !piece.bytes.is_empty()) {
            self.writer.write(self.table.tenant(tenant), &piece.bytes, std::mem::take(&mut piece.samples)).await;
            piece.bytes.clear();
            if has_many_tenants {
                piece.bytes.shrink_to_fit();
            }
        }
        self.buffered_bytes = 0;
        self.time_slice.yield_if_used().await;
    }
}
