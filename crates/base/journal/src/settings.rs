//! The settings of a journal.

use model::{ByteSize, InvalidSetting};
use serde::{Deserialize, Serialize};

/// Minimum file size: space for a head, a few records and the index.
pub(crate) const MIN_FILE_BYTES: u64 = 16 << 10;
/// Offsets within a file have 32 bits.
pub(crate) const MAX_FILE_BYTES: u64 = 2 << 30;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct JournalSettings {
    /// `journal.segment_size`: size of one journal file, 16 KiB to 2 GiB. Files are preallocated and reused. A record
    /// cannot be larger.
    pub segment_size: ByteSize,
    /// `journal.max_size`: maximum disk space of all journal files with needed records. Above it, writes are refused
    /// until a flush frees space.
    pub max_size: ByteSize,
    /// `journal.reserve`: disk space that is held back, so that a node with a full disk can still record flushes and
    /// thereby free space.
    pub reserve: ByteSize,
    /// `journal.sync`: sync each round before it is acknowledged. Turn this off only in tests and benchmarks.
    pub sync: bool,
}

impl Default for JournalSettings {
    fn default() -> JournalSettings {
        JournalSettings {
            segment_size: ByteSize::mib(32),
            max_size: ByteSize::mib(16 << 10),
            reserve: ByteSize::mib(16),
            sync: true,
        }
    }
}

impl JournalSettings {
    /// Checks the bounds of the settings.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        let segment = self.segment_size;
        if !(MIN_FILE_BYTES..=MAX_FILE_BYTES).contains(&segment.0) {
            let why = format!("is {segment}, it must be {} to {}", ByteSize(MIN_FILE_BYTES), ByteSize(MAX_FILE_BYTES));
            return Err(InvalidSetting::new("ingester.consensus.journal.segment_size", why));
        }
        if self.max_size.0 < 2 * segment.0 {
            let why = format!("is {}, it must be at least two segments of {segment}", self.max_size);
            return Err(InvalidSetting::new("ingester.consensus.journal.max_size", why));
        }
        Ok(())
    }

    /// The file size, rounded down to a multiple of eight.
    pub(crate) fn file_bytes(&self) -> u64 {
        self.segment_size.0 & !7
    }
}
