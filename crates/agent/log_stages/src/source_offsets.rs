//! Keeps equal lines of different sources apart when they have the same stream and time.
//!
//! Each source adds an offset to its times. It is a hash of the source's name, so a line gets the same time in each
//! reading, and the sources need no common position. Two sources can still arrive at the same time by chance. A table of
//! recent lines finds that, and the later line then takes another offset.

use model::lock;
use std::sync::Mutex;
use xxhash_rust::xxh3::xxh3_64_with_seed;

const MILLISECOND: i64 = 1_000_000;
/// Leaves half of the millisecond for the repetitions of a time within a source.
const MAX_OFFSET_NANOS: u64 = 500_000;
const RECENT_LINES: usize = 1 << 14;
const MAX_ATTEMPTS: usize = 8;

/// The runs of a job share it.
#[derive(Debug, Default)]
pub(crate) struct SourceOffsets {
    /// Indexed by hash. Empty until a line needs an offset.
    recent: Mutex<Vec<RecentLine>>,
}

#[derive(Debug, Clone, Copy, Default)]
struct RecentLine {
    /// The hash of the text and the stored time.
    row: u64,
    /// The hash of the source and the time within it.
    origin: u64,
}

impl SourceOffsets {
    /// Returns the time to store, in the same millisecond as `distinct_time`, which is the `written_time` of the line
    /// made distinct within its source. Times are in Unix nanoseconds.
    pub fn assign(&self, source: u64, written_time: i64, distinct_time: i64, line: &str) -> i64 {
        let nanos = distinct_time.rem_euclid(MILLISECOND);
        let shift = |hash: u64| {
            let shifted = (nanos + (hash % MAX_OFFSET_NANOS) as i64) % MILLISECOND;
            distinct_time.saturating_add(shifted - nanos)
        };
        let origin = xxh3_64_with_seed(&distinct_time.to_le_bytes(), source);
        // Finer times rarely repeat, and an offset would change their order.
        let mut time = if written_time % MILLISECOND == 0 { shift(source) } else { distinct_time };

        let mut recent = lock(&self.recent);
        recent.resize(RECENT_LINES, RecentLine::default());
        for attempt in 0..MAX_ATTEMPTS {
            let row = xxh3_64_with_seed(line.as_bytes(), time as u64);
            // Two slots, so that one other line does not displace a row that many sources have.
            let slots = &mut recent.as_chunks_mut::<2>().0[row as usize % (RECENT_LINES / 2)];
            let known = slots.iter().position(|slot| slot.row == row);
            slots.swap(0, known.unwrap_or(1));
            if known.is_none() || slots[0].origin == origin {
                slots[0] = RecentLine { row, origin };
                break;
            }
            time = shift(xxh3_64_with_seed(&[attempt as u8], origin));
        }
        time
    }
}
