//! The HTML of a page. It has no `style` attributes, because the policy of the editor's preview forbids them.

mod availability;
pub mod badge;
mod charts;
mod events;
pub mod feed;
pub mod lookup;
pub mod mails;
pub mod subscription;
#[cfg(test)]
mod tests;

use crate::public_values::{PublicState, ShownState};
use crate::view::PageView;
use availability::{describe_maintenance, render_disruptions, render_icon, render_services, state_class};
use counts::figures::FORMER_METHOD_EXPLANATION;
use feed::{FEED_FILE, FEED_TYPE};
use maud::{Html, html};
use page_html::format::DAY_SECONDS;
use page_html::format::format_time;
use page_html::render_document;

const STYLES: &str = include_str!("render/page.css");
const MAINTENANCE_EXPLANATION: &str = "The figure without announced maintenance leaves out the minutes that this page \
    had announced as maintenance before they began.";

/// Links are relative to `/status/ID`, so that they work under the path prefix of a proxy.
pub fn render_page(id: &str, view: &PageView) -> String {
    let head = html! {
        meta property="og:title" content=(view.title);
        meta name="description" content=(view.description);
        link rel="alternate" type=(FEED_TYPE) title=(view.title) href={ (id) "/" (FEED_FILE) };
    };
    let body = html! {
        main {
            header {
                h1 { (view.title) }
                @if !view.description.is_empty() { p.lead.prose { (render_text(&view.description)) } }
            }
            (render_summary(view))
            (render_services(view))
            @if view.has_mail_form { (subscription::render_mail_form(id)) }
            (charts::render_traffic(view))
            (charts::render_capacity(view))
            @if let Some(offer) = &view.lookup {
                h2 { (offer.title) }
                (lookup::render_lookup_form(&format!("{id}/lookup"), &offer.label, ""))
            }
            (charts::render_panels(view))
            (render_disruptions(view))
            (events::render_history(view))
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

fn render_summary(view: &PageView) -> Html {
    html! {
        @if !view.applications.is_empty() {
            div.banner.(state_class(view.shown_state)) {
                strong { (render_icon(view.shown_state)) (choose_headline(view)) }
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
        @for page in &view.included_pages {
            @if page.is_unknown {
                p.card.notice.stale {
                    strong { (page.name) ": " }
                    "The status is unknown"
                    @if let Some(time) = page.unknown_since { " since " (format_time(time)) }
                    "."
                }
            }
            @if let Some(text) = &page.incident {
                p.card.notice.incident { strong { (page.name) ": " } (render_text(text)) }
            }
        }
        (events::render_current_events(view))
    }
}

fn choose_headline(view: &PageView) -> String {
    let affected = Vec::from_iter(view.applications.iter().filter(|one| one.shown_state == view.shown_state));
    let subject = match affected[..] {
        [only] => format!("{} is", only.full_name()),
        _ => format!("{} services are", affected.len()),
    };
    let ShownState::Measured(state) = view.shown_state else { return format!("{subject} under maintenance") };
    match state {
        PublicState::Degraded if affected.is_empty() => "An incident is in progress".into(),
        PublicState::Outage => format!("{subject} disrupted"),
        PublicState::Degraded => format!("{subject} degraded"),
        PublicState::Unknown if affected.len() == view.applications.len() => "The current status is unknown".into(),
        PublicState::Unknown => "The status of some services is unknown".into(),
        PublicState::Idle => "No known problems".into(),
        PublicState::Operational => "All systems operational".into(),
    }
}

/// Turns the HTTPS addresses in the operator's text into links.
fn render_text(text: &str) -> Html {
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

fn render_footer(id: &str, view: &PageView) -> Html {
    let mut periods = view.applications.iter().flat_map(|one| one.days.iter().chain([&one.total]));
    let shows_maintenance = periods.any(|period| describe_maintenance(period).is_some());
    html! {
        footer.small {
            @if !view.applications.is_empty() {
                h2 { "How this is measured" }
                p { (view.availability_method) }
                @if shows_maintenance { p { (MAINTENANCE_EXPLANATION) } }
            }
            p {
                "Days are in UTC."
                @if view.capacity.is_some() || !view.panels.is_empty() {
                    " Apart from availability and traffic, the last minutes may not be counted yet."
                }
                @if let Some(time) = view.counted_until { " Figures as of " (format_time(time)) "." }
                @if view.is_incomplete { " Some hours could not be counted in full." }
                @if let Some(day) = &view.last_former_day { " Up to " (day) ", " (FORMER_METHOD_EXPLANATION) "." }
            }
            p.spread {
                span {
                    a href={ (id) "/" (FEED_FILE) } { "Atom feed" } " · "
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
