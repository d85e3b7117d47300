//! Adds up a project's month, and notes what is missing from it.

use crate::period::ReportPeriod;
use control::catalog::counts::IncompleteCause;
use control::catalog::usage::TenantUsage;
use counts::figures::{
    AvailabilityParts, DAY_MS, FORMER_METHOD_EXPLANATION, PeriodFigures, RequestSource, TenantFigures,
};
use integrity::usage_reports::format_day;
use model::{Signal, TenantId, TimeRange};
use page_html::format::{format_exact, format_time};
use serde::{Deserialize, Serialize};
use services::{EntryName, RequestAmounts, ResourceFigures};
use std::collections::{BTreeMap, BTreeSet};

/// Further intervals with the same cause are given as one span.
const MAX_LISTED_INTERVALS: usize = 3;

/// Closed reports store this, for the comparison in the next month.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MonthTotals {
    /// `None` if nothing has recorded a request.
    pub requests: Option<u64>,
    pub failed_requests: Option<u64>,
    pub delivered_bytes: Option<u64>,
    pub request_sources: BTreeSet<RequestSource>,
    pub time: AvailabilityParts,
    /// Whether all hours were counted by today's method. The reports of release 0.3.0 lack it.
    pub has_only_measured_hours: bool,
    /// Whether the fields above cover the whole month.
    pub is_traffic_whole: bool,

    pub log_lines: u64,
    pub log_bytes: u64,
    pub samples: u64,
    pub span_bytes: u64,
    /// On the day with the most.
    pub series: u64,
    /// On the last recorded day.
    pub stored_bytes: u64,
    /// `None` without prices.
    pub cost: Option<f64>,
    pub is_usage_whole: bool,

    pub resources: ResourceFigures,
    /// Of hosting. `None` if nothing that has a price is known.
    pub market_value: Option<f64>,
}

/// What is known of the month of a project's tenants.
pub struct MonthTally {
    month: ReportPeriod,
    served: Vec<PeriodFigures>,
    /// The month of each service or site.
    services: BTreeMap<EntryName, PeriodFigures>,
    /// Requests that were recorded twice, by the other projects for which they count.
    left_out: BTreeMap<BTreeSet<String>, u64>,
    /// By day. Only the fields of usage are set.
    used: BTreeMap<i64, MonthTotals>,
    /// Of the tenant that began last.
    first_counted_ms: i64,
    /// Starts and ends in milliseconds, by their explanation.
    incomplete: BTreeMap<&'static str, BTreeSet<(i64, i64)>>,
    /// Whether rows are still to come or to be counted.
    pub is_provisional: bool,
    /// Whether it has a suspected pair without a choice.
    pub may_count_twice: bool,
    pub resources: ResourceFigures,
}

impl MonthTotals {
    pub fn sum<'a>(all: impl IntoIterator<Item = &'a MonthTotals>) -> MonthTotals {
        let mut sum = MonthTotals {
            is_traffic_whole: true,
            is_usage_whole: true,
            has_only_measured_hours: true,
            ..MonthTotals::default()
        };
        let mut times = Vec::new();
        for totals in all {
            sum.add(totals);
            times.push((totals.time, totals.requests.unwrap_or(0)));
        }
        MonthTotals { time: AvailabilityParts::weigh(times), ..sum }
    }

    pub fn is_counted_like(&self, other: &MonthTotals) -> bool {
        self.request_sources == other.request_sources && self.has_only_measured_hours == other.has_only_measured_hours
    }

    fn add(&mut self, other: &MonthTotals) {
        for (own, more) in [
            (&mut self.requests, other.requests),
            (&mut self.failed_requests, other.failed_requests),
            (&mut self.delivered_bytes, other.delivered_bytes),
        ] {
            if let Some(more) = more {
                *own = Some(own.unwrap_or(0).saturating_add(more));
            }
        }
        self.request_sources.extend(&other.request_sources);
        self.has_only_measured_hours &= other.has_only_measured_hours;
        self.is_traffic_whole &= other.is_traffic_whole;

        for (own, more) in [
            (&mut self.log_lines, other.log_lines),
            (&mut self.log_bytes, other.log_bytes),
            (&mut self.samples, other.samples),
            (&mut self.span_bytes, other.span_bytes),
            (&mut self.series, other.series),
            (&mut self.stored_bytes, other.stored_bytes),
        ] {
            *own = own.saturating_add(more);
        }
        for (own, more) in [(&mut self.cost, other.cost), (&mut self.market_value, other.market_value)] {
            if let Some(more) = more {
                *own.get_or_insert(0.0) += more;
            }
        }
        self.resources.add(&other.resources);
        self.is_usage_whole &= other.is_usage_whole;
    }
}

impl MonthTally {
    pub fn new(month: ReportPeriod) -> MonthTally {
        MonthTally {
            month,
            served: vec![PeriodFigures::default(); month.day_count()],
            services: BTreeMap::new(),
            left_out: BTreeMap::new(),
            used: BTreeMap::new(),
            first_counted_ms: i64::MIN,
            incomplete: BTreeMap::new(),
            is_provisional: false,
            may_count_twice: false,
            resources: ResourceFigures::default(),
        }
    }

    /// `figures` are those of the month, by day.
    pub fn add_figures(&mut self, tenant: &TenantId, figures: &TenantFigures) {
        for (name, application) in &figures.applications {
            let mut total = PeriodFigures::default();
            for (day, step) in self.served.iter_mut().zip(&application.steps) {
                day.add(step);
                total.add(step);
            }
            self.services.insert(EntryName { tenant: tenant.clone(), name: name.clone() }, total);
        }
        self.first_counted_ms = self.first_counted_ms.max(figures.first_counted_ms.unwrap_or(i64::MIN));
        self.add_incomplete_ranges(figures);
    }

    /// Takes back requests of [`Self::add_figures`]. An entry that keeps none has no part in the availability either.
    pub fn leave_out(&mut self, entry: &EntryName, days: &[RequestAmounts], other_projects: BTreeSet<String>) {
        let Some(total) = self.services.get_mut(entry) else { return };
        let left_out = self.left_out.entry(other_projects).or_default();
        for (day, amounts) in self.served.iter_mut().zip(days) {
            amounts.subtract_from(day);
            amounts.subtract_from(total);
            *left_out = left_out.saturating_add(amounts.requests);
        }
        if total.requests == 0 {
            self.services.remove(entry);
        }
    }

    pub fn add_incomplete_ranges(&mut self, figures: &TenantFigures) {
        for range in &figures.incomplete {
            self.mark_incomplete(TimeRange::new(range.start_ms, range.end_ms), explain_cause(range.cause));
        }
    }

    pub fn mark_incomplete(&mut self, times_ms: TimeRange, explanation: &'static str) {
        let start_ms = times_ms.min.max(self.month.start_ms());
        let end_ms = times_ms.max.min(self.month.end_ms());
        if start_ms < end_ms {
            self.incomplete.entry(explanation).or_default().insert((start_ms, end_ms));
        }
    }

    pub fn add_usage(&mut self, day: i64, usage: &TenantUsage, cost: Option<f64>) {
        self.used.entry(day).or_default().add(&MonthTotals {
            log_lines: usage.log_lines,
            log_bytes: usage.log_bytes,
            samples: usage.samples,
            span_bytes: usage.get(Signal::Traces).raw_bytes,
            series: usage.series,
            stored_bytes: usage.stored_bytes(),
            cost,
            ..MonthTotals::default()
        });
    }

    /// A day without requests is unknown, unless something else has measured the services on it.
    pub fn daily_requests(&self) -> impl Iterator<Item = Option<u64>> {
        self.served.iter().map(|day| (day.requests > 0 || day.parts.known_seconds > 0.0).then_some(day.requests))
    }

    pub fn totals(&self) -> MonthTotals {
        let mut served = PeriodFigures::default();
        for day in &self.served {
            served.add(day);
        }
        let time = AvailabilityParts::weigh(self.services.values().map(|total| (total.parts, total.requests)));

        let has_requests = !served.request_sources.is_empty();
        MonthTotals {
            requests: has_requests.then_some(served.requests),
            failed_requests: if has_requests { served.known_failures() } else { None },
            delivered_bytes: served.delivered_bytes,
            request_sources: served.request_sources,
            time,
            has_only_measured_hours: served.former_hours == 0,
            is_traffic_whole: !self.is_provisional && self.traffic_notes().is_empty(),
            series: self.used.values().map(|day| day.series).max().unwrap_or(0),
            stored_bytes: self.used.values().next_back().map_or(0, |day| day.stored_bytes),
            is_usage_whole: !self.is_provisional && self.used.len() == self.month.day_count(),
            resources: self.resources,
            ..MonthTotals::sum(self.used.values())
        }
    }

    /// Sentences for the reader on all that is missing.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = self.traffic_notes();
        for (projects, requests) in &self.left_out {
            let count = format_exact(*requests as f64);
            let mut note = format!("{count} requests are left out, because they were recorded twice.");
            if !projects.is_empty() {
                let names = Vec::from_iter(projects.iter().map(String::as_str));
                note.push_str(&format!(" They count for {}.", names.join(" and ")));
            }
            notes.push(note);
        }
        if let Some(last) = self.served.iter().rposition(|day| day.former_hours > 0) {
            let day = format_day(self.month.start_ms() / DAY_MS + last as i64);
            notes.push(format!("Up to {day}, {FORMER_METHOD_EXPLANATION}."));
        }
        if self.used.len() < self.month.day_count() {
            notes.push(format!(
                "The use of monitoring was recorded on {} of {} days.",
                self.used.len(),
                self.month.day_count()
            ));
        }
        notes
    }

    fn traffic_notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.may_count_twice {
            notes.push("Some requests may be counted twice.".to_owned());
        }
        if self.first_counted_ms > self.month.start_ms() {
            notes.push(format!("Not fully counted before {}.", format_time(self.first_counted_ms / 1000)));
        }

        let untrusted_hours: u64 = self.served.iter().map(|day| day.untrusted_hours).sum();
        if untrusted_hours > 0 {
            notes.push(format!(
                "Requests are missing for {untrusted_hours} hours, in which their counter could not be trusted."
            ));
        }

        // Known time does not count as data here: the former method took it from verdicts, which go on without an agent.
        let has_data = |day: &&PeriodFigures| day.requests > 0 || day.lines > 0 || day.series_hours > 0;
        let days_with_data = self.served.iter().filter(has_data).count();
        let has_only_resources = days_with_data == 0 && self.resources.is_known();
        if days_with_data < self.month.day_count() && !has_only_resources {
            notes.push(format!("There is data for {days_with_data} of {} days.", self.month.day_count()));
        }

        let days_without_sizes =
            self.served.iter().filter(|day| day.requests > 0 && day.delivered_bytes.is_none()).count();
        if days_without_sizes > 0 && self.served.iter().any(|day| day.delivered_bytes.is_some()) {
            notes.push(format!(
                "Sizes of responses are missing on {days_without_sizes} of {} days.",
                self.month.day_count()
            ));
        }

        for (explanation, intervals) in &self.incomplete {
            notes.push(format!("Incomplete {}: {explanation}.", describe_intervals(intervals)));
        }
        notes
    }
}

fn describe_intervals(intervals: &BTreeSet<(i64, i64)>) -> String {
    let describe =
        |span: TimeRange| format!("from {} to {}", format_time(span.min / 1000), format_time(span.max / 1000));
    let spans = intervals.iter().map(|(start_ms, end_ms)| TimeRange::new(*start_ms, *end_ms));
    if intervals.len() > MAX_LISTED_INTERVALS {
        return format!(
            "in {} intervals {}",
            intervals.len(),
            describe(spans.fold(TimeRange::EMPTY, TimeRange::union))
        );
    }
    Vec::from_iter(spans.map(describe)).join(" and ")
}

fn explain_cause(cause: IncompleteCause) -> &'static str {
    match cause {
        IncompleteCause::Expired => "records may have expired before they were counted",
        IncompleteCause::Unreadable => "stored records were damaged or missing",
        IncompleteCause::PipelineError => "some records could not be interpreted",
        IncompleteCause::SeriesLimit => "there were too many services to count all",
        IncompleteCause::NotSubtracted => "deleted records may still be included",
        IncompleteCause::DeleteCancelled | IncompleteCause::TooCostly => "some records could not be counted",
        IncompleteCause::RuleChanged => "counting was changed or turned off",
        IncompleteCause::Lagging | IncompleteCause::Failing => "some records are not counted yet",
    }
}
