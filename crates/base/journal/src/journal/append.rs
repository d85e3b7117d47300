//! Writes rounds: finds space for their records, writes them with one call, and syncs once.

use super::{ActiveFile, Journal, START_COST, usable_bytes};
use crate::damage::synced_end::SyncedEnd;
use crate::error::{JournalError, is_full};
use crate::file_index::{self, ENTRY_COST, GROUP_COST};
use crate::group_log::RecordLocation;
use crate::record::{JournalRecordHeader, RecordOp, RecordTag, padded};
use bytes::Bytes;
use model::ByteSize;
use std::collections::HashSet;
use std::io::{self, IoSlice};

/// Payloads up to this size are copied next to their header, which is cheaper than a buffer of their own.
const MAX_INLINE_PAYLOAD: usize = 512;

impl Journal {
    pub(super) fn write(&mut self, ops: &[RecordOp], urgent: bool) -> Result<(), JournalError> {
        let mut head = file_index::head_size(&self.reader.index());
        let (costs, growth) = self.record_costs(ops);
        let total: u64 = costs.iter().sum();
        let mut limit = self.fresh_room(head, urgent);
        let whole = total <= limit;
        if !whole {
            // The heads of later files also contain the groups that the earlier records of this round added.
            head += growth;
            limit = self.fresh_room(head, urgent);
        }
        if let Some(cost) = costs.iter().find(|cost| **cost > limit) {
            return Err(JournalError::TooLarge { bytes: ByteSize(*cost), limit: ByteSize(limit) });
        }
        if !whole {
            self.prepare(total, head)?;
        }
        let mut done = 0;
        while done < ops.len() {
            let count = self.count_for_file(&costs[done..], whole, limit, urgent);
            let written = count.and_then(|count| self.write_part(&ops[done..done + count], urgent).map(|()| count));
            match written {
                Ok(count) => done += count,
                Err(error) if done == 0 || self.poison.is_some() => return Err(error),
                Err(error) => {
                    let text = format!("only a part of a round larger than a file was written: {error}");
                    return Err(self.poison("write", &io::Error::other(text)));
                }
            }
        }
        Ok(())
    }

    /// Bytes for records in a new file whose head has this size.
    pub(super) fn fresh_room(&self, head: u64, urgent: bool) -> u64 {
        usable_bytes(self.settings.file_bytes(), START_COST + 2 * head, urgent)
    }

    /// The space that each record takes in a file, with its share of the index, and the maximum that all of them add to
    /// a head.
    fn record_costs(&self, ops: &[RecordOp]) -> (Vec<u64>, u64) {
        let index = self.reader.index();
        let mut growth = 0;
        let mut new = HashSet::new();
        let of = |op: &RecordOp| {
            let group = if index.logs.contains_key(&op.group) { 0 } else { GROUP_COST };
            if group > 0 && new.insert(op.group) {
                growth += group;
            }
            let (entry, state) = match op.tag {
                RecordTag::Entry => (ENTRY_COST, 0),
                RecordTag::HardState => (0, op.payload.len() as u64),
                _ => (0, 0),
            };
            growth += state;
            op.size() + group + entry + state
        };
        let costs = ops.iter().map(of).collect();
        (costs, growth)
    }

    /// Returns how many of the records fit in the active file, and starts a new file first if necessary. For a round
    /// that must not be split this is all of them, otherwise at least one.
    fn count_for_file(&mut self, costs: &[u64], whole: bool, limit: u64, urgent: bool) -> Result<usize, JournalError> {
        let total: u64 = costs.iter().sum();
        for rolled in [false, true] {
            let head = file_index::head_size(&self.reader.index());
            if let Some(active) = self.active.as_ref().filter(|active| urgent || !active.segment.small) {
                let count = count_fitting(costs, active.room(head, urgent));
                if count == costs.len() || (count > 0 && !whole) {
                    return Ok(count);
                }
            }
            if !rolled {
                self.start_new_file(total.min(limit) + START_COST + 2 * head, urgent)?;
            }
        }
        Err(JournalError::TooLarge { bytes: ByteSize(costs[0]), limit: ByteSize(limit) })
    }

    /// Writes records as one round of the active file, syncs, and applies them to the index.
    fn write_part(&mut self, ops: &[RecordOp], urgent: bool) -> Result<(), JournalError> {
        let Some(mut active) = self.active.take() else {
            return Err(self.poison("write", &io::Error::other("no segment is active")));
        };
        let mut scratch = std::mem::take(&mut self.scratch);
        let places = match self.write_records(ops, &mut active, &mut scratch) {
            Err(error) if is_full(&error) && urgent => {
                self.pool.release_reserve();
                self.write_records(ops, &mut active, &mut scratch)
            }
            other => other,
        };
        self.scratch = scratch;
        let (places, end) = match places {
            Ok(done) => done,
            Err(error) if is_full(&error) => {
                self.active = Some(active);
                return Err(self.full_error(true));
            }
            Err(error) => return Err(self.poison("write", &error)),
        };
        self.disk.sync_file(&active.segment.file).map_err(|error| self.poison("sync", &error))?;
        self.disk.note_synced(SyncedEnd { salt: active.segment.salt, offset: end });
        self.counters.written += u64::from(end - active.end);
        active.end = end;
        active.entries += ops.iter().filter(|op| op.tag == RecordTag::Entry).count() as u64;
        self.active = Some(active);
        self.counters.rounds += 1;
        self.counters.records += ops.len() as u64;
        let mut index = self.index();
        for (op, place) in ops.iter().zip(places) {
            index.apply(op, place);
        }
        Ok(())
    }

    /// Writes records after the end without moving it. Each attempt has its own number, so that remains of a failed one
    /// are never taken for a part of the next.
    fn write_records(
        &self,
        ops: &[RecordOp],
        active: &mut ActiveFile,
        scratch: &mut Vec<u8>,
    ) -> io::Result<(Vec<RecordLocation>, u32)> {
        let salt = active.segment.salt;
        let attempt = active.attempt;
        active.attempt = attempt.wrapping_add(1);
        scratch.clear();
        let mut places = Vec::with_capacity(ops.len());
        // For each payload that is written from its own buffer: the length of the scratch buffer before it.
        let mut cuts: Vec<(usize, &Bytes)> = Vec::new();
        let mut end = active.end;
        for (at, op) in ops.iter().enumerate() {
            let len = op.payload.len();
            places.push(RecordLocation { segment: salt.number, offset: end, len: len as u32 });
            scratch.extend_from_slice(
                &JournalRecordHeader::for_op(op, salt, active.end, attempt, at + 1 == ops.len()).encode(salt),
            );
            match len <= MAX_INLINE_PAYLOAD {
                true => scratch.extend_from_slice(&op.payload),
                false => cuts.push((scratch.len(), &op.payload)),
            }
            scratch.resize(scratch.len() + (padded(len as u64) as usize - len), 0);
            end += op.size() as u32;
        }
        let mut slices = Vec::with_capacity(2 * cuts.len() + 1);
        let mut from = 0;
        for (to, payload) in cuts {
            slices.push(IoSlice::new(&scratch[from..to]));
            slices.push(IoSlice::new(payload));
            from = to;
        }
        slices.push(IoSlice::new(&scratch[from..]));
        self.disk.write(&active.segment.file, &mut slices, u64::from(active.end))?;
        Ok((places, end))
    }
}

fn count_fitting(costs: &[u64], room: u64) -> usize {
    let mut left = room;
    costs.iter().take_while(|cost| left.checked_sub(**cost).map(|rest| left = rest).is_some()).count()
}
