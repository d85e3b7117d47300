//! Errors that a tenant has marked as resolved or ignored. Their lines are muted in the summaries, before anything is
//! judged or listed.

mod former_names;
mod muted_failures;

pub use muted_failures::MutedFailures;

use crate::application::{BACKEND_LABEL, application_of};
use crate::health::name_site;
use crate::row_values::find_combination;
use crate::summary::LogSummary;
use crate::variants::{is_variant_of, move_values};
use former_names::{had_title, names_frame};
use hashbrown::HashMap;
use line_reading::{LinePattern, MaskedValues, PatternKind, split_frame};
use model::Labels;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A range counts as the present if it ended this long before a mark: pages stay open, and clocks differ.
const PRESENT_SECONDS: i64 = 300;

/// Times are Unix seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ErrorMark {
    pub application: String,
    /// As a report has it. Without a frame, the mark is about all frames.
    pub title: String,
    /// For each wildcard of the title, the values that the mark is about. An empty or missing list stands for any value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Vec<String>>,
    /// If it is not about all combinations of these values: for each one that it is about, the positions of its values
    /// in those lists that have several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub combinations: Vec<Vec<usize>>,
    pub time: i64,
    /// Later lines count again. It is `time` for a resolved error, and `None` for one that is ignored for good.
    pub until: Option<i64>,
    /// Whether its title follows today's rules. The marks of 0.4.0 also cover the errors that have been renamed since.
    #[serde(default)]
    pub is_exact: bool,
}

impl ErrorMark {
    /// Lines whose values are unknown may have others than the mark names, so they are not covered.
    pub(crate) fn covers(&self, pattern: &LinePattern, values: &MaskedValues) -> bool {
        if !self.covers_title(pattern) {
            return false;
        }
        if self.values.is_empty() {
            return true;
        }
        self.covers_values(&move_values(&values.0, pattern, split_frame(&self.title).0))
    }

    fn covers_values(&self, values: &MaskedValues) -> bool {
        let Some(positions) = find_combination(&self.values, values) else { return false };
        self.combinations.is_empty() || self.combinations.contains(&positions)
    }

    /// Lines whose frame is unknown may be those of the marked error, so they are covered too.
    fn covers_title(&self, pattern: &LinePattern) -> bool {
        let (title, frame) = split_frame(&self.title);
        let has_title = is_variant_of(&pattern.title, title) || (!self.is_exact && had_title(pattern, title));
        // Nobody has seen the errors that have lost their titles.
        pattern.kind != PatternKind::Untitled
            && has_title
            && (frame.is_empty() || pattern.frame().is_empty() || names_frame(frame, pattern))
    }

    pub(crate) fn frame(&self) -> &str {
        split_frame(&self.title).1
    }

    /// Whether it is about all lines of another mark of the same title.
    pub fn has_values_of(&self, other: &ErrorMark) -> bool {
        if !self.combinations.is_empty() {
            // Without combinations, a list of several values is unknown, and so not covered.
            let unknown = [Vec::new()];
            let all = if other.combinations.is_empty() { &unknown[..] } else { &other.combinations };
            return all.iter().all(|positions| self.covers_values(&other.select_values(positions)));
        }
        self.values.iter().enumerate().all(|(place, own)| {
            let others = other.values.get(place).map_or(&[][..], Vec::as_slice);
            own.is_empty() || (!others.is_empty() && others.iter().all(|value| own.contains(value)))
        })
    }

    /// Returns the values of one of its combinations.
    fn select_values(&self, positions: &[usize]) -> MaskedValues {
        let mut positions = positions.iter();
        let mut selected = Vec::new();
        for values in &self.values {
            let position = if values.len() > 1 { positions.next().copied() } else { Some(0) };
            selected.push(position.and_then(|at| values.get(at)).map_or("", String::as_str));
        }
        selected.into_iter().collect()
    }

    /// Returns its title, filled in so many ways that each of its values occurs.
    pub fn list_texts(&self) -> Vec<String> {
        let count = self.values.iter().map(Vec::len).max().unwrap_or(0);
        let mut texts = vec![self.title.clone()];
        for number in 0..count {
            let values =
                self.values.iter().map(|values| values.get(number).or(values.last()).map_or("", String::as_str));
            texts.push(values.collect::<MaskedValues>().fill(&self.title));
        }
        texts
    }

    /// Whether its application has lines with all words of its title, including the frame, and with each of its values.
    pub fn has_lines_in(&self, summaries: &[Arc<LogSummary>]) -> bool {
        let places = self.values.iter().enumerate();
        let mut missing = Vec::from_iter(places.flat_map(|(place, all)| all.iter().map(move |value| (place, value))));
        let is_own = |stream: &Labels| application_of(stream).is_some_and(|(_, name)| name == self.application);
        for summary in summaries {
            for series in
                summary.streams.iter().filter(|stream| is_own(&stream.labels)).flat_map(|stream| &stream.series)
            {
                let pattern = &summary.patterns[series.pattern as usize];
                // A former title can have words that the remaining lines lack.
                let has_words = is_variant_of(&pattern.title, split_frame(&self.title).0);
                if !has_words || !self.covers_title(pattern) || (!self.frame().is_empty() && pattern.frame().is_empty())
                {
                    continue;
                }
                let values = move_values(&series.values.0, pattern, split_frame(&self.title).0);
                missing.retain(|(place, value)| values.get(*place) != value.as_str());
                if missing.is_empty() {
                    return true;
                }
            }
        }
        false
    }
}

/// The marks that apply to one request.
pub struct ActiveMarks<'m> {
    by_application: HashMap<&'m str, Vec<&'m ErrorMark>>,
}

impl<'m> ActiveMarks<'m> {
    /// `end` is the Unix second at which the request's range ends. A mark does not change reports about the past.
    pub fn new(marks: &'m [ErrorMark], end: i64) -> ActiveMarks<'m> {
        let mut by_application: HashMap<_, Vec<_>> = HashMap::new();
        for mark in marks.iter().filter(|mark| mark.time <= end.saturating_add(PRESENT_SECONDS)) {
            by_application.entry(mark.application.as_str()).or_default().push(mark);
        }
        ActiveMarks { by_application }
    }

    /// Returns a copy in which the marked lines are no errors, or `None` if the summary has no such lines.
    pub fn apply(&self, summary: &LogSummary, failures: &mut MutedFailures) -> Option<LogSummary> {
        if self.by_application.is_empty() {
            return None;
        }
        let muted_until = |stream: &Labels, pattern: &LinePattern, values: &MaskedValues| {
            let marks = self.by_application.get(application_of(stream)?.1)?;
            let matching = marks.iter().filter(|mark| mark.covers(pattern, values));
            matching.map(|mark| mark.until.unwrap_or(i64::MAX)).max()
        };
        summary.mute_errors(muted_until, |stream, pattern, counts| {
            // A refused request has not failed, so it accounts for no failure in metrics.
            if !pattern.is_error() {
                return;
            }
            let application = application_of(stream).unwrap_or_default().1;
            failures.add(application, pattern, counts);
            // A mark on the failed requests of a proxy also holds for their site.
            let site = name_site(stream.get(BACKEND_LABEL).unwrap_or(&pattern.endpoint));
            if pattern.request().is_some() && !site.is_empty() && site != application {
                failures.add(site, pattern, counts);
            }
        })
    }
}
