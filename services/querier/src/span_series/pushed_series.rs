//! Span metrics that a collector pushes. They replace the computed ones of their service while they have samples,
//! because the same spans would count twice.

use crate::error::QueryError;
use crate::read_control::read_budget::MemoryCharge;
use eval::source::SeriesIter;
use model::labels::METRIC_NAME;
use model::{Labels, MatchOp, Matcher, Reason, TimeRange};
use span_metrics::CounterFamily;
use std::collections::{HashMap, HashSet};

/// A pushed series replaces the computed ones that have these labels in common with it.
const SUBJECT_LABELS: [&str; 4] = [METRIC_NAME, "service", "client", "server"];
/// How far around its time a sample replaces others. With PromQL's default lookback, no step sees both.
const MARGIN_MILLIS: i64 = 300_000;

pub struct PushedSpanMetrics {
    /// Ascending ranges of milliseconds, by [`SUBJECT_LABELS`].
    covered: HashMap<Labels, Vec<TimeRange>>,
    /// Without `le`.
    families: HashSet<Labels>,
    charge: MemoryCharge,
}

impl PushedSpanMetrics {
    /// Reads what can replace the computed series of a selector, which has the metrics `names`.
    pub fn read(
        read_stored: impl FnOnce(&[Matcher], TimeRange) -> Result<SeriesIter<'static>, QueryError>,
        names: &[&str],
        matchers: &[Matcher],
        range: TimeRange,
        charge: MemoryCharge,
    ) -> Result<PushedSpanMetrics, QueryError> {
        let mut matchers = matchers.to_vec();
        matchers.retain(|matcher| SUBJECT_LABELS.contains(&&*matcher.name));
        let names = Matcher::new(METRIC_NAME, MatchOp::Regex, names.join("|"));
        matchers.push(names.map_err(|error| QueryError::new(Reason::Internal, error.to_string()))?);

        let mut pushed = PushedSpanMetrics { covered: HashMap::new(), families: HashSet::new(), charge };
        for series in read_stored(&matchers, with_margin(range))? {
            let series = series?;
            pushed.add(&series.labels(), &series.times)?;
        }
        Ok(pushed)
    }

    fn add(&mut self, labels: &Labels, times: &[i64]) -> Result<(), QueryError> {
        self.families.insert(labels.without(|name| name == "le"));

        let covered = self.covered.entry(subject_of(labels)).or_default();
        let known = covered.len();
        let stretches = times.chunk_by(|a, b| b.saturating_sub(*a) <= 2 * MARGIN_MILLIS);
        covered.extend(stretches.map(|times| with_margin(TimeRange::new(times[0], times[times.len() - 1]))));
        self.charge.add(2 * labels.packed().len() + size_of_val(&covered[known..]))?;

        covered.sort_by_key(|range| range.min);
        covered.dedup_by(|next, kept| {
            let overlaps = kept.overlaps(*next);
            *kept = if overlaps { kept.union(*next) } else { *kept };
            overlaps
        });
        Ok(())
    }

    pub fn hide_replaced(&self, family: &mut CounterFamily) {
        if self.families.is_empty() {
            return;
        }
        let labels = family.named_labels().build();
        // A selection has each label set once.
        if self.families.contains(&labels) {
            family.hide(&[TimeRange::ALL]);
        } else if let Some(gaps) = self.covered.get(&subject_of(&labels)) {
            family.hide(gaps);
        }
    }
}

fn subject_of(labels: &Labels) -> Labels {
    labels.keep(|name| SUBJECT_LABELS.contains(&name))
}

fn with_margin(range: TimeRange) -> TimeRange {
    TimeRange::new(range.min.saturating_sub(MARGIN_MILLIS), range.max.saturating_add(MARGIN_MILLIS))
}
