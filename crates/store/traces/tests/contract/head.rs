//! A head returns each span once, however batches, queries, tasks and flushes follow each other.

use block::{HeadPart, HeadPartPool, MemorySections, TenantPart};
use bytes::Bytes;
use model::{ByteSize, Signal, TenantId, TimeRange};
use ouro_traces::{
    FrozenSpans, SpanCounter, SpanEncoder, TraceHead, TracePartReader, TraceStoreError, TraceStoreSettings,
};
use proptest::prelude::*;
use spans::fixture::{PlainSpan, PlainValue, encode_request};
use spans::{ColumnResult, NumberField, RowLevel, SpanColumns, SpanTable};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use wire::batch::{BatchHeader, BodyFormat};

/// Its counts have one byte for each span. Those of a table that begins with [`UNCOUNTED_ID`] do not read back.
struct TallyCounter;

const UNCOUNTED_ID: u64 = 1_000_000;

impl SpanCounter for TallyCounter {
    fn count(&self, _: &TenantId, table: &dyn SpanTable) -> ColumnResult<Option<Bytes>> {
        if table.numbers(NumberField::SpanId)?[0] == UNCOUNTED_ID as i64 {
            return Ok(None);
        }
        Ok(Some(vec![0; table.row_count(RowLevel::Span)?].into()))
    }

    fn combine(&self, counts: &[Bytes]) -> ColumnResult<Option<Bytes>> {
        Ok(Some(counts.concat().into()))
    }
}

struct SpanTestHead {
    head: TraceHead,
    index: u64,
    /// How often a body was read from the journal.
    reads: Arc<AtomicUsize>,
}

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn span(id: u64) -> PlainSpan {
    PlainSpan::new(u128::from(id % 5) + 1, id, 0, "work").at(id as i64, 1).in_service("shop")
}

fn header_of(name: &str, body: &[u8], rows: usize) -> BatchHeader {
    BatchHeader {
        id: model::labels::batch_id(name, body),
        tenant: tenant(name),
        format: BodyFormat::Opaque(Signal::Traces),
        rows: rows as u32,
        body_len: body.len() as u32,
        times: TimeRange::new(0, 1000),
        streams: Vec::new(),
    }
}

impl SpanTestHead {
    fn new(group_rows: u32, pool_bytes: u64) -> SpanTestHead {
        let settings = TraceStoreSettings { group_rows, ..TraceStoreSettings::default() };
        let pool = Arc::new(HeadPartPool::new(ByteSize(pool_bytes)));
        let head = TraceHead::new(SpanEncoder { settings, pool, counter: Box::new(TallyCounter) });
        SpanTestHead { head, index: 0, reads: Arc::default() }
    }

    fn push(&mut self, name: &str, spans: &[PlainSpan]) {
        self.push_body(name, &encode_request(spans), spans.len());
    }

    fn push_body(&mut self, name: &str, body: &[u8], rows: usize) {
        let payload = Bytes::from(encoding::snappy::compress(body));
        let reads = self.reads.clone();
        let read = move || {
            reads.fetch_add(1, Relaxed);
            Ok(payload.clone())
        };
        self.index += 1;
        self.head.apply(self.index, &header_of(name, body, rows), Box::new(read)).expect("applied");
    }

    fn run_tasks(&self) {
        self.head.group_tasks().iter().for_each(|(_, task)| task().expect("encoded"));
    }

    fn query(&self, name: &str) -> Vec<TracePartReader> {
        let (parts, pending) = self.head.view().encode_parts(&tenant(name), TimeRange::ALL);
        let inline = pending.iter().map(|spans| open_part(&spans.encode().expect("encoded")));
        parts.iter().map(|part| open_head_part(part)).chain(inline).collect()
    }

    fn flush(&self) -> Vec<TracePartReader> {
        self.head.freeze(self.index).encode().expect("encoded").iter().map(open_part).collect()
    }
}

fn open_part(part: &TenantPart) -> TracePartReader {
    TracePartReader::open(Arc::new(MemorySections(part.sections.clone()))).expect("opens")
}

fn open_head_part(part: &HeadPart) -> TracePartReader {
    let sections = (0..=u8::MAX).map(|kind| (kind, Bytes::copy_from_slice(part.section(kind))));
    TracePartReader::open(Arc::new(MemorySections(sections.collect()))).expect("opens")
}

/// Also checks the counts of each part.
fn span_ids(parts: &[TracePartReader]) -> Vec<u64> {
    let mut ids = Vec::new();
    for part in parts {
        let counts = part.span_counts_section().expect("readable").unwrap_or_default();
        assert_eq!(counts.len() as u64, part.rows());
        for group in 0..part.row_groups().len() {
            let table = part.row_group(group).expect("opens");
            ids.extend(table.numbers(NumberField::SpanId).expect("decodes").iter().map(|id| *id as u64));
        }
    }
    ids.sort_unstable();
    ids
}

#[derive(Debug, Clone)]
enum SpanHeadStep {
    Push { tenant: usize, spans: u64 },
    Query,
    Tasks,
    Freeze,
    Flush,
}

fn any_step() -> impl Strategy<Value = SpanHeadStep> {
    prop_oneof![
        6 => (0..2usize, 1..20u64).prop_map(|(tenant, spans)| SpanHeadStep::Push { tenant, spans }),
        3 => Just(SpanHeadStep::Query),
        2 => Just(SpanHeadStep::Tasks),
        1 => Just(SpanHeadStep::Freeze),
        1 => Just(SpanHeadStep::Flush),
    ]
}

fn check_steps(steps: &[SpanHeadStep], pool_bytes: u64) {
    const TENANTS: [&str; 2] = ["a", "b"];
    let mut test = SpanTestHead::new(16, pool_bytes);
    let mut sent: [Vec<u64>; 2] = Default::default();
    let mut frozen: Vec<(u64, FrozenSpans)> = Vec::new();
    let mut flushed: Vec<TenantPart> = Vec::new();
    let mut next_id = 1;
    for step in steps.iter().chain(&[SpanHeadStep::Freeze, SpanHeadStep::Flush, SpanHeadStep::Query]) {
        match *step {
            SpanHeadStep::Push { tenant, spans } => {
                test.push(TENANTS[tenant], &(next_id..next_id + spans).map(span).collect::<Vec<_>>());
                sent[tenant].extend(next_id..next_id + spans);
                next_id += spans;
            }
            SpanHeadStep::Tasks => test.run_tasks(),
            SpanHeadStep::Freeze => frozen.push((test.index, test.head.freeze(test.index))),
            SpanHeadStep::Flush => {
                for (through, spans) in frozen.drain(..) {
                    flushed.extend(spans.encode().expect("encoded"));
                    test.head.drop_frozen(through);
                }
            }
            SpanHeadStep::Query => {
                for (name, sent) in TENANTS.into_iter().zip(&sent) {
                    let stored = flushed.iter().filter(|part| part.tenant.as_str() == name).map(open_part);
                    assert_eq!(&span_ids(&stored.chain(test.query(name)).collect::<Vec<_>>()), sent);
                }
            }
        }
    }
    assert_eq!(test.head.total_counts(), Default::default());
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_span_is_in_one_part(
        steps in prop::collection::vec(any_step(), 1..30),
        pool_bytes in prop::sample::select(vec![0, 3000, u64::MAX]),
    ) {
        check_steps(&steps, pool_bytes);
    }
}

#[test]
fn a_full_group_is_encoded_once_for_tasks_queries_and_the_flush() {
    let mut test = SpanTestHead::new(4, u64::MAX);
    (1..=9).for_each(|id| test.push("a", &[span(id)]));
    test.run_tasks();
    assert_eq!(test.reads.load(Relaxed), 8);
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(span_ids(&test.query("a")).len(), 9));
        }
    });
    assert!(test.head.group_tasks().is_empty());
    assert_eq!(span_ids(&test.flush()).len(), 9);
    assert_eq!(test.reads.load(Relaxed), 9);
}

#[test]
fn a_query_can_leave_a_backlog_to_the_tasks() {
    let mut test = SpanTestHead::new(1, u64::MAX);
    for id in 1..=9 {
        test.push("a", &[span(id)]);
    }
    test.head.group_tasks()[0].1().expect("encoded");
    let mut view = test.head.view();
    assert_eq!(view.find_backlog(&tenant("a"), TimeRange::ALL), Some(2));

    view.end_at(3);
    assert_eq!(view.find_backlog(&tenant("a"), TimeRange::ALL), None);
    assert_eq!(view.encode_parts(&tenant("a"), TimeRange::ALL).0.len(), 3);
}

#[test]
fn one_request_is_cut_by_spans_bytes_and_keys() {
    let check = |spans: Vec<PlainSpan>, want: &[u32]| {
        let mut test = SpanTestHead::new(10, u64::MAX);
        test.push("a", &spans);
        assert_eq!(test.flush()[0].row_groups().iter().map(|group| group.spans).collect::<Vec<_>>(), want);
    };
    let keys = |id: u64, count| (0..count).map(|key| (format!("{id}.{key}"), PlainValue::Int(1))).collect();
    check((1..=25).map(span).collect(), &[10, 10, 5]);
    check((1..=3).map(|id| span(id).with("text", PlainValue::Text("x".repeat(4 << 20)))).collect(), &[2, 1]);
    check((1..=3).map(|id| PlainSpan { attributes: keys(id, 4096), ..span(id) }).collect(), &[2, 1]);
    // The resource alone has too many keys, and is not stored again for each span.
    check((1..=5).map(|id| PlainSpan { resource: keys(0, 8192), ..span(id) }).collect(), &[1, 4]);
}

#[test]
fn a_part_has_the_counts_of_all_its_row_groups_or_none() {
    for has_head_parts in [false, true] {
        let mut test = SpanTestHead::new(1, u64::MAX);
        for id in [1, UNCOUNTED_ID, 3] {
            test.push("a", &[span(id)]);
        }
        if has_head_parts {
            test.run_tasks();
        }
        let parts = test.flush();
        assert_eq!((parts[0].rows(), parts[0].span_counts_section().expect("readable")), (3, None));
    }
}

#[test]
fn a_malformed_body_is_left_out() {
    let mut test = SpanTestHead::new(100, u64::MAX);
    let cut_off = encode_request(&[span(2)]);
    test.push("a", &[span(1)]);
    test.push_body("a", &cut_off[..cut_off.len() - 1], 1);
    test.push("a", &[span(3)]);
    test.push_body("b", b"\xff", 1);
    assert_eq!(span_ids(&test.query("a")), [1, 3]);
    assert!(test.query("b").is_empty());
    let parts = test.flush();
    assert_eq!((parts.len(), span_ids(&parts)), (1, vec![1, 3]));
}

#[test]
fn an_unreadable_body_fails_queries_and_the_flush() {
    let test = SpanTestHead::new(1, u64::MAX);
    let read = || Err(std::io::Error::other("the disk has failed"));
    test.head.apply(1, &header_of("a", b"", 1), Box::new(read)).expect("applied");
    assert!(test.head.group_tasks()[0].1().is_err());
    assert!(test.head.group_tasks().is_empty(), "the task is not repeated");
    let (_, pending) = test.head.view().encode_parts(&tenant("a"), TimeRange::ALL);
    assert!(pending[0].encode().is_err());
    assert!(matches!(test.head.freeze(1).encode(), Err(TraceStoreError::UnreadablePayload { index: 1, .. })));
}
