//! Merges of spans: what they keep, however the spans were divided.

use block::{MemorySections, PartSections, TenantPart};
use control::deletes::{DeleteProgress, DeleteRequest};
use model::{ByteSize, Signal, TenantId, TimeRange};
use proptest::prelude::*;
use signals::{MergeRequest, SignalError};
use span_metrics::SpanCounts;
use spans::fixture::{PlainSpan, PlainValue, table_of};
use spans::{GatheredSpans, NumberField, OtlpWriter, SpanColumns, SpanRun, SpanStatus, SpanTable, SpanWeights};
use std::collections::BTreeSet;
use std::sync::Arc;
use tenancy::TenantLimits;
use traces::{StoredSpans, TracePartReader, TracePartWriter, TraceStoreSettings, encode_row_group};

const SECOND: i64 = 1_000_000_000;

struct TestMerge {
    settings: TraceStoreSettings,
    limits: TenantLimits,
    range: TimeRange,
    deletes: Vec<Arc<DeleteRequest>>,
    part_bytes: u64,
    neighbours: Option<Vec<TenantPart>>,
}

impl TestMerge {
    fn new(group_rows: u32) -> TestMerge {
        TestMerge {
            settings: TraceStoreSettings { group_rows, ..TraceStoreSettings::default() },
            limits: TenantLimits::default(),
            range: TimeRange::ALL,
            deletes: Vec::new(),
            part_bytes: u64::MAX,
            neighbours: None,
        }
    }

    fn sampling(group_rows: u32, keep: &str, share: f64) -> TestMerge {
        let mut merge = TestMerge { neighbours: Some(Vec::new()), ..TestMerge::new(group_rows) };
        merge.limits.traces.sampling.keep = keep.to_owned();
        merge.limits.traces.sampling.share = share;
        merge
    }

    fn deleting(query: &str, start: i64, end: i64) -> TestMerge {
        let progress = DeleteProgress::Received;
        let query = query.to_owned();
        let request = DeleteRequest { version: 1, signal: Signal::Traces, query, start, end, created: 0, progress };
        TestMerge { deletes: vec![Arc::new(request)], ..TestMerge::new(8) }
    }

    fn run(&self, inputs: &[TenantPart]) -> Vec<TenantPart> {
        let keeps_all = self.deletes.is_empty() && self.range == TimeRange::ALL;
        self.try_run(inputs, keeps_all.then(|| inputs.iter().map(|part| part.rows).sum())).expect("merged")
    }

    fn try_run(&self, inputs: &[TenantPart], expected_rows: Option<u64>) -> Result<Vec<TenantPart>, SignalError> {
        let neighbours: Option<Vec<_>> = self.neighbours.as_ref().map(|parts| parts.iter().map(sections_of).collect());
        let request = MergeRequest {
            tenant: &TenantId::anonymous(),
            limits: &self.limits,
            range: self.range,
            deletes: &self.deletes,
            repeats: &[],
            part_bytes: self.part_bytes,
            expected_rows,
            sampling_neighbours: neighbours.as_deref(),
        };
        let registry = ouro_builtin_signals::registry(&Default::default(), &Default::default(), &self.settings);
        let signal = registry.get(Signal::Traces)?;
        let parts = signal.merge(inputs.iter().map(sections_of).collect(), &request)?.collect::<Result<Vec<_>, _>>()?;
        for part in &parts {
            assert_eq!(signal.verify(sections_of(part))?, part.rows);
            assert_eq!(counts_of(part).stored_spans(), part.rows);
        }
        Ok(parts)
    }
}

fn sections_of(part: &TenantPart) -> Arc<dyn PartSections> {
    Arc::new(MemorySections(part.sections.clone()))
}

fn counts_of(part: &TenantPart) -> SpanCounts {
    let section = TracePartReader::open(sections_of(part)).expect("opens").span_counts_section();
    SpanCounts::decode(&section.expect("readable").expect("written")).expect("decodes")
}

fn part_of(spans: &[PlainSpan], group_rows: usize) -> TenantPart {
    let mut writer = TracePartWriter::new();
    for group in spans.chunks(group_rows) {
        writer.push(encode_row_group(&table_of(group)).expect("encodes"));
    }
    writer.finish(TenantId::anonymous()).expect("written")
}

fn tables_of(parts: &[TenantPart]) -> Vec<Arc<StoredSpans>> {
    let tables = |part| {
        let reader = TracePartReader::open(sections_of(part)).expect("opens");
        (0..reader.row_groups().len()).map(move |group| reader.row_group(group).expect("opens"))
    };
    parts.iter().flat_map(tables).collect()
}

/// Sorted, with one entry for each fragment.
fn trace_ids(parts: &[TenantPart]) -> Vec<u128> {
    let fragments = tables_of(parts).into_iter().flat_map(|table| table.fragments().expect("decodes").to_vec());
    let mut ids: Vec<u128> = fragments.map(|fragment| fragment.id.0).collect();
    ids.sort_unstable();
    ids
}

fn span_ids(parts: &[TenantPart]) -> Vec<i64> {
    let ids = tables_of(parts).into_iter().flat_map(|table| table.numbers(NumberField::SpanId).expect("ids").to_vec());
    let mut ids: Vec<i64> = ids.collect();
    ids.sort_unstable();
    ids
}

/// Each span as a request of its own, without duplicates.
fn contents_of(parts: &[TenantPart]) -> BTreeSet<Vec<u8>> {
    let mut contents = BTreeSet::new();
    for table in tables_of(parts) {
        let runs = table.fragments().expect("decodes").iter().map(|own| SpanRun::of_fragment(0, own)).collect();
        let table = GatheredSpans::new(vec![table], runs).expect("decodes");
        let writer = OtlpWriter::new(&table).expect("decodes");
        for fragment in table.fragments().expect("in memory") {
            contents.extend(fragment.rows.clone().map(|row| {
                let mut request = Vec::new();
                writer.write_request(&mut request, [(fragment.id, row)]);
                request
            }));
        }
    }
    contents
}

/// It starts at the second `id`, and its other fields follow from its ids.
fn span(trace: u128, id: u64) -> PlainSpan {
    let mut span = PlainSpan::new(trace, id, id / 2, "work").at(id as i64 * SECOND, 5);
    span.events = (0..id % 3).map(|event| (1, format!("event {event}"), Vec::new())).collect();
    span.in_service(["shop", "bank"][id as usize % 2]).with(&format!("key{}", id % 7), PlainValue::Int(trace as i64))
}

fn failed(span: PlainSpan) -> PlainSpan {
    PlainSpan { status: SpanStatus::Error, ..span }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 24,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn any_division_gives_the_same_spans(
        segments in prop::collection::vec(prop::collection::vec((1..12u128, 1..8u64), 1..30), 2..5),
        input_rows in 3..20usize,
        part_bytes in prop::sample::select(vec![1, 2000, u64::MAX]),
        may_wait in any::<bool>(),
    ) {
        let to_spans = |ids: &Vec<(u128, u64)>| ids.iter().map(|(trace, id)| span(*trace, *id)).collect::<Vec<_>>();
        let inputs: Vec<_> = segments.iter().map(|ids| part_of(&to_spans(ids), input_rows)).collect();
        let mut first = TestMerge { part_bytes, ..TestMerge::new(8) };
        if !may_wait {
            first.settings.row_group = ByteSize(1);
        }
        let blocks = [first.run(&inputs[..1]), first.run(&inputs[1..])].concat();
        let want = contents_of(&inputs);
        prop_assert_eq!(&contents_of(&blocks), &want);

        let merged = TestMerge::new(16).run(&blocks);
        prop_assert_eq!(&contents_of(&merged), &want);
        prop_assert_eq!(merged[0].rows, want.len() as u64);
        prop_assert!(trace_ids(&merged).windows(2).all(|pair| pair[0] != pair[1]), "each trace is one fragment");
    }
}

#[test]
fn a_trace_larger_than_row_groups_stays_whole_in_fragments() {
    let spans: Vec<_> = (1..=200).map(|id| span(1, id)).collect();
    let merged = TestMerge::sampling(8, "", 0.0).run(&[part_of(&spans[..100], 8), part_of(&spans[100..], 2)]);
    assert_eq!(span_ids(&merged), (1..=200).collect::<Vec<_>>());
    let sizes: Vec<u32> = tables_of(&merged).iter().map(|table| table.meta().spans).collect();
    assert!(sizes.len() <= 30 && sizes.iter().all(|spans| *spans <= 8), "{sizes:?}");
}

#[test]
fn a_trace_of_large_spans_does_not_make_a_large_row_group() {
    let large = |id: u64| span(1, id).with("text", PlainValue::Text(format!("{id:01000}")));
    let mut merge = TestMerge::new(100);
    merge.settings.row_group = ByteSize(4000);
    let merged = merge.run(&merge.run(&[part_of(&(1..=15).map(large).collect::<Vec<_>>(), 3)]));
    assert_eq!(span_ids(&merged).len(), 15);
    assert!(tables_of(&merged).iter().all(|table| table.meta().raw_bytes <= 8000));
}

#[test]
fn missing_rows_fail_the_merge() {
    let inputs = [part_of(&[span(1, 1), span(1, 2)], 8), part_of(&[span(1, 2)], 8)];
    assert_eq!(TestMerge::new(8).try_run(&inputs, Some(3)).expect("one is a duplicate")[0].rows, 2);
    assert!(TestMerge::new(8).try_run(&inputs, Some(4)).is_err());
}

#[test]
fn expired_and_deleted_spans_are_dropped() {
    let spans: Vec<_> = (1..=8).map(|id| span(u128::from(id % 3) + 1, id)).collect();
    let inputs = [part_of(&spans, 8)];
    let check = |merge: TestMerge, want: &[i64]| assert_eq!(span_ids(&merge.run(&inputs)), want);
    check(TestMerge { range: TimeRange::new(6 * SECOND, i64::MAX), ..TestMerge::new(8) }, &[6, 7, 8]);
    check(TestMerge::deleting(r#"{ resource.service.name = "bank" }"#, 0, 5 * SECOND), &[2, 4, 6, 7, 8]);
    check(TestMerge::deleting(r#"{ trace:id = "2" }"#, i64::MIN, i64::MAX), &[2, 3, 5, 6, 8]);
    check(TestMerge::deleting("", 2 * SECOND, 7 * SECOND), &[1, 8]);
    assert!(TestMerge::deleting("", i64::MIN, i64::MAX).run(&inputs).is_empty());
}

#[test]
fn sampling_keeps_whole_traces() {
    let early = part_of(&[span(1, 1), span(2, 2), span(3, 3), span(4, 4)], 2);
    let late = part_of(&[failed(span(1, 5)), span(2, 6), span(5, 7)], 8);
    let inputs = [early, late];
    let check = |merge: TestMerge, want: &[i64]| assert_eq!(span_ids(&merge.run(&inputs)), want);
    let all = [1, 2, 3, 4, 5, 6, 7];
    check(TestMerge::sampling(8, "{ status = error }", 0.0), &[1, 5]);
    check(TestMerge::sampling(8, "{ trace:duration > 3s }", 0.0), &[1, 2, 5, 6]);
    check(TestMerge::sampling(8, "", 1.0), &all);
    check(TestMerge::sampling(8, "{ status = ", 0.0), &all);
    // The other object may have the span that `keep` finds.
    let neighbour = part_of(&[span(3, 9)], 8);
    check(TestMerge { neighbours: Some(vec![neighbour.clone()]), ..TestMerge::sampling(8, "", 0.0) }, &[3]);
    let damaged = TenantPart { sections: Vec::new(), ..neighbour };
    check(TestMerge { neighbours: Some(vec![damaged]), ..TestMerge::sampling(8, "", 0.0) }, &all);
    // Fragments that could not wait for each other are not judged alone.
    let mut without_room = TestMerge::sampling(8, "{ status = error }", 0.0);
    without_room.settings.row_group = ByteSize(0);
    check(without_room, &[1, 2, 5, 6]);
}

#[test]
fn all_blocks_keep_the_same_share() {
    let sample = |id, share| {
        let spans: Vec<_> = (1..=400).map(|trace| span(trace, id)).collect();
        trace_ids(&TestMerge::sampling(100, "", share).run(&[part_of(&spans, 100)]))
    };
    let kept = sample(1, 0.25);
    assert!((75..125).contains(&kept.len()), "{}", kept.len());
    assert_eq!(sample(2, 0.25), kept);
    assert!(sample(1, 0.1).iter().all(|trace| kept.contains(trace)));
}

#[test]
fn counts_outlast_sampled_spans_until_they_expire_or_are_deleted() {
    let sampled = TestMerge::sampling(8, "", 0.0).run(&[part_of(&[span(1, 100), span(2, 200)], 8)]);
    let check = |merge: TestMerge, want: [bool; 2]| {
        let merged = merge.run(&sampled);
        assert!(merged.iter().all(|part| part.rows == 0 && part.raw_bytes > 0 && counts_of(part).has_sampled_out()));
        assert_eq!([100, 200].map(|second| merged.iter().any(|part| part.times.contains(second * SECOND))), want);
    };
    check(TestMerge::new(8), [true, true]);
    assert_eq!(counts_of(&TestMerge::new(8).run(&sampled)[0]).encode(), counts_of(&sampled[0]).encode());
    check(TestMerge { range: TimeRange::new(150 * SECOND, i64::MAX), ..TestMerge::new(8) }, [false, true]);
    check(TestMerge::deleting("", 150 * SECOND, i64::MAX), [true, false]);
    check(TestMerge::deleting("", i64::MIN, i64::MAX), [false, false]);
}

#[test]
fn a_weight_follows_from_the_smallest_share_that_a_trace_has_passed() {
    let traces = |ids: std::ops::Range<u128>| {
        part_of(&Vec::from_iter(ids.map(|id| if id % 2 == 0 { failed(span(id, 1)) } else { span(id, 1) })), 50)
    };
    // The weights of failed and other traces, first for the ids below 200.
    let check = |parts: &[TenantPart], want: [f64; 4], is_weighed: bool| {
        for table in tables_of(parts) {
            let weights = SpanWeights::read(&*table, true).expect("decodes");
            for trace in table.fragments().expect("decodes") {
                assert_eq!(weights.of(trace.rows.start), want[(trace.id.0 / 200 * 2 + trace.id.0 % 2) as usize]);
            }
        }
        assert_eq!(TracePartReader::open(sections_of(&parts[0])).expect("opens").is_weighed(), is_weighed);
    };

    let sampled = TestMerge::sampling(50, "{ status = error }", 0.25).run(&[traces(1..200)]);
    assert!(contents_of(&sampled).is_subset(&contents_of(&[traces(1..200)])), "clients see no weights");
    let mut mixed = TestMerge::new(50).run(&[sampled[0].clone(), traces(200..400)]);
    check(&mixed, [1.0, 4.0, 1.0, 1.0], true);
    check(&TestMerge::sampling(50, "", 0.5).run(&mixed), [2.0, 4.0, 2.0, 2.0], true);
    check(&TestMerge::sampling(50, "{ status != error }", 0.1).run(&mixed), [10.0, 4.0, 10.0, 1.0], true);
    check(&TestMerge::sampling(50, "{ status = error }", 0.0).run(&mixed), [1.0; 4], false);

    // Older releases do not write the section.
    mixed[0].sections.retain(|(kind, _)| *kind != traces::WEIGHED_SECTION);
    check(&TestMerge::sampling(50, "", 0.5).run(&mixed), [2.0, 4.0, 2.0, 2.0], false);
}
