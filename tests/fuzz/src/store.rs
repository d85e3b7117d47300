//! The stored formats.

mod batch_entry;
mod correlated_lines;
mod correlated_samples;
mod correlated_spans;
mod log_filters;
mod log_lines;
mod log_part;
mod log_reader;
mod log_rollup;
mod metric_reader;
mod period_index;
mod span_reader;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![
    batch_entry,
    correlated_lines,
    correlated_samples,
    correlated_spans,
    log_filters,
    log_lines,
    log_reader,
    log_rollup,
    metric_reader,
    period_index,
    span_reader
];
