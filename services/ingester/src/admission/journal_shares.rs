//! Divides the last quarter of each journal, so that those who fill it are refused and the others are not.
//!
//! A batch needs a share on every replica of its shard: several leaders with room can fill the follower that they have
//! in common, which would then refuse the tenants of the shards that it leads.
//!
//! A share is relative to the free space, so any number of tenants leave some. It counts what a tenant has written
//! under pressure, flushed or not: a few entries of another shard can keep all those files.

use super::TenantSignal;
use crate::error::IngesterError;
use consensus::{ByteCharge, ByteGauge, JournalFill, NodeId};
use model::ByteSize;
use std::collections::HashMap;
use std::sync::Arc;

/// In percent of the free space. One tenant stops when the journal is 83 % full.
const SHARE_PERCENT: u64 = 50;
/// The journal exists to absorb an outage of the object store. One tenant then stops at 99 %.
const OUTAGE_SHARE_PERCENT: u64 = 2400;
/// The rest of the active file is not known. It counts as this fraction of a file.
const ACTIVE_FILE_DIVISOR: u64 = 8;
/// Other leaders fill a journal too, before they hear how full it is. So many files stay free for that.
const SPARE_FILES: u64 = 1;

/// The journals of this node and of its followers.
#[derive(Default)]
pub struct ReplicaJournals {
    journals: HashMap<NodeId, JournalShares>,
    pub refusals: u64,
}

impl ReplicaJournals {
    /// Charges a batch to all of `fills`, or to none. Its bytes count as used until the charges are dropped.
    pub fn charge(
        &mut self,
        sender: &TenantSignal,
        bytes: u64,
        fills: &[(NodeId, JournalFill)],
        is_store_away: bool,
    ) -> Result<Vec<ByteCharge>, IngesterError> {
        for (node, fill) in fills {
            let journal = self.journals.entry(*node).or_default();
            journal.update(*fill, is_store_away);
            if bytes > journal.room_for(sender) {
                self.refusals += 1;
                let (tenant, signal) = sender.clone();
                let [used, limit] = [fill.used, fill.capacity].map(ByteSize);
                return Err(IngesterError::JournalShare { tenant, signal, used, limit });
            }
        }
        Ok(fills.iter().map(|(node, _)| self.journals.entry(*node).or_default().charge(sender, bytes)).collect())
    }
}

#[derive(Default)]
struct JournalShares {
    written: HashMap<TenantSignal, u64>,
    /// Admitted, but perhaps not in the journal yet.
    unwritten: Arc<ByteGauge>,
    /// That of the journal at the last batch.
    excess: u64,
    /// What each sender may write. None without pressure.
    share: Option<u64>,
    /// Stays set until the pressure ends, so that shares do not drop when the store returns.
    has_seen_outage: bool,
}

impl JournalShares {
    fn update(&mut self, fill: JournalFill, is_store_away: bool) {
        self.follow_excess(fill.excess());
        // The journal grows by whole files, but may begin with a short one.
        let expected = JournalFill { used: fill.used + self.unwritten.used() / fill.file * fill.file, ..fill };
        if expected.excess() == 0 {
            self.written.clear();
            (self.share, self.has_seen_outage) = (None, false);
            return;
        }

        self.has_seen_outage |= is_store_away;
        let percent = if self.has_seen_outage { OUTAGE_SHARE_PERCENT } else { SHARE_PERCENT };
        let free_files = fill.capacity.saturating_sub(expected.used) / fill.file;
        let free = free_files.saturating_sub(SPARE_FILES) * fill.file;
        self.share = Some(free / 100 * percent + fill.file / ACTIVE_FILE_DIVISOR);
    }

    fn room_for(&self, sender: &TenantSignal) -> u64 {
        self.share.map_or(u64::MAX, |share| share.saturating_sub(self.written.get(sender).copied().unwrap_or(0)))
    }

    fn charge(&mut self, sender: &TenantSignal, bytes: u64) -> ByteCharge {
        if self.share.is_some() {
            *self.written.entry(sender.clone()).or_default() += bytes;
        }
        ByteCharge::new(&self.unwritten, bytes)
    }

    /// Credits freed space to all tenants, in proportion to what they have written.
    fn follow_excess(&mut self, excess: u64) {
        if excess < self.excess {
            for written in self.written.values_mut() {
                *written = (*written as f64 * excess as f64 / self.excess as f64) as u64;
            }
            self.written.retain(|_, written| *written > 0);
        }
        self.excess = excess;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Signal, TenantId};

    const FILE_BYTES: u64 = 2 << 20;

    fn sender(name: &str) -> TenantSignal {
        (TenantId::new(name).expect("a name"), Signal::Logs)
    }

    fn fill(node: u64, bytes: u64, files: u64) -> (NodeId, JournalFill) {
        let used = bytes.next_multiple_of(FILE_BYTES);
        (NodeId(node), JournalFill { used, capacity: files * FILE_BYTES, file: FILE_BYTES })
    }

    #[test]
    fn room_for_less_than_a_file_is_no_room() {
        let fill = JournalFill { used: 7 * FILE_BYTES + 1000, capacity: 8 * FILE_BYTES, file: FILE_BYTES };
        assert!(ReplicaJournals::default().charge(&sender("a"), 300_000, &[(NodeId(1), fill)], true).is_err());
    }

    #[test]
    fn floods_of_several_leaders_leave_room_on_their_common_follower() {
        for (leaders, is_store_away) in [(2, false), (2, true), (8, false), (8, true)] {
            let mut floods: Vec<(ReplicaJournals, u64)> = (0..leaders).map(|_| Default::default()).collect();
            let mut on_follower = 0;
            for _ in 0..1000 {
                // All leaders decide by the same report.
                let follower = fill(99, on_follower, 64);
                for (journals, own) in &mut floods {
                    if journals.charge(&sender("flood"), 200_000, &[fill(1, *own, 64), follower], is_store_away).is_ok()
                    {
                        *own += 200_000;
                        on_follower += 200_000;
                    }
                }
            }
            let files = on_follower.div_ceil(FILE_BYTES);
            assert!((48..=64).contains(&files), "{leaders} leaders: {files} of 64 files");
            let (journals, own) = &mut floods[0];
            let fills = [fill(1, *own, 64), fill(99, on_follower, 64)];
            assert!(journals.charge(&sender("small"), 100, &fills, is_store_away).is_ok());
            assert!(journals.charge(&sender("flood"), 200_000, &fills[..1], is_store_away).is_ok(), "on another shard");
        }
    }

    #[test]
    fn a_refusal_by_one_journal_uses_no_share_of_another() {
        let mut journals = ReplicaJournals::default();
        let fills = [fill(1, 50 * FILE_BYTES, 64), fill(2, 64 * FILE_BYTES, 64)];
        for _ in 0..100 {
            assert!(journals.charge(&sender("a"), FILE_BYTES, &fills, false).is_err());
        }
        assert!(journals.charge(&sender("a"), FILE_BYTES, &fills[..1], false).is_ok());
    }

    #[test]
    fn batches_count_before_they_are_written() {
        let mut journals = ReplicaJournals::default();
        let empty = [fill(1, 1, 16)];
        let admitted = (0..1000).map_while(|_| journals.charge(&sender("flood"), 300_000, &empty, false).ok());
        let charges: Vec<_> = admitted.collect();
        let files = (charges.len() as u64 * 300_000).div_ceil(FILE_BYTES);
        assert!((12..16).contains(&files), "{files} of 16 files");
        assert!(journals.charge(&sender("small"), 100, &empty, false).is_ok());

        drop(charges);
        assert!(journals.charge(&sender("flood"), 300_000, &empty, false).is_ok());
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
            let mut journals = ReplicaJournals::default();
            let mut is_admitted = |name: &str, bytes: u64, used: u64| {
                journals.charge(&sender(name), bytes, &[fill(1, used, files)], is_store_away).is_ok()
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
