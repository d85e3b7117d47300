//! Formats lines and series for the terminal.

use crate::output::table::{format_sparkline, format_table};
use client::query_response::{HistogramSummary, MatrixSeries, QueryData, VectorElement, lines_by_time, series_name};
use printing::format_local_time;

pub fn format_data(data: QueryData) -> String {
    match data {
        QueryData::Streams(streams) => {
            let row = |(time, labels, line): &(i64, String, String)| {
                let labels = printing::single_line(labels);
                format!("{}  {labels}\n    {}\n", format_local_time(*time), line.replace('\n', "\n    "))
            };
            let rows: Vec<String> = lines_by_time(streams).iter().map(row).collect();
            if rows.is_empty() { "no lines\n".into() } else { rows.concat() }
        }
        QueryData::Scalar((_, value)) | QueryData::String((_, value)) => format!("{value}\n"),
        QueryData::Vector(elements) if elements.is_empty() => "no series\n".into(),
        QueryData::Vector(elements) => format_table(
            &["value", "series"],
            &elements.iter().map(|e| vec![format_element(e), series_name(&e.metric)]).collect::<Vec<_>>(),
        ),
        QueryData::Matrix(series) if series.is_empty() => "no series\n".into(),
        QueryData::Matrix(series) => {
            format_table(&["shape", "min", "max", "last", "series"], &series.iter().map(range_row).collect::<Vec<_>>())
        }
    }
}

fn format_element(element: &VectorElement) -> String {
    match (&element.value, &element.histogram) {
        (Some((_, value)), _) => value.clone(),
        (None, Some((_, histogram))) => format_histogram(histogram),
        (None, None) => String::new(),
    }
}

fn format_histogram(histogram: &HistogramSummary) -> String {
    format!("histogram(count {}, sum {})", histogram.count, histogram.sum)
}

fn range_row(series: &MatrixSeries) -> Vec<String> {
    let values: Vec<f64> = series.values.iter().filter_map(|(_, value)| value.parse().ok()).collect();
    let least = values.iter().copied().fold(f64::INFINITY, f64::min);
    let most = values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let number = |value: f64| if value.is_finite() { format!("{value:.4}") } else { String::new() };
    let last = series.values.last().map(|(_, value)| value.clone());
    let last = last.or_else(|| series.histograms.last().map(|(_, h)| format_histogram(h))).unwrap_or_default();
    vec![format_sparkline(&values, 40), number(least), number(most), last, series_name(&series.metric)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use client::query_response::QueryResponse;

    #[test]
    fn results_are_shown_as_tables() {
        let answer = |text: &str| serde_json::from_str::<QueryResponse>(text).expect("an answer").data;
        let vector =
            r#"{"data":{"resultType":"vector","result":[{"metric":{"__name__":"up","job":"a"},"value":[1,"1"]}]}}"#;
        assert_eq!(format_data(answer(vector)), "value  series\n    1  up{job=\"a\"}\n");
        let streams =
            r#"{"data":{"resultType":"streams","result":[{"stream":{"a":"b"},"values":[["1000000","hello"]]}]}}"#;
        assert!(format_data(answer(streams)).contains("{a=\"b\"}\n    hello\n"));
        assert_eq!(format_data(answer(r#"{"data":{"resultType":"matrix","result":[]}}"#)), "no series\n");
        assert_eq!(format_data(answer(r#"{"data":{"resultType":"scalar","result":[1,"2"]}}"#)), "2\n");
    }
}
