//! `ouro tail`: prints new lines as they arrive, and reconnects if the connection is lost.

use crate::args::TailArgs;
use anyhow::{Context, bail};
use client::http::{ApiClient, parse_response};
use client::language::with_double_quotes;
use client::query_response::{LabelStrings, series_name};
use model::clock::unix_nanos;
use outbound::backoff::RetryBackoff;
use printing::{format_local_time, printable, printable_json, single_line};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;
use std::time::Duration;

const TAIL_PATH: &str = "/loki/api/v1/tail";
const RETRY_BACKOFF: RetryBackoff = RetryBackoff::new(Duration::from_secs(1), Duration::from_secs(15));
/// A new connection requests lines from this many nanoseconds before the newest one, because lines may arrive late.
const RESUME_OVERLAP_NS: i64 = 5_000_000_000;
/// Maximum number of existing lines that the server sends after a connection is made.
const MAX_BACKLOG_LINES: u32 = 5000;
/// Maximum length of a response row, in bytes.
const MAX_ROW_BYTES: usize = 256 << 20;

/// A row of the response.
#[derive(Debug, PartialEq, Deserialize)]
#[serde(untagged)]
enum TailRow {
    Line {
        time: String,
        labels: LabelStrings,
        line: String,
    },
    /// The server has dropped this many lines before the next one.
    Dropped {
        dropped: u64,
    },
}

/// An event to print.
#[derive(Debug, PartialEq)]
enum TailEvent {
    /// Unix nanoseconds, labels, line.
    Line(i64, String, String),
    Dropped(u64),
    /// Too many lines arrived without a connection, so older ones are missing.
    Gap,
    /// The connection was lost, with the reason.
    Disconnected(String),
}

pub async fn tail_lines(args: TailArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?;
    let since = settings::duration::parse(&args.since).context("--since")?;
    let since = i64::try_from(since.as_nanos()).unwrap_or(i64::MAX);
    let json = args.json;
    let query = with_double_quotes(&args.query).unwrap_or(args.query);
    follow_lines(&client, &query, unix_nanos().saturating_sub(since), RETRY_BACKOFF, |shown| print_event(&shown, json))
        .await
}

/// Passes events to `show` until an error that a retry cannot help.
async fn follow_lines(
    client: &ApiClient,
    query: &str,
    from: i64,
    mut backoff: RetryBackoff,
    mut show: impl FnMut(TailEvent) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut position = TailPosition::new(from);
    let mut is_first = true;
    loop {
        let params = [
            ("query", query.to_owned()),
            ("start", position.start().to_string()),
            ("limit", MAX_BACKLOG_LINES.to_string()),
        ];
        let why = match client.open_stream(TAIL_PATH, &params, "application/x-ndjson").await {
            Err(error) if is_first || !error.is_retryable => return Err(error.source),
            Err(error) => format!("{:#}", error.source),
            Ok(mut response) => {
                is_first = false;
                let mut rows = TailRowReader::default();
                loop {
                    match response.chunk().await {
                        Ok(Some(chunk)) => {
                            for row in rows.read_rows(&chunk)? {
                                position.accept_row(row)?.into_iter().try_for_each(&mut show)?;
                            }
                            backoff.reset();
                        }
                        Ok(None) => break "the server closed it".to_owned(),
                        Err(error) => break format!("{:#}", anyhow::Error::from(error)),
                    }
                }
            }
        };
        show(TailEvent::Disconnected(why))?;
        position.resume();
        tokio::time::sleep(backoff.next_pause()).await;
    }
}

/// Splits the response into rows.
#[derive(Default)]
struct TailRowReader {
    /// The start of an incomplete row.
    rest: Vec<u8>,
}

impl TailRowReader {
    fn read_rows(&mut self, chunk: &[u8]) -> anyhow::Result<Vec<TailRow>> {
        let mut rows = Vec::new();
        for part in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.rest.extend_from_slice(part);
            if self.rest.len() > MAX_ROW_BYTES {
                bail!("a row of the response has more than {MAX_ROW_BYTES} bytes");
            }
            if part.ends_with(b"\n") {
                rows.push(parse_response(&self.rest)?);
                self.rest.clear();
            }
        }
        Ok(rows)
    }
}

/// The position in the stream of lines, so that the next connection continues there.
struct TailPosition {
    /// Unix nanoseconds.
    first_start: i64,
    newest: Option<i64>,
    /// Times and hashes of the newest lines, to recognize them.
    recent_lines: BTreeSet<(i64, u64)>,
    /// The newest time when the current connection was made. `None` on the first connection.
    resumed_at: Option<i64>,
    /// Whether the current connection has returned a line.
    has_received_line: bool,
}

impl TailPosition {
    fn new(first_start: i64) -> TailPosition {
        TailPosition {
            first_start,
            newest: None,
            recent_lines: BTreeSet::new(),
            resumed_at: None,
            has_received_line: false,
        }
    }

    /// Returns the time from which to request lines.
    fn start(&self) -> i64 {
        self.newest.map_or(self.first_start, |newest| newest.saturating_sub(RESUME_OVERLAP_NS).max(self.first_start))
    }

    /// Prepares for a new connection.
    fn resume(&mut self) {
        self.resumed_at = self.newest;
        self.has_received_line = false;
    }

    /// Returns the events for a row. Lines that were printed before are skipped.
    fn accept_row(&mut self, row: TailRow) -> anyhow::Result<Vec<TailEvent>> {
        let (time, labels, line) = match row {
            TailRow::Dropped { dropped } => return Ok(vec![TailEvent::Dropped(dropped)]),
            TailRow::Line { time, labels, line } => (time, series_name(&labels), line),
        };
        let time: i64 =
            time.parse().with_context(|| format!("the response has a line with the invalid time {time:?}"))?;
        let mut shown = Vec::new();
        // The oldest lines come first. Unless lines are missing, the first one was printed before.
        if !std::mem::replace(&mut self.has_received_line, true)
            && self.resumed_at.is_some_and(|resumed| time > resumed)
        {
            shown.push(TailEvent::Gap);
        }
        let mut hasher = DefaultHasher::new();
        (&labels, &line).hash(&mut hasher);
        let is_new = self.recent_lines.insert((time, hasher.finish()));
        // A connection returns each line once, so equal lines are different ones.
        if is_new || self.resumed_at.is_none_or(|resumed| time > resumed) {
            shown.push(TailEvent::Line(time, labels, line));
        }
        if self.newest.is_none_or(|newest| time > newest) {
            self.newest = Some(time);
            let oldest = time.saturating_sub(RESUME_OVERLAP_NS);
            while self.recent_lines.first().is_some_and(|(time, _)| *time < oldest) {
                self.recent_lines.pop_first();
            }
        }
        Ok(shown)
    }
}

fn print_event(shown: &TailEvent, json: bool) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    match shown {
        TailEvent::Line(time, labels, line) if json => {
            let event = serde_json::json!({"time": time.to_string(), "labels": labels, "line": line});
            writeln!(out, "{}", printable_json(&event.to_string()))?;
        }
        TailEvent::Line(time, labels, line) => {
            // Further lines of an entry are indented, so that they cannot imitate another one.
            let line = printable(line).replace('\n', "\n    ");
            writeln!(out, "{}  {}  {line}", format_local_time(*time), single_line(labels))?;
        }
        TailEvent::Dropped(count) => {
            eprintln!("ouro: {count} lines were dropped, because they arrived faster than they were read")
        }
        TailEvent::Gap => {
            eprintln!("ouro: only the newest {MAX_BACKLOG_LINES} lines since the connection was lost follow")
        }
        TailEvent::Disconnected(why) => eprintln!("ouro: connection lost, reconnecting: {why}"),
    }
    out.flush()?;
    Ok(())
}

#[cfg(test)]
mod tests;
