//! Generates the rows of a tenant. History and live traffic differ only in the period that they ask for.
//!
//! - `arrivals` says when something happens, and with which random numbers.
//! - A `request` is written to `lines`, `traces` and `metrics`, so the three agree.
//! - `downloads` and `workers` add lines that belong to no request.
//! - `probes` gives each application its availability, also for the time without lines.
//! - `hosting` has the processor time and the memory of the pods and their host.

pub mod arrivals;
pub mod downloads;
mod hosting;
pub mod lines;
pub mod metrics;
pub mod probes;
pub mod request;
mod traces;
pub mod workers;

use crate::community::{APPLICATIONS, MEETUPS, PACKAGES, WebApplication};
use crate::stories::{lost_variable, repeated_query, suspicious_package};
use crate::timeline::{DemoTimeline, SECOND_NANOS};
use arrivals::list_arrivals;
use lines::GeneratedLines;
use metrics::RequestMetrics;
use request::ServedRequest;
use std::ops::Range;
use traces::SpanExport;

pub struct TenantTraffic {
    pub tenant: &'static str,
    timeline: DemoTimeline,
    applications: Vec<&'static WebApplication>,
    metrics: RequestMetrics,
}

/// Uncompressed protobuf messages: a push of Loki, an export of OTLP, and a remote write.
pub struct TrafficBodies {
    pub lines: Vec<u8>,
    pub spans: Vec<u8>,
    pub samples: Vec<u8>,
}

impl TenantTraffic {
    pub fn new(tenant: &'static str, timeline: DemoTimeline) -> TenantTraffic {
        let mut applications = APPLICATIONS.to_vec();
        applications.retain(|application| application.tenant == tenant);
        TenantTraffic { tenant, timeline, metrics: RequestMetrics::new(&applications), applications }
    }

    /// `period` is in Unix seconds. Periods must ascend, because the counters add up their requests.
    pub fn generate(&mut self, period: Range<i64>) -> TrafficBodies {
        let mut lines = GeneratedLines::default();
        let mut spans = SpanExport::default();
        let mut from = period.start;
        while from < period.end {
            let scrape_time = self.timeline.next_scrape_after(from);
            let to = scrape_time.min(period.end);
            let has_lines = from >= self.timeline.lines_start();

            for request in self.list_requests(from..to) {
                self.metrics.count_request(&request);
                if has_lines {
                    lines.add_request(&request);
                    spans.add_request(&request);
                }
            }
            if has_lines {
                self.add_other_lines(from..to, &mut lines);
            }

            if to == scrape_time {
                self.metrics.scrape_totals(scrape_time);
                if has_lines {
                    self.metrics.scrape_details(scrape_time);
                }
            }
            from = to;
        }

        let mut samples = self.metrics.take_samples();
        let times = self.timeline.list_gapless_times(&period);
        for application in &self.applications {
            probes::put_probes(&mut samples, self.timeline, application, &times);
        }
        hosting::put_resources(&mut samples, self.timeline, self.tenant, &times);
        TrafficBodies { lines: lines.encode(), spans: spans.encode(), samples }
    }

    /// Returns the requests of visitors that end in the period, and the calls that they make.
    fn list_requests(&self, period: Range<i64>) -> Vec<ServedRequest> {
        let timeline = self.timeline;
        let mut requests = Vec::new();
        for application in &self.applications {
            for arrival in list_arrivals(timeline, application.name, application.requests_per_minute, &period) {
                let is_sampled = arrival.time_nanos < timeline.full_detail_start() * SECOND_NANOS;
                let mut request = ServedRequest::from_visitor(application, arrival, is_sampled);
                lost_variable::change_request(timeline, &mut request);
                repeated_query::change_request(timeline, &mut request);
                requests.extend(request.make_call());
                requests.push(request);
            }
        }
        requests
    }

    fn add_other_lines(&self, period: Range<i64>, lines: &mut GeneratedLines) {
        if self.tenant == MEETUPS {
            workers::add_mailer_lines(self.timeline, &period, lines);
            lost_variable::add_deploy_lines(self.timeline, &period, lines);
        }
        if self.tenant == PACKAGES {
            workers::add_scanner_lines(self.timeline, &period, lines);
            downloads::add_usual_downloads(self.timeline, &period, lines);
            suspicious_package::add_lines(self.timeline, &period, lines);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::community::TENANTS;
    use crate::timeline::{DAY, HOUR, MINUTE, PUSH_SECONDS};

    const NEW_YEAR: i64 = 1_798_761_600;

    #[test]
    fn requests_do_not_depend_on_how_the_time_is_divided() {
        for tenant in TENANTS {
            let traffic = TenantTraffic::new(tenant, DemoTimeline::new(NEW_YEAR));
            let period = NEW_YEAR - HOUR..NEW_YEAR + HOUR;
            let mut in_pieces = Vec::new();
            for from in period.clone().step_by(PUSH_SECONDS as usize) {
                in_pieces.extend(traffic.list_requests(from..from + PUSH_SECONDS));
            }
            assert_eq!(summarize(&in_pieces), summarize(&traffic.list_requests(period)));
        }
    }

    fn summarize(requests: &[ServedRequest]) -> Vec<(i64, i64, u64)> {
        let mut summary = Vec::from_iter(requests.iter().map(|one| (one.start_nanos(), one.end_nanos, one.span_id)));
        summary.sort_unstable();
        summary
    }

    #[test]
    fn requests_fail_and_are_slow_at_any_time_of_day_and_days_later() {
        for hour in 0..24 {
            let start = NEW_YEAR + hour * HOUR + 5 * MINUTE;
            let traffic = TenantTraffic::new(MEETUPS, DemoTimeline::new(start));
            for now in [start, start + 7 * HOUR, start + 3 * DAY] {
                let requests = traffic.list_requests(now - 5 * MINUTE..now);
                let failed = requests.iter().filter(|request| request.status() == 500).count();
                let slow = requests.iter().filter(|request| request.duration_nanos() > SECOND_NANOS / 4).count();
                assert!(failed >= 3 && slow >= 3, "{failed} failed and {slow} were slow at {now}");
            }
        }
    }
}
