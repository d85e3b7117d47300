//! Checks a remote write: labels, histograms and times. It removes invalid samples and series, and applies the tenant's
//! relabeling rules (`limits.relabel`). It labels series that would pass for a ruler's verdicts. The rest of the body is
//! copied unchanged.

use crate::checked_push::{CheckContext, CheckedPush, RefusalSummary, SeriesRows, WrittenCounts};
use crate::counters::add_to_counter;
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::known_series::CheckScope;
use crate::label_limits::{LabelProblem, check_series, format_series, read_sorted_labels};
use crate::shorter_retentions::SelectedRules;
use crate::translate::translation_error;
use bytes::Bytes;
use encoding::error::DecodeError;
use metrics::PUSHED_LABEL;
use model::health_series::HEALTH_METRICS;
use model::labels::METRIC_NAME;
use model::{Labels, TimeRange};
use std::collections::BTreeMap;
use tenancy::{LabelPair, RelabelOutcome};
use wire::prometheus::{
    RemoteWriteVersion, RemovalKind, SampleRemoval, TimeSeries, metadata, remove_samples, replace_labels, series,
};

/// Series with more labels are refused before relabeling rules run.
const MAX_RELABELED_LABELS: usize = 1000;

struct SeriesChecker<'r, 'a> {
    context: &'r CheckContext<'r>,
    scope: CheckScope,
    version: RemoteWriteVersion,
    pairs: Vec<(&'a str, &'a str)>,
    removals: Vec<SampleRemoval>,
    /// New labels of relabeled series, by the series' index in the body.
    new_labels: BTreeMap<u32, Vec<LabelPair<'a>>>,
    /// The bytes of `new_labels`.
    new_label_bytes: usize,
    refused: RefusalSummary,
    series: Vec<SeriesRows>,
    written: WrittenCounts,
}

/// The result of checking a series.
enum SeriesVerdict {
    Accepted,
    Refused(DiscardReason, String),
    /// Dropped by a relabeling rule.
    Dropped,
}

/// Checks an uncompressed body. `payload` is the body as received.
pub fn check(
    body: Vec<u8>,
    payload: Option<Bytes>,
    version: RemoteWriteVersion,
    context: &CheckContext<'_>,
) -> Result<CheckedPush, PushError> {
    let limits = context.admitted.limits();
    let mut walk = SeriesChecker {
        context,
        scope: CheckScope::new(context.admitted.tenant(), limits),
        version,
        pairs: Vec::new(),
        removals: Vec::new(),
        new_labels: BTreeMap::new(),
        new_label_bytes: 0,
        refused: RefusalSummary::default(),
        series: Vec::new(),
        written: WrittenCounts::default(),
    };
    walk.check_all(series(&body, version)).map_err(|error| translation_error(error, context.admitted))?;
    let families = metadata(&body, version).try_fold(0u64, |count, item| item.map(|_| count + 1));
    let families = families.map_err(PushError::Body)?;
    let SeriesChecker { removals, new_labels, refused, mut series, mut written, .. } = walk;
    let rows = written.samples + written.histograms;
    // Report rows dropped by rules as written: for a sender of remote write 2.0 they are not an error.
    written.samples += refused.dropped_by_rules;
    let limit = limits.max_push_inflated.as_usize();
    let relabeled = match new_labels.is_empty() {
        true => None,
        false => Some(
            replace_labels(&body, version, &new_labels, limit)
                .map_err(|error| translation_error(error, context.admitted))?,
        ),
    };
    drop(new_labels);
    let is_changed = relabeled.is_some();
    let mut body = relabeled.unwrap_or(body);
    let mut payload = payload.filter(|_| !is_changed);
    if !removals.is_empty() {
        (body, payload) = (remove_samples(&body, version, &removals), None);
    }
    if is_changed {
        for (rows, series) in series.iter_mut().zip(wire::prometheus::series(&body, version)) {
            rows.key = series.map_err(PushError::Body)?.key();
        }
    }
    Ok(CheckedPush {
        format: version.format(),
        body,
        payload,
        times: series.iter().fold(TimeRange::EMPTY, |times, series| times.union(series.times)),
        rows: u32::try_from(rows).unwrap_or(u32::MAX),
        streams: Vec::new(),
        series,
        written,
        is_empty: rows + written.exemplars + families == 0,
        refused,
    })
}

/// The number of series that are looked up together, so that their cache misses overlap.
const LOOKUPS_PER_BATCH: usize = 16;

impl<'r, 'a> SeriesChecker<'r, 'a> {
    fn check_all(
        &mut self,
        mut all: impl Iterator<Item = Result<TimeSeries<'a>, DecodeError>>,
    ) -> Result<(), DecodeError> {
        let mut at = 0;
        let mut ahead = Vec::with_capacity(LOOKUPS_PER_BATCH);
        let limit = self.context.admitted.limits().max_push_inflated.as_usize();
        let mut label_bytes = 0;
        loop {
            for series in all.by_ref().take(LOOKUPS_PER_BATCH) {
                ahead.push(series?);
            }
            if ahead.is_empty() {
                return Ok(());
            }
            // Shards spell out the labels of new series, and serve no other tenant meanwhile.
            label_bytes += ahead.iter().map(TimeSeries::label_bytes).sum::<usize>();
            if label_bytes > limit {
                return Err(DecodeError::TooLarge { len: label_bytes, limit });
            }
            let mut known = [false; LOOKUPS_PER_BATCH];
            for (known, series) in known.iter_mut().zip(&ahead) {
                *known = self.context.known_series.contains(self.scope, series.key());
            }
            for (series, known) in ahead.drain(..).zip(known) {
                self.check_series(at, &series, known)?;
                at += 1;
            }
        }
    }

    fn check_series(&mut self, at: u32, series: &TimeSeries<'a>, known: bool) -> Result<(), DecodeError> {
        let found = match self.find_problem(series)? {
            None if !known => self.check_labels(at, series)?,
            None => SeriesVerdict::Accepted,
            Some((discard, text)) => SeriesVerdict::Refused(discard, text),
        };
        if let SeriesVerdict::Dropped = found {
            self.removals.push(SampleRemoval { series: at, kind: RemovalKind::Series, sample: 0 });
            self.refused.dropped_by_rules += (series.samples().count() + series.histograms().count()) as u64;
            return Ok(());
        }
        if let SeriesVerdict::Refused(discard, text) = found {
            self.removals.push(SampleRemoval { series: at, kind: RemovalKind::Series, sample: 0 });
            let rows = series.samples().count() + series.histograms().count();
            self.refused.add(discard, rows as u64, || text);
            return Ok(());
        }
        let mut rows = SeriesRows { key: series.key(), rows: 0, times: TimeRange::EMPTY };
        let selected = SelectedRules::new();
        let removal = |kind, place: usize| SampleRemoval { series: at, kind, sample: place as u32 };
        for (place, sample) in series.samples().enumerate() {
            let sample = sample?;
            if self.check_time(series, &selected, sample.time, removal(RemovalKind::Float, place)) {
                rows.times.include(sample.time);
                self.written.samples += 1;
                rows.rows += 1;
            }
        }
        for (place, sample) in series.histograms().enumerate() {
            match sample {
                Ok(sample) => {
                    if self.check_time(series, &selected, sample.time, removal(RemovalKind::Histogram, place)) {
                        rows.times.include(sample.time);
                        self.written.histograms += 1;
                        rows.rows += 1;
                    }
                }
                Err(DecodeError::Histogram { why }) => {
                    let text = format!("a histogram of series {} is not valid: {why}", format_series_name(series));
                    self.removals.push(removal(RemovalKind::Histogram, place));
                    self.refused.add(DiscardReason::InvalidHistogram, 1, || text);
                }
                Err(error) => return Err(error),
            }
        }
        self.written.exemplars += series.exemplars().count() as u64;
        self.series.push(rows);
        Ok(())
    }

    /// Finds problems of a series other than its labels.
    fn find_problem(&self, series: &TimeSeries<'a>) -> Result<LabelProblem, DecodeError> {
        for (part, found) in [
            ("an exemplar", series.exemplars().try_for_each(|exemplar| exemplar.map(drop))),
            ("the help or unit", series.try_metadata().map(drop)),
        ] {
            match found {
                Ok(()) => {}
                Err(DecodeError::Utf8) => {
                    let text = format!("{part} of series {} is not valid UTF-8", format_series_name(series));
                    return Ok(Some((DiscardReason::InvalidLabels, text)));
                }
                Err(error) => return Err(error),
            }
        }
        if self.version == RemoteWriteVersion::V2 && series.has_histograms() && series.samples().next().is_some() {
            let name = format_series_name(series);
            let text = format!("series {name} has both samples and histograms, which remote write 2.0 does not allow");
            return Ok(Some((DiscardReason::MixedSamples, text)));
        }
        Ok(None)
    }

    /// Checks the labels of a series that is not in the cache, and caches the result. Relabeled series are not cached,
    /// because their labels must be rewritten in every push.
    fn check_labels(&mut self, at: u32, series: &TimeSeries<'a>) -> Result<SeriesVerdict, DecodeError> {
        let limits = self.context.admitted.limits();
        let has_rules = !limits.relabel.is_empty();
        if has_rules && self.context.known_series.contains(self.scope.for_dropped(), series.key()) {
            return Ok(SeriesVerdict::Dropped);
        }
        add_to_counter(&self.context.counters.labels_checked, 1);
        if let Some((discard, text)) = read_sorted_labels(series.labels(), &mut self.pairs)? {
            return Ok(SeriesVerdict::Refused(discard, text));
        }
        if has_rules && self.pairs.len() > MAX_RELABELED_LABELS {
            let name = format_series(&self.pairs);
            let count = self.pairs.len();
            let text = format!(
                "series {name} has {count} labels, the limit for relabeling is {MAX_RELABELED_LABELS} (limits.relabel)"
            );
            return Ok(SeriesVerdict::Refused(DiscardReason::TooManyLabels, text));
        }
        let complaint = match if has_rules { limits.relabel.apply(&self.pairs) } else { RelabelOutcome::Unchanged } {
            RelabelOutcome::Dropped => {
                self.context.known_series.insert(self.scope.for_dropped(), series.key());
                return Ok(SeriesVerdict::Dropped);
            }
            RelabelOutcome::Unchanged => {
                let complaint = check_series(&self.pairs, limits);
                if complaint.is_none() {
                    // Verdicts are not cached either: a client could send the same bytes.
                    if !looks_like_verdict(&self.pairs) {
                        self.context.known_series.insert(self.scope, series.key());
                    } else if !self.context.has_verdicts {
                        let labels = self.pairs.iter().map(|&(name, value)| (name.into(), value.into())).collect();
                        self.set_labels(at, mark_as_pushed(labels))?;
                    }
                }
                complaint
            }
            RelabelOutcome::Changed(labels) => {
                let pairs: Vec<(&str, &str)> = labels.iter().map(|(n, v)| (n.as_ref(), v.as_ref())).collect();
                let complaint = check_series(&pairs, limits);
                if complaint.is_none() {
                    let needs_mark = !self.context.has_verdicts && looks_like_verdict(&pairs);
                    self.set_labels(at, if needs_mark { mark_as_pushed(labels) } else { labels })?;
                }
                complaint
            }
        };
        Ok(complaint.map_or(SeriesVerdict::Accepted, |(discard, text)| SeriesVerdict::Refused(discard, text)))
    }

    /// Stores the new labels of a series, for rewriting the body after all checks.
    fn set_labels(&mut self, at: u32, labels: Vec<LabelPair<'a>>) -> Result<(), DecodeError> {
        self.new_label_bytes += labels.iter().map(|(name, value)| name.len() + value.len() + 4).sum::<usize>();
        self.new_labels.insert(at, labels);
        let limit = self.context.admitted.limits().max_push_inflated.as_usize();
        match self.new_label_bytes > limit {
            true => Err(DecodeError::TooLarge { len: self.new_label_bytes, limit }),
            false => Ok(()),
        }
    }

    /// Returns whether a sample's time is accepted. Otherwise refuses the sample with `removal`.
    #[inline]
    fn check_time(
        &mut self,
        series: &TimeSeries<'a>,
        selected: &SelectedRules<'r>,
        time: i64,
        removal: SampleRemoval,
    ) -> bool {
        let CheckContext { times, shorter, admitted, .. } = self.context;
        if !times.is_allowed(time) {
            let explain = || times.explain_refusal(time, admitted.limits());
            self.refuse_time(series, removal, times.discard_reason(time), explain);
            return false;
        }
        let labels = || self.stored_labels(removal.series, series);
        let Some(rule) = shorter.find_expired(selected, labels, time, "") else { return true };
        self.refuse_time(series, removal, DiscardReason::BeyondRetention, || rule.explain_refusal(time, "ms"));
        false
    }

    #[cold]
    fn refuse_time(
        &mut self,
        series: &TimeSeries<'_>,
        removal: SampleRemoval,
        discard: DiscardReason,
        explain: impl FnOnce() -> String,
    ) {
        self.removals.push(removal);
        self.refused.add(discard, 1, || format!("a sample of series {} at {}", format_series_name(series), explain()));
    }

    /// The labels of the series at index `at`, after relabeling.
    fn stored_labels(&self, at: u32, series: &TimeSeries<'_>) -> Labels {
        match self.new_labels.get(&at) {
            Some(labels) => Labels::from_pairs(labels.iter().map(|(name, value)| (name.as_ref(), value.as_ref()))),
            None => Labels::from_pairs(series.labels().map_while(Result::ok)),
        }
    }
}

fn looks_like_verdict(pairs: &[(&str, &str)]) -> bool {
    pairs.iter().any(|(name, value)| *name == METRIC_NAME && HEALTH_METRICS.contains(value))
        && !pairs.iter().any(|(name, value)| *name == PUSHED_LABEL && !value.is_empty())
}

/// This follows relabeling, which could remove the label, and the limits, which are for the labels of the sender.
fn mark_as_pushed(mut labels: Vec<LabelPair<'_>>) -> Vec<LabelPair<'_>> {
    labels.retain(|(name, _)| name != PUSHED_LABEL);
    labels.push((PUSHED_LABEL.into(), "true".into()));
    labels.sort_unstable();
    labels
}

fn format_series_name(series: &TimeSeries<'_>) -> String {
    format_series(&series.labels().map_while(Result::ok).collect::<Vec<_>>())
}
