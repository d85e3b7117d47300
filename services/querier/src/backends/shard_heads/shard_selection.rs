//! Decides which shards a query asks: the tenant's home shard and those that it names, or all if it names none.
//!
//! No setting of this querier takes part, and leaders correct its number of shards.

use control::ring::home_shard;
use model::{ShardId, Signal, TenantId};
use std::collections::BTreeSet;

pub struct ShardSelection<'a> {
    tenant: &'a TenantId,
    signal: Signal,
    shard_count: u32,
    /// Asked beside the home shard, to save a round trip.
    guess: Vec<u32>,
    /// The answer of the home shard.
    named: Vec<u32>,
    asked: BTreeSet<ShardId>,
    finished: BTreeSet<ShardId>,
}

impl<'a> ShardSelection<'a> {
    pub fn new(tenant: &'a TenantId, signal: Signal, shard_count: u32, guess: Vec<u32>) -> ShardSelection<'a> {
        ShardSelection {
            tenant,
            signal,
            shard_count,
            guess,
            named: Vec::new(),
            asked: BTreeSet::new(),
            finished: BTreeSet::new(),
        }
    }

    /// The shards that the query needs, as far as is known.
    pub fn needed_indexes(&self) -> Vec<u32> {
        if !self.named.is_empty() {
            return self.named.clone();
        }
        match home_shard(self.tenant, self.signal, self.shard_count) {
            Some(home) if !self.finished.contains(&home) => self.guess.iter().copied().chain([home.index]).collect(),
            _ => (0..self.shard_count).collect(),
        }
    }

    fn needed_shards(&self) -> Vec<ShardId> {
        self.needed_indexes().into_iter().map(|index| ShardId::new(self.signal, index)).collect()
    }

    /// Returns the shards to ask now, each only once.
    pub fn take_unasked(&mut self) -> Vec<ShardId> {
        let mut shards = self.needed_shards();
        shards.retain(|shard| !self.finished.contains(shard) && self.asked.insert(*shard));
        shards
    }

    pub fn record_answer(&mut self, shard: ShardId, shard_count: u32, tenant_shards: &[u32]) {
        self.finished.insert(shard);
        self.shard_count = self.shard_count.max(shard_count);
        // While shards are added, two can answer as the home. Either list is complete.
        if self.named.is_empty() {
            self.named = tenant_shards.to_vec();
        }
    }

    pub fn record_failure(&mut self, shard: ShardId) {
        self.finished.insert(shard);
    }

    pub fn is_complete(&self) -> bool {
        self.needed_shards().iter().all(|shard| self.finished.contains(shard))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The cluster has four shards, of which the tenant's home is shard 2. That names `named`, or fails. Shard 3 is the
    /// slowest. `expected` are the shards that the query waits for, in the order of their answers.
    #[track_caller]
    fn check(known_count: u32, guess: &[u32], named: Option<&[u32]>, expected: &[u32]) {
        let tenant = TenantId::anonymous();
        let mut selection = ShardSelection::new(&tenant, Signal::Metrics, known_count, guess.to_vec());
        let mut calls = BTreeSet::new();
        let mut awaited = Vec::new();
        while !selection.is_complete() {
            calls.extend(selection.take_unasked());
            let shard = calls.pop_first().expect("a call is under way");
            match (shard.index, named) {
                (2, Some(named)) => selection.record_answer(shard, 4, named),
                (2, None) => selection.record_failure(shard),
                _ => selection.record_answer(shard, 4, &[]),
            }
            awaited.push(shard.index);
        }
        assert_eq!(awaited, expected);
    }

    #[test]
    fn the_home_shard_decides() {
        check(4, &[], Some(&[2]), &[2]);
        check(4, &[], Some(&[0, 2]), &[2, 0]);
        check(4, &[0, 2], Some(&[0, 2]), &[0, 2]);
        check(4, &[2, 3], Some(&[2]), &[2]);
    }

    #[test]
    fn a_former_home_leads_to_the_new_one() {
        check(1, &[], Some(&[2, 3]), &[0, 2, 3]);
    }

    #[test]
    fn without_a_list_all_shards_are_asked() {
        check(4, &[], Some(&[]), &[2, 0, 1, 3]);
        check(1, &[], None, &[0, 2, 1, 3]);
        check(0, &[], None, &[]);
    }
}
