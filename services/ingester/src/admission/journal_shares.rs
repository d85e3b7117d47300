//! Divides the last quarter of the journal, so that those who fill it are refused and the others are not.
//!
//! A share is relative to the free space, so any number of tenants leave some. It counts what a tenant has written
//! under pressure, flushed or not: a few entries of another shard can keep all those files.

use super::TenantSignal;
use crate::error::IngesterError;
use consensus::JournalFill;
use model::ByteSize;
use std::collections::HashMap;

/// In percent of the free space. One tenant stops when the journal is 83 % full.
const SHARE_PERCENT: u64 = 50;
/// The journal exists to absorb an outage of the object store. One tenant then stops at 99 %.
const OUTAGE_SHARE_PERCENT: u64 = 2400;
/// The rest of the active file is not known. It counts as this fraction of a file.
const ACTIVE_FILE_DIVISOR: u64 = 8;
/// The files of other replicas end at other entries, so their journals can be so many files ahead of this one.
const FILES_FOR_FOLLOWERS: u64 = 1;

#[derive(Default)]
pub struct JournalShares {
    written: HashMap<TenantSignal, u64>,
    /// That of the journal at the last batch.
    excess: u64,
    /// Stays set until the pressure ends, so that shares do not drop when the store returns.
    has_seen_outage: bool,
    pub refusals: u64,
}

impl JournalShares {
    pub fn charge(
        &mut self,
        sender: TenantSignal,
        bytes: u64,
        fill: JournalFill,
        is_store_away: bool,
    ) -> Result<(), IngesterError> {
        self.follow_excess(fill.excess());
        if self.excess == 0 {
            return Ok(());
        }

        self.has_seen_outage |= is_store_away;
        let percent = if self.has_seen_outage { OUTAGE_SHARE_PERCENT } else { SHARE_PERCENT };
        // The journal grows by whole files, but may begin with a short one.
        let free_files = fill.capacity.saturating_sub(fill.used) / fill.file;
        let free = free_files.saturating_sub(FILES_FOR_FOLLOWERS) * fill.file;
        let share = free / 100 * percent + fill.file / ACTIVE_FILE_DIVISOR;
        let written = self.written.entry(sender.clone()).or_default();
        if *written + bytes > share {
            self.refusals += 1;
            let (tenant, signal) = sender;
            return Err(IngesterError::JournalShare {
                tenant,
                signal,
                used: ByteSize(fill.used),
                limit: ByteSize(fill.capacity),
            });
        }
        *written += bytes;
        Ok(())
    }

    /// Credits freed space to all tenants, in proportion to what they have written.
    fn follow_excess(&mut self, excess: u64) {
        if excess < self.excess {
            for written in self.written.values_mut() {
                *written = (*written as f64 * excess as f64 / self.excess as f64) as u64;
            }
            self.written.retain(|_, written| *written > 0);
            self.has_seen_outage &= excess > 0;
        }
        self.excess = excess;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Signal, TenantId};

    const FILE_BYTES: u64 = 2 << 20;

    #[test]
    fn room_for_less_than_a_file_is_no_room() {
        let fill = JournalFill { used: 7 * FILE_BYTES + 1000, capacity: 8 * FILE_BYTES, file: FILE_BYTES };
        assert!(JournalShares::default().charge((TenantId::anonymous(), Signal::Logs), 300_000, fill, true).is_err());
    }

    #[test]
    fn a_flood_leaves_room_on_a_follower_whose_files_end_earlier() {
        let capacity = 8 * FILE_BYTES;
        let short_file = 1000;
        let mut shares = JournalShares::default();
        let mut written: u64 = 0;
        loop {
            let used = short_file + written.next_multiple_of(FILE_BYTES);
            let fill = JournalFill { used, capacity, file: FILE_BYTES };
            if shares.charge((TenantId::anonymous(), Signal::Logs), 40_000, fill, true).is_err() {
                break;
            }
            written += 40_000;
        }
        // The follower had nearly filled a file when this journal began one, and it has a short file too.
        let on_follower = short_file + (written + FILE_BYTES - 1).next_multiple_of(FILE_BYTES);
        assert!(on_follower <= capacity, "{written}");
    }

    #[test]
    fn floods_stop_before_the_journal_is_full_and_go_on_after_a_flush() {
        for (files, floods, is_store_away, percent) in [
            (512, 1, false, 82..85),
            (512, 20, false, 95..99),
            (512, 1, true, 98..100),
            (16, 1, false, 75..90),
            (16, 5, false, 75..100),
        ] {
            let capacity = files * FILE_BYTES;
            let mut shares = JournalShares::default();
            let mut is_admitted = |name: &str, bytes: u64, used: u64| {
                let fill = JournalFill { used: used.next_multiple_of(FILE_BYTES), capacity, file: FILE_BYTES };
                shares.charge((TenantId::new(name).expect("a name"), Signal::Logs), bytes, fill, is_store_away).is_ok()
            };

            let mut used = 0;
            for turn in 0..files * 10 {
                if is_admitted(&format!("flood-{}", turn % floods), 300_000, used) {
                    used += 300_000;
                }
                assert!(is_admitted("small", 100, used));
            }
            assert!(percent.contains(&(used * 100 / capacity)), "{floods} floods: {used} of {capacity}");
            assert!(!is_admitted("flood-0", 300_000, used));
            assert!(is_admitted("flood-0", 300_000, used - 2 * FILE_BYTES));
        }
    }
}
