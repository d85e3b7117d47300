//! Sorts series of a head by the ranks of their symbols. That compares each distinct text only a few times.

use super::SERIES_PER_LOCK;
use crate::head::MetricHeadState;
use crate::registry::SeriesRegistry;
use crate::series_order::{BUCKET_LABEL, compare_bounds};
use hashbrown::HashMap;
use model::labels::METRIC_NAME;
use std::cmp::Ordering;
use std::ops::Range;
use std::sync::RwLockReadGuard;

/// Sorts selected series like [`crate::compare_labels`]. It works on one metric name at a time, which needs less memory
/// and locks the registry for less long.
pub fn sort_series(shared: &MetricHeadState, series: &[u32]) -> Vec<u32> {
    let mut by_metric: HashMap<Option<u32>, Vec<u32>> = HashMap::new();
    for piece in series.chunks(SERIES_PER_LOCK) {
        let registry = shared.registry();
        let name = registry.symbols().find(METRIC_NAME);
        for &number in piece {
            by_metric.entry(name.and_then(|name| registry.value_symbol(number, name))).or_default().push(number);
        }
    }
    let mut metrics: Vec<_> = by_metric.into_iter().collect();
    let registry = shared.registry();
    metrics.sort_by_key(|(metric, _)| metric.map(|metric| registry.symbols().text(metric)));
    drop(registry);
    for (_, own) in metrics.iter_mut().filter(|(_, own)| own.len() > 1) {
        sort_within_metric(shared.registry(), own);
    }
    metrics.into_iter().flat_map(|(_, own)| own).collect()
}

fn sort_within_metric(registry: RwLockReadGuard<'_, SeriesRegistry>, series: &mut [u32]) {
    let symbols = registry.symbols();
    let bucket = symbols.find(BUCKET_LABEL);
    let metric = symbols.find(METRIC_NAME);
    let mut texts = SymbolRanks::default();
    let mut bounds = SymbolRanks::default();
    // Names and values of all series in turn; for each series its part of them, its bound and its number.
    let mut labels: Vec<u32> = Vec::new();
    let mut keys: Vec<(Range<usize>, Option<u32>, u32)> = Vec::with_capacity(series.len());
    registry.preload(series);
    for &number in series.iter() {
        let from = labels.len();
        let mut bound = None;
        for (name, value) in registry.symbol_numbers(number) {
            if Some(name) == bucket {
                bound = Some(bounds.add(value));
            } else if Some(name) != metric {
                labels.extend([texts.add(name), texts.add(value)]);
            }
        }
        keys.push((from..labels.len(), bound, number));
    }
    let text_ranks = texts.ranks(&|a, b| symbols.text(a).cmp(symbols.text(b)));
    let bound_ranks = bounds.ranks(&|a, b| compare_bounds(symbols.text(a), symbols.text(b)));
    drop(registry); // sorting takes long, and new series would wait for the lock
    labels.iter_mut().for_each(|index| *index = text_ranks[*index as usize]);
    keys.sort_unstable_by_key(|(own, bound, _)| (&labels[own.clone()], bound.map(|at| bound_ranks[at as usize])));
    for (place, (.., number)) in series.iter_mut().zip(keys) {
        *place = number;
    }
}

/// Gives each distinct symbol an index, from 0.
#[derive(Default)]
struct SymbolRanks(HashMap<u32, u32>);

impl SymbolRanks {
    fn add(&mut self, symbol: u32) -> u32 {
        let next = self.0.len() as u32;
        *self.0.entry(symbol).or_insert(next)
    }

    /// Returns the rank of each index, given an order of symbols.
    fn ranks(self, compare: &dyn Fn(u32, u32) -> Ordering) -> Vec<u32> {
        let mut sorted: Vec<(u32, u32)> = self.0.into_iter().collect();
        sorted.sort_unstable_by(|a, b| compare(a.0, b.0));
        let mut ranks = vec![0; sorted.len()];
        for (rank, (_, index)) in (0u32..).zip(sorted) {
            ranks[index as usize] = rank;
        }
        ranks
    }
}
