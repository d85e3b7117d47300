//! Folds the summaries of a long range into one that has only the detail of a report's steps.
//!
//! A tally on these steps stays the same. So do all verdicts but slowdowns, which get durations without their times.

use super::LogSummary;
use super::fold::{SummaryDetail, SummaryFold};
use super::stream_totals::{LineTotals, find_role};
use crate::application::fold_group_of;
use crate::steps::{COARSE_RESOLUTION_SECONDS, CountSteps};
use hashbrown::HashMap;
use model::{Labels, Matcher};
use std::collections::BTreeMap;

/// It divides all longer steps. The lines of a day can exceed the 32 bits of a count.
const MAX_STEP_SECONDS: i64 = 3600;
/// An estimate for the totals of a minute in a map.
const MINUTE_BYTES: usize = 64;

pub struct StepFold<'m> {
    steps: CountSteps,
    matchers: &'m [Matcher],
    fold: SummaryFold,
    /// What health needs by the minute, by the label that names the application.
    totals: HashMap<Labels, BTreeMap<u32, LineTotals>>,
}

impl<'m> StepFold<'m> {
    /// The steps must be whole minutes. The result has the lines of the matching streams.
    pub fn new(steps: CountSteps, matchers: &'m [Matcher]) -> StepFold<'m> {
        StepFold { steps, matchers, fold: SummaryFold::new(SummaryDetail::Full), totals: HashMap::new() }
    }

    pub fn memory_bytes(&self) -> usize {
        self.fold.memory_bytes() + MINUTE_BYTES * self.totals.values().map(BTreeMap::len).sum::<usize>()
    }

    /// Adds a summary that was folded in full detail, and whose lines are all within the steps.
    pub fn add(&mut self, mut summary: LogSummary) {
        for (stream, totals) in summary.streams.iter_mut().zip(&summary.totals) {
            if !Matcher::all_match(self.matchers, &stream.labels) {
                stream.series.clear();
                continue;
            }
            let minutes = self.totals.entry(fold_group_of(&stream.labels)).or_default();
            for &(time, lines) in &totals.counts {
                minutes.entry(time).or_default().add(lines, 1.0);
            }
        }

        // If all summaries count by the second, the steps of the report begin at other times.
        if summary.resolution_seconds == COARSE_RESOLUTION_SECONDS {
            round_times(&mut summary, self.steps);
        }
        self.fold.add(&summary);
    }

    pub fn finish(mut self) -> LogSummary {
        let mut summary = self.fold.finish();
        let streams = summary.streams.iter().zip(&mut summary.totals);
        // The first stream of an application gets all its totals.
        for (stream, totals) in streams.filter(|(stream, _)| !stream.series.is_empty()) {
            let minutes = self.totals.remove(&fold_group_of(&stream.labels));
            totals.counts = Vec::from_iter(minutes.unwrap_or_default());
            summary.memory_bytes += size_of_val(&*totals.counts);
        }
        summary
    }
}

fn round_times(summary: &mut LogSummary, steps: CountSteps) {
    let step = steps.step.min(MAX_STEP_SECONDS);
    let round = |counts: &mut [(u32, u32)]| {
        for (time, _) in counts {
            *time = time.saturating_sub((i64::from(*time) - steps.start).rem_euclid(step) as u32);
        }
    };

    summary.folded.iter_mut().for_each(|stream| round(&mut stream.lines));
    let roles: Vec<_> = summary.patterns.iter().map(find_role).collect();
    for series in summary.streams.iter_mut().flat_map(|stream| &mut stream.series) {
        // The fold moves them to the first line of the series.
        series.durations.iter_mut().for_each(|durations| durations.time = 0);
        if roles[series.pattern as usize].is_none() {
            round(&mut series.counts);
        }
    }
}
