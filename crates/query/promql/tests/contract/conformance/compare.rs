//! Compares a result with the expectation of a case.

use crate::conformance::memory::{parse_float, parse_histogram, parse_labels};
use eval::{
    histogram::NativeHistogram,
    value::{QueryAnswer, QueryValue, SampleValue, SeriesPoints},
};
use model::{Histogram, Labels};
use regex::Regex;
use serde_json::Value as Json;
use std::collections::BTreeMap;

const EPSILON: f64 = 0.000_001;

fn is_almost_equal(a: f64, b: f64) -> bool {
    if a.is_nan() && b.is_nan() || a == b {
        return true;
    }
    if !a.is_finite() || !b.is_finite() {
        return false;
    }
    let sum = a.abs() + b.abs();
    let difference = (a - b).abs();
    if a == 0.0 || b == 0.0 || sum < f64::MIN_POSITIVE {
        return difference < EPSILON * f64::MIN_POSITIVE;
    }
    difference / sum.min(f64::MAX) < EPSILON
}

fn compare_histogram(want: &Json, got: &Histogram) -> Result<(), String> {
    let want = NativeHistogram::from_model(&parse_histogram(want));
    let got = NativeHistogram::from_model(got);
    if !is_almost_equal(want.count, got.count) {
        return Err(format!("count {} != {}", got.count, want.count));
    }
    if !is_almost_equal(want.sum, got.sum) {
        return Err(format!("sum {} != {}", got.sum, want.sum));
    }
    let buckets = |h: &NativeHistogram| -> Vec<_> { h.buckets().into_iter().filter(|b| b.count != 0.0).collect() };
    let want = buckets(&want);
    let got = buckets(&got);
    let same = want.len() == got.len()
        && want.iter().zip(&got).all(|(a, b)| {
            is_almost_equal(a.lower, b.lower) && is_almost_equal(a.upper, b.upper) && is_almost_equal(a.count, b.count)
        });
    if same { Ok(()) } else { Err(format!("buckets {got:?} != {want:?}")) }
}

fn compare_value(want: &Json, got: &SampleValue) -> Result<(), String> {
    match (want.is_object(), got) {
        (true, SampleValue::Histogram(got)) => compare_histogram(want, got),
        (false, SampleValue::Float(got)) if want == "stale" && got.is_nan() => Ok(()),
        (false, SampleValue::Float(got)) if is_almost_equal(parse_float(want), *got) => Ok(()),
        (_, SampleValue::Float(got)) => Err(format!("{got} != {want}")),
        (false, SampleValue::Histogram(_)) => Err(format!("a histogram != {want}")),
    }
}

fn matches_expectation(want: &Json, text: &str) -> bool {
    if want["any"] == true {
        return true;
    }
    match want["msg"].as_str() {
        Some(message) => message == text,
        None => Regex::new(want["regex"].as_str().expect("a regex")).expect("a good regex").is_match(text),
    }
}

fn compare_annotations(want: &Json, got: &[String], none: bool, what: &str) -> Result<(), String> {
    if none && !got.is_empty() {
        return Err(format!("unexpected {what} {got:?}"));
    }
    let want = want.as_array().expect("a list");
    if want.is_empty() {
        return Ok(());
    }
    if let Some(missing) = want.iter().find(|w| !got.iter().any(|g| matches_expectation(w, g))) {
        return Err(format!("expected {what} {missing} not in {got:?}"));
    }
    if want.iter().all(|w| w["legacy"] == true) {
        return Ok(());
    }
    match got.iter().find(|g| !want.iter().any(|w| matches_expectation(w, g))) {
        Some(text) => Err(format!("unexpected {what} {text:?}")),
        None => Ok(()),
    }
}

/// With `pick`, only the values at this time are compared, like those of an instant vector, and annotations are
/// ignored.
pub fn check(expect: &Json, answer: Result<QueryAnswer, String>, pick: Option<i64>) -> Result<(), String> {
    if expect["fail"].is_object() {
        return match answer {
            Ok(_) => Err("expected a failure".into()),
            Err(text) if matches_expectation(&expect["fail"], &text) => Ok(()),
            Err(text) => Err(format!("failed with {text:?}, expected {}", expect["fail"])),
        };
    }
    let mut answer = answer.map_err(|text| format!("failed: {text}"))?;
    if let Some(time) = pick {
        return compare_at(expect, &mut answer.value, time);
    }
    compare_annotations(&expect["warn"], &answer.annotations.warnings, expect["no_warn"] == true, "warning")?;
    compare_annotations(&expect["info"], &answer.annotations.infos, expect["no_info"] == true, "info")?;
    let kind = expect["type"].as_str().expect("a type");
    match (kind, &answer.value) {
        ("string", QueryValue::String { text, .. }) if expect["string"] == text.as_str() => Ok(()),
        ("scalar", QueryValue::Scalar(points)) if is_almost_equal(parse_float(&expect["scalar"]), points[0].1) => {
            Ok(())
        }
        ("scalar", got) => Err(format!("{got:?} != scalar {}", expect["scalar"])),
        (_, QueryValue::Vector(samples)) if kind != "matrix" => {
            let got = samples.iter().map(|s| (s.labels.clone(), vec![(s.time_ms, s.value.clone())])).collect();
            compare_series(expect, got, false)
        }
        (_, QueryValue::Matrix(list)) if kind != "vector" => {
            compare_series(expect, list.iter().map(points).collect(), true)
        }
        (_, got) => Err(format!("expected {kind}, got {got:?}")),
    }
}

fn compare_at(expect: &Json, value: &mut QueryValue, time: i64) -> Result<(), String> {
    let QueryValue::Matrix(list) = value else { return Err(format!("a matrix, got {value:?}")) };
    for series in list.iter_mut() {
        series.points.retain(|p| p.0 == time);
        series.histograms.retain(|p| p.0 == time);
    }
    list.retain(|series| series.points.len() + series.histograms.len() > 0);
    if expect["type"] == "scalar" {
        let got = list.first().and_then(|s| s.points.first()).ok_or("no point")?.1;
        return if is_almost_equal(parse_float(&expect["scalar"]), got) {
            Ok(())
        } else {
            Err(format!("{got} != {}", expect["scalar"]))
        };
    }
    compare_series(expect, list.iter().map(points).collect(), false)
}

type TypedPoints = Vec<(i64, SampleValue)>;

fn points(series: &SeriesPoints) -> (Labels, TypedPoints) {
    let floats = series.points.iter().map(|(t, v)| (*t, SampleValue::Float(*v)));
    let histograms = series.histograms.iter().map(|(t, h)| (*t, SampleValue::Histogram(h.clone())));
    (series.labels(), floats.chain(histograms).collect())
}

fn compare_series(expect: &Json, got: Vec<(Labels, TypedPoints)>, times: bool) -> Result<(), String> {
    let mut want: BTreeMap<Labels, &Json> =
        expect["series"].as_array().expect("series").iter().map(|s| (parse_labels(&s["labels"]), s)).collect();
    for (at, (labels, points)) in got.iter().enumerate() {
        let Some(expected) = want.remove(labels) else {
            return Err(format!("unexpected series {labels} = {points:?}"));
        };
        if expect["ordered"] == true && expected["pos"].as_u64() != Some(at as u64 + 1) {
            return Err(format!("order: {labels} at {}", at + 1));
        }
        let mut floats = Vec::new();
        let mut histograms = Vec::new();
        for point in expected["points"].as_array().expect("points") {
            if point[1].is_object() { histograms.push(point) } else { floats.push(point) }
        }
        floats.extend(histograms);
        if floats.len() != points.len() {
            return Err(format!("{labels}: {} points, expected {}: {points:?}", points.len(), floats.len()));
        }
        for (want, (time, value)) in floats.iter().zip(points) {
            if times && want[0].as_i64() != Some(*time) {
                return Err(format!("{labels}: time {time} != {}", want[0]));
            }
            compare_value(&want[1], value).map_err(|why| format!("{labels} @{time}: {why}"))?;
        }
    }
    match want.keys().next() {
        Some(missing) => Err(format!("missing series {missing}")),
        None => Ok(()),
    }
}
