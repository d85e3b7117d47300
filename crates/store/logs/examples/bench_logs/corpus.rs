//! Encodes a corpus of pushes, prints the cost, reads everything back and compares it byte for byte.
//!
//! Usage: `corpus DIR`. Reads every `logs-*.blk` in DIR, each a sequence of `{u32 body length, u32 entries, u32 raw
//! bytes, u16 tenant length, tenant, snappy-compressed PushRequest}`, little-endian. Takes search texts from
//! `logs-manifest.json`, if it exists.

use crate::{command_argument, cpu_seconds, peak_memory};
use block::{MemorySections, PartSections};
use bytes::{Buf, Bytes};
use model::{BatchId, LogPage, Matcher, TenantId};
use ouro_logs::{LineSelection, LogHead, LogPartReader, LogStoreSettings};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;
use wire::batch::BatchHeader;
use xxhash_rust::xxh3::xxh3_128;

struct LogCorpus {
    batches: Vec<(BatchHeader, Bytes)>,
    raw: u64,
    rows: u64,
    compressed: u64,
}

fn load(dir: &str) -> LogCorpus {
    let mut corpus = LogCorpus { batches: Vec::new(), raw: 0, rows: 0, compressed: 0 };
    let mut files: Vec<_> = std::fs::read_dir(dir).expect("a folder").flatten().map(|file| file.path()).collect();
    files.retain(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("logs-")));
    files.retain(|path| path.extension().is_some_and(|e| e == "blk"));
    files.sort();
    let mut files: Vec<Bytes> = files.iter().map(|path| std::fs::read(path).expect("a file").into()).collect();
    // Interleave the files, as pushes of several agents would arrive.
    while files.iter().any(|file| !file.is_empty()) {
        for file in files.iter_mut().filter(|file| !file.is_empty()) {
            let len = file.get_u32_le();
            let entries = file.get_u32_le();
            let raw = file.get_u32_le();
            let tenant_len = file.get_u16_le() as usize;
            let tenant = file.split_to(tenant_len);
            let payload = file.split_to(len as usize);
            let tenant = std::str::from_utf8(&tenant).ok().and_then(|name| TenantId::new(name).ok());
            let body = encoding::snappy::decompress(&payload, 1 << 30).expect("snappy");
            let tenant = tenant.unwrap_or_else(TenantId::anonymous);
            let header = BatchHeader::of_loki_push(BatchId(xxh3_128(&payload)), tenant, &body).expect("a push");
            corpus.raw += u64::from(raw);
            corpus.rows += u64::from(entries);
            corpus.compressed += payload.len() as u64;
            corpus.batches.push((header, payload));
        }
    }
    corpus
}

/// A checksum of rows, independent of their order.
fn digest(labels: &str, time: i64, line: &str) -> u128 {
    xxh3_128(line.as_bytes()).wrapping_mul(3) ^ xxh3_128(labels.as_bytes()).wrapping_add(time as u128).wrapping_mul(7)
}

pub fn main() {
    let dir = command_argument(1).expect("usage: corpus DIR");
    let corpus = load(&dir);
    let gb = corpus.raw as f64 / 1e9;
    println!(
        "{} rows, {:.3} GB raw, {:.3} GB compressed, {} batches",
        corpus.rows,
        gb,
        corpus.compressed as f64 / 1e9,
        corpus.batches.len()
    );
    let settings = LogStoreSettings::default();
    let settings = match std::env::var("PAGE").ok().and_then(|p| p.parse().ok()) {
        Some(page_rows) => LogStoreSettings { page_rows, ..settings },
        None => settings,
    };
    let head = LogHead::new(settings);
    let start = cpu_seconds();
    for (index, (header, payload)) in corpus.batches.iter().enumerate() {
        head.apply(index as u64, header, payload, Arc::new(payload.clone())).expect("applies");
    }
    println!("apply: {:.3} CPU-s/GB; {:?}", (cpu_seconds() - start) / gb, head.stats().active);
    let peak_before = peak_memory();
    let start = cpu_seconds();
    let parts: Vec<block::TenantPart> =
        head.freeze(corpus.batches.len() as u64).encode().collect::<Result<_, _>>().expect("encodes");
    let spent = cpu_seconds() - start;
    let bytes: u64 = parts.iter().flat_map(|p| &p.sections).map(|(_, data)| data.len() as u64).sum();
    println!(
        "encode: {:.3} CPU-s/GB, {bytes} bytes, ratio {:.2}; peak before {peak_before}, after {}",
        spent / gb,
        corpus.raw as f64 / bytes as f64,
        peak_memory()
    );
    if std::env::var("ENCODE_ONLY").is_ok() {
        return;
    }
    let mut kinds: HashMap<u8, u64> = HashMap::new();
    parts
        .iter()
        .flat_map(|p| &p.sections)
        .for_each(|(kind, data)| *kinds.entry(*kind).or_default() += data.len() as u64);
    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort();
    println!("sections (1 index, 2 times, 3 data, 4 filters): {kinds:?}");
    let readers: Vec<LogPartReader> = parts
        .into_iter()
        .map(|part| {
            let sections: Arc<dyn PartSections> = Arc::new(MemorySections(part.sections));
            LogPartReader::open(sections).expect("opens")
        })
        .collect();
    if std::env::var("REPORT").is_ok() {
        let mut total: HashMap<String, (u64, u64)> = HashMap::new();
        for reader in &readers {
            for (what, size) in reader.sizes().expect("reads") {
                let entry = total.entry(what).or_default();
                *entry = (entry.0 + size, entry.1 + 1);
            }
        }
        let mut total: Vec<_> = total.into_iter().collect();
        total.sort_by_key(|(_, (size, _))| std::cmp::Reverse(*size));
        for (what, (size, count)) in total.iter().take(60) {
            println!("{size:>10} {count:>4} {what}");
        }
    }
    let start = cpu_seconds();
    let mut rows = 0;
    let mut bytes = 0;
    for page in readers.iter().flat_map(|reader| reader.pages(&LineSelection::all())) {
        let page = page.expect("decodes");
        rows += page.len();
        bytes += page.text.len();
    }
    println!("decode: {:.3} CPU-s/GB, {rows} rows, {bytes} bytes", (cpu_seconds() - start) / gb);
    compare(&corpus, &readers);
    let start = Instant::now();
    let counted: usize =
        readers.iter().flat_map(|r| r.times(&LineSelection::all())).map(|t| t.expect("times").1.len()).sum();
    println!("count of {counted} rows by times: {:.2} ms", start.elapsed().as_secs_f64() * 1e3);
    let manifest = std::fs::read_to_string(format!("{dir}/logs-manifest.json")).unwrap_or_default();
    let manifest: serde_json::Value = serde_json::from_str(&manifest).unwrap_or_default();
    let needles = manifest["needles"].as_array().cloned().unwrap_or_default();
    for needle in needles
        .iter()
        .filter_map(|n| n["id"].as_str())
        .chain(["00000000-aaaa-4bbb-8ccc-dddddddddddd", "{\"request_id\": \"af84"])
    {
        let selection = LineSelection { contains: vec![needle.to_owned()], ..LineSelection::all() };
        let mut best = f64::MAX;
        let mut found = 0;
        for _ in 0..10 {
            let start = Instant::now();
            let pages: Vec<LogPage> =
                readers.iter().flat_map(|r| r.pages(&selection)).collect::<Result<_, _>>().expect("reads");
            best = best.min(start.elapsed().as_secs_f64() * 1e3);
            found =
                pages.iter().flat_map(|p| (0..p.len()).map(|row| p.line(row).contains(needle))).filter(|f| *f).count();
        }
        println!("needle {needle}: {found} rows, {best:.3} ms");
    }
    let selection = LineSelection { matchers: vec![Matcher::equal("status", "5xx")], ..LineSelection::all() };
    let start = Instant::now();
    let found: usize = readers.iter().flat_map(|r| r.pages(&selection)).map(|p| p.expect("reads").len()).sum();
    println!("status 5xx: {found} rows, {:.2} ms", start.elapsed().as_secs_f64() * 1e3);
    let start = Instant::now();
    let found: usize =
        readers.iter().flat_map(|r| r.newest_pages(&selection, 100)).map(|p| p.expect("reads").len()).sum();
    println!("newest 100 of status 5xx: {found} rows, {:.2} ms", start.elapsed().as_secs_f64() * 1e3);
    println!("{}", peak_memory());
}

fn compare(corpus: &LogCorpus, readers: &[LogPartReader]) {
    let mut want = 0u128;
    let mut have = 0u128;
    for (header, payload) in &corpus.batches {
        let body = encoding::snappy::decompress(payload, header.body_len as usize).expect("snappy");
        for stream in wire::loki::streams(&body) {
            let stream = stream.expect("a stream");
            let labels = wire::loki::parse_labels(stream.labels).expect("labels").to_string();
            for entry in stream.entries() {
                let entry = entry.expect("an entry");
                want = want.wrapping_add(digest(&labels, entry.time, entry.line));
            }
        }
    }
    for page in readers.iter().flat_map(|reader| reader.pages(&LineSelection::all())) {
        let page = page.expect("decodes");
        let labels = page.labels.to_string();
        for row in 0..page.len() {
            have = have.wrapping_add(digest(&labels, page.times[row], page.line(row)));
        }
    }
    assert_eq!(want, have, "the rows that come back are not those that were written");
    println!("every row came back, byte for byte");
}
