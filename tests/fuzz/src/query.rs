//! Queries, and the lines that they read.

mod delete_selector;
mod line_patterns;
mod logql;
mod logql_stages;
mod logql_template;
mod promql;
mod traceql;

use crate::target::{FuzzTarget, targets};

pub const TARGETS: &[FuzzTarget] =
    targets![delete_selector, line_patterns, logql, logql_stages, logql_template, promql, traceql];
