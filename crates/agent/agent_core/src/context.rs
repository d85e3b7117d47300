//! What every source of the agent is given: where its rows go, under which tenant, and where it reports its state.
//!
//! - A [`SourceContext`] has all of that. Its [`OutputRoute`]s name the destinations.
//! - A [`LogWriter`] collects lines of [`LogStream`]s with the positions behind them. [`DistinctTimes`] keeps equal
//!   lines apart.
//! - The [`SampleWriter`] collects the [`SampleRequest`]s of all sources. [`LiveSeries`] end with their source.
//! - A [`TenantPolicy`] decides the tenant of a pod or target.

mod distinct_times;
mod ended_series;
mod log_writer;
mod route;
mod sample_request;
mod sample_writer;
mod source;
mod tenant_policy;

pub use distinct_times::DistinctTimes;
pub use log_writer::{LOG_BATCH_WAIT, LogStream, LogWriter, MAX_LINE_BYTES};
pub use route::OutputRoute;
pub use sample_request::{SERIES_FIELD, SampleRequest, put_label};
pub use sample_writer::{LiveSeries, SAMPLE_BATCH_BYTES, SampleWriter, TenantRequests};
pub use source::SourceContext;
pub use tenant_policy::{NAMESPACE_LABEL, TENANT_LABEL, TenantPolicy, TenantPolicyError};
