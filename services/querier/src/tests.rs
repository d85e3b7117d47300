//! Queries give the same answers however rows are distributed over shards, heads, segments and blocks, and in whatever
//! order they arrive.

mod aggregated;
mod anywhere;
mod busy_leaders;
mod cached;
mod counted;
mod deleted;
mod direct_queries;
mod guest_shards;
mod head_parts;
mod held;
mod judging;
mod line_sums;
mod log_scans;
mod long_ranges;
#[path = "../../../crates/query/logql/tests/contract/memory.rs"]
mod memory;
mod period_indexes;
mod public_states;
#[path = "../../../crates/query/logql/tests/contract/agreement/random.rs"]
mod random_logs;
#[path = "../../../crates/query/promql/tests/contract/agreement/random.rs"]
mod random_metrics;
mod received;
mod recovered;
mod resent_lines;
mod resent_usage;
mod rollups;
mod series_of_tenants;
mod shard;
mod shared_joins;
mod shared_queries;
mod shared_traces;
mod span_figures;
mod span_head;
mod span_series;
mod stored_spans;
mod tails;
mod uncounted;
mod unread_heads;
mod world;

use crate::log_reader::LogReader;
use crate::rows::signal_reader::SignalReader;
use crate::tail::{LogTail, TailRequest};
use encoding::protobuf::{put_bytes, put_double, put_uint};
use eval::source::{LogDirection, LogSource, MemorySeries, RowBatch, SeriesIter, SeriesSource, SourceError};
use eval::value::{QueryValue, SampleValue};
use memory::Memory;
use model::{BatchId, Labels, MatchOp, Matcher, SeriesSamples, Signal, TimeGrid, TimeRange};
use proptest::prelude::*;
use random_logs::{Row, SECOND, STREAMS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};
use world::{RUNTIME, TestWorld, tenant};

/// A sequence of random choices, one byte each, repeated from the start.
#[derive(Debug, Clone)]
struct TestChoices {
    bytes: Vec<u8>,
    at: usize,
}

fn any_choices() -> impl Strategy<Value = TestChoices> {
    prop::collection::vec(any::<u8>(), 40..300).prop_map(|bytes| TestChoices { bytes, at: 0 })
}

fn seeded_choices(seed: u8) -> TestChoices {
    let bytes = (0..=255).flat_map(|at| model::labels::batch_id("", &[seed, at]).0.to_le_bytes());
    TestChoices { bytes: bytes.collect(), at: 0 }
}

impl TestChoices {
    /// Returns a number below `count`.
    fn choose(&mut self, count: usize) -> usize {
        self.at += 1;
        usize::from(self.bytes[self.at % self.bytes.len()]) % count
    }

    /// Randomly encodes parts of heads, flushes shards, completely or up to the catalog entry only, and merges and
    /// indexes objects.
    fn flush_and_merge(&mut self, world: &TestWorld, shards: u32) {
        self.flush_and_derive(world, shards, &[logs::LOG_INDEX_KIND, stored_logs::rollup::ROLLUP_KIND]);
    }

    fn flush_and_derive(&mut self, world: &TestWorld, shards: u32, kinds: &[&str]) {
        for shard in 0..shards {
            match self.choose(6) {
                0 => world.write_segment(shard),
                1 => world.drop_flushed(shard),
                2 => {
                    world.write_segment(shard);
                    world.drop_flushed(shard);
                }
                3 | 4 => world.encode_parts(shard),
                _ => {}
            }
        }
        if self.choose(2) == 0 {
            let first = self.choose(7);
            let count = 2 + self.choose(5);
            world.merge_objects(first, count, [2_000, u64::MAX][self.choose(2)]);
        }
        if self.choose(2) == 0 {
            kinds.iter().for_each(|kind| drop(world.derive_object(kind)));
        }
    }
}

fn default_limits() -> Arc<tenancy::LimitTable> {
    Arc::new(tenancy::LimitTable::new(&tenancy::LimitOverrides::default()))
}

fn admit(tenants: &str) -> Vec<tenancy::TenantAccess<tenancy::ReadAccess>> {
    tenancy::admit_reads(&default_limits(), &tenancy::RequestCaller::trusted_for(tenants)).expect("admitted")
}

fn batch_header(
    format: BodyFormat,
    rows: usize,
    body: &[u8],
    times: TimeRange,
    streams: Vec<StreamHeader>,
) -> BatchHeader {
    let rows = rows as u32;
    let body_len = body.len() as u32;
    BatchHeader { id: BatchId(1), tenant: tenant(), format, rows, body_len, times, streams }
}

type SentSample<'s> = (&'s Labels, i64, f64);

fn append_samples(world: &TestWorld, shard: u32, samples: &[SentSample<'_>]) {
    append_tenant_samples(world, tenant(), shard, samples);
}

fn append_tenant_samples(world: &TestWorld, tenant: model::TenantId, shard: u32, samples: &[SentSample<'_>]) {
    let mut body = Vec::new();
    let mut times = TimeRange::EMPTY;
    for (labels, time, value) in samples {
        let mut series = Vec::new();
        for (name, value) in labels.iter() {
            let mut label = Vec::new();
            put_bytes(&mut label, 1, name.as_bytes());
            put_bytes(&mut label, 2, value.as_bytes());
            put_bytes(&mut series, 1, &label);
        }
        let mut sample = Vec::new();
        put_double(&mut sample, 1, *value);
        put_uint(&mut sample, 2, *time as u64);
        put_bytes(&mut series, 2, &sample);
        put_bytes(&mut body, 1, &series);
        times.include(*time);
    }
    let header = batch_header(BodyFormat::PromV1, samples.len(), &body, times, Vec::new());
    world.append(shard, &BatchHeader { tenant, ..header }, &body);
}

/// Sends all samples in random order. Some are sent twice, and some again with another value, which must be ignored.
fn spread_samples(world: &TestWorld, shards: u32, all: &[SeriesSamples], chance: &mut TestChoices) {
    let batches = 1 + chance.choose(6);
    let mut sent: Vec<Vec<Vec<SentSample<'_>>>> = vec![vec![Vec::new(); shards as usize]; batches];
    let labels: Vec<Labels> = all.iter().map(SeriesSamples::labels).collect();
    for (series, labels) in all.iter().zip(&labels) {
        // A series stays in its shard, or it moves and none of its samples has two values.
        let moves = chance.choose(3) == 0;
        let home = chance.choose(shards as usize);
        for (time, value) in series.times.iter().zip(&series.values) {
            let shard = if moves { chance.choose(shards as usize) } else { home };
            let batch = chance.choose(batches);
            sent[batch][shard].push((labels, *time, *value));
            let later = batch + chance.choose(3);
            match chance.choose(8) {
                0 if later < batches => sent[later][shard].push((labels, *time, *value)),
                1 if later < batches && later > batch && !moves => {
                    sent[later][shard].push((labels, *time, value + 1.0))
                }
                _ => {}
            }
        }
    }
    for batch in sent {
        for (shard, samples) in (0..).zip(batch).filter(|(_, samples)| !samples.is_empty()) {
            append_samples(world, shard, &samples);
        }
        chance.flush_and_merge(world, shards);
    }
}

/// All series in one place.
struct SingleSource(Vec<SeriesSamples>);

impl MemorySeries for SingleSource {
    fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        let matchers = matchers.to_vec();
        let chosen = self.0.iter().filter(move |series| Matcher::all_match(&matchers, &series.labels()));
        Ok(Box::new(chosen.filter_map(move |series| {
            let mut cut = SeriesSamples::new(series.labels());
            for (time, value) in series.times.iter().zip(&series.values).filter(|(time, _)| range.contains(**time)) {
                cut.times.push(*time);
                cut.values.push(*value);
            }
            (!cut.is_empty()).then_some(Ok(cut))
        })))
    }
}

type PointMap = BTreeMap<(Labels, i64), f64>;

fn collect_points(value: QueryValue) -> PointMap {
    let mut points = PointMap::new();
    match value {
        QueryValue::Vector(samples) => {
            for sample in samples {
                let SampleValue::Float(value) = sample.value else { panic!("only floats here") };
                points.insert((sample.labels, sample.time_ms), value);
            }
        }
        QueryValue::Matrix(all) => {
            for series in all {
                points.extend(series.points.iter().map(|(time, value)| ((series.labels(), *time), *value)));
            }
        }
        other => panic!("{other:?}"),
    }
    points
}

/// Returns the first difference. Errors are equal, because they may name different rows.
fn find_difference<E>(got: Result<PointMap, E>, want: Result<PointMap, E>, tolerance: f64) -> Option<String> {
    let (got, want) = match (got, want) {
        (Ok(got), Ok(want)) => (got, want),
        (Err(_), Err(_)) => return None,
        (got, want) => return Some(format!("good: {}, wanted {}", got.is_ok(), want.is_ok())),
    };
    let near = |a: f64, b: f64| a == b || a.is_nan() && b.is_nan() || (a - b).abs() <= tolerance * a.abs().max(b.abs());
    let same = |key| matches!((got.get(key), want.get(key)), (Some(got), Some(want)) if near(*got, *want));
    let mut all = got.keys().chain(want.keys());
    all.find(|key| !same(key)).map(|key| format!("{key:?}: {:?}, wanted {:?}", got.get(key), want.get(key)))
}

fn append_lines(world: &TestWorld, shard: u32, rows: &[&Row]) {
    append_tenant_lines(world, tenant(), shard, rows);
}

fn append_tenant_lines(world: &TestWorld, tenant: model::TenantId, shard: u32, rows: &[&Row]) {
    let mut builder = wire::loki::LokiPushBuilder::new();
    let mut times = TimeRange::EMPTY;
    let mut streams = Vec::new();
    for row in rows {
        let labels = wire::loki::label_text(STREAMS[row.stream].iter().copied());
        builder.begin_stream(&labels);
        builder.entry(row.time, &row.line, row.trace.map(|trace| ("trace", trace)));
        let own = TimeRange::new(row.time, row.time);
        times = times.union(own);
        streams.push(StreamHeader { key: wire::loki::stream_key(&labels), rows: 1, times: own });
    }
    let body = builder.finish();
    let header = batch_header(BodyFormat::LokiPush, rows.len(), &body, times, streams);
    world.append(shard, &BatchHeader { tenant, ..header }, &body);
}

/// Sends all rows in random batches. Some are sent again in the same or a later one. Returns them in the order
/// received.
fn spread_lines<'r>(world: &TestWorld, shards: u32, rows: &'r [Row], chance: &mut TestChoices) -> Vec<&'r Row> {
    let batches = 1 + chance.choose(6);
    let mut sent: Vec<Vec<Vec<&Row>>> = vec![vec![Vec::new(); shards as usize]; batches];
    // A stream stays in its shard.
    let homes: Vec<usize> = STREAMS.iter().map(|_| chance.choose(shards as usize)).collect();
    for row in rows {
        let batch = chance.choose(batches);
        sent[batch][homes[row.stream]].push(row);
        if chance.choose(5) == 0 {
            sent[batch + chance.choose(batches - batch)][homes[row.stream]].push(row);
        }
    }
    for batch in &sent {
        for (shard, rows) in (0..).zip(batch).filter(|(_, rows)| !rows.is_empty()) {
            append_lines(world, shard, rows);
        }
        chance.flush_and_merge(world, shards);
        world.settle_objects(|| chance.choose(3) == 0);
    }
    sent.into_iter().flatten().flatten().collect()
}

/// Sends each row in its own batch and returns the lines of a tail that starts somewhere in between. The tail is not
/// polled after every batch, and rows that it has not read may be flushed and merged.
fn follow_tail(world: &TestWorld, shards: u32, rows: &[Row], history: usize, chance: &mut TestChoices) -> Vec<String> {
    let limits = Arc::new(tenancy::LimitTable::new(&tenancy::LimitOverrides::default()));
    let admitted =
        tenancy::admit_reads(&limits, &tenancy::RequestCaller::trusted_for("acme")).expect("admitted").remove(0);
    let querier = world.querier(limits);
    let begins = chance.choose(rows.len() + 1);
    let mut tail = None;
    let mut told = Vec::new();
    let mut poll = |tail: &mut LogTail| {
        let (lines, dropped) = tails::poll_lines(tail);
        assert_eq!(dropped, 0);
        told.extend(lines);
    };
    for at in 0..rows.len() {
        if at == begins {
            let expr = logql::parse(r#"{app=~".+"} |= "row""#).expect("a query");
            let wanted = TailRequest { expr, start: i64::MIN, limit: history, levels: chance.choose(2) == 0 };
            let begun = RUNTIME
                .block_on(LogTail::begin(
                    querier.state.executor.clone(),
                    &querier.state.tails,
                    vec![admitted.clone()],
                    wanted,
                ))
                .expect("begins");
            tail = Some(begun);
        }
        let named = |at: usize| Row { line: format!("row {at}"), ..rows[at].clone() };
        let row = named(at);
        let again = named(at - chance.choose(at.min(3) + 1));
        append_lines(world, row.stream as u32 % shards, &[&row]);
        if chance.choose(3) == 0 {
            append_lines(world, again.stream as u32 % shards, &[&again, &again]);
        }
        // Tails read no rollups.
        chance.flush_and_derive(world, shards, &[logs::LOG_INDEX_KIND]);
        if let Some(tail) = tail.as_mut().filter(|_| chance.choose(3) == 0) {
            poll(tail);
        }
    }
    if let Some(tail) = &mut tail {
        poll(tail);
    }
    told.sort_by_key(|line| line[4..].parse::<usize>().expect("a number"));
    // The tail starts with the newest lines that exist, and gets all later ones.
    let later = (begins..rows.len()).map(|at| format!("row {at}")).collect::<Vec<_>>();
    if tail.is_some() {
        assert!(told.ends_with(&later), "since {begins}: {told:?}");
        assert_eq!(told.len() - later.len(), history.min(begins), "{told:?}");
    }
    told
}

fn single_log_source(rows: &[Row]) -> Memory {
    let map = |pairs: &[(&str, &str)]| pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
    let mut memory = Memory::default();
    for row in rows {
        let metadata: Vec<_> = row.trace.map(|trace| ("trace", trace)).into_iter().collect();
        memory.push(&map(STREAMS[row.stream]), row.time, &row.line, &map(&metadata));
    }
    memory
}

/// Returns the values of a label in some series. An empty `name` returns the names of all labels.
fn expected_values<'l>(series: impl IntoIterator<Item = &'l Labels>, name: &str) -> Vec<Box<str>> {
    let pairs = series.into_iter().flat_map(Labels::iter).filter(|(n, _)| name.is_empty() || name == *n);
    let values: BTreeSet<Box<str>> = pairs.map(|(n, value)| if name.is_empty() { n } else { value }.into()).collect();
    values.into_iter().collect()
}

/// Compares label values with those of the series, with and without matchers.
fn check_label_values(rows: &impl SignalReader, names: &[&str]) -> Result<(), TestCaseError> {
    let conditions = [vec![], vec![Matcher::new("a", MatchOp::NotEqual, "1").expect("a matcher")]];
    for matchers in &conditions {
        let series = rows.series(matchers, TimeRange::ALL).expect("series");
        for name in names {
            let got = rows.label_values(name, matchers, TimeRange::ALL).expect("values");
            prop_assert_eq!(got, expected_values(&series, name), "{} of {:?}", name, matchers);
        }
    }
    Ok(())
}
