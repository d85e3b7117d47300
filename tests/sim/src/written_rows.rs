//! Records which rows were written and acked, and checks the results of reads against that.

use model::ShardId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// All rows of a run, by their text. Clones share them.
#[derive(Clone, Default)]
pub struct WrittenRows(Arc<Mutex<BTreeMap<String, WrittenRow>>>);

#[derive(Debug, Clone, Copy)]
struct WrittenRow {
    shard: ShardId,
    is_acked: bool,
}

impl WrittenRows {
    /// Records rows that are about to be sent.
    pub fn record_sent(&self, shard: ShardId, rows: &[String]) {
        let mut all = self.lock();
        for row in rows {
            all.insert(row.clone(), WrittenRow { shard, is_acked: false });
        }
    }

    /// Records that rows were acked.
    pub fn record_acked(&self, rows: &[String]) {
        let mut all = self.lock();
        for row in rows {
            if let Some(row) = all.get_mut(row) {
                row.is_acked = true;
            }
        }
    }

    /// Returns all acked rows, which a read that starts now must return.
    pub fn acked_rows(&self) -> BTreeSet<String> {
        self.lock().iter().filter(|(_, row)| row.is_acked).map(|(text, _)| text.clone()).collect()
    }

    /// Checks a read that returned the rows `found` and reported the shards `missing` as unavailable. `promised` are
    /// the rows that were acked before it. Returns the violations.
    pub fn check_read(&self, promised: &BTreeSet<String>, found: &[String], missing: &[ShardId]) -> Vec<String> {
        let all = self.lock();
        let mut wrong = Vec::new();
        let mut seen: BTreeMap<&str, u64> = BTreeMap::new();
        for row in found {
            *seen.entry(row).or_default() += 1;
        }
        for (row, times) in &seen {
            match all.get(*row) {
                None => wrong.push(format!("row {row:?} was never written")),
                Some(_) if *times > 1 => wrong.push(format!("row {row} was read {times} times")),
                Some(_) => {}
            }
        }
        for row in promised.iter().filter(|row| !seen.contains_key(row.as_str())) {
            let Some(WrittenRow { shard, .. }) = all.get(row).filter(|row| !missing.contains(&row.shard)) else {
                continue;
            };
            wrong.push(format!("row {row} of shard {shard} was acked and not read"));
        }
        wrong
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, WrittenRow>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Signal;

    #[test]
    fn checks_reads() {
        let ledger = WrittenRows::default();
        let shard = ShardId::new(Signal::Logs, 1);
        let rows = ["a", "b", "c"].map(str::to_owned);
        ledger.record_sent(shard, &rows);
        ledger.record_acked(&rows[..2]);
        let promised = ledger.acked_rows();
        let check = |found: &[&str], missing: &[ShardId]| {
            let found: Vec<String> = found.iter().map(|row| (*row).to_owned()).collect();
            ledger.check_read(&promised, &found, missing).len()
        };
        assert_eq!(check(&["a", "b"], &[]), 0);
        assert_eq!(check(&["a", "b", "c"], &[]), 0, "a row that was not acked may be returned");
        assert_eq!(check(&["a", "b", "c", "c"], &[]), 1, "but not twice");
        assert_eq!(check(&["a"], &[]), 1);
        assert_eq!(check(&["a"], &[shard]), 0, "the shard was reported as missing");
        assert_eq!(check(&["a", "b", "x"], &[]), 1);
    }
}
