//! The time range of the requests that span metrics answer.

use crate::api::loki::request::check_query_range;
use crate::api::request_params::RequestParams;
use crate::api::tempo::params::parse_count;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use model::clock::unix_millis;

/// Later times have no nanoseconds in 64 bits.
pub const MAX_TIME_MS: usize = (i64::MAX / 1_000_000) as usize;

#[derive(Debug, Clone, Copy)]
pub struct JaegerLookback {
    /// Unix milliseconds.
    pub end_ms: i64,
    pub length_ms: i64,
}

impl JaegerLookback {
    pub fn parse(params: &RequestParams, default_ms: usize) -> Result<JaegerLookback, QueryError> {
        Ok(JaegerLookback {
            end_ms: parse_count(params, "endTs", 0..=MAX_TIME_MS)?.map_or_else(unix_millis, |end| end as i64),
            length_ms: parse_count(params, "lookback", 1..=MAX_TIME_MS)?.unwrap_or(default_ms) as i64,
        })
    }

    pub fn check_length(self, context: &QueryContext) -> Result<(), QueryError> {
        check_query_range(&context.limits, 0, self.length_ms * 1_000_000)
    }
}
