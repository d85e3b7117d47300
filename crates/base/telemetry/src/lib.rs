//! Ouro's own log, metrics and traces. They can also be stored in Ouro, as tenant `ouro`.

mod audit;
pub mod build_info;
mod exposition;
mod histogram;
mod log;
mod log_capture;
mod log_level;
mod process_metrics;
mod span_capture;
mod tenant_metrics;
pub mod traces;

pub use audit::audit;
pub use exposition::{ExposedKind, ExposedMetric, Exposition};
pub use histogram::DurationHistogram;
pub use log::{LogFormat, LogSettings, LogSetupError, start_log};
pub use log_capture::{CapturedLine, CapturedLog};
pub use process_metrics::write_process_metrics;
pub use span_capture::{CapturedSpan, CapturedSpans};
pub use tenant_metrics::TenantMetrics;
