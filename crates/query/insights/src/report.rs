//! What all responses are built of, and the parts that they share.

use crate::explanation::explain_error;
use crate::headline::{ELLIPSIS, find_headline, format_headline};
use crate::row_values::{ErrorRowValues, PatternVariant};
use crate::steps::{CountSteps, SecondsInterval, sum_of, to_seconds};
use crate::summary::LogSummary;
use crate::tally::{
    ApplicationTally, LogTally, MemoryReserver, OTHER_ERRORS_TITLE, PatternTally, TallyDetail, TallySource,
};
use line_reading::{LinePattern, LineSeverity, PatternKind, WILDCARD};
use model::{Labels, Matcher};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::ops::Range;
use std::sync::Arc;

const MIN_FILTER_BYTES: usize = 3;
const OTHER_ERRORS_TEXT: &str = "Further errors, too varied to list";

/// Returns the text of the event of a stream, a time in nanoseconds and a title. See [`fold_event`](crate::fold_event).
type EventReader<'a> = &'a dyn Fn(&Labels, i64, &str) -> Option<String>;

/// The logs of one tenant.
pub struct InsightInput<'a> {
    pub summaries: &'a [Arc<LogSummary>],
    /// The summaries have all lines of the selected streams since then, in Unix seconds.
    pub complete_since: i64,
    pub matchers: &'a [Matcher],
    /// The address of an application's settings, with stream labels in braces. May be empty.
    pub settings_url: &'a str,
    pub read_event: EventReader<'a>,
    pub reserve: MemoryReserver<'a>,
}

/// Times are Unix seconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct PatternReport {
    pub application: String,
    pub severity: LineSeverity,
    /// Names the pattern in marks and links. That of an exception ends with its frame.
    pub title: String,
    /// Where an exception was raised, as in `cart.py in total`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frame: Option<String>,
    /// The title to show, without the frame. In that of an error, words that were the same in all lines are not masked.
    #[serde(default)]
    pub text: String,
    /// The message without its header and wildcards, in about 100 characters. On a tile that is not green, it is that
    /// of the newest line. Otherwise an ellipsis stands for each value that varies. The list of errors names a few
    /// causes, as in `401 | 502`, and so does a tile for statuses.
    #[serde(default)]
    pub headline: String,
    /// What a mark of this row needs as its [`values`](crate::ErrorMark::values).
    #[serde(default)]
    pub values: Vec<Vec<String>>,
    /// The same for its [`combinations`](crate::ErrorMark::combinations).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub combinations: Vec<Vec<usize>>,
    /// The lines by their cause, if they have several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variants: Vec<PatternVariant>,
    /// Further values that only some of the lines have, if they are few.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rare_values: Vec<String>,
    /// In the list of errors: the texts of those that were always written together with this one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub companions: Vec<String>,
    pub explanation: Option<String>,
    pub count: u64,
    pub counts: Vec<u64>,
    pub first_seen: i64,
    pub last_seen: i64,
    /// LogQL that finds these lines. It cannot tell frames apart if a stack trace has arrived line by line.
    pub query: String,
    pub example: EventLocation,
    pub settings_url: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct EventLocation {
    pub stream: String,
    /// A text, because JavaScript's numbers are too short.
    pub time_ns: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ReleaseReport {
    pub application: String,
    pub name: String,
    /// Known only if the application wrote lines before it.
    pub time: Option<i64>,
}

/// A pattern of an application.
#[derive(Clone, Copy)]
pub(crate) struct CountedPattern<'t> {
    pub application: &'t ApplicationTally<'t>,
    pub pattern: &'t LinePattern,
    pub tally: &'t PatternTally<'t>,
}

impl<'t> CountedPattern<'t> {
    pub fn text(&self) -> String {
        self.values(&(0..usize::MAX)).common().fill(self.shown_title())
    }

    pub fn values(&self, steps: &Range<usize>) -> ErrorRowValues<'t> {
        ErrorRowValues::new(&self.pattern.title, &self.tally.values, steps)
    }

    pub fn shown_title(&self) -> &'t str {
        if self.pattern.kind == PatternKind::Untitled { OTHER_ERRORS_TEXT } else { &self.pattern.title }
    }
}

pub(crate) fn patterns_of<'t>(application: &'t ApplicationTally<'t>) -> impl Iterator<Item = CountedPattern<'t>> {
    application.titled_patterns().map(move |(pattern, tally)| CountedPattern { application, pattern, tally })
}

/// Returns the patterns with lines in some steps: errors first, and then the most frequent.
pub(crate) fn largest_patterns<'t>(tally: &'t LogTally<'t>, steps: Range<usize>) -> Vec<CountedPattern<'t>> {
    let count = |found: &CountedPattern<'_>| sum_of(&found.tally.counts, steps.clone());
    let all = tally.applications.values().flat_map(patterns_of).map(|found| (count(&found), found));
    let mut all: Vec<_> = all.filter(|(lines, _)| *lines > 0).collect();
    all.sort_by_key(|(lines, found)| (!found.pattern.is_error(), Reverse(*lines), found.pattern));
    all.into_iter().map(|(_, found)| found).collect()
}

/// Returns the releases of an application, oldest first.
pub(crate) fn list_releases(application: &ApplicationTally<'_>) -> impl DoubleEndedIterator<Item = ReleaseReport> {
    let mut all: Vec<_> = application.releases.iter().map(|(name, times)| (times.min, *name)).collect();
    all.sort();
    let report = |(first_ns, name): (i64, &str)| ReleaseReport {
        application: application.name.to_owned(),
        name: name.to_owned(),
        time: (first_ns > application.times.min).then(|| to_seconds(first_ns)),
    };
    all.into_iter().map(report)
}

impl InsightInput<'_> {
    /// The coarsest resolution of the summaries within an interval.
    pub(crate) fn resolution(&self, interval: SecondsInterval) -> i64 {
        let inside = self.summaries.iter().filter(|summary| summary.times.overlaps(interval.nanoseconds()));
        inside.map(|summary| summary.resolution_seconds).max().unwrap_or(1)
    }

    pub(crate) fn tally(&self, interval: SecondsInterval, max_steps: i64, detail: TallyDetail) -> LogTally<'_> {
        let steps = CountSteps::new(interval, max_steps, self.resolution(interval));
        let source = TallySource { detail, ..self.source(steps.interval()) };
        LogTally::new(&[source], self.matchers, steps, self.reserve)
    }

    /// Returns the releases of all applications since the first step.
    pub(crate) fn new_releases(&self, tally: &LogTally<'_>) -> Vec<ReleaseReport> {
        let all = tally.applications.values().flat_map(list_releases);
        let new = all.filter(|release| release.time.is_some_and(|time| time >= tally.steps.start));
        new.take_while(|release| (self.reserve)(size_of_val(release) + release.application.len() + release.name.len()))
            .collect()
    }

    pub(crate) fn source(&self, counted: SecondsInterval) -> TallySource<'_> {
        TallySource { summaries: self.summaries, counted, shift_seconds: 0, detail: TallyDetail::AllTitles }
    }

    /// Describes a pattern, with its count in the steps `counted`.
    pub(crate) fn describe(
        &self,
        found: CountedPattern<'_>,
        steps: CountSteps,
        counted: Range<usize>,
    ) -> PatternReport {
        let CountedPattern { application, pattern, tally } = found;
        let (time_ns, stream) = tally.example;
        let last_step = tally.counts.iter().rposition(|count| *count > 0).unwrap_or(0);
        let title = pattern.full_title();
        let values = found.values(&counted);
        let common = values.common();
        let report = PatternReport {
            application: application.name.to_owned(),
            severity: pattern.severity,
            frame: Some(pattern.frame().to_owned()).filter(|frame| !frame.is_empty()),
            text: common.fill(found.shown_title()),
            headline: format_headline(found.shown_title(), &common),
            values: values.list_causes(),
            combinations: values.list_combinations(),
            variants: values.list_variants(),
            rare_values: values.list_rare_values(),
            companions: Vec::new(),
            explanation: explain_error(&pattern.title, || (self.read_event)(stream, time_ns, &title)),
            count: sum_of(&tally.counts, counted),
            counts: tally.counts.clone(),
            first_seen: to_seconds(tally.first_ns),
            last_seen: to_seconds(time_ns).max(steps.interval_of(last_step..last_step).start),
            query: self.selector(application) + &format_pattern_filters(pattern, tally.is_merged),
            example: EventLocation { stream: stream.to_string(), time_ns: time_ns.to_string() },
            settings_url: expand_url(self.settings_url, stream),
            title,
        };

        // Each report repeats the labels of its stream and the selector of the request.
        let texts =
            [&report.application, &report.title, &report.text, &report.headline, &report.query, &report.example.stream];
        let values = report.variants.iter().flat_map(|variant| &variant.values).chain(&report.values).flatten();
        let texts = texts.into_iter().chain(&report.frame).chain(values).chain(&report.rare_values);
        (self.reserve)(texts.map(String::capacity).sum());
        report
    }

    /// Fills the gaps of a headline from the line with this title, time and stream, if that can be read.
    pub(crate) fn complete_headline(&self, headline: &str, title: &str, (time_ns, stream): (i64, &Labels)) -> String {
        if headline.contains(ELLIPSIS)
            && let Some(event) = (self.read_event)(stream, time_ns, title)
            && let Some(complete) = find_headline(&event, title)
        {
            return complete;
        }
        headline.to_owned()
    }

    pub(crate) fn selector(&self, application: &ApplicationTally<'_>) -> String {
        let own = Matcher::equal(application.label, application.name);
        let matchers = std::iter::once(&own).chain(self.matchers.iter().filter(|matcher| matcher.name != own.name));
        format!("{{{}}}", matchers.map(Matcher::to_string).collect::<Vec<_>>().join(", "))
    }
}

/// Formats the LogQL stages that select a pattern. A line filter spares `classify` most other lines.
pub fn format_pattern_filters(pattern: &LinePattern, is_merged: bool) -> String {
    // Nothing tells the errors that have lost their titles from the others.
    if pattern.title == OTHER_ERRORS_TITLE {
        return format!(" | classify | line_level=\"{}\"", pattern.severity.name());
    }

    let title = if is_merged {
        let parts: Vec<String> = pattern.title.split(WILDCARD).map(regex::escape).collect();
        Matcher::equal("line_pattern", parts.join(".*")).to_string().replacen('=', "=~", 1)
    } else {
        Matcher::equal("line_pattern", &pattern.title).to_string()
    };
    // Escapes and colours can stand between words, and an attached exception is not in its line.
    let words = pattern.title.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let longest = words.max_by_key(|word| word.len()).filter(|word| word.len() >= MIN_FILTER_BYTES);
    let filter =
        longest.filter(|_| pattern.kind != PatternKind::AttachedException).map(|word| format!(" |= \"{word}\""));
    let stages =
        format!("{} | classify | {title} | line_level=\"{}\"", filter.unwrap_or_default(), pattern.severity.name());
    if pattern.frame().is_empty() {
        return stages;
    }

    // Only an entry with a whole stack trace has the label.
    let frames = Matcher::equal("line_frame", format!("|{}", regex::escape(pattern.frame())));
    format!("{stages} | {}", frames.to_string().replacen('=', "=~", 1))
}

/// Replaces each `{label}` by its value. Returns `None` if the template is empty or the stream lacks a label.
pub(crate) fn expand_url(template: &str, stream: &Labels) -> Option<String> {
    let mut parts = template.split('{');
    let mut url = parts.next().filter(|start| !start.is_empty())?.to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}')?;
        let value = stream.get(name).filter(|value| !matches!(*value, "." | ".."))?;
        url.push_str(&model::percent::encode(value));
        url.push_str(rest);
    }
    Some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_cannot_leave_their_place_in_a_url() {
        let stream = Labels::from_pairs([("app", "a/b c?"), ("up", "..")]);
        assert_eq!(expand_url("https://h/{app}/x", &stream).as_deref(), Some("https://h/a%2Fb%20c%3F/x"));
        for template in ["", "{app}", "https://h/{other}", "https://h/{up}", "https://h/{app"] {
            assert_eq!(expand_url(template, &stream), None, "{template}");
        }
    }
}
