//! Encodes requests of spans as one part, and prints the bytes of each column and the time of each step.
//!
//! Usage: `traces-corpus DIR`. Each file in DIR is one `ExportTraceServiceRequest` in protobuf, and they arrive in the
//! order of their names. Everything runs on one thread.

use block::{MemorySections, TenantPart};
use model::TenantId;
use ouro_traces::{StoredSpans, TracePartReader, TracePartWriter, TraceStoreSettings, encode_row_group};
use spans::{NumberField, OtlpWriter, SpanBatch, SpanColumns, SpanTable, TextField};
use std::cmp::Reverse;
use std::collections::HashMap;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};

type ExampleResult<T> = Result<T, Box<dyn Error>>;

const SHOWN_COLUMNS: usize = 25;

fn main() -> ExampleResult<()> {
    let folder = std::env::args().nth(1).ok_or("usage: traces-corpus DIR")?;
    let mut paths = std::fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<ExampleResult<Vec<_>>>()?;
    paths.sort();
    let requests = paths.iter().map(std::fs::read).collect::<Result<Vec<_>, _>>()?;
    let part = encode(&requests)?;
    let reader = TracePartReader::open(Arc::new(MemorySections(part.sections)))?;
    reader.verify()?;
    print_sizes(&reader)?;
    time_reads(&reader, "header", |_| Ok(()))?;
    time_reads(&reader, "filter", |spans| Ok(spans.may_have_text("absent").map(drop)?))?;
    time_reads(&reader, "starts", |spans| Ok(spans.numbers(NumberField::Start).map(drop)?))?;
    time_reads(&reader, "names", |spans| Ok(spans.texts(TextField::Name).map(drop)?))?;
    time_reads(&reader, "fragments and tree", |spans| Ok(spans.fragments().and(spans.tree()).map(drop)?))?;
    time_reads(&reader, "all columns", |spans| Ok(OtlpWriter::new(spans).map(drop)?))
}

fn encode(requests: &[Vec<u8>]) -> ExampleResult<TenantPart> {
    let settings = TraceStoreSettings::default();
    let started = Instant::now();
    let mut encoding = Duration::ZERO;
    let mut writer = TracePartWriter::new();
    let mut remaining = requests.iter().peekable();
    while remaining.peek().is_some() {
        let mut batch = SpanBatch::default();
        let mut bytes = 0;
        while bytes < settings.row_group.0 && batch.span_count() < settings.group_rows as usize {
            let Some(request) = remaining.next() else { break };
            batch.add_request(request)?;
            bytes += request.len() as u64;
        }
        let table = batch.finish();
        let parsed = Instant::now();
        writer.push(encode_row_group(&table)?);
        encoding += parsed.elapsed();
    }
    let part = writer.finish(TenantId::new("corpus")?)?;
    let bytes = requests.iter().map(Vec::len).sum::<usize>() as f64;
    let per_gigabyte = |time: Duration| time.as_secs_f64() * 1e9 / bytes;
    let rows = part.rows as f64;
    println!("{rows} spans of {:.0} bytes (estimated: {:.0})", bytes / rows, part.raw_bytes as f64 / rows);
    println!("{:.2} s per GB, {:.2} of them after parsing", per_gigabyte(started.elapsed()), per_gigabyte(encoding));
    Ok(part)
}

fn print_sizes(reader: &TracePartReader) -> ExampleResult<()> {
    let mut sums: HashMap<String, u64> = HashMap::new();
    for (name, bytes) in reader.sizes()? {
        *sums.entry(name).or_default() += bytes;
    }
    let mut sizes = Vec::from_iter(sums);
    sizes.sort_by_key(|(_, bytes)| Reverse(*bytes));
    let total = sizes.iter().map(|(_, bytes)| bytes).sum();
    let others = sizes.drain(SHOWN_COLUMNS.min(sizes.len())..).map(|(_, bytes)| bytes).sum();
    println!("bytes per span, in {} row groups:", reader.row_groups().len());
    for (name, bytes) in sizes.into_iter().chain([("others".to_owned(), others), ("total".to_owned(), total)]) {
        println!("{:8.2}  {name}", bytes as f64 / reader.rows() as f64);
    }
    Ok(())
}

/// Each row group is opened again, so the time includes its header.
fn time_reads(reader: &TracePartReader, what: &str, read: fn(&StoredSpans) -> ExampleResult<()>) -> ExampleResult<()> {
    let started = Instant::now();
    let mut memory_bytes = 0;
    for group in 0..reader.row_groups().len() {
        let spans = reader.row_group(group)?;
        read(&spans)?;
        memory_bytes += spans.memory_bytes();
    }
    let rows = reader.rows() as f64;
    let nanoseconds = started.elapsed().as_nanos() as f64 / rows;
    println!("reading {what}: {nanoseconds:.1} ns and {:.1} bytes of memory per span", memory_bytes as f64 / rows);
    Ok(())
}
