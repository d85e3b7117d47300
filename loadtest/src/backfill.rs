//! Pushes the logs of a past time range as fast as the target accepts them, and prints what queries must answer.
//!
//! No line is repeated from a template, so objects and indexes get as many different words as those of real traffic.

use crate::args::BackfillCommand;
use crate::corpus::{BodyGenerator, PushBody};
use crate::logs::{ExpectedLine, LogGenerator};
use crate::send::PushSender;
use crate::state::BodyOutcome;
use anyhow::{Context, ensure};
use futures::future::join_all;
use reqwest::header::HeaderValue;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use wire::loki::{put_entry, put_stream};

const STREAMS: u32 = 480;
const LANES: u32 = 20;
/// The lanes divide this many consecutive rows among their bodies.
const ROUND_ROWS: i64 = 10_000;
const SECOND_NANOS: i64 = 1_000_000_000;
const PUSH_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Default, Serialize)]
struct PushedLines {
    raw_bytes: u64,
    /// By the Unix second at which their minute starts, and by `service_name`.
    counts: BTreeMap<i64, BTreeMap<&'static str, u64>>,
    pods: BTreeSet<String>,
    /// One line of each minute, with its time.
    samples: Vec<(i64, String)>,
    /// All lines with a text of `--watch`.
    watched: Vec<(i64, String)>,
}

pub async fn push_backfill(command: &BackfillCommand) -> anyhow::Result<ExitCode> {
    let new_generator = || LogGenerator::new(command.seed, STREAMS, LANES, 1, 1);
    let logs = new_generator();
    let protocol = BodyGenerator::Logs(new_generator());
    let sender = PushSender::new(&protocol, &command.target, PUSH_TIMEOUT, LANES as usize, Arc::default())?;
    let tenant = HeaderValue::try_from(command.tenant.as_str())?;
    let rate = i64::from(command.rate);
    let mut pushed = PushedLines::default();

    for minute in divide(i64::from(command.start) * rate..i64::from(command.end) * rate, 60 * rate) {
        for round in divide(minute, ROUND_ROWS) {
            let mut bodies = Vec::new();
            for (lane, first) in (0..LANES).zip(round.clone()) {
                let times = (first..round.end).step_by(LANES as usize).map(|row| time_of_row(row, rate));
                let rows: Vec<_> = times.map(|time| logs.unique_row(lane, time, command.packages)).collect();
                rows.iter().for_each(|row| pushed.record(row, &command.watch));
                bodies.push(encode_body(rows)?);
            }
            let outcomes = join_all(bodies.iter().map(|body| sender.send(&tenant, body))).await;
            let is_stored = outcomes.iter().all(|outcome| matches!(outcome, BodyOutcome::Acked));
            ensure!(is_stored, "a push failed: {:?}", sender.counters.errors());
        }
        if command.flush_minutes {
            let request = sender.client.post(format!("{}/flush?wait=true", sender.urls.next()));
            request.send().await?.error_for_status().context("a flush failed")?;
        }
    }

    println!("{}", serde_json::to_string(&pushed)?);
    Ok(ExitCode::SUCCESS)
}

fn divide(rows: Range<i64>, len: i64) -> impl Iterator<Item = Range<i64>> {
    let end = rows.end;
    rows.step_by(len as usize).map(move |start| start..end.min(start + len))
}

/// Rows are numbered from 1970 on. None is at a whole second, where ranges differ in whether they include it.
fn time_of_row(row: i64, rate: i64) -> i64 {
    let gap = SECOND_NANOS / rate;
    // Even gaps would compress to nothing.
    let jitter = sample_data::hashing::mix_bits(row as u64) % (gap - 1) as u64;
    row / rate * SECOND_NANOS + row % rate * gap + 1 + jitter as i64
}

fn encode_body(mut rows: Vec<ExpectedLine<'_>>) -> anyhow::Result<PushBody> {
    rows.sort_by(|a, b| a.stream.label_text().cmp(b.stream.label_text()));
    let mut body = Vec::new();
    for of_stream in rows.chunk_by(|a, b| std::ptr::eq(a.stream, b.stream)) {
        let mut entries = Vec::new();
        for row in of_stream {
            put_entry::<&str, &str>(&mut entries, row.time, &row.line, &[]);
        }
        put_stream(&mut body, of_stream[0].stream.label_text(), &entries);
    }

    let payload = snap::raw::Encoder::new().compress_vec(&body)?.into();
    Ok(PushBody { rows: rows.len() as u32, raw_len: body.len(), payload })
}

impl PushedLines {
    fn record(&mut self, row: &ExpectedLine<'_>, watch: &[String]) {
        self.raw_bytes += row.line.len() as u64;
        let counts = self.counts.entry(row.time / SECOND_NANOS / 60 * 60).or_default();
        if counts.is_empty() {
            self.samples.push((row.time, row.line.clone()));
        }
        *counts.entry(row.stream.service.name).or_default() += 1;

        self.pods.insert(row.stream.labels["pod"].clone());
        if watch.iter().any(|text| row.line.contains(text.as_str())) {
            self.watched.push((row.time, row.line.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logs::packages::PackageNames;

    #[test]
    fn a_body_has_each_row_within_its_second() {
        let logs = LogGenerator::new(7, STREAMS, LANES, 1, 1);
        let rows: Vec<_> =
            (70..140).map(|row| logs.unique_row(3, time_of_row(row, 70), PackageNames::LongTail)).collect();
        let wanted: Vec<_> = rows.iter().map(|row| (row.time, row.line.clone())).collect();
        assert!(wanted.iter().all(|(time, _)| (SECOND_NANOS + 1..2 * SECOND_NANOS).contains(time)));

        let body = encode_body(rows).expect("encoded");
        let raw = encoding::snappy::decompress(&body.payload, 1 << 26).expect("is snappy");
        let mut found = Vec::new();
        for stream in wire::loki::streams(&raw) {
            let stream = stream.expect("is a stream");
            for entry in stream.entries() {
                let entry = entry.expect("is an entry");
                found.push((entry.time, entry.line.to_owned()));
            }
        }
        found.sort();
        assert_eq!(found, wanted);
    }
}
