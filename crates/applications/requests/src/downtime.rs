//! Finds the minutes in which applications were judged, and those in which they were down.

use crate::hourly::{MINUTE_MS, MeasuredHours, end_of_hour};
use eval::source::select_series;
use eval::value::QueryValue;
use model::health_series::{HEALTH_METRIC, INFO_METRIC};
use model::{TimeRange, quoted};
use querier::{QueryContext, QueryError, parse_selector};
use std::collections::BTreeMap;

/// A large tenant is judged only every third minute, and a round can be late.
const MAX_VERDICT_MINUTES: usize = 4;
/// Applications in one LogQL selector.
const MAX_NAMES_PER_QUERY: usize = 50;

/// Of several in one minute, the last in this list counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MinuteVerdict {
    Missing,
    Working,
    WithoutEvidence,
    Down,
}

pub struct MinuteVerdicts {
    /// Where the first minute begins. It lies [`MAX_VERDICT_MINUTES`] before the measured time.
    start_ms: i64,
    applications: BTreeMap<String, Vec<MinuteVerdict>>,
}

impl MinuteVerdicts {
    /// `range` has whole hours, each with its end and without its start.
    pub fn read(context: &QueryContext, range: TimeRange) -> Result<MinuteVerdicts, QueryError> {
        let margin_ms = MAX_VERDICT_MINUTES as i64 * MINUTE_MS;
        let range = TimeRange::new(range.min - margin_ms, range.max);
        let minute_count = ((range.max - range.min + 1) / MINUTE_MS) as usize;

        let mut applications = BTreeMap::new();
        for (metric, matcher, verdict) in [
            (HEALTH_METRIC, r#"health=~"ok|errors|slow""#, MinuteVerdict::Working),
            (HEALTH_METRIC, r#"health=~"failing|silent""#, MinuteVerdict::Down),
            (INFO_METRIC, r#"badge=~"quiet|health unknown""#, MinuteVerdict::WithoutEvidence),
        ] {
            let matchers = parse_selector(&format!(r#"{{__name__="{metric}", service_name!="", {matcher}}}"#))?;
            for series in select_series(context.series(), &matchers, range)? {
                let series = series?;
                let name = series.labels().value("service_name").to_owned();
                context.hold(name.len() + minute_count)?;
                let minutes = applications.entry(name).or_insert_with(|| vec![MinuteVerdict::Missing; minute_count]);
                for (time_ms, value) in series.times.iter().zip(&series.values) {
                    if *value == 1.0 && range.contains(*time_ms) {
                        let minute = &mut minutes[((time_ms - range.min) / MINUTE_MS) as usize];
                        *minute = verdict.max(*minute);
                    }
                }
            }
        }

        for minutes in applications.values_mut() {
            fill_gaps(minutes);
        }
        Ok(MinuteVerdicts { start_ms: range.min - 1, applications })
    }

    /// Notes requests after `since_ms`, up to `time_ms`. Their outcomes then say how well the application worked.
    pub fn add_requests(&mut self, application: &str, since_ms: i64, time_ms: i64) {
        let Some(minutes) = self.applications.get_mut(application) else { return };
        let [first, last] = [since_ms, time_ms - 1].map(|time| ((time - self.start_ms).max(0) / MINUTE_MS) as usize);

        // After a longer gap between samples, the time of the requests is unknown.
        let first = if last > first + MAX_VERDICT_MINUTES { last } else { first };
        for minute in minutes.iter_mut().take(last + 1).skip(first) {
            if *minute == MinuteVerdict::Down {
                *minute = MinuteVerdict::Working;
            }
        }
    }

    /// Reads only the stored classes of lines, and only for the applications and times that seem to be down.
    pub fn add_logged_requests(&mut self, context: &QueryContext) -> Result<(), QueryError> {
        let mut names = Vec::new();
        let mut ends_ms = TimeRange::EMPTY;
        for (name, minutes) in &self.applications {
            let is_down = |minute: &MinuteVerdict| *minute == MinuteVerdict::Down;
            if let Some((first, last)) = minutes.iter().position(is_down).zip(minutes.iter().rposition(is_down)) {
                names.push(regex::escape(name));
                ends_ms = ends_ms.union(TimeRange::new(self.end_of_minute(first), self.end_of_minute(last)));
            }
        }

        for names in names.chunks(MAX_NAMES_PER_QUERY) {
            let lines = format!(r#"{{service_name=~{}}} | classify | line_kind="request""#, quoted(&names.join("|")));
            let expr = logql::parse(&format!("sum by (service_name) (count_over_time({lines} [1m]))"));
            let expr = expr.map_err(|error| QueryError::bad_input(error.to_string()))?;
            let [start, end, step] = [ends_ms.min, ends_ms.max, MINUTE_MS].map(|ms| ms.saturating_mul(1_000_000));
            let answer = logql::evaluate_range(&context.lines(), &expr, start, end, step, &context.logql_options())?;
            let QueryValue::Matrix(all) = answer else { continue };
            for series in all {
                let labels = series.labels();
                for (time_ms, _) in series.points {
                    self.add_requests(labels.value("service_name"), time_ms - MINUTE_MS, time_ms);
                }
            }
        }
        Ok(())
    }

    pub fn add_to_hours(&self, hours: &mut MeasuredHours) {
        for (name, minutes) in &self.applications {
            let own = hours.entry(name.clone()).or_default();
            for (at, minute) in minutes.iter().enumerate().skip(MAX_VERDICT_MINUTES) {
                if matches!(minute, MinuteVerdict::Working | MinuteVerdict::Down) {
                    let hour = own.entry(end_of_hour(self.end_of_minute(at))).or_default();
                    hour.judged_seconds += 60.0;
                    hour.down_seconds += if *minute == MinuteVerdict::Down { 60.0 } else { 0.0 };
                }
            }
        }
    }

    fn end_of_minute(&self, position: usize) -> i64 {
        self.start_ms + (position as i64 + 1) * MINUTE_MS
    }
}

/// A verdict also stands for the minutes since the previous one, unless judging had stopped.
fn fill_gaps(minutes: &mut [MinuteVerdict]) {
    let mut previous = None;
    for at in 0..minutes.len() {
        let verdict = minutes[at];
        if verdict == MinuteVerdict::Missing {
            continue;
        }
        if let Some(previous) = previous.filter(|previous| at - previous <= MAX_VERDICT_MINUTES) {
            minutes[previous + 1..at].fill(verdict);
        }
        previous = Some(at);
    }
}

#[cfg(test)]
mod tests {
    use super::MinuteVerdict::{Down, Missing, Working};
    use super::*;

    #[test]
    fn only_short_gaps_between_verdicts_are_filled() {
        let mut minutes = [Missing, Working, Missing, Missing, Down, Missing, Missing, Missing, Missing, Down, Missing];
        fill_gaps(&mut minutes);
        assert_eq!(minutes, [Missing, Working, Down, Down, Down, Missing, Missing, Missing, Missing, Down, Missing]);
    }
}
