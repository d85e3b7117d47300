//! Settings of the compactor.

use model::{ByteSize, InvalidSetting};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Parts up to this size are read completely, if there is memory for them.
const MAX_WHOLE_READ_BYTES: u64 = 4 << 20;
const MIN_LOADED_INPUT_BYTES: u64 = 16 << 20;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CompactorSettings {
    /// How often the compactor looks for objects to merge, and runs the maintenance of the bucket.
    #[serde(with = "settings::duration")]
    pub interval: Duration,
    /// How long an object must be missing from the catalog before it is deleted. It must be longer than the longest
    /// flush and the longest query.
    #[serde(with = "settings::duration")]
    pub grace: Duration,
    /// The minimum age of a segment before it is merged. It must be longer than the longest query.
    #[serde(with = "settings::duration")]
    pub segment_age: Duration,
    /// How long the rows of a delete request are only hidden, before objects are rewritten without them. The request
    /// can be cancelled during this time.
    #[serde(with = "settings::duration")]
    pub delete_delay: Duration,
    /// How long rows are only hidden if they expire sooner than before, because a retention or the sampling was changed
    /// or the clock has jumped. Taking the change back during this time brings them back. 0 destroys them at once.
    #[serde(with = "settings::duration")]
    pub retention_delay: Duration,
    /// The minimum number of segments, or of blocks of one tenant and level, in a merge while more may follow. Higher
    /// values cause fewer merges and leave more objects for queries to read. It must be at least 2.
    pub fan_in: usize,
    /// Only segments and blocks that were flushed within the same window of this length are merged. After its end, the
    /// remaining ones are merged too.
    #[serde(with = "settings::duration")]
    pub window: Duration,
    /// The maximum size of a block before compression. Blocks of at least half of this size are not merged again.
    pub block_bytes: ByteSize,
    /// Like `block_bytes`, as stored. A merge holds one block in memory. Blocks end at about 128 MiB in any case.
    pub stored_block_bytes: ByteSize,
    /// The maximum size of the inputs of one merge before compression. A single larger segment is merged alone.
    pub job_bytes: ByteSize,
    /// A tenant gets derived objects, such as indexes, for a window in which its blocks of a signal have this many
    /// stored bytes, and likewise for its segments. 0 builds none.
    pub derive_bytes: ByteSize,
    /// How long the leases of a compactor that has failed stay valid. Others take over its work after this time.
    #[serde(with = "settings::duration")]
    pub lease: Duration,
    /// How many bytes a second the background check of stored objects reads at most. 0 turns it off.
    pub scrub_rate: ByteSize,
    /// Damaged or missing objects whose unreadable rows are given up for good. They are rewritten without these rows,
    /// and answers are no longer partial. The same holds for the names of gaps.
    pub accepted_losses: Vec<String>,
    /// How long the installation may go without a [backup](../operating/backup.md), before `ouro doctor` and the alert
    /// `OuroBackupOverdue` warn. 0 turns that off.
    #[serde(with = "settings::duration")]
    pub max_backup_age: Duration,
    /// How logs are encoded.
    pub logs: logs::LogStoreSettings,
    /// How metrics are encoded.
    pub metrics: metrics::MetricStoreSettings,
    /// How traces are encoded.
    pub traces: traces::TraceStoreSettings,
}

impl Default for CompactorSettings {
    fn default() -> CompactorSettings {
        CompactorSettings {
            interval: Duration::from_secs(10 * 60),
            grace: Duration::from_secs(60 * 60),
            segment_age: Duration::from_secs(60 * 60),
            delete_delay: Duration::from_secs(60 * 60),
            retention_delay: Duration::from_secs(48 * 60 * 60),
            fan_in: 8,
            window: Duration::from_secs(24 * 60 * 60),
            block_bytes: ByteSize::mib(2048),
            stored_block_bytes: ByteSize::mib(128),
            job_bytes: ByteSize::mib(2048),
            derive_bytes: ByteSize::mib(256),
            lease: Duration::from_secs(30),
            scrub_rate: ByteSize::mib(1),
            accepted_losses: Vec::new(),
            max_backup_age: Duration::from_secs(48 * 60 * 60),
            logs: logs::LogStoreSettings::default(),
            metrics: metrics::MetricStoreSettings::default(),
            traces: traces::TraceStoreSettings::default(),
        }
    }
}

impl CompactorSettings {
    /// Returns the size up to which each of so many parts is loaded. Together they have at most that of two blocks.
    pub(crate) fn max_whole_read_bytes(&self, parts: usize) -> u64 {
        MAX_WHOLE_READ_BYTES.min(self.max_loaded_bytes() / parts.max(1) as u64)
    }

    /// Returns the stored size of the inputs that a merge may have in memory.
    pub(crate) fn max_loaded_bytes(&self) -> u64 {
        self.stored_block_bytes.0.saturating_mul(2).max(MIN_LOADED_INPUT_BYTES)
    }

    /// Returns an error if a value is out of range.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        if self.fan_in < 2 {
            return Err(InvalidSetting::new("compactor.fan_in", format!("is {}, it must be at least 2", self.fan_in)));
        }
        for (name, duration) in [("window", self.window), ("lease", self.lease)] {
            if duration.as_millis() == 0 {
                let why = format!("is {duration:?}, it must be at least 1ms");
                return Err(InvalidSetting::new(format!("compactor.{name}"), why));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loaded_inputs_of_a_merge_follow_from_the_size_of_blocks() {
        for (block_mib, parts, expected_kib) in [(128, 64, 4096), (8, 64, 256), (8, 2, 4096), (8, 0, 4096)] {
            let settings = CompactorSettings { stored_block_bytes: ByteSize::mib(block_mib), ..Default::default() };
            assert_eq!(settings.max_whole_read_bytes(parts), expected_kib << 10, "{parts} parts, {block_mib} MiB");
        }
    }
}
