//! Answers a TraceQL function from counts.
//!
//! TraceQL's own evaluator filters and groups a table that has one span for each series, so the answer is that of the
//! rows.

use crate::cells::{INTERVAL_NANOS, interval_of, intervals_of, times_of};
use crate::counts::{CountSet, SpanCounts};
use crate::durations::class_exponent;
use crate::key_table::{KEYS_PER_TABLE, key_table};
use crate::keys::{CountKey, OVERFLOW_NAME, SpanCountKey};
use crate::series_collector::CountedSeries;
use crate::weight::WEIGHT_UNITS_PER_SPAN;
use hashbrown::HashMap;
use model::TimeRange;
use spans::{RowLevel, SERVICE_NAME};
use traceql::metrics::{AggregationEvaluator, CountedSpans, MetricsExemplar, PartialAggregate};
use traceql::{Intrinsic, SpanField, TraceqlResult};

/// A function of spans that needs nothing but what counts can have.
pub struct CountedAggregation<'a> {
    evaluator: &'a AggregationEvaluator<'a>,
    reads_service: bool,
    reads_name: bool,
    /// The other attributes that it reads.
    dimensions: Vec<&'a str>,
    /// The group of each key so far, if the function selects it. Most parts have the same keys.
    groups: HashMap<SpanCountKey, Option<u32>>,
}

impl<'a> CountedAggregation<'a> {
    /// Returns `None` if the function needs rows.
    pub fn new(evaluator: &'a AggregationEvaluator<'a>) -> Option<CountedAggregation<'a>> {
        let mut counted = CountedAggregation {
            evaluator,
            reads_service: false,
            reads_name: false,
            dimensions: Vec::new(),
            groups: HashMap::new(),
        };
        for field in evaluator.counted_fields()? {
            match field {
                SpanField::Intrinsic(Intrinsic::Kind | Intrinsic::Status) => {}
                SpanField::Intrinsic(Intrinsic::Name) => counted.reads_name = true,
                SpanField::Attribute { scope: Some(RowLevel::Resource), name } if name == SERVICE_NAME => {
                    counted.reads_service = true;
                }
                SpanField::Attribute { scope: Some(RowLevel::Span | RowLevel::Resource), name } => {
                    counted.dimensions.push(name);
                }
                _ => return None,
            }
        }
        Some(counted)
    }

    /// Whether counts by these dimensions have all that it reads.
    pub fn is_covered_by<S: AsRef<str>>(&self, dimensions: &[S]) -> bool {
        self.dimensions.iter().all(|name| dimensions.iter().any(|dimension| dimension.as_ref() == *name))
    }

    /// Returns the part of a range that counts answer exactly: its whole intervals, if each is in one step.
    pub fn exact_range(&self, starts: TimeRange) -> Option<TimeRange> {
        let first = interval_of(starts.min.saturating_sub(1)) + 1;
        let whole = TimeRange::new(first, starts.max.div_euclid(INTERVAL_NANOS));
        (self.evaluator.steps().is_aligned_to(INTERVAL_NANOS) && !whole.is_empty()).then(|| times_of(whole))
    }

    /// Whether the counts tell the stored spans of a range apart as far as the function does.
    pub fn can_replace_rows(&self, counts: &SpanCounts, starts: TimeRange) -> bool {
        let mut cells =
            counts.stored.spans.iter().flat_map(|series| series.cells.starting_within(intervals_of(starts)));
        let lacks_durations = self.evaluator.measures_quantiles() && cells.any(|cell| !cell.has_durations());
        !lacks_durations && self.tells_apart(&counts.stored, starts)
    }

    /// The same for the spans that sampling has removed.
    pub fn can_add_sampled_out(&self, counts: &SpanCounts, starts: TimeRange) -> bool {
        !counts.has_sampled_out() || self.tells_apart(&counts.sampled_out, starts)
    }

    fn tells_apart(&self, set: &CountSet, starts: TimeRange) -> bool {
        let reads_details = self.reads_name || !self.dimensions.is_empty();
        let is_folded = |key: &SpanCountKey| {
            reads_details && !key.has_details() || self.reads_service && key.service() == OVERFLOW_NAME
        };
        self.is_covered_by(&set.dimensions) && !series_within(set, starts).any(|series| is_folded(&series.key))
    }

    /// Adds the stored spans of an [exact range](Self::exact_range).
    pub fn add_stored(
        &mut self,
        partial: &mut PartialAggregate,
        counts: &SpanCounts,
        starts: TimeRange,
    ) -> TraceqlResult<()> {
        self.add_set(partial, &counts.stored, starts)
    }

    /// Adds the spans that sampling has removed, for any range and step. An interval that these cut is divided evenly.
    pub fn add_sampled_out(
        &mut self,
        partial: &mut PartialAggregate,
        counts: &SpanCounts,
        starts: TimeRange,
    ) -> TraceqlResult<()> {
        self.add_set(partial, &counts.sampled_out, starts)
    }

    fn assign_groups<'k>(&mut self, keys: impl Iterator<Item = &'k SpanCountKey>) -> TraceqlResult<()> {
        let new_keys: Vec<&SpanCountKey> = keys.filter(|key| !self.groups.contains_key(*key)).collect();
        for keys in new_keys.chunks(KEYS_PER_TABLE) {
            let mut groups = vec![None; keys.len()];
            for (row, group) in self.evaluator.counted_groups(&key_table(keys.iter().copied())?)? {
                groups[row as usize] = Some(group);
            }
            self.groups.extend(keys.iter().copied().cloned().zip(groups));
        }
        Ok(())
    }

    fn add_set(&mut self, partial: &mut PartialAggregate, set: &CountSet, starts: TimeRange) -> TraceqlResult<()> {
        self.assign_groups(series_within(set, starts).map(|series| &series.key))?;
        for series in series_within(set, starts) {
            let Some(group) = self.groups[&series.key] else { continue };
            for cell in series.cells.starting_within(intervals_of(starts)) {
                let unit = if cell.is_estimate { WEIGHT_UNITS_PER_SPAN } else { 1.0 };
                let spans = CountedSpans {
                    starts: cell.starts(),
                    count: cell.count as f64 / unit,
                    nanos: cell.nanos as f64,
                    exponents: cell.classes().map(|(class, count)| (class_exponent(class), count as f64 / unit)),
                    add_durations: &|all, share| cell.add_durations(all, share),
                };
                self.evaluator.add_counted(partial, group, spans, starts)?;
            }
            for span in series.exemplars.iter().filter(|span| starts.contains(span.start)) {
                let exemplar = MetricsExemplar { trace_id: span.trace_id, time: span.start, value: span.nanos as f64 };
                self.evaluator.add_counted_exemplar(partial, group, exemplar);
            }
        }
        Ok(())
    }
}

fn series_within(set: &CountSet, starts: TimeRange) -> impl Iterator<Item = &CountedSeries<SpanCountKey>> {
    set.spans.iter().filter(move |series| series.cells.starting_within(intervals_of(starts)).next().is_some())
}
