//! A report for spreadsheets: a row for each project, with exact numbers. What is unknown is empty.

use crate::content::{ProjectContent, ReportContent, ReportMeasure};
use crate::totals::MonthTotals;
use encoding::csv::csv_text;

const CHANGE_COLUMNS: [(&str, ReportMeasure); 5] = [
    ("requests_change_percent", ReportMeasure::Requests),
    ("delivered_bytes_change_percent", ReportMeasure::DeliveredBytes),
    ("availability_change_points", ReportMeasure::Availability),
    ("log_bytes_change_percent", ReportMeasure::LogBytes),
    ("cost_change_percent", ReportMeasure::Cost),
];

pub fn render_csv(content: &ReportContent) -> String {
    let mut csv = String::new();
    for project in &content.projects {
        let (names, values): (Vec<_>, Vec<_>) = list_fields(content, project).into_iter().unzip();
        if csv.is_empty() {
            csv = names.join(",") + "\n";
        }
        csv.push_str(&values.join(","));
        csv.push('\n');
    }
    csv
}

fn list_fields(content: &ReportContent, project: &ProjectContent) -> Vec<(String, String)> {
    let mut fields = Vec::new();
    let mut add = |name: &str, value: String| fields.push((name.to_owned(), value));
    add("month", content.definition.month.to_string());
    add("project", csv_text(&project.name));
    for (name, value) in list_totals(&project.current) {
        add(name, value);
    }
    add("closed", content.is_closed.to_string());

    for (name, measure) in CHANGE_COLUMNS {
        add(name, format_decimal(measure.change([project])));
    }
    for (name, value) in list_totals(&project.previous) {
        add(&format!("previous_{name}"), value);
    }
    add("previous_closed", project.is_previous_closed.to_string());

    let prices = &content.prices;
    add("currency", csv_text(&prices.currency));
    add("price_log_gb", prices.log_gb.to_string());
    add("price_span_gb", prices.span_gb.to_string());
    add("price_million_samples", prices.million_samples.to_string());
    add("price_thousand_series_month", prices.thousand_series_month.to_string());
    add("price_stored_gb_month", prices.stored_gb_month.to_string());

    let sources = Vec::from_iter(project.current.request_sources.iter().map(|source| source.describe()));
    add("requests_counted_from", csv_text(&sources.join(" and ")));
    add("notes", csv_text(&project.notes.join(" ")));

    // Spreadsheets may read columns by their position, so new ones come last.
    for (name, value) in list_hosting(&project.current) {
        add(name, format_decimal(value));
    }
    add("market_value_change_percent", format_decimal(ReportMeasure::MarketValue.change([project])));
    for (name, value) in list_hosting(&project.previous) {
        add(&format!("previous_{name}"), format_decimal(value));
    }
    let prices = &content.hosting_prices;
    add("price_core_hour", prices.core_hour.to_string());
    add("price_memory_gib_hour", prices.memory_gib_hour.to_string());
    add("price_million_requests", prices.million_requests.to_string());
    add("price_delivered_gb", prices.delivered_gb.to_string());
    fields
}

fn list_totals(totals: &MonthTotals) -> [(&'static str, String); 14] {
    let format_known = |count: Option<u64>| count.as_ref().map(u64::to_string).unwrap_or_default();
    [
        ("requests", format_known(totals.requests)),
        ("failed_requests", format_known(totals.failed_requests)),
        ("delivered_bytes", format_known(totals.delivered_bytes)),
        ("availability_percent", format_decimal(totals.time.availability().map(|share| share * 100.0))),
        ("time_known_percent", format_decimal(Some(totals.time.coverage() * 100.0))),
        ("log_lines", totals.log_lines.to_string()),
        ("log_bytes", totals.log_bytes.to_string()),
        ("samples", totals.samples.to_string()),
        ("series", totals.series.to_string()),
        ("span_bytes", totals.span_bytes.to_string()),
        ("stored_bytes", totals.stored_bytes.to_string()),
        ("cost", format_decimal(totals.cost)),
        ("traffic_complete", totals.is_traffic_whole.to_string()),
        ("usage_complete", totals.is_usage_whole.to_string()),
    ]
}

fn list_hosting(totals: &MonthTotals) -> [(&'static str, Option<f64>); 4] {
    [
        ("core_hours", totals.resources.core_hours),
        ("memory_gib_hours", totals.resources.memory_gib_hours),
        ("resources_measured_percent", Some(totals.resources.coverage * 100.0)),
        ("market_value", totals.market_value),
    ]
}

fn format_decimal(value: Option<f64>) -> String {
    value.map(|value| format!("{value:.6}")).unwrap_or_default()
}
