//! The finished files of a page. Serving one copies no bytes and computes nothing.

use crate::definition::{PageDefinition, PageNotice};
use crate::notices::{PageHistory, PageNotices};
use crate::readings::PageReadings;
use crate::render::badge::{render_availability_badge, render_state_badge};
use crate::render::feed::{FEED_FILE, FEED_TYPE, render_feed};
use crate::render::{render_embedded, render_page};
use crate::view::PageView;
use bytes::Bytes;
use page_html::{MEDIA_TYPE, add_server_notice};
use serde::Deserialize;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

pub const SVG_TYPE: &str = "image/svg+xml";

/// By name. That of the page itself is empty.
pub type PageFiles = BTreeMap<String, PageFile>;

pub struct PageFile {
    pub media_type: &'static str,
    pub plain: Bytes,
    /// `None` for badges, which fit in one packet.
    pub gzipped: Option<Bytes>,
    /// With its quotes.
    pub tag: String,
}

pub fn render_files(id: &str, view: &PageView, server_notice: &str) -> PageFiles {
    let mut files = PageFiles::new();
    let mut add = |name: &str, media_type, text| files.insert(name.to_owned(), PageFile::new(media_type, text));
    add("", MEDIA_TYPE, add_server_notice(render_page(id, view), server_notice));
    add("embed.html", MEDIA_TYPE, add_server_notice(render_embedded(id, view), server_notice));
    add("status.json", "application/json", serde_json::to_string(view).unwrap_or_default());
    add(FEED_FILE, FEED_TYPE, render_feed(id, view));
    add("badge.svg", SVG_TYPE, render_state_badge("status", view.shown_state));
    for one in &view.applications {
        add(&format!("badge-{}.svg", one.id), SVG_TYPE, render_state_badge(&one.name, one.shown_state));
        add(&format!("availability-{}.svg", one.id), SVG_TYPE, render_availability_badge(&one.total, view));
    }
    files
}

#[derive(Deserialize)]
struct RenderInput(PageDefinition, PageNotice, PageReadings, #[serde(default)] PageHistory);

/// Renders the files of `[DEFINITION, NOTICE, READINGS, HISTORY]` at the Unix second `now`, for tests. The history is
/// optional. Returns `None` if the input is invalid.
pub fn render_status_page(json: &[u8], now: i64) -> Option<BTreeMap<String, Bytes>> {
    let RenderInput(definition, notice, readings, history) = serde_json::from_slice(json).ok()?;
    definition.check().and(notice.check()).ok()?;
    let notices = PageNotices { notice, history };
    let files = render_files("page", &PageView::build(&definition, &notices, &readings, now), "");
    Some(files.into_iter().map(|(name, file)| (name, file.plain)).collect())
}

impl PageFile {
    pub(crate) fn new(media_type: &'static str, text: String) -> PageFile {
        let plain = Bytes::copy_from_slice(text.as_bytes());
        let gzipped = if media_type == SVG_TYPE { None } else { Some(encoding::gzip::compress(&plain).into()) };
        PageFile { media_type, tag: format!("\"{:016x}\"", xxh3_64(&plain)), plain, gzipped }
    }
}
