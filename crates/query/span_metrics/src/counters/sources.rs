//! Finds the cells of each series in the counts of several parts, and bounds the number of series a day.

use super::metrics::CountedThing;
use super::timeline::day_of;
use crate::cardinality::SeriesAdmission;
use crate::cells::{CellList, CountCell, interval_of, intervals_of};
use crate::counts::{CountSet, SpanCounts};
use crate::keys::{CallCountKey, CallSide, CountKey, SpanCountKey};
use crate::open_ends::OpenEnds;
use crate::series_collector::{SeriesCollector, SlowestSpan};
use hashbrown::HashMap;
use model::TimeRange;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Copy)]
enum SeriesPosition {
    Spans(usize),
    Calls(usize),
}

/// Some intervals of one series of one part.
#[derive(Clone)]
pub struct CellSource {
    counts: Arc<SpanCounts>,
    /// A position in [`SpanCounts::sets`].
    set: usize,
    series: SeriesPosition,
    intervals: TimeRange,
}

impl CellSource {
    fn set(&self) -> &CountSet {
        self.counts.sets()[self.set]
    }

    pub fn cells(&self) -> impl Iterator<Item = CountCell<'_>> {
        let list: &CellList = match self.series {
            SeriesPosition::Spans(position) => &self.set().spans[position].cells,
            SeriesPosition::Calls(position) => &self.set().calls[position].cells,
        };
        list.within(self.intervals)
    }

    /// Returns the first interval with spans of each day.
    pub fn first_intervals(&self) -> impl Iterator<Item = i64> {
        let is_one_day = day_of(self.intervals.min).contains(self.intervals.max);
        let mut day = TimeRange::EMPTY;
        let intervals = self.cells().map(|cell| cell.interval).take(if is_one_day { 1 } else { usize::MAX });
        intervals.filter(move |interval| {
            let is_first = !day.contains(*interval);
            day = if is_first { day_of(*interval) } else { day };
            is_first
        })
    }

    pub fn exemplars(&self) -> impl Iterator<Item = &SlowestSpan> {
        let all: &[SlowestSpan] = match self.series {
            SeriesPosition::Spans(position) => &self.set().spans[position].exemplars,
            SeriesPosition::Calls(_) => &[],
        };
        all.iter().filter(|span| self.intervals.contains(interval_of(span.start)))
    }

    pub fn is_of(&self, counted: CountedThing) -> bool {
        let SeriesPosition::Calls(position) = self.series else { return counted == CountedThing::Spans };
        let CallCountKey { side, is_failed, .. } = self.set().calls[position].key;
        counted == CountedThing::Calls(side)
            || counted == CountedThing::FailedCalls && is_failed && side == CallSide::Server
    }
}

pub type SourcesByKey<K> = HashMap<K, Vec<CellSource>>;

/// Keys keep only the given dimensions, and do not tell roots from other spans.
pub fn span_sources(
    parts: &[Arc<SpanCounts>],
    intervals: TimeRange,
    dimensions: &[String],
) -> SourcesByKey<SpanCountKey> {
    collect_sources(parts, intervals, |set| {
        let keys = set.spans.iter().enumerate().map(|(position, series)| {
            let mut key = SpanCountKey { is_root: false, ..series.key.clone() };
            key.dimensions.retain(|dimension| dimensions.iter().any(|name| **name == *dimension.name));
            (key, SeriesPosition::Spans(position))
        });
        keys.collect()
    })
}

/// Pairs the open ends of all parts first. Keys have only the nodes and the connection.
pub fn call_sources(parts: &[Arc<SpanCounts>], intervals: TimeRange) -> SourcesByKey<CallCountKey> {
    let mut ends = OpenEnds::default();
    parts.iter().flat_map(|counts| counts.sets()).for_each(|set| ends.extend_from(&set.ends, TimeRange::ALL));
    let mut calls = SeriesCollector::default();
    ends.close_all(&mut calls);
    let stored = CountSet { times: TimeRange::ALL, calls: calls.into_series(), ..CountSet::default() };
    let closed = Arc::new(SpanCounts { stored, ..SpanCounts::default() });
    collect_sources(&[parts, &[closed]].concat(), intervals, |set| {
        let keys = set.calls.iter().enumerate().map(|(position, series)| {
            let key = CallCountKey { is_failed: false, side: CallSide::Client, ..series.key.clone() };
            (key, SeriesPosition::Calls(position))
        });
        keys.collect()
    })
}

fn collect_sources<K: CountKey>(
    parts: &[Arc<SpanCounts>],
    intervals: TimeRange,
    series_of: impl Fn(&CountSet) -> Vec<(K, SeriesPosition)>,
) -> SourcesByKey<K> {
    let mut all = SourcesByKey::new();
    for counts in parts {
        for (position, set) in counts.sets().into_iter().enumerate() {
            let intervals = intervals.intersect(intervals_of(set.times));
            for (key, series) in if intervals.is_empty() { Vec::new() } else { series_of(set) } {
                all.entry(key).or_default().push(CellSource {
                    counts: counts.clone(),
                    set: position,
                    series,
                    intervals,
                });
            }
        }
    }
    let mut admission = SeriesAdmission::default();
    if all.keys().all(|key| admission.admit(key.clone()) == *key) { all } else { fold_by_day(&all) }
}

/// Admits the series of each day in the order in which they appear, so later spans change no earlier sample.
fn fold_by_day<K: CountKey>(all: &SourcesByKey<K>) -> SourcesByKey<K> {
    let mut appearances: Vec<(i64, &K, &CellSource)> = Vec::new();
    for (key, sources) in all {
        for source in sources {
            appearances.extend(source.first_intervals().map(|interval| (interval, key, source)));
        }
    }
    appearances.sort_by_key(|(interval, key, _)| (*interval, *key));
    let mut folded = SourcesByKey::new();
    for of_day in appearances.chunk_by(|a, b| day_of(a.0) == day_of(b.0)) {
        let mut admission = SeriesAdmission::default();
        let mut admitted: BTreeMap<&K, K> = BTreeMap::new();
        for (interval, key, source) in of_day {
            let key = admitted.entry(key).or_insert_with(|| admission.admit(K::clone(key)));
            let intervals = source.intervals.intersect(day_of(*interval));
            folded.entry(key.clone()).or_default().push(CellSource { intervals, ..CellSource::clone(source) });
        }
    }
    folded
}
