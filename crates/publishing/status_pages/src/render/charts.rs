//! Traffic, capacity and panels. The SVG stretches to any width, so its labels are HTML.

use crate::definition::{PanelUnit, SHOWN_DAYS};
use crate::view::{CapacityDays, PageView, PanelContent, PanelView, RankedValue};
use maud::{Html, html};
use page_html::format::DAY_SECONDS;
use page_html::format::{format_bytes, format_count, format_date, format_exact, format_short, format_time};
use std::ops::Range;

/// Their halves are round too.
const AXIS_STEPS: [f64; 9] = [1.0, 1.2, 1.6, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0];
const TODAY: usize = SHOWN_DAYS as usize - 1;
const PERIODS: [(&str, Range<usize>); 4] = [
    ("Today so far", TODAY..TODAY + 1),
    ("Yesterday", TODAY - 1..TODAY),
    ("Previous 7 days", TODAY - 7..TODAY),
    ("Previous 30 days", TODAY - 30..TODAY),
];

pub fn render_traffic(view: &PageView) -> Html {
    let own = view.traffic.iter().map(|traffic| (String::new(), traffic));
    let included =
        view.included_pages.iter().filter_map(|page| Some((format!(": {}", page.name), page.traffic.as_ref()?)));
    let mut charts = Vec::new();
    for (origin, traffic) in own.chain(included) {
        charts.push((format!("Requests per day{origin}"), &traffic.requests, PanelUnit::Count));
        charts.push((format!("Data delivered per day{origin}"), &traffic.delivered_bytes, PanelUnit::Bytes));
    }
    charts.retain(|(_, days, _)| days.iter().flatten().any(|value| *value > 0.0));
    html! {
        @if !charts.is_empty() {
            h2 { "Traffic" }
            div.panels {
                @for (title, days, unit) in charts {
                    section.card.wide { h3 { (title) } (render_daily(view.days(), &title, days, unit)) }
                }
            }
        }
    }
}

pub fn render_capacity(view: &PageView) -> Html {
    let Some(capacity) = &view.capacity else { return html! {} };
    let charts =
        [("Processor cores", &capacity.cores, PanelUnit::Count), ("Memory", &capacity.memory_bytes, PanelUnit::Bytes)];
    html! {
        h2 { "Capacity" }
        div.panels {
            @for (title, days, unit) in charts {
                section.card.wide { h3 { (title) } (render_capacity_days(view, title, days, unit)) }
            }
        }
    }
}

fn render_capacity_days(view: &PageView, title: &str, days: &CapacityDays, unit: PanelUnit) -> Html {
    let Some(peak) = days.available.iter().flatten().copied().reduce(f64::max) else {
        return html! { p.small { "Nothing was measured in this period." } };
    };
    let top = round_up(peak);
    let bars = html! {
        @for (index, day) in view.days().enumerate() {
            @if let Some((used, available)) = days.used[index].zip(days.available[index]) {
                g {
                    title { (format_date(day)) ": " (describe_capacity(days, index..index + 1, unit)) }
                    @for (value, is_available) in [(available, true), (used, false)] {
                        @let height = percent_of(value, top);
                        rect.available[is_available] x=(index * 10 + 1) y=(100.0 - height) width="8" height=(height) {}
                    }
                }
            }
        }
    };
    html! {
        p.small { "Used of available, on average over the measured time." }
        dl.totals.shares {
            @for (name, period) in PERIODS {
                div { dt.small { (name) } dd { (describe_capacity(days, period, unit)) } }
            }
        }
        (render_chart(view.days().start, &format!("{title} over {SHOWN_DAYS} days, used of available"), top, unit, bars))
    }
}

fn describe_capacity(days: &CapacityDays, period: Range<usize>, unit: PanelUnit) -> String {
    let count = days.available[period.clone()].iter().flatten().count();
    let [used, available] = [&days.used, &days.available].map(|all| all[period.clone()].iter().flatten().sum::<f64>());
    if available <= 0.0 {
        return "No data".into();
    }
    let format_mean = |sum: f64| format_as(unit, sum / count as f64, format_short);
    let part = format_mean(used);
    let whole = format_mean(available);
    // With its unit twice, the text would need two lines.
    let part = whole.find(' ').and_then(|at| part.strip_suffix(&whole[at..])).unwrap_or(&part);
    format!("{part} of {whole} ({:.0}%)", used / available * 100.0)
}

pub fn render_panels(view: &PageView) -> Html {
    html! {
        @if !view.panels.is_empty() {
            h2 { "Statistics" }
            div.panels { @for panel in &view.panels { (render_panel(view, panel)) } }
        }
    }
}

fn render_panel(view: &PageView, panel: &PanelView) -> Html {
    let content = match &panel.content {
        _ if panel.updated.is_none() => html! { p.small { "Not available at the moment." } },
        PanelContent::Daily { days } => render_daily(view.days(), &panel.title, days, panel.unit),
        PanelContent::Top { period_days, period_end, rows } => html! {
            p.small { (describe_ranked_period(*period_days, *period_end)) }
            (render_ranking(rows, panel.unit))
        },
    };
    html! {
        section.card.wide[matches!(panel.content, PanelContent::Daily { .. })] {
            h3 { (panel.title) }
            (content)
            @if panel.is_incomplete { p.small { "Part of this period could not be counted in full." } }
        }
    }
}

fn describe_ranked_period(days: i64, end: i64) -> String {
    let last_day = end / DAY_SECONDS - 1;
    match (days, end % DAY_SECONDS) {
        (1, 0) => format_date(last_day),
        (_, 0) => format!("{} to {}", format_date(last_day + 1 - days), format_date(last_day)),
        _ => format!("Since {}", format_time(end.saturating_sub(days * DAY_SECONDS))),
    }
}

pub fn render_ranking(rows: &[RankedValue], unit: PanelUnit) -> Html {
    let Some(first) = rows.first() else { return html! { p.small { "Nothing was counted in this period." } } };
    html! {
        ol.ranking {
            @for RankedValue { name, value } in rows {
                li {
                    div.spread { span { (name) } " " span.number { (format_as(unit, *value, format_exact)) } }
                    svg aria-hidden="true" { rect width={ (percent_of(*value, first.value)) "%" } height="4" rx="2" {} }
                }
            }
        }
    }
}

pub fn render_daily(shown: Range<i64>, title: &str, days: &[Option<f64>], unit: PanelUnit) -> Html {
    let Some(peak) = days.iter().flatten().copied().reduce(f64::max) else {
        return html! { p.small { "Nothing was counted in this period." } };
    };
    let top = round_up(peak);
    let summary = format!("{title} over {SHOWN_DAYS} days, at most {}", format_as(unit, peak, format_count));
    let bars = html! {
        @for (index, day) in shown.clone().enumerate() {
            @if let Some(value) = days[index] {
                @let height = percent_of(value, top);
                rect.open[index == TODAY] x=(index * 10 + 1) y=(100.0 - height) width="8" height=(height) {
                    title { (format_date(day)) ": " (format_as(unit, value, format_exact)) }
                }
            }
        }
    };

    html! {
        dl.totals {
            @for (name, period) in PERIODS {
                div { dt.small { (name) } dd { (describe_sum(&days[period], unit)) } }
            }
        }
        (render_chart(shown.start, &summary, top, unit, bars))
    }
}

/// `top` is the end of the axis.
fn render_chart(first_day: i64, summary: &str, top: f64, unit: PanelUnit, bars: Html) -> Html {
    html! {
        div.chart.small {
            div.scale aria-hidden="true" { @for value in [top, top / 2.0, 0.0] { span { (format_as(unit, value, format_short)) } } }
            svg viewBox={ "0 0 " (SHOWN_DAYS * 10) " 100" } preserveAspectRatio="none" role="img" aria-label=(summary) {
                @for y in [0, 50, 100] { line x2="100%" y1=(y) y2=(y) {} }
                (bars)
            }
            div.spread {
                span { (format_date(first_day)) }
                span { "Today" }
            }
        }
    }
}

fn describe_sum(days: &[Option<f64>], unit: PanelUnit) -> String {
    if days.iter().all(Option::is_none) {
        return "No data".into();
    }
    format_as(unit, days.iter().flatten().sum(), format_count)
}

fn format_as(unit: PanelUnit, value: f64, format_number: fn(f64) -> String) -> String {
    if unit == PanelUnit::Bytes { format_bytes(value) } else { format_number(value) }
}

/// Rounds up to a quarter, which is short as text and keeps small values visible.
fn percent_of(value: f64, whole: f64) -> f64 {
    if whole > 0.0 { (value / whole * 400.0).ceil().clamp(0.0, 400.0) / 4.0 } else { 0.0 }
}

fn round_up(peak: f64) -> f64 {
    let peak = peak.max(2.0);
    let power = 10f64.powf(peak.log10().floor());
    AXIS_STEPS.into_iter().find(|step| step * power >= peak).unwrap_or(10.0) * power
}
