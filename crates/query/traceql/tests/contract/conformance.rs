//! Runs cases that were recorded from Tempo's tests and documentation, in process.
//!
//! `OURO_CONFORMANCE` names the folder with `parse.json`, `names.json`, `typed.json` and `search.json`.

mod datasets;

use datasets::{items, members, parse_id, read_table, text};
use eval::budget::EvalBudget;
use ouro_traceql::{SpansetPipeline, TraceqlBody, TraceqlValue, parse, parse_attribute_name, parse_lenient};
use serde_json::Value as Json;
use spans::{NumberField, SpanTable};
use std::collections::BTreeMap;

type RecordedCheck = fn(&Json, &Json) -> bool;
type NamedValues = Vec<(String, TraceqlValue)>;

/// A spanset as a search shows it.
struct ShownSpanset {
    trace: u128,
    spans: BTreeMap<u128, NamedValues>,
    attributes: NamedValues,
}

#[test]
#[ignore = "needs cases of other projects: .ci/run engine_cases"]
fn cases_of_tempo() {
    let folder = std::env::var("OURO_CONFORMANCE").expect("OURO_CONFORMANCE names a folder");
    let checks: [(&str, RecordedCheck); 4] =
        [("parse", check_parse), ("names", check_name), ("typed", check_typed), ("search", check_search)];
    let mut failures = Vec::new();
    for (name, check) in checks {
        let file = std::fs::read_to_string(format!("{folder}/{name}.json")).expect(name);
        let file: Json = serde_json::from_str(&file).expect(name);
        let failed: Vec<_> = items(&file["cases"]).filter(|case| !check(case, &file["datasets"])).collect();
        println!("{name}: {} of {} failed", failed.len(), items(&file["cases"]).count());
        failures.extend(failed.iter().map(|case| format!("{name}: {case}")));
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn check_parse(case: &Json, _: &Json) -> bool {
    let Ok(query) = parse(text(&case["query"])) else { return case["ok"] == false };
    let kind = if let TraceqlBody::Search(_) = query.body { "search" } else { "metrics" };
    let is_allowed = case["why"] == "unsupported" || case["ok"] == true && case["kind"] == kind;
    let has_structure = case["canonical"].as_str().is_none_or(|canonical| parse(canonical).as_ref() == Ok(&query));
    is_allowed && has_structure && parse(&query.to_string()) == Ok(query)
}

fn check_name(case: &Json, _: &Json) -> bool {
    case["ok"] == parse_attribute_name(text(&case["name"])).is_ok()
}

fn check_typed(case: &Json, _: &Json) -> bool {
    // A condition that is always true can be left out.
    let simplify = |query| parse_lenient(query).to_string().replace("true && true", "true").replace("!true", "false");
    let [typed, meant] = ["typed", "means"].map(|key| simplify(text(&case[key])).replace("{ true }", "{}"));
    parse(text(&case["means"])).is_ok() && typed == meant
}

fn check_search(case: &Json, datasets: &Json) -> bool {
    let Ok(TraceqlBody::Search(pipeline)) = parse(text(&case["query"])).map(|query| query.body) else { return false };
    let found = search(&pipeline, &read_table(&datasets[text(&case["dataset"])]));
    let of_trace = |trace: &str| found.iter().filter(|set| set.trace == parse_id(trace)).collect::<Vec<_>>();
    let has_span = |trace, span| of_trace(trace).iter().any(|set| set.spans.contains_key(&parse_id(text(span))));
    let expect = &case["expect"];
    let wanted_sets = members(&expect["sets"]).flat_map(|(trace, sets)| items(sets).map(move |set| (trace, set)));
    let wanted_sets: Vec<_> = wanted_sets.collect();
    let is_exact = !expect["sets"].is_null() || !expect["none"].is_null();
    items(&expect["has"]).all(|trace| !of_trace(text(trace)).is_empty())
        && items(&expect["lacks"]).all(|trace| of_trace(text(trace)).is_empty())
        && members(&expect["has_spans"]).all(|(trace, spans)| items(spans).all(|span| has_span(trace, span)))
        && members(&expect["lacks_spans"]).all(|(trace, spans)| !items(spans).any(|span| has_span(trace, span)))
        && wanted_sets.iter().all(|(trace, want)| of_trace(trace).iter().any(|got| is_same_spanset(want, got)))
        && (!is_exact || wanted_sets.len() == found.len())
}

fn search(pipeline: &SpansetPipeline, table: &dyn SpanTable) -> Vec<ShownSpanset> {
    let budget = EvalBudget::new(usize::MAX, &|| false);
    let fragments = table.fragments().expect("they are in memory");
    let ids = table.numbers(NumberField::SpanId).expect("they are in memory");
    let positions: Vec<u32> = (0..fragments.len() as u32).collect();
    let spansets = pipeline.evaluate(table, &positions, &budget).expect("there is no limit");
    let shown = spansets.into_iter().map(|spanset| {
        let attributes = pipeline.shown_attributes(table, &spanset.rows, &budget).expect("there is no limit");
        let spans = spanset.rows.iter().map(|row| u128::from(ids[*row as usize] as u64)).zip(attributes).collect();
        ShownSpanset { trace: fragments[spanset.fragment as usize].id.0, spans, attributes: spanset.attributes }
    });
    shown.collect()
}

fn is_same_spanset(want: &Json, got: &ShownSpanset) -> bool {
    let has_span = |(id, want): (&String, _)| got.spans.get(&parse_id(id)).is_some_and(|got| has_values(want, got));
    members(&want["spans"]).count() == got.spans.len()
        && members(&want["spans"]).all(has_span)
        && has_values(&want["attributes"], &got.attributes)
}

fn has_values(want: &Json, got: &NamedValues) -> bool {
    members(want).all(|(name, want)| {
        let want = want.as_str().map_or_else(|| want.to_string(), str::to_owned);
        got.iter().any(|(key, value)| key == name && value.to_text() == want)
    })
}
