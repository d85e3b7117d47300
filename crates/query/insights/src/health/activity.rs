//! What an application did in each minute of its history.

use super::measured::MeasuredApplication;
use super::{HABIT_SECONDS, RECENT_ERROR_MINUTES, SummarizedStream};
use crate::steps::to_seconds;
use crate::summary::{CountSeries, PatternRole, RequestsByOutcome};
use hashbrown::HashMap;
use model::Labels;
use std::collections::BTreeMap;

pub const MINUTE_SECONDS: i64 = 60;
pub const DAY_MINUTES: usize = 1440;
const RATE_LAG_MINUTES: usize = 2;
/// The window of a measured count begins at most this many minutes before the one in which it ends.
const MAX_WINDOW_MINUTES: usize = 3;

pub struct ApplicationActivity<'s> {
    /// From the minute of its first line or sample to that of `now`. Never empty.
    pub minutes: Vec<MinuteActivity>,
    /// Times are Unix seconds.
    pub now: i64,
    pub first_seen: i64,
    pub last_seen: i64,
    pub last_line: Option<i64>,
    pub last_start: Option<i64>,
    pub last_failed_start: Option<i64>,
    /// Whether the requests in `minutes` are all tasks.
    pub has_only_tasks: bool,
    /// The series of error lines that name an exception, by their title.
    pub exceptions: HashMap<&'s str, Vec<&'s CountSeries>>,
    /// The times and numbers of a server's starts, by their stream and title.
    pub starts: HashMap<(&'s Labels, &'s str), Vec<(u32, u32)>>,
}

/// The counts of lines are those of `LineTotals`.
#[derive(Clone, Copy, Default)]
pub struct MinuteActivity {
    pub events: f32,
    pub errors: f32,
    pub guessed_errors: f32,
    pub requests: RequestsByOutcome,
    pub tasks: RequestsByOutcome,
    pub routine_lines: f32,
    pub leveled_lines: f32,
    pub logged_requests: f32,
    pub measured_requests: f32,
    pub has_start: bool,
    pub has_samples: bool,
}

impl<'s> ApplicationActivity<'s> {
    /// Returns `None` if the history up to `now` is empty.
    pub fn count(
        streams: &[SummarizedStream<'s>],
        measured: Option<&MeasuredApplication>,
        now: i64,
    ) -> Option<ApplicationActivity<'s>> {
        let heartbeats = || measured.iter().flat_map(|measured| &measured.heartbeats).copied();
        let last_line = streams.iter().filter_map(|stream| last_line_of(stream, now)).max();
        let last_seen = heartbeats().filter(|time| *time <= now).chain(last_line).max()?;
        let first_lines =
            streams.iter().filter(|stream| !stream.series.is_empty()).map(|stream| stream.totals.times.min);
        let first_seen = first_lines.map(to_seconds).chain(heartbeats()).min()?;
        let first_seen = first_seen.max(now - HABIT_SECONDS);
        let length = now.div_euclid(MINUTE_SECONDS) - first_seen.div_euclid(MINUTE_SECONDS) + 1;
        let mut activity = ApplicationActivity {
            minutes: vec![MinuteActivity::default(); usize::try_from(length).ok()?],
            now,
            first_seen,
            last_seen,
            last_line,
            last_start: None,
            last_failed_start: None,
            has_only_tasks: false,
            exceptions: HashMap::new(),
            starts: HashMap::new(),
        };
        let mut host_refusals = Vec::new();
        for stream in streams {
            activity.add_totals(stream);
            for &(position, role) in &stream.totals.roles {
                let series = &stream.series[position];
                let title = stream.patterns[series.pattern as usize].title.as_str();
                match role {
                    PatternRole::Start => activity.add_starts((stream.labels, title), series),
                    PatternRole::FailedStart => {
                        activity.last_failed_start = activity.last_failed_start.max(last_second(series, now));
                    }
                    PatternRole::Exception => {
                        activity.exceptions.entry(title).or_default().push(series);
                    }
                    PatternRole::HostRefusal { is_exception } => host_refusals.push((is_exception, series)),
                }
            }
        }
        activity.add_host_refusals(host_refusals);
        measured.into_iter().for_each(|measured| activity.add_measured(measured));
        (last_seen >= first_seen).then_some(activity)
    }

    /// The position of a time in `minutes`.
    pub fn minute_of(&self, time: i64) -> Option<usize> {
        let index = time.div_euclid(MINUTE_SECONDS) - self.first_seen.div_euclid(MINUTE_SECONDS);
        usize::try_from(index).ok().filter(|_| time <= self.now)
    }

    pub fn start_of(&self, minute: usize) -> i64 {
        ((self.first_seen.div_euclid(MINUTE_SECONDS) + minute as i64) * MINUTE_SECONDS).max(self.first_seen)
    }

    /// Whether requests have succeeded lately, and clearly after a Unix second. Rates of metrics lag behind.
    pub fn has_served_since(&self, time: i64) -> bool {
        let first = self.minute_of(time.min(self.now)).map_or(0, |minute| minute + RATE_LAG_MINUTES);
        let mut recent = self.minutes.iter().skip(first).rev().take(RECENT_ERROR_MINUTES);
        recent.any(|minute| minute.requests.served() - minute.requests.failed >= 1.0)
    }

    fn add_totals(&mut self, stream: &SummarizedStream<'_>) {
        for &(time, totals) in &stream.totals.counts {
            let Some(index) = self.minute_of(time.into()) else { continue };
            let minute = &mut self.minutes[index];
            minute.events += totals.events;
            minute.errors += totals.errors;
            minute.guessed_errors += totals.guessed_errors;
            minute.routine_lines += totals.routine_lines;
            minute.leveled_lines += totals.leveled_lines;
            minute.logged_requests += totals.requests.all;
            minute.requests.add(totals.requests, 1.0);
        }
    }

    fn add_starts(&mut self, key: (&'s Labels, &'s str), series: &CountSeries) {
        for &(time, _) in &series.counts {
            if let Some(index) = self.minute_of(time.into()) {
                self.minutes[index].has_start = true;
            }
        }
        self.starts.entry(key).or_default().extend(&series.counts);
        self.last_start = self.last_start.max(last_second(series, self.now));
    }

    /// Django logs a refused host as a message and as an exception, beside the access line if it has one.
    fn add_host_refusals(&mut self, all: Vec<(bool, &CountSeries)>) {
        for wants_exceptions in [false, true] {
            let counts = all.iter().filter(|(is_exception, _)| *is_exception == wants_exceptions);
            let counts = counts.flat_map(|(_, series)| &series.counts);
            self.add_other_view(counts.map(|&(time, count)| (time.into(), 400, count as f32)), 0);
        }
    }

    fn add_measured(&mut self, measured: &MeasuredApplication) {
        self.has_only_tasks = measured.has_only_tasks && self.minutes.iter().all(|minute| minute.requests.all <= 0.0);
        let view = measured.requests.iter().map(|requests| (requests.time, requests.status, requests.count));
        self.add_other_view(view, MAX_WINDOW_MINUTES);
        for requests in &measured.requests {
            if let Some(index) = self.minute_of(requests.time) {
                self.minutes[index].measured_requests += requests.count;
            }
        }
        for tasks in &measured.tasks {
            if let Some(index) = self.minute_of(tasks.time) {
                self.minutes[index].tasks.add(RequestsByOutcome::one(tasks.status), tasks.count);
            }
        }
        for time in &measured.heartbeats {
            if let Some(index) = self.minute_of(*time) {
                self.minutes[index].has_samples = true;
            }
        }
    }

    /// Adds requests, by time, status and count, unless they were counted in their minute or `max_lag_minutes` before.
    fn add_other_view(&mut self, requests: impl Iterator<Item = (i64, u16, f32)>, max_lag_minutes: usize) {
        let mut view: BTreeMap<usize, RequestsByOutcome> = BTreeMap::new();
        for (time, status, count) in requests {
            if let Some(index) = self.minute_of(time) {
                view.entry(index).or_default().add(RequestsByOutcome::one(status), count);
            }
        }
        let Some(first) = view.keys().next().map(|index| index.saturating_sub(max_lag_minutes)) else { return };

        let mut unmatched: Vec<_> = self.minutes[first..].iter().map(|minute| minute.requests).collect();
        for (index, mut counts) in view {
            let position = index - first;
            for counted in &mut unmatched[position.saturating_sub(max_lag_minutes)..=position] {
                counts.remove_common(counted);
            }
            self.minutes[index].requests.add(counts, 1.0);
        }
    }
}

fn last_line_of(stream: &SummarizedStream<'_>, now: i64) -> Option<i64> {
    match to_seconds(stream.totals.times.max) {
        _ if to_seconds(stream.totals.times.min) > now + MINUTE_SECONDS => None,
        last if last <= now => Some(last),
        _ => stream.series.iter().filter_map(|series| last_second(series, now)).max(),
    }
}

/// The second of the last line up to `now`. If later lines follow, it can be the start of that line's minute.
pub fn last_second(series: &CountSeries, now: i64) -> Option<i64> {
    let first = Some(to_seconds(series.times.min)).filter(|first| *first <= now);
    match to_seconds(series.times.max) {
        last if last <= now => Some(last),
        _ => series.counts.iter().map(|(time, _)| i64::from(*time)).filter(|time| *time <= now).max().max(first),
    }
}
