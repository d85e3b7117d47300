//! Writes a corpus of a package index's lines for Loki's push API, in one file and in the order of their times.

use super::args::PypiCorpusArgs;
use super::body_file::BodyFileWriter;
use crate::pypi::{COUNTED_PACKAGE, LINES_PER_SECOND, PypiTraffic};
use anyhow::Context;
use model::clock::unix_nanos;
use sample_data::pypi::formats::{DOWNLOAD_PARSER, LineFormat};
use serde::Serialize;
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

    let mut traffic = PypiTraffic::new(args.seed);
    while manifest.raw_bytes < target_bytes {
        let bytes_before = manifest.raw_bytes;
        let body = build_body(&mut traffic, &mut manifest);
        writer.write_body("", &body, LINES_PER_BODY, manifest.raw_bytes - bytes_before)?;
    }
    writer.finish()?;

    let text = serde_json::to_string(&manifest)?;
    std::fs::write(args.out.join("logs-manifest.json"), &text).context("cannot write the manifest")?;
    Ok(text)
}

/// Encodes the next lines, and adds them to the manifest.
fn build_body(traffic: &mut PypiTraffic, manifest: &mut PypiManifest) -> Vec<u8> {
    let mut entries: [Vec<u8>; 4] = Default::default();
    for _ in 0..LINES_PER_BODY {
        manifest.lines += 1;
        let time = manifest.start * SECOND_NANOS + manifest.lines as i64 * SECOND_NANOS / i64::from(LINES_PER_SECOND);
        let line = traffic.next_line(time / SECOND_NANOS);
        put_entry::<&str, &str>(&mut entries[line.format as usize], time, line.text, &[]);
        manifest.end = time / SECOND_NANOS + 1;
        manifest.raw_bytes += line.text.len() as u64;
        manifest.counted_downloads += u64::from(line.is_counted);
    }

    let mut body = Vec::new();
    for (format, entries) in LineFormat::ALL.into_iter().zip(&entries) {
        if !entries.is_empty() {
            put_stream(&mut body, &format!(r#"{{job="fastly", service_name="{}"}}"#, format.service_name()), entries);
        }
    }
    body
}
