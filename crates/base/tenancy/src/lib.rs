//! Tenants' limits, and the admission of requests.
//!
//! A [`RequestCaller`] has the credential of a request and the tenants that it names. [`admit_write`], [`admit_reads`]
//! and [`admit_manage`] check its [`AccessGrants`] and return a `TenantAccess`. Code that stores or reads a tenant's
//! rows requires one, and only this crate can create it. [`TenantLimits`] can change while the process runs;
//! `LimitTable` has the current ones. [`RefusalLog`] remembers why rows of a tenant were not stored.

mod admit;
mod alerting;
mod caller;
mod error;
mod grants;
mod ha;
mod inheritance;
mod limit_table;
mod limits;
mod otlp;
mod rate_limit;
mod redaction;
mod refusal_log;
mod relabel;
mod retention;
mod shards;
mod traces;

pub use admit::{
    EditAccess, ManageAccess, ReadAccess, TenantAccess, WriteAccess, admit_edit, admit_manage, admit_reads,
    admit_write, join_tenants,
};
pub use alerting::{NotificationLimits, RuleLimits, ShippedRules};
pub use caller::{CredentialLookup, ProviderAccount, RequestCaller, TENANT_HEADER, VerifiedCredential};
pub use error::TenancyError;
pub use grants::{AccessGrants, TenantRight};
pub use ha::HaSettings;
pub use inheritance::merge_limits;
pub use limit_table::{LimitOverrides, LimitTable};
pub use limits::TenantLimits;
pub use otlp::{DeltaPolicy, DiscoverySettings, OtlpNaming, OtlpSettings};
pub use rate_limit::RateLimitStatus;
pub use redaction::{RedactionRule, RedactionSettings};
pub use refusal_log::{REFUSAL_HOURS, RefusalEntry, RefusalLog};
pub use relabel::{LabelPair, RelabelAction, RelabelError, RelabelOutcome, RelabelRules, RelabelSettings};
pub use retention::{RetentionSettings, ShorterRetention};
pub use shards::{SeriesShare, ShardSetting, key_position};
pub use traces::{TraceLimits, TraceSamplingSettings};
