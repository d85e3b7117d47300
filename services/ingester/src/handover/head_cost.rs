//! Estimates how long another node would take to build a head.

use signals::ShardHeadStats;
use std::time::Duration;

// Rounded from `loadtest/metrics/series.py`: a million series with ten samples each take 366 MiB and 15 s.
const NANOS_PER_HEAD_BYTE: u64 = 25;
const NANOS_PER_DECODED_ROW: u64 = 500;
/// About 100 MB a second.
const NANOS_PER_ENCODED_BYTE: u64 = 10;

pub struct HeadCost {
    /// The shard does not serve during this time.
    pub replay: Duration,
    /// The encoding of head parts, during which queries are slow.
    pub encoding: Duration,
}

impl HeadCost {
    /// A head that encodes parts leaves its rows in the journal. Any other one decodes them in the replay.
    pub fn estimate(stats: &ShardHeadStats, encodes_parts: bool) -> HeadCost {
        let decoded_rows = if encodes_parts { 0 } else { stats.rows };
        let encoded_bytes = if encodes_parts { stats.raw_bytes } else { 0 };
        HeadCost {
            replay: Duration::from_nanos(
                stats.memory_bytes * NANOS_PER_HEAD_BYTE + decoded_rows * NANOS_PER_DECODED_ROW,
            ),
            encoding: Duration::from_nanos(encoded_bytes * NANOS_PER_ENCODED_BYTE),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::IngesterSettings;

    #[test]
    fn only_long_replays_need_a_standby() {
        for (what, memory_mib, rows, encodes_parts, expected) in [
            ("10,000 series for 15 minutes", 5, 600_000, false, false),
            ("10,000 series every second", 15, 9_000_000, false, true),
            ("a million series after a flush", 250, 0, false, true),
            ("a full segment of lines", 5, 20_000_000, true, false),
            ("a million streams", 233, 2_000_000, true, true),
        ] {
            let stats = ShardHeadStats { memory_bytes: memory_mib << 20, rows, ..ShardHeadStats::default() };
            let replay = HeadCost::estimate(&stats, encodes_parts).replay;
            assert_eq!(replay >= IngesterSettings::default().max_replay, expected, "{what}");
        }
    }
}
