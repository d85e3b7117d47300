//! Tracks the merges of other compactors, and finds those whose compactor has failed.

use crate::control_group::ControlGroup;
use crate::error::CompactorError;
use crate::lease::end_merge_lease;
use control::catalog::CompactionLease;
use std::collections::{HashMap, HashSet};
use std::time::Duration;
use tokio::time::Instant;

/// Leases by epoch, and since when each is unchanged, by the process' monotonic clock.
#[derive(Debug, Default)]
pub struct PeerMerges(HashMap<u64, (CompactionLease, Instant)>);

impl PeerMerges {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records the lease of another compactor.
    pub fn record_lease(&mut self, lease: &CompactionLease, now: Instant) {
        let known = self.0.entry(lease.epoch).or_insert_with(|| (lease.clone(), now));
        if known.0.renewal < lease.renewal {
            *known = (lease.clone(), now);
        }
    }

    /// Follows the leases in a catalog, and ends those of failed compactors.
    pub async fn follow(
        &mut self,
        control: &ControlGroup,
        leases: &[CompactionLease],
        ttl: Duration,
    ) -> Result<(), CompactorError> {
        for gone in self.update(leases, Instant::now(), ttl) {
            end_merge_lease(control, gone.clone()).await?;
            tracing::warn!(epoch = gone.epoch, "lease of a failed compactor ended");
            self.remove(&gone);
        }
        Ok(())
    }

    /// Updates the state from the leases in a catalog. Returns those that were not renewed for `ttl`, because their
    /// holder has failed.
    fn update(&mut self, leases: &[CompactionLease], now: Instant, ttl: Duration) -> Vec<CompactionLease> {
        leases.iter().for_each(|lease| self.record_lease(lease, now));
        let is_old = |since: &Instant| now.saturating_duration_since(*since) >= ttl;
        // A lease that is not in the catalog has ended, or is newer than the catalog.
        self.0.retain(|epoch, (_, since)| !is_old(since) || leases.iter().any(|lease| lease.epoch == *epoch));
        self.0.values().filter(|(_, since)| is_old(since)).map(|(lease, _)| lease.clone()).collect()
    }

    /// Removes a lease that has ended.
    fn remove(&mut self, lease: &CompactionLease) {
        self.0.remove(&lease.epoch);
    }

    /// Returns the objects that other compactors merge.
    pub fn inputs(&self) -> HashSet<String> {
        self.0.values().flat_map(|(lease, _)| lease.inputs.iter().cloned()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_that_are_not_renewed_are_reported() {
        let start = Instant::now();
        let ttl = Duration::from_secs(30);
        let lease = |epoch: u64, renewal| CompactionLease {
            epoch,
            renewal,
            inputs: vec![epoch.to_string()],
            ..CompactionLease::default()
        };
        let mut others = PeerMerges::default();
        let see = |others: &mut PeerMerges, leases: &[CompactionLease], after| -> (Vec<u64>, usize) {
            let dead = others.update(leases, start + Duration::from_secs(after), ttl);
            (dead.iter().map(|lease| lease.epoch).collect(), others.inputs().len())
        };
        assert_eq!(see(&mut others, &[lease(1, 0), lease(2, 5)], 0), (vec![], 2));
        assert_eq!(see(&mut others, &[lease(1, 0), lease(2, 6)], 20), (vec![], 2));
        assert_eq!(see(&mut others, &[lease(1, 0), lease(2, 6)], 30), (vec![1], 2));
        others.remove(&lease(1, 0));
        // A lease that the catalog does not have yet is kept for a while.
        others.record_lease(&lease(3, 0), start + Duration::from_secs(31));
        assert_eq!(see(&mut others, &[lease(2, 7)], 40), (vec![], 2));
        assert_eq!(see(&mut others, &[lease(2, 7)], 61), (vec![], 1));
        assert_eq!(see(&mut others, &[], 99), (vec![], 0));
        assert!(others.is_empty());
    }
}
