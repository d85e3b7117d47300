//! The bodies of pushes.

mod inflate;
mod job_schedule;
mod json_array;
mod lines;
mod loki_json;
mod loki_push;
mod otlp;
mod remote_write;
mod sentry_items;
mod span_check;
mod stream_labels;
mod zipkin;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] = targets![
    inflate,
    job_schedule,
    json_array,
    lines,
    loki_json,
    loki_push,
    otlp,
    remote_write,
    sentry_items,
    span_check,
    stream_labels,
    zipkin
];
