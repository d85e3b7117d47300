//! The finished files of a page. Serving one copies no bytes and computes nothing.

use super::definition::{PageDefinition, PageNotice};
use super::readings::PageReadings;
use super::render::badge::{render_availability_badge, render_state_badge};
use super::render::{render_embedded, render_page};
use super::view::PageView;
use crate::html;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// It has no `stale-if-error`, with which a cache would go on saying that all is well.
const CACHE_POLICY: &str = "public, max-age=15";
/// A page that stays open must not keep an old state.
const RELOAD_SECONDS: &str = "300";
const SVG_TYPE: &str = "image/svg+xml";

/// By name. That of the page itself is empty.
pub type PageFiles = BTreeMap<String, PageFile>;

pub struct PageFile {
    media_type: &'static str,
    plain: Bytes,
    /// `None` for badges, which fit in one packet.
    gzipped: Option<Bytes>,
    /// With its quotes.
    tag: String,
}

pub fn render_files(id: &str, view: &PageView, server_notice: &str) -> PageFiles {
    let mut files = PageFiles::new();
    let mut add = |name: &str, media_type, text| files.insert(name.to_owned(), PageFile::new(media_type, text));
    add("", html::MEDIA_TYPE, html::add_server_notice(render_page(id, view), server_notice));
    add("embed.html", html::MEDIA_TYPE, html::add_server_notice(render_embedded(id, view), server_notice));
    add("status.json", "application/json", serde_json::to_string(view).unwrap_or_default());
    add("badge.svg", SVG_TYPE, render_state_badge("status", view.state));
    for one in &view.applications {
        add(&format!("badge-{}.svg", one.id), SVG_TYPE, render_state_badge(&one.name, one.state));
        add(&format!("availability-{}.svg", one.id), SVG_TYPE, render_availability_badge(&one.total, view));
    }
    files
}

/// Renders the files of `[DEFINITION, NOTICE, READINGS]` at the Unix second `now`, for tests. `None` if it is invalid.
pub fn render_status_page(json: &[u8], now: i64) -> Option<BTreeMap<String, Bytes>> {
    let (definition, notice, readings): (PageDefinition, PageNotice, PageReadings) =
        serde_json::from_slice(json).ok()?;
    definition.check().and(notice.check()).ok()?;
    let files = render_files("page", &PageView::build(&definition, &notice, &readings, now), "");
    Some(files.into_iter().map(|(name, file)| (name, file.plain)).collect())
}

impl PageFile {
    fn new(media_type: &'static str, text: String) -> PageFile {
        let plain = Bytes::copy_from_slice(text.as_bytes());
        let gzipped = if media_type == SVG_TYPE { None } else { Some(encoding::gzip::compress(&plain).into()) };
        PageFile { media_type, tag: format!("\"{:016x}\"", xxh3_64(&plain)), plain, gzipped }
    }

    pub fn respond(&self, request: &HeaderMap) -> Response {
        let text_of = |name| request.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let mut headers = public_headers(self.media_type, CACHE_POLICY);
        headers.insert(header::VARY, HeaderValue::from_static("accept-encoding"));
        if self.media_type == html::MEDIA_TYPE {
            headers.insert(header::REFRESH, HeaderValue::from_static(RELOAD_SECONDS));
        }
        // Weak, because all encodings have it.
        let tag = [(header::ETAG, format!("W/{}", self.tag))];
        if text_of(header::IF_NONE_MATCH).contains(&self.tag) {
            return (StatusCode::NOT_MODIFIED, headers, tag).into_response();
        }

        // The server has reduced the header to this if the client accepts gzip.
        let mut body = &self.plain;
        if let Some(gzipped) = &self.gzipped
            && text_of(header::ACCEPT_ENCODING) == "gzip"
        {
            headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
            body = gzipped;
        }
        (headers, tag, Body::from(body.clone())).into_response()
    }
}

pub fn public_headers(media_type: &'static str, cache_policy: &'static str) -> HeaderMap {
    let headers = [
        (header::CONTENT_TYPE, media_type),
        (header::CACHE_CONTROL, cache_policy),
        (header::CONTENT_SECURITY_POLICY, html::CONTENT_POLICY),
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    headers.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
}
