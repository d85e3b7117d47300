//! `ouro query`: runs a PromQL or LogQL query and prints the result as a table.

use crate::args::QueryArgs;
use crate::commands::rows::empty_result::{EmptyResult, search_advice};
use crate::commands::rows::query_response::{
    HistogramSummary, MatrixSeries, QueryData, QueryResponse, VectorElement, format_local_time, lines_by_time,
    series_name,
};
use crate::output::table::{format_sparkline, format_table};
use crate::output::terminal::printable;
use crate::output::time_range::format_seconds;
use anyhow::{Context, bail};
use client::http::ApiClient;
use client::language::{QueryLanguage, choose_language, is_plain_text, with_double_quotes};
use model::clock::unix_time;
use std::io::Write;
use std::time::Duration;

/// Maximum number of points in a range query.
const MAX_POINTS: u64 = 120;

/// Default time range of log queries.
const DEFAULT_LOGS_LOOKBACK: Duration = Duration::from_secs(3600);

pub async fn run_query(mut args: QueryArgs) -> anyhow::Result<()> {
    let client = ApiClient::new(&args.server)?;
    if is_plain_text(&args.query) {
        bail!("{:?} is not a query. {}", args.query, search_advice(&args.query));
    }
    if let Some(changed) = with_double_quotes(&args.query).filter(|_| !args.metrics) {
        eprintln!("ouro: LogQL needs double quotes; running {changed}");
        args.query = changed;
    }
    let language = choose_language(&args.query, args.logs, args.metrics);
    let since = args.since.as_deref().map(settings::duration::parse).transpose().context("--since")?;
    let now = unix_time();
    let text = send_query(&client, &args, language, since, now).await?;
    let mut out = std::io::stdout().lock();
    if args.json {
        writeln!(out, "{}", text.trim_end())?;
        return Ok(());
    }
    let answer: QueryResponse = serde_json::from_str(&text).context("cannot parse the response")?;
    for warning in answer.warnings.iter().chain(&answer.infos) {
        eprintln!("ouro: {}", printable(warning));
    }
    let is_empty = answer.data.is_empty();
    out.write_all(printable(&format_data(answer.data)).as_bytes())?;
    if is_empty {
        let since = since.unwrap_or(DEFAULT_LOGS_LOOKBACK);
        let empty = EmptyResult { client: &client, language, query: &args.query, now, since };
        if let Some(reason) = empty.find_reason().await {
            eprintln!("ouro: {}", printable(&reason));
        }
    }
    Ok(())
}

async fn send_query(
    client: &ApiClient,
    args: &QueryArgs,
    language: QueryLanguage,
    since: Option<Duration>,
    now: Duration,
) -> anyhow::Result<String> {
    let base = if language == QueryLanguage::Metrics { "/prometheus/api/v1" } else { "/loki/api/v1" };
    let query = ("query", args.query.clone());
    let range = match (language, since) {
        (QueryLanguage::Logs, since) => since.unwrap_or(DEFAULT_LOGS_LOOKBACK),
        (_, Some(since)) => since,
        (_, None) => return client.get(&format!("{base}/query"), &[query]).await,
    };
    let start = now.saturating_sub(range);
    let step = (range.as_secs() / MAX_POINTS).max(1);
    let params = [
        query,
        ("start", format_seconds(start)),
        ("end", format_seconds(now)),
        ("step", step.to_string()),
        ("limit", args.limit.to_string()),
    ];
    client.get(&format!("{base}/query_range"), &params).await
}

fn format_data(data: QueryData) -> String {
    match data {
        QueryData::Streams(streams) => {
            let row = |(time, labels, line): &(i64, String, String)| {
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
