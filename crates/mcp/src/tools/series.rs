//! Formats the numbers that a query returns.

use super::query_shape::RankingOrder;
use crate::answer::ToolAnswer;
use crate::marking::mark_text;
use client::query_response::{
    HistogramSummary, LabelStrings, MatrixSeries, QueryData, TimedText, VectorElement, series_name,
};
use printing::format_seconds;
use std::collections::BTreeMap;

/// Enough for a day by the hour. Longer series are summarized.
const MAX_LISTED_POINTS: usize = 25;

struct SeriesPoint {
    seconds: i64,
    value: f64,
}

/// Replaces the points from `end_seconds` on with the result of an instant query for that time.
pub fn append_instant(all: &mut Vec<MatrixSeries>, instant: QueryData, end_seconds: f64) {
    let elements = match instant {
        QueryData::Vector(elements) => elements,
        QueryData::Scalar(value) => {
            vec![VectorElement { metric: LabelStrings::new(), value: Some(value), histogram: None }]
        }
        _ => Vec::new(),
    };
    let mut by_labels: BTreeMap<_, _> = elements.into_iter().map(|one| (one.metric.clone(), one)).collect();

    for series in all.iter_mut() {
        series.values.retain(|point| point.0 < end_seconds);
        if let Some(last) = by_labels.remove(&series.metric) {
            series.values.extend(last.value);
            series.histograms.extend(last.histogram);
        }
    }
    all.retain(|series| !series.values.is_empty() || !series.histograms.is_empty());
    all.extend(by_labels.into_values().map(to_series));
}

pub fn add_series(answer: &mut ToolAnswer, data: QueryData, order: RankingOrder, end_seconds: i64, limit: usize) {
    let all = match data {
        QueryData::Matrix(all) => all,
        QueryData::Vector(elements) => elements.into_iter().map(to_series).collect(),
        QueryData::Scalar((_, text)) | QueryData::String((_, text)) => return answer.add_line(&mark_text(&text)),
        QueryData::Streams(_) => Vec::new(),
    };

    let mut ranked = Vec::new();
    for series in &all {
        let values = series.values.iter().map(|point| parse_number(&point.1));
        let rank = match order {
            RankingOrder::HighestFirst => values.fold(f64::NEG_INFINITY, f64::max),
            RankingOrder::LowestFirst => -values.fold(f64::INFINITY, f64::min),
            RankingOrder::AsReturned => 0.0,
        };
        ranked.push((rank, series));
    }
    ranked.sort_by(|a, b| b.0.total_cmp(&a.0));

    let rows = ranked.iter().map(|(_, series)| format_series(series, end_seconds));
    answer.add_list(rows, limit, "series. Use topk or sum by, add matchers, or raise `limit`");
    if all.iter().any(|series| series.values.len() > MAX_LISTED_POINTS) {
        answer.add_line(&format!("Left out: single points. A `step` that gives up to {MAX_LISTED_POINTS} lists them."));
    }
    if all.iter().any(|series| !series.histograms.is_empty()) {
        answer.add_line("Left out: buckets and earlier histograms. Use histogram_quantile or histogram_count.");
    }
}

fn to_series(VectorElement { metric, value, histogram }: VectorElement) -> MatrixSeries {
    MatrixSeries { metric, values: Vec::from_iter(value), histograms: Vec::from_iter(histogram) }
}

fn format_series(series: &MatrixSeries, end_seconds: i64) -> String {
    let mut points: Vec<_> = series.values.iter().map(parse_point).collect();
    // TraceQL has steps only at multiples of their length.
    let partial = points.pop_if(|point| point.seconds > end_seconds);
    let mut parts =
        if points.len() > MAX_LISTED_POINTS { summarize(&points) } else { points.iter().map(format_point).collect() };

    if let Some(point) = partial {
        parts.push(format!("then {} in a partial step across `to` (not comparable)", format_number(point.value)));
    }
    if let Some((_, HistogramSummary { count, sum })) = series.histograms.last() {
        let count = format_number(parse_number(count));
        parts.push(format!("histogram with count {count} and sum {}", format_number(parse_number(sum))));
    }
    format!("{} {}", mark_text(&series_name(&series.metric)), parts.join(", "))
}

fn summarize(points: &[SeriesPoint]) -> Vec<String> {
    let numbers = points.iter().filter(|point| !point.value.is_nan());
    let lowest = numbers.clone().min_by(|a, b| a.value.total_cmp(&b.value));
    let highest = numbers.max_by(|a, b| a.value.total_cmp(&b.value));

    let mut parts = vec![format!("{} points", points.len())];
    for (name, point) in [("first", points.first()), ("min", lowest), ("max", highest), ("last", points.last())] {
        if let Some(point) = point {
            parts.push(format!("{name} {}", format_point(point)));
        }
    }
    parts
}

fn parse_point((seconds, text): &TimedText) -> SeriesPoint {
    SeriesPoint { seconds: *seconds as i64, value: parse_number(text) }
}

fn parse_number(text: &str) -> f64 {
    text.parse().unwrap_or(f64::NAN)
}

fn format_point(point: &SeriesPoint) -> String {
    format!("{} at {}", format_number(point.value), format_seconds(point.seconds))
}

/// Keeps six digits, and all those of counts and Unix times.
fn format_number(value: f64) -> String {
    let rounded = parse_number(&format!("{value:.5e}"));
    match value.abs() {
        0.0 | 1e-6..1e5 => rounded.to_string(),
        1e5..1e16 => format!("{value:.0}"),
        _ => format!("{rounded:e}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short() {
        let values = [0.0, -1.0 / 3.0, 123_456_789.0, 1e300, f64::NAN, parse_number("+Inf")];
        assert_eq!(values.map(format_number), ["0", "-0.333333", "123456789", "1e300", "NaN", "inf"]);
    }
}
