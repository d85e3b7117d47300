//! What the metrics of servers, proxies and containers, or else spans, say about applications.
//!
//! - `hourly` measures each hour for the figures, from the `increases` of counters and the `downtime` in verdicts.
//! - `applications` measures requests and latency for Home and for verdicts, and `routes` finds the slow and failing ones.
//! - `processes` tells whether targets and containers run, and `conditions` finds the troubles of hosts.
//! - `reader` runs their PromQL within one query of the querier.
//! - `conventions` lists the metrics that have requests, and `job_names` finds the application in their labels.

mod applications;
mod conditions;
mod conventions;
mod downtime;
mod hourly;
mod increases;
mod job_names;
mod processes;
mod reader;
mod routes;

pub use applications::{MeasuredApplications, measure_figures, measure_history};
pub use hourly::{COUNTER_LOOKBACK_MS, HourlyRequests, MeasuredHour, MeasuredHours};
pub use hourly::{count_hourly_series, end_of_hour, measure_hours};
pub use processes::measure_processes;
pub use reader::MetricReader;
