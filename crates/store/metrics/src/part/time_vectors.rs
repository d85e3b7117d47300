//! Time vectors: the times of a series' samples. Series of one scrape have the same times, so each distinct vector is
//! stored once.

use super::frame::{self, FrameWriter};
use super::numbers::{self, NumberEncoder};
use super::values::estimate_bits;
use crate::error::{MetricStoreError, changed, corrupt};
use block::EncodingForm;
use bytes::Bytes;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_signed, put_varint};
use hashbrown::HashMap;
use model::Signal;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_128;

/// Approximate number of times per page.
pub const PAGE_TIMES: usize = 8192;

/// Residuals are differences to the first step of the vector.
const MODE_STEPS: u8 = 0;
/// Residuals are differences between consecutive steps.
const MODE_CHANGES: u8 = 1;

/// Numbers the distinct vectors from 0 and writes them in pages.
#[derive(Default)]
pub struct TimesWriter {
    number_by_hash: HashMap<u128, u32>,
    count: u32,
    last: Vec<i64>,
    last_number: u32,
    /// Times of the current page.
    pending: Vec<i64>,
    lens: Vec<usize>,
    scratch: Vec<u8>,
    pub bytes: Vec<u8>,
    pages: Vec<TimesPageEntry>,
}

/// Length, checksum and number of vectors of a page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimesPageEntry {
    pub vectors: u32,
    pub len: u64,
    pub crc: u32,
}

impl TimesWriter {
    /// Returns the number of a vector, and adds it if it is new. Its times must ascend, and there must be at least one.
    pub fn add_vector(
        &mut self,
        times: &[i64],
        frames: &mut FrameWriter,
        numbers: &mut NumberEncoder,
    ) -> Result<u32, MetricStoreError> {
        if self.count > 0 && self.last == times {
            return Ok(self.last_number);
        }
        self.scratch.clear();
        times.iter().for_each(|time| self.scratch.extend_from_slice(&time.to_le_bytes()));
        let hash = xxh3_128(&self.scratch);
        let number = match self.number_by_hash.get(&hash) {
            Some(&number) => number,
            None => {
                if !self.lens.is_empty() && self.pending.len() + times.len() > PAGE_TIMES {
                    self.flush(frames, numbers)?;
                }
                let number = self.count;
                self.count += 1;
                self.number_by_hash.insert(hash, number);
                self.pending.extend_from_slice(times);
                self.lens.push(times.len());
                number
            }
        };
        self.last.clear();
        self.last.extend_from_slice(times);
        self.last_number = number;
        Ok(number)
    }

    pub fn flush(&mut self, frames: &mut FrameWriter, numbers: &mut NumberEncoder) -> Result<(), MetricStoreError> {
        if self.lens.is_empty() {
            return Ok(());
        }
        let page = block::encode_with_fallback(Signal::Metrics, |form| {
            let page = self.encode_page(form, frames, numbers)?;
            self.read_back(&page).map(|()| page)
        })?;
        self.pages.push(TimesPageEntry {
            vectors: self.lens.len() as u32,
            len: page.len() as u64,
            crc: crc32c::crc32c(&page),
        });
        self.bytes.extend_from_slice(&page);
        self.pending.clear();
        self.lens.clear();
        Ok(())
    }

    /// Returns the pages that were flushed, and their bytes.
    pub fn into_pages(self) -> (Vec<TimesPageEntry>, Bytes) {
        (self.pages, self.bytes.into())
    }

    fn encode_page(
        &self,
        form: EncodingForm,
        frames: &mut FrameWriter,
        numbers: &mut NumberEncoder,
    ) -> Result<Vec<u8>, MetricStoreError> {
        let mut meta = Vec::new();
        let mut steps = Vec::new();
        let mut changes = Vec::new();
        let mut groups = Vec::new();
        let mut rest = &self.pending[..];
        let mut previous = 0i64;
        for &len in &self.lens {
            let (own, more) = rest.split_at(len);
            rest = more;
            put_varint(&mut meta, len as u64);
            put_signed(&mut meta, own[0].wrapping_sub(previous));
            previous = own[0];
            let step = own.get(1).map_or(0, |second| second.wrapping_sub(own[0]));
            put_signed(&mut meta, step);
            groups.push(len.saturating_sub(2));
            let mut last = step;
            for pair in own.windows(2).skip(1) {
                let this = pair[1].wrapping_sub(pair[0]);
                steps.push(this.wrapping_sub(step));
                changes.push(this.wrapping_sub(last));
                last = this;
            }
        }
        let has_small_changes = form == EncodingForm::Compact && estimate_bits(&changes) < estimate_bits(&steps);
        let (mode, residuals) = if has_small_changes { (MODE_CHANGES, changes) } else { (MODE_STEPS, steps) };
        let mut page = vec![mode];
        let mut packed = Vec::new();
        frames.put(&meta, form, &mut packed)?;
        put_bytes(&mut page, &packed);
        numbers.put(&residuals, &groups, form, &mut page)?;
        Ok(page)
    }

    fn read_back(&self, page: &[u8]) -> Result<(), MetricStoreError> {
        let mut rest = &self.pending[..];
        for (read, &len) in decode_page(page, self.lens.len() as u32)?.iter().zip(&self.lens) {
            if rest.split_off(..len) != Some(&read[..]) {
                return changed("times");
            }
        }
        Ok(())
    }
}

/// Decodes a page. `vectors` is the number of vectors by the directory.
pub fn decode_page(page: &[u8], vectors: u32) -> Result<Vec<Arc<[i64]>>, MetricStoreError> {
    let mut cursor = ByteCursor::new(page);
    let mode = cursor.read_u8()?;
    let meta = frame::open(cursor.read_bytes()?)?;
    let mut meta = ByteCursor::new(&meta);
    let mut heads = Vec::new();
    let mut total = 0usize;
    for _ in 0..vectors {
        let len = meta.read_varint()? as usize;
        heads.push((len, meta.read_signed()?, meta.read_signed()?));
        total = total.saturating_add(len);
        if len == 0 || total > numbers::max_page_numbers(page.len()) {
            return corrupt("a time vector is empty or too long");
        }
    }
    let groups: Vec<usize> = heads.iter().map(|(len, ..)| len.saturating_sub(2)).collect();
    let run = numbers::read_run(&mut cursor, groups.iter().sum())?;
    let mut residuals = Vec::new();
    numbers::decode_run(run, &groups, &mut residuals)?;
    let mut rest = residuals.iter();
    let mut previous = 0i64;
    let mut all = Vec::with_capacity(heads.len());
    for (len, first, first_step) in heads {
        previous = previous.wrapping_add(first);
        let mut time = previous;
        let mut step = first_step;
        let mut is_sorted = true;
        let time_at = |at: usize| {
            if at > 1 {
                let residual = rest.next().copied().unwrap_or(0);
                step = if mode == MODE_CHANGES { step } else { first_step }.wrapping_add(residual);
            }
            if at > 0 {
                let next = time.wrapping_add(step);
                is_sorted &= time < next;
                time = next;
            }
            time
        };
        // A range has an exact length, so the times are written directly into their allocation.
        all.push((0..len).map(time_at).collect::<Arc<[i64]>>());
        if !is_sorted {
            return corrupt("the times of a vector are not sorted");
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_few_bytes_cannot_claim_any_number_of_times() {
        // A frame without compression, and a run of equal steps.
        let mut meta = vec![0];
        put_varint(&mut meta, 1 << 26);
        meta.extend([0, 2]);
        let mut page = vec![MODE_STEPS];
        put_bytes(&mut page, &meta);
        page.extend([1, 2, 0, 0]);
        let error = decode_page(&page, 1).expect_err("is refused");
        assert!(matches!(error, MetricStoreError::Corrupt { why: "a time vector is empty or too long" }));
    }

    proptest! {
        #[test]
        fn vectors_round_trip(all in prop::collection::vec(prop::collection::btree_set(any::<i64>(), 1..30), 1..20)) {
            let mut frames = FrameWriter::new(1).expect("zstd");
            let mut numbers = NumberEncoder::new(4);
            let mut writer = TimesWriter::default();
            let all: Vec<Vec<i64>> = all.into_iter().map(|set| set.into_iter().collect()).collect();
            let ids: Vec<u32> = all.iter().map(|t| writer.add_vector(t, &mut frames, &mut numbers).expect("numbers")).collect();
            for (times, id) in all.iter().zip(&ids) {
                prop_assert_eq!(writer.add_vector(times, &mut frames, &mut numbers).expect("numbers"), *id);
            }
            writer.flush(&mut frames, &mut numbers).expect("flushes");
            let vectors = decode_page(&writer.bytes, writer.pages[0].vectors).expect("decodes");
            for (times, id) in all.iter().zip(ids) {
                prop_assert_eq!(&*vectors[id as usize], &times[..]);
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..100), vectors in 0u32..9) {
            let _ = decode_page(&bytes, vectors);
        }
    }
}
