//! Writes the files of a log corpus.
//!
//! A body is `PushRequest{streams=1{labels=1, entries=2{timestamp=1{seconds=1, nanos=2}, line=2}}}`.

use super::args::LogCorpusArgs;
use super::body_file::{BodyFileWriter, BodyTotals};
use super::streams::{CorpusStream, CorpusStreams};
use crate::logs::packages::PackageNames;
use crate::logs::{RowValues, StreamContent};
use crate::seed::{LineIds, SeededRng};
use anyhow::Context;
use model::clock::unix_nanos;
use sample_data::random::CorpusRng;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use wire::loki::{put_entry, put_stream};

const SECOND_NANOS: i64 = 1_000_000_000;
/// The seconds between the last line of a corpus and its generation, so that pushing it does not reach into the future.
const MIN_AGE_SECONDS: i64 = 120;
/// The parts of a corpus at which the request id of a line is recorded for queries, and the step between them.
const FIRST_NEEDLE: f64 = 0.1;
const NEEDLE_STEP: f64 = 0.4;
/// The service of those requests. One query of benchmark/queries.json searches only its streams.
const NEEDLE_SERVICE: &str = "simple-api";

/// Writes `logs-N.blk` and `logs-manifest.json`. Returns the manifest.
pub fn write_log_corpus(args: &LogCorpusArgs) -> anyhow::Result<String> {
    let output = &args.output;
    std::fs::create_dir_all(&output.out).with_context(|| format!("cannot create {}", output.out.display()))?;
    let span = args.span.as_secs() as i64;
    let start = output.start.unwrap_or(unix_nanos() / SECOND_NANOS - span - MIN_AGE_SECONDS);
    let mut lines = CorpusLines::new(output.seed);
    let mut files = Vec::new();
    for number in 0..output.files {
        files.push(LogCorpusFile {
            writer: BodyFileWriter::create(&output.out.join(format!("logs-{number}.blk")))?,
            batch: LogBatch::default(),
        });
    }
    let mut manifest = LogManifest::new(output.seed, start, start + span, &lines.streams.streams);
    let mut next_needle = FIRST_NEEDLE;
    let target_bytes = args.mb * 1_000_000;
    while manifest.raw_bytes < target_bytes {
        let progress = manifest.raw_bytes as f64 / target_bytes as f64;
        let index = lines.streams.pick_index(&mut lines.rng);
        let time = start * SECOND_NANOS + (progress * span as f64 * 1e9) as i64 + lines.rng.below(1000) as i64;
        let (line, id) = lines.next_line(index, time);
        manifest.lines += 1;
        manifest.raw_bytes += line.len() as u64;
        if progress >= next_needle && lines.streams.streams[index].service.name == NEEDLE_SERVICE {
            manifest.add_needle(id);
            next_needle += NEEDLE_STEP;
        }
        let file = &mut files[index % output.files as usize];
        file.batch.add_line(index, time, &line);
        if file.batch.line_bytes >= args.batch_kb as usize * 1024 {
            file.write_batch(&lines.streams.streams, args.tenant_by_namespace)?;
        }
    }
    let mut totals = BodyTotals::default();
    for mut file in files {
        file.write_batch(&lines.streams.streams, args.tenant_by_namespace)?;
        totals += file.writer.finish()?;
    }
    manifest.requests = totals.bodies;
    manifest.pb_bytes = totals.protobuf_bytes;
    manifest.wire_bytes = totals.wire_bytes;
    let text = serde_json::to_string(&manifest)?;
    std::fs::write(output.out.join("logs-manifest.json"), &text).context("cannot write the manifest")?;
    Ok(text)
}

/// Chooses the request of each line.
struct CorpusLines {
    /// Draws streams, times and durations.
    rng: CorpusRng,
    /// Draws ids and the rest of a line.
    text_rng: SeededRng,
    streams: CorpusStreams,
    /// The id of the last request to each service, by its name.
    request_ids: BTreeMap<&'static str, u128>,
}

impl CorpusLines {
    fn new(seed: u64) -> CorpusLines {
        let mut rng = CorpusRng::new(seed);
        let streams = CorpusStreams::new(&mut rng);
        CorpusLines { rng, text_rng: SeededRng::new(&[seed]), streams, request_ids: BTreeMap::new() }
    }

    /// Returns a line of the stream at `index`, and the id of its request.
    fn next_line(&mut self, index: usize, time: i64) -> (String, u128) {
        let CorpusStream { service, content, .. } = self.streams.streams[index];
        let mut id = self.text_rng.next_u128();
        if matches!(content, StreamContent::Access { .. }) {
            self.request_ids.insert(service.name, id);
        } else if let Some(last_id) = self.request_ids.get(service.name)
            && self.rng.below(3) > 0
        {
            // Most lines of an application belong to a request of the access log.
            id = *last_id;
        }

        // The median is 16 ms, and 0.8 s for requests that fail.
        let has_failed = content == StreamContent::Access { class: 5 };
        let duration = self.rng.log_normal(if has_failed { 20.5 } else { 16.6 }, 0.9) as u64;
        let values = RowValues { id, time, duration };
        (values.format_line(&mut self.text_rng, service, content, PackageNames::LongTail), id)
    }
}

/// One file with the lines that are not yet written to it.
struct LogCorpusFile {
    writer: BodyFileWriter,
    batch: LogBatch,
}

/// The encoded lines of some streams.
#[derive(Default)]
struct LogBatch {
    /// The entries of each stream by its index.
    entries: BTreeMap<usize, EncodedEntries>,
    line_bytes: usize,
}

#[derive(Default)]
struct EncodedEntries {
    protobuf: Vec<u8>,
    lines: u64,
    line_bytes: u64,
}

impl LogBatch {
    fn add_line(&mut self, stream: usize, time: i64, line: &str) {
        let entries = self.entries.entry(stream).or_default();
        put_entry::<&str, &str>(&mut entries.protobuf, time, line, &[]);
        entries.lines += 1;
        entries.line_bytes += line.len() as u64;
        self.line_bytes += line.len();
    }
}

impl LogCorpusFile {
    /// Writes the batch as one body for each tenant.
    fn write_batch(&mut self, streams: &[CorpusStream], tenant_by_namespace: bool) -> anyhow::Result<()> {
        let mut bodies: BTreeMap<&str, EncodedEntries> = BTreeMap::new();
        for (index, entries) in std::mem::take(&mut self.batch).entries {
            let tenant = if tenant_by_namespace { streams[index].service.namespace } else { "" };
            let body = bodies.entry(tenant).or_default();
            put_stream(&mut body.protobuf, &streams[index].labels, &entries.protobuf);
            body.lines += entries.lines;
            body.line_bytes += entries.line_bytes;
        }
        for (tenant, body) in bodies {
            self.writer.write_body(tenant, &body.protobuf, body.lines, body.line_bytes)?;
        }
        Ok(())
    }
}

/// The contents of `logs-manifest.json`.
#[derive(Default, Serialize)]
struct LogManifest {
    kind: &'static str,
    seed: u64,
    streams: usize,
    namespaces: usize,
    lines: u64,
    raw_bytes: u64,
    pb_bytes: u64,
    wire_bytes: u64,
    requests: u64,
    /// Unix seconds.
    start: i64,
    end: i64,
    needles: Vec<CorpusNeedle>,
}

/// A request that queries can search for.
#[derive(Serialize)]
struct CorpusNeedle {
    id: String,
}

impl LogManifest {
    fn new(seed: u64, start: i64, end: i64, streams: &[CorpusStream]) -> LogManifest {
        let namespaces: BTreeSet<&str> = streams.iter().map(|stream| stream.service.namespace).collect();
        LogManifest {
            kind: "logs",
            seed,
            streams: streams.len(),
            namespaces: namespaces.len(),
            start,
            end,
            ..LogManifest::default()
        }
    }

    fn add_needle(&mut self, id: u128) {
        let mut text = [0; LineIds::LEN];
        LineIds::write(id, &mut text);
        self.needles.push(CorpusNeedle { id: text.map(char::from).iter().collect() });
    }
}
