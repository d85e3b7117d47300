//! Responses of the query APIs, as far as the client shows them.

use crate::http::ApiClient;
use serde::Deserialize;
use spans::api::tempo::TempoRangeSeries;
use std::collections::BTreeMap;

#[derive(Debug, Deserialize)]
pub struct QueryResponse {
    pub data: QueryData,
    #[serde(default)]
    pub warnings: Vec<String>,
    #[serde(default)]
    pub infos: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
pub enum QueryData {
    Streams(Vec<StreamResult>),
    Vector(Vec<VectorElement>),
    Matrix(Vec<MatrixSeries>),
    Scalar(TimedText),
    String(TimedText),
}

impl QueryData {
    /// Returns whether the result has neither lines nor series.
    pub fn is_empty(&self) -> bool {
        match self {
            QueryData::Streams(streams) => streams.iter().all(|stream| stream.values.is_empty()),
            QueryData::Vector(elements) => elements.is_empty(),
            QueryData::Matrix(series) => series.is_empty(),
            QueryData::Scalar(_) | QueryData::String(_) => false,
        }
    }
}

pub type LabelStrings = BTreeMap<String, String>;

/// Unix seconds, and the value as text.
pub type TimedText = (f64, String);

#[derive(Debug, Deserialize)]
pub struct StreamResult {
    pub stream: LabelStrings,
    /// Unix nanoseconds and the line.
    pub values: Vec<(String, String)>,
}

#[derive(Debug, Deserialize)]
pub struct VectorElement {
    pub metric: LabelStrings,
    pub value: Option<TimedText>,
    pub histogram: Option<(f64, HistogramSummary)>,
}

#[derive(Debug, Deserialize)]
pub struct MatrixSeries {
    pub metric: LabelStrings,
    #[serde(default)]
    pub values: Vec<TimedText>,
    #[serde(default)]
    pub histograms: Vec<(f64, HistogramSummary)>,
}

#[derive(Debug, Deserialize)]
pub struct HistogramSummary {
    pub count: String,
    pub sum: String,
}

#[derive(Deserialize)]
pub struct NamesResponse {
    #[serde(default)]
    pub data: Vec<String>,
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// Fetches the names of labels, or the values of one.
pub async fn fetch_names(client: &ApiClient, path: &str, params: &[(&str, String)]) -> anyhow::Result<Vec<String>> {
    Ok(client.get_json::<NamesResponse>(path, params).await?.data)
}

pub fn to_matrix_series(series: &TempoRangeSeries) -> MatrixSeries {
    let values = series.samples.iter().map(|sample| (sample.timestamp_ms as f64 / 1000.0, sample.value.to_string()));
    MatrixSeries {
        metric: series.labels.iter().map(|label| (label.key.clone(), label.value_text())).collect(),
        values: values.collect(),
        histograms: Vec::new(),
    }
}

/// Formats a label set as `name{a="1", b="2"}`.
pub fn series_name(metric: &LabelStrings) -> String {
    let name = metric.get("__name__").map_or("", String::as_str);
    let labels: Vec<_> =
        metric.iter().filter(|(n, _)| *n != "__name__").map(|(n, v)| format!("{n}={}", model::quoted(v))).collect();
    match (name, labels.is_empty()) {
        ("", true) => "{}".into(),
        (name, true) => name.into(),
        (name, false) => format!("{name}{{{}}}", labels.join(", ")),
    }
}

/// Returns the lines of all streams, oldest first, as time in nanoseconds, labels and text. The server returns the
/// newest first.
pub fn lines_by_time(streams: Vec<StreamResult>) -> Vec<(i64, String, String)> {
    let mut lines = Vec::new();
    for stream in streams {
        let labels = series_name(&stream.stream);
        lines.extend(
            stream.values.into_iter().rev().map(|(time, line)| (time.parse().unwrap_or(0), labels.clone(), line)),
        );
    }
    lines.sort_by_key(|(time, _, _)| *time);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_with_equal_times_are_in_the_order_received() {
        let value = |time: i64, line: &str| (time.to_string(), line.to_owned());
        let stream = StreamResult {
            stream: LabelStrings::new(),
            values: vec![value(7, "third"), value(7, "second"), value(1, "first")],
        };
        let shown: Vec<String> = lines_by_time(vec![stream]).into_iter().map(|(_, _, line)| line).collect();
        assert_eq!(shown, ["first", "second", "third"]);
    }
}
