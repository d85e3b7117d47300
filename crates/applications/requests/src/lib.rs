//! What access lines, probes, spans and the metrics of servers, proxies and containers say about applications.
//!
//! - `hourly` measures each of the `sources` of requests for the figures, also by `minutes`.
//! - `accounts` chooses among the sources that tell of the same requests.
//! - `counter_metrics` reads the `increases` of request counters, for all of these.
//! - `resources` measures the processor time and the memory of namespaces and hosts, also by the hour.
//! - `recent` finds the state of a service in its latest minutes, and `sites` the sites in the log of a proxy.
//! - `namespaces` counts the lines of one name in several namespaces.
//! - `applications` measures requests and latency for Home and for verdicts, and `routes` finds the slow and failing ones.
//! - `processes` tells whether targets and containers run, and `conditions` finds the troubles of hosts.
//! - `reader` runs their PromQL within one query of the querier.
//! - `conventions` lists the metrics that have requests, and `job_names` finds the application in their labels.
//! - `check_routes` tells health checks by their labels, and `probe_requests` takes out the
//!   `probe_attempts` that no label tells.
//! - `traefik` takes the retries out of its counters.

mod accounts;
mod applications;
mod check_routes;
mod conditions;
mod conventions;
mod counter_metrics;
mod hourly;
mod increases;
mod job_names;
mod minutes;
mod namespaces;
mod probe_attempts;
mod probe_requests;
mod processes;
mod reader;
mod recent;
mod resources;
mod routes;
mod sites;
mod sources;
mod traefik;

pub use accounts::{choose_account, choose_requests};
pub use applications::{MeasuredApplications, measure_figures, measure_history, measure_probe_lines, measure_requests};
pub use hourly::{COUNTER_LOOKBACK_MS, HourlySeries, MAX_SAMPLE_GAP_MS, MeasuredHour, MeasuredSources, MeasuringPlan};
pub use hourly::{count_hourly_series, end_of_hour, share_minutes_of_routers, times_of_hours};
pub use hourly::{measure_named, measure_sources, remove_chained_logs};
pub use minutes::{HourMinutes, MinuteOutcomes};
pub use namespaces::measure_namespaces;
pub use processes::measure_processes;
pub use reader::MetricReader;
pub use recent::{PublicTrouble, RecentMinutes, STATE_MINUTES, ServiceState};
pub use recent::{recent_range, select_default_minutes, select_minutes};
pub use resources::{MeasuredResources, ResourceAmount, ResourceKey, ResourceKind, ResourceUse, measure_resources};
pub use sites::{SiteNames, measure_sites};
pub use sources::{FORMER_SOURCE, LINE_SOURCE, PROBE_SOURCE, SPAN_SOURCE, UNTRUSTED_ADVICE};
pub use sources::{FormerHour, RequestSource, SourceHour, SourceKey, SourceSelection};
pub use sources::{is_proxy_metric, is_request_metric, without_provider};
