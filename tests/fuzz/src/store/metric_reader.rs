//! Opens arbitrary bytes as a part and reads everything in it. In fuzzing builds, the reader does not check checksums.

use block::MemorySections;
use metrics::MetricPartReader;
use model::{Matcher, TimeRange};
use std::sync::Arc;

pub const SEEDS: &[&[u8]] = &[b"\x01\0a\x01\0b\x01\0c\x01\0d\x01\0e"];

/// Five sections, each with a little-endian u16 length before its bytes. The last one takes the rest.
pub fn run(data: &[u8]) {
    let mut rest = data;
    let mut sections = Vec::new();
    for kind in 1..=5u8 {
        let Some((len, tail)) = rest.split_first_chunk::<2>() else { break };
        let (own, tail) = tail.split_at(tail.len().min(usize::from(u16::from_le_bytes(*len))));
        sections.push((kind, own.to_vec().into()));
        rest = tail;
    }
    let Ok(reader) = MetricPartReader::open(Arc::new(MemorySections(sections))) else { return };
    let _ = reader.verify();
    let _ = reader.metadata();
    let _ = reader.exemplars(&[], TimeRange::ALL);
    let _ = reader.series(&[], TimeRange::ALL);
    let _ = reader.matching_label_values("", &[], TimeRange::new(0, 1));
    if let Ok(all) = reader.select(&[Matcher::equal("job", "a")], TimeRange::new(0, 1 << 40)) {
        all.for_each(drop);
    }
}
