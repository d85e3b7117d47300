//! Folds the summaries of a long range into one that has only the detail of a report's steps.
//!
//! A tally on these steps stays the same. The result is too coarse to judge health by it.

use super::LogSummary;
use super::fold::{SummaryDetail, SummaryFold};
use super::stream_totals::find_role;
use crate::steps::{COARSE_RESOLUTION_SECONDS, CountSteps};
use model::Matcher;

/// It divides all longer steps. The lines of a day can exceed the 32 bits of a count.
const MAX_STEP_SECONDS: i64 = 3600;

pub struct StepFold<'m> {
    steps: CountSteps,
    matchers: &'m [Matcher],
    fold: SummaryFold,
}

impl<'m> StepFold<'m> {
    /// The steps must be whole minutes. The result has the lines of the matching streams.
    pub fn new(steps: CountSteps, matchers: &'m [Matcher]) -> StepFold<'m> {
        StepFold { steps, matchers, fold: SummaryFold::new(SummaryDetail::Full) }
    }

    pub fn memory_bytes(&self) -> usize {
        self.fold.memory_bytes()
    }

    /// Adds a summary that was folded in full detail, and whose lines are all within the steps.
    pub fn add(&mut self, mut summary: LogSummary) {
        for stream in &mut summary.streams {
            if !Matcher::all_match(self.matchers, &stream.labels) {
                stream.series.clear();
                stream.durations.clear();
            }
        }

        // If all summaries count by the second, the steps of the report begin at other times.
        if summary.resolution_seconds == COARSE_RESOLUTION_SECONDS {
            round_times(&mut summary, self.steps);
        }
        self.fold.add(&summary);
    }

    pub fn finish(self) -> LogSummary {
        self.fold.finish()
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
    for stream in &mut summary.streams {
        let first_time = stream.durations.first().map_or(0, |first| first.time);
        stream.durations.iter_mut().for_each(|durations| durations.time = first_time);
    }
    // The errors of one failure are paired by their minutes.
    let keeps_minutes = Vec::from_iter(summary.patterns.iter().map(|one| one.is_error() || find_role(one).is_some()));
    for series in summary.streams.iter_mut().flat_map(|stream| &mut stream.series) {
        // The fold moves them to the first line of the series.
        series.durations.iter_mut().for_each(|durations| durations.time = 0);
        if !keeps_minutes[series.pattern as usize] {
            round(&mut series.counts);
        }
    }
}
