//! Traffic and panels. The SVG stretches to any width, so its labels are HTML.

use crate::definition::{PanelUnit, SHOWN_DAYS};
use crate::view::{PageView, PanelContent, PanelView, RankedValue};
use maud::{Markup, html};
use page_html::format::DAY_SECONDS;
use page_html::format::{format_bytes, format_count, format_date, format_exact, format_short, format_time};

/// Their halves are round too.
const AXIS_STEPS: [f64; 9] = [1.0, 1.2, 1.6, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0];

pub fn render_traffic(view: &PageView) -> Markup {
    let Some(traffic) = &view.traffic else { return html! {} };
    let mut charts = vec![
        ("Requests per day", &traffic.requests, PanelUnit::Count),
        ("Data delivered per day", &traffic.delivered_bytes, PanelUnit::Bytes),
    ];
    charts.retain(|(_, days, _)| days.iter().flatten().any(|value| *value > 0.0));
    html! {
        @if !charts.is_empty() {
            h2 { "Traffic" }
            div.panels {
                @for (title, days, unit) in charts {
                    section.card.wide { h3 { (title) } (render_daily(view, title, days, unit)) }
                }
            }
        }
    }
}

pub fn render_panels(view: &PageView) -> Markup {
    html! {
        @if !view.panels.is_empty() {
            h2 { "Statistics" }
            div.panels { @for panel in &view.panels { (render_panel(view, panel)) } }
        }
    }
}

fn render_panel(view: &PageView, panel: &PanelView) -> Markup {
    let content = match &panel.content {
        _ if panel.updated.is_none() => html! { p.small { "Not available at the moment." } },
        PanelContent::Daily { days } => render_daily(view, &panel.title, days, panel.unit),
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

fn render_ranking(rows: &[RankedValue], unit: PanelUnit) -> Markup {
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

fn render_daily(view: &PageView, title: &str, days: &[Option<f64>], unit: PanelUnit) -> Markup {
    let Some(peak) = days.iter().flatten().copied().reduce(f64::max) else {
        return html! { p.small { "Nothing was counted in this period." } };
    };
    let top = round_up(peak);
    let today = days.len() - 1;
    let periods = [
        ("Today so far", &days[today..]),
        ("Yesterday", &days[today - 1..today]),
        ("Previous 7 days", &days[today - 7..today]),
        ("Previous 30 days", &days[today - 30..today]),
    ];
    let summary = format!("{title} over {SHOWN_DAYS} days, at most {}", format_as(unit, peak, format_count));

    html! {
        dl.totals {
            @for (name, period) in periods {
                div { dt.small { (name) } dd { (describe_sum(period, unit)) } }
            }
        }
        div.chart.small {
            div.scale aria-hidden="true" { @for value in [top, top / 2.0, 0.0] { span { (format_as(unit, value, format_short)) } } }
            svg viewBox={ "0 0 " (SHOWN_DAYS * 10) " 100" } preserveAspectRatio="none" role="img" aria-label=(summary) {
                @for y in [0, 50, 100] { line x2="100%" y1=(y) y2=(y) {} }
                @for (index, day) in view.days().enumerate() {
                    @if let Some(value) = days[index] {
                        @let height = percent_of(value, top);
                        rect.open[index == today] x=(index * 10 + 1) y=(100.0 - height) width="8" height=(height) {
                            title { (format_date(day)) ": " (format_as(unit, value, format_exact)) }
                        }
                    }
                }
            }
            div.spread {
                span { (format_date(view.days().start)) }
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
