//! Random spans give the same answers from rows and from counts, however they are divided, merged and sampled.

use crate::queries::{CountedParts, DIMENSIONS, MIDNIGHT, SECOND, counts_of, merge, steps, stored, traceql};
use model::TimeRange;
use ouro_span_metrics::{SpanCounts, SpanCountsBuilder};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use spans::fixture::{PlainSpan, PlainValue, table_of};
use spans::{SpanKind, SpanStatus};
use std::sync::Arc;

const PART_COUNT: usize = 3;
const COUNTED_QUERIES: [&str; 7] = [
    "{nestedSetParent<0 && true} | rate() by (resource.service.name)",
    "{status=error || kind=client} | count_over_time() by (name, kind, status)",
    r#"{resource.service.name=~"a|b"} | histogram_over_time(duration) with (sample=true)"#,
    "{resource.service.name != nil} | quantile_over_time(duration, .5, .9) by (span.http.method)",
    r#"{span.http.method="GET"} | sum_over_time(duration) by (resource.http.method)"#,
    "{} | avg_over_time(duration) by (name) | topk(1)",
    "({status=error} | rate()) / ({} | rate())",
];

/// Returns a span with an index for its parent, and its part.
fn any_span() -> impl Strategy<Value = (PlainSpan, Index, usize)> {
    let attribute = select(vec![
        ("other", PlainValue::Bool(true)),
        ("http.method", PlainValue::Text("GET".into())),
        ("http.method", PlainValue::Int(7)),
        ("db.system", PlainValue::Text("sqlite".into())),
        ("peer.service", PlainValue::Text("bank".into())),
    ]);
    let names = (select(vec!["a", "b", ""]), select(vec!["x", "y"]), select(vec!["", "", "ot=th:c"]));
    let codes = (select(SpanKind::ALL.to_vec()), select(SpanStatus::ALL.to_vec()));
    let times = (-8..8i64, 0..2i64, select(vec![-5, 0, 1, 2_000_000, 2_000_001, 1 << 21, 300_000_000, 40 * SECOND]));
    let span = (names, codes, times, attribute, any::<bool>());
    let span =
        span.prop_map(|((service, name, state), (kind, status), (tick, offset, duration), (key, value), is_own)| {
            let start = (MIDNIGHT + 5 * tick) * SECOND + offset;
            let mut span = PlainSpan {
                kind,
                status,
                trace_state: state.into(),
                ..PlainSpan::new(0, 0, 0, name).at(start, duration)
            };
            (if is_own { &mut span.attributes } else { &mut span.resource }).push((key.into(), value));
            if service.is_empty() { span } else { span.in_service(service) }
        });
    (span, any::<Index>(), 0..PART_COUNT)
}

/// Traces have up to 12 spans. A parent is none, an earlier span, or missing.
fn any_parts() -> impl Strategy<Value = Vec<Vec<PlainSpan>>> {
    prop::collection::vec(any_span(), 1..40).prop_map(|all| {
        let mut parts = vec![Vec::new(); PART_COUNT];
        for (at, (span, parent, part)) in all.into_iter().enumerate() {
            let id = at % 12 + 1;
            let parent = Some(parent.index(id + 1)).filter(|parent| *parent != id).unwrap_or(99);
            parts[part].push(PlainSpan { trace: at as u128 / 12 + 1, id: id as u64, parent: parent as u64, ..span });
        }
        parts
    })
}

/// Samples out the first part, and then merges it with the others as a compactor does.
fn sample_and_merge(parts: &[Vec<PlainSpan>]) -> Arc<SpanCounts> {
    let mut builder = SpanCountsBuilder::new(&DIMENSIONS);
    builder.add_sampled_out(&table_of(&parts[0])).expect("columns");
    builder.add_table(&table_of(&parts[1])).expect("columns");
    let sampled = stored(builder);
    let mut builder = SpanCountsBuilder::new(&DIMENSIONS);
    builder.add_counts(&sampled.visible_sampled_out(&[], TimeRange::ALL).expect("no selector"));
    builder.add_table(&table_of(&parts[1..].concat())).expect("columns");
    stored(builder)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn answers_do_not_depend_on_where_spans_are(parts in any_parts()) {
        let spans = parts.concat();
        let whole = counts_of(&spans);
        let divided: Vec<_> = parts.iter().map(|part| counts_of(part)).collect();
        let merged = merge(&divided);
        prop_assert_eq!(whole.stored_spans(), spans.len() as u64);

        let samples = CountedParts(vec![whole]).samples(-45, 45);
        let steps = steps(-30, 60, 30);
        for layout in [divided, vec![merged], vec![sample_and_merge(&parts)]] {
            for query in COUNTED_QUERIES {
                prop_assert_eq!(traceql(query, steps, &[], &layout), traceql(query, steps, &spans, &[]), "{}", query);
            }
            prop_assert_eq!(&CountedParts(layout).samples(-45, 45), &samples);
        }
    }

    #[test]
    fn damaged_bytes_are_refused_or_harmless(parts in any_parts(), changes in any::<[(Index, u8); 8]>()) {
        let bytes = sample_and_merge(&parts).encode();
        for (at, mask) in changes {
            let at = at.index(bytes.len() - 4);
            prop_assert!(SpanCounts::decode(&bytes[..at]).is_err());
            let mut damaged = bytes.clone();
            damaged[at] ^= mask.max(1);
            prop_assert!(SpanCounts::decode(&damaged).is_err());
            damaged.truncate(bytes.len() - 4);
            damaged.extend(crc32c::crc32c(&damaged).to_le_bytes());
            if let Ok(counts) = SpanCounts::decode(&damaged).map(Arc::new) {
                CountedParts(vec![merge(&[counts.clone(), counts.clone()]), counts]).samples(0, 15);
            }
        }
    }
}

#[test]
fn other_queries_need_rows() {
    let parts = [counts_of(&[PlainSpan::new(1, 1, 0, "x").at(MIDNIGHT * SECOND, 1)])];
    for query in [
        "{} | max_over_time(duration)",
        "{} | sum_over_time(span.http.method)",
        "{} | compare({status=error})",
        "{duration > 1s} | rate()",
        "{nestedSetParent > 0} | rate()",
        "{} > {} | rate()",
        "{} | count() > 1 | rate()",
        "{} | rate() by (span.other)",
        "{} | rate() by (.http.method)",
        "{} | rate() by (rootName)",
    ] {
        assert_eq!(traceql(query, steps(0, 60, 15), &[], &parts), None, "{query}");
    }
    assert_eq!(traceql("{} | rate()", steps(0, 60, 20), &[], &parts), None);
}

#[test]
fn sampled_out_spans_are_divided_between_steps_that_cut_their_interval() {
    let spans: Vec<_> =
        (1..=30).map(|id| PlainSpan::new(id, 1, 0, "x").at((MIDNIGHT + id as i64) * SECOND, 0)).collect();
    let parts = [sample_and_merge(&[spans.clone(), Vec::new()])];
    let query = "{} | count_over_time()";
    assert_eq!(traceql(query, steps(0, 40, 10), &[], &parts), traceql(query, steps(0, 40, 10), &spans, &[]));
}
