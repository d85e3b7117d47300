//! The directory of a part: its contents and their positions. Readers read it first.

use super::FORMAT_VERSION;
use super::frame::{self, FrameWriter};
use super::label_columns::{ColumnEntry, FrameEntry};
use super::page_writer::PageEntry;
use super::time_vectors::TimesPageEntry;
use crate::error::{MetricStoreError, corrupt};
use block::EncodingForm;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_signed, put_varint};
use model::TimeRange;

/// Length of the version and checksum before the body.
const HEADER_BYTES: usize = 5;
/// Readers refuse parts with more series, so merges end a part here.
pub const MAX_SERIES: u32 = 1 << 26;

#[derive(Debug, Clone, PartialEq)]
pub struct PartDirectory {
    pub series: u32,
    pub rows: u64,
    pub columns: Vec<ColumnEntry>,
    pub frames: Vec<FrameEntry>,
    pub times: Vec<TimesPageEntry>,
    pub pages: Vec<PageEntry>,
}

impl PartDirectory {
    pub fn encode(&self, form: EncodingForm, frames: &mut FrameWriter) -> Result<Vec<u8>, MetricStoreError> {
        let mut body = Vec::with_capacity(64 + self.pages.len() * 16);
        put_varint(&mut body, u64::from(self.series));
        put_varint(&mut body, self.rows);
        put_varint(&mut body, self.columns.len() as u64);
        for column in &self.columns {
            put_bytes(&mut body, column.name.as_bytes());
            put_varint(&mut body, u64::from(column.frame));
            put_varint(&mut body, u64::from(column.offset));
        }
        put_varint(&mut body, self.frames.len() as u64);
        for frame in &self.frames {
            put_varint(&mut body, frame.len);
            body.extend_from_slice(&frame.crc.to_le_bytes());
        }
        put_varint(&mut body, self.times.len() as u64);
        for page in &self.times {
            put_varint(&mut body, u64::from(page.vectors));
            put_varint(&mut body, page.len);
            body.extend_from_slice(&page.crc.to_le_bytes());
        }
        put_varint(&mut body, self.pages.len() as u64);
        let mut last = 0i64;
        for page in &self.pages {
            put_varint(&mut body, u64::from(page.series));
            put_signed(&mut body, page.times.min.wrapping_sub(last));
            put_signed(&mut body, page.times.max.wrapping_sub(page.times.min));
            last = page.times.min;
            put_varint(&mut body, page.len);
            body.extend_from_slice(&page.crc.to_le_bytes());
        }
        let mut packed = Vec::new();
        frames.put(&body, form, &mut packed)?;
        let mut out = Vec::with_capacity(packed.len() + HEADER_BYTES);
        out.push(FORMAT_VERSION);
        out.extend_from_slice(&crc32c::crc32c(&packed).to_le_bytes());
        out.extend_from_slice(&packed);
        Ok(out)
    }

    pub fn decode(data: &[u8]) -> Result<PartDirectory, MetricStoreError> {
        let mut cursor = ByteCursor::new(data);
        let version = cursor.read_u8()?;
        if version > FORMAT_VERSION {
            return Err(MetricStoreError::UnsupportedVersion { version, newest: FORMAT_VERSION });
        }
        if version == 0 {
            return corrupt("the format version is 0");
        }
        let crc = cursor.read_u32_le()?;
        let packed = cursor.rest();
        frame::verify_checksum(packed, crc)?;
        let body = frame::open(packed)?;
        let mut body = ByteCursor::new(&body);
        let series = body.read_u32()?;
        let rows = body.read_varint()?;
        if series > MAX_SERIES {
            return corrupt("the directory has too many series");
        }
        let mut columns = Vec::new();
        for _ in 0..body.read_count(3)? {
            columns.push(ColumnEntry {
                name: body.read_text()?.into(),
                frame: body.read_u32()?,
                offset: body.read_u32()?,
            });
        }
        if columns.windows(2).any(|pair| pair[0].name >= pair[1].name) {
            return corrupt("label names are not sorted");
        }
        let mut frames = Vec::new();
        for _ in 0..body.read_count(5)? {
            frames.push(FrameEntry { len: body.read_varint()?, crc: body.read_u32_le()? });
        }
        let mut times = Vec::new();
        for _ in 0..body.read_count(6)? {
            times.push(TimesPageEntry {
                vectors: body.read_u32()?,
                len: body.read_varint()?,
                crc: body.read_u32_le()?,
            });
        }
        let mut pages = Vec::new();
        let mut last = 0i64;
        let mut all = 0u64;
        for _ in 0..body.read_count(8)? {
            let count = body.read_u32()?;
            let min = last.wrapping_add(body.read_signed()?);
            let max = min.wrapping_add(body.read_signed()?);
            last = min;
            all += u64::from(count);
            pages.push(PageEntry {
                series: count,
                times: TimeRange::new(min, max),
                len: body.read_varint()?,
                crc: body.read_u32_le()?,
            });
        }
        if all != u64::from(series) {
            return corrupt("the pages do not add up to the stated number of series");
        }
        Ok(PartDirectory { series, rows, columns, frames, times, pages })
    }
}
