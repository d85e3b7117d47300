//! The data model that every crate shares: tenants, series, matchers, rows, ids, sizes, durations and error reasons.
//!
//! Apart from reading the [`clock`], this crate does no I/O. It does not define how rows are sent or stored.

pub mod calendar;
pub mod clock;
pub mod duration;
pub mod go_float;
pub mod go_regex;
pub mod health_series;
pub mod histogram;
pub mod id;
mod invalid_setting;
pub mod label_sets;
pub mod labels;
mod locking;
pub mod matcher;
mod matcher_pattern;
mod per_signal;
pub mod percent;
pub mod query_memory;
pub mod quoting;
pub mod reason;
pub mod role;
pub mod rows;
mod rule_language;
mod shard_counts;
pub mod shared_times;
pub mod signal;
pub mod size;
pub mod tenant;
pub mod time_cutoff;
pub mod time_range;

pub use duration::DurationDialect;
pub use go_regex::{GoRegex, GoRegexError, RegexBudget, RegexCaptures, RegexReplacement, SearchCancellation};
pub use histogram::Histogram;
pub use id::{BatchId, GroupId, ShardId};
pub use invalid_setting::InvalidSetting;
pub use label_sets::LabelSets;
pub use labels::{Labels, LabelsBuilder, PackedLabels};
pub use locking::lock;
pub use matcher::{MatchOp, Matcher};
pub use per_signal::PerSignal;
pub use query_memory::{MemoryError, MemoryPool, MemoryReservation, QueryMemory};
pub use quoting::{quote, quoted};
pub use reason::Reason;
pub use role::Role;
pub use rows::{Exemplar, LogPage, MetricMetadata, SeriesSamples, StreamRowCounts, TimeGrid};
pub use rule_language::RuleLanguage;
pub use shard_counts::ShardCounts;
pub use shared_times::SharedTimes;
pub use signal::Signal;
pub use size::ByteSize;
pub use tenant::TenantId;
pub use time_cutoff::TimeCutoff;
pub use time_range::TimeRange;
