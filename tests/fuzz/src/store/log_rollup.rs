//! Decodes all frames of a damaged rollup, and merges it. Errors are fine; panics and excessive memory use are not. In
//! fuzzing builds, the reader does not check checksums.

use block::MemorySections;
use logs::{LogPartReader, LogStoreError};
use std::ops::Range;
use std::sync::{Arc, LazyLock};
use stored_logs::rollup::{RollupDirectory, RollupSection, RollupSource, RollupWriter, SumInterval, decode_sums};

pub const SEEDS: &[&[u8]] = &[b"\0\0\0", b"\x14\0\xff"];

/// So few lines leave most columns uncompressed.
const SOURCES: [&[&str]; 2] = [&["GET /a 200 9ms", "KeyError: 'A'"], &["GET /a 200 70ms"]];

static ROLLUP: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut writer = RollupWriter::default();
    let mut bytes = Vec::new();
    for lines in SOURCES {
        let part = super::log_part::encode(&["{app=\"a\"}", "{app=\"a\",pod=\"b\"}"], lines, 32);
        let reader = LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens");
        bytes.extend(writer.add_source(RollupSource::compute(&reader).expect("computes")).expect("adds"));
    }
    [bytes, writer.finish().expect("ends")].concat()
});

/// Every three input bytes change one byte: two for its position, one for the bits to flip. The input is also read as a
/// rollup itself.
pub fn run(data: &[u8]) {
    let mut damaged = ROLLUP.clone();
    for [low, high, bits] in data.as_chunks::<3>().0 {
        damaged[usize::from(u16::from_le_bytes([*low, *high])) % ROLLUP.len()] ^= bits;
    }
    let _ = merge(&damaged);
    let _ = merge(data);
}

/// New totals are computed from all frames but the sums by the second.
fn merge(rollup: &[u8]) -> Result<Vec<u8>, LogStoreError> {
    let read = |range: Range<u64>| Ok::<_, LogStoreError>(rollup[range.start as usize..range.end as usize].to_vec());
    let mut writer = RollupWriter::default();
    for span in RollupDirectory::read(rollup.len() as u64, SOURCES.len(), read)?.sources {
        if let Some(frame) = span.frame(RollupSection::Sums(SumInterval::Second)) {
            decode_sums(&read(frame.range.clone())?, SumInterval::Second)?;
        }
        writer.add_source(RollupSource::copy(&span, |_, range| read(range))?)?;
    }
    writer.finish()
}
