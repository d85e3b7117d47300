//! Counts the replicas or leaderships of ingesters, and decides whether a move makes them more even.

use model::{PerSignal, Signal};

/// The load of an ingester, as it counts for a shard. The shard's own signal is compared first, because shards of
/// different signals differ in size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IngesterLoad {
    of_signal: usize,
    total: usize,
}

/// The shards of each ingester. Ingesters are identified by their position in the caller's list.
pub(crate) struct ShardLoads {
    by_signal: Vec<PerSignal<usize>>,
    totals: Vec<usize>,
}

impl ShardLoads {
    pub(crate) fn new(ingesters: usize) -> ShardLoads {
        ShardLoads { by_signal: vec![PerSignal::default(); ingesters], totals: vec![0; ingesters] }
    }

    pub(crate) fn get(&self, ingester: usize, signal: Signal) -> IngesterLoad {
        let of_signal = self.by_signal[ingester].get(signal).copied().unwrap_or(0);
        IngesterLoad { of_signal, total: self.totals[ingester] }
    }

    pub(crate) fn add(&mut self, ingester: usize, signal: Signal) {
        *self.by_signal[ingester].slot(signal).get_or_insert(0) += 1;
        self.totals[ingester] += 1;
    }

    /// The shard must have been added.
    pub(crate) fn remove(&mut self, ingester: usize, signal: Signal) {
        *self.by_signal[ingester].slot(signal).get_or_insert(0) -= 1;
        self.totals[ingester] -= 1;
    }

    /// Returns the candidate with the least load, for each signal. Where a move to it is of no use, no move is, which
    /// spares a cluster at rest the search.
    pub(crate) fn find_lightest(&self, candidates: impl Iterator<Item = usize> + Clone) -> PerSignal<usize> {
        let lightest = |signal: Signal| candidates.clone().min_by_key(|ingester| self.get(*ingester, signal));
        Signal::all().filter_map(|signal| Some((signal, lightest(signal)?))).collect()
    }

    /// Whether `to` has less load with one more shard than `from` has now. Every such move lowers the sum of the
    /// squared loads, so a sequence of them ends.
    pub(crate) fn is_move_useful(&self, from: usize, to: usize, signal: Signal) -> bool {
        let IngesterLoad { of_signal, total } = self.get(to, signal);
        IngesterLoad { of_signal: of_signal + 1, total: total + 1 } < self.get(from, signal)
    }
}
