//! Tells how applications are doing and what changed in their logs, without a query. The crate does no I/O.
//!
//! - `summary` counts the patterns (see the crate `line_reading`) of a row group by stream and time. These summaries
//!   are stored and cached. Those of many row groups can be folded into one by application.
//! - `marks` mutes the errors in them that a tenant has resolved or ignores.
//! - `health` judges each application by the summaries and metrics of its last days.
//! - `tally` adds summaries up on the steps of a request (`steps`), and `variants` merges similar patterns.
//!   `long_tail` bounds their number in tallies and folds, and `endpoints` that of the paths of requests.
//! - `overview` and `changes` build their responses of a tally, with the tests in `statistics`.
//! - [`traces`] tells from spans where the time of views and tasks goes.

mod application;
mod changes;
mod companions;
mod endpoints;
mod explanation;
mod health;
mod long_tail;
mod marks;
mod overview;
mod report;
mod statistics;
mod steps;
mod summary;
mod tally;
pub mod traces;
mod variants;

pub use application::selects_whole_applications;
pub use changes::{
    ApplicationFinding, ChangeKind, ChangeReport, FieldChange, FieldSampler, PatternChange, SampledChange,
    compare_samples, compare_with_last_week, compared_interval, find_changes, find_error_rise, find_trouble,
    week_earlier,
};
pub use health::{
    ApplicationHealth, DETAIL_SECONDS, DurationSample, HABIT_SECONDS, HealthEvidence, HealthFinding, HealthInput,
    HealthVerdict, MeasuredApplication, MeasuredRequests, ProcessSeries, ProcessSignal, RequestFigures, TroubleKind,
    judge_applications,
};
pub use line_reading::{LineSeverity, fold_event};
pub use marks::{ActiveMarks, ErrorMark, MutedFailures};
pub use overview::{ErrorReport, OverviewReport, build_overview, list_errors, overview_steps};
pub use report::{InsightInput, PatternReport, format_pattern_filters};
pub use steps::{COARSE_RESOLUTION_SECONDS, CountSteps, SecondsInterval};
pub use summary::{LogSummary, SUMMARY_VERSION, StepFold, SummaryBuilder, SummaryDetail, SummaryFold};
