//! Tells how applications are doing and what changed in their logs, without a query. The crate does no I/O.
//!
//! - `summary` counts the patterns (see the crate `line_reading`) of a row group by stream and time. These summaries
//!   are stored and cached. Those of many row groups can be folded into one by application.
//!   `time_table` adds up their counts by time.
//! - `marks` mutes the errors in them that a tenant has resolved or ignores.
//! - `jobs` tells from check-ins whether a scheduled job failed, took too long or was missed.
//! - `health` keeps a record of each application from its summaries and metrics, and judges it by that.
//! - `tally` adds summaries up on the steps of a request (`steps`), and `variants` merges similar patterns, such as those
//!   with `random_ids`. Exceptions with `unknown_frames` join those of the same text.
//!   `long_tail` bounds their number in tallies and folds, and `endpoints` that of the paths of requests.
//! - `failure_counts` counts the errors of one failure once, for the totals of a tally.
//! - `by_values` keeps the lines of an error apart by their values, and `row_values` tells which of these are causes.
//! - `overview`, `error_list` and `changes` build their responses of a tally, with the tests in `statistics`.
//!   `headline` shortens the messages in them, and `blind_spots` tells what an application fails to send.
//! - `joint_overview` joins the overviews of several tenants, and `status` shortens a tile to what is stored and sent.
//! - [`outages`] has the records of outages, and what they rest on. [`judge_calls`] has the calls of rulers.
//! - `objectives` tells whether an error budget burns fast.
//! - `error_history` adds the first and last line of each error, and its state.
//! - [`traces`] tells from spans where the time of views and tasks goes.

mod application;
mod blind_spots;
mod by_values;
mod changes;
mod companions;
mod endpoints;
mod error_history;
mod error_list;
mod explanation;
mod failure_counts;
mod headline;
mod health;
mod jobs;
mod joint_overview;
pub mod judge_calls;
mod long_tail;
mod marks;
mod objectives;
pub mod outages;
mod overview;
mod random_ids;
mod release_list;
mod report;
mod request_accounts;
mod row_values;
mod statistics;
mod status;
mod steps;
mod summary;
mod tally;
mod time_table;
pub mod traces;
mod unknown_frames;
mod value_meaning;
mod variants;

pub use application::{application_of, selects_whole_applications};
pub use blind_spots::{BlindSpot, BlindSpotKind};
pub use changes::{
    ApplicationFinding, ChangeKind, ChangeReport, FieldChange, FieldSampler, PatternChange, SampledChange,
    compare_samples, compare_with_last_week, compared_interval, find_changes, find_error_rise, find_trouble,
    week_earlier,
};
pub use error_history::{ErrorHistoryReport, ErrorHistoryRequest, ErrorState, TrackedError, track_errors};
pub use error_list::{ErrorReport, list_errors};
pub use health::{
    ApplicationHealth, DETAIL_SECONDS, DurationSample, HABIT_SECONDS, HealthEvidence, HealthFinding, HealthInput,
    HealthNotes, HealthVerdict, HostSignal, MeasuredApplication, MeasuredRequests, ProcessSeries, ProcessSignal,
    RequestFigures, TenantRecords, TroubleKind, cover_proxies, fold_site_logs, judge_applications, list_proxies,
};
pub use health::{NAMESPACE_LABELS, list_namesakes, namespace_of};
pub use jobs::{CheckIn, JobRecords, JobTrouble, JobTroubleKind, has_check_ins};
pub use joint_overview::join_overviews;
pub use line_reading::{LineSeverity, WILDCARD, fold_event, split_frame};
pub use marks::{ActiveMarks, ErrorMark, MutedFailures};
pub use objectives::{AvailabilityObjective, BurnEvidence, BurnVerdict, BurnVerdicts, TenantObjectives};
pub use overview::{OverviewReport, build_bare_overview, build_overview, overview_steps};
pub use release_list::{ReleaseListing, list_new_releases};
pub use report::{InsightInput, PatternReport, format_pattern_filters};
pub use request_accounts::{ProxyVerdict, compare_with_proxy, is_outnumbered};
pub use row_values::PatternVariant;
pub use status::{ApplicationStatus, STATUS_SELECTOR, StatusDetails, TenantStatus};
pub use steps::{COARSE_RESOLUTION_SECONDS, CountSteps, SecondsInterval};
pub use summary::{
    LogSummary, SUMMARY_VERSION, StepFold, SummaryBuilder, SummaryDetail, SummaryFold, remove_logged_copies,
};
pub use tally::OTHER_ERRORS_TITLE;
