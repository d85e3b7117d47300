//! The names and values of an index's labels. They can have gigabytes, so they stay on disk.

use crate::error::TsdbError;
use crate::file::{BlockFile, BufferedFile, CHECKSUM_BYTES, compare_checksum};
use encoding::cursor::ByteCursor;
use std::collections::HashMap;
use std::rc::Rc;

/// A lookup reads and searches a group of about this size.
const GROUP_BYTES: u64 = 2 << 10;
const CACHE_ENTRY_BYTES: usize = 80;

pub struct SymbolTable {
    /// The number and the offset of the first symbol of each group, and finally of the end.
    groups: Vec<(u32, u64)>,
}

impl SymbolTable {
    /// Reads and checks the table at `start`: its length, its count, the symbols, and a checksum.
    pub fn read(index: &BlockFile, start: u64) -> Result<SymbolTable, TsdbError> {
        let mut file = BufferedFile::new(index);
        let count = ByteCursor::new(file.read(start + 4..start + 8)?).read_array()?;
        let mut checksum = crc32c::crc32c(&count);
        let count = u32::from_be_bytes(count);

        let mut groups: Vec<(u32, u64)> = Vec::new();
        let mut offset = start + 8;
        for number in 0..count {
            if groups.last().is_none_or(|(_, first)| offset - first >= GROUP_BYTES) {
                groups.push((number, offset));
            }
            let end = file.locate_record(offset, "a symbol")?.end;
            checksum = crc32c::crc32c_append(checksum, file.read(offset..end)?);
            offset = end;
        }
        groups.push((count, offset));

        compare_checksum(checksum, file.read(offset..offset + CHECKSUM_BYTES)?, "the symbols of the index")?;
        Ok(SymbolTable { groups })
    }

    fn find(&self, index: &BlockFile, number: u32) -> Result<Rc<str>, TsdbError> {
        let next = self.groups.partition_point(|(first, _)| *first <= number);
        let (first, start) = self.groups[next - 1];
        let (_, end) = self.groups.get(next).ok_or(TsdbError::Invalid("a series has an unknown symbol"))?;
        let group = index.read(start..*end)?;

        let mut cursor = ByteCursor::new(&group);
        for _ in first..number {
            cursor.read_bytes()?;
        }
        Ok(String::from_utf8_lossy(cursor.read_bytes()?).into())
    }
}

/// Neighbouring series share most of their symbols.
pub struct SymbolCache {
    symbols: HashMap<u32, Rc<str>>,
    bytes: usize,
    max_bytes: usize,
}

impl SymbolCache {
    pub fn new(max_bytes: usize) -> SymbolCache {
        SymbolCache { symbols: HashMap::new(), bytes: 0, max_bytes }
    }

    pub fn get(&mut self, table: &SymbolTable, index: &BlockFile, number: u32) -> Result<Rc<str>, TsdbError> {
        if let Some(symbol) = self.symbols.get(&number) {
            return Ok(symbol.clone());
        }
        if self.bytes > self.max_bytes {
            self.symbols.clear();
            self.bytes = 0;
        }
        let symbol = table.find(index, number)?;
        self.bytes += symbol.len() + CACHE_ENTRY_BYTES;
        self.symbols.insert(number, symbol.clone());
        Ok(symbol)
    }
}
