//! Generated queries give what the plain evaluator gives, and what they tell about fragments is true.

use crate::generator::TraceqlGenerator;
use crate::plain::{PlainSpanset, PlainTrace};
use crate::watched_table::WatchedTable;
use crate::{pipeline, unlimited};
use ouro_traceql::{SpansetPipeline, parse, parse_lenient};
use spans::fixture::PlainSpan;
use spans::{NumberField, SpanTable};
use std::collections::BTreeSet;

const SEEDS: u8 = 4;
const QUERIES_PER_SEED: usize = 250;

/// The id of a trace and of a span.
type SpanIds = (u128, u64);

fn ids_of(table: &dyn SpanTable, rows: impl Iterator<Item = u32>) -> BTreeSet<SpanIds> {
    let fragments = table.fragments().expect("they are in memory");
    let ids = table.numbers(NumberField::SpanId).expect("they are in memory");
    let trace_of = |row| fragments.iter().find(|fragment| fragment.rows.contains(&row)).expect("it is a row").id.0;
    rows.map(|row| (trace_of(row), ids[row as usize] as u64)).collect()
}

fn expected_spansets(pipeline: &SpansetPipeline, traces: &[Vec<PlainSpan>]) -> BTreeSet<BTreeSet<SpanIds>> {
    let spansets = traces.iter().flat_map(|spans| {
        let spansets = PlainTrace(spans).run(pipeline.stages(), spans.iter().map(|span| span.id).collect());
        spansets.into_iter().map(|ids: PlainSpanset| ids.into_iter().map(|id| (spans[0].trace, id)).collect())
    });
    spansets.collect()
}

/// Returns whether the query found anything. `halves` have the same spans as `whole`.
fn check(query: &str, traces: &[Vec<PlainSpan>], whole: &WatchedTable, halves: &[WatchedTable]) -> bool {
    let budget = unlimited();
    let parsed = pipeline(query);
    assert_eq!(pipeline(&parsed.to_string()), parsed, "{query}");
    assert_eq!(parse_lenient(query), parsed, "{query}");

    let want = expected_spansets(&parsed, traces);
    let fragments: Vec<u32> = (0..traces.len() as u32).rev().collect();
    let spansets = parsed.evaluate(whole, &fragments, &budget).expect(query);
    assert!(spansets.iter().all(|spanset| spanset.rows.is_sorted_by(|a, b| a < b)), "{query}");
    let got: BTreeSet<_> = spansets.iter().map(|spanset| ids_of(whole, spanset.rows.iter().copied())).collect();
    assert_eq!((spansets.len(), &got), (want.len(), &want), "{query}");
    let want: BTreeSet<SpanIds> = want.into_iter().flatten().collect();
    assert_eq!(ids_of(whole, parsed.matching_rows(whole, &budget).expect(query).iter()), want, "{query}");

    if parsed.has_candidate_filter() {
        let candidates_of = |half: &WatchedTable| {
            ids_of(half, parsed.candidate_rows(half, &budget).expect(query).expect("there is a filter").iter())
        };
        let candidates: BTreeSet<SpanIds> = halves.iter().flat_map(candidates_of).collect();
        assert!(want.iter().all(|(trace, _)| candidates.iter().any(|(other, _)| other == trace)), "{query}");
        assert!(parsed.needs_whole_traces() || candidates == want, "{query}");
    }
    !want.is_empty()
}

#[test]
fn columns_agree_with_the_plain_evaluator() {
    let mut found = 0;
    for seed in 0..SEEDS {
        let mut generator = TraceqlGenerator::new(seed);
        let traces: Vec<_> = (1..=10).map(|trace| generator.trace(trace)).collect();
        let whole = WatchedTable::new(&traces.concat());
        let (first, second): (Vec<_>, Vec<_>) = traces.concat().into_iter().partition(|_| generator.below(2) == 0);
        let halves = [WatchedTable::new(&first), WatchedTable::new(&second)];
        for number in 0..QUERIES_PER_SEED {
            let query =
                if number % 2 == 0 { generator.pipeline(2) } else { format!("{{ {} }}", generator.condition(3)) };
            found += usize::from(check(&query, &traces, &whole, &halves));
        }
    }
    assert!(found > usize::from(SEEDS) * QUERIES_PER_SEED / 2, "only {found} queries found anything");
}

#[test]
fn damaged_queries_cause_no_panic() {
    let mut generator = TraceqlGenerator::new(0);
    let noise: Vec<char> = "{}()|&!<>=~\"`\\.,-/*e1µ😀 \n".chars().collect();
    for _ in 0..1000 {
        let query = format!("({} | rate() by (.x)) * 1.5 > 2s with(a=1)", generator.pipeline(1));
        let mut characters: Vec<char> = query.chars().collect();
        let position = generator.below(characters.len());
        match generator.below(3) {
            0 => characters.truncate(position),
            1 => _ = characters.remove(position),
            _ => characters.insert(position, noise[generator.below(noise.len())]),
        }
        let damaged: String = characters.into_iter().collect();
        pipeline(&parse_lenient(&damaged).to_string());
        if let Ok(parsed) = parse(&damaged) {
            assert_eq!(parse(&parsed.to_string()), Ok(parsed), "{damaged}");
        }
    }
}
