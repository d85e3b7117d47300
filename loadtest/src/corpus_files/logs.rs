//! Writes the files of a log corpus.
//!
//! A body is `PushRequest{streams=1{labels=1, entries=2{timestamp=1{seconds=1, nanos=2}, line=2}}}`.

use super::access_line::{AccessedRequest, access_line};
use super::app_line::app_line;
use super::args::LogCorpusArgs;
use super::body_file::{BodyFileWriter, BodyTotals};
use super::services::SERVICES;
use super::streams::{CorpusStream, CorpusStreams};
use anyhow::Context;
use model::clock::unix_nanos;
use sample_data::random::CorpusRng;
use std::collections::{BTreeMap, BTreeSet};
use wire::loki::{put_entry, put_stream};

const SECOND_NANOS: i64 = 1_000_000_000;
/// The seconds between the last line of a corpus and its generation, so that pushing it does not reach into the future.
const MIN_AGE_SECONDS: i64 = 120;
/// The parts of a corpus at which the request id of a line is recorded for queries, and the step between them.
const FIRST_NEEDLE: f64 = 0.1;
const NEEDLE_STEP: f64 = 0.4;

/// Writes `logs-N.blk` and `logs-manifest.json`. Returns the manifest.
pub fn write_log_corpus(args: &LogCorpusArgs) -> anyhow::Result<String> {
    let output = &args.output;
    std::fs::create_dir_all(&output.out).with_context(|| format!("cannot create {}", output.out.display()))?;
    let span = args.span.as_secs() as i64;
    let start = output.start.unwrap_or(unix_nanos() / SECOND_NANOS - span - MIN_AGE_SECONDS);
    let mut lines = LineGenerator::new(output.seed);
    let mut files = Vec::new();
    for number in 0..output.files {
        files.push(LogCorpusFile {
            writer: BodyFileWriter::create(&output.out.join(format!("logs-{number}.blk")))?,
            batch: LogBatch::default(),
        });
    }
    let mut manifest = LogManifest { start, end: start + span, ..LogManifest::default() };
    let mut next_needle = FIRST_NEEDLE;
    let target_bytes = args.mb * 1_000_000;
    while manifest.raw_bytes() < target_bytes {
        let progress = manifest.raw_bytes() as f64 / target_bytes as f64;
        let index = lines.streams.pick_index(&mut lines.rng);
        let time = start * SECOND_NANOS + (progress * span as f64 * 1e9) as i64 + lines.rng.below(1000) as i64;
        let line = lines.next_line(index, time);
        let stream = &lines.streams.streams[index];
        manifest.count_line(stream, line.len() as u64);
        if stream.status_class.is_some() && progress >= next_needle {
            manifest.add_needle(progress, &lines.request_ids[stream.service], stream);
            next_needle += NEEDLE_STEP;
        }
        let file = &mut files[index % output.files as usize];
        file.batch.add_line(index, time, &line);
        if file.batch.line_bytes >= args.batch_kb as usize * 1024 {
            file.write_batch(&lines.streams.streams, args.tenant_by_namespace)?;
        }
    }
    for mut file in files {
        file.write_batch(&lines.streams.streams, args.tenant_by_namespace)?;
        manifest.totals += file.writer.finish()?;
    }
    let text = manifest.to_json(output.seed, &lines.streams.streams);
    std::fs::write(output.out.join("logs-manifest.json"), &text).context("cannot write the manifest")?;
    Ok(text)
}

/// Generates lines, and remembers the requests that applications refer to.
struct LineGenerator {
    rng: CorpusRng,
    streams: CorpusStreams,
    /// The number of requests in each stream.
    request_counts: Vec<u64>,
    /// The id of the last request to each service. Empty before the first one.
    request_ids: Vec<String>,
}

impl LineGenerator {
    fn new(seed: u64) -> LineGenerator {
        let mut rng = CorpusRng::new(seed);
        let streams = CorpusStreams::new(&mut rng);
        let request_counts = vec![0; streams.streams.len()];
        LineGenerator { rng, streams, request_counts, request_ids: vec![String::new(); SERVICES.len()] }
    }

    fn next_line(&mut self, index: usize, time: i64) -> String {
        let CorpusStream { service, status_class, .. } = self.streams.streams[index];
        let rng = &mut self.rng;
        let last_id = &mut self.request_ids[service];
        let Some(status_class) = status_class else {
            let is_other_request = last_id.is_empty() || rng.below(3) == 0;
            let id = if is_other_request { rng.uuid() } else { last_id.clone() };
            return app_line(rng, &SERVICES[service], time, &id);
        };
        *last_id = rng.uuid();
        self.request_counts[index] += 1;
        let request = AccessedRequest { time, status_class, id: last_id, count: self.request_counts[index] };
        access_line(rng, &SERVICES[service], &request)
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
            let tenant = if tenant_by_namespace { SERVICES[streams[index].service].namespace } else { "" };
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
#[derive(Default)]
struct LogManifest {
    /// Unix seconds.
    start: i64,
    end: i64,
    lines: u64,
    access_bytes: u64,
    app_bytes: u64,
    totals: BodyTotals,
    /// JSON objects with a request id each.
    needles: Vec<String>,
}

impl LogManifest {
    fn raw_bytes(&self) -> u64 {
        self.access_bytes + self.app_bytes
    }

    fn count_line(&mut self, stream: &CorpusStream, len: u64) {
        self.lines += 1;
        *(if stream.status_class.is_some() { &mut self.access_bytes } else { &mut self.app_bytes }) += len;
    }

    fn add_needle(&mut self, progress: f64, id: &str, stream: &CorpusStream) {
        let labels = stream.labels.replace('"', "\\\"");
        self.needles.push(format!("{{\"frac\":{progress:.2},\"id\":\"{id}\",\"stream\":\"{labels}\"}}"));
    }

    /// `hub_bytes` is always 0. It is kept so that manifests of the same corpus are equal.
    fn to_json(&self, seed: u64, streams: &[CorpusStream]) -> String {
        let namespaces: BTreeSet<&str> = streams.iter().map(|stream| SERVICES[stream.service].namespace).collect();
        let sample_pod = streams.iter().find(|stream| stream.status_class.is_none()).map_or("", |stream| &stream.pod);
        let BodyTotals { bodies, protobuf_bytes, wire_bytes, .. } = self.totals;
        format!(
            "{{\"kind\":\"logs\",\"seed\":{seed},\"streams\":{},\"namespaces\":{},\"lines\":{},\"raw_bytes\":{},\
             \"pb_bytes\":{protobuf_bytes},\"wire_bytes\":{wire_bytes},\"requests\":{bodies},\"start\":{},\"end\":{},\
             \"access_bytes\":{},\"app_bytes\":{},\"hub_bytes\":0,\"sample_pod\":\"{sample_pod}\",\"needles\":[{}]}}",
            streams.len(),
            namespaces.len(),
            self.lines,
            self.raw_bytes(),
            self.start,
            self.end,
            self.access_bytes,
            self.app_bytes,
            self.needles.join(",")
        )
    }
}
