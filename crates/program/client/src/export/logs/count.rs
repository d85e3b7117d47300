//! Counts lines with metric queries, which do not share the faults of pages.

use crate::export::windows::QueryWindows;
use crate::http::{ApiClient, RequestError, parse_response};
use anyhow::{Context, ensure};
use logql::ast::LogExpr;
use model::{Labels, TimeRange};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::time::Duration;

pub const MILLISECOND_NS: i64 = 1_000_000;
const MIN_WINDOW_MS: i64 = 60_000;
const MAX_FAILURES_IN_A_ROW: u32 = 8;
const RETRY_PAUSE: Duration = Duration::from_millis(250);

#[derive(Deserialize)]
struct VectorResponse {
    data: VectorData,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct VectorData {
    result: Vec<VectorSample>,
}

#[derive(Deserialize)]
struct VectorSample {
    #[serde(default)]
    metric: BTreeMap<String, String>,
    value: (IgnoredAny, String),
}

/// Durations in LogQL are whole milliseconds, so a fraction of one at the start of the range is not counted.
pub async fn count_lines(client: &ApiClient, query: &LogExpr, range: TimeRange) -> Result<u64, RequestError> {
    // In milliseconds before the end.
    let ages = 0..(range.max + 1 - range.min) / MILLISECOND_NS;
    let mut windows = QueryWindows::new(&ages, ages.end, MIN_WINDOW_MS);
    let mut lines = 0u64;
    let mut failures = 0;
    while let Some(window) = windows.next() {
        let text = format!("sum(count_over_time({query:#} [{}ms]))", window.end - window.start);
        match fetch_vector(client, text, range.max - window.start * MILLISECOND_NS).await {
            Ok(counts) => {
                lines = counts.iter().fold(lines, |sum, (_, count)| sum.saturating_add(*count));
                failures = 0;
            }
            Err(error) => {
                failures += 1;
                let is_narrower = error.is_too_large && windows.split_window(&window).is_some();
                if failures == MAX_FAILURES_IN_A_ROW || !(is_narrower || error.is_retryable) {
                    return Err(error);
                }
                if !is_narrower {
                    tokio::time::sleep(RETRY_PAUSE * failures).await;
                }
                windows.rewind(window.start);
            }
        }
    }
    Ok(lines)
}

/// Runs an instant query whose values are counts. The time is in Unix nanoseconds.
pub async fn fetch_vector(client: &ApiClient, query: String, time: i64) -> Result<Vec<(Labels, u64)>, RequestError> {
    // A warning ends the count at once. The status 503 would be retried, although a damaged object stays damaged.
    let params = [("query", query), ("time", time.to_string()), ("partial_response", "true".to_owned())];
    let answer = client.get_bytes("/loki/api/v1/query", &params, ("Accept", "application/json")).await?;
    parse_vector(&answer).map_err(RequestError::permanent)
}

fn parse_vector(answer: &[u8]) -> anyhow::Result<Vec<(Labels, u64)>> {
    let answer: VectorResponse = parse_response(answer)?;
    ensure!(answer.warnings.is_empty(), "the response is incomplete: {}", answer.warnings.join("; "));

    let mut counts = Vec::new();
    for VectorSample { metric, value: (_, text) } in answer.data.result {
        let count = text.parse::<f64>().ok().filter(|count| *count >= 0.0 && count.fract() == 0.0);
        let count = count.with_context(|| format!("the response has the invalid count {text:?}"))?;
        counts.push((Labels::from_pairs(metric), count as u64));
    }
    Ok(counts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_answers_are_counts() {
        for (answer, want) in [
            (r#"{"data":{"result":[{"metric":{},"value":[1,"1e+06"]}]}}"#, Some(1_000_000)),
            (r#"{"data":{"result":[]}}"#, Some(0)),
            (r#"{"data":{"result":[]},"warnings":["partial"]}"#, None),
            (r#"{"data":{"result":[{"value":[1,"NaN"]}]}}"#, None),
            (r#"{"data":{"result":[{"value":[1,"-1"]}]}}"#, None),
            ("<html>", None),
        ] {
            let counts = parse_vector(answer.as_bytes()).ok();
            assert_eq!(counts.map(|counts| counts.iter().map(|(_, count)| count).sum::<u64>()), want, "{answer}");
        }
    }
}
