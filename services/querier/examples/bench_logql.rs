//! Measures how many bytes of raw lines one core processes per second in typical queries, over segments in memory:
//!
//! `cargo run --release -p ouro-querier --example bench_logql`.

use block::MemorySections;
use bytes::Bytes;
use eval::source::{
    LogDirection, LogRead, LogSource, PageScans, PlannedScan, RowProducer, RowSink, ScanOptions, SearchOptions,
    SourceError, scan_locally, single_scan,
};
use logql::{LogqlOptions, evaluate_range, parse, select_entries};
use logs::{LogHead, LogPartReader, LogStoreSettings};
use model::{BatchId, TenantId};
use std::sync::Arc;
use stored_logs::row_batches::produce_rows;
use wire::batch::BatchHeader;

const SECOND_NS: i64 = 1_000_000_000;
const SEGMENT_COUNT: usize = 4;
const BATCHES_PER_SEGMENT: usize = 250;
const ROWS_PER_BATCH: usize = 1_000;
/// Each query is repeated until it has used this much CPU time, in seconds.
const MIN_CPU_SECONDS: f64 = 1.0;

/// Returns a JSON access log line. `n` is the number of the line among all lines.
fn access_log_line(n: usize) -> String {
    let status = [200, 200, 200, 304, 404, 500][n * 7 % 6];
    let took = n * 7919 % 90_000;
    format!(
        r#"{{"level":"info","status":{status},"took_ms":{}.{:02},"request":{{"method":"GET","path":"/simple/pkg-{}/","id":"{:016x}"}},"agent":"pip/24.{} (CPython 3.12; linux x86_64)"}}"#,
        took / 100,
        took % 100,
        n * 31 % 4_000,
        (n as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15),
        n % 3,
    )
}

/// Builds one segment of 20 streams, in batches of 1,000 lines of one stream. Also returns the bytes of its raw lines.
fn build_segment(number: usize) -> (LogPartReader, usize) {
    let head = LogHead::new(LogStoreSettings::default());
    let mut raw = 0;
    for batch in 0..BATCHES_PER_SEGMENT {
        let labels = format!("{{app=\"web\", pod=\"web-{}\"}}", batch % 20);
        let mut builder = wire::loki::LokiPushBuilder::new();
        builder.begin_stream(&labels);
        let first = (number * BATCHES_PER_SEGMENT + batch) * ROWS_PER_BATCH;
        for n in first..first + ROWS_PER_BATCH {
            let time = n as i64 * SECOND_NS / 1_000;
            let text = access_log_line(n);
            builder.entry(time, &text, std::iter::empty());
            raw += text.len();
        }
        let body = builder.finish();
        let header = BatchHeader::of_loki_push(BatchId(batch as u128), TenantId::anonymous(), &body).expect("a push");
        let payload: Bytes = encoding::snappy::compress(&body).into();
        head.apply(batch as u64 + 1, &header, &payload, Arc::new(payload.clone())).expect("applies");
    }
    let part = head.freeze(BATCHES_PER_SEGMENT as u64).encode().next().expect("a part").expect("encodes");
    (LogPartReader::open(Arc::new(MemorySections(part.sections))).expect("opens"), raw)
}

struct SegmentSource(Vec<LogPartReader>);

fn source_error(error: logs::LogStoreError) -> SourceError {
    SourceError::new(error.reason(), error.to_string())
}

impl LogSource for SegmentSource {
    fn search_lines(&self, read: &LogRead, search: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
        let wanted = &read.selection;
        let pages = |reader: &LogPartReader| match (search.limit, search.direction, &search.cutoff) {
            (None, _, None) => reader.pages(wanted),
            (None, _, Some(horizon)) => reader.pages_within(wanted, horizon),
            (Some(limit), LogDirection::Forward, _) => reader.oldest_pages(wanted, limit),
            (Some(limit), LogDirection::Backward, _) => reader.newest_pages(wanted, limit),
        };
        let pages: Vec<_> = self.0.iter().map(pages).collect();
        Ok(single_scan(Box::new(pages.into_iter().flatten().map(|page| page.map_err(source_error)))))
    }

    fn scan_rows(&self, read: &LogRead, _: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
        let selection = read.selection.clone();
        let visit = move |readers: &[LogPartReader]| {
            let parts: Vec<_> = readers.iter().map(|reader| reader.pages(&selection)).collect();
            Box::new(move |take: RowSink<'_>| {
                for pages in parts {
                    if produce_rows(pages, take).map_err(source_error)?.is_break() {
                        break;
                    }
                }
                Ok(())
            }) as RowProducer<'_>
        };
        Ok(scan_locally(move |ways| self.0.chunks(self.0.len().div_ceil(ways).max(1)).map(visit).collect()))
    }
}

/// Returns the user and system time of this process, in seconds.
fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or("").split(' ').collect();
    let ticks: f64 = [11, 12].iter().filter_map(|at| fields.get(*at)?.parse::<f64>().ok()).sum();
    ticks / 100.0
}

const QUERIES: [(&str, &str); 9] = [
    ("a word that no line has", r#"{app="web"} |= "NoSuchWord""#),
    ("an id that one line has", r#"{app="web"} |= "9e3779b97f4a7c15""#),
    ("a regular expression with a word", r#"sum(count_over_time({app="web"} |~ "pkg-39[0-9]+/" [1h]))"#),
    ("a regular expression without one", r#"sum(count_over_time({app="web"} |~ "[0-9a-f]{6}00+\"" [1h]))"#),
    ("a filter of a JSON field, newest 100", r#"{app="web"} | json | status >= 500"#),
    ("a filter of a JSON field, all counted", r#"sum(count_over_time({app="web"} | json | status >= 500 [1h]))"#),
    ("sum by (pod) (rate)", r#"sum by (pod) (rate({app="web"} [1m]))"#),
    ("sum by (status) (rate) of a JSON field", r#"sum by (status) (rate({app="web"} | json [1m]))"#),
    ("p99 of a JSON number", r#"quantile_over_time(0.99, {app="web"} | json | unwrap took_ms [1m]) by (pod)"#),
];

fn main() {
    let before = cpu_seconds();
    let (readers, raw): (Vec<_>, Vec<_>) = (0..SEGMENT_COUNT).map(build_segment).unzip();
    let raw = raw.iter().sum::<usize>();
    let lines = SEGMENT_COUNT * BATCHES_PER_SEGMENT * ROWS_PER_BATCH;
    println!("{lines} lines, {} MB; made, pushed and flushed in {:.1} CPU-s", raw / 1_000_000, cpu_seconds() - before);
    let source = SegmentSource(readers);
    let options = LogqlOptions::default();
    let end = lines as i64 * SECOND_NS / 1_000;
    for (what, query) in QUERIES {
        let expr = parse(query).expect("a good query");
        let begun = cpu_seconds();
        let mut runs = 0;
        while runs == 0 || cpu_seconds() - begun < MIN_CPU_SECONDS {
            if expr.is_metric() {
                evaluate_range(&source, &expr, 60 * SECOND_NS, end, 60 * SECOND_NS, &options)
                    .map(drop)
                    .expect("an answer");
            } else {
                select_entries(&source, &expr, 0, end, 100, LogDirection::Backward, &options)
                    .map(drop)
                    .expect("an answer");
            }
            runs += 1;
        }
        let each = (cpu_seconds() - begun) / f64::from(runs);
        println!("{:9.1} ms {:8.1} GB/s  {what}: {query}", each * 1e3, raw as f64 / each / 1e9);
    }
}
