//! Columns of integers, encoded page by page.
//!
//! A column is constant, packed or pco. Each packed page is constant, run-length encoded or bit-packed. Pco pages share
//! one description of the numbers. See FORMAT.md in the crate `logs`.

use crate::codecs::error::StoreCodecError;
use encoding::cursor::ByteCursor;
use encoding::varint;
use pco::wrapped::{ChunkDecompressor, FileCompressor, FileDecompressor};
use pco::{ChunkConfig, DecompressorScratch, DeltaSpec, FULL_BATCH_N, ModeSpec, PagingSpec};
use std::cell::RefCell;
use std::sync::OnceLock;

/// An encoded column. The descriptor goes into the header of the row group, the pages beside those of other columns.
#[derive(Debug, Default)]
pub struct EncodedInts {
    pub descriptor: Vec<u8>,
    /// One per page, or none if the descriptor is enough.
    pub pages: Vec<Vec<u8>>,
}

const KIND_CONSTANT: u8 = 0;
const KIND_PACKED: u8 = 1;
const KIND_PCO: u8 = 2;

const PAGE_CONSTANT: u8 = 0;
const PAGE_RUNS: u8 = 1;
const PAGE_BITS: u8 = 2;

/// With fewer numbers, the pco description is larger than what it saves.
const MIN_PCO_VALUES: usize = 128;
/// Higher levels cost more time during a flush than they save in space.
const PCO_LEVEL: usize = 4;

/// What decides how numbers are encoded.
struct NumberSpread {
    min: i64,
    max: i64,
    /// Of equal neighbours.
    runs: usize,
}

impl NumberSpread {
    fn of(values: &[i64]) -> Option<NumberSpread> {
        let mut last = *values.first()?;
        let mut spread = NumberSpread { min: last, max: last, runs: 1 };
        for value in values {
            spread.min = spread.min.min(*value);
            spread.max = spread.max.max(*value);
            spread.runs += usize::from(*value != last);
            last = *value;
        }
        Some(spread)
    }
}

/// Encodes numbers. `ends` has the end of each page.
pub fn encode(values: &[i64], ends: &[u32]) -> Result<EncodedInts, StoreCodecError> {
    let Some(NumberSpread { min, max, runs }) = NumberSpread::of(values) else {
        return Ok(EncodedInts { descriptor: vec![KIND_CONSTANT, 0], pages: Vec::new() });
    };
    if min == max {
        let mut descriptor = vec![KIND_CONSTANT];
        varint::put_signed(&mut descriptor, min);
        return Ok(EncodedInts { descriptor, pages: Vec::new() });
    }
    let range = max.wrapping_sub(min) as u64;
    if values.len() < MIN_PCO_VALUES || range < 2 || runs * 24 < values.len() {
        return Ok(encode_packed(values, ends));
    }
    encode_pco(values, ends)
}

/// Like [`encode`], but each page stands alone, without pco.
pub fn encode_packed(values: &[i64], ends: &[u32]) -> EncodedInts {
    let pages = page_slices(values, ends).map(pack_page).collect();
    EncodedInts { descriptor: vec![KIND_PACKED], pages }
}

fn page_slices<'a>(values: &'a [i64], ends: &'a [u32]) -> impl Iterator<Item = &'a [i64]> {
    let starts = [0].into_iter().chain(ends.iter().copied());
    starts.zip(ends).map(|(start, end)| &values[start as usize..*end as usize])
}

/// Encodes numbers without a shared description: as a constant, runs or packed bits.
pub fn pack_page(values: &[i64]) -> Vec<u8> {
    let Some(NumberSpread { min, max, runs }) = NumberSpread::of(values) else {
        return vec![PAGE_CONSTANT, 0];
    };
    let mut out = Vec::new();
    if min == max {
        out.push(PAGE_CONSTANT);
        varint::put_signed(&mut out, min);
        return out;
    }
    let width = 64 - (max.wrapping_sub(min) as u64).leading_zeros() as usize;
    let bits = 2 + (values.len() * width).div_ceil(8);
    if prefers_runs(values, min, runs, bits) {
        out.push(PAGE_RUNS);
        varint::put_signed(&mut out, min);
        for run in values.chunk_by(|a, b| a == b) {
            varint::put_varint(&mut out, run.len() as u64);
            varint::put_varint(&mut out, run[0].wrapping_sub(min) as u64);
        }
        return out;
    }
    out.push(PAGE_BITS);
    out.push(width as u8);
    varint::put_signed(&mut out, min);
    pack_bits(values, min, width, &mut out);
    out
}

/// Like [`pack_page`], with 64 bits for each number, whatever the numbers are.
pub fn pack_plain_page(values: &[i64]) -> Vec<u8> {
    let mut out = vec![PAGE_BITS, 64];
    varint::put_signed(&mut out, 0);
    out.extend(values.iter().flat_map(|value| value.to_le_bytes()));
    out
}

/// `packed_bytes` is the size with packed bits, without the base, which takes up to ten bytes.
fn prefers_runs(values: &[i64], min: i64, runs: usize, packed_bytes: usize) -> bool {
    if runs * 2 >= packed_bytes {
        return false;
    }
    let varint_bytes = |number: u64| (number | 1).ilog2() as usize / 7 + 1;
    let mut bytes = 1 + varint_bytes(varint::zigzag(min));
    for run in values.chunk_by(|a, b| a == b) {
        bytes += varint_bytes(run.len() as u64) + varint_bytes(run[0].wrapping_sub(min) as u64);
    }
    bytes <= packed_bytes + 10
}

fn pack_bits(values: &[i64], min: i64, width: usize, out: &mut Vec<u8>) {
    out.reserve((values.len() * width).div_ceil(8));
    let mut pending = 0u128;
    let mut held = 0usize;
    for value in values {
        pending |= u128::from(value.wrapping_sub(min) as u64) << held;
        held += width;
        if held >= 64 {
            out.extend_from_slice(&(pending as u64).to_le_bytes());
            pending >>= 64;
            held -= 64;
        }
    }
    out.extend_from_slice(&pending.to_le_bytes()[..held.div_ceil(8)]);
}

/// Appends the first `count` of `stored` numbers.
fn unpack_bits(
    data: &[u8],
    (min, width): (i64, usize),
    (stored, count): (usize, usize),
    out: &mut Vec<i64>,
) -> Result<(), StoreCodecError> {
    if data.len() != (stored * width).div_ceil(8) || width > 64 {
        return Err(StoreCodecError::corrupt("a bit-packed page has the wrong length"));
    }
    let mask = if width == 64 { u64::MAX } else { (1u64 << width) - 1 };
    // Sixteen bytes contain any number completely, whatever its first bit.
    let number = |bytes: [u8; 16], at: usize| {
        let bits = (u128::from_le_bytes(bytes) >> (at % 8)) as u64;
        min.wrapping_add((bits & mask) as i64)
    };
    // Eight bytes are enough for narrow numbers, and much faster to shift.
    let narrow = if (1..=56).contains(&width) { count.min(data.len().saturating_sub(8) * 8 / width) } else { 0 };
    out.reserve(count);
    out.extend((0..narrow).map(|position| {
        let at = position * width;
        let bytes = data[at / 8..].first_chunk().copied().unwrap_or_default();
        min.wrapping_add((u64::from_le_bytes(bytes) >> (at % 8) & mask) as i64)
    }));
    out.extend((narrow..count).map(|position| {
        let at = position * width;
        let rest = &data[at / 8..];
        let bytes = rest.first_chunk().copied().unwrap_or_else(|| {
            let mut last = [0; 16];
            last[..rest.len()].copy_from_slice(rest);
            last
        });
        number(bytes, at)
    }));
    Ok(())
}

fn encode_pco(values: &[i64], ends: &[u32]) -> Result<EncodedInts, StoreCodecError> {
    let error = |e: pco::errors::PcoError| StoreCodecError::Encode { what: "a column of numbers", why: e.to_string() };
    let sizes: Vec<usize> = page_slices(values, ends).map(<[i64]>::len).collect();
    let delta = if gains_by_delta(values) { DeltaSpec::TryConsecutive(1) } else { DeltaSpec::NoOp };
    let config = ChunkConfig::default()
        .with_compression_level(PCO_LEVEL)
        .with_mode_spec(ModeSpec::Classic)
        .with_delta_spec(delta)
        .with_paging_spec(PagingSpec::Exact(sizes.iter().copied().filter(|n| *n > 0).collect()));
    let file = FileCompressor::default();
    let mut chunk = file.chunk_compressor(values, &config).map_err(error)?;
    let mut descriptor = file.write_header(vec![KIND_PCO]).map_err(error)?;
    descriptor = chunk.write_meta(descriptor).map_err(error)?;
    let mut pages = Vec::with_capacity(sizes.len());
    let mut next = 0;
    for size in sizes {
        if size == 0 {
            pages.push(Vec::new());
        } else {
            pages.push(chunk.write_page(next, Vec::new()).map_err(error)?);
            next += 1;
        }
    }
    Ok(EncodedInts { descriptor, pages })
}

/// Compares the size of differences with the spread of the values, in a sample of a thousand neighbours.
fn gains_by_delta(values: &[i64]) -> bool {
    let step = (values.len() / 8).max(1);
    let mut plain = 0u32;
    let mut delta = 0u32;
    for start in (0..values.len()).step_by(step) {
        let sample = &values[start..values.len().min(start + 128)];
        let middle = sample[sample.len() / 2];
        for pair in sample.windows(2) {
            plain += 64 - varint::zigzag(pair[1].wrapping_sub(middle)).leading_zeros();
            delta += 64 - varint::zigzag(pair[1].wrapping_sub(pair[0])).leading_zeros();
        }
    }
    // Differences of random numbers spread slightly wider than the numbers.
    u64::from(delta) * 20 < u64::from(plain) * 19
}

/// Decodes the pages of one column. Can be shared between threads.
pub enum IntDecoder {
    Constant(i64),
    Packed,
    /// The description, and the decoder that is built from it for the first page.
    Pco(Vec<u8>, OnceLock<Box<ChunkDecompressor<i64>>>),
}

/// Approximate size of the decoder built from a pco description, with tables of 256 states.
const PCO_TABLE_BYTES: usize = 6 << 10;

thread_local! {
    /// Working memory of pco for one page.
    static SCRATCH: RefCell<DecompressorScratch> = RefCell::default();
}

impl IntDecoder {
    pub fn new(descriptor: &[u8]) -> Result<IntDecoder, StoreCodecError> {
        let mut cursor = ByteCursor::new(descriptor);
        match cursor.read_u8()? {
            KIND_CONSTANT => Ok(IntDecoder::Constant(cursor.read_signed()?)),
            KIND_PACKED => Ok(IntDecoder::Packed),
            KIND_PCO => Ok(IntDecoder::Pco(cursor.rest().to_vec(), OnceLock::new())),
            _ => Err(StoreCodecError::corrupt("a column of numbers has an unknown encoding")),
        }
    }

    pub fn describe(&self) -> &'static str {
        match self {
            IntDecoder::Constant(_) => "constant",
            IntDecoder::Packed => "packed",
            IntDecoder::Pco(..) => "pco",
        }
    }

    /// Approximate memory use in bytes, after the first page.
    pub fn memory_bytes(&self) -> usize {
        match self {
            IntDecoder::Pco(description, _) => description.len() + PCO_TABLE_BYTES,
            _ => 0,
        }
    }

    /// Whether the column has any page data.
    pub fn has_pages(&self) -> bool {
        !matches!(self, IntDecoder::Constant(_))
    }

    /// Replaces `out` with the `count` numbers of a page.
    pub fn decode_page(&self, page: &[u8], count: usize, out: &mut Vec<i64>) -> Result<(), StoreCodecError> {
        self.decode_prefix(page, count, count, out)
    }

    /// Replaces `out` with the first `count` numbers of a page that has `stored`.
    pub fn decode_prefix(
        &self,
        page: &[u8],
        stored: usize,
        count: usize,
        out: &mut Vec<i64>,
    ) -> Result<(), StoreCodecError> {
        if !matches!(self, IntDecoder::Pco(..)) || count == 0 {
            out.clear();
        }
        match self {
            IntDecoder::Constant(value) => out.resize(count, *value),
            IntDecoder::Packed => unpack_page(page, (stored, count), out)?,
            IntDecoder::Pco(..) if count == 0 => {}
            IntDecoder::Pco(description, chunk) => {
                let chunk = match chunk.get() {
                    Some(chunk) => chunk,
                    None => {
                        let read = read_description(description)?;
                        chunk.get_or_init(|| read)
                    }
                };
                let error = |_| StoreCodecError::Corrupt { why: "a pco page cannot be decoded" };
                let decoded = count.next_multiple_of(FULL_BATCH_N).min(stored); // only the last batch may be shorter
                if out.capacity() < decoded {
                    *out = Vec::with_capacity(stored); // enough for later pages, and no old contents to copy
                }
                out.resize(decoded, 0); // old contents are overwritten
                let progress = SCRATCH
                    .with_borrow_mut(|scratch| chunk.page_decompressor_with_scratch(page, stored, scratch)?.read(out));
                let progress = progress.map_err(error)?;
                if progress.n_processed != decoded {
                    return Err(StoreCodecError::corrupt("a pco page has too few numbers"));
                }
            }
        }
        out.truncate(count);
        Ok(())
    }
}

fn read_description(description: &[u8]) -> Result<Box<ChunkDecompressor<i64>>, StoreCodecError> {
    let error = |_| StoreCodecError::Corrupt { why: "a column's pco description cannot be read" };
    let (file, rest) = FileDecompressor::new(description).map_err(error)?;
    let (chunk, _) = file.chunk_decompressor::<i64, _>(rest).map_err(error)?;
    Ok(Box::new(chunk))
}

/// Appends at least the first `count` of the `stored` numbers that `pack_page` wrote. `out` must be empty.
pub fn unpack_page(page: &[u8], (stored, count): (usize, usize), out: &mut Vec<i64>) -> Result<(), StoreCodecError> {
    let mut cursor = ByteCursor::new(page);
    match cursor.read_u8()? {
        PAGE_CONSTANT => out.resize(count, cursor.read_signed()?),
        PAGE_RUNS => {
            let min = cursor.read_signed()?;
            while !cursor.is_empty() {
                let len = cursor.read_at_most(stored - out.len())?;
                let value = min.wrapping_add(cursor.read_varint()? as i64);
                out.resize(out.len() + len, value);
            }
            if out.len() != stored {
                return Err(StoreCodecError::corrupt("the runs of a page have too few numbers"));
            }
        }
        PAGE_BITS => {
            let width = usize::from(cursor.read_u8()?);
            let min = cursor.read_signed()?;
            unpack_bits(cursor.rest(), (min, width), (stored, count), out)?;
        }
        _ => return Err(StoreCodecError::corrupt("a page of numbers has an unknown encoding")),
    }
    Ok(())
}

/// Compresses numbers into a standalone pco file, without looking for differences or a common factor.
pub fn compress_standalone(numbers: &[i64], level: usize) -> Result<Vec<u8>, pco::errors::PcoError> {
    let config = ChunkConfig::default()
        .with_compression_level(level)
        .with_mode_spec(ModeSpec::Classic)
        .with_delta_spec(DeltaSpec::NoOp);
    pco::standalone::simple_compress(numbers, &config)
}

/// Fills `out` from a standalone pco file. Returns false if the file is invalid or has too few numbers.
pub fn decompress_standalone(data: &[u8], out: &mut [i64]) -> bool {
    pco::standalone::simple_decompress_into(data, out).is_ok_and(|progress| progress.n_processed == out.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check(values: &[i64], page: usize) {
        let ends: Vec<u32> =
            (1..=values.len().div_ceil(page).max(1)).map(|n| (n * page).min(values.len()) as u32).collect();
        let encoded = encode(values, &ends).expect("encodes");
        let decoder = IntDecoder::new(&encoded.descriptor).expect("opens");
        let mut out = Vec::new();
        for (at, want) in page_slices(values, &ends).enumerate() {
            let bytes = encoded.pages.get(at).map_or(&[][..], |page| page);
            decoder.decode_page(bytes, want.len(), &mut out).expect("decodes");
            assert_eq!(out, want);
            IntDecoder::Packed.decode_page(&pack_plain_page(want), want.len(), &mut out).expect("decodes");
            assert_eq!(out, want);
            for count in [0, 1, want.len() / 2, want.len()] {
                decoder.decode_prefix(bytes, want.len(), count.min(want.len()), &mut out).expect("decodes");
                assert_eq!(out, want[..count.min(want.len())]);
            }
            for len in 0..bytes.len().min(40) {
                let _ = decoder.decode_page(&bytes[..len], want.len(), &mut out);
            }
        }
    }

    #[test]
    fn columns_round_trip() {
        check(&[], 10);
        check(&[7; 1000], 300);
        check(&[i64::MIN, i64::MAX, 0, -1], 3);
        check(&(0..5000).map(|n| n % 3).collect::<Vec<_>>(), 1000);
        check(&(0..5000).map(|n| n / 700).collect::<Vec<_>>(), 1000);
        check(&(0..5000).map(|n: i64| n.wrapping_mul(0x9e37_79b9_7f4a_7c15u64 as i64)).collect::<Vec<_>>(), 1024);
        check(&(0..5000).map(|n| 1_795_313_495_000_000_000 + n * 1000 + n % 7).collect::<Vec<_>>(), 1024);
    }

    proptest! {
        #[test]
        fn any_numbers_round_trip(values in prop::collection::vec(prop_oneof![any::<i64>(), 0i64..4, -1000i64..1000], 0..600),
            page in 1usize..400) {
            check(&values, page);
        }

        #[test]
        fn arbitrary_bytes_never_panic(descriptor in prop::collection::vec(any::<u8>(), 0..40), page in prop::collection::vec(any::<u8>(), 0..60)) {
            if let Ok(decoder) = IntDecoder::new(&descriptor) {
                let _ = decoder.decode_page(&page, 300, &mut Vec::new());
            }
        }
    }
}
