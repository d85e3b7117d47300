//! Evaluates consecutive rules of a group for a ruler. The ruler sends a rule that gets no result here as a query of its
//! own, which has the whole limits of a query and reports the error.

use super::request::{PrometheusRequest, parse_promql};
use crate::api::{prometheus_json, query_result};
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use axum::response::{IntoResponse, Response};
use promql::PromqlExpr;
use promql::rule_batch::{BatchAnswer, BatchResult, BatchSeries, MAX_SHARED_BYTES, RuleBatch};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// No further rule begins after this time or this much output, so that a batch is about as short and small as a query.
const MAX_BATCH_DURATION: Duration = Duration::from_secs(1);
const MAX_RESULT_BYTES: usize = 256 << 10;

pub async fn evaluate_rules(request: PrometheusRequest) -> Response {
    match answer_batch(request).await {
        Ok(answer) => answer.encode().into_response(),
        Err(error) => prometheus_json::failure(&error),
    }
}

async fn answer_batch(request: PrometheusRequest) -> Result<BatchAnswer, QueryError> {
    let batch = RuleBatch::decode(&request.body).ok_or_else(|| QueryError::bad_input("invalid batch of rules"))?;
    let exprs: Vec<PromqlExpr> = batch.rules.iter().map_while(|rule| parse_promql(&rule.query).ok()).collect();
    request.run_complete(Arc::new(move |context| Ok(evaluate_batch(context, &batch, &exprs)))).await
}

fn evaluate_batch(context: &QueryContext, batch: &RuleBatch, exprs: &[PromqlExpr]) -> BatchAnswer {
    let bounded = context.metrics.with_head_limit(MAX_SHARED_BYTES as u64);
    let mut series = BatchSeries::new(&context.metrics, batch.time);
    if batch.shares_reads {
        series.share_reads(exprs, &bounded, &context.promql_options("", None));
    }
    let batch_begun = Instant::now();
    let mut results = Vec::new();
    let mut result_bytes = 0;
    for (rule, expr) in batch.rules.iter().zip(exprs) {
        let begun = Instant::now();
        let options = context.promql_options(&rule.query, None);
        let Ok(answer) = promql::evaluate_instant(&series, expr, batch.time, &options) else { break };
        let Ok(samples) = query_result::encode_answer(&answer) else { break };
        result_bytes += samples.len() + rule.recording.as_ref().map_or(0, |target| target.added_bytes(&answer.value));
        results.push(BatchResult { samples, took: begun.elapsed() });
        if result_bytes > MAX_RESULT_BYTES || batch_begun.elapsed() > MAX_BATCH_DURATION {
            break;
        }
        if let Some(target) = &rule.recording {
            series.record(target, answer.value);
        }
    }
    BatchAnswer { results, has_too_many_series: series.has_too_many_series() }
}
