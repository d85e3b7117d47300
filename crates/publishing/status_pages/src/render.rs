//! The HTML of a page. It has no `style` attributes, because the policy of the editor's preview forbids them.

mod availability;
pub mod badge;
mod charts;
#[cfg(test)]
mod tests;

use crate::definition::{PageNotice, PageNoticeKind};
use crate::readings::PublicState;
use crate::view::PageView;
use availability::{render_disruptions, render_icon, render_services, state_class};
use counts::figures::FORMER_METHOD_EXPLANATION;
use maud::{Markup, html};
use page_html::format::DAY_SECONDS;
use page_html::format::format_time;
use page_html::render_document;

const STYLES: &str = include_str!("render/page.css");

/// Links are relative to `/status/ID`, so that they work under the path prefix of a proxy.
pub fn render_page(id: &str, view: &PageView) -> String {
    let head = html! {
        meta property="og:title" content=(view.title);
        meta name="description" content=(view.description);
    };
    let body = html! {
        main {
            header {
                h1 { (view.title) }
                @if !view.description.is_empty() { p.lead.prose { (render_text(&view.description)) } }
            }
            (render_summary(view))
            (render_services(view))
            (charts::render_traffic(view))
            (charts::render_panels(view))
            (render_disruptions(view))
            (render_footer(id, view))
        }
    };
    render_document(&view.title, STYLES, head, body)
}

/// The state and the availability, for a frame on another site.
pub fn render_embedded(id: &str, view: &PageView) -> String {
    let body = html! {
        main.embedded {
            (render_summary(view))
            (render_services(view))
            p.small { a href={ "../" (id) } target="_blank" { (view.title) } }
        }
    };
    render_document(&view.title, STYLES, html! {}, body)
}

pub fn render_message(title: &str, text: &str) -> String {
    render_document(title, "", html! {}, html! { main { h1 { (title) } p { (text) } } })
}

fn render_summary(view: &PageView) -> Markup {
    html! {
        @if !view.applications.is_empty() {
            div.banner.(state_class(view.state)) {
                strong { (render_icon(view.state)) (choose_headline(view)) }
                span { (format_time(view.generated)) }
            }
        }
        @if view.is_stale {
            p.card.notice.stale {
                strong { "Parts of this page are out of date. " }
                @if let Some(time) = view.stale_since {
                    "Their data was last read " (format_age(view.generated.saturating_sub(time))) " ago, on "
                    (format_time(time)) "."
                } @else {
                    "Their data could not be read yet."
                }
            }
        }
        @if let Some(notice) = &view.notice { (render_notice(notice)) }
    }
}

fn choose_headline(view: &PageView) -> String {
    let affected = Vec::from_iter(view.applications.iter().filter(|one| one.state == view.state));
    let subject = match affected[..] {
        [] if view.state == PublicState::Degraded => return "An incident is in progress".into(),
        [only] if only.group.is_empty() => format!("{} is", only.name),
        [only] => format!("{} ({}) is", only.name, only.group),
        _ => format!("{} services are", affected.len()),
    };
    match view.state {
        PublicState::Outage => format!("{subject} disrupted"),
        PublicState::Degraded => format!("{subject} slower than usual"),
        PublicState::Unknown if affected.len() == view.applications.len() => "The current status is unknown".into(),
        PublicState::Unknown => "The status of some services is unknown".into(),
        PublicState::Idle => "No known problems".into(),
        PublicState::Operational => "All systems operational".into(),
    }
}

fn render_notice(notice: &PageNotice) -> Markup {
    let (class, heading) = match notice.kind {
        PageNoticeKind::Information => ("information", "Notice"),
        PageNoticeKind::Maintenance => ("information", "Maintenance"),
        PageNoticeKind::Incident => ("incident", "Incident"),
    };
    html! {
        section.card.notice.(class) {
            div.spread { h2 { (heading) } span.small { "Posted " (format_time(notice.written_ms / 1000)) } }
            p.prose { (render_text(&notice.text)) }
        }
    }
}

/// Turns the HTTPS addresses in the operator's text into links.
fn render_text(text: &str) -> Markup {
    html! {
        @for word in text.split_inclusive(char::is_whitespace) {
            @if word.starts_with("https://") {
                @let address = word.trim_end().trim_end_matches(['.', ',', ';', ':', '!', '?', ')']);
                a href=(address) rel="nofollow" target="_top" { (address) }
                (word[address.len()..])
            } @else {
                (word)
            }
        }
    }
}

fn render_footer(id: &str, view: &PageView) -> Markup {
    html! {
        footer.small {
            @if !view.applications.is_empty() {
                h2 { "How this is measured" }
                p { (view.availability_method) }
            }
            p {
                "Days are in UTC, and the last minutes may not be counted yet."
                @if let Some(time) = view.counted_until { " Figures as of " (format_time(time)) "." }
                @if view.is_incomplete { " Some hours could not be counted in full." }
                @if let Some(day) = &view.last_former_day { " Up to " (day) ", " (FORMER_METHOD_EXPLANATION) "." }
            }
            p.spread {
                span {
                    a href={ (id) "/status.json" } { "JSON" } " · "
                    a href={ (id) "/badge.svg" } { "Badge" } " · "
                    a href={ (id) "/embed.html" } { "Embed" }
                }
                span { "Measured with Ouro" }
            }
        }
    }
}

fn format_age(seconds: i64) -> String {
    match seconds {
        ..120 => "about a minute".into(),
        120..7200 => format!("{} minutes", seconds / 60),
        _ if seconds < 2 * DAY_SECONDS => format!("{} hours", seconds / 3600),
        _ => format!("{} days", seconds / DAY_SECONDS),
    }
}
