//! Rows that are added to a head come back unchanged, from the head and from the encoded part.

mod columns;
mod filters;
mod head_parts;
mod id_mentions;
mod merge;
mod related_numbers;
mod repeats;

use block::{HeadPartPool, MemorySections, PartSections, TenantPart};
use bytes::Bytes;
use model::{BatchId, ByteSize, Labels, LogPage, Matcher, TenantId, TimeRange};
use objects::ReadCosts;
use ouro_logs::{LayoutCache, LineSelection, LogHead, LogPartReader, LogStoreSettings, StoredPayload};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use wire::batch::{BatchHeader, BodyFormat};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct TestLine {
    labels: String,
    time: i64,
    text: String,
    metadata: Vec<(String, String)>,
}

fn line(app: &str, time: i64, text: &str) -> TestLine {
    TestLine { labels: format!("{{app={app:?}}}"), time, text: text.to_owned(), metadata: Vec::new() }
}

/// Counts how often payloads are read.
struct CountingPayload(Bytes, Arc<AtomicUsize>);

impl StoredPayload for CountingPayload {
    fn read(&self) -> std::io::Result<Bytes> {
        self.1.fetch_add(1, Ordering::Relaxed);
        Ok(self.0.clone())
    }
}

/// A batch with a stream for each run of lines with the same labels.
fn batch(tenant: &str, lines: &[TestLine]) -> (BatchHeader, Bytes) {
    let mut builder = wire::loki::LokiPushBuilder::new();
    for run in lines.chunk_by(|a, b| a.labels == b.labels) {
        builder.begin_stream(&run[0].labels);
        for line in run {
            let metadata = line.metadata.iter().map(|(n, v)| (n.as_str(), v.as_str()));
            builder.entry(line.time, &line.text, metadata);
        }
    }
    let body = builder.finish();
    let tenant = TenantId::new(tenant).expect("a tenant");
    let header = BatchHeader::of_loki_push(BatchId(1), tenant, &body).expect("a push");
    (header, encoding::snappy::compress(&body).into())
}

struct TestStore {
    head: LogHead,
    reads: Arc<AtomicUsize>,
    next: u64,
}

impl TestStore {
    fn new(settings: LogStoreSettings) -> TestStore {
        TestStore { head: LogHead::new(settings), reads: Arc::default(), next: 1 }
    }

    fn add(&mut self, tenant: &str, lines: &[TestLine]) {
        let (header, payload) = batch(tenant, lines);
        let rest = Arc::new(CountingPayload(payload.clone(), self.reads.clone()));
        self.head.apply(self.next, &header, &payload, rest).expect("applies");
        self.next += 1;
    }

    fn encode(&self) -> Vec<TenantPart> {
        self.head.freeze(self.next - 1).encode().collect::<Result<_, _>>().expect("encodes")
    }
}

fn small_settings() -> LogStoreSettings {
    LogStoreSettings { row_group: ByteSize(200_000), page_rows: 100, ..LogStoreSettings::default() }
}

fn pool(limit: u64) -> Arc<HeadPartPool> {
    Arc::new(HeadPartPool::new(ByteSize(limit)))
}

fn open(part: TenantPart) -> LogPartReader {
    let sections: Arc<dyn PartSections> = Arc::new(MemorySections(part.sections));
    LogPartReader::open(sections).expect("opens")
}

fn lines_of(pages: impl Iterator<Item = Result<LogPage, ouro_logs::LogStoreError>>) -> Vec<TestLine> {
    let mut lines = Vec::new();
    for page in pages {
        let page = page.expect("decodes");
        for row in 0..page.len() {
            let metadata = page.metadata(row).cloned().unwrap_or_else(Labels::empty);
            lines.push(TestLine {
                labels: page.labels.to_string(),
                time: page.times[row],
                text: page.line(row).to_owned(),
                metadata: metadata.iter().map(|(n, v)| (n.to_owned(), v.to_owned())).collect(),
            });
        }
    }
    lines.sort();
    lines
}

fn sorted(lines: &[TestLine]) -> Vec<TestLine> {
    let mut lines = lines.to_vec();
    lines.sort();
    lines
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a tenant")
}

/// The head and the part have the `service_name` that the tenant's limits ask for, whatever was sent.
#[test]
fn streams_get_the_service_name_of_their_tenants_limits() {
    let overrides = r#"{"tenants": {"plain": {"discover": {"service_name": []}}}}"#;
    let limits = tenancy::LimitTable::new(&serde_json::from_str(overrides).expect("limits"));
    let mut store = TestStore {
        head: LogHead::with_limits(small_settings(), Arc::new(limits), pool(u64::MAX)),
        reads: Arc::default(),
        next: 1,
    };
    let line = |labels: &str, time| TestLine { labels: labels.into(), time, text: "x".into(), metadata: Vec::new() };
    let sent = [
        line(r#"{app="web"}"#, 1),
        line(r#"{app="web", service_name="own"}"#, 2),
        line(r#"{app="web", service_name="web"}"#, 3),
        line(r#"{other="x"}"#, 4),
    ];
    let want = [
        line(r#"{app="web", service_name="web"}"#, 1),
        sent[1].clone(),
        sent[2].clone(),
        line(r#"{other="x", service_name="unknown_service"}"#, 4),
    ];
    for turn in 0..2 {
        ["t", "plain"].iter().for_each(|tenant| store.add(tenant, &sent));
        for (name, want) in [("t", &want), ("plain", &sent)] {
            let found = lines_of(store.head.view().pages(&tenant(name), &LineSelection::all()));
            assert_eq!(found, sorted(want), "{name}, turn {turn}");
        }
        let matchers = [Matcher::equal("service_name", "web")];
        assert_eq!(store.head.view().series(&tenant("t"), &matchers, TimeRange::ALL).len(), 1);
        let parts = store.encode();
        store.head.drop_frozen(store.next);
        let part = parts.into_iter().find(|part| part.tenant == tenant("t")).expect("a part");
        let found = lines_of(open(part).pages(&LineSelection::all()));
        assert_eq!(found, sorted(&want), "in the part");
    }
}

/// Checks that lines come back from the head, the frozen head and the part, as a whole and by selection.
fn check(lines: &[TestLine], batches: usize) {
    // Duplicates have a test of their own.
    let mut seen = BTreeSet::new();
    let once: Vec<TestLine> = lines.iter().filter(|line| seen.insert((*line).clone())).cloned().collect();
    let lines = &once[..];
    let mut store = TestStore::new(small_settings());
    for lines in lines.chunks(lines.len().div_ceil(batches).max(1)) {
        store.add("t", lines);
    }
    let want = sorted(lines);
    let all = LineSelection::all();
    assert_eq!(lines_of(store.head.view().pages(&tenant("t"), &all)), want);
    let parts = store.encode();
    assert_eq!(lines_of(store.head.view().pages(&tenant("t"), &all)), want, "frozen");
    let Some(part) = parts.into_iter().next() else {
        assert_eq!(lines, []);
        return;
    };
    assert_eq!(part.rows, lines.len() as u64);
    let reader = open(part);
    reader.verify().expect("is whole");
    assert_eq!(lines_of(reader.pages(&all)), want);
    let first = &lines[0];
    let middle = &lines[lines.len() / 2];
    let view = store.head.view();
    let needle: String = middle.text.chars().skip(2).take(40).collect();
    let range = TimeRange::new(first.time.min(middle.time), first.time.max(middle.time));
    let short = (0..12).map(|n| {
        let text = &lines[n * lines.len() / 12].text;
        let from = n * 5 % text.chars().count().max(1);
        text.chars().skip(from).take([1, 2, 3, 5, 8, 13][n % 6]).collect::<String>()
    });
    let short = short.map(|needle| LineSelection { contains: vec![needle], ..LineSelection::all() });
    for selection in short.collect::<Vec<_>>().into_iter().chain([
        LineSelection { contains: vec![needle.clone()], ..LineSelection::all() },
        LineSelection {
            contains: vec![needle.chars().take(3).collect(), first.text.chars().take(2).collect()],
            ..LineSelection::all()
        },
        LineSelection { range, ..LineSelection::all() },
        LineSelection { matchers: vec![Matcher::equal("app", "a")], ..LineSelection::all() },
    ]) {
        let wanted = |line: &&TestLine| {
            selection.contains.iter().all(|text| line.text.contains(text))
                && selection.range.contains(line.time)
                && (selection.matchers.is_empty() || line.labels == "{app=\"a\"}")
        };
        let want: Vec<TestLine> = want.iter().filter(wanted).cloned().collect();
        assert_eq!(lines_of(reader.pages(&selection)), want, "{selection:?}");
        assert_eq!(lines_of(view.pages(&tenant("t"), &selection)), want, "{selection:?}");
        for (limit, newest) in [(1, true), (7, true), (5, false)] {
            let mut times: Vec<i64> = want.iter().map(|line| line.time).collect();
            times.sort();
            if newest {
                times.reverse();
            }
            times.truncate(limit);
            let found: [Vec<TestLine>; 2] = match newest {
                true => [
                    lines_of(reader.newest_pages(&selection, limit)),
                    lines_of(view.newest_pages(&tenant("t"), &selection, limit)),
                ],
                false => [
                    lines_of(reader.oldest_pages(&selection, limit)),
                    lines_of(view.oldest_pages(&tenant("t"), &selection, limit)),
                ],
            };
            for found in found {
                let mut best: Vec<i64> = found.iter().map(|line| line.time).collect();
                best.sort();
                if newest {
                    best.reverse();
                }
                best.truncate(limit);
                assert_eq!(best, times, "{limit} {newest} {selection:?}");
            }
        }
        let counted: usize = reader.times(&selection).map(|t| t.expect("times").1.len()).sum();
        assert!(counted >= want.len());
    }
}

fn json(n: u64) -> String {
    let id = format!(
        "{:08x}-{:04x}-4{:03x}-a{:03x}-{:012x}",
        n * 0x9e37_79b9 % (1 << 32),
        n % 65536,
        n % 4096,
        n % 4096,
        n * 77
    );
    let user = if n.is_multiple_of(3) { "null".to_owned() } else { format!("\"{id}\"") };
    format!(
        r#"{{"time":"2026-11-22T02:{:02}:{:02}.{:09}Z","ip":"10.1.{}.{}:{}","status":{},"took":{}.{:03},"total":{},"part":{},"path":"/a/{}/{}","id":"{id}","user":{user},"n":"{:05}","const":"x"}}"#,
        n / 60 % 60,
        n % 60,
        n * 7919 % 1_000_000_000,
        n % 256,
        n * 31 % 256,
        1024 + n * 17 % 60000,
        [200, 404, 500][n as usize % 3],
        n % 50,
        n * 37 % 1000,
        n * n + n,
        n * n,
        n * 7 % 1000,
        n * 48271 % 65537,
        n % 100_000,
    )
}

#[test]
fn an_empty_head_has_no_parts() {
    check(&[], 1);
    let store = TestStore::new(small_settings());
    assert_eq!(store.encode(), []);
    assert_eq!(store.head.stats(), ouro_logs::LogHeadStats::default());
}

#[test]
fn structured_lines_round_trip() {
    let lines: Vec<TestLine> = (0..3000u64)
        .map(|n| line(["a", "b", "c"][n as usize % 3], n as i64 * 1_000_000_007 % 1_000_000_000_000, &json(n)))
        .collect();
    check(&lines, 7);
    let text: Vec<TestLine> = (0..2500u64)
        .map(|n| {
            let text = match n % 4 {
                0 => format!(
                    "[2026-11-22 02:12:{:02},{:03}] INFO gunicorn.access: 10.0.{}.7 - - \"GET /x/{n} HTTP/1.1\" 200 {}",
                    n % 60,
                    n % 1000,
                    n % 256,
                    n * 7
                ),
                1 => format!(
                    "[2026-11-22 02:12:{:02},{:03}] WARNING slow request took {}.{}ms id={:04x}",
                    n % 60,
                    n % 1000,
                    n % 90,
                    n % 10,
                    n * 48271 % 65536
                ),
                2 => format!("user {} logged in", ["ann", "bob", "cyd"][n as usize / 4 % 3]),
                _ => format!("Traceback:\n  File \"/opt/{n}.py\", line {n}\nError: é {n}"),
            };
            line("a", n as i64, &text)
        })
        .collect();
    check(&text, 3);
}

#[test]
fn unusual_values_round_trip() {
    let odd = [
        "-0",
        "-0.0",
        "007",
        "1e5",
        "1E400",
        "999999999999999999999",
        "0.10",
        "true",
        "null",
        "\"\"",
        "[1, 2]",
        "[]",
        "{}",
        "\"\\u00e9\\\"\"",
        "\"2026-02-29T00:00:00Z\"",
        "\"1969-01-01T00:00:00.000000000Z\"",
        " 1",
        "\"1.2.3.256\"",
        "\"4ABF32A3-BA90-483A-A3A9-64828D31284F\"",
        "1.5.5",
        "\"\n\"",
        "-",
        "\"unterminated",
    ];
    let lines: Vec<TestLine> = (0..2000)
        .map(|n| {
            // Mostly integers, so that the column gets a form and the rest become exceptions.
            let value = if n % 97 < odd.len() && n % 5 == 0 { odd[n % 97].to_owned() } else { n.to_string() };
            line("a", n as i64 / 3, &format!("{{\"v\":{value},\"w\":{},\"v\":{value}}}", odd[n % odd.len()]))
        })
        .collect();
    check(&lines, 2);
}

#[test]
fn metadata_round_trips() {
    let lines: Vec<TestLine> = (0..1500)
        .map(|n| {
            let mut line = line("a", n, &format!("line {n}"));
            if n % 4 != 0 {
                let id = format!("{:032x}", n * 77_777);
                line.metadata =
                    vec![("level".into(), "info".into()), ("trace_id".into(), id), ("x y\"\\".into(), "{\"\n".into())];
            }
            line
        })
        .collect();
    check(&lines, 3);
}

#[test]
fn parts_of_small_tenants_are_small() {
    let mut store = TestStore::new(LogStoreSettings::default());
    for n in 0..200 {
        let lines: Vec<TestLine> = (0..10).map(|row| line("web", row, &json(row as u64))).collect();
        store.add(&format!("tenant-{n}"), &lines);
    }
    let parts = store.encode();
    assert_eq!(parts.len(), 200);
    for part in &parts {
        let size: usize = part.sections.iter().map(|(_, data)| data.len()).sum();
        assert!(size < 2000, "{} takes {size} bytes", part.tenant);
    }
}

#[test]
fn duplicate_lines_are_returned_once() {
    let mut store = TestStore::new(LogStoreSettings::default());
    let all = LineSelection::all();
    let same = line("a", 1, "the same");
    (0..3).for_each(|_| store.add("t", &[same.clone(), line("a", 1, "another"), same.clone()]));
    let want = sorted(&[line("a", 1, "another"), same]);
    assert_eq!(lines_of(store.head.view().pages(&tenant("t"), &all)), want);
    let part = store.encode().remove(0);
    assert_eq!(part.rows, 2);
    assert_eq!(lines_of(open(part).pages(&all)), want);
}

#[test]
fn a_head_reads_only_matching_batches() {
    let mut store = TestStore::new(small_settings());
    store.add("t", &[line("a", 10, "one"), line("b", 12, "two")]);
    store.add("t", &[line("a", 20, "three")]);
    store.add("u", &[line("a", 20, "another tenant's")]);
    let view = store.head.view();
    store.add("t", &[line("c", 15, "later")]);
    let reads = |selection: &LineSelection| {
        let before = store.reads.load(Ordering::Relaxed);
        let lines = lines_of(view.pages(&tenant("t"), selection));
        (lines.into_iter().map(|l| l.text).collect::<Vec<_>>(), store.reads.load(Ordering::Relaxed) - before)
    };
    assert_eq!(reads(&LineSelection::all()), (vec!["one".into(), "three".into(), "two".into()], 2));
    let late = TimeRange::new(13, 99);
    assert_eq!(reads(&LineSelection { range: late, ..LineSelection::all() }), (vec!["three".into()], 1));
    let b = vec![Matcher::equal("app", "b")];
    assert_eq!(reads(&LineSelection { matchers: b.clone(), ..LineSelection::all() }), (vec!["two".into()], 1));
    assert_eq!(reads(&LineSelection { matchers: b.clone(), range: late, ..LineSelection::all() }), (vec![], 0));
    let names = |labels: Vec<Labels>| labels.iter().map(|l| l.value("app").to_owned()).collect::<Vec<_>>();
    assert_eq!(names(view.series(&tenant("t"), &[], TimeRange::ALL)), ["a", "b"]);
    assert_eq!(names(view.series(&tenant("t"), &b, late)), [""; 0]);
    assert_eq!(names(store.head.view().series(&tenant("t"), &[], late)), ["a", "c"]);
}

#[test]
fn a_cut_keeps_rows_readable_until_they_are_dropped() {
    let mut store = TestStore::new(small_settings());
    store.add("t", &[line("a", 1, "old")]);
    let frozen = store.head.freeze(1);
    store.add("t", &[line("a", 2, "new")]);
    let texts = |store: &TestStore| {
        let lines = lines_of(store.head.view().pages(&tenant("t"), &LineSelection::all()));
        lines.into_iter().map(|line| line.text).collect::<Vec<_>>()
    };
    assert_eq!(texts(&store), ["old", "new"]);
    let view = store.head.view();
    let stats = store.head.stats();
    assert_eq!((stats.active.rows, stats.frozen.rows), (1, 1));
    store.head.drop_frozen(0);
    assert_eq!(texts(&store), ["old", "new"]);
    store.head.drop_frozen(1);
    assert_eq!(texts(&store), ["new"]);
    assert_eq!(lines_of(view.pages(&tenant("t"), &LineSelection::all())).len(), 2, "a view keeps its rows");
    assert_eq!(frozen.last_index(), 1);
    let parts: Vec<TenantPart> = frozen.encode().collect::<Result<_, _>>().expect("encodes");
    assert_eq!(parts[0].times, TimeRange::new(1, 1));
}

#[test]
fn invalid_batches_are_refused() {
    let head = LogHead::new(small_settings());
    let reads: Arc<AtomicUsize> = Arc::default();
    let (good, payload) = batch("t", &[line("a", 1, "x")]);
    let apply = |header: &BatchHeader, payload: &Bytes| {
        let rest = Arc::new(CountingPayload(payload.clone(), reads.clone()));
        head.apply(7, header, payload, rest).map_err(|e| e.to_string())
    };
    let metrics = BatchHeader { format: BodyFormat::PromV1, ..good.clone() };
    assert_eq!(apply(&metrics, &payload), Err("the batch at log index 7 does not hold log lines".into()));
    assert!(apply(&good, &payload.slice(..payload.len() - 1)).is_err());
    let mut other = good.clone();
    other.streams[0].key = 99;
    assert!(apply(&other, &payload).is_err_and(|e| e.contains("no stream has the key")));
    let (bad, bad_payload) = batch("t", &[TestLine { labels: "{app=".into(), ..line("a", 1, "x") }]);
    assert!(apply(&bad, &bad_payload).is_err_and(|e| e.contains("labels are not valid")));
    assert_eq!(head.stats().active.batches, 0);
    assert_eq!(apply(&good, &payload), Ok(false));
    assert_eq!(head.stats().active.batches, 1);
}

/// Counts the bytes that are read.
struct CountingSections(MemorySections, Arc<AtomicUsize>);

impl PartSections for CountingSections {
    fn read(&self, kind: u8, range: Range<u64>) -> Result<Bytes, block::BlockError> {
        self.1.fetch_add((range.end - range.start) as usize, Ordering::Relaxed);
        self.0.read(kind, range)
    }

    fn len(&self, kind: u8) -> Option<u64> {
        self.0.len(kind)
    }

    fn read_size(&self) -> u64 {
        self.0.read_size()
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn PartSections> {
        self
    }
}

#[test]
fn layouts_are_cached_and_ids_read_in_chunks() {
    let lines: Vec<TestLine> = (0..20_000).map(|n| line("a", n, &json(n as u64))).collect();
    let mut store = TestStore::new(LogStoreSettings { page_rows: 100, ..LogStoreSettings::default() });
    store.add("t", &lines);
    let part = store.encode().remove(0);
    let all: usize = part.sections.iter().map(|(_, data)| data.len()).sum();
    let bytes = Arc::new(AtomicUsize::new(0));
    let newest = |reader: &LogPartReader| {
        bytes.store(0, Ordering::Relaxed);
        let found = lines_of(reader.newest_pages(&LineSelection::all(), 1));
        assert_eq!(found.last(), lines.iter().max_by_key(|line| line.time));
        bytes.load(Ordering::Relaxed)
    };
    let sections: Arc<dyn PartSections> = Arc::new(CountingSections(MemorySections(part.sections), bytes.clone()));
    let reader = LogPartReader::open(sections).expect("opens");
    let layouts = Arc::new(LayoutCache::new(1 << 20));
    let alone = newest(&reader);
    assert!(alone * 2 < all, "{alone} of {all} bytes for one line");
    let reader = reader.with_layout_cache(&layouts);
    assert_eq!((newest(&reader), layouts.memory_bytes() > 0), (alone, true));
    assert!(newest(&reader) < alone);
    // Layouts that do not fit into the cache are read each time.
    let reader = reader.with_layout_cache(&Arc::new(LayoutCache::new(1)));
    let layouts = layouts;
    assert_eq!((newest(&reader), newest(&reader)), (alone, alone));
    assert!(layouts.memory_bytes() <= 1 << 20);
}

#[test]
fn damage_is_detected() {
    let mut store = TestStore::new(small_settings());
    store.add("t", &(0..800).map(|n| line("a", n, &json(n as u64))).collect::<Vec<_>>());
    let part = store.encode().remove(0);
    for (section, (kind, data)) in part.sections.iter().enumerate() {
        let step = (data.len() / 150).max(1);
        for at in (0..data.len()).step_by(step) {
            let mut sections = part.sections.clone();
            let mut bytes = data.to_vec();
            bytes[at] ^= 0x10;
            sections[section].1 = bytes.into();
            let opened = LogPartReader::open(Arc::new(MemorySections(sections)) as Arc<dyn PartSections>);
            let verified = opened.and_then(|reader| reader.verify());
            assert!(verified.is_err(), "section {kind}, byte {at}");
        }
        for len in [0, 1, data.len() / 2, data.len() - 1] {
            let mut sections = part.sections.clone();
            sections[section].1 = data.slice(..len);
            let opened = LogPartReader::open(Arc::new(MemorySections(sections)) as Arc<dyn PartSections>);
            assert!(opened.and_then(|reader| reader.verify()).is_err(), "section {kind} cut at {len}");
        }
    }
}

/// Parses the pattern once. As a strategy of its own, a pattern is parsed for each value.
fn text_matching(pattern: &str) -> BoxedStrategy<String> {
    prop::string::string_regex(pattern).expect("valid").boxed()
}

fn any_json() -> impl Strategy<Value = String> {
    let scalar = prop_oneof![
        text_matching("-?(0|[1-9][0-9]{0,20})(\\.[0-9]{1,12})?([eE][+-]?[0-9]{1,3})?"),
        text_matching("0[0-9]{1,6}"),
        Just("null".to_owned()),
        Just("-0".to_owned()),
        text_matching("\"[ -~é]{0,12}\""),
        text_matching("\"([a-z0-9]|\\\\[nu\"\\\\])*\""),
        text_matching("\"[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}\""),
        text_matching("\"2026-1[0-2]-[0-3][0-9]T0[0-9]:[0-5][0-9]:[0-5][0-9](\\.[0-9]{1,9})?Z\""),
        text_matching("\"[0-9]{1,3}\\.[0-9]{1,3}\\.[0-9]{1,3}\\.[0-9]{1,3}(:[0-9]{1,5})?\""),
    ];
    let value = scalar.prop_recursive(3, 12, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(|items| format!("[{}]", items.join(", "))),
            prop::collection::vec((text_matching("[a-c]{1,2}"), inner), 0..4).prop_map(|pairs| {
                let pairs: Vec<String> = pairs.iter().map(|(k, v)| format!("\"{k}\": {v}")).collect();
                format!("{{{}}}", pairs.join(","))
            }),
        ]
    });
    (text_matching("[a-d]{1}"), value.clone(), value).prop_map(|(key, a, b)| format!("{{\"{key}\":{a},\"z\":{b}}}"))
}

fn any_line() -> impl Strategy<Value = String> {
    prop_oneof![
        4 => any_json(),
        1 => (any_json(), 0usize..60).prop_map(|(json, len)| json.chars().take(len).collect()),
        1 => text_matching("\\PC{0,40}"),
        1 => text_matching("[a-z0-9=:,\\[\\]() \"\n]{0,60}"),
        1 => Just(String::new()),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn any_lines_round_trip(texts in prop::collection::vec((any_line(), 0i64..1000), 1..40), copies in 1usize..30) {
        // Repeated, so that templates and forms are learned.
        let lines: Vec<TestLine> = (0..copies)
            .flat_map(|copy| texts.iter().enumerate().map(move |(n, (text, time))| {
                line(["a", "b"][n % 2], *time * 1_000_003 + copy as i64, text)
            }))
            .collect();
        check(&lines, 3);
    }

    #[test]
    fn arbitrary_sections_never_panic(index in prop::collection::vec(any::<u8>(), 0..80), data in prop::collection::vec(any::<u8>(), 0..200)) {
        let sections = MemorySections(vec![(1, index.into()), (2, data.clone().into()), (3, data.into())]);
        if let Ok(reader) = LogPartReader::open(Arc::new(sections) as Arc<dyn PartSections>) {
            let _ = reader.verify();
        }
    }
}
