//! Counts an error once if an application has both logged it and reported it with Sentry's SDK.
//!
//! The two lines share no id, and arrive in either order. So each logged error cancels one reported error of the same
//! application and text, in its own minute or the one before or after.

use super::LogSummary;
use crate::application::{ApplicationKey, application_of, is_of_reports};
use hashbrown::{HashMap, HashSet};
use line_reading::{LinePattern, PatternKind};
use model::{Labels, Matcher};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct ErrorText<'s> {
    application: ApplicationKey<'s>,
    title: &'s str,
    /// A message must not cancel an exception, whose traceback would be lost.
    is_exception: bool,
}

/// The positions of a series among summaries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SeriesPlace {
    summary: usize,
    stream: usize,
    series: usize,
}

struct ErrorSeries<'s> {
    place: SeriesPlace,
    text: ErrorText<'s>,
    frame: &'s str,
    counts: &'s [(u32, u32)],
}

/// The logged errors that have not cancelled a report yet, by text, frame and minute.
type LoggedErrors<'s> = HashMap<(ErrorText<'s>, &'s str, u32), u64>;

/// Replaces the summaries that have reports of logged errors. Only matching streams count, so a request for the reports
/// alone gets them all.
pub fn remove_logged_copies(summaries: &mut [Arc<LogSummary>], matchers: &[Matcher]) {
    let reported = list_errors(summaries, |stream| is_of_reports(stream) && Matcher::all_match(matchers, stream));
    if reported.is_empty() {
        return;
    }
    let logged = list_errors(summaries, |stream| !is_of_reports(stream) && Matcher::all_match(matchers, stream));
    let remainders = cancel_reports(&reported, count_logged(&logged, &reported));

    let remainders = Vec::from_iter(remainders);
    for of_summary in remainders.chunk_by(|a, b| a.0.summary == b.0.summary) {
        let summary = &mut summaries[of_summary[0].0.summary];
        *summary = Arc::new(summary.with_counts(of_summary));
    }
}

fn list_errors(summaries: &[Arc<LogSummary>], is_wanted: impl Fn(&Labels) -> bool) -> Vec<ErrorSeries<'_>> {
    let mut errors = Vec::new();
    for (summary_number, summary) in summaries.iter().enumerate() {
        for (number, stream) in summary.streams.iter().enumerate().filter(|(_, stream)| is_wanted(&stream.labels)) {
            let Some(application) = application_of(&stream.labels) else { continue };
            for (position, series) in stream.series.iter().enumerate() {
                let pattern = &summary.patterns[series.pattern as usize];
                if can_be_reported(pattern) {
                    errors.push(ErrorSeries {
                        place: SeriesPlace { summary: summary_number, stream: number, series: position },
                        text: ErrorText { application, title: &pattern.title, is_exception: pattern.is_exception() },
                        frame: pattern.frame(),
                        counts: &series.counts,
                    });
                }
            }
        }
    }
    errors
}

fn can_be_reported(pattern: &LinePattern) -> bool {
    pattern.is_error() && (pattern.is_exception() || pattern.kind == PatternKind::Message)
}

fn count_logged<'s>(logged: &[ErrorSeries<'s>], reported: &[ErrorSeries<'s>]) -> LoggedErrors<'s> {
    let reported_texts = HashSet::from_iter(reported.iter().map(|series| series.text));
    let mut counts = LoggedErrors::new();
    for series in logged {
        let Some(text) = find_reported_text(series.text, &reported_texts) else { continue };
        for (time, count) in series.counts {
            *counts.entry((text, series.frame, time / 60)).or_default() += u64::from(*count);
        }
    }
    counts
}

fn find_reported_text<'s>(logged: ErrorText<'s>, reported: &HashSet<ErrorText<'s>>) -> Option<ErrorText<'s>> {
    if reported.contains(&logged) {
        return Some(logged);
    }
    if logged.is_exception {
        // The SDK for Node.js removes the path from `ENOENT: no such file or directory, open '/a'`.
        let (title, _) = logged.title.split_once(" '")?;
        return reported.get(&ErrorText { title, ..logged }).copied();
    }

    // A logger puts its level and name before a message, and the SDK does not.
    let endings = logged.title.match_indices([' ', ':', '\t']).map(|(at, _)| &logged.title[at + 1..]);
    endings
        .filter(|title| !title.is_empty())
        .map(|title| ErrorText { title, ..logged })
        .find(|text| reported.contains(text))
}

/// Returns what is left of each count, for the series that lose lines.
fn cancel_reports<'s>(reported: &[ErrorSeries<'s>], mut logged: LoggedErrors<'s>) -> BTreeMap<SeriesPlace, Vec<u32>> {
    // In the order of time, a report never takes the logged line that a later one needs.
    let mut by_time = Vec::new();
    for series in reported {
        by_time.extend(series.counts.iter().enumerate().map(|(position, (time, _))| (time / 60, series, position)));
    }
    by_time.sort_by_key(|(minute, ..)| *minute);

    let mut remainders = BTreeMap::new();
    for (minute, series, position) in by_time {
        let count = series.counts[position].1;
        let copies = take_logged(&mut logged, series, minute, count);
        if copies > 0 {
            let all_counts = || Vec::from_iter(series.counts.iter().map(|(_, count)| *count));
            remainders.entry(series.place).or_insert_with(all_counts)[position] = count - copies;
        }
    }
    remainders
}

/// Returns how many of `wanted` lines were logged.
fn take_logged<'s>(logged: &mut LoggedErrors<'s>, series: &ErrorSeries<'s>, minute: u32, wanted: u32) -> u32 {
    let mut left = u64::from(wanted);
    // A logged exception has no frame if its traceback was not shipped with it.
    for frame in [series.frame, ""] {
        for near in minute.saturating_sub(1)..=minute + 1 {
            if let Some(available) = logged.get_mut(&(series.text, frame, near)) {
                let taken = left.min(*available);
                *available -= taken;
                left -= taken;
            }
        }
    }
    wanted - left as u32
}

impl LogSummary {
    /// Returns a copy with other counts for some series, which are in ascending order. Zeros are removed.
    fn with_counts(&self, changes: &[(SeriesPlace, Vec<u32>)]) -> LogSummary {
        let mut streams = self.streams.clone();
        let mut folded = self.folded.clone();
        // Backwards, so that the removal of a series does not move those that are still to change.
        for (place, counts) in changes.iter().rev() {
            let all_series = &mut streams[place.stream].series;
            let series = &mut all_series[place.series];
            let changed = series.counts.iter().zip(counts).map(|((time, _), count)| (*time, *count));
            series.counts = changed.filter(|(_, count)| *count > 0).collect();

            if let Some(stream) = folded.get_mut(place.stream) {
                let squares = series.counts.iter().map(|(_, count)| u64::from(*count).pow(2));
                stream.series[place.series].squares = squares.collect();
                if series.counts.is_empty() {
                    stream.series.remove(place.series);
                }
            }
            if series.counts.is_empty() {
                all_series.remove(place.series);
            }
        }

        let mut summary = LogSummary::new(self.resolution_seconds, self.patterns.clone(), streams).with_folded(folded);
        // After a fold by steps, only the totals still count by the minute.
        for (number, stream) in self.streams.iter().enumerate() {
            if !is_of_reports(&stream.labels) {
                summary.totals[number].counts.clone_from(&self.totals[number].counts);
            }
        }
        summary
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::SECOND_NS;
    use crate::{SummaryBuilder, SummaryDetail, SummaryFold};
    use eval::source::RowBatch;
    use model::LogPage;

    const IN_CART: &str =
        "Traceback (most recent call last):\n  File \"/app/cart.py\", line 1, in total\nKeyError: 'id'";
    const IN_MAIL: &str =
        "Traceback (most recent call last):\n  File \"/app/mail.py\", line 1, in send\nKeyError: 'id'";

    /// The lines are a second and a text.
    fn summarize(labels: &[(&str, &str)], lines: &[(i64, &str)], resolution: i64) -> LogSummary {
        let mut page = LogPage::new(Labels::from_pairs(labels.iter().copied()));
        for (second, line) in lines {
            page.push((6000 + second) * SECOND_NS, line, Labels::empty());
        }
        let mut builder = SummaryBuilder::default();
        builder.add_rows(RowBatch::Lines(page), resolution).expect("lines need no reading");
        builder.finish()
    }

    fn summarize_both(application: &str, logged: &[(i64, &str)], reported: &[(i64, &str)]) -> Vec<Arc<LogSummary>> {
        let reports = [("service_name", "shop"), ("source", "sentry"), ("level", "error")];
        vec![summarize(&[("service_name", application)], logged, 60).into(), summarize(&reports, reported, 1).into()]
    }

    fn count_errors(mut summaries: Vec<Arc<LogSummary>>, matchers: &[Matcher]) -> u32 {
        remove_logged_copies(&mut summaries, matchers);
        let errors = list_errors(&summaries, |stream| Matcher::all_match(matchers, stream));
        errors.iter().flat_map(|series| series.counts).map(|(_, count)| count).sum()
    }

    #[test]
    fn each_occurrence_counts_once() {
        type Lines<'l> = &'l [(i64, &'l str)];
        let cases: [(&str, Lines<'_>, Lines<'_>, u32); 11] = [
            ("both have all", &[(1, IN_CART), (2, IN_CART)], &[(1, IN_CART), (2, IN_CART)], 2),
            ("the log lacks some", &[(1, IN_CART)], &[(1, IN_CART), (1, IN_CART), (2, IN_CART)], 3),
            ("the SDK drops some", &[(1, IN_CART), (2, IN_CART), (3, IN_CART)], &[(2, IN_CART)], 3),
            ("the minute changes", &[(59, IN_CART), (120, IN_CART)], &[(60, IN_CART), (119, IN_CART)], 2),
            ("they are far apart", &[(1, IN_CART)], &[(300, IN_CART)], 2),
            ("the frames differ", &[(1, IN_CART)], &[(1, IN_MAIL), (1, IN_MAIL), (2, IN_CART)], 3),
            ("the log has no frames", &[(1, "KeyError: 'id'")], &[(1, IN_CART)], 1),
            ("the SDK omits a path", &[(1, "Error: ENOENT, open '/a'")], &[(1, "Error: ENOENT, open")], 1),
            ("the logger adds a header", &[(1, "ERROR:shop:order 7 is lost")], &[(1, "order 7 is lost")], 1),
            ("the log has no level", &[(1, "the cart is full")], &[(1, "the cart is full")], 1),
            ("a message quotes an exception", &[(1, "ERROR gave up: KeyError: 'id'")], &[(1, IN_CART)], 2),
        ];
        for (name, logged, reported, want) in cases {
            let summaries = summarize_both("shop", logged, reported);
            let mut fold = SummaryFold::new(SummaryDetail::Full);
            for summary in &summaries {
                fold.add(summary);
            }
            assert_eq!(count_errors(summaries, &[]), want, "{name}");
            assert_eq!(count_errors(vec![fold.finish().into()], &[]), want, "{name}, folded");
        }
    }

    #[test]
    fn only_selected_lines_of_the_same_application_cancel_a_report() {
        let lines = [(1, IN_CART)];
        assert_eq!(count_errors(summarize_both("blog", &lines, &lines), &[]), 2);
        assert_eq!(count_errors(summarize_both("shop", &lines, &lines), &[Matcher::equal("source", "sentry")]), 1);
    }
}
