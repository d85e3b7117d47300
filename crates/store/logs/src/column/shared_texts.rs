//! Encodes a column as a dictionary and codes.
//!
//! Repeated values come first in the dictionary, the most frequent at its beginning. Values that occur once follow in the
//! order of their rows. They need no code of their own, and those of a page lie together.

use super::dictionary::rank_by_frequency;
use super::{ColumnEncoder, EncodedColumn, KIND_DICTIONARY, text_list};
use crate::error::LogStoreError;
use block::codecs::frame::{self, FrameCompressor};
use block::codecs::ints;
use encoding::varint;

/// A chunk of a dictionary has between half of this and all of it, on average. Reading one value unpacks its chunk.
const MAX_CHUNK_BYTES: usize = 96 << 10;

impl ColumnEncoder {
    pub(super) fn encode_dictionary(
        &self,
        compressor: &mut FrameCompressor,
        scratch: &mut Vec<u8>,
    ) -> Result<EncodedColumn, LogStoreError> {
        let mut counts = vec![0u32; self.dictionary.len()];
        for code in &self.codes {
            counts[*code as usize] += 1;
        }
        // Values with equal counts stay in the order of their first use.
        let (order, ranks) = rank_by_frequency(&counts);
        let repeated = counts.iter().filter(|count| **count > 1).count() as i64;
        let stored: Vec<i64> = ranks.into_iter().map(|rank| if rank < repeated { rank + 1 } else { 0 }).collect();
        let codes: Vec<i64> = self.codes.iter().map(|code| stored[*code as usize]).collect();
        let encoded = ints::encode(&codes, &self.page_ends)?;

        let mut descriptor = vec![KIND_DICTIONARY];
        varint::put_varint(&mut descriptor, repeated as u64);
        varint::put_bytes(&mut descriptor, &encoded.descriptor);
        let pages = if repeated as usize == order.len() { 0 } else { self.page_ends.len() };
        varint::put_varint(&mut descriptor, pages as u64);
        for (start, end) in self.page_ranges().take(pages) {
            let singles = codes[start as usize..end as usize].iter().filter(|code| **code == 0).count();
            varint::put_varint(&mut descriptor, singles as u64);
        }

        let entry_bytes = self.dictionary.text_bytes() / order.len().max(1) + 1;
        let chunk_bits = (MAX_CHUNK_BYTES / entry_bytes).max(1).ilog2();
        descriptor.push(chunk_bits as u8);
        let mut dictionary = Vec::new();
        for chunk in order.chunks(1 << chunk_bits) {
            let start = dictionary.len();
            text_list::pack(chunk.iter().map(|code| self.dictionary.get(*code)), compressor, scratch, &mut dictionary)?;
            frame::seal(&mut dictionary, start);
            varint::put_varint(&mut descriptor, (dictionary.len() - start) as u64);
        }
        Ok(EncodedColumn { descriptor, dictionary, pages: encoded.pages })
    }
}
