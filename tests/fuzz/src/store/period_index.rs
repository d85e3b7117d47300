//! Looks up keys in a damaged period index, and merges it. Errors are fine; panics and excessive memory use are not. In
//! fuzzing builds, the reader does not check checksums.

use block::period_index::{KeyQuery, PeriodIndex, PeriodIndexWriter, Posting, merge_indexes};
use std::sync::LazyLock;

pub const SEEDS: &[&[u8]] = &[b"\0\0\0", b"\x14\0\xff"];

const SOURCE_GROUPS: [usize; 3] = [100, 0, 200];

/// Has two pages, with keys in one row group and in all.
static INDEX: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let mut bytes = Vec::new();
    let mut writer = PeriodIndexWriter::new(&mut bytes).expect("begins");
    for number in 0..60u32 {
        let groups = if number % 2 == 0 { number..number + 1 } else { 0..300 };
        groups.for_each(|group| writer.add(Posting { key: u64::from(number).pow(3), group }).expect("sorted"));
    }
    writer.finish(&SOURCE_GROUPS).expect("ends");
    bytes
});

/// Every three input bytes change one byte: two for its distance from the end, one for the bits to flip. The input is
/// also read as an index itself.
pub fn run(data: &[u8]) {
    let mut damaged = INDEX.clone();
    for [low, high, bits] in data.as_chunks::<3>().0 {
        damaged[INDEX.len() - 1 - usize::from(u16::from_le_bytes([*low, *high])) % INDEX.len()] ^= bits;
    }

    let query = KeyQuery::Any(vec![KeyQuery::key(8), KeyQuery::Range { keys: 0..=u64::MAX, bits: 1 }]);
    for index in [damaged, data.to_vec()].into_iter().filter_map(|bytes| PeriodIndex::from_bytes(bytes.into()).ok()) {
        let _ = index.find_groups(&query, &[true; SOURCE_GROUPS.len()]);
        let _ = merge_indexes(&[(index, vec![false, true, true])], &mut std::io::sink());
    }
}
