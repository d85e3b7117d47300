//! What access lines, probes, spans and the metrics of servers, proxies and containers say about applications.
//!
//! A module uses only those listed below it.
//!
//! - `applications` measures requests and latency for Home and for verdicts, and `routes` finds the slow and failing ones.
//! - `sites` finds the sites in the log of a proxy, and `namespaces` counts the lines of one name in several namespaces.
//! - `recent` finds the state of a service in its latest minutes.
//! - `hourly` measures each source of requests for the figures.
//! - `resources` measures the processor time and the memory of namespaces and hosts, also by the hour.
//! - `processes` tells whether targets and containers run, and `conditions` finds the troubles of hosts.
//! - `counter_visits` has the requests of visitors in a counter. For that, `traefik` takes out retries, and
//!   `probe_requests` the `probe_attempts` that no label tells.
//! - `counter_metrics` reads request counters, for all of these.
//! - `request_reader` and `reader` run PromQL within one query of the querier, and `increases` reads counters exactly.
//! - `accounts` chooses among the `sources` that tell of the same requests.
//! - `conventions` lists the metrics that have requests. `job_names` finds the application in their labels, and
//!   `check_routes` the health checks.
//! - `minutes` has the outcomes of an hour, and `intervals` gives each sample its minutes and its hour.

mod accounts;
mod applications;
mod check_routes;
mod conditions;
mod conventions;
mod counter_metrics;
mod counter_visits;
mod hourly;
mod increases;
mod intervals;
mod job_names;
mod minutes;
mod namespaces;
mod probe_attempts;
mod probe_requests;
mod processes;
mod reader;
mod recent;
mod request_reader;
mod resources;
mod routes;
mod sites;
mod sources;
mod traefik;

pub use accounts::{choose_account, choose_requests};
pub use applications::{measure_figures, measure_history, measure_probe_lines, measure_requests};
pub use conventions::{SPAN_SOURCE, without_provider};
pub use hourly::{HourlySeries, MeasuredHour, MeasuredSources, MeasuringPlan, SiteNames};
pub use hourly::{count_hourly_series, share_minutes_of_routers};
pub use hourly::{measure_named, measure_sources, remove_chained_logs};
pub use intervals::{COUNTER_LOOKBACK_MS, MAX_SAMPLE_GAP_MS, end_of_hour, times_of_hours};
pub use minutes::{HourMinutes, MinuteOutcomes};
pub use namespaces::measure_namespaces;
pub use processes::measure_processes;
pub use reader::MetricReader;
pub use recent::{PublicTrouble, RecentMinutes, STATE_MINUTES, ServiceState};
pub use recent::{recent_range, select_default_minutes, select_minutes};
pub use request_reader::MeasuredApplications;
pub use resources::{MeasuredResources, ResourceAmount, ResourceKey, ResourceKind, ResourceUse, measure_resources};
pub use sites::measure_sites;
pub use sources::{FORMER_SOURCE, LINE_SOURCE, PROBE_SOURCE, UNTRUSTED_ADVICE};
pub use sources::{FormerHour, RequestSource, SourceHour, SourceKey, SourceSelection};
pub use sources::{is_proxy_metric, is_request_metric};
