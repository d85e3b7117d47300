//! Reuses the memory of histograms without buckets. A query mostly drops a series before it reads the next one, so it
//! allocates only for the first.

use model::Histogram;
use std::sync::Arc;

/// Bounds a pool to about 3 MB.
const MAX_POOLED_HISTOGRAMS: usize = 1 << 14;

#[derive(Default)]
pub struct HistogramPool {
    histograms: Vec<Arc<Histogram>>,
    next: usize,
}

impl HistogramPool {
    /// Starts a series. Histograms that the caller still holds stay unchanged.
    pub fn rewind(&mut self) {
        self.next = 0;
    }

    /// Returns a copy of a histogram without its buckets.
    #[inline]
    pub fn copy_totals(&mut self, from: &Histogram) -> Arc<Histogram> {
        if self.next == MAX_POOLED_HISTOGRAMS {
            let mut copy = Histogram::default();
            assign_totals(&mut copy, from);
            return Arc::new(copy);
        }
        if self.next == self.histograms.len() {
            self.histograms.push(Arc::default());
        }

        let pooled = &mut self.histograms[self.next];
        self.next += 1;
        assign_totals(Arc::make_mut(pooled), from);
        Arc::clone(pooled)
    }

    pub fn memory_bytes(&self) -> usize {
        self.histograms.len() * size_of::<Histogram>()
    }
}

#[inline]
fn assign_totals(to: &mut Histogram, from: &Histogram) {
    to.schema = from.schema;
    to.zero_threshold = from.zero_threshold;
    to.zero_count = from.zero_count;
    to.count = from.count;
    to.sum = from.sum;
    to.reset = from.reset;
    to.integer = from.integer;
    if to.custom_values != from.custom_values {
        to.custom_values = Arc::clone(&from.custom_values);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_dropped_histograms_are_reused() {
        let first = Histogram { count: 1.0, custom_values: [0.5].into(), ..Histogram::default() };
        let second = Histogram { count: 2.0, schema: 3, ..Histogram::default() };
        let mut pool = HistogramPool::default();
        let held = pool.copy_totals(&first);
        let dropped = Arc::as_ptr(&pool.copy_totals(&first));

        pool.rewind();
        let later: Vec<_> = (0..MAX_POOLED_HISTOGRAMS + 2).map(|_| pool.copy_totals(&second)).collect();
        assert_eq!(*held, first);
        assert_eq!(Arc::as_ptr(&later[1]), dropped);
        assert!(later.iter().all(|copy| **copy == second));
        assert_eq!(pool.histograms.len(), MAX_POOLED_HISTOGRAMS);
    }
}
