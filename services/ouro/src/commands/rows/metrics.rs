//! `ouro metrics`: lists a tenant's metrics with their type, description and number of series.

use crate::args::MetricsArgs;
use crate::output::print_warnings;
use crate::output::table::format_table;
use serde::Deserialize;
use std::collections::BTreeMap;

/// Higher than the number of metrics of any tenant.
const METRIC_LIMIT: u64 = 1_000_000;

#[derive(Deserialize)]
struct DataResponse<T> {
    data: T,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TsdbStatistics {
    series_count_by_metric_name: Vec<SeriesCount>,
}

#[derive(Deserialize)]
struct SeriesCount {
    name: String,
    value: u64,
}

#[derive(Deserialize)]
struct MetadataEntry {
    #[serde(rename = "type")]
    kind: String,
    help: String,
}

/// Metadata by metric family.
type MetadataByFamily = BTreeMap<String, Vec<MetadataEntry>>;

pub async fn show_metrics(args: MetricsArgs) -> anyhow::Result<()> {
    let client = args.look.connect()?;
    let mut params = args.look.range.resolve()?.params();
    params.push(("limit", METRIC_LIMIT.to_string()));
    let statistics: DataResponse<TsdbStatistics> = client.get_json("/prometheus/api/v1/status/tsdb", &params).await?;
    let families: DataResponse<MetadataByFamily> = client.get_json("/prometheus/api/v1/metadata", &[]).await?;
    print_warnings(&statistics.warnings);

    let word = args.word.unwrap_or_default();
    let rows = metric_rows(statistics.data.series_count_by_metric_name, &families.data, &word);
    let Some(first) = rows.first() else {
        let what = if word.is_empty() { "samples".to_owned() } else { format!("metrics with {word:?} in their name") };
        eprintln!("ouro: {}", args.look.no_rows_message(&what));
        return Ok(());
    };
    print!("{}", format_table(&["metric", "series", "type", "meaning"], &rows));
    println!("\nto see values:  {}", args.look.server.client_command("query", &first[0]));
    Ok(())
}

/// Returns name, series, type and description of the metrics whose name contains `word`, sorted by name.
fn metric_rows(mut counts: Vec<SeriesCount>, families: &MetadataByFamily, word: &str) -> Vec<Vec<String>> {
    counts.sort_by(|a, b| a.name.cmp(&b.name));
    let word = word.to_lowercase();
    let matching = counts.into_iter().filter(|count| count.name.to_lowercase().contains(&word));
    let row = |count: SeriesCount| {
        let metadata = find_metadata(families, &count.name);
        let [kind, help] = metadata.map_or(["", ""], |metadata| [&metadata.kind, &metadata.help]);
        vec![count.name, count.value.to_string(), kind.to_owned(), help.replace('\n', " ")]
    };
    matching.map(row).collect()
}

/// Returns the metadata of a metric. For the series of a histogram or summary, that of its family.
fn find_metadata<'a>(families: &'a MetadataByFamily, name: &str) -> Option<&'a MetadataEntry> {
    let family = ["_bucket", "_count", "_sum"].iter().find_map(|part| families.get(name.strip_suffix(part)?));
    families.get(name).or(family)?.first()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_listed_with_their_description() {
        let counts = [("up", 3), ("latency_seconds_bucket", 12), ("latency_seconds", 1)];
        let counts = || counts.map(|(name, value)| SeriesCount { name: name.into(), value }).into();
        let latency = MetadataEntry { kind: "histogram".into(), help: "Time\nof requests.".into() };
        let families = MetadataByFamily::from([("latency_seconds".to_owned(), vec![latency])]);
        assert_eq!(
            metric_rows(counts(), &families, ""),
            [
                ["latency_seconds", "1", "histogram", "Time of requests."],
                ["latency_seconds_bucket", "12", "histogram", "Time of requests."],
                ["up", "3", "", ""],
            ]
        );
        assert_eq!(metric_rows(counts(), &families, "UP"), [["up", "3", "", ""]]);
    }
}
