//! Errors with what is known of them beyond a time range: their first and last line, their releases and their state.

use crate::application::application_of;
use crate::companions::{ErrorRow, join_companions};
use crate::error_list::{describe_row, errors_of};
use crate::long_tail::{PatternSums, TitledSums};
use crate::marks::ErrorMark;
use crate::overview::MAX_STEPS;
use crate::report::{CountedPattern, InsightInput, PatternReport};
use crate::steps::{CountSteps, SecondsInterval, to_seconds};
use crate::summary::{LogSummary, RELEASE_LABELS, StreamSummary};
use crate::tally::{LogTally, TallyDetail};
use crate::variants::is_variant_of;
use hashbrown::HashMap;
use line_reading::{LinePattern, MaskedValues, split_frame};
use model::Matcher;
use serde::Serialize;
use std::collections::BTreeMap;

pub struct ErrorHistoryRequest<'r> {
    /// The time in which lines are counted.
    pub interval: SecondsInterval,
    pub limit: usize,
    /// Asks for one error, even if it has no line in the interval. Without a frame, it has the lines of all frames.
    pub title: Option<&'r str>,
    pub marks: &'r [ErrorMark],
    /// Unix seconds.
    pub now: i64,
}

#[derive(Debug, Serialize)]
pub struct ErrorHistoryReport {
    #[serde(flatten)]
    pub steps: CountSteps,
    pub errors: Vec<TrackedError>,
    pub omitted: usize,
    /// Lines before this Unix second may be unknown.
    pub history_start: i64,
    pub warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct TrackedError {
    #[serde(flatten)]
    pub pattern: PatternReport,
    pub first_release: Option<String>,
    pub last_release: Option<String>,
    /// That of its lines which need most attention, and their mark.
    pub state: ErrorState,
    pub mark: Option<ErrorMark>,
    /// One for each of the pattern's variants.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub variant_states: Vec<ErrorState>,
    pub companion_titles: Vec<String>,
}

/// The one that needs most attention comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorState {
    CameBack,
    Open,
    Resolved,
    Ignored,
}

/// Lists errors as [`list_errors`](crate::list_errors) does. `history` reaches up to now, and may overlap with
/// `counted`. Marks must not have muted either.
pub fn track_errors(
    counted: &InsightInput<'_>,
    history: &InsightInput<'_>,
    request: &ErrorHistoryRequest<'_>,
) -> ErrorHistoryReport {
    let mut extents = ErrorExtents::default();
    for summary in counted.summaries.iter().chain(history.summaries) {
        if !(counted.reserve)(extents.add_summary(summary, counted.matchers)) {
            break;
        }
    }

    let tracker = ErrorTracker { input: counted, request, extents };
    let tally = counted.tally(request.interval, MAX_STEPS, TallyDetail::OnlyErrors);
    let steps = tally.steps;
    let mut errors = Vec::new();
    let mut omitted = 0;
    if let Some(title) = request.title {
        errors.extend(tracker.find_error(&tally, title).or_else(|| tracker.find_last_line(history, title, steps)));
    } else {
        let rows = join_companions(counted, &errors_of(counted, &tally));
        omitted = rows.len().saturating_sub(request.limit);
        for row in rows.iter().take(request.limit).take_while(|_| (counted.reserve)(0)) {
            errors.push(tracker.describe(row, steps, false));
        }
    }
    ErrorHistoryReport { steps, errors, omitted, history_start: history.complete_since, warnings: tally.warnings() }
}

struct ErrorTracker<'a> {
    input: &'a InsightInput<'a>,
    request: &'a ErrorHistoryRequest<'a>,
    extents: ErrorExtents<'a>,
}

impl<'a> ErrorTracker<'a> {
    /// Which variants are merged depends on the range, so a title may have become narrower or wider since it was listed.
    fn find_error(&self, tally: &LogTally<'_>, full_title: &str) -> Option<TrackedError> {
        let (title, frame) = split_frame(full_title);
        let errors = errors_of(self.input, tally);
        let mut wanted = errors.clone();
        wanted.retain(|found| frame.is_empty() || found.pattern.frame() == frame);

        let is_wider =
            |found: &&CountedPattern<'_>| found.tally.is_merged && is_variant_of(title, &found.pattern.title);
        let exact = wanted.iter().find(|found| found.pattern.title == title);
        let listed = exact.or_else(|| wanted.iter().find(is_wider)).copied();
        wanted.retain(|found| match listed {
            Some(listed) => found.pattern.title == listed.pattern.title,
            None => is_variant_of(&found.pattern.title, title),
        });
        let first = *wanted.first()?;
        wanted.retain(|found| found.application.name == first.application.name);

        let has_many_frames = wanted.iter().any(|found| found.pattern.frame() != first.pattern.frame());
        if listed.is_some() && !has_many_frames {
            let mut rows = join_companions(self.input, &errors).into_iter();
            let row = rows.find(|row| std::ptr::eq(row.error.tally, first.tally));
            let row = row.unwrap_or(ErrorRow { error: first, companions: Vec::new() });
            return Some(self.describe(&row, tally.steps, false));
        }

        let mut merged = first.tally.clone();
        merged.is_merged |= listed.is_none();
        let title = listed.map_or(title, |listed| &listed.pattern.title).to_owned();
        merged.generalize(first.pattern, &title);
        for other in &wanted[1..] {
            let mut tally = other.tally.clone();
            tally.generalize(other.pattern, &title);
            merged.merge(&tally);
        }
        let endpoint = if has_many_frames { String::new() } else { first.pattern.endpoint.clone() };
        let pattern = LinePattern { title, endpoint, ..*first.pattern };
        let error = CountedPattern { application: first.application, pattern: &pattern, tally: &merged };
        Some(self.describe(&ErrorRow { error, companions: Vec::new() }, tally.steps, has_many_frames))
    }

    /// Describes an error that has no line within `steps`.
    fn find_last_line(&self, history: &InsightInput<'_>, title: &str, steps: CountSteps) -> Option<TrackedError> {
        let applications = self.extents.by_application.keys();
        let extent = applications.filter_map(|name| self.extents.find(name, title, true)).reduce(ErrorExtent::union)?;
        let last = to_seconds(extent.last.time_ns);
        let minute = SecondsInterval { start: last, end: last + 1 }.aligned(60);

        let mut error = self.find_error(&history.tally(minute, MAX_STEPS, TallyDetail::OnlyErrors), title)?;
        error.pattern.count = 0;
        error.pattern.counts = vec![0; steps.count()];
        Some(error)
    }

    /// A mark of one frame does not apply to a row that `has_many_frames`.
    fn describe(&self, row: &ErrorRow<'_>, steps: CountSteps, has_many_frames: bool) -> TrackedError {
        let mut pattern = describe_row(self.input, row, steps);
        // The values of the newest line would be untrue of the others.
        if pattern.count == 1 {
            pattern.headline = self.input.complete_headline(&pattern.headline, &pattern.title, row.error.tally.example);
        }
        let extent = self.extents.find(&pattern.application, &pattern.title, row.error.tally.is_merged);
        if let Some(extent) = extent {
            pattern.first_seen = to_seconds(extent.first.time_ns);
            pattern.last_seen = to_seconds(extent.last.time_ns);
        }

        let values = row.error.values(&(0..steps.count()));
        let newest = values.combinations.iter().map(|lines| lines.last_seen).max();
        let mut states = Vec::new();
        for lines in &values.combinations {
            // The history knows only the last line of the whole error. That counts for the newest values.
            let last_seen = if Some(lines.last_seen) == newest { pattern.last_seen } else { lines.last_seen };
            let mark = self.find_mark(row.error, lines.values, has_many_frames);
            let state = mark.map_or(ErrorState::Open, |mark| state_of(mark, last_seen, self.request.now));
            states.push((state, mark, values.causes_of(lines)));
        }
        states.sort_by_key(|(state, ..)| *state);
        let (state, mark) = states.first().map_or((ErrorState::Open, None), |(state, mark, _)| (*state, *mark));
        let variant_states = Vec::from_iter(pattern.variants.iter().map(|variant| {
            states.iter().find(|(.., causes)| *causes == variant.values).map_or(state, |(state, ..)| *state)
        }));

        let first_release = extent.and_then(|extent| extent.first.release());
        let last_release = extent.and_then(|extent| extent.last.release());
        let copied = [first_release, last_release, mark.map(|mark| mark.title.as_str())];
        (self.input.reserve)(copied.into_iter().flatten().map(str::len).sum());
        TrackedError {
            first_release: first_release.map(str::to_owned),
            last_release: last_release.map(str::to_owned),
            state,
            mark: mark.cloned(),
            variant_states,
            companion_titles: row.companions.iter().map(|found| found.pattern.full_title()).collect(),
            pattern,
        }
    }

    /// Returns the mark that lasts longest.
    fn find_mark(
        &self,
        error: CountedPattern<'_>,
        values: &MaskedValues,
        has_many_frames: bool,
    ) -> Option<&'a ErrorMark> {
        let marks = self.request.marks.iter().filter(|mark| mark.application == error.application.name);
        let marks =
            marks.filter(|mark| mark.covers(error.pattern, values) && (!has_many_frames || mark.frame().is_empty()));
        marks.max_by_key(|mark| mark.until.unwrap_or(i64::MAX))
    }
}

fn state_of(mark: &ErrorMark, last_seen: i64, now: i64) -> ErrorState {
    match mark.until {
        Some(until) if last_seen > until => ErrorState::CameBack,
        Some(until) if until == mark.time => ErrorState::Resolved,
        Some(until) if until < now => ErrorState::Open,
        _ => ErrorState::Ignored,
    }
}

#[derive(Clone, Copy)]
struct ErrorLine<'s> {
    time_ns: i64,
    stream: &'s StreamSummary,
}

impl<'s> ErrorLine<'s> {
    /// Returns `None` also if several releases wrote to the stream at that time.
    fn release(self) -> Option<&'s str> {
        if let Some(name) = RELEASE_LABELS.iter().find_map(|name| self.stream.labels.get(name)) {
            return Some(name);
        }
        let mut running = self.stream.releases.iter().filter(|(_, times)| times.contains(self.time_ns));
        let (name, _) = running.next()?;
        if running.next().is_none() { Some(name) } else { None }
    }
}

#[derive(Clone, Copy)]
struct ErrorExtent<'s> {
    first: ErrorLine<'s>,
    last: ErrorLine<'s>,
}

impl<'s> ErrorExtent<'s> {
    fn union(self, other: ErrorExtent<'s>) -> ErrorExtent<'s> {
        ErrorExtent {
            first: std::cmp::min_by_key(self.first, other.first, |line| line.time_ns),
            last: std::cmp::max_by_key(self.last, other.last, |line| line.time_ns),
        }
    }
}

/// The first and last line of each title and frame. A tally of the history would merge a new error with older, similar ones.
#[derive(Default)]
struct ErrorExtents<'s> {
    by_application: HashMap<&'s str, BTreeMap<(&'s str, &'s str), ErrorExtent<'s>>>,
}

impl<'s> ErrorExtents<'s> {
    /// Returns about the bytes by which the maps have grown.
    fn add_summary(&mut self, summary: &'s LogSummary, matchers: &[Matcher]) -> usize {
        let mut added_bytes = 0;
        for (number, stream) in summary.streams.iter().enumerate() {
            let Some((_, application)) = application_of(&stream.labels) else { continue };
            if !Matcher::all_match(matchers, &stream.labels) {
                continue;
            }
            for (position, series) in stream.series.iter().enumerate() {
                let pattern = &summary.patterns[series.pattern as usize];
                if !pattern.is_error() {
                    continue;
                }
                let origin = summary.folded.get(number).map_or(number, |folded| folded.series[position].first_stream);
                let extent = ErrorExtent {
                    first: ErrorLine { time_ns: series.times.min, stream: &summary.streams[origin] },
                    last: ErrorLine { time_ns: series.times.max, stream },
                };

                let errors = self.by_application.entry(application).or_default();
                let known = errors.entry((pattern.title.as_str(), pattern.frame())).or_insert_with(|| {
                    // The nodes of the map are half full at worst.
                    added_bytes += 2 * size_of::<((&str, &str), ErrorExtent<'_>)>();
                    extent
                });
                *known = known.union(extent);
            }
        }
        added_bytes
    }

    /// Lines without a frame count as in [`crate::unknown_frames`].
    fn find(&self, application: &str, full_title: &str, includes_variants: bool) -> Option<ErrorExtent<'s>> {
        let (title, frame) = split_frame(full_title);
        let errors = self.by_application.get(application)?;
        let of_title: Vec<_> = if includes_variants {
            errors.iter().filter(|((variant, _), _)| is_variant_of(variant, title)).collect()
        } else {
            errors.range((title, "")..).take_while(|((other, _), _)| *other == title).collect()
        };
        let union_of = |is_wanted: &dyn Fn(&str) -> bool| {
            let wanted = of_title.iter().filter(|((_, frame), _)| is_wanted(frame));
            wanted.map(|(_, extent)| **extent).reduce(ErrorExtent::union)
        };

        let own = union_of(&|other| frame.is_empty() || other == frame)?;
        let Some(unknown) = union_of(&|other| other.is_empty()) else { return Some(own) };
        Some(match union_of(&|other| !other.is_empty() && other != frame) {
            None => own.union(unknown),
            Some(others) if unknown.first.time_ns < own.union(others).first.time_ns => {
                ErrorExtent { first: unknown.first, ..own }
            }
            Some(_) => own,
        })
    }
}
