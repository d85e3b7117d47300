//! Promtail's jobs and pipeline stages, as its documentation describes them. `dialect` selects Alloy's rules instead.
//!
//! - A [`LogJob`] relabels a target into a stream, and has the stages.
//! - A [`PipelineRun`] takes the lines of one file, container or connection through them, into a [`LineSink`].
//! - A [`Redactor`] runs the stage `replace` for the limits of a tenant, in distributors and imports.
//!   `divided_lines` lets it see the long lines of containers in one piece.
//! - `entry` is a line on its way. `pipeline` reads the list of stages, and `stages` has what each does.
//! - `run` has the state between lines: held lines, and the streams that were used last.
//! - `label_cap` limits the label values that the content of lines can create.

mod dialect;
mod divided_lines;
mod entry;
mod field_map;
mod job;
mod label_cap;
mod pipeline;
mod redactor;
mod run;
mod sink;
mod source_offsets;
mod stages;

pub use divided_lines::redact_divided_lines;
pub use job::{LogJob, LogTargetError};
pub use label_cap::DEFAULT_MAX_LABEL_VALUES;
pub use redactor::{RedactionRun, Redactor, shift_range_nanos};
pub use run::PipelineRun;
pub use sink::{LineSink, PipelineLine};
