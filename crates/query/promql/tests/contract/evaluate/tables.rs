//! Runs the tables in `tests/tables`. Their results are those of Prometheus, or follow from its documentation.
//!
//! | Keyword | Meaning |
//! |---|---|
//! | `series` | replaces all series; see [`parse_series`] |
//! | `at SECONDS` | the time of instant queries, and the end of range queries. `series` sets it to the last sample |
//! | `delay_name_removal`, `disable_experimental` | change that option for the rest of the table |
//! | `instant`, `ordered`, `error` | an instant query |
//! | `range` | a range query from 0 on, with a step of one minute |
//! | `annotations` | the warnings and infos of an instant query, without their positions |

#[path = "../../../../eval/tests/tables/format.rs"]
mod format;

use crate::evaluate::elsewhere::PushdownSource;
use crate::notation::{format_answer, parse_series};
use crate::sliced::SlicedSource;
use eval::source::SeriesSource;
use format::{TableEntry, check_table};
use ouro_promql::{PromqlOptions, evaluate_instant, parse, range};

fn evaluate(
    source: &dyn SeriesSource,
    entry: &TableEntry,
    time: i64,
    options: &PromqlOptions,
) -> Result<Vec<String>, String> {
    let query = entry.argument.as_str();
    let expr = parse(query).map_err(|error| error.to_string())?;
    let options = PromqlOptions { query_text: Some(query.into()), ..options.clone() };
    let answer = match entry.keyword.as_str() {
        "range" => range(source, &expr, 0, time, 60_000, &options),
        "instant" | "ordered" | "error" | "annotations" => evaluate_instant(source, &expr, time, &options),
        other => panic!("unknown keyword {other}"),
    };
    let answer = answer.map_err(|error| error.to_string())?;
    if entry.keyword == "annotations" {
        let texts = answer.annotations.warnings.iter().chain(&answer.annotations.infos);
        return Ok(texts.map(|text| text.rsplit_once(" (").map_or(&**text, |(text, _)| text).to_owned()).collect());
    }
    let with_labels = |line: String| if line.starts_with(' ') { format!("{{}}{line}") } else { line };
    Ok(format_answer(&answer.value).into_iter().map(with_labels).collect())
}

/// Each query also runs with pushdown, and in slices.
#[track_caller]
fn check(table: &str) {
    let mut source = parse_series(&[]);
    let mut options = PromqlOptions { experimental: true, ..PromqlOptions::default() };
    check_table(table, |entry| {
        match entry.keyword.as_str() {
            "series" => source = parse_series(&entry.lines.iter().map(String::as_str).collect::<Vec<_>>()),
            "at" => source.last = entry.argument.parse::<i64>().expect("seconds") * 1000,
            "delay_name_removal" => options.delayed_name_removal = true,
            "disable_experimental" => options.experimental = false,
            _ => {
                let result = evaluate(&source, entry, source.last, &options);
                let pushed_down = evaluate(&PushdownSource(&source), entry, source.last, &options);
                assert_eq!(pushed_down, result, "pushdown: {}", entry.argument);
                for slice_ms in [50_000, 130_000] {
                    let sliced = evaluate(&SlicedSource { series: &source, slice_ms }, entry, source.last, &options);
                    assert_eq!(sliced, result, "slices of {slice_ms} ms: {}", entry.argument);
                }
                return Some(result);
            }
        }
        None
    });
}

#[test]
fn syntax() {
    check("syntax");
}

#[test]
fn selectors() {
    check("selectors");
}

#[test]
fn operators() {
    check("operators");
}

#[test]
fn aggregations() {
    check("aggregations");
}

#[test]
fn window_functions() {
    check("window_functions");
}

#[test]
fn value_functions() {
    check("value_functions");
}

#[test]
fn classic_histograms() {
    check("classic_histograms");
}

#[test]
fn native_histograms() {
    check("native_histograms");
}

#[test]
fn annotations() {
    check("annotations");
}

#[test]
fn counter_edges() {
    check("counter_edges");
}

#[test]
fn info() {
    check("info");
}

#[test]
fn metric_names() {
    check("metric_names");
}
