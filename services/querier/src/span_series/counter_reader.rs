//! One tenant's span metrics and service graph, for the PromQL engine.

use super::part_counts::{LoadedSpanCounts, load_ending_counts};
use super::pushed_series::PushedSpanMetrics;
use crate::error::QueryError;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::tenant_rows::TenantScope;
use crate::trace_rows::trace_reader::TraceReader;
use eval::source::SeriesIter;
use model::{Matcher, TimeRange, lock};
use span_metrics::{CounterFamily, SpanCounterSelector};
use std::ops::Deref;
use std::sync::{Arc, Mutex};

/// Lists of series and labels are often requested without a range, and must not read all counts that there are.
const MAX_LISTED_MILLIS: i64 = 7 * 86_400_000;

/// Counts that have all spans which end in a range, and whether they have all calls too.
type CountsOfRange = (TimeRange, bool, Arc<LoadedSpanCounts>);

/// Selected series. They are charged to the query until this is dropped.
#[derive(Default)]
pub struct ChargedFamilies {
    families: Vec<CounterFamily>,
    _charge: Option<MemoryCharge>,
}

impl ChargedFamilies {
    pub fn without_replaced(mut self, pushed: &PushedSpanMetrics) -> ChargedFamilies {
        self.families.iter_mut().for_each(|family| pushed.hide_replaced(family));
        self.families.retain(CounterFamily::has_samples);
        self
    }
}

impl Deref for ChargedFamilies {
    type Target = [CounterFamily];

    fn deref(&self) -> &[CounterFamily] {
        &self.families
    }
}

/// Reads block. Cheap to clone.
#[derive(Clone)]
pub struct SpanCounterReader {
    traces: TraceReader,
    /// No sample is later, since its interval can get more spans.
    now_ms: i64,
    /// The selectors of a query share these, so that they ask the heads once and see the same spans.
    loaded: Arc<Mutex<Vec<CountsOfRange>>>,
}

impl SpanCounterReader {
    pub fn new(scope: TenantScope) -> SpanCounterReader {
        SpanCounterReader { now_ms: scope.now_ms, traces: TraceReader::new(scope), loaded: Arc::default() }
    }

    /// Returns a selector if the matchers can match a series of spans, and the tenant has spans that a range of Unix
    /// milliseconds depends on. Other matchers cost no read.
    pub fn selector<'s>(
        &'s self,
        matchers: &'s [Matcher],
        range: TimeRange,
    ) -> Result<Option<SpanCounterSelector<'s>>, QueryError> {
        let Some(selector) = SpanCounterSelector::new(matchers, &self.traces.rows().limits.traces.dimensions) else {
            return Ok(None);
        };
        Ok((!self.counts(&selector, range)?.counts.is_empty()).then_some(selector))
    }

    /// Returns the selected series that have samples in a range.
    pub fn families(
        &self,
        selector: &SpanCounterSelector<'_>,
        range: TimeRange,
    ) -> Result<ChargedFamilies, QueryError> {
        let rows = self.traces.rows();
        let mut charge = rows.budget.charge();
        let families = selector.select(
            &self.counts(selector, range)?.counts,
            self.until_now(range),
            rows.retention.clip(TimeRange::ALL),
            &mut |bytes| Ok(rows.budget.check().and_then(|()| charge.add(bytes))?),
        )?;
        Ok(ChargedFamilies { families, _charge: Some(charge) })
    }

    /// Computes the samples of one family at a time.
    pub fn samples(&self, families: ChargedFamilies) -> SeriesIter<'static> {
        let mut charge = self.traces.rows().budget.charge();
        Box::new((0..families.len()).flat_map(move |position| -> SeriesIter<'static> {
            let family = &families[position];
            match charge.budget().check().and_then(|()| charge.resize(family.sample_bytes())) {
                Ok(()) => Box::new(family.series().map(Ok)),
                Err(error) => Box::new(std::iter::once(Err(error.into()))),
            }
        }))
    }

    /// Returns the end of a range, whose series are listed.
    pub fn listed_range(&self, range: TimeRange) -> TimeRange {
        let TimeRange { min, max } = self.until_now(range);
        TimeRange::new(min.max(max.saturating_sub(MAX_LISTED_MILLIS)), max)
    }

    fn until_now(&self, range: TimeRange) -> TimeRange {
        TimeRange::new(range.min, range.max.min(self.now_ms))
    }

    fn counts(
        &self,
        selector: &SpanCounterSelector<'_>,
        range: TimeRange,
    ) -> Result<Arc<LoadedSpanCounts>, QueryError> {
        let times = selector.counted_times(self.until_now(range));
        let mut loaded = lock(&self.loaded);
        for (range, has_calls, counts) in loaded.iter() {
            if range.intersect(times) == times && (*has_calls || !selector.reads_calls()) {
                return Ok(counts.clone());
            }
        }
        let counts = Arc::new(load_ending_counts(&self.traces, times, selector.reads_calls())?);
        loaded.push((times, selector.reads_calls(), counts.clone()));
        Ok(counts)
    }
}
