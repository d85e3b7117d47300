//! Exports spans as lines of OTLP/JSON, the format of the OpenTelemetry Collector's file exporter.

use super::progress::ExportProgress;
use super::windows::QueryWindows;
use crate::http::{ApiClient, RequestError};
use bytes::Bytes;
use spans::api::{OtlpJsonDialect, OtlpJsonWriter, SpanWalker, WalkStep};
use std::io::Write;
use std::ops::Range;
use std::time::{Duration, Instant};

pub const ROW_NAME: &str = "spans";
const EXPORT_PATH: &str = "/api/v1/ouro/traces/export";
const FIRST_WINDOW_NS: i64 = 10_000_000_000;
/// Windows are chosen for responses of this size and duration.
const TARGET_BYTES: usize = 16 << 20;
const TARGET_DURATION: Duration = Duration::from_secs(10);
/// A line ends after the span that exceeds this. The collector reads lines of up to 1 MiB by default.
const LINE_BYTES: usize = 512 << 10;

/// Returns the number of spans.
pub async fn export_spans(
    client: &ApiClient,
    query: &str,
    range: &Range<i64>,
    out: &mut impl Write,
    progress: &mut ExportProgress,
) -> anyhow::Result<u64> {
    let mut windows = QueryWindows::new(range, FIRST_WINDOW_NS, 1);
    // Windows that must be requested again, the earliest last.
    let mut repeated = Vec::new();
    let mut spans = 0;
    while let Some(window) = repeated.pop().or_else(|| windows.next()) {
        let started = Instant::now();
        match fetch_spans(client, query, &window).await {
            Ok(request) => {
                let of_time = started.elapsed().div_duration_f64(TARGET_DURATION);
                windows.adapt_width(window.end - window.start, of_time.max(request.len() as f64 / TARGET_BYTES as f64));
                spans += write_lines(request, LINE_BYTES, out)?;
                progress.advance_to(window.end, spans);
            }
            Err(error) => repeated.extend(windows.plan_retry(window, error, progress).await?),
        }
    }
    out.flush()?;
    Ok(spans)
}

async fn fetch_spans(client: &ApiClient, query: &str, window: &Range<i64>) -> Result<Bytes, RequestError> {
    // A time of up to ten digits would be read as seconds.
    let [start, end] = [window.start, window.end].map(|nanos| format!("{nanos:012}"));
    let params = [("q", query.to_owned()), ("start", start), ("end", end)];
    client.get_bytes(EXPORT_PATH, &params, ("Accept", "application/x-protobuf")).await
}

/// Returns the number of spans.
fn write_lines(request: Bytes, line_bytes: usize, out: &mut impl Write) -> anyhow::Result<u64> {
    let mut writer = OtlpJsonWriter::new(OtlpJsonDialect::Otlp);
    let mut list = Vec::new();
    let mut spans = 0;
    let mut steps = SpanWalker::new(request).peekable();
    while let Some(step) = steps.next().transpose()? {
        writer.write_step(&mut list, &step)?;
        spans += u64::from(matches!(step, WalkStep::Span(_)));
        if !list.is_empty() && (list.len() >= line_bytes || steps.peek().is_none()) {
            writer.close(&mut list);
            out.write_all(&[&b"{\"resourceSpans\":["[..], &list, b"]}\n"].concat())?;
            list.clear();
        }
    }
    Ok(spans)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::ConnectionArgs;
    use axum::extract::RawQuery;
    use http::StatusCode;
    use spans::fixture::{PlainSpan, encode_request};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use wire::otlp::{OtlpSignal, from_json};

    const SECOND: i64 = 1_000_000_000;

    fn spans_at(starts: impl IntoIterator<Item = i64>) -> Vec<u8> {
        let span = |start: i64| PlainSpan::new(1, start as u64 + 1, 0, "span").at(start, 1);
        encode_request(&starts.into_iter().map(span).collect::<Vec<_>>())
    }

    /// Returns the starts of the spans of each line.
    fn read_lines(text: &[u8]) -> Vec<Vec<i64>> {
        let start =
            |step| if let Ok(WalkStep::Span(span)) = step { Some(span.start_time_unix_nano as i64) } else { None };
        let read = |line| SpanWalker::new(from_json(line, OtlpSignal::Traces).expect("OTLP").body.into());
        text.split_inclusive(|byte| *byte == b'\n').map(|line| read(line).filter_map(start).collect()).collect()
    }

    #[test]
    fn each_line_is_a_request() {
        for (starts, line_bytes, want) in
            [(0..0, 1, &[][..]), (0..2, 1, &[&[0][..], &[1]]), (0..2, LINE_BYTES, &[&[0, 1][..]])]
        {
            let mut text = Vec::new();
            write_lines(spans_at(starts).into(), line_bytes, &mut text).expect("lines");
            assert_eq!(read_lines(&text), want);
        }
    }

    #[tokio::test]
    async fn every_span_is_written_once_despite_limits_and_failures() {
        let starts = [0, 1, 2, 3, 10 * SECOND - 1, 10 * SECOND, 500 * SECOND];
        let requests = Arc::new(AtomicUsize::new(0));
        let answer = async move |RawQuery(query): RawQuery| {
            let times: Vec<i64> =
                query.expect("a query").split(['=', '&']).filter_map(|word| word.parse().ok()).collect();
            let selected: Vec<i64> = starts.into_iter().filter(|start| (times[0]..times[1]).contains(start)).collect();
            match requests.fetch_add(1, Ordering::Relaxed) % 3 {
                0 => Err((StatusCode::SERVICE_UNAVAILABLE, "no leader")),
                _ if selected.len() > 2 => Err((StatusCode::UNPROCESSABLE_ENTITY, "limits.query_memory")),
                _ => Ok(spans_at(selected)),
            }
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let routes = axum::Router::new().route(EXPORT_PATH, axum::routing::get(answer));
        tokio::spawn(axum::serve(listener, routes).into_future());

        let client = ApiClient::new(&ConnectionArgs { address, ..ConnectionArgs::default() }).expect("a client");
        let range = 0..600 * SECOND;
        let mut progress = ExportProgress::without_pauses(&range, Duration::from_secs(60));
        let mut text = Vec::new();
        let count = export_spans(&client, "{}", &range, &mut text, &mut progress).await.expect("an export");
        assert_eq!((count, read_lines(&text).concat()), (7, starts.to_vec()));
    }
}
