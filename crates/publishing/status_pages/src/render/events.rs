//! Notices and maintenances: the current ones above the services, and the history below.

use super::render_text;
use crate::definition::PageNoticeKind;
use crate::view::PageView;
use crate::view::events::{EventPhase, EventView, UpdateView};
use maud::{Html, html};
use page_html::format::{DAY_SECONDS, format_time};

/// Older events are folded away.
const MAX_UNFOLDED_EVENTS: usize = 5;

/// The notice comes first, and then the maintenances in the order of their starts.
pub fn render_current_events(view: &PageView) -> Html {
    let mut events = Vec::from_iter(view.events.iter().filter(|event| !event.is_past()));
    events.sort_by_key(|event| (event.is_planned, event.start));
    html! {
        @for event in events {
            section.card.notice.incident[event.kind == PageNoticeKind::Incident] id=(event_anchor(event)) {
                div.spread { h2 { (event_title(event)) } span.small { (describe_time(event)) } }
                (render_details(view, event))
            }
        }
    }
}

pub fn render_history(view: &PageView) -> Html {
    let events = Vec::from_iter(view.events.iter().filter(|event| event.is_past()));
    let (latest, older) = events.split_at(events.len().min(MAX_UNFOLDED_EVENTS));
    html! {
        @if !latest.is_empty() {
            h2 { "Past notices and maintenance" }
            div.card.history {
                @for event in latest { (render_past_event(view, event)) }
                @if !older.is_empty() {
                    details {
                        summary { (older.len()) " more" }
                        @for event in older { (render_past_event(view, event)) }
                    }
                }
            }
        }
    }
}

fn render_past_event(view: &PageView, event: &EventView) -> Html {
    html! {
        section id=(event_anchor(event)) {
            div.spread { h3 { (event_title(event)) } span.small { (describe_time(event)) } }
            (render_details(view, event))
        }
    }
}

fn render_details(view: &PageView, event: &EventView) -> Html {
    html! {
        @let posts = list_posts(event);
        @if posts.is_empty() {
            p.prose { (render_text(&event.text)) }
        } @else {
            ol.posts {
                @for (title, time, text) in posts {
                    li {
                        strong { (title) } " " span.small { (format_time(time)) }
                        @if !text.is_empty() { p.prose { (render_text(text)) } }
                    }
                }
            }
        }
        @if let Some(affected) = describe_affected(view, event) { p.small { (affected) } }
    }
}

/// Returns the title, the Unix second and the text of each post, the latest first. Empty if the first text says all.
pub fn list_posts(event: &EventView) -> Vec<(&'static str, i64, &str)> {
    if event.updates.iter().all(|update| update.text.trim().is_empty()) {
        return Vec::new();
    }
    let updates = event.updates.iter().map(|update| (update_title(event, update), update.time, update.text.trim()));
    updates.chain([("First reported", event.start, event.text.trim())]).collect()
}

/// No id of an application has an underscore.
pub fn event_anchor(event: &EventView) -> String {
    format!("event_{}", event.id)
}

pub fn event_title(event: &EventView) -> &'static str {
    if event.is_planned {
        return match event.phase {
            EventPhase::Upcoming => "Planned maintenance",
            EventPhase::Active => "Maintenance in progress",
            EventPhase::Ended => "Completed maintenance",
            EventPhase::Cancelled => "Cancelled maintenance",
        };
    }
    if event.is_resolved { "Resolved incident" } else { notice_title(event.kind) }
}

pub fn update_title(event: &EventView, update: &UpdateView) -> &'static str {
    match (update.is_end, event.kind) {
        (false, _) => "Update",
        (true, PageNoticeKind::Incident) => "Resolved",
        (true, _) => "Ended",
    }
}

pub fn notice_title(kind: PageNoticeKind) -> &'static str {
    match kind {
        PageNoticeKind::Information => "Notice",
        PageNoticeKind::Maintenance => "Maintenance",
        PageNoticeKind::Incident => "Incident",
    }
}

/// `5 Mar 2026, 14:00 to 15:30 UTC`
pub fn describe_time(event: &EventView) -> String {
    let start = format_time(event.start);
    let Some(end) = event.end else { return format!("Posted {start}") };
    let start = start.trim_end_matches(" UTC");
    if end.div_euclid(DAY_SECONDS) != event.start.div_euclid(DAY_SECONDS) {
        return format!("{start} to {}", format_time(end));
    }
    let minutes = end.rem_euclid(DAY_SECONDS) / 60;
    format!("{start} to {:02}:{:02} UTC", minutes / 60, minutes % 60)
}

pub fn describe_affected(view: &PageView, event: &EventView) -> Option<String> {
    let ids = event.applications.as_ref()?;
    let affected = view.applications.iter().filter(|one| ids.contains(&one.id));
    let names = Vec::from_iter(affected.map(|one| one.full_name()));
    if names.is_empty() { None } else { Some(format!("Affected: {}", names.join(", "))) }
}
