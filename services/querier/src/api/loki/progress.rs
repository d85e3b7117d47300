//! The parameter `progress=true` of `query_range`.
//!
//! A quick query gets the usual response. A longer one gets JSON lines: reports while it runs, and then its answer or
//! its error. The body drives the query, so closing the connection cancels it.

use super::request::{DataWithWarnings, failure, respond};
use crate::api::body_pieces::charged_piece;
use crate::api::loki_json;
use crate::api::response_data::ResponseData;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use crate::log_execution::read_observers::SearchedFraction;
use crate::read_control::read_budget::ReadBudget;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use logql::{LinePreview, StreamEntries};
use model::lock;
use serde_json::json;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use tokio::time::timeout;

const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Bounds the lines of a report, which are not charged.
const MAX_PREVIEW_BYTES: usize = 512 << 10;

/// What a running query tells its response.
#[derive(Default)]
pub struct SearchProgress {
    pub searched: SearchedFraction,
    /// Also keeps the memory of the answer charged.
    budget: OnceLock<Arc<ReadBudget>>,
    /// The streams that were found so far as JSON, unless they are reported already.
    streams: Mutex<Option<String>>,
}

impl SearchProgress {
    pub fn follow(&self, context: &QueryContext) {
        self.budget.get_or_init(|| context.budget.clone());
    }

    /// `arrange` turns the engine's lines into the streams of a response.
    pub fn preview(
        self: Arc<Self>,
        detail: loki_json::EntryDetail,
        arrange: impl Fn(Vec<StreamEntries>) -> Vec<StreamEntries> + Send + Sync + 'static,
    ) -> LinePreview {
        let show = move |found| {
            let mut streams = String::new();
            loki_json::write_streams(&mut streams, &arrange(found), detail);
            *lock(&self.streams) = Some(streams);
        };
        LinePreview { interval: REPORT_INTERVAL / 2, max_bytes: MAX_PREVIEW_BYTES, show: Arc::new(show) }
    }

    fn take_report(&self) -> String {
        let searched = *lock(&self.searched);
        let progress = json!({ "searched": searched, "bytes": self.budget.get().map_or(0, |budget| budget.read()) });
        let streams = lock(&self.streams).take();
        let data = streams.map(|streams| format!(r#","data":{{"resultType":"streams","result":{streams}}}"#));
        format!("{{\"status\":\"running\",\"progress\":{progress}{}}}\n", data.unwrap_or_default())
    }
}

type QueryAnswer = Result<DataWithWarnings<ResponseData>, QueryError>;

pub async fn respond_with_progress(
    mut query: BoxFuture<'static, QueryAnswer>,
    progress: Arc<SearchProgress>,
) -> Response {
    if let Ok(answer) = timeout(REPORT_INTERVAL, &mut query).await {
        return respond(answer);
    }

    let first = ResponseData::from(progress.take_report());
    let reported = progress.clone();
    let rest = stream::unfold(Some((query, reported)), |running| async move {
        let (mut query, progress) = running?;
        Some(match timeout(REPORT_INTERVAL, &mut query).await {
            Ok(answer) => (last_line(answer), None),
            Err(_) => (progress.take_report().into(), Some((query, progress))),
        })
    });
    let pieces = stream::iter([first]).chain(rest).flat_map(ResponseData::into_pieces);
    let charged = pieces.map_ok(move |piece| charged_piece(piece.into(), progress.budget.get().cloned()));

    // The second header keeps nginx from collecting the reports.
    let headers = [("content-type", "application/x-ndjson"), ("x-accel-buffering", "no")];
    (headers, Body::from_stream(charged)).into_response()
}

fn last_line(answer: QueryAnswer) -> ResponseData {
    let mut line = match answer {
        Ok((data, warnings)) => loki_json::wrap_success(data, &warnings),
        Err(error) => {
            let code = failure(&error).status().as_u16();
            json!({ "status": "error", "code": code, "error": error.text }).to_string().into()
        }
    };
    line.end_mut().push('\n');
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use serde_json::Value;
    use tokio::time::sleep;

    /// Returns the status and the body for a query that has found something after 700 ms.
    async fn run_for(millis: u64, answer: QueryAnswer) -> (u16, String) {
        let progress = Arc::new(SearchProgress::default());
        let reported = progress.clone();
        let query = async move {
            sleep(Duration::from_millis(millis.min(700))).await;
            *lock(&reported.searched) = Some(0.5);
            (reported.preview(loki_json::EntryDetail::Plain, |found| found).show)(Vec::new());
            sleep(Duration::from_millis(millis.saturating_sub(700))).await;
            answer
        };

        let (parts, body) = respond_with_progress(query.boxed(), progress).await.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.expect("a body");
        (parts.status.as_u16(), String::from_utf8_lossy(&body).into_owned())
    }

    #[tokio::test(start_paused = true)]
    async fn a_quick_query_gets_the_usual_response() {
        let answer = Ok(("1".to_owned().into(), Vec::new()));
        assert_eq!(run_for(400, answer).await, (200, r#"{"status":"success","data":1}"#.to_owned()));
        assert_eq!(run_for(400, Err(QueryError::bad_input("no"))).await, (400, "no".to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_query_reports_until_it_ends() {
        let half = json!({ "searched": 0.5, "bytes": 0 });
        let warned = Ok(("1".to_owned().into(), vec!["w".to_owned()]));
        for (answer, last) in [
            (warned, json!({ "status": "success", "data": 1, "warnings": ["w"] })),
            (Err(QueryError::bad_input("a\nb")), json!({ "status": "error", "code": 400, "error": "a\nb" })),
        ] {
            let (_, body) = run_for(1_700, answer).await;
            let lines: Vec<Value> = body.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
            let want = [
                json!({ "status": "running", "progress": { "searched": null, "bytes": 0 } }),
                json!({ "status": "running", "progress": half, "data": { "resultType": "streams", "result": [] } }),
                json!({ "status": "running", "progress": half }),
                last,
            ];
            assert_eq!(lines, want);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn dropping_the_response_drops_the_query() {
        let (sender, query) = tokio::sync::oneshot::channel::<QueryAnswer>();
        let response = respond_with_progress(query.map(|sent| sent.expect("sent")).boxed(), Arc::default()).await;
        assert!(!sender.is_closed());
        drop(response);
        assert!(sender.is_closed());
    }
}
