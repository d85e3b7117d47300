//! The counts of one part.

use crate::call_counter::MAX_CALL_DELAY_NANOS;
use crate::keys::{CallCountKey, CountKey, DimensionValue, SpanCountKey};
use crate::open_ends::{CalleeParent, CallerEnd, OpenEnds};
use crate::series_collector::{CountedSeries, SlowestSpan};
use model::TimeRange;
use std::sync::Arc;

/// A longer list of callees is not searched, and may have been cut.
const MAX_SEARCHED_CALLEES: usize = 4096;

/// The counts of the spans that a part stores, and of those that sampling has removed from it.
///
/// They are kept apart, because a merge counts its rows again but can only carry the others over.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SpanCounts {
    pub(crate) stored: CountSet,
    pub(crate) sampled_out: CountSet,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountSet {
    /// From the first start to the last end of its spans.
    pub times: TimeRange,
    /// The dimensions by which all its spans were counted, sorted.
    pub dimensions: Vec<Arc<str>>,
    pub spans: Vec<CountedSeries<SpanCountKey>>,
    pub calls: Vec<CountedSeries<CallCountKey>>,
    pub ends: OpenEnds,
}

impl Default for CountSet {
    fn default() -> CountSet {
        CountSet {
            times: TimeRange::EMPTY,
            dimensions: Vec::new(),
            spans: Vec::new(),
            calls: Vec::new(),
            ends: OpenEnds::default(),
        }
    }
}

impl SpanCounts {
    /// Returns the range from the first start to the last end of all counted spans, in Unix nanoseconds.
    pub fn time_range(&self) -> TimeRange {
        self.stored.times.union(self.sampled_out.times)
    }

    /// Returns the range in which the sampled-out spans started, or up to 15 seconds more.
    pub fn sampled_out_starts(&self) -> TimeRange {
        let cells = self.sampled_out.spans.iter().flat_map(|series| series.cells.iter());
        cells.map(|cell| cell.starts()).fold(TimeRange::EMPTY, TimeRange::union).intersect(self.sampled_out.times)
    }

    /// Takes the times of some calls with the margin for their partners. Widens them for the partners of long spans.
    pub fn widen_for_partners(&self, times: TimeRange) -> TimeRange {
        let open = self.sets().into_iter().flat_map(|set| set.ends.spans());
        let counted = open.filter(|span| times.contains(span.end().saturating_sub(MAX_CALL_DELAY_NANOS)));
        let first = counted.map(|span| span.start.saturating_sub(MAX_CALL_DELAY_NANOS)).fold(times.min, i64::min);
        TimeRange::new(first, times.max)
    }

    /// False only if each server and consumer that starts in a range is a root or has its parent.
    pub fn may_have_orphans(&self, starts: TimeRange) -> bool {
        self.sets().into_iter().filter(|set| set.times.overlaps(starts)).any(|set| {
            let mut orphans = set.ends.callees.iter().filter(|end| matches!(end.parent, CalleeParent::Missing(_)));
            set.ends.callees.len() > MAX_SEARCHED_CALLEES || orphans.any(|end| starts.contains(end.span.start))
        })
    }

    pub fn has_sampled_out(&self) -> bool {
        !self.sampled_out.spans.is_empty()
    }

    /// Returns the number of counted spans that the part stores.
    pub fn stored_spans(&self) -> u64 {
        self.stored.spans.iter().map(|series| series.cells.total_count()).fold(0, u64::saturating_add)
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<SpanCounts>() + self.sets().into_iter().map(CountSet::memory_bytes).sum::<usize>()
    }

    pub(crate) fn sets(&self) -> [&CountSet; 2] {
        [&self.stored, &self.sampled_out]
    }
}

impl CountSet {
    fn memory_bytes(&self) -> usize {
        let dimension_bytes = |dimension: &DimensionValue| size_of::<DimensionValue>() + dimension.value.len();
        let key_bytes = |key: &SpanCountKey| key.name.len() + key.dimensions.iter().map(dimension_bytes).sum::<usize>();
        let spans: usize = self.spans.iter().map(|series| series_bytes(series) + key_bytes(&series.key)).sum();
        let call_bytes = |CallCountKey { client, server, .. }: &CallCountKey| {
            server.name.len() + client.namespace.iter().chain(&server.namespace).map(|name| name.len()).sum::<usize>()
        };
        let calls: usize = self.calls.iter().map(|series| series_bytes(series) + call_bytes(&series.key)).sum();
        spans + calls + self.ends.count() * size_of::<CallerEnd>()
    }
}

fn series_bytes<K: CountKey>(series: &CountedSeries<K>) -> usize {
    let exemplar_bytes = series.exemplars.len() * size_of::<SlowestSpan>();
    size_of::<CountedSeries<K>>() + series.key.service().len() + series.cells.as_bytes().len() + exemplar_bytes
}
