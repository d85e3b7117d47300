//! Checks a push of logs: labels, sizes, times and names of structured metadata. It removes invalid lines and streams,
//! truncates long lines if the tenant enables that (`limits.line_truncate`), and changes metadata names that LogQL
//! cannot select. The rest of the body is copied unchanged.

use crate::checked_push::{CheckContext, CheckedPush, RefusalSummary, WrittenCounts, shorten_text};
use crate::counters::add_to_counter;
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::known_series::CheckScope;
use crate::label_limits::check_stream;
use crate::shorter_retentions::{SelectedRules, ShorterRetentions};
use crate::time_rules::TimeRules;
use bytes::Bytes;
use encoding::error::DecodeError;
use model::{Labels, TimeRange};
use tenancy::TenantLimits;
use wire::batch::{BodyFormat, StreamHeader};
use wire::loki::{
    LokiPushBuilder, PushEntry, PushStream, is_label_name, parse_labels, sanitize, stream_key, streams,
    with_service_name,
};

/// A change to the body of a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PushEdit {
    stream: u32,
    action: EditAction,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EditAction {
    DropStream,
    /// Removes the line at this index.
    DropEntry(u32),
    /// Truncates the line at this index, or renames its metadata.
    RewriteEntry(u32),
}

/// Checks an uncompressed body. `payload` is the body as received, if it was compressed by snappy.
pub fn check(body: Vec<u8>, payload: Option<Bytes>, rules: &CheckContext<'_>) -> Result<CheckedPush, PushError> {
    let max_line = rules.admitted.limits().max_line_size.as_usize();
    match check_streams(&body, rules) {
        // Agents on Linux read files with arbitrary bytes and do not check them.
        Err(DecodeError::Utf8) => {
            let body = sanitize(&body).map_err(PushError::Body)?;
            let walked = check_streams(&body, rules).map_err(PushError::Body)?;
            build_checked_push(body, None, walked, max_line)
        }
        walked => build_checked_push(body, payload, walked.map_err(PushError::Body)?, max_line),
    }
}

#[derive(Default)]
struct CheckedStreams {
    streams: Vec<StreamHeader>,
    edits: Vec<PushEdit>,
    refused: RefusalSummary,
    /// The number of truncated lines.
    truncated: u64,
}

/// The limits for each line, in the types that the check needs.
struct LineRules<'a> {
    limits: &'a TenantLimits,
    max_line: usize,
    times: TimeRules,
    shorter: &'a ShorterRetentions<'a>,
}

fn check_streams(body: &[u8], rules: &CheckContext<'_>) -> Result<CheckedStreams, DecodeError> {
    let limits = rules.admitted.limits();
    let scope = CheckScope::new(rules.admitted.tenant(), limits);
    let line_rules =
        LineRules { limits, max_line: limits.max_line_size.as_usize(), times: rules.times, shorter: &rules.shorter };
    let mut checked = CheckedStreams::default();
    for (at, stream) in streams(body).enumerate() {
        let stream = stream?;
        let key = stream_key(stream.labels);
        if !rules.known_series.contains(scope, key) {
            add_to_counter(&rules.counters.labels_checked, 1);
            if let Some((discard, text)) = check_stream(stream.labels, limits) {
                let lines = stream.entries().try_fold(0, |lines, entry| entry.map(|_| lines + 1))?;
                checked.edits.push(PushEdit { stream: at as u32, action: EditAction::DropStream });
                checked.refused.add(discard, lines, || text);
                continue;
            }
            rules.known_series.insert(scope, key);
        }
        let header = check_entries(&stream, at as u32, key, &line_rules, &mut checked)?;
        checked.streams.push(header);
    }
    add_to_counter(&rules.counters.lines_truncated, checked.truncated);
    Ok(checked)
}

#[inline]
fn check_entries(
    stream: &PushStream<'_>,
    at: u32,
    key: u128,
    rules: &LineRules<'_>,
    walked: &mut CheckedStreams,
) -> Result<StreamHeader, DecodeError> {
    let mut header = StreamHeader { key, rows: 0, times: TimeRange::EMPTY };
    let selected = SelectedRules::new();
    let labels = || rules.stored_labels(stream.labels);
    let mut last_metadata = &[][..];
    let mut metadata = MetadataFacts::default();
    for (place, entry) in stream.entries().enumerate() {
        let entry = entry?;
        let is_long = entry.line.len() > rules.max_line;
        let fits = (!is_long || rules.limits.line_truncate) && rules.times.is_allowed(entry.time);
        if !entry.has_metadata() {
            last_metadata = &[];
            metadata = MetadataFacts::default();
        } else if entry.encoded_metadata() != last_metadata {
            last_metadata = entry.encoded_metadata();
            metadata = MetadataFacts::read(&entry)?;
        }
        if !fits || metadata.size > rules.limits.max_metadata_size.as_usize() {
            walked.edits.push(PushEdit { stream: at, action: EditAction::DropEntry(place as u32) });
            walked.refused.add(discard_reason(&entry, rules), 1, || explain_refusal(&entry, stream.labels, rules));
        } else if let Some(rule) = rules.shorter.find_expired(&selected, labels, entry.time, entry.line) {
            walked.edits.push(PushEdit { stream: at, action: EditAction::DropEntry(place as u32) });
            walked.refused.add(DiscardReason::BeyondRetention, 1, || {
                let labels = shorten_text(stream.labels);
                let why = rule.explain_refusal(entry.time, "ns");
                format!("entry of stream {labels} has a timestamp too old: {why}")
            });
        } else {
            header.rows += 1;
            header.times.include(entry.time);
            if is_long || metadata.has_odd_names {
                walked.edits.push(PushEdit { stream: at, action: EditAction::RewriteEntry(place as u32) });
                walked.truncated += u64::from(is_long);
            }
        }
    }
    Ok(header)
}

impl LineRules<'_> {
    fn is_too_long(&self, entry: &PushEntry<'_>) -> bool {
        !self.limits.line_truncate && entry.line.len() > self.max_line
    }

    /// The labels with which a valid stream is stored.
    fn stored_labels(&self, text: &str) -> Labels {
        with_service_name(parse_labels(text).unwrap_or_else(|_| Labels::empty()), &self.limits.discover)
    }
}

/// The facts about a line's structured metadata that are checked.
#[derive(Default)]
struct MetadataFacts {
    /// Bytes of names and values.
    size: usize,
    /// Whether LogQL cannot select some of the names.
    has_odd_names: bool,
}

impl MetadataFacts {
    fn read(entry: &PushEntry<'_>) -> Result<MetadataFacts, DecodeError> {
        let mut metadata = MetadataFacts::default();
        for pair in entry.metadata() {
            let (name, value) = pair?;
            metadata.size += name.len() + value.len();
            metadata.has_odd_names |= !is_label_name(name);
        }
        Ok(metadata)
    }
}

fn discard_reason(entry: &PushEntry<'_>, rules: &LineRules<'_>) -> DiscardReason {
    match entry {
        entry if rules.is_too_long(entry) => DiscardReason::LineTooLong,
        entry if !rules.times.is_allowed(entry.time) => rules.times.discard_reason(entry.time),
        _ => DiscardReason::MetadataTooLarge,
    }
}

#[cold]
fn explain_refusal(entry: &PushEntry<'_>, labels: &str, rules: &LineRules<'_>) -> String {
    let labels = shorten_text(labels);
    let len = entry.line.len();
    match discard_reason(entry, rules) {
        DiscardReason::LineTooLong => format!(
            "max entry size exceeded: a line of stream {labels} has {len} bytes, the limit is {} (limits.max_line_size)",
            rules.limits.max_line_size
        ),
        DiscardReason::MetadataTooLarge => format!(
            "structured metadata of a line of stream {labels} is too large, the limit is {} (limits.max_metadata_size)",
            rules.limits.max_metadata_size
        ),
        discard => {
            let word = if discard == DiscardReason::TooNew { "new" } else { "old" };
            let why = match entry.seconds_out_of_range() {
                Some(seconds) => rules.times.explain_refused_seconds(seconds),
                None => rules.times.explain_refusal(entry.time, rules.limits),
            };
            format!("entry of stream {labels} has a timestamp too {word}: {why}")
        }
    }
}

fn build_checked_push(
    body: Vec<u8>,
    payload: Option<Bytes>,
    walked: CheckedStreams,
    max_line: usize,
) -> Result<CheckedPush, PushError> {
    if walked.streams.is_empty() && walked.edits.is_empty() {
        return Err(PushError::NoStreams);
    }
    let (body, payload) = match walked.edits.is_empty() {
        true => (body, payload),
        false => (apply_edits(&body, &walked.edits, max_line).map_err(PushError::Body)?, None),
    };
    let rows: u64 = walked.streams.iter().map(|stream| u64::from(stream.rows)).sum();
    Ok(CheckedPush {
        format: BodyFormat::LokiPush,
        body,
        payload,
        times: walked.streams.iter().fold(TimeRange::EMPTY, |times, stream| times.union(stream.times)),
        rows: u32::try_from(rows).unwrap_or(u32::MAX),
        streams: walked.streams,
        series: Vec::new(),
        written: WrittenCounts::default(),
        is_empty: rows == 0,
        refused: walked.refused,
    })
}

/// Applies `edits`, which are in the order of the body.
fn apply_edits(body: &[u8], edits: &[PushEdit], max_line: usize) -> Result<Vec<u8>, DecodeError> {
    let mut builder = LokiPushBuilder::new();
    let mut left = edits.iter().peekable();
    for (at, stream) in streams(body).enumerate() {
        let stream = stream?;
        match left.peek() {
            Some(PushEdit { stream: next, .. }) if *next == at as u32 => {}
            _ => {
                builder.copy_stream(&stream);
                continue;
            }
        }
        if left.next_if_eq(&&PushEdit { stream: at as u32, action: EditAction::DropStream }).is_some() {
            continue;
        }
        builder.begin_stream(stream.labels);
        for (place, entry) in stream.entries().enumerate() {
            let entry = entry?;
            let is_cut = |action| move |cut: &&PushEdit| **cut == PushEdit { stream: at as u32, action };
            if left.next_if(is_cut(EditAction::RewriteEntry(place as u32))).is_some() {
                builder.rewrite_entry(&entry, max_line)?;
            } else if left.next_if(is_cut(EditAction::DropEntry(place as u32))).is_none() {
                builder.copy_entry(&entry);
            }
        }
    }
    Ok(builder.finish())
}
