//! `tail`: sends new lines over a WebSocket in Loki's format, or as a stream of plain text or JSON lines.

use crate::api::api_request::ApiRequest;
use crate::api::loki::request::{LokiRequest, check_query_range, failure, parse_logql};
use crate::api::loki_json::{self, EntryDetail};
use crate::api::request_params::parse_loki_time;
use crate::error::QueryError;
use crate::federation::combined_limits::combine_limits;
use crate::tail::{LogTail, TailBatch, TailRequest};
use axum::body::{Body, Bytes};
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use eval::json;
use eval::source::LogDirection;
use futures::{SinkExt, StreamExt, stream};
use model::TenantId;
use model::clock::unix_nanos;
use node::StopSignal;
use std::fmt::Write;
use std::time::Duration;
use tenancy::{RequestCaller, TenantRight};
use tokio::time::{Instant, sleep, timeout};

/// The pause between two polls for new lines.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The longest `delay_for`, in seconds.
const MAX_DELAY_SECONDS: u64 = 5;
const HOUR_NS: i64 = 3_600_000_000_000;
/// A client that accepts nothing for this long is disconnected.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// An idle WebSocket gets a ping after this time.
const PING_INTERVAL: Duration = Duration::from_secs(15);
/// Clients send only pongs and close frames.
const MAX_FRAME_BYTES: usize = 16 << 10;
/// The maximum length of the reason in a close frame, set by the WebSocket protocol.
const MAX_CLOSE_REASON_BYTES: usize = 123;

/// A tail with its client's options.
struct TailSession {
    tail: LogTail,
    caller: RequestCaller,
    tenants: Vec<TenantId>,
    /// New lines wait this long, so that late lines can still be sorted.
    poll_interval: Duration,
    detail: EntryDetail,
    stopping: StopSignal,
}

pub async fn tail(upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>, request: ApiRequest) -> Response {
    let request = LokiRequest::from(request);
    // A request with an `Upgrade` header must be a valid WebSocket handshake.
    let upgrade = match upgrade {
        Ok(upgrade) => Some(upgrade),
        Err(rejection) if request.headers.contains_key(header::UPGRADE) => return rejection.into_response(),
        Err(_) => None,
    };
    let session = match begin_session(&request).await {
        Ok(session) => session,
        Err(error) => return failure(&error),
    };
    match upgrade {
        Some(upgrade) => {
            let upgrade = upgrade.max_message_size(MAX_FRAME_BYTES).max_frame_size(MAX_FRAME_BYTES);
            upgrade.on_upgrade(|socket| serve_websocket(socket, session))
        }
        None => serve_lines(&request, session),
    }
}

async fn begin_session(request: &LokiRequest) -> Result<TailSession, QueryError> {
    let expr = parse_logql(request.params.get("query").unwrap_or(""))?;
    let seconds =
        |text: &str| text.parse::<u64>().map_err(|_| QueryError::bad_input(format!("{text:?} is not a number")));
    let delay = request.params.get_parsed("delay_for", seconds)?.unwrap_or(0);
    if delay > MAX_DELAY_SECONDS {
        return Err(QueryError::bad_input(format!("delay_for can't be greater than {MAX_DELAY_SECONDS}")));
    }
    let admitted = request.admit_tenants()?;
    let limits = &combine_limits(&admitted);
    let now = unix_nanos();
    let longest = limits
        .max_query_range
        .map_or(HOUR_NS, |most| i64::try_from(most.as_nanos()).map_or(HOUR_NS, |most| most.min(HOUR_NS)));
    let start = request.params.get_parsed("start", parse_loki_time)?.unwrap_or_else(|| now.saturating_sub(longest));
    check_query_range(limits, start, now.max(start))?;
    let limit = request.limit(limits.max_log_rows)?;
    let tenants = admitted.iter().map(|own| own.tenant().clone()).collect();
    let tail = LogTail::begin(
        request.querier.state.executor.clone(),
        &request.querier.state.tails,
        admitted,
        TailRequest { expr, start, limit, levels: request.entry_detail().is_categorized() },
    )
    .await?;
    let poll_interval = POLL_INTERVAL.max(Duration::from_secs(delay));
    let stopping = request.querier.state.stopping.clone();
    Ok(TailSession {
        tail,
        caller: request.caller.clone(),
        tenants,
        poll_interval,
        detail: request.entry_detail(),
        stopping,
    })
}

impl TailSession {
    /// Returns the next lines, or an empty batch if none arrive for `most`. Returns `None` when the process stops.
    async fn next_batch(&mut self, most: Duration) -> Option<Result<TailBatch, QueryError>> {
        let begun = Instant::now();
        loop {
            if let Some(batch) = self.tail.take_batch() {
                return Some(Ok(batch));
            }
            if begun.elapsed() >= most {
                return Some(Ok(TailBatch::default()));
            }

            tokio::select! {
                () = self.stopping.wait() => return None,
                () = sleep(self.poll_interval) => {}
            }
            if let Err(error) =
                self.tenants.iter().try_for_each(|tenant| self.caller.recheck(tenant, TenantRight::Read))
            {
                return Some(Err(error.into()));
            }
            if let Err(error) = self.tail.poll().await {
                return Some(Err(error));
            }
        }
    }
}

impl TailBatch {
    fn is_empty(&self) -> bool {
        self.streams.is_empty() && self.dropped == 0
    }
}

async fn serve_websocket(socket: WebSocket, mut session: TailSession) {
    let (mut sink, mut stream) = socket.split();
    let disconnected = async {
        // Ignore everything but errors and close frames.
        while let Some(Ok(message)) = stream.next().await {
            if matches!(message, Message::Close(_)) {
                return;
            }
        }
    };
    let send = async {
        while let Some(batch) = session.next_batch(PING_INTERVAL).await {
            let (message, is_last) = match batch {
                Ok(batch) if batch.is_empty() => (Message::Ping(Bytes::new()), false),
                Ok(batch) => (Message::Text(encode_message(batch, session.detail).into()), false),
                Err(error) => (close_message(&error.text), true),
            };
            if !matches!(timeout(SEND_TIMEOUT, sink.send(message)).await, Ok(Ok(()))) || is_last {
                return;
            }
        }
        let bye = CloseFrame { code: close_code::AWAY, reason: "the querier is shutting down".into() };
        // The client may have disconnected already.
        let _ = timeout(SEND_TIMEOUT, sink.send(Message::Close(Some(bye)))).await;
    };
    tokio::select! {
        () = disconnected => {}
        () = send => {}
    }
}

fn close_message(why: &str) -> Message {
    let end = why.floor_char_boundary(MAX_CLOSE_REASON_BYTES);
    Message::Close(Some(CloseFrame { code: close_code::ERROR, reason: why[..end].into() }))
}

/// Encodes `{"streams":[…]}`, with `dropped_entries` if there are any.
fn encode_message(batch: TailBatch, detail: EntryDetail) -> String {
    let categorize = detail.is_categorized();
    let TailBatch { streams, dropped_entries: named, .. } = batch;
    let streams = if categorize { loki_json::group_by_stream(streams, LogDirection::Forward) } else { streams };
    let mut out = String::from("{\"streams\":");
    loki_json::write_streams(&mut out, &streams, detail);
    if !named.is_empty() {
        out.push_str(",\"dropped_entries\":");
        json::write_list(&mut out, &named, |out, (labels, time)| {
            // Writing to a string cannot fail.
            let _ = write!(out, "{{\"timestamp\":\"{time}\",\"labels\":");
            json::write_labels(out, labels);
            out.push('}');
        });
    }
    if categorize {
        out.push_str(",\"encodingFlags\":[\"categorize-labels\"]");
    }
    out.push('}');
    out
}

/// Returns a response whose body does not end.
fn serve_lines(request: &LokiRequest, session: TailSession) -> Response {
    let accept = request.headers.get(header::ACCEPT).and_then(|v| v.to_str().ok()).unwrap_or("");
    let is_json = accept.contains("json");
    let kind = if is_json { "application/x-ndjson" } else { "text/plain; charset=utf-8" };
    let parts = stream::unfold(Some(session), move |session| async move {
        let mut session = session?;
        match session.next_batch(Duration::MAX).await? {
            Ok(batch) => Some((Ok(Bytes::from(encode_lines(batch, is_json, session.detail))), Some(session))),
            Err(error) => Some((Err(error), None)),
        }
    });
    ([(header::CONTENT_TYPE, kind)], Body::from_stream(parts)).into_response()
}

/// Writes one line per row, oldest first. The number of dropped lines comes first.
fn encode_lines(batch: TailBatch, is_json: bool, detail: EntryDetail) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = match (batch.dropped, is_json) {
        (0, _) => Ok(()),
        (count, true) => writeln!(out, "{{\"dropped\":{count}}}"),
        (count, false) => writeln!(out, "# {count} lines were dropped because they arrived faster than they were read"),
    };
    let streams = &batch.streams;
    let mut rows: Vec<_> = streams.iter().flat_map(|s| s.entries.iter().map(|entry| (&s.labels, entry))).collect();
    rows.sort_by_key(|(_, entry)| (entry.time_ns, entry.position));
    for (labels, entry) in rows {
        if is_json {
            let _ = write!(out, "{{\"time\":\"{}\",\"labels\":", entry.time_ns);
            json::write_labels(&mut out, labels);
            out.push_str(",\"line\":");
            json::write_string(&mut out, &entry.line);
            if detail == EntryDetail::Fields {
                loki_json::write_line_fields(&mut out, labels, entry);
            }
            out.push('}');
        } else {
            out.push_str(&entry.line);
        }
        out.push('\n');
    }
    out
}
