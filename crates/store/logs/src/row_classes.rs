//! The class of each row: labels such as its level, which an annotator has derived from it.

use crate::annotator::ClassTable;
use crate::column::dictionary::rank_by_frequency;
use crate::error::LogStoreError;
use crate::row_numbers::{RowNumbers, write_row_numbers};
use block::codecs::frame::{self, FrameCompressor};
use block::codecs::ints;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use encoding::varint;
use model::Labels;

/// Appends the classes of a row group to an empty buffer.
pub fn encode_classes(
    table: &ClassTable,
    rows: &[i64],
    page_ends: &[u32],
    compressor: &mut FrameCompressor,
    out: &mut Vec<u8>,
) -> Result<(), LogStoreError> {
    // Frequent classes get small numbers.
    let mut counts = vec![0u32; table.labels.len()];
    rows.iter().for_each(|class| counts[*class as usize] += 1);
    let (mut order, ranks) = rank_by_frequency(&counts);
    order.retain(|class| counts[*class as usize] > 0);
    let numbers = ints::encode(&rows.iter().map(|class| ranks[*class as usize]).collect::<Vec<i64>>(), page_ends)?;

    let mut header = vec![table.version];
    varint::put_varint(&mut header, table.level_fields.len() as u64);
    table.level_fields.iter().for_each(|field| varint::put_bytes(&mut header, field.as_bytes()));
    varint::put_varint(&mut header, order.len() as u64);
    order.iter().for_each(|class| varint::put_bytes(&mut header, table.labels[*class as usize].packed()));
    varint::put_bytes(&mut header, &numbers.descriptor);

    let mut packed = Vec::new();
    compressor.pack(&mut packed, &header)?;
    write_row_numbers(&packed, &numbers.pages, out);
    Ok(())
}

pub struct StoredClasses {
    pub table: ClassTable,
    rows: RowNumbers,
}

impl StoredClasses {
    pub fn open(stored: &Bytes) -> Result<StoredClasses, LogStoreError> {
        let mut table = ClassTable::default();
        let rows = RowNumbers::open_with(stored, |packed| {
            let header = frame::unpack(packed)?;
            let mut cursor = ByteCursor::new(&header);
            table.version = cursor.read_u8()?;
            for _ in 0..cursor.read_count(1)? {
                table.level_fields.push(String::from_utf8_lossy(cursor.read_bytes()?).into_owned());
            }
            for _ in 0..cursor.read_count(1)? {
                let labels = Labels::from_packed(cursor.read_bytes()?);
                table.labels.push(labels.ok_or(LogStoreError::corrupt("the labels of a class are malformed"))?);
            }
            Ok(ints::IntDecoder::new(cursor.read_bytes()?)?)
        })?;
        Ok(StoredClasses { table, rows })
    }

    pub fn decode_page(&self, page: usize, rows: usize) -> Result<Vec<u32>, LogStoreError> {
        let classes = self.rows.decode_page(page, rows)?;
        if classes.iter().copied().fold(0, u32::max) as usize >= self.table.labels.len() {
            return Err(LogStoreError::corrupt("a row refers to an unknown class"));
        }
        Ok(classes)
    }
}
