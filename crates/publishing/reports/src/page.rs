//! A report as one HTML file, for screens and for paper.

use crate::content::ReportMeasure::{Availability, Cost, DeliveredBytes, LogBytes, MarketValue, Requests};
use crate::content::{ProjectContent, ReportContent, ReportMeasure, list_prices};
use crate::hosting::list_priced_amounts;
use crate::totals::MonthTotals;
use counts::figures::AVAILABILITY_EXPLANATION;
use maud::{Html, html};
use page_html::format::{format_availability, format_bytes, format_count, format_date, format_exact};
use page_html::format::{format_share, format_time};
use page_html::render_document;
use std::cmp::Reverse;

const STYLES: &str = include_str!("page.css");
/// A report with more projects is printed in smaller type and without its chart, so that 40 fit on two pages.
const MAX_SPACIOUS_PROJECTS: usize = 18;
const NO_VALUE: &str = "–";

enum ReportColumn {
    Figure(&'static str, fn(&MonthTotals) -> String),
    /// With a further column for its change.
    Compared(String, ReportMeasure),
}

pub fn render_page(content: &ReportContent) -> String {
    let total = content.total();
    let mut projects = Vec::from_iter(&content.projects);
    projects.sort_by_key(|project| Reverse(project.current.requests));
    let has_use =
        total.cost.is_some() || [total.log_bytes, total.samples, total.span_bytes, total.stored_bytes] != [0; 4];
    let used_title = if total.cost.is_some() { "Use and cost of monitoring" } else { "Use of monitoring" };
    let hosting_title = if total.market_value.is_some() { "Use and market value of hosting" } else { "Use of hosting" };

    let body = html! {
        main.dense[projects.len() > MAX_SPACIOUS_PROJECTS] {
            (render_header(content))
            (render_highlights(content, &total))
            (render_chart(content))
            (render_table("What the projects served", &served_columns(), &projects, &total))
            @if total.resources.is_known() || total.market_value.is_some() {
                (render_table(hosting_title, &hosting_columns(content, &total), &projects, &total))
            }
            @if has_use {
                (render_table(used_title, &used_columns(content, &total), &projects, &total))
            }
            (render_notes(&projects))
            (render_methods(content, &total))
        }
    };
    let title = format!("{}, {}", content.definition.title, content.definition.month.title());
    render_document(&title, STYLES, html! {}, body)
}

fn render_header(content: &ReportContent) -> Html {
    let definition = &content.definition;
    let time = format_time(content.collected_ms / 1000);
    html! {
        header {
            p.month { "Report for " (definition.month.title()) }
            h1 { (definition.title) }
            @if content.is_closed {
                p.muted {
                    "Closed on " (time) ". These figures are final. "
                    a.screen-only href="?format=csv" { "Download CSV" }
                }
            } @else {
                p.draft { "Draft of " (time) ". These figures can still change." }
            }
            @if !definition.message.trim().is_empty() {
                p.message { (definition.message.trim()) }
            }
        }
    }
}

fn render_highlights(content: &ReportContent, total: &MonthTotals) -> Html {
    let requests = Requests.value(total).map_or("unknown".into(), format_count);
    let mut highlights = vec![
        ("Requests served", Requests, requests),
        ("Data delivered", DeliveredBytes, format_measure(DeliveredBytes, total)),
        ("Availability", Availability, format_measure(Availability, total)),
    ];
    for (title, measure) in [("Market value of hosting", MarketValue), ("Cost of monitoring", Cost)] {
        if let Some(amount) = measure.value(total) {
            highlights.push((title, measure, format!("{} {}", format_money(amount), content.prices.currency)));
        }
    }

    html! {
        dl.highlights {
            @for (title, measure, value) in highlights {
                div.card {
                    dt { (title) }
                    dd.value { (value) }
                    @if measure.value(total).is_some() {
                        dd.muted { (describe_total_change(content, measure)) }
                        @if measure == Availability && total.time.coverage() < 1.0 {
                            dd.muted { "Known for " (format_share(total.time.coverage())) " of the time" }
                        }
                    }
                }
            }
        }
    }
}

fn describe_total_change(content: &ReportContent, measure: ReportMeasure) -> String {
    let previous = content.definition.month.previous().name();
    let Some(change) = measure.change(&content.projects) else { return format!("No comparison with {previous}") };

    let text = format!("{} from {previous}", format_change(measure, change));
    let compared = content.projects.iter().filter(|project| measure.is_comparable(project)).count();
    if compared < content.projects.len() {
        return format!("{text}, in {compared} of {} projects", content.projects.len());
    }
    text
}

fn render_chart(content: &ReportContent) -> Html {
    let month = content.definition.month;
    let days = Vec::from_iter((month.first_day()..).zip(content.daily_requests.iter().copied()));
    let Some(&(busiest_day, Some(most @ 1..))) = days.iter().max_by_key(|(_, requests)| *requests) else {
        return html! {};
    };

    html! {
        figure {
            svg viewBox={ "0 0 " (days.len() * 10 - 2) " 100" } preserveAspectRatio="none" aria-hidden="true" {
                @for (index, (day, requests)) in days.iter().enumerate() {
                    @let height = (requests.unwrap_or(0) as f64 / most as f64 * 100.0).ceil() as u32;
                    rect x=(index * 10) y=(100 - height) width="8" height=(height) {
                        title { (format_date(*day)) ": " (requests.map_or("unknown".into(), |count| format_exact(count as f64))) }
                    }
                }
            }
            figcaption.muted {
                span.number { (format_date(month.first_day())) }
                span { "Requests by day. The most were " (format_count(most as f64)) " on " (format_date(busiest_day)) "." }
                span.number { (format_date(month.last_day())) }
            }
        }
    }
}

fn served_columns() -> [ReportColumn; 4] {
    [
        ReportColumn::Compared("Requests".into(), Requests),
        ReportColumn::Compared("Delivered".into(), DeliveredBytes),
        ReportColumn::Compared("Availability".into(), Availability),
        ReportColumn::Figure("Time known", |totals| format_share(totals.time.coverage())),
    ]
}

fn hosting_columns(content: &ReportContent, total: &MonthTotals) -> Vec<ReportColumn> {
    let mut columns = Vec::new();
    if total.resources.is_known() {
        columns.extend([
            ReportColumn::Figure("Core hours", |totals| format_hours(totals.resources.core_hours)),
            ReportColumn::Figure("Memory, GiB hours", |totals| format_hours(totals.resources.memory_gib_hours)),
            ReportColumn::Figure("Time measured", |totals| format_share(totals.resources.coverage)),
        ]);
    }
    if total.market_value.is_some() {
        columns.push(ReportColumn::Compared(format!("Market value, {}", content.prices.currency), MarketValue));
    }
    columns
}

/// Leaves out what no project has.
fn used_columns(content: &ReportContent, total: &MonthTotals) -> Vec<ReportColumn> {
    let mut columns = vec![ReportColumn::Compared("Logs".into(), LogBytes)];
    if total.samples > 0 {
        columns.push(ReportColumn::Figure("Samples", |totals| format_count(totals.samples as f64)));
        columns.push(ReportColumn::Figure("Series", |totals| format_count(totals.series as f64)));
    }
    if total.span_bytes > 0 {
        columns.push(ReportColumn::Figure("Traces", |totals| format_bytes(totals.span_bytes as f64)));
    }
    columns.push(ReportColumn::Figure("Stored", |totals| format_bytes(totals.stored_bytes as f64)));
    if total.cost.is_some() {
        columns.push(ReportColumn::Compared(format!("Cost, {}", content.prices.currency), Cost));
    }
    columns
}

fn render_table(title: &str, columns: &[ReportColumn], projects: &[&ProjectContent], total: &MonthTotals) -> Html {
    html! {
        h2 { (title) }
        p.scroll-hint.muted aria-hidden="true" { "Scroll for more columns →" }
        div.table role="region" aria-label=(title) tabindex="0" {
            table {
                thead { tr {
                    th scope="col" { "Project" }
                    @for column in columns {
                        @match column {
                            ReportColumn::Figure(name, _) => th.number scope="col" { (name) },
                            ReportColumn::Compared(name, _) => {
                                th.number scope="col" { (name) }
                                th.number.change scope="col" { "Change" }
                            }
                        }
                    }
                } }
                tbody {
                    @for project in projects {
                        tr {
                            th scope="row" { (project.name) @if !project.notes.is_empty() { "\u{a0}*" } }
                            (render_cells(columns, &project.current, &[project]))
                        }
                    }
                    @if projects.len() > 1 {
                        tr.total { th scope="row" { "All projects" } (render_cells(columns, total, projects)) }
                    }
                }
            }
        }
    }
}

/// `totals` is the sum of `projects`.
fn render_cells(columns: &[ReportColumn], totals: &MonthTotals, projects: &[&ProjectContent]) -> Html {
    html! {
        @for column in columns {
            @match column {
                ReportColumn::Figure(_, format) => td.number { (format(totals)) },
                ReportColumn::Compared(_, measure) => {
                    td.number { (format_measure(*measure, totals)) }
                    td.number.change { (format_row_change(*measure, projects)) }
                }
            }
        }
    }
}

/// A row has no room to say that a change covers only a part of its figure.
fn format_row_change(measure: ReportMeasure, projects: &[&ProjectContent]) -> String {
    for project in projects {
        let has_figure = measure.value(&project.current).is_some() || measure.value(&project.previous).is_some();
        if has_figure && !measure.is_comparable(project) {
            return NO_VALUE.into();
        }
    }
    measure.change(projects.iter().copied()).map_or(NO_VALUE.into(), |change| format_change(measure, change))
}

fn render_notes(projects: &[&ProjectContent]) -> Html {
    // Projects with the same notes share a paragraph.
    let mut groups: Vec<(&Vec<String>, Vec<&str>)> = Vec::new();
    for project in projects.iter().filter(|project| !project.notes.is_empty()) {
        match groups.iter_mut().find(|(notes, _)| **notes == project.notes) {
            Some((_, names)) => names.push(&project.name),
            None => groups.push((&project.notes, vec![&project.name])),
        }
    }

    html! {
        @if !groups.is_empty() {
            h2 { "* Gaps and caveats" }
            div.small-print {
                @for (notes, names) in groups {
                    @let is_for_all = names.len() > 1 && names.len() == projects.len();
                    p { b { @if is_for_all { "All projects" } @else { (names.join(", ")) } ": " } (notes.join(" ")) }
                }
            }
        }
    }
}

fn render_methods(content: &ReportContent, total: &MonthTotals) -> Html {
    let month = content.definition.month;
    let sources = Vec::from_iter(total.request_sources.iter().map(|source| source.describe()));
    let prices = Vec::from_iter(list_prices(&content.prices).iter().map(|(price, unit)| format!("{price} per {unit}")));
    html! {
        h2 { "How the figures were counted" }
        div.small-print.methods {
            p {
                b { "Requests. " }
                "All that a project served in the " (month.unit()) " (UTC), including failed ones and those of robots, but no health checks. "
                @if !sources.is_empty() { "They were counted from " (sources.join(" and ")) ". " }
                "Each service is counted from one source."
            }
            p { b { "Delivered. " } "The sizes of responses, where they were recorded. A GB is a billion bytes." }
            p { b { "Availability. " } (AVAILABILITY_EXPLANATION) }
            p {
                b { "Time known. " }
                "The share of the " (month.unit()) " that has data on availability. Several services weigh by their requests."
            }
            (render_hosting_methods(content, total))
            p {
                b { "Use. " }
                "The monitoring data that arrived in the " (month.unit()) ", before compression. "
                @if total.samples > 0 { "Samples are measurements, and series the things measured on the peak day. " }
                "Stored is the compressed size on the last recorded day."
            }
            @if total.cost.is_some() {
                p {
                    b { "Cost. " }
                    "Each day’s use at these prices in " (content.prices.currency) ": " (prices.join(", "))
                    ". It does not include hosting. Sums are taken before rounding."
                }
            }
            p {
                b { "Change. " }
                (month.name()) " (" (month.day_count()) " days) against "
                (month.previous().name()) " (" (month.previous().day_count()) " days), " (describe_baseline(content))
                ". Availability changes in percentage points (pt). A dash means that the " (month.unit()) "s cannot be compared."
            }
        }
    }
}

fn render_hosting_methods(content: &ReportContent, total: &MonthTotals) -> Html {
    let parts = list_priced_amounts(total, &content.hosting_prices);
    let prices = Vec::from_iter(parts.iter().map(|part| format!("{} per {}", part.price, part.unit)));
    html! {
        @if total.resources.is_known() {
            p {
                b { "Core hours and memory. " }
                "What a project’s containers or hosts really used, not what was reserved for them. "
                "Time that was not measured is left out."
            }
        }
        @if total.market_value.is_some() {
            p {
                b { "Market value. " }
                "What the measured hosting would cost at these prices in " (content.prices.currency) ": "
                (prices.join(", ")) ". It does not include monitoring."
            }
        }
    }
}

fn describe_baseline(content: &ReportContent) -> &'static str {
    match content.projects.iter().filter(|project| project.is_previous_closed).count() {
        0 => "counted in the same way",
        closed if closed == content.projects.len() => "as its closed report gives it",
        _ => "from its closed report where a project has one",
    }
}

fn format_measure(measure: ReportMeasure, totals: &MonthTotals) -> String {
    let Some(value) = measure.value(totals) else { return "unknown".into() };
    match measure {
        Requests => format_exact(value),
        DeliveredBytes | LogBytes => format_bytes(value),
        Availability => format_availability(value),
        Cost | MarketValue => format_money(value),
    }
}

fn format_hours(hours: Option<f64>) -> String {
    match hours {
        None => "unknown".into(),
        Some(hours @ 100.0..) => format_exact(hours),
        // It has two decimals.
        Some(hours) => format_money(hours),
    }
}

pub fn format_change(measure: ReportMeasure, change: f64) -> String {
    let (decimals, unit) = if measure == Availability { (2, "\u{a0}pt") } else { (1, "%") };
    let digits = format!("{:.decimals$}", change.abs());
    if digits.trim_matches(['0', '.']).is_empty() {
        return format!("{digits}{unit}");
    }
    format!("{}{digits}{unit}", if change < 0.0 { '−' } else { '+' })
}

pub fn format_money(amount: f64) -> String {
    let cents = (amount * 100.0).round();
    if amount > 0.0 && cents == 0.0 {
        return "<0.01".into();
    }
    format!("{}.{:02}", format_exact((cents / 100.0).floor()), cents % 100.0)
}
