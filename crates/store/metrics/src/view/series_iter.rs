//! Reads selected series of a head one by one, and only what the caller needs of each.

use super::{MetricHeadView, SERIES_PER_LOCK};
use crate::generation::SampleReader;
use crate::part::series_iter::{LabelFilter, MAX_CACHED_LABEL_SETS, SeriesProjection};
use crate::registry::SeriesRegistry;
use crate::series_page::IdentifiedSeries;
use hashbrown::HashMap;
use model::{Labels, SeriesSamples, TimeRange};

/// Another thread pays off from this many series on.
const MIN_SERIES_PER_THREAD: usize = 4 * SERIES_PER_LOCK;

/// Number of series whose data is looked up together. It must fit into the CPU's cache.
const SERIES_PER_BATCH: usize = 128;

/// Returns the selected series that have samples within a range.
pub struct HeadSeriesIter<'a> {
    view: &'a MetricHeadView,
    range: TimeRange,
    projection: SeriesProjection,
    numbers: Vec<u32>,
    /// Index of the next series in `numbers`.
    next: usize,
    /// Identities and labels of the series from `next` on.
    upcoming: std::vec::IntoIter<(u128, Labels)>,
    projector: LabelProjector,
    samples: SampleReader,
}

impl<'a> HeadSeriesIter<'a> {
    pub(super) fn new(
        view: &'a MetricHeadView,
        numbers: Vec<u32>,
        range: TimeRange,
        projection: SeriesProjection,
    ) -> HeadSeriesIter<'a> {
        HeadSeriesIter {
            view,
            range,
            projection,
            numbers,
            next: 0,
            upcoming: Default::default(),
            projector: LabelProjector::default(),
            samples: SampleReader::default(),
        }
    }

    /// Divides the remaining series into up to `ways` iterators for as many threads. Returns fewer if there are few
    /// series.
    pub fn split(self, ways: usize) -> Vec<HeadSeriesIter<'a>> {
        let rest = &self.numbers[self.next..];
        let runs = ways.min(rest.len() / MIN_SERIES_PER_THREAD);
        if runs < 2 {
            return vec![self];
        }
        let iter_of = |run: &[u32]| HeadSeriesIter::new(self.view, run.to_vec(), self.range, self.projection.clone());
        rest.chunks(rest.len().div_ceil(runs)).map(iter_of).collect()
    }

    /// Returns the lower half of the [`Labels::id`] of each remaining series. Some of them may turn out to have no
    /// sample within the range.
    pub fn short_ids(&self) -> Vec<u64> {
        self.view.map_locked(&self.numbers[self.next..], SeriesRegistry::short_id)
    }

    /// Like `next`, with the identity that all labels of the series give.
    pub fn next_identified(&mut self) -> Option<IdentifiedSeries> {
        loop {
            let number = *self.numbers.get(self.next)?;
            if self.upcoming.len() == 0 {
                self.prepare_batch();
            }
            let (identity, labels) = self.upcoming.next()?;
            self.next += 1;
            let mut series = if self.projection.newest_only {
                self.samples.read_newest(&self.view.generations, number, self.range)
            } else if self.projection.totals_only {
                self.samples.read_totals(&self.view.generations, number, self.range)
            } else {
                self.samples.read(&self.view.generations, number, &[self.range])
            };
            if !series.is_empty() {
                series.labels = Some(labels);
                return Some(IdentifiedSeries { identity, series });
            }
        }
    }

    fn prepare_batch(&mut self) {
        let numbers = &self.numbers[self.next..self.numbers.len().min(self.next + SERIES_PER_BATCH)];
        let is_decoded = |times: TimeRange| {
            times.overlaps(self.range) && !(self.projection.newest_only && self.range.contains(times.max))
        };
        // Totals mostly need no chunks.
        if !self.projection.totals_only {
            self.view.generations.iter().for_each(|generation| generation.preload(numbers, self.range, is_decoded));
        }

        let registry = self.view.shared.registry();
        registry.preload(numbers);
        let look_up = |&series: &u32| {
            let labels = match &self.projection.labels {
                Some(keep) => self.projector.labels(&registry, series, keep),
                None => registry.labels(series),
            };
            (registry.identity(series), labels)
        };
        self.upcoming = numbers.iter().map(look_up).collect::<Vec<_>>().into_iter();
    }
}

impl Iterator for HeadSeriesIter<'_> {
    type Item = SeriesSamples;

    fn next(&mut self) -> Option<SeriesSamples> {
        self.next_identified().map(|identified| identified.series)
    }
}

/// Builds label sets with some of the labels. Equal sets share memory.
#[derive(Default)]
struct LabelProjector {
    /// The name symbols of the last series, and whether each is kept. The next series mostly has the same.
    names: Vec<(u32, bool)>,
    kept: Vec<(u32, u32)>,
    by_symbols: HashMap<Box<[(u32, u32)]>, Labels>,
}

impl LabelProjector {
    fn labels(&mut self, registry: &SeriesRegistry, series: u32, keep: &LabelFilter) -> Labels {
        self.kept.clear();
        for (at, (name, value)) in registry.symbol_numbers(series).enumerate() {
            if self.names.get(at).is_none_or(|(known, _)| *known != name) {
                self.names.truncate(at);
                self.names.push((name, keep(registry.symbols().text(name))));
            }
            if self.names[at].1 {
                self.kept.push((name, value));
            }
        }
        if let Some(known) = self.by_symbols.get(&self.kept[..]) {
            return known.clone();
        }
        if self.by_symbols.len() >= MAX_CACHED_LABEL_SETS {
            self.by_symbols.clear();
        }
        let labels = registry.labels_from(self.kept.iter().copied());
        self.by_symbols.insert(self.kept[..].into(), labels.clone());
        labels
    }
}
