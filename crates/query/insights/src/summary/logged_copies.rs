//! Counts an error once if an application has both logged it and reported it with Sentry's SDK.
//!
//! The two lines share no id, and arrive in either order. So each logged error is paired with one reported error of the
//! same application, in its own minute or the one before or after. `copy_rules` says which are the same.

mod copy_rules;

use super::LogSummary;
use super::stream_totals::LineTotals;
use crate::application::{ApplicationKey, application_of, is_of_reports};
use copy_rules::{CopyKey, CopyRule};
use hashbrown::{HashMap, HashSet};
use line_reading::{LinePattern, PatternKind};
use model::{Labels, Matcher};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The positions of a series among summaries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SeriesPlace {
    summary: usize,
    stream: usize,
    series: usize,
}

struct ErrorSeries<'s> {
    place: SeriesPlace,
    application: ApplicationKey<'s>,
    pattern: &'s LinePattern,
    values: &'s str,
    counts: &'s [(u32, u32)],
    /// The lines of each count that have no copy yet.
    unpaired: Vec<u32>,
}

/// The logged errors, or the reported ones.
struct ErrorSide<'s> {
    series: Vec<ErrorSeries<'s>>,
    /// The errors of which a line has a copy.
    paired: HashSet<(ApplicationKey<'s>, &'s LinePattern)>,
}

/// The number of a series in its side, and the position of one of its counts.
type CountPlace = (usize, usize);
/// What is left of each count, for the series that lose lines.
type Remainders = BTreeMap<SeriesPlace, Vec<u32>>;

/// Replaces the summaries that have copies. Only matching streams count, so a request for the reports alone gets them
/// all.
pub fn remove_logged_copies(summaries: &mut [Arc<LogSummary>], matchers: &[Matcher]) {
    let reported = list_errors(summaries, |stream| is_of_reports(stream) && Matcher::all_match(matchers, stream));
    if reported.is_empty() {
        return;
    }
    let reporting: HashSet<ApplicationKey<'_>> = reported.iter().map(|series| series.application).collect();
    let logged = list_errors(summaries, |stream| {
        let is_reporting = application_of(stream).is_some_and(|application| reporting.contains(&application));
        is_reporting && !is_of_reports(stream) && Matcher::all_match(matchers, stream)
    });
    drop(reporting);

    let remainders = Vec::from_iter(find_remainders(reported, logged));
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
                        application,
                        pattern,
                        values: &series.values.0,
                        counts: &series.counts,
                        unpaired: series.counts.iter().map(|(_, count)| *count).collect(),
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

fn find_remainders<'s>(reported: Vec<ErrorSeries<'s>>, logged: Vec<ErrorSeries<'s>>) -> Remainders {
    let mut reported = ErrorSide { series: reported, paired: HashSet::new() };
    let mut logged = ErrorSide { series: logged, paired: HashSet::new() };
    let mut remainders = Remainders::new();
    for rule in CopyRule::ALL {
        pair_errors(rule, &mut reported, &mut logged, &mut remainders);
        reported.note_paired();
        logged.note_paired();
    }
    remainders
}

fn pair_errors<'s>(
    rule: CopyRule,
    reported: &mut ErrorSide<'s>,
    logged: &mut ErrorSide<'s>,
    remainders: &mut Remainders,
) {
    let mut keys = vec![Vec::new(); reported.series.len()];
    let mut wanted = HashSet::new();
    let mut by_time = Vec::new();
    for (number, series) in reported.open_series(rule) {
        keys[number] = rule.keys_of_reported(series.pattern, series.values);
        wanted.extend(keys[number].iter().map(|key| (series.application, *key)));
        if !keys[number].is_empty() {
            by_time.extend(series.open_minutes().map(|(position, minute)| (minute, (number, position))));
        }
    }
    if wanted.is_empty() {
        return;
    }
    let mut candidates = logged.index_counts(rule, &wanted);

    // In the order of time, a report never takes the logged line that a later one needs.
    by_time.sort_unstable();
    for (minute, (number, position)) in by_time {
        let report = &mut reported.series[number];
        for key in &keys[number] {
            for near in minute.saturating_sub(1)..=minute + 1 {
                let Some(places) = candidates.get_mut(&(report.application, *key, near)) else { continue };
                pair_count(rule, report, position, places, &mut logged.series, remainders);
            }
        }
    }
}

/// Pairs one count of a report with the logged counts at `places`, and removes those that are used up.
fn pair_count(
    rule: CopyRule,
    report: &mut ErrorSeries<'_>,
    position: usize,
    places: &mut Vec<CountPlace>,
    logged: &mut [ErrorSeries<'_>],
    remainders: &mut Remainders,
) {
    while report.unpaired[position] > 0
        && let Some(at) = places.iter().rposition(|(number, _)| report.may_be_copy_of(&logged[*number], rule))
    {
        let (number, logged_position) = places[at];
        let copy = &mut logged[number];
        let lines = report.unpaired[position].min(copy.unpaired[logged_position]);
        report.unpaired[position] -= lines;
        copy.unpaired[logged_position] -= lines;
        if copy.unpaired[logged_position] == 0 {
            places.remove(at);
        }

        // The logged line stays, because the lines around it explain it. But a message must not replace a traceback.
        if report.pattern.is_exception() && !copy.pattern.is_exception() {
            copy.remove_lines(logged_position, lines, remainders);
        } else {
            report.remove_lines(position, lines, remainders);
        }
    }
}

impl<'s> ErrorSide<'s> {
    /// The series that a rule may still pair, with their numbers.
    fn open_series(&self, rule: CopyRule) -> impl Iterator<Item = (usize, &ErrorSeries<'s>)> {
        self.series.iter().enumerate().filter(move |(_, series)| {
            let is_taken = rule.allows_other_text() && self.paired.contains(&(series.application, series.pattern));
            !is_taken && series.open_minutes().next().is_some()
        })
    }

    /// Lists each count of a logged error under its minute and the best of its keys that a report has.
    fn index_counts(
        &self,
        rule: CopyRule,
        wanted: &HashSet<(ApplicationKey<'s>, CopyKey<'s>)>,
    ) -> HashMap<(ApplicationKey<'s>, CopyKey<'s>, u32), Vec<CountPlace>> {
        let mut index: HashMap<_, Vec<CountPlace>> = HashMap::new();
        for (number, series) in self.open_series(rule) {
            let mut keys = rule.keys_of_logged(series.pattern, series.values).into_iter();
            let Some(key) = keys.find(|key| wanted.contains(&(series.application, *key))) else { continue };
            for (position, minute) in series.open_minutes() {
                index.entry((series.application, key, minute)).or_default().push((number, position));
            }
        }
        index
    }

    fn note_paired(&mut self) {
        for series in &self.series {
            if series.counts.iter().zip(&series.unpaired).any(|((_, count), unpaired)| unpaired < count) {
                self.paired.insert((series.application, series.pattern));
            }
        }
    }
}

impl ErrorSeries<'_> {
    /// Errors with one title are different if they have known values that differ.
    fn may_be_copy_of(&self, logged: &ErrorSeries<'_>, rule: CopyRule) -> bool {
        if self.pattern.title != logged.pattern.title {
            return rule.may_pair(self.pattern, logged.pattern);
        }
        self.values.lines().zip(logged.values.lines()).all(|(a, b)| a == b || a.is_empty() || b.is_empty())
    }

    /// The position and the minute of each count that has lines without a copy.
    fn open_minutes(&self) -> impl Iterator<Item = (usize, u32)> {
        let minutes = self.counts.iter().map(|(time, _)| time / 60).enumerate();
        minutes.filter(|(position, _)| self.unpaired[*position] > 0)
    }

    fn remove_lines(&self, position: usize, lines: u32, remainders: &mut Remainders) {
        let all_counts = || Vec::from_iter(self.counts.iter().map(|(_, count)| *count));
        remainders.entry(self.place).or_insert_with(all_counts)[position] -= lines;
    }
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
        for (place, counts) in changes.iter().filter(|(place, _)| !is_of_reports(&self.streams[place.stream].labels)) {
            let series = &self.streams[place.stream].series[place.series];
            let pattern = &self.patterns[series.pattern as usize];
            for ((time, before), after) in series.counts.iter().zip(counts) {
                subtract_errors(&mut summary.totals[place.stream].counts, pattern, *time, before - after);
            }
        }
        summary
    }
}

/// Takes lines of an error from the totals, beginning at the Unix second `since`.
fn subtract_errors(totals: &mut [(u32, LineTotals)], pattern: &LinePattern, since: u32, lines: u32) {
    let line = LineTotals { events: 1.0, errors: 1.0, leveled_lines: pattern.has_level.into(), ..Default::default() };
    let first = totals.partition_point(|(time, _)| *time < since);
    let mut left = lines as f32;
    for (_, total) in &mut totals[first..] {
        if left <= 0.0 {
            break;
        }
        let taken = left.min(total.errors);
        total.add(line, -taken);
        left -= taken;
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
        let count = errors.iter().flat_map(|series| series.counts).map(|(_, count)| count).sum();

        let streams = summaries.iter().flat_map(|summary| summary.streams.iter().zip(&summary.totals));
        let selected = streams.filter(|(stream, _)| Matcher::all_match(matchers, &stream.labels));
        let total: f32 = selected.flat_map(|(_, totals)| &totals.counts).map(|(_, total)| total.errors).sum();
        assert_eq!(total as u32, count, "the totals differ from the series");
        count
    }

    #[test]
    fn each_occurrence_counts_once() {
        type Lines<'l> = &'l [(i64, &'l str)];
        let cases: [(&str, Lines<'_>, Lines<'_>, u32); 14] = [
            ("both have all", &[(1, IN_CART), (2, IN_CART)], &[(1, IN_CART), (2, IN_CART)], 2),
            ("the log lacks some", &[(1, IN_CART)], &[(1, IN_CART), (1, IN_CART), (2, IN_CART)], 3),
            ("the SDK drops some", &[(1, IN_CART), (2, IN_CART), (3, IN_CART)], &[(2, IN_CART)], 3),
            ("the minute changes", &[(59, IN_CART), (120, IN_CART)], &[(60, IN_CART), (119, IN_CART)], 2),
            ("they are far apart", &[(1, IN_CART)], &[(300, IN_CART)], 2),
            ("the frames differ", &[(1, IN_CART)], &[(1, IN_MAIL), (1, IN_MAIL), (2, IN_CART)], 3),
            ("the log has no frames", &[(1, "KeyError: 'id'")], &[(1, IN_CART)], 1),
            ("the SDK omits a path", &[(1, "Error: ENOENT, open '/a'")], &[(1, "Error: ENOENT, open")], 1),
            ("the SDK adds a place", &[(1, "SyntaxError: bad")], &[(1, "SyntaxError: bad (a.py, line 1)")], 1),
            ("the message is in the next line", &[(1, "KeyError:")], &[(1, IN_CART)], 1),
            ("only the class is the same", &[(1, "KeyError: 'name'")], &[(1, IN_CART)], 2),
            ("the logger adds a header", &[(1, "ERROR:shop:order 7 is lost")], &[(1, "order 7 is lost")], 1),
            ("the log has no level", &[(1, "the cart is full")], &[(1, "the cart is full")], 1),
            ("a message quotes an exception", &[(1, "ERROR gave up: KeyError: 'id'")], &[(1, IN_CART)], 1),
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
    fn a_copy_may_be_printed_otherwise() {
        let in_cart = |line: &str| format!("{line}\n    at total (/app/cart.js:7:3)");
        for (logged, reported, want) in [
            ("TypeError [ERR_INVALID_URL]: Invalid URL", "TypeError: Invalid URL", 1),
            ("DOMException [TimeoutError]: too late", "TimeoutError: too late", 1),
            ("Error: ENOENT, rename '/a' -> '/b'", "Error: ENOENT, rename  ->", 1),
            ("ApiError: 402: no credit", "ApiError: no credit", 1),
            ("PaymentDeclined [Error]: no card", "Error: no card", 1),
            ("DbError: no database", "Error: no database", 1),
            ("Error: no card", "Error: no money", 2),
            ("[TypeError: fetch failed] {", "TypeError: fetch failed", 1),
            ("RangeError: no card", "TypeError: no card", 2),
            ("ERROR no card was left", "Error: no card", 2),
        ] {
            let summaries = summarize_both("shop", &[(1, &in_cart(logged))], &[(1, &in_cart(reported))]);
            assert_eq!(count_errors(summaries, &[]), want, "{logged}");
        }

        // The first error is known under its own text, so the second is no copy of it.
        let first = in_cart("Error: no card");
        let second = in_cart("Error: no money");
        let summaries = summarize_both("shop", &[(1, &first), (2, &first)], &[(1, &first), (2, &second)]);
        assert_eq!(count_errors(summaries, &[]), 3);
        assert_eq!(count_errors(summarize_both("shop", &[(1, IN_CART)], &[(1, IN_MAIL)]), &[]), 2);

        for (class, want) in [("KeyError", 2), ("shop.Declined", 1)] {
            let [logged, reported] =
                ["'user'", "'price'"].map(|text| IN_CART.replace("KeyError: 'id'", &format!("{class}: {text}")));
            assert_eq!(count_errors(summarize_both("shop", &[(1, &logged)], &[(1, &reported)]), &[]), want, "{class}");
        }
    }

    #[test]
    fn a_logged_line_takes_the_report_with_its_own_values() {
        let reported = [(1, "HttpError: got 502"), (2, "HttpError: got 401")];
        let mut summaries = summarize_both("shop", &reported[1..], &reported);
        remove_logged_copies(&mut summaries, &[]);
        let left = list_errors(&summaries, is_of_reports);
        assert_eq!(Vec::from_iter(left.iter().map(|series| series.values.trim_end())), ["502"]);
        assert_eq!(count_errors(summarize_both("shop", &reported[1..], &reported[..1]), &[]), 2);
    }

    #[test]
    fn only_selected_lines_of_the_same_application_cancel_a_report() {
        let lines = [(1, IN_CART)];
        assert_eq!(count_errors(summarize_both("blog", &lines, &lines), &[]), 2);
        assert_eq!(count_errors(summarize_both("shop", &lines, &lines), &[Matcher::equal("source", "sentry")]), 1);
    }
}
