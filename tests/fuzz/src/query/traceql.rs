//! No text makes the parser or the evaluator panic, a query that is printed parses to the same query, and the ways to
//! evaluate a pipeline find the same spans.

use eval::budget::EvalBudget;
use spans::GatheredSpans;
use spans::fixture::{PlainSpan, PlainValue, table_of};
use std::sync::LazyLock;
use traceql::{RowSet, parse, parse_attribute_name, parse_lenient};

pub const SEEDS: &[&[u8]] = &[br#"{ .a != 1 } >> { name = "b" } | count() > 0"#];

/// The first trace has a root, and the second is a loop.
static TABLE: LazyLock<GatheredSpans> = LazyLock::new(|| {
    let attributes = vec![("a".to_owned(), PlainValue::Bool(true))];
    let events = vec![(1, "a".to_owned(), attributes.clone())];
    let array = PlainValue::Array(vec![PlainValue::Int(1), PlainValue::Text("a".into())]);
    table_of(&[
        PlainSpan::new(1, 1, 0, "a").at(1, i64::MAX).in_service("a").with("a", PlainValue::Int(i64::MIN)),
        PlainSpan::new(1, 2, 1, "b").at(2, -1).with("a", PlainValue::Double(f64::NAN)).with("b", array),
        PlainSpan { events, links: vec![(2, 1, attributes)], ..PlainSpan::new(1, 3, 1, "") },
        PlainSpan::new(2, 1, 2, "a").at(5, 1).with("a", PlainValue::Text("a".into())),
        PlainSpan::new(2, 2, 1, "b").at(5, 1).with("b", PlainValue::Int(0)),
    ])
});

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    if let Ok(field) = parse_attribute_name(text) {
        assert_eq!(parse_attribute_name(&field.to_string()), Ok(field));
    }
    if let Ok(query) = parse(text) {
        match parse(&query.to_string()) {
            // Printing can add parentheses.
            Err(error) if error.message.contains("the limit is") => {}
            again => assert_eq!(again, Ok(query)),
        }
    }
    let pipeline = parse_lenient(text);
    let budget = EvalBudget::new(usize::MAX, &|| false);
    let spansets = pipeline.evaluate(&*TABLE, &[0, 1], &budget).expect("there is no limit");
    let rows = RowSet::from_rows(0, spansets.into_iter().flat_map(|spanset| spanset.rows));
    assert_eq!(pipeline.matching_rows(&*TABLE, &budget).expect("there is no limit"), rows);
    pipeline.shown_attributes(&*TABLE, &rows.to_vec(), &budget).expect("there is no limit");
}
