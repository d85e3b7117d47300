//! The state and the days of each application. Shapes and words repeat whatever a colour says.

use crate::definition::SHOWN_DAYS;
use crate::public_values::{PeriodView, PublicState, ShownState};
use crate::view::{ApplicationView, PageView};
use maud::{Html, html};
use page_html::format::{format_availability, format_count, format_date};

pub const GOOD_AVAILABILITY: f64 = 0.999;
pub const FAIR_AVAILABILITY: f64 = 0.99;
/// A day of which less is known is not green.
const MIN_COVERAGE: f64 = 0.9;
const MAX_DISRUPTIONS: usize = 8;
const FULL_HEIGHT: u32 = 32;

struct DayStyle {
    class: &'static str,
    height: u32,
    meaning: &'static str,
}

const GOOD_DAY: DayStyle = DayStyle { class: "good", height: FULL_HEIGHT, meaning: "99.9% or more" };
const FAIR_DAY: DayStyle = DayStyle { class: "fair", height: 24, meaning: "99% or more" };
const BAD_DAY: DayStyle = DayStyle { class: "bad", height: 16, meaning: "Below 99%" };
const PARTIAL_DAY: DayStyle = DayStyle { class: "partial", height: FULL_HEIGHT, meaning: "Partly measured" };
const UNKNOWN_DAY: DayStyle = DayStyle { class: "none", height: 6, meaning: "No data" };

pub fn state_class(shown: ShownState) -> &'static str {
    let ShownState::Measured(state) = shown else { return "maintenance" };
    match state {
        PublicState::Outage => "outage",
        PublicState::Degraded => "degraded",
        PublicState::Unknown => "unknown",
        PublicState::Idle => "idle",
        PublicState::Operational => "operational",
    }
}

pub fn state_label(shown: ShownState) -> &'static str {
    let ShownState::Measured(state) = shown else { return "Maintenance" };
    match state {
        PublicState::Outage => "Disrupted",
        PublicState::Degraded => "Degraded",
        PublicState::Unknown => "Unknown",
        PublicState::Idle => "No known problems",
        PublicState::Operational => "Operational",
    }
}

pub fn render_icon(state: ShownState) -> Html {
    let path = match state {
        ShownState::Maintenance => "M10 5.5V10l3 2",
        ShownState::Measured(PublicState::Outage) => "M7 7l6 6M13 7l-6 6",
        ShownState::Measured(PublicState::Degraded) => "M10 5.5v5M10 14v.1",
        ShownState::Measured(PublicState::Unknown) => "M7.5 7.5a2.5 2.3 0 1 1 3.5 2.3q-1 .4-1 1.4M10 14.5v.1",
        ShownState::Measured(PublicState::Idle) => "M6.5 10h7",
        ShownState::Measured(PublicState::Operational) => "M6 10.5l2.7 2.7L14 7.5",
    };
    html! { svg.icon viewBox="0 0 20 20" aria-hidden="true" { circle cx="10" cy="10" r="10" {} path d=(path) {} } }
}

pub fn render_services(view: &PageView) -> Html {
    let mut groups = Vec::new();
    for application in &view.applications {
        if !groups.contains(&&application.group) {
            groups.push(&application.group);
        }
    }
    html! {
        @for group in &groups {
            h2 { @if group.is_empty() { "Services" } @else { (group) } }
            div.card.services {
                @for application in view.applications.iter().filter(|one| one.group == **group) {
                    (render_service(view, application))
                }
            }
        }
        @if !groups.is_empty() {
            p.legend.small {
                @for style in [GOOD_DAY, FAIR_DAY, BAD_DAY, PARTIAL_DAY, UNKNOWN_DAY] {
                    span { svg viewBox="0 0 10 32" preserveAspectRatio="none" aria-hidden="true" { (render_bar(0, &style, "")) } (style.meaning) }
                }
            }
        }
    }
}

fn render_service(view: &PageView, application: &ApplicationView) -> Html {
    let ApplicationView { id, name, shown_state: state, total, days, .. } = application;
    let disrupted_days = days.iter().filter(|day| is_disrupted(day)).count();
    let unknown_days = days.iter().filter(|day| day.availability.is_none()).count();
    let summary =
        format!("Of the last {SHOWN_DAYS} days, {disrupted_days} had disruptions and {unknown_days} have no data");
    html! {
        article id=(id) {
            div.spread {
                h3 { (name) }
                span.state.(state_class(*state)) { (state_label(*state)) (render_icon(*state)) }
            }
            svg.days viewBox={ "0 0 " (SHOWN_DAYS * 10 - 1) " " (FULL_HEIGHT) } preserveAspectRatio="none" role="img" aria-label=(summary) {
                @for (index, (day, figures)) in view.days().zip(days).enumerate() {
                    (render_bar(index, &choose_style(figures), &format!("{}: {}", format_date(day), describe_period(figures))))
                }
            }
            div.axis.small {
                span { (SHOWN_DAYS) " days ago" }
                span.total { (describe_period(total)) }
                span { "Today" }
            }
        }
    }
}

fn render_bar(index: usize, style: &DayStyle, tooltip: &str) -> Html {
    html! {
        rect.(style.class) x=(index * 10 + 1) y=(FULL_HEIGHT - style.height) width="7" height=(style.height) rx="2" {
            title { (tooltip) }
        }
    }
}

fn choose_style(day: &PeriodView) -> DayStyle {
    match day.availability {
        None => UNKNOWN_DAY,
        Some(..FAIR_AVAILABILITY) => BAD_DAY,
        Some(_) if is_disrupted(day) => FAIR_DAY,
        Some(_) if day.coverage < MIN_COVERAGE => PARTIAL_DAY,
        Some(_) => GOOD_DAY,
    }
}

fn is_disrupted(day: &PeriodView) -> bool {
    day.availability.is_some_and(|share| share < GOOD_AVAILABILITY)
}

fn describe_period(period: &PeriodView) -> String {
    let mut text = match period.availability {
        Some(share) => format!("{} available", format_availability(share)),
        None => "Availability unknown".into(),
    };
    if period.availability.is_some() && period.coverage < 0.99 {
        let percent = if period.coverage < 0.01 { "under 1".into() } else { format!("{:.0}", period.coverage * 100.0) };
        text += &format!(" (measured {percent}% of the time)");
    }
    if let Some(note) = describe_maintenance(period) {
        text += &format!(" · {note}");
    }
    match period.requests {
        None | Some(0) => text,
        Some(1) => format!("{text} · 1 request"),
        Some(requests) => format!("{text} · {} requests", format_count(requests as f64)),
    }
}

/// `None` if the availability reads the same without maintenance.
pub fn describe_maintenance(period: &PeriodView) -> Option<String> {
    let shown = format_availability(period.availability?);
    match period.availability_without_maintenance.map(format_availability) {
        Some(text) if text == shown => None,
        Some(text) => Some(format!("{text} without announced maintenance")),
        None => Some("measured only during announced maintenance".into()),
    }
}

/// The tooltips of the bars need a mouse. This table has their essence for everybody.
pub fn render_disruptions(view: &PageView) -> Html {
    let mut rows = Vec::new();
    for (index, day) in view.days().enumerate() {
        for application in view.applications.iter().rev().filter(|one| is_disrupted(&one.days[index])) {
            let period = &application.days[index];
            rows.push((day, application, period.availability.unwrap_or(0.0), period));
        }
    }
    rows.sort_by(|a, b| a.2.total_cmp(&b.2));
    rows.truncate(MAX_DISRUPTIONS);
    rows.sort_by_key(|(day, ..)| *day);

    html! {
        @if !rows.is_empty() {
            h2 { "Largest disruptions" }
            div.card { table {
                thead { tr { th { "Day" } th { "Service" } th.number { "Available" } } }
                tbody {
                    @for (day, application, share, period) in rows.into_iter().rev() {
                        tr {
                            td.day { (format_date(day)) }
                            td {
                                (application.name) " " span.small { (application.group) }
                                @if let Some(note) = describe_maintenance(period) { div.small { (note) } }
                            }
                            td.number { (format_availability(share)) }
                        }
                    }
                }
            } }
        }
    }
}
