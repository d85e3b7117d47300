//! The in-memory index of all groups: their logs, and the files that hold their entries.

use crate::entry_handle::StoredRecord;
use crate::error::JournalError;
use crate::group_log::{EntryCounts, GroupIndex, RecordLocation};
use crate::journal_file::JournalFile;
use crate::record::{RecordOp, RecordTag};
use model::GroupId;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct JournalIndex {
    pub logs: BTreeMap<GroupId, GroupIndex>,
    pub entry_counts: EntryCounts,
    pub segments: BTreeMap<u32, Arc<JournalFile>>,
}

impl JournalIndex {
    /// Checks that each record continues its group's log.
    pub(crate) fn check(&self, ops: &[RecordOp]) -> Result<(), JournalError> {
        let mut bounds: HashMap<GroupId, (u64, u64)> = HashMap::new();
        for op in ops {
            let (first, last) = bounds.entry(op.group).or_insert_with(|| self.bounds(op.group));
            match op.tag {
                RecordTag::Entry => {
                    if (*first, *last) == (1, 0) {
                        *first = op.index.max(1);
                        *last = *first - 1;
                    }
                    if op.index < *first || op.index > last.saturating_add(1) || op.index == u64::MAX {
                        return Err(JournalError::Index {
                            group: op.group,
                            index: op.index,
                            first: *first,
                            last: *last,
                        });
                    }
                    *last = op.index;
                }
                RecordTag::Truncate if op.index < *first => {
                    return Err(JournalError::Index { group: op.group, index: op.index, first: *first, last: *last });
                }
                RecordTag::Truncate => *last = (*last).min(op.index - 1),
                RecordTag::Reset => (*first, *last) = (op.index, op.index - 1),
                RecordTag::Head | RecordTag::HardState | RecordTag::Compact | RecordTag::Remove => {}
            }
        }
        Ok(())
    }

    /// Applies a record that is stored at `place`.
    pub(crate) fn apply(&mut self, op: &RecordOp, place: RecordLocation) {
        let JournalIndex { logs, entry_counts, .. } = self;
        match op.tag {
            RecordTag::Head => {}
            RecordTag::Entry => logs.entry(op.group).or_default().push(op.index, place, op.term, entry_counts),
            RecordTag::HardState => logs.entry(op.group).or_default().hard_state = Some(op.payload.clone()),
            RecordTag::Reset => logs.entry(op.group).or_default().reset(op.index.max(1), entry_counts),
            RecordTag::Truncate => {
                if let Some(log) = logs.get_mut(&op.group) {
                    log.truncate(op.index, entry_counts);
                }
            }
            RecordTag::Compact => {
                if let Some(log) = logs.get_mut(&op.group) {
                    log.compact(op.index, entry_counts);
                }
            }
            RecordTag::Remove => {
                if let Some(mut log) = logs.remove(&op.group) {
                    log.reset(1, entry_counts);
                }
            }
        }
    }

    /// First and last index; (1, 0) for an unknown group.
    pub(crate) fn bounds(&self, group: GroupId) -> (u64, u64) {
        self.logs.get(&group).map_or((1, 0), |log| (log.first, log.last))
    }

    pub(crate) fn term(&self, group: GroupId, index: u64) -> Option<u64> {
        self.logs.get(&group)?.term(index)
    }

    pub(crate) fn find_entry(&self, group: GroupId, index: u64) -> Option<StoredRecord> {
        let place = self.logs.get(&group)?.place(index)?;
        let segment = self.segments.get(&place.segment)?;
        Some(StoredRecord { file: Arc::clone(segment), place })
    }

    /// The groups that have entries in the oldest file.
    pub(crate) fn oldest_groups(&self) -> Vec<GroupId> {
        let Some(oldest) = self.entry_counts.oldest() else { return Vec::new() };
        let holds = |log: &GroupIndex| log.place(log.first).is_some_and(|place| place.segment == oldest);
        self.logs.iter().filter(|(_, log)| holds(log)).map(|(group, _)| *group).collect()
    }

    /// Removes and returns the files without live entries, except `active`.
    pub(crate) fn take_unused(&mut self, active: Option<u32>) -> Vec<Arc<JournalFile>> {
        let mut idle = std::mem::take(&mut self.entry_counts.unused);
        idle.retain(|segment| Some(*segment) != active && self.entry_counts.count(*segment) == 0);
        idle.into_iter().filter_map(|segment| self.segments.remove(&segment)).collect()
    }

    /// Whether `take_unused` would return a file.
    pub(crate) fn has_unused(&self, active: Option<u32>) -> bool {
        let idle = |segment: &u32| Some(*segment) != active && self.entry_counts.count(*segment) == 0;
        self.entry_counts.unused.iter().any(idle)
    }
}
