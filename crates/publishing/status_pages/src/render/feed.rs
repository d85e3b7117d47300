//! Notices and maintenances as an Atom feed (RFC 4287). Its bytes change only when an event does.

use super::events::{describe_affected, describe_time, event_anchor, event_title, list_posts};
use super::render_text;
use crate::view::PageView;
use crate::view::events::EventView;
use integrity::usage_reports::format_day;
use maud::{Html, html};
use page_html::format::{DAY_SECONDS, format_time};
use std::cmp::Reverse;
use xxhash_rust::xxh3::xxh3_128;

pub const FEED_FILE: &str = "feed.atom";
pub const FEED_TYPE: &str = "application/atom+xml";
/// A title has this much of the first line of its text.
const MAX_EXCERPT_CHARS: usize = 80;

/// Links are relative to the feed, because only the proxy knows the public address.
pub fn render_feed(id: &str, view: &PageView) -> String {
    let mut events = Vec::from_iter(&view.events);
    events.sort_by_key(|event| Reverse(event.updated));
    let updated = events.first().map_or(0, |event| event.updated).max(view.events_changed);

    let feed = html! {
        (Html::from_already_escaped(r#"<?xml version="1.0" encoding="utf-8"?>"#.to_owned()))
        feed xmlns="http://www.w3.org/2005/Atom" {
            id { (derive_urn(&format!("{id} {}", view.created_ms))) }
            title { (view.title) }
            updated { (format_timestamp(updated)) }
            author { name { (view.title) } }
            link rel="self" type=(FEED_TYPE) href=(FEED_FILE) {}
            link rel="alternate" type="text/html" href={ "../" (id) } {}
            @for event in events {
                entry {
                    id { (derive_urn(&format!("{id}/{}", event.id))) }
                    title { (event_title(event)) ": " (choose_excerpt(&event.text)) }
                    updated { (format_timestamp(event.updated)) }
                    link rel="alternate" type="text/html" href={ "../" (id) "#" (event_anchor(event)) } {}
                    content type="html" { (render_content(view, event)) }
                }
            }
        }
    };
    // A text can have these two, but XML cannot.
    feed.into_string().replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

/// Returns HTML, which the feed escapes once more.
fn render_content(view: &PageView, event: &EventView) -> String {
    let posts = list_posts(event);
    let content = html! {
        p { (describe_time(event)) }
        @if posts.is_empty() { (render_paragraphs(&event.text)) }
        @for (title, time, text) in posts {
            p { strong { (title) } ", " (format_time(time)) }
            (render_paragraphs(text))
        }
        @if let Some(affected) = describe_affected(view, event) { p { (affected) } }
    };
    content.into_string()
}

fn render_paragraphs(text: &str) -> Html {
    html! { @for line in text.lines().filter(|line| !line.trim().is_empty()) { p { (render_text(line)) } } }
}

pub fn choose_excerpt(text: &str) -> String {
    let line = text.trim().lines().next().unwrap_or_default();
    match line.char_indices().nth(MAX_EXCERPT_CHARS) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

/// Returns a UUID of version 8 (RFC 9562). Readers show all entries again if this function changes.
fn derive_urn(name: &str) -> String {
    let hex = format!("{:032x}", xxh3_128(name.as_bytes()));
    format!("urn:uuid:{}-{}-8{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

/// `2026-03-05T14:02:07Z`
fn format_timestamp(unix_seconds: i64) -> String {
    let day = format_day(unix_seconds.div_euclid(DAY_SECONDS));
    let seconds = unix_seconds.rem_euclid(DAY_SECONDS);
    format!("{day}T{:02}:{:02}:{:02}Z", seconds / 3600, seconds / 60 % 60, seconds % 60)
}
