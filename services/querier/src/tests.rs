//! Queries give the same answers however rows are distributed over shards, heads, segments and blocks, and in whatever
//! order they arrive.

mod aggregated;
mod cached;
mod deleted;
mod head_parts;
mod held;
#[path = "../../../crates/query/logql/tests/source/memory.rs"]
mod memory;
#[path = "../../../crates/query/logql/tests/agreement/random.rs"]
mod random_logs;
#[path = "../../../crates/query/promql/tests/agreement/random.rs"]
mod random_metrics;
mod received;
mod world;

use crate::rows::tenant_rows::TenantRows;
use crate::tail::{LogTail, TailBatch, TailRequest};
use eval::source::{LogDirection, LogSelection, LogSource, PageIter, RowBatch, SeriesIter, SeriesSource, SourceError};
use eval::value::{QueryValue, SampleValue};
use memory::Memory;
use model::{BatchId, Labels, MatchOp, Matcher, SeriesSamples, Signal, TimeGrid, TimeRange};
use proptest::prelude::*;
use random_logs::{Row, SECOND, STREAMS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use wire::batch::{BatchHeader, BodyFormat, StreamHeader};
use wire::protobuf::{put_bytes, put_double, put_uint};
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

impl TestChoices {
    /// Returns a number below `count`.
    fn choose(&mut self, count: usize) -> usize {
        self.at += 1;
        usize::from(self.bytes[self.at % self.bytes.len()]) % count
    }

    /// Randomly encodes parts of heads, flushes shards, completely or up to the catalog entry only, and merges objects.
    fn flush_and_merge(&mut self, world: &TestWorld, shards: u32) {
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
    }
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
    world.append(shard, &batch_header(BodyFormat::PromV1, samples.len(), &body, times, Vec::new()), &body);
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

impl SeriesSource for SingleSource {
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
    world.append(shard, &batch_header(BodyFormat::LokiPush, rows.len(), &body, times, streams), &body);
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
    let mut take = |lines: TailBatch| {
        assert_eq!(lines.dropped, 0);
        told.extend(lines.streams.into_iter().flat_map(|stream| stream.entries).map(|entry| entry.line));
    };
    for at in 0..rows.len() {
        if at == begins {
            let expr = logql::parse(r#"{app=~".+"} |= "row""#).expect("a query");
            let wanted = TailRequest { expr, start: i64::MIN, limit: history, levels: chance.choose(2) == 0 };
            let (begun, first) = RUNTIME.block_on(LogTail::begin(&querier, admitted.clone(), wanted)).expect("begins");
            take(first);
            tail = Some(begun);
        }
        let named = |at: usize| Row { line: format!("row {at}"), ..rows[at].clone() };
        let row = named(at);
        let again = named(at - chance.choose(at.min(3) + 1));
        append_lines(world, row.stream as u32 % shards, &[&row]);
        if chance.choose(3) == 0 {
            append_lines(world, again.stream as u32 % shards, &[&again, &again]);
        }
        chance.flush_and_merge(world, shards);
        if let Some(tail) = tail.as_mut().filter(|_| chance.choose(3) == 0) {
            take(RUNTIME.block_on(tail.next_batch()).expect("goes on"));
        }
    }
    if let Some(tail) = &mut tail {
        take(RUNTIME.block_on(tail.next_batch()).expect("ends"));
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
fn check_label_values(rows: &TenantRows, signal: Signal, names: &[&str]) -> Result<(), TestCaseError> {
    let conditions = [vec![], vec![Matcher::new("a", MatchOp::NotEqual, "1").expect("a matcher")]];
    for (matchers, name) in conditions.iter().flat_map(|matchers| names.iter().map(move |name| (matchers, name))) {
        let series = rows.series(signal, matchers, TimeRange::ALL).expect("series");
        let got = rows.label_values(signal, name, matchers, TimeRange::ALL).expect("values");
        prop_assert_eq!(got, expected_values(&series, name), "{} of {:?}", name, matchers);
    }
    Ok(())
}

/// Counts the pages and lines that a query reads.
struct PageCounter(TenantRows, AtomicUsize, AtomicUsize);

impl LogSource for PageCounter {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        Ok(Box::new(LogSource::select(&self.0, selection)?.inspect(|page| {
            self.1.fetch_add(1, Relaxed);
            self.2.fetch_add(page.as_ref().map_or(0, |page| page.len()), Relaxed);
        })))
    }
}

#[test]
fn objects_beyond_the_limit_are_not_read() {
    let world = TestWorld::new(Signal::Logs, 1);
    for object in 0..20 {
        // Objects overlap: each starts before the previous one ends.
        let row = |at: i64| {
            let line = format!(r#"{{"status":{}}}"#, 400 + at % 2 * 100);
            Row { stream: 0, time: (object * 90 + at) * SECOND, line, trace: None }
        };
        let rows: Vec<Row> = (0..100).map(row).collect();
        append_lines(&world, 0, &rows.iter().collect::<Vec<_>>());
        if object < 18 {
            world.write_segment(0);
            world.drop_flushed(0);
        }
    }
    let _within = RUNTIME.enter();
    let expr = logql::parse(r#"{app="api"} | json | status >= 500"#).expect("a query");
    for order in [LogDirection::Backward, LogDirection::Forward] {
        let source = PageCounter(world.tenant_rows(), AtomicUsize::default(), AtomicUsize::default());
        let found = logql::select_entries(&source, &expr, 0, i64::MAX, 10, order, &logql::LogqlOptions::default());
        let mut times: Vec<i64> = found.expect("lines").iter().flat_map(|s| &s.entries).map(|e| e.time_ns).collect();
        times.sort();
        let first = if order == LogDirection::Backward { 20 * 90 + 9 - 18 } else { 1 };
        assert_eq!(times, (0..10).map(|at| (first + at * 2) * SECOND).collect::<Vec<_>>(), "{order:?}");
        // The store has 2,000 lines in 20 batches, of which two are in a head.
        let pages = source.1.into_inner();
        let lines = source.2.into_inner();
        assert!(lines <= 150 && pages <= 8, "{order:?}: {lines} lines in {pages} pages");
    }
}

#[test]
fn overlapping_objects_share_the_limit() {
    let world = TestWorld::new(Signal::Logs, 1);
    for object in 0..10 {
        // Each object has one late line, so none can be skipped.
        let times = (0..50).map(|at| object * 100 + at).chain([10_000 + object]);
        let rows: Vec<Row> = times.map(|time| Row { stream: 0, time, line: "a line".into(), trace: None }).collect();
        append_lines(&world, 0, &rows.iter().collect::<Vec<_>>());
        world.write_segment(0);
        world.drop_flushed(0);
    }
    let _within = RUNTIME.enter();
    let expr = logql::parse(r#"{app="api"}"#).expect("a query");
    let source = PageCounter(world.tenant_rows(), AtomicUsize::default(), AtomicUsize::default());
    let options = logql::LogqlOptions::default();
    let found = logql::select_entries(&source, &expr, 0, i64::MAX, 20, LogDirection::Backward, &options);
    let times: Vec<i64> = found.expect("lines")[0].entries.iter().map(|entry| entry.time_ns).collect();
    assert_eq!(times, (940..950).chain(10_000..10_010).rev().collect::<Vec<_>>());
    assert!(source.2.into_inner() <= 40);
}

#[test]
fn rows_are_counted_per_tick_without_reading_times() {
    let world = TestWorld::new(Signal::Logs, 1);
    let line = |at: i64| format!(r#"{{"text":"row {at}","level":"l{}","size":{at}}}"#, at % 3);
    let row = |at: i64| Row { stream: at as usize % 2, time: at * 77_000_000, line: line(at), trace: None };
    let rows: Vec<Row> = (0..900).map(row).collect();
    for some in rows.chunks(300) {
        append_lines(&world, 0, &some.iter().collect::<Vec<_>>());
        world.write_segment(0);
        world.drop_flushed(0);
    }
    let _within = RUNTIME.enter();
    let everywhere = world.tenant_rows();
    let memory = single_log_source(&rows);
    let check = |text: &str, start: i64, step: i64| {
        let expr = logql::parse(text).expect("a query");
        let options = logql::LogqlOptions::default();
        let ask = |source: &dyn LogSource| {
            logql::evaluate_range(source, &expr, start, start + 9 * step, step, &options).map(collect_points)
        };
        assert_eq!(find_difference(ask(&everywhere), ask(&memory), 0.0), None, "{text} from {start}");
    };
    for (start, step) in [(0, 7 * SECOND), (5 * SECOND, SECOND), (5 * SECOND + 1, SECOND), (SECOND, SECOND / 2)] {
        check(r#"sum by (app) (count_over_time({app=~".+"}[3s]))"#, start, step);
        check(r#"rate({app=~".+"}[1500ms])"#, start, step);
        check(r#"count_over_time({app=~".+"}[10s] offset 2s)"#, start, step);
        check(r#"sum by (level) (count_over_time({app=~".+"} | json [3s]))"#, start, step);
        check(r#"sum by (level) (rate({app=~".+"} |= "row 7" | json | size > 20 [2s]))"#, start, step);
        check(r#"last_over_time({app=~".+"} | json | unwrap size [2s]) by (app)"#, start, step);
        check(r#"sum(count_over_time({app=~".+"} |= "row 7" [2s]))"#, start, step);
    }
    for start in [0, 60 * SECOND, 60 * SECOND + 1] {
        check(r#"sum by (app) (count_over_time({app=~".+"}[1m]))"#, start, 60 * SECOND);
        check(r#"sum by (level) (count_over_time({app=~".+"} | json [1m]))"#, start, 60 * SECOND);
    }
    let counted = |range: TimeRange, step: i64| {
        let matchers = Vec::new();
        let contains = Vec::new();
        let needs_lines = false;
        let direction = LogDirection::Forward;
        let limit = None;
        let horizon = None;
        let ticks = TimeGrid { step, phase: 0 };
        let selection = LogSelection {
            matchers,
            range,
            contains,
            needs_lines,
            direction,
            limit,
            cutoff: horizon,
            time_grid: ticks,
            partials: None,
        };
        let mut all = (0, 0);
        for visit in everywhere.select_rows(&selection, false, 1).expect("rows") {
            let take = &mut |rows: RowBatch<'_>| {
                match rows {
                    RowBatch::Counted(counted) => {
                        all.0 += counted.counts.iter().map(|(_, count)| *count as usize).sum::<usize>()
                    }
                    RowBatch::Lines(page) => all.1 += page.len(),
                    RowBatch::Templated(_) | RowBatch::Partial(_) => panic!("nobody asked for these"),
                }
                std::ops::ControlFlow::Continue(())
            };
            visit(take).expect("rows");
        }
        all
    };
    assert_eq!(counted(TimeRange::ALL, SECOND), (900, 0));
    assert_eq!(counted(TimeRange::ALL, SECOND / 2), (0, 900));
    assert_eq!(counted(TimeRange::new(1, 60 * SECOND), 60 * SECOND), (779, 0));
    // The last half second is in the last of three objects.
    assert_eq!(counted(TimeRange::new(1, 60 * SECOND + SECOND / 2), SECOND), (599, 186));
    // Rows are hidden individually, so counts cannot be used.
    world.request_delete(r#"{app="api"} |= "row 7""#, TimeRange::ALL);
    assert_eq!(counted(TimeRange::ALL, SECOND).0, 0);
}

/// Sums the number of lines at each time.
fn count_by_time(counts: impl Iterator<Item = (i64, u64)>) -> BTreeMap<i64, u64> {
    counts.fold(BTreeMap::new(), |mut all, (time, lines)| {
        *all.entry(time).or_default() += lines;
        all
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn samples_can_be_anywhere(
        mut all in random_metrics::all_series(),
        texts in prop::collection::vec(random_metrics::vector(), 6),
        shards in 1..4u32,
        mut chance in any_choices(),
        (start, step) in (0..200_000i64, 1_000..40_000i64),
    ) {
        let world = TestWorld::new(Signal::Metrics, shards);
        spread_samples(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        all.sort_by(|a, b| metrics::compare_labels(&a.labels(), &b.labels()));
        let alone = promql::PromqlOptions::default();
        let everywhere = world.tenant_rows();
        let one_place = SingleSource(all);
        // With up to 15 additional threads, sums differ in their last bits.
        let together = promql::PromqlOptions { spare_threads: Arc::new(|| Some(Box::new(()))), ..alone.clone() };
        for text in &texts {
            let expr = promql::parse(text).expect("a query");
            let ask = |source: &dyn SeriesSource, options| {
                promql::range(source, &expr, start, start + 12 * step, step, options).map(|answer| collect_points(answer.value))
            };
            let want = ask(&one_place, &alone);
            prop_assert_eq!(find_difference(ask(&everywhere, &alone), want.clone(), 1e-9), None, "{}", text);
            prop_assert_eq!(find_difference(ask(&everywhere, &together), want.clone(), 1e-9), None, "on several threads: {}", text);
            for step in (start..).step_by(step as usize).take(12) {
                let at_once = |source: &dyn SeriesSource| {
                    promql::evaluate_instant(source, &expr, step, &alone).map(|answer| collect_points(answer.value))
                };
                prop_assert_eq!(find_difference(at_once(&everywhere), at_once(&one_place), 1e-9), None, "{} at {}", text, step);
            }
            let there = promql::PromqlOptions { query_text: Some(text.as_str().into()), ..together.clone() };
            prop_assert_eq!(find_difference(ask(&everywhere, &there), want, 1e-9), None, "where the rows are: {}", text);
        }
        check_label_values(&everywhere, Signal::Metrics, &["", "__name__", "a", "le"])?;
        // Reading everything returns each series once, in order.
        let all = SeriesSource::select(&everywhere, &[], TimeRange::ALL).expect("selects");
        let all: Vec<Labels> = all.map(|series| series.expect("reads").labels()).collect();
        prop_assert!(all.windows(2).all(|pair| metrics::compare_labels(&pair[0], &pair[1]).is_lt()), "{:?}", all);
    }

    #[test]
    fn peers_evaluate_partitions_of_closed_ranges(
        mut all in random_metrics::all_series(),
        texts in prop::collection::vec(random_metrics::vector(), 4),
        shards in 1..4u32,
        mut chance in any_choices(),
        works in prop::collection::vec(any::<bool>(), 1..4),
        (start, step) in (0..200_000i64, 1_000..40_000i64),
    ) {
        let world = TestWorld::new(Signal::Metrics, shards);
        spread_samples(&world, shards, &all, &mut chance);
        for shard in 0..shards {
            world.write_segment(shard);
            world.drop_flushed(shard);
        }
        world.merge_objects(0, 1 + chance.choose(6), u64::MAX);
        let _within = RUNTIME.enter();
        world.add_queriers(&works);
        let rows = world.tenant_rows();
        let closed = RUNTIME.block_on(rows.find_closed_range(TimeRange::new(-1 << 40, 1 << 40))).expect("answers");
        prop_assert!(closed.is_some(), "all is flushed");
        let rows = TenantRows { closed: closed.map(Arc::new), ..rows };
        all.sort_by(|a, b| metrics::compare_labels(&a.labels(), &b.labels()));
        let one_place = SingleSource(all);
        for text in &texts {
            let expr = promql::parse(text).expect("a query");
            let options = promql::PromqlOptions { query_text: Some(text.as_str().into()), ..promql::PromqlOptions::default() };
            let ask = |source: &dyn SeriesSource| {
                promql::range(source, &expr, start, start + 12 * step, step, &options).map(|answer| collect_points(answer.value))
            };
            prop_assert_eq!(find_difference(ask(&rows), ask(&one_place), 1e-9), None, "{}", text);
        }
        let (asked, failed) = world.peer_task_counts();
        if works.iter().all(|works| *works) {
            prop_assert_eq!(failed, 0, "of {}", asked);
        }
    }

    #[test]
    fn a_tail_returns_each_row_once(
        all in random_logs::rows(1..60),
        shards in 1..4u32,
        mut chance in any_choices(),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        let _within = RUNTIME.enter();
        let told = follow_tail(&world, shards, &all, 1000, &mut chance);
        prop_assert!(told.windows(2).all(|two| two[0] != two[1]), "{:?}", told);
    }

    #[test]
    fn lines_can_be_anywhere(
        all in random_logs::rows(0..200),
        (numbers, lines) in (prop::collection::vec(random_logs::metric(), 6), prop::collection::vec(random_logs::log(), 4)),
        shards in 1..4u32,
        mut chance in any_choices(),
        works in prop::collection::vec(any::<bool>(), 0..3),
        (start, step, limit, newest) in (0..40i64, 1..20i64, 1..100usize, any::<bool>()),
    ) {
        let world = TestWorld::new(Signal::Logs, shards);
        spread_lines(&world, shards, &all, &mut chance);
        let _within = RUNTIME.enter();
        world.add_queriers(&works);
        let options = logql::LogqlOptions {
            spare_threads: Arc::new(|| Some(Box::new(()))),
            parallel_after: std::time::Duration::ZERO,
            ..logql::LogqlOptions::default()
        };
        let everywhere = world.tenant_rows();
        let one_place = single_log_source(&all);
        let end = (start + 8 * step) * SECOND;
        let start = start * SECOND;
        let step = step * SECOND;
        let mut excused = 0;
        for text in &numbers {
            let expr = logql::parse(text).expect("a query");
            let ask = |source: &dyn LogSource| logql::evaluate_range(source, &expr, start, end, step, &options).map(collect_points);
            let before = world.peer_task_counts().1;
            let want = ask(&one_place);
            // Peers may also fail because of an invalid line, which is an error of the query.
            let is_error = want.is_err();
            prop_assert_eq!(find_difference(ask(&everywhere), want, 1e-9), None, "{}", text);
            excused += if is_error { world.peer_task_counts().1 - before } else { 0 };
        }
        let order = if newest { LogDirection::Backward } else { LogDirection::Forward };
        for text in &lines {
            let expr = logql::parse(text).expect("a query");
            let ask = |source: &dyn LogSource| logql::select_entries(source, &expr, start, end, limit, order, &options);
            prop_assert_eq!(ask(&everywhere), ask(&one_place), "{}", text);
            let templates = logql::mine_patterns(&everywhere, &expr, (start, end), step, &options).expect("templates");
            let counts = templates.iter().flat_map(|template| &template.counts);
            let every = logql::select_entries(&one_place, &expr, start, end, all.len().max(1), order, &options).expect("lines");
            let lines = every.iter().flat_map(|stream| &stream.entries).map(|entry| (entry.time_ns / step * step, 1));
            prop_assert_eq!(count_by_time(counts.map(|(time, lines)| (*time, *lines))), count_by_time(lines), "{}", text);
        }
        check_label_values(&everywhere, Signal::Logs, &["", "app", "nobody"])?;
        let (asked, failed) = world.peer_task_counts();
        if works.iter().all(|works| *works) {
            prop_assert_eq!(failed, excused, "of {}", asked);
        }
    }
}
