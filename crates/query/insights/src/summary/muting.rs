//! Turns the lines of some errors into untitled warnings, which are counted but never shown.

use super::folded_stream::SeriesOrigin;
use super::{CountSeries, LogSummary};
use crate::health::is_refusal;
use crate::steps::to_seconds;
use line_reading::{LinePattern, LineSeverity, MaskedValues};
use model::{Labels, TimeRange};

const SECOND_NS: i64 = 1_000_000_000;

impl LogSummary {
    /// `muted_until` takes a stream, a pattern and its values, and returns the last Unix second whose lines are muted.
    /// Returns `None` if no line is. `on_muted` gets the times and counts of the muted lines.
    pub(crate) fn mute_errors(
        &self,
        muted_until: impl Fn(&Labels, &LinePattern, &MaskedValues) -> Option<i64>,
        mut on_muted: impl FnMut(&Labels, &LinePattern, &[(u32, u32)]),
    ) -> Option<LogSummary> {
        let can_be_marked =
            Vec::from_iter(self.patterns.iter().map(|pattern| pattern.is_error() || is_refusal(pattern)));
        let mut muted = Vec::new();
        for (number, stream) in self.streams.iter().enumerate() {
            for (position, series) in stream.series.iter().enumerate() {
                let pattern = &self.patterns[series.pattern as usize];
                if can_be_marked[series.pattern as usize]
                    && let Some(until) = muted_until(&stream.labels, pattern, &series.values)
                    && until >= to_seconds(series.times.min)
                {
                    muted.push((number, position, until));
                }
            }
        }
        if muted.is_empty() {
            return None;
        }

        let mut streams = self.streams.clone();
        let mut folded = self.folded.clone();
        for (number, position, until) in muted {
            let all_series = &mut streams[number].series;
            let later = split_after(&mut all_series[position], until);
            let CountSeries { pattern, counts, .. } = &all_series[position];
            on_muted(&self.streams[number].labels, &self.patterns[*pattern as usize], counts);

            all_series[position].pattern = self.patterns.len() as u32;
            all_series[position].values = MaskedValues::default();
            if let Some(stream) = folded.get_mut(number) {
                stream.series[position] = origin_of(&all_series[position], number);
                stream.series.extend(later.iter().map(|series| origin_of(series, number)));
            }
            all_series.extend(later);
        }

        let mut patterns = self.patterns.clone();
        patterns.push(LinePattern { severity: LineSeverity::Warning, ..LinePattern::default() });
        Some(LogSummary::new(self.resolution_seconds, patterns, streams).with_folded(folded))
    }
}

/// Removes and returns the lines that are known to be later than the second `until`.
fn split_after(series: &mut CountSeries, until: i64) -> Option<CountSeries> {
    if to_seconds(series.times.max) <= until {
        return None;
    }
    let mut counts: Vec<_> = series.counts.extract_if(.., |(time, _)| i64::from(*time) > until).collect();
    if counts.is_empty() {
        // The last line shares its count with earlier ones.
        let (time, count) = series.counts.iter_mut().max()?;
        *count = count.saturating_sub(1);
        counts.push((*time, 1));
    }

    let first = i64::from(counts.iter().min()?.0).max(until + 1);
    let times = TimeRange::new(first * SECOND_NS, series.times.max);
    series.times.max = (until + 1) * SECOND_NS - 1;
    Some(CountSeries { times, counts, durations: Vec::new(), values: series.values.clone(), ..*series })
}

fn origin_of(series: &CountSeries, stream: usize) -> SeriesOrigin {
    let squares = series.counts.iter().map(|(_, count)| u64::from(*count).pow(2));
    SeriesOrigin { first_stream: stream, squares: squares.collect() }
}
