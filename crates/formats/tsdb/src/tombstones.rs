//! The deleted time ranges of a block's series.

use crate::error::{TsdbError, check_size};
use crate::file::{BlockFile, strip_checksum};
use encoding::cursor::ByteCursor;
use model::{ByteSize, TimeRange};

/// The magic number and the version.
const HEADER: [u8; 5] = [0x01, 0x30, 0xba, 0x30, 1];
/// Two million ranges.
const MAX_FILE_BYTES: ByteSize = ByteSize::mib(32);

/// Sorted by the id of the series.
#[derive(Default)]
pub struct Tombstones(Vec<(u64, TimeRange)>);

impl Tombstones {
    pub fn read(file: &BlockFile) -> Result<Tombstones, TsdbError> {
        let what = "the file of tombstones";
        check_size(what, file.len, MAX_FILE_BYTES)?;
        let data = file.read(0..file.len)?;
        let entries = data.strip_prefix(&HEADER).ok_or(TsdbError::Unsupported(what))?;

        let mut cursor = ByteCursor::new(strip_checksum(entries, what)?);
        let mut ranges = Vec::new();
        while !cursor.is_empty() {
            ranges.push((cursor.read_varint()?, TimeRange::new(cursor.read_signed()?, cursor.read_signed()?)));
        }
        ranges.sort_by_key(|(id, _)| *id);
        Ok(Tombstones(ranges))
    }

    pub fn of_series(&self, series: u64) -> Vec<TimeRange> {
        let first = self.0.partition_point(|(id, _)| *id < series);
        self.0[first..].iter().take_while(|(id, _)| *id == series).map(|(_, range)| *range).collect()
    }
}
