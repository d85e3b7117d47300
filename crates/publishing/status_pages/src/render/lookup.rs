//! The form of a look-up, and its result as a page and as CSV.

use super::STYLES;
use super::charts::{render_daily, render_ranking};
use crate::definition::{PanelUnit, RECENT_DAYS, SHOWN_DAYS};
use crate::lookup_totals::LookupView;
use encoding::csv::csv_text;
use integrity::usage_reports::format_day;
use maud::{Html, html};
use model::percent::encode_query;
use page_html::format::{DAY_SECONDS, format_exact, format_time};
use page_html::render_document;

/// The JSON and the CSV file have more.
const MAX_SHOWN_ROWS: usize = 15;

pub fn render_lookup_form(action: &str, label: &str, name: &str) -> Html {
    html! {
        form.card.subscribe id="lookup_form" method="get" action=(action) {
            label for="lookup_name" { "Look up by " (describe_label(label)) }
            input id="lookup_name" type="search" name="name" value=(name) required maxlength="256" autocapitalize="none"
                spellcheck="false";
            button { "Look up" }
        }
    }
}

/// Links are relative to `/status/ID/lookup`.
pub fn render_lookup_page(id: &str, page_title: &str, view: &LookupView) -> String {
    let link = |format: &str| format!("lookup?name={}&format={format}", encode_query(&view.name));
    let body = html! {
        main {
            header {
                p.lead { a href={ "../" (id) } { (page_title) } }
                h1 { (view.title) ": " (view.name) }
            }
            (render_lookup_form("lookup", &view.label, &view.name))
            @if view.is_found { (render_totals(view)) } @else {
                p.card { "Nothing was counted for this name in the last year." }
            }
            footer.small {
                p {
                    "Days are in UTC. Figures as of " (format_time(view.generated)) ". The last hour may not be counted yet."
                    @if view.is_incomplete { " Part of this period could not be counted in full." }
                }
                p {
                    a href=(link("json")) { "JSON" } " · " a href=(link("csv")) { "CSV" } " · " a href=(link("svg")) { "Badge" }
                }
            }
        }
    };
    render_document(
        &format!("{}: {}", view.title, view.name),
        STYLES,
        html! { meta name="robots" content="noindex"; },
        body,
    )
}

fn render_totals(view: &LookupView) -> Html {
    let tomorrow = view.generated / DAY_SECONDS + 1;
    let shown = tomorrow - SHOWN_DAYS..tomorrow;
    // For one name, a day without a sample has no lines.
    let days = Vec::from_iter(shown.clone().map(|day| Some(view.days.get(&format_day(day)).copied().unwrap_or(0.0))));
    html! {
        h2 { "By day" }
        section.card { (render_daily(shown, &view.title, &days, PanelUnit::Count)) }
        @if !view.breakdowns.is_empty() {
            h2 { "The last " (RECENT_DAYS) " days, with today: " span id="recent_total" { (format_exact(view.recent_total)) } }
            div.panels {
                @for breakdown in &view.breakdowns {
                    @let (rows, rest) = breakdown.rows.split_at(breakdown.rows.len().min(MAX_SHOWN_ROWS));
                    @let other = breakdown.other + rest.iter().map(|row| row.value).sum::<f64>();
                    section.card {
                        h3 { "By " (describe_label(&breakdown.label)) }
                        @if !rows.is_empty() { (render_ranking(rows, PanelUnit::Count)) }
                        @if other > 0.0 { p.small { "Other or unknown: " (format_exact(other)) } }
                    }
                }
            }
        }
        h2 { "By month" }
        div.card {
            table {
                thead { tr { th { "Month" } th.number { (view.title) } } }
                tbody {
                    @for (month, total) in view.months.iter().rev() { tr { td { (month) } td.number { (format_exact(*total)) } } }
                }
            }
        }
    }
}

fn describe_label(label: &str) -> String {
    label.strip_prefix(line_reading::DOWNLOAD_PREFIX).unwrap_or(label).replace('_', " ")
}

/// A row for each day, month and value. That of other values has an empty key.
pub fn render_lookup_csv(view: &LookupView) -> String {
    let mut csv = String::from("by,key,total\n");
    for (by, totals) in [("day", &view.days), ("month", &view.months)] {
        csv.extend(totals.iter().map(|(key, total)| format!("{by},{key},{total}\n")));
    }
    for breakdown in &view.breakdowns {
        let by = csv_text(&breakdown.label);
        csv.extend(breakdown.rows.iter().map(|row| format!("{by},{},{}\n", csv_text(&row.name), row.value)));
        if breakdown.other > 0.0 {
            csv += &format!("{by},,{}\n", breakdown.other);
        }
    }
    csv
}
