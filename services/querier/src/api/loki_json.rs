//! Responses in Loki's JSON format.

use crate::api::prometheus_json::answer_data;
use crate::api::response_data::ResponseData;
use crate::execution::query_context::QueryContext;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use eval::json;
use eval::source::LogDirection;
use logql::{LogEntry, MetricAnswer, StreamEntries};
use model::Labels;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Instant;

/// What a response has beside the time and the text of each line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryDetail {
    /// Nothing. A stream has all labels.
    Plain,
    /// Its structured metadata and parsed labels. A stream has only its own labels.
    Categories,
    /// Like `Categories`, and also the fields in its text.
    Fields,
}

impl EntryDetail {
    pub fn is_categorized(self) -> bool {
        self != EntryDetail::Plain
    }
}

/// What a query read, for the `stats` field of its response.
#[derive(Debug, Default, Clone, Copy)]
pub struct LokiStats {
    seconds: f64,
    entries: u64,
    lines: u64,
    bytes: u64,
    pages: u64,
    /// Requests to the object store, bytes read by them, and bytes read from caches.
    objects: [u64; 3],
}

impl LokiStats {
    /// `begun` is when the query started, `entries` the number of entries in its response.
    pub fn new(context: &QueryContext, begun: Instant, entries: u64) -> LokiStats {
        // Rows that a filter rejects inside the store do not reach the counters.
        let lines = context.counters.lines().max(context.scan_stats.counts().rows_read);
        let bytes = context.counters.bytes();
        let pages = context.counters.pages();
        let objects = context.object_read_counts();
        LokiStats { seconds: begun.elapsed().as_secs_f64(), entries, lines, bytes, pages, objects }
    }
}

/// `{"status":"success","data":…}`, with `warnings` if there are any.
pub fn success(data: impl Into<ResponseData>, warnings: &[String]) -> Response {
    json_response(wrap_success(data.into(), warnings).into_body())
}

pub fn wrap_success(mut data: ResponseData, warnings: &[String]) -> ResponseData {
    data.prepend("{\"status\":\"success\",\"data\":");
    let end = data.end_mut();
    end.push('}');
    json::add_warnings(end, warnings);
    data
}

/// Returns an object without the usual envelope, with `warnings` if there are any.
pub fn object_response(mut object: String, warnings: &[String]) -> Response {
    json::add_warnings(&mut object, warnings);
    json_response(object)
}

pub fn json_response(body: impl Into<Body>) -> Response {
    ([(header::CONTENT_TYPE, "application/json; charset=UTF-8")], body.into()).into_response()
}

/// Returns the `data` of a metric query's response.
pub fn metric_data(answer: MetricAnswer, stats: LokiStats) -> ResponseData {
    let mut data = match answer {
        MetricAnswer::Vector(samples) => ResponseData::vector(samples),
        MetricAnswer::Matrix(series) => ResponseData::matrix(series),
        MetricAnswer::Whole(value) => answer_data(value),
    };
    let end = data.end_mut();
    end.pop();
    write_stats(end, stats);
    end.push('}');
    data
}

/// Returns the `data` of a log query's response.
pub fn stream_data(found: &[StreamEntries], detail: EntryDetail, stats: LokiStats) -> String {
    let mut out = String::from("{\"resultType\":\"streams\",");
    if detail.is_categorized() {
        out.push_str("\"encodingFlags\":[\"categorize-labels\"],");
    }
    out.push_str("\"result\":");
    write_streams(&mut out, found, detail);
    write_stats(&mut out, stats);
    out.push('}');
    out
}

/// Writes `[…]` with streams and their entries.
pub fn write_streams(out: &mut String, found: &[StreamEntries], detail: EntryDetail) {
    let categorize = detail.is_categorized();
    let parts =
        found.iter().flat_map(|stream| group_by_empty_fields(stream, categorize).map(move |part| (stream, part)));
    json::write_list(out, parts, |out, (stream, (empty, entries))| {
        out.push_str("{\"stream\":");
        json::write_pairs(out, with_empty_fields(&stream.labels, empty));
        out.push_str(",\"values\":");
        json::write_list(out, entries, |out, entry| {
            let _ = write!(out, "[\"{}\",", entry.time_ns);
            json::write_string(out, &entry.line);
            if categorize {
                out.push_str(",{");
                write_categories(out, entry);
                if detail == EntryDetail::Fields {
                    write_line_fields(out, &stream.labels, entry);
                }
                out.push('}');
            }
            out.push(']');
        });
        out.push('}');
    });
}

/// Groups the entries of a stream by their fields without a value. Without `categorize`, these fields are written as
/// stream labels.
fn group_by_empty_fields(
    stream: &StreamEntries,
    categorize: bool,
) -> impl Iterator<Item = (&[String], Vec<&LogEntry>)> {
    let mut parts: BTreeMap<&[String], Vec<&LogEntry>> = BTreeMap::new();
    for entry in &stream.entries {
        let empty: &[String] = if categorize { &[] } else { &entry.empty_fields };
        parts.entry(empty).or_default().push(entry);
    }
    parts.into_iter()
}

fn with_empty_fields<'a>(labels: &'a Labels, empty: &'a [String]) -> impl Iterator<Item = (&'a str, &'a str)> {
    labels.iter().chain(empty.iter().map(|name| (name.as_str(), "")))
}

/// Writes the structured metadata and the parsed labels of an entry.
fn write_categories(out: &mut String, entry: &LogEntry) {
    let kinds =
        [("structuredMetadata", &entry.structured_metadata, &[][..]), ("parsed", &entry.parsed, &entry.empty_fields)];
    let some = kinds.into_iter().filter(|(_, labels, empty)| !(labels.is_empty() && empty.is_empty()));
    for (at, (name, labels, empty)) in some.enumerate() {
        let _ = write!(out, "{}\"{name}\":", if at > 0 { "," } else { "" });
        json::write_pairs(out, with_empty_fields(labels, empty));
    }
}

/// Adds the fields in the text of an entry to an open object.
pub fn write_line_fields(out: &mut String, labels: &Labels, entry: &LogEntry) {
    let fields = logql::list_line_fields(labels, entry);
    if fields.is_empty() {
        return;
    }
    out.push_str(if out.ends_with('{') { "\"fields\":" } else { ",\"fields\":" });
    json::write_pairs(out, fields.iter().map(|(name, value)| (&**name, &**value)));
    if logql::has_only_fields(&entry.line) {
        out.push_str(",\"hasOnlyFields\":true");
    }
}

/// Groups entries by their stream's own labels, for responses with `categorize`. Entries are sorted in the query's
/// direction.
pub fn group_by_stream(found: Vec<StreamEntries>, order: LogDirection) -> Vec<StreamEntries> {
    let mut streams: BTreeMap<Labels, StreamEntries> = BTreeMap::new();
    for mut stream in found {
        for entry in std::mem::take(&mut stream.entries) {
            let labels = stream.stream_labels(&entry);
            let known = streams.entry(labels.clone());
            let known = known.or_insert_with(|| StreamEntries { labels, entries: Vec::new() });
            known.entries.push(entry);
        }
    }

    let key = |entry: &LogEntry| match order {
        LogDirection::Forward => (entry.time_ns, entry.position),
        LogDirection::Backward => (!entry.time_ns, !entry.position),
    };
    streams.values_mut().for_each(|stream| stream.entries.sort_by_key(key));
    streams.into_values().collect()
}

/// Writes the fields of Loki's statistics that apply here. Lines and bytes are those that the pipeline stages
/// processed.
fn write_stats(out: &mut String, stats: LokiStats) {
    let LokiStats { seconds, entries, lines, bytes, pages, objects } = stats;
    let rate = |count: u64| if seconds > 0.0 { (count as f64 / seconds) as u64 } else { 0 };
    let _ = write!(
        out,
        ",\"stats\":{{\"summary\":{{\"bytesProcessedPerSecond\":{},\"linesProcessedPerSecond\":{},\
         \"totalBytesProcessed\":{bytes},\"totalLinesProcessed\":{lines},\"execTime\":{seconds},\
         \"totalPagesProcessed\":{pages},\"totalEntriesReturned\":{entries}}}",
        rate(bytes),
        rate(lines),
    );
    json::write_object_stats(out, objects);
    out.push('}');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_without_a_value_are_written() {
        let entry = |time_ns, empty: &[&str]| LogEntry {
            time_ns,
            position: 0,
            line: if time_ns == 3 { "app=x" } else { "x" }.into(),
            structured_metadata: Labels::empty(),
            parsed: Labels::from_pairs([("path", "/")]),
            empty_fields: empty.iter().map(|name| (*name).to_owned()).collect(),
        };
        let labels = Labels::from_pairs([("app", "form"), ("path", "/")]);
        let stream =
            StreamEntries { labels, entries: vec![entry(1, &["referer"]), entry(2, &[]), entry(3, &["referer"])] };
        let written = |detail| {
            let mut out = String::new();
            write_streams(&mut out, std::slice::from_ref(&stream), detail);
            out
        };
        let whole = r#"[{"stream":{"app":"form","path":"/"},"values":[["2","x"]]},{"stream":{"app":"form","path":"/","referer":""},"values":[["1","x"],["3","app=x"]]}]"#;
        assert_eq!(written(EntryDetail::Plain), whole);
        assert!(
            written(EntryDetail::Fields).ends_with(r#"},"fields":{"app_extracted":"x"},"hasOnlyFields":true}]]}]"#)
        );
        assert!(
            written(EntryDetail::Categories)
                .contains(r#"["1","x",{"parsed":{"path":"/","referer":""}}],["2","x",{"parsed":{"path":"/"}}]"#)
        );
    }
}
