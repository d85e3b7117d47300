//! Reads all logs and snapshots slowly, again and again. Followers read nothing otherwise, so their damage would show
//! only when they have the last copy.

use crate::shared::{HostShared, lock};
use model::GroupId;

const MAX_STEP_ENTRIES: usize = 256;
const MAX_STEP_BYTES: usize = 2 << 20;

/// The next entry to read.
pub(crate) struct LogScrubber {
    group: GroupId,
    index: u64,
}

impl LogScrubber {
    pub(crate) fn new() -> LogScrubber {
        LogScrubber { group: GroupId(0), index: 0 }
    }

    /// Reads the next few entries. The journal marks those that are damaged.
    pub(crate) fn step(&mut self, shared: &HostShared) {
        let mut groups: Vec<GroupId> = lock(&shared.phases).keys().copied().filter(|id| *id >= self.group).collect();
        groups.sort();

        let mut entries = 0;
        let mut bytes = 0;
        for group in groups {
            let (first, last) = shared.reader.bounds(group);
            let from = if group == self.group { self.index.max(first) } else { first };
            // The position after the log stands for the snapshot.
            for index in from..=last + 1 {
                if entries >= MAX_STEP_ENTRIES || bytes >= MAX_STEP_BYTES {
                    // A log that outruns the scrubber must not keep it from the others.
                    let is_outrun = group == self.group && (1..first).contains(&self.index);
                    *self = LogScrubber { group, index: if is_outrun { u64::MAX } else { index } };
                    return;
                }
                entries += 1;
                bytes += match index <= last {
                    true => shared.reader.read(group, index).map_or(0, |entry| entry.payload.len()),
                    false => shared.files.verify_remembered(group),
                };
            }
        }
        *self = LogScrubber::new();
    }
}
