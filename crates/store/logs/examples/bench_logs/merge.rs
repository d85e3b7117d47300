//! Flushes generated logs as several segments, merges them, prints the cost and the savings, and compares the rows.
//!
//! Usage: `merge [SEGMENTS] [MEGABYTES EACH]`. Generates access logs as JSON and application logs as text, in 60
//! streams.

use crate::{command_argument, cpu_seconds, memory_mib};
use block::{MemorySections, TenantPart};
use bytes::Bytes;
use model::{BatchId, TenantId, TimeRange};
use ouro_logs::{LineSelection, LogHead, LogMerge, LogPartReader, LogStoreSettings};
use std::sync::Arc;
use wire::batch::BatchHeader;
use xxhash_rust::xxh3::xxh3_128;

/// A deterministic pseudo-random number.
fn mix(n: u64) -> u64 {
    let n = (n ^ n >> 31).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (n ^ n >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9) ^ n >> 32
}

fn line(stream: u64, n: u64) -> String {
    let r = mix(n);
    let id = format!(
        "{:08x}-{:04x}-4{:03x}-a{:03x}-{:012x}",
        r as u32,
        r >> 48,
        r >> 20 & 0xfff,
        r >> 8 & 0xfff,
        mix(r) >> 16
    );
    let took = r % 900;
    let size = mix(r + 1) % 90_000;
    if stream.is_multiple_of(3) {
        let paths = ["/simple/", "/pypi/json/", "/files/"];
        return format!(
            r#"{{"ClientAddr":"10.{}.{}.{}:{}","Duration":{},"DownstreamContentSize":{size},"DownstreamStatus":{},"RequestMethod":"GET","RequestPath":"{}{}","RequestProtocol":"HTTP/2.0","request_id":"{id}","level":"info","msg":"","retries":0}}"#,
            r % 16,
            r >> 8 & 0xff,
            r >> 16 & 0xff,
            1024 + r % 60_000,
            took * 1000 + r % 1000,
            [200, 200, 200, 304, 404, 500][r as usize % 6],
            paths[r as usize % 3],
            r >> 40 & 0x3ff,
        );
    }
    match r % 4 {
        0 => format!("INFO warehouse.requests request {id} finished in {took}.{:03} ms with {size} bytes", r % 1000),
        1 => format!("DEBUG sqlalchemy.pool connection {} checked out after {took} us", r >> 40 & 0xff),
        2 => format!("WARNING warehouse.cache key project-{} was not found", r >> 44 & 0xfff),
        _ => format!("INFO celery.task task {id} received on queue {}", ["default", "mail", "malware"][r as usize % 3]),
    }
}

/// A push of one stream.
fn batch(stream: u64, first: u64, base: i64) -> (BatchHeader, Bytes, u64) {
    let labels = format!("{{app=\"app-{}\", pod=\"pod-{stream}\", namespace=\"shop\"}}", stream % 12);
    let mut builder = wire::loki::LokiPushBuilder::new();
    builder.begin_stream(&labels);
    let mut raw = 0;
    for n in first..first + 400 {
        let time = base + (n - first) as i64 * 2_000_000 + (mix(n) % 1_000_000) as i64;
        let text = line(stream, n);
        builder.entry(time, &text, []);
        raw += text.len() as u64;
    }
    let body = builder.finish();
    let header = BatchHeader::of_loki_push(BatchId(xxh3_128(&body)), TenantId::anonymous(), &body).expect("a push");
    (header, encoding::snappy::compress(&body).into(), raw)
}

fn flush(number: u64, bytes: u64, settings: &LogStoreSettings) -> (TenantPart, u64) {
    let head = LogHead::new(settings.clone());
    let mut raw = 0;
    let mut index = 0;
    while raw < bytes {
        let n = number * 1_000_000 + index;
        let base = 1_800_000_000_000_000_000 + (n / 60) as i64 * 1_000_000_000;
        let (header, payload, own) = batch(mix(n) % 60, n * 400, base);
        index += 1;
        raw += own;
        head.apply(index, &header, &payload, Arc::new(payload.clone())).expect("applies");
    }
    (head.freeze(index).encode().next().expect("a part").expect("encodes"), raw)
}

fn size(part: &TenantPart) -> u64 {
    part.sections.iter().map(|(_, data)| data.len() as u64).sum()
}

fn open(part: TenantPart) -> LogPartReader {
    LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens")
}

/// The number of rows and a checksum of them, independent of their order.
fn digest<'a>(readers: impl IntoIterator<Item = &'a LogPartReader>) -> (u64, u128) {
    let mut rows = 0;
    let mut sum = 0u128;
    for page in readers.into_iter().flat_map(|reader| reader.pages(&LineSelection::all())) {
        let page = page.expect("decodes");
        let stream = xxh3_128(page.labels.packed());
        for row in 0..page.len() {
            rows += 1;
            let time = (page.times[row] as u128).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            sum = sum.wrapping_add(xxh3_128(page.line(row).as_bytes()) ^ stream.wrapping_add(time));
        }
    }
    (rows, sum)
}

pub fn main() {
    let argument = |at, default| command_argument(at).and_then(|text| text.parse().ok()).unwrap_or(default);
    let segments: u64 = argument(1, 24);
    let megabytes: u64 = argument(2, 40);
    let settings = LogStoreSettings::default();
    let start = cpu_seconds();
    let (parts, raw): (Vec<TenantPart>, Vec<u64>) =
        (0..segments).map(|number| flush(number, megabytes * 1_000_000, &settings)).unzip();
    let raw = raw.iter().sum::<u64>();
    let before = parts.iter().map(size).sum::<u64>();
    let gb = raw as f64 / 1e9;
    println!(
        "{segments} segments, {gb:.3} GB of lines; made and flushed with {:.2} CPU-s/GB",
        (cpu_seconds() - start) / gb
    );
    let inputs: Vec<LogPartReader> = parts.into_iter().map(open).collect();
    let start = cpu_seconds();
    let idle = memory_mib("VmRSS:");
    let merge = LogMerge::new(TenantId::anonymous(), &inputs, TimeRange::ALL, 512 << 20, &settings).expect("begins");
    let merged: Vec<TenantPart> = merge.collect::<Result<_, _>>().expect("merges");
    let spent = cpu_seconds() - start;
    let after = merged.iter().map(size).sum::<u64>();
    println!(
        "merge: {:.3} CPU-s/GB, {} parts; memory {idle:.0} MiB before, {:.0} MiB after, peak of all {:.0} MiB",
        spent / gb,
        merged.len(),
        memory_mib("VmRSS:"),
        memory_mib("VmHWM:")
    );
    let ratio = |bytes: u64| raw as f64 / bytes as f64;
    println!("before {before} bytes (ratio {:.2}), after {after} bytes (ratio {:.2})", ratio(before), ratio(after));
    let merged: Vec<LogPartReader> = merged.into_iter().map(open).collect();
    let start = cpu_seconds();
    let want = digest(&inputs);
    println!("reading all: {:.3} CPU-s/GB from segments", (cpu_seconds() - start) / gb);
    let start = cpu_seconds();
    assert_eq!(digest(&merged), want, "the rows of the merge are not those of its inputs");
    println!("reading all: {:.3} CPU-s/GB from blocks; all {} rows are the same", (cpu_seconds() - start) / gb, want.0);
}
