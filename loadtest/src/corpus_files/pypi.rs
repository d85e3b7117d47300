//! Writes a corpus of a package index's lines for Loki's push API, in order or as a CDN delivers them.

use super::args::PypiCorpusArgs;
use super::body_file::BodyFileWriter;
use crate::pypi::batches::{EdgeBatch, MAX_GATHERED_SECONDS, TURN};
use crate::pypi::{COUNTED_PACKAGE, LINES_PER_SECOND, PypiLine, PypiTraffic};
use anyhow::Context;
use model::clock::unix_nanos;
use sample_data::pypi::formats::{DOWNLOAD_PARSER, LineFormat};
use serde::Serialize;
use std::path::Path;
use wire::loki::{put_entry, put_stream};

const SECOND_NANOS: i64 = 1_000_000_000;
const LINES_PER_BODY: u64 = 2000;
/// Lines are longer on average, so the corpus ends in the past.
const MIN_MEAN_LINE_BYTES: u64 = 400;
const MIN_AGE_SECONDS: i64 = 120;

/// The contents of `logs-manifest.json`.
#[derive(Default, Serialize)]
struct PypiManifest {
    /// Unix seconds. All lines are between them.
    start: i64,
    end: i64,
    lines: u64,
    raw_bytes: u64,
    download_parser: &'static str,
    counted_package: &'static str,
    counted_downloads: u64,
    /// Counted downloads in repeated batches. No other figure includes those batches.
    repeated_downloads: u64,
}

impl PypiManifest {
    fn count_line(&mut self, unix_seconds: i64, line: &PypiLine<'_>) {
        self.end = self.end.max(unix_seconds + 1);
        self.lines += 1;
        self.raw_bytes += line.text.len() as u64;
        self.counted_downloads += u64::from(line.is_counted);
    }
}

/// Writes `logs-0.blk` and `logs-manifest.json`. Returns the manifest.
pub fn write_pypi_corpus(args: &PypiCorpusArgs) -> anyhow::Result<String> {
    std::fs::create_dir_all(&args.out).with_context(|| format!("cannot create {}", args.out.display()))?;
    let mut writer = BodyFileWriter::create(&args.out.join("logs-0.blk"))?;
    let target_bytes = args.mb * 1_000_000;
    let max_seconds = (target_bytes / MIN_MEAN_LINE_BYTES / u64::from(LINES_PER_SECOND)) as i64;
    let mut manifest = PypiManifest {
        start: unix_nanos() / SECOND_NANOS - max_seconds - MIN_AGE_SECONDS,
        download_parser: DOWNLOAD_PARSER,
        counted_package: COUNTED_PACKAGE,
        ..PypiManifest::default()
    };

    if args.as_delivered {
        write_batches(args, target_bytes, &mut writer, &mut manifest)?;
    } else {
        let mut traffic = PypiTraffic::new(args.seed);
        while manifest.raw_bytes < target_bytes {
            let bytes_before = manifest.raw_bytes;
            let body = build_body(&mut traffic, &mut manifest);
            writer.write_body("", &body, LINES_PER_BODY, manifest.raw_bytes - bytes_before)?;
        }
    }
    writer.finish()?;

    let text = serde_json::to_string(&manifest)?;
    std::fs::write(args.out.join("logs-manifest.json"), &text).context("cannot write the manifest")?;
    Ok(text)
}

fn write_batches(
    args: &PypiCorpusArgs,
    target_bytes: u64,
    writer: &mut BodyFileWriter,
    manifest: &mut PypiManifest,
) -> anyhow::Result<()> {
    let posts = args.out.join("posts");
    std::fs::create_dir(&posts).with_context(|| format!("cannot create {}", posts.display()))?;
    let start = manifest.start + MAX_GATHERED_SECONDS;
    let lines = (f64::from(LINES_PER_SECOND) * TURN.as_secs_f64()) as u64;

    let mut turn = 0;
    while manifest.raw_bytes < target_bytes {
        let batch = EdgeBatch::new(args.seed, start, turn, lines);
        write_batch(&batch, &posts.join(format!("{turn:06}-first")), writer, manifest)?;
        if let Some(original) = batch.repeated_turn() {
            let mut repeated = PypiManifest::default();
            let batch = EdgeBatch::new(args.seed, start, original, lines);
            write_batch(&batch, &posts.join(format!("{turn:06}-repeat")), writer, &mut repeated)?;
            manifest.repeated_downloads += repeated.counted_downloads;
        }
        turn += 1;
    }
    Ok(())
}

/// Writes one body, and a file `STEM.SERVICE.zst` of plain lines for each format.
fn write_batch(
    batch: &EdgeBatch,
    stem: &Path,
    writer: &mut BodyFileWriter,
    manifest: &mut PypiManifest,
) -> anyhow::Result<()> {
    let lines_before = manifest.lines;
    let bytes_before = manifest.raw_bytes;
    let mut entries: [Vec<u8>; 4] = Default::default();
    let mut texts: [String; 4] = Default::default();
    batch.generate_lines(|time, line| {
        put_entry::<&str, &str>(&mut entries[line.format as usize], time * SECOND_NANOS, line.text, &[]);
        texts[line.format as usize].extend([line.text, "\n"]);
        manifest.count_line(time, &line);
    });

    for (format, text) in LineFormat::ALL.into_iter().zip(texts) {
        if !text.is_empty() {
            let path = stem.with_extension(format!("{}.zst", format.service_name()));
            std::fs::write(path, zstd::bulk::compress(text.as_bytes(), 1)?)?;
        }
    }
    writer.write_body("", &join_streams(&entries), manifest.lines - lines_before, manifest.raw_bytes - bytes_before)
}

/// Encodes the next lines, and adds them to the manifest.
fn build_body(traffic: &mut PypiTraffic, manifest: &mut PypiManifest) -> Vec<u8> {
    let mut entries: [Vec<u8>; 4] = Default::default();
    for _ in 0..LINES_PER_BODY {
        let number = manifest.lines as i64 + 1;
        let time = manifest.start * SECOND_NANOS + number * SECOND_NANOS / i64::from(LINES_PER_SECOND);
        let line = traffic.next_line(time / SECOND_NANOS);
        put_entry::<&str, &str>(&mut entries[line.format as usize], time, line.text, &[]);
        manifest.count_line(time / SECOND_NANOS, &line);
    }
    join_streams(&entries)
}

fn join_streams(entries: &[Vec<u8>; 4]) -> Vec<u8> {
    let mut body = Vec::new();
    for (format, entries) in LineFormat::ALL.into_iter().zip(entries) {
        if !entries.is_empty() {
            put_stream(&mut body, &format!(r#"{{job="fastly", service_name="{}"}}"#, format.service_name()), entries);
        }
    }
    body
}
