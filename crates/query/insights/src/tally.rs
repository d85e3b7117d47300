//! Adds summaries up by application, on the steps of one request.

use crate::application::{ApplicationKey, application_of, is_of_events};
use crate::by_values::SumsByValues;
use crate::failure_counts::FailureCounts;
use crate::health::is_refusal;
use crate::long_tail::{PatternCounts, PatternSums, TailLimit, TitledSums, add_sums, without_title};
use crate::row_values::ValueTally;
use crate::statistics::BurstHistory;
use crate::steps::{CountSteps, SecondsInterval, add_counts, to_seconds};
use crate::summary::{CountSeries, LogSummary, RELEASE_LABELS, StreamSummary};
use crate::unknown_frames::assign_unknown_frames;
use crate::variants::generalize_titles;
use eval::duration_histogram::DurationHistogram;
use hashbrown::HashMap;
use line_reading::{LinePattern, LineSeverity, PatternKind, is_host_refusal};
use model::{Labels, Matcher, TimeRange};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Each of these holds a count for every step. The limit of patterns is that of [`PatternCounts::has_room`].
const MAX_PATTERNS: usize = 20_000;
const MAX_STREAMS: usize = 20_000;
/// As many as have room among the free series of health.
pub const MAX_APPLICATIONS: usize = 5000;

/// Stands for the errors that have lost their titles to a limit. No line has this title, because `@` is masked.
pub const OTHER_ERRORS_TITLE: &str = "@other";

/// Charges bytes to a request, and returns whether they fit. Once it has returned false, it always does: the work then
/// ends early, and the caller must discard the report.
pub type MemoryReserver<'a> = &'a dyn Fn(usize) -> bool;

/// Summaries, and the time in which their lines are counted.
#[derive(Clone, Copy)]
pub struct TallySource<'s> {
    pub summaries: &'s [Arc<LogSummary>],
    /// Later lines are ignored. Earlier ones only show since when patterns and releases exist.
    pub counted: SecondsInterval,
    /// Is added to a time to find its step.
    pub shift_seconds: i64,
    pub detail: TallyDetail,
}

/// What a report needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TallyDetail {
    AllTitles,
    /// Of the messages, only errors and refused hosts have titles.
    ErrorTitles,
    /// Only errors, exceptions and refusals are counted. Other lines give their times and releases.
    OnlyErrors,
}

impl TallySource<'_> {
    fn reduce_pattern<'p>(&self, pattern: &'p LinePattern) -> Cow<'p, LinePattern> {
        let is_named = self.detail == TallyDetail::AllTitles
            || pattern.kind != PatternKind::Message
            || pattern.is_error()
            || is_host_refusal(&pattern.title);
        match is_named {
            false => Cow::Owned(without_title(pattern)),
            true if pattern.endpoint.is_empty() || pattern.is_exception() => Cow::Borrowed(pattern),
            // Only health tells endpoints apart.
            true => Cow::Owned(LinePattern { title: pattern.title.clone(), endpoint: String::new(), ..*pattern }),
        }
    }

    /// Returns the counts within the steps, with their shifted seconds.
    fn list_counts(self, steps: CountSteps, series: &CountSeries) -> impl Iterator<Item = (i64, u32)> {
        let counted = series.counts.iter().filter(move |(time, _)| self.step_of(steps, (*time).into()).is_some());
        counted.map(move |(time, count)| (i64::from(*time) + self.shift_seconds, *count))
    }

    fn step_of(&self, steps: CountSteps, time: i64) -> Option<usize> {
        steps.index(time + self.shift_seconds).filter(|_| (self.counted.start..self.counted.end).contains(&time))
    }
}

pub struct LogTally<'s> {
    pub steps: CountSteps,
    pub applications: BTreeMap<ApplicationKey<'s>, ApplicationTally<'s>>,
    /// Lines in each step.
    pub streams: HashMap<&'s Labels, Vec<u64>>,
    room: PatternRoom,
}

/// Limits the patterns of all applications.
#[derive(Default)]
struct PatternRoom {
    counts: PatternCounts,
    has_overflowed: bool,
    /// Those that were charged and have been merged since. New ones take their memory.
    freed: usize,
}

impl PatternRoom {
    /// Returns the pattern under which a new one is counted.
    fn admit(&mut self, pattern: &LinePattern, own: &PatternCounts) -> LinePattern {
        let has_room = own.has_room(pattern.severity, &self.counts, MAX_PATTERNS);
        self.has_overflowed |= !has_room;
        if has_room { pattern.clone() } else { pattern.overflow() }
    }

    /// Counts a new pattern, and returns the bytes to charge for it.
    fn occupy(&mut self, pattern: &LinePattern, own: &mut PatternCounts, steps: CountSteps) -> usize {
        self.counts.0[pattern.severity as usize] += 1;
        own.0[pattern.severity as usize] += 1;
        if self.freed > 0 {
            self.freed -= 1;
            return 0;
        }
        size_of::<PatternTally<'_>>() + pattern.title.len() + pattern.frame().len() + size_of::<u64>() * steps.count()
    }

    fn shorten_tail(&mut self, ApplicationTally { patterns, pattern_counts, tail, .. }: &mut ApplicationTally<'_>) {
        let before = patterns.len();
        if !tail.is_reached(before) {
            return;
        }
        tail.shorten(patterns, usize::MAX);
        self.freed += before - patterns.len();

        for (all, own) in self.counts.0.iter_mut().zip(std::mem::take(pattern_counts).0) {
            *all -= own;
        }
        for pattern in patterns.keys() {
            self.counts.0[pattern.severity as usize] += 1;
            pattern_counts.0[pattern.severity as usize] += 1;
        }
    }
}

pub struct ApplicationTally<'s> {
    pub name: &'s str,
    pub label: &'s str,
    /// Its first and last line, including those before the steps, and the stream of the last.
    pub times: TimeRange,
    pub newest_stream: &'s Labels,
    /// The time of its first request with a status of 500 or more.
    pub first_failure_ns: i64,
    pub line_counts: Vec<u64>,
    /// The lines of one failure count once.
    pub error_counts: Vec<u64>,
    failures: FailureCounts,
    pub patterns: HashMap<LinePattern, PatternTally<'s>>,
    pattern_counts: PatternCounts,
    tail: TailLimit,
    pub durations: DurationHistogram,
    pub releases: BTreeMap<&'s str, TimeRange>,
}

#[derive(Clone)]
pub struct PatternTally<'s> {
    /// Empty if all its lines are before the steps.
    pub counts: Vec<u64>,
    pub first_ns: i64,
    pub bursts: BurstHistory,
    /// The time and the stream of the newest line whose exact time is known.
    pub example: (i64, &'s Labels),
    /// Whether it stands for several patterns that differ in the words at its wildcards.
    pub is_merged: bool,
    /// Empty below the level of warnings.
    pub values: SumsByValues<ValueTally>,
}

impl<'s> PatternSums for PatternTally<'s> {
    fn lines(&self) -> u64 {
        self.counts.iter().sum()
    }

    fn merge(&mut self, other: &PatternTally<'s>) {
        add_counts(&mut self.counts, &other.counts);
        self.bursts.merge(other.bursts);
        self.is_merged |= other.is_merged;
        self.values.merge(&other.values);
        self.first_ns = self.first_ns.min(other.first_ns);
        if other.example.0 > self.example.0 {
            self.example = other.example;
        }
    }
}

impl TitledSums for PatternTally<'_> {
    fn generalize(&mut self, pattern: &LinePattern, general: &str) {
        // Lines without values are counted only for their pattern, and its words may now become values.
        let has_no_values = self.values.iter().all(|(values, _)| values.0.is_empty());
        if has_no_values && pattern.is_error() {
            let mut tally = ValueTally::default();
            for (step, &count) in self.counts.iter().enumerate().filter(|(_, count)| **count > 0) {
                tally.add(step, count, to_seconds(self.example.0));
            }
            *self.values.get_or_insert_with("", ValueTally::default) = tally;
        }
        self.values.generalize(pattern, general);
    }
}

impl<'s> LogTally<'s> {
    pub fn new(
        sources: &[TallySource<'s>],
        matchers: &[Matcher],
        steps: CountSteps,
        reserve: MemoryReserver<'_>,
    ) -> LogTally<'s> {
        let mut tally =
            LogTally { steps, applications: BTreeMap::new(), streams: HashMap::new(), room: PatternRoom::default() };
        'sources: for source in sources {
            for summary in source.summaries {
                let is_selected = |number: &usize| Matcher::all_match(matchers, &summary.streams[*number].labels);
                for number in (0..summary.streams.len()).filter(is_selected) {
                    let added_bytes = tally.add_stream(summary, number, *source);
                    if !reserve(added_bytes) {
                        break 'sources;
                    }
                }
            }
        }
        for application in tally.applications.values_mut() {
            application.finish(steps);
        }
        tally
    }

    /// Names the limits that were reached.
    pub fn warnings(&self) -> Vec<String> {
        let has_all_applications = self.applications.len() < MAX_APPLICATIONS;
        [
            (!has_all_applications, MAX_APPLICATIONS, "applications"),
            (self.room.has_overflowed, MAX_PATTERNS, "patterns"),
        ]
        .into_iter()
        .filter(|(is_reached, ..)| *is_reached)
        .map(|(_, limit, what)| format!("only {limit} {what} were examined; select fewer streams or a shorter time"))
        .collect()
    }

    /// Adds the counts of all applications.
    pub fn total(&self, counts: impl for<'a> Fn(&'a ApplicationTally<'s>) -> &'a [u64]) -> Vec<u64> {
        let mut total = vec![0; self.steps.count()];
        self.applications.values().for_each(|application| add_counts(&mut total, counts(application)));
        total
    }

    /// Returns about the bytes by which the tally has grown.
    fn add_stream(&mut self, summary: &'s LogSummary, number: usize, source: TallySource<'s>) -> usize {
        let steps = self.steps;
        let stream = &summary.streams[number];
        let folded = summary.folded.get(number);
        let labels = &stream.labels;
        let last_ns = source.counted.nanoseconds().max;
        let Some(key) = application_of(labels) else { return 0 };
        if self.applications.len() >= MAX_APPLICATIONS && !self.applications.contains_key(&key) {
            return 0;
        }
        let application = self.applications.entry(key).or_insert_with(|| ApplicationTally::new(key, labels, steps));
        let mut added_bytes = 0;
        let mut lines = vec![0; steps.count()];
        let mut times = TimeRange::EMPTY;

        for (position, series) in stream.series.iter().enumerate().filter(|(_, series)| series.times.min <= last_ns) {
            times = times.union(series.times);
            let own_pattern = &summary.patterns[series.pattern as usize];
            if source.detail == TallyDetail::OnlyErrors && !concerns_errors(own_pattern) {
                continue;
            }
            let origin = folded.map(|folded| &folded.series[position]);
            let first_stream = origin.map_or(labels, |origin| &summary.streams[origin.first_stream].labels);
            let example =
                if series.times.max <= last_ns { (series.times.max, labels) } else { (series.times.min, first_stream) };
            let seen = PatternTally {
                counts: Vec::new(),
                first_ns: series.times.min,
                bursts: BurstHistory::default(),
                example,
                is_merged: false,
                values: SumsByValues::default(),
            };

            self.room.shorten_tail(application);
            let pattern = source.reduce_pattern(own_pattern);
            let mut has_title = pattern.title.len() == own_pattern.title.len();
            let tally = match application.patterns.get_mut(&*pattern) {
                Some(known) => known,
                None => {
                    let admitted = self.room.admit(&pattern, &application.pattern_counts);
                    has_title &= admitted == *pattern;
                    application.patterns.entry(admitted).or_insert_with_key(|pattern| {
                        added_bytes += self.room.occupy(pattern, &mut application.pattern_counts, steps);
                        seen.clone()
                    })
                }
            };
            tally.merge(&seen);
            if pattern.severity <= LineSeverity::Warning {
                let values = if has_title { &series.values.0 } else { "" };
                added_bytes += add_values(series, values, steps, source, &mut tally.values);
            }
            add_series(series, origin.map(|origin| &origin.squares[..]), steps, source, tally, &mut lines);
            if own_pattern.is_error() {
                added_bytes += application.failures.add(own_pattern, source.list_counts(steps, series));
            }
        }

        let counted = source.counted.start..source.counted.end;
        let durations = if source.detail == TallyDetail::OnlyErrors { &[][..] } else { &stream.durations[..] };
        for durations in durations.iter().filter(|durations| counted.contains(&durations.time.into())) {
            application.durations.add_encoded(&durations.encoded, 1.0);
        }

        if let Some(folded) = folded {
            times = if folded.times.min <= last_ns { folded.times } else { TimeRange::EMPTY };
            lines.fill(0);
            for &(time, count) in &folded.lines {
                if let Some(step) = source.step_of(steps, time.into()) {
                    lines[step] += u64::from(count);
                }
            }
        }
        application.add_times(stream, times, last_ns);
        if times.overlaps(source.counted.nanoseconds())
            && (self.streams.len() < MAX_STREAMS || self.streams.contains_key(labels))
        {
            let counts = self.streams.entry(labels).or_default();
            added_bytes += size_of_val(&lines[counts.len()..]);
            add_counts(counts, &lines);
        }
        added_bytes
    }
}

/// Any exception can show where the title of an error has an id.
fn concerns_errors(pattern: &LinePattern) -> bool {
    pattern.is_error() || pattern.is_exception() || is_refusal(pattern)
}

/// Returns about the bytes by which the sums have grown.
fn add_values(
    series: &CountSeries,
    values: &str,
    steps: CountSteps,
    source: TallySource<'_>,
    by_values: &mut SumsByValues<ValueTally>,
) -> usize {
    let count_bytes = |all: &SumsByValues<ValueTally>| -> usize {
        all.iter().map(|(values, tally)| values.0.len() + tally.memory_bytes()).sum()
    };
    let bytes_before = count_bytes(by_values);
    let tally = by_values.get_or_insert_with(values, ValueTally::default);
    // Without values, there is only one combination, and it has the counts of the pattern.
    if !values.is_empty() {
        for &(time, count) in &series.counts {
            if let Some(step) = source.step_of(steps, time.into()) {
                tally.add(step, count.into(), to_seconds(series.times.max));
            }
        }
    }
    count_bytes(by_values).saturating_sub(bytes_before)
}

fn add_series(
    series: &CountSeries,
    squares: Option<&[u64]>,
    steps: CountSteps,
    source: TallySource<'_>,
    pattern: &mut PatternTally<'_>,
    of_stream: &mut [u64],
) {
    if to_seconds(series.times.max) >= source.counted.start {
        pattern.counts.resize(of_stream.len(), 0);
    }
    for (position, &(time, count)) in series.counts.iter().enumerate() {
        let time = i64::from(time);
        if time < source.counted.start {
            let squares = squares.map_or(u64::from(count).pow(2), |squares| squares[position]);
            pattern.bursts.merge(BurstHistory { lines: count.into(), squares: squares as f64 });
        } else if let Some(step) = source.step_of(steps, time) {
            pattern.counts[step] += u64::from(count);
            of_stream[step] += u64::from(count);
        }
    }
}

impl<'s> ApplicationTally<'s> {
    pub fn new((label, name): ApplicationKey<'s>, stream: &'s Labels, steps: CountSteps) -> ApplicationTally<'s> {
        ApplicationTally {
            name,
            label,
            times: TimeRange::EMPTY,
            newest_stream: stream,
            first_failure_ns: i64::MAX,
            line_counts: vec![0; steps.count()],
            error_counts: vec![0; steps.count()],
            failures: FailureCounts::default(),
            patterns: HashMap::new(),
            pattern_counts: PatternCounts::default(),
            tail: TailLimit::default(),
            durations: DurationHistogram::default(),
            releases: BTreeMap::new(),
        }
    }

    /// The patterns that can be shown, and that may have lines within the steps.
    pub fn titled_patterns(&self) -> impl Iterator<Item = (&LinePattern, &PatternTally<'s>)> {
        let titled = self.patterns.iter().filter(|(pattern, _)| pattern.is_error() || !pattern.title.is_empty());
        titled.filter(|(_, tally)| !tally.counts.is_empty())
    }

    /// Returns the second at which a new error first appears within a minute from `start`, or else `start`.
    pub fn start_of_errors(&self, start: i64) -> i64 {
        let minute = SecondsInterval { start, end: start + 60 }.nanoseconds();
        let firsts = self.patterns.iter().filter(|(pattern, _)| pattern.is_error()).map(|(_, tally)| tally.first_ns);
        firsts.filter(|first| minute.contains(*first)).min().map_or(start, to_seconds)
    }

    fn add_times(&mut self, stream: &'s StreamSummary, times: TimeRange, last_ns: i64) {
        // Events precede an application's first line, and lack most of its labels.
        if is_of_events(&stream.labels) {
            return;
        }
        if times.max > self.times.max {
            self.newest_stream = &stream.labels;
        }
        self.times = self.times.union(times);
        let by_label = RELEASE_LABELS.iter().find_map(|name| stream.labels.get(name)).map(|name| (name, times));
        let by_metadata =
            stream.releases.iter().filter(|_| by_label.is_none()).map(|(name, times)| (name.as_str(), *times));
        for (name, times) in by_metadata.chain(by_label).filter(|(_, times)| times.min <= last_ns) {
            self.releases.entry(name).and_modify(|known| *known = known.union(times)).or_insert(times);
        }
    }

    fn finish(&mut self, steps: CountSteps) {
        self.error_counts = std::mem::take(&mut self.failures).count_by_step(steps);

        let mut all: Vec<_> = self.patterns.drain().collect();
        all.sort_by(|a, b| a.0.cmp(&b.0));
        let titles = generalize_titles(&all.iter().map(|(pattern, _)| pattern).collect::<Vec<_>>());
        for ((pattern, mut tally), title) in all.into_iter().zip(titles) {
            add_counts(&mut self.line_counts, &tally.counts);
            if pattern.is_failed_request() {
                self.first_failure_ns = self.first_failure_ns.min(tally.first_ns);
            }
            if let Some(general) = title.as_ref().filter(|title| **title != pattern.title) {
                tally.is_merged = true;
                tally.generalize(&pattern, general);
            }
            let is_overflow = pattern.is_error() && pattern.kind == PatternKind::Untitled;
            let title = if is_overflow { OTHER_ERRORS_TITLE.to_owned() } else { title.unwrap_or(pattern.title) };
            let pattern = LinePattern { title, has_level: false, preceded_by: None, ..pattern };
            add_sums(&mut self.patterns, pattern, tally);
        }
        assign_unknown_frames(&mut self.patterns);
    }
}
