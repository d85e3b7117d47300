//! The series in which Ouro stores the health of a tenant's applications.

/// 1, with the labels `service_name` and `health`.
pub const HEALTH_METRIC: &str = "ouro_application_health";
/// 1, with the labels `service_name`, `badge` and `namespace`.
pub const INFO_METRIC: &str = "ouro_application_info";
pub const HEALTH_METRICS: [&str; 2] = [HEALTH_METRIC, INFO_METRIC];

/// So many of a tenant's health series count against no limit or cost in each shard: enough for 2,000 applications whose
/// states change. There is a bound because a client can push these names too.
pub const MAX_FREE_SERIES: u64 = 10_000;

/// Marks a ruler's push of these series. A distributor ignores it in a client's request.
pub const HEALTH_PUSH_HEADER: &str = "x-ouro-health-series";
