//! The recent changes of each part that has readers, by log index. They are encoded once for all readers.

use crate::state::any_part::AnyPart;
use crate::state::error::ControlStateError;
use crate::state::machine::ControlState;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// The changes of a part may take this fraction of its size. Beyond that, the whole part is about as cheap to send.
const SIZE_DIVISOR: u64 = 16;
const MIN_KEPT_BYTES: u64 = 64 << 10;
const OVERHEAD_BYTES_PER_PAGE: u64 = 64;

/// Begins at log index 0, with an empty state.
#[derive(Default)]
pub struct ChangeLog {
    /// The index of the snapshot that the state was restored from.
    restored_at: u64,
    by_tag: BTreeMap<u8, PartChanges>,
}

#[derive(Default)]
struct PartChanges {
    /// Changes up to this index may be missing.
    dropped_through: u64,
    pages: VecDeque<(u64, Bytes)>,
    bytes: u64,
}

impl ChangeLog {
    /// For a state that was restored from the snapshot at this index.
    pub fn after_snapshot(index: u64) -> ChangeLog {
        ChangeLog { restored_at: index, by_tag: BTreeMap::new() }
    }

    /// Applies a committed entry as [`ControlState::apply`] does, and records what it has changed.
    pub fn apply(&mut self, state: &mut ControlState, index: u64, entry: &[u8]) -> Result<Vec<u8>, ControlStateError> {
        let copy_if_read = |part: &AnyPart| (!part.info.readers.is_empty()).then(|| part.clone());
        let before: Vec<Option<AnyPart>> = state.parts().iter().map(copy_if_read).collect();
        let reply = state.apply(entry)?;
        for (part, older) in state.parts().iter().zip(&before) {
            if let Some(older) = older.as_ref().filter(|older| !older.is_same(part)) {
                self.by_tag.entry(part.info.tag).or_default().record(index, older, part)?;
            }
        }
        Ok(reply)
    }

    /// Returns the pages that bring a copy of a part up to date, if it is from this log index. `None` if that is too
    /// long ago.
    pub fn pages_after(&self, tag: u8, index: u64) -> Option<Vec<Bytes>> {
        let unchanged = PartChanges::default();
        let changes = self.by_tag.get(&tag).unwrap_or(&unchanged);
        if index < self.restored_at.max(changes.dropped_through) {
            return None;
        }
        let first = changes.pages.partition_point(|(changed_at, _)| *changed_at <= index);
        Some(changes.pages.range(first..).map(|(_, page)| page.clone()).collect())
    }
}

impl PartChanges {
    fn record(&mut self, index: u64, older: &AnyPart, newer: &AnyPart) -> Result<(), ControlStateError> {
        for page in newer.pages_since(older) {
            let page = page?;
            self.bytes += memory_bytes(&page);
            self.pages.push_back((index, page));
        }
        let limit = MIN_KEPT_BYTES.max(newer.size_bytes() / SIZE_DIVISOR);
        while self.bytes > limit
            && let Some((changed_at, page)) = self.pages.pop_front()
        {
            self.bytes -= memory_bytes(&page);
            self.dropped_through = changed_at;
        }
        Ok(())
    }
}

fn memory_bytes(page: &Bytes) -> u64 {
    page.len() as u64 + OVERHEAD_BYTES_PER_PAGE
}
