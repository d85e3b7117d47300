//! Badges for a README.

use super::availability::{FAIR_AVAILABILITY, GOOD_AVAILABILITY, state_label};
use crate::definition::RECENT_DAYS;
use crate::public_values::{PeriodView, PublicState, ShownState};
use crate::view::PageView;
use maud::html;
use page_html::format::{DAY_SECONDS, format_availability, format_short};

const GREEN: &str = "#187a3c";
const AMBER: &str = "#9a6700";
const RED: &str = "#c4262e";
const BLUE: &str = "#2a62ad";
const GREY: &str = "#6b7480";
const PADDING: usize = 6;

pub fn render_state_badge(label: &str, state: ShownState) -> String {
    let colour = match state {
        ShownState::Maintenance => BLUE,
        ShownState::Measured(PublicState::Outage) => RED,
        ShownState::Measured(PublicState::Degraded) => AMBER,
        ShownState::Measured(PublicState::Unknown | PublicState::Idle) => GREY,
        ShownState::Measured(PublicState::Operational) => GREEN,
    };
    render_badge(label, &state_label(state).to_lowercase(), colour)
}

/// States how much time is known. Less than a day earns no colour.
pub fn render_availability_badge(total: &PeriodView, view: &PageView) -> String {
    let Some(availability) = total.availability else { return render_badge("availability", "unknown", GREY) };
    let elapsed_days = view.generated as f64 / DAY_SECONDS as f64 - view.days().start as f64;
    let known_days = total.coverage * elapsed_days;

    let colour = match availability {
        _ if view.is_stale || known_days < 1.0 => GREY,
        GOOD_AVAILABILITY.. => GREEN,
        ..FAIR_AVAILABILITY => RED,
        _ => AMBER,
    };
    let span = match known_days {
        ..1.0 => "under a day".into(),
        1.0..1.5 => "1 day".into(),
        _ => format!("{known_days:.0} days"),
    };
    render_badge("availability", &format!("{} ({span})", format_availability(availability)), colour)
}

/// `None` for a name that is not known.
pub fn render_total_badge(label: &str, total: Option<f64>) -> String {
    match total {
        Some(total) => render_badge(label, &format!("{} in {RECENT_DAYS} days", format_short(total)), BLUE),
        None => render_badge(label, "not found", GREY),
    }
}

fn render_badge(label: &str, message: &str, colour: &str) -> String {
    let left = estimate_width(label) + 2 * PADDING;
    let right = estimate_width(message) + 2 * PADDING;
    let badge = html! {
        svg xmlns="http://www.w3.org/2000/svg" width=(left + right) height="20" role="img" {
            title { (label) ": " (message) }
            rect width=(left + PADDING) height="20" rx="3" fill="#444b54" {}
            rect x=(left) width=(right) height="20" rx="3" fill=(colour) {}
            rect x=(left) width=(PADDING) height="20" fill=(colour) {}
            g fill="#fff" font-family="Verdana,DejaVu Sans,sans-serif" font-size="11" {
                text x=(PADDING) y="14" textLength=(left - 2 * PADDING) { (label) }
                text x=(left + PADDING) y="14" textLength=(right - 2 * PADDING) { (message) }
            }
        }
    };
    badge.into_string()
}

/// In pixels. `textLength` makes up for the difference to the visitor's font.
fn estimate_width(text: &str) -> usize {
    let mut width = 0;
    for character in text.chars() {
        width += match character {
            'i' | 'j' | 'l' => 3,
            'f' | 'r' | 't' | 'I' | ' ' | '.' | ',' | '-' => 4,
            'm' | 'w' | 'M' | 'W' | '%' | '\u{2e80}'.. => 11,
            _ => 7,
        };
    }
    width
}
